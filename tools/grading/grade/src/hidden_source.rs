//! Finds the functions in a file of hidden tests, and their attributes.
//!
//! The test binary cannot be asked instead, because an assessment lists its problems before any
//! submission is built, and code that does not compile can earn a share of their points.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::ops::Range;

/// The tokens up to a semicolon or to the end of a block, such as a function with its attributes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Item {
    /// The name, if the item is a function.
    pub(crate) function: Option<String>,
    /// The position in the file of the `pub` of a `pub fn`.
    pub(crate) pub_offset: Option<usize>,
    /// The positions in the file of each `#[test]` or `#[test(simulated)]`.
    pub(crate) test_attributes: Vec<Range<usize>>,
    /// Whether it has any attribute that makes a test, including `#[tokio::test]` and `cfg_attr`.
    pub(crate) is_test: bool,
    pub(crate) is_simulated: bool,
    pub(crate) is_ignored: bool,
    /// Whether any attribute has the word `ignore`, as a `cfg_attr` can.
    pub(crate) mentions_ignore: bool,
}

/// Returns the items in `source`, including those in modules and macros. Returns `None` if it has
/// a lexical error.
pub(crate) fn find_items(source: &str) -> Option<Vec<Item>> {
    let mut items = Vec::new();
    collect_items(source.parse().ok()?, &mut items);
    Some(items)
}

fn collect_items(stream: TokenStream, items: &mut Vec<Item>) {
    let tokens = Vec::from_iter(stream);
    for item_tokens in tokens.split_inclusive(is_end_of_item) {
        items.push(Item::from_tokens(item_tokens));
        for token in item_tokens {
            if let TokenTree::Group(group) = token {
                collect_items(group.stream(), items);
            }
        }
    }
}

fn is_end_of_item(token: &TokenTree) -> bool {
    match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        TokenTree::Punct(punct) => punct.as_char() == ';',
        _ => false,
    }
}

impl Item {
    fn from_tokens(tokens: &[TokenTree]) -> Item {
        let mut item = Item::default();
        for (index, token) in tokens.iter().enumerate() {
            match (&tokens[..index], token) {
                ([.., TokenTree::Punct(hash)], TokenTree::Group(group))
                    if hash.as_char() == '#' =>
                {
                    let range = hash.span().byte_range().start..group.span().byte_range().end;
                    item.add_attribute(&group.stream().to_string().replace(' ', ""), range);
                }
                ([before @ .., TokenTree::Ident(keyword)], TokenTree::Ident(name))
                    if keyword == "fn" =>
                {
                    item.function = Some(name.to_string());
                    if let [.., TokenTree::Ident(visibility)] = before
                        && visibility == "pub"
                    {
                        item.pub_offset = Some(visibility.span().byte_range().start);
                    }
                }
                _ => {}
            }
        }
        item
    }

    /// Records the attribute whose `text` is between the brackets, without any spaces.
    fn add_attribute(&mut self, text: &str, range: Range<usize>) {
        let is_simulated = text == "test(simulated)";
        if is_simulated || text == "test" {
            self.test_attributes.push(range);
        }
        let path = text.split('(').next().unwrap_or_default();
        self.is_test |= path.rsplit("::").next() == Some("test")
            || path == "cfg_attr" && text.ends_with(",test)");
        self.is_simulated |= is_simulated;
        self.mentions_ignore |= text.contains("ignore");
        self.is_ignored |= text == "ignore" || text.starts_with("ignore=");
    }
}
