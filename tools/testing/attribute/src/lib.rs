//! The `#[test]` of the lab's test files. It has no dependencies, so that it compiles quickly.
//!
//! If the harness re-exported it, `use harness::*` would make Rust's own `#[test]` ambiguous.
#![forbid(unsafe_code)]

use proc_macro::{Delimiter, TokenStream, TokenTree};

/// Makes a function a test, which `harness::run` then runs without any list.
///
/// A test binary imports this attribute with `#[macro_use(test)] extern crate test_attribute;`. It
/// then replaces Rust's own `#[test]` in all of the binary's modules.
///
/// As usual, a test may have `#[ignore]` and may return a `Result`. A test that measures time
/// should have `#[test(simulated)]`, which runs it in the simulator even without `LAB_SIM`.
#[proc_macro_attribute]
pub fn test(arguments: TokenStream, function: TokenStream) -> TokenStream {
    // This makes rust-analyzer offer to run the test. The compiler ignores it.
    let mut output = parse("#[cfg_attr(rust_analyzer, ::core::prelude::v1::test)]");
    output.extend(function.clone());
    output.extend(parse(&match register(arguments, function) {
        Ok(registration) => registration,
        Err(message) => format!("::core::compile_error!({message:?});"),
    }));
    output
}

/// Returns the code that registers `function`, or a message if the harness cannot run it.
fn register(arguments: TokenStream, function: TokenStream) -> Result<String, &'static str> {
    let is_simulated = match arguments.to_string().as_str() {
        "" => false,
        "simulated" => true,
        _ => return Err("write #[test] or #[test(simulated)]"),
    };
    let tokens = flatten(function);
    let keyword = tokens.iter().position(|token| is_word(token, "fn"));
    let (modifiers, rest) = tokens.split_at(keyword.ok_or("only a function can be a test")?);
    if has_attribute(modifiers, "should_panic") {
        return Err("any panic fails a test of the lab. \
                    Move a test with #[should_panic] to a new file in the folder `tests`");
    }
    if modifiers.iter().any(|token| is_word(token, "async")) {
        return Err("remove `async`, because a test is an ordinary function");
    }
    let (name, has_result) = match rest {
        [_, name, TokenTree::Group(parameters), after @ ..]
            if flatten(parameters.stream()).is_empty() =>
        {
            (name.to_string(), after.len() > 1)
        }
        _ => return Err("remove the parameters of this test, including any generic ones"),
    };

    let body = if has_result {
        format!("|| ::harness::registry::check_result({name}())")
    } else {
        name.clone()
    };
    let name = name.trim_start_matches("r#");
    let is_ignored = has_attribute(modifiers, "ignore");
    let mut code = format!(
        "::harness::registry::submit!(::harness::registry::RegisteredTest {{
            test: ({name:?}, {body}), module: module_path!(), line: line!(),
            is_simulated: {is_simulated}, is_ignored: {is_ignored}
        }});"
    );
    // A test's name has no module path, so two tests must not have the same name.
    code += &reserve_name(&format!("rename_one_test_called_{name}"));
    // The grader reserves this name for each hidden test in whose source it sees no `#[ignore]`.
    if is_ignored {
        code += &reserve_name(&format!("write_ignore_directly_on_{name}"));
    }
    Ok(code)
}

/// Returns code that makes a second use of `name` anywhere in the binary a compile error.
fn reserve_name(name: &str) -> String {
    format!("#[doc(hidden)] #[macro_export] macro_rules! {name} {{ () => {{}} }}")
}

/// Lists the tokens without the invisible brackets that surround a macro's argument, such as
/// `$attribute:meta`.
fn flatten(stream: TokenStream) -> Vec<TokenTree> {
    let mut tokens = Vec::new();
    for token in stream {
        match token {
            TokenTree::Group(group) if group.delimiter() == Delimiter::None => {
                tokens.extend(flatten(group.stream()));
            }
            _ => tokens.push(token),
        }
    }
    tokens
}

fn has_attribute(tokens: &[TokenTree], name: &str) -> bool {
    tokens.iter().any(|token| match token {
        TokenTree::Group(group) if group.delimiter() == Delimiter::Bracket => {
            let inner = flatten(group.stream());
            inner.first().is_some_and(|first| is_word(first, name))
        }
        _ => false,
    })
}

fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(identifier) if identifier.to_string() == word)
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the generated code is valid")
}
