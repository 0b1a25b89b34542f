//! Rust's `#[test]`, except that the function runs in a process of its own.
#![forbid(unsafe_code)]

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Wraps a function in a test of the same name, which passes the function to `harness::run_test`.
/// The wrapper gets the function's other attributes, such as `#[ignore]`.
#[proc_macro_attribute]
pub fn test(_: TokenStream, item: TokenStream) -> TokenStream {
    let tokens = Vec::from_iter(item);
    let keyword = tokens.iter().position(|token| token.to_string() == "fn");
    let (attributes, function) = tokens.split_at(keyword.expect("only a function can be a test"));
    let name = &function[1];

    let mut body = TokenStream::from_iter(function.to_vec());
    body.extend(parse(&format!(
        "crate::support::harness::run_test(concat!(module_path!(), \"::{name}\"), {name});"
    )));

    let mut wrapper = parse("#[::core::prelude::v1::test]");
    wrapper.extend(attributes.to_vec());
    wrapper.extend(function[..2].to_vec());
    wrapper.extend(parse("()"));
    wrapper.extend([TokenTree::from(Group::new(Delimiter::Brace, body))]);
    wrapper
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the generated code is valid")
}
