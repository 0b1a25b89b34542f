//! Splits source text into a flat list of tokens. Comments are dropped, and a string literal is a
//! single token, so the words inside them are never mistaken for code.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::ops::Range;

/// One token of Rust code. Unlike in `proc_macro2`, each bracket is a token of its own.
pub(crate) struct Token {
    /// Whether the token is a keyword or an identifier. The name of a lifetime or label does not
    /// count, so that `'static` is not mistaken for the keyword.
    pub(crate) is_word: bool,
    /// The token's exact source text. It includes any `r#` prefix, so the identifier `r#static`
    /// differs from the keyword `static`.
    text: String,
    /// The line number, starting at 1.
    pub(crate) line: usize,
    /// Whether the token is inside `#[...]` or `#![...]`.
    pub(crate) is_in_attribute: bool,
}

impl Token {
    /// The token's text, without the `r#` prefix of a raw identifier.
    pub(crate) fn identifier(&self) -> &str {
        self.text.strip_prefix("r#").unwrap_or(&self.text)
    }
}

/// Returns the text of token `i`, or an empty string if there is no such token.
pub(crate) fn token_text_at(tokens: &[Token], i: usize) -> &str {
    tokens.get(i).map_or("", |token| &token.text)
}

/// Returns the text of token `i - distance`, or an empty string if there is no such token.
pub(crate) fn token_text_before(tokens: &[Token], i: usize, distance: usize) -> &str {
    i.checked_sub(distance)
        .map_or("", |i| token_text_at(tokens, i))
}

/// Whether tokens `i` and `i + 1` form `::`.
pub(crate) fn is_path_separator(tokens: &[Token], i: usize) -> bool {
    token_text_at(tokens, i) == ":" && token_text_at(tokens, i + 1) == ":"
}

/// Splits `source` into tokens. Returns `None` if the text has a lexical error, in which case the
/// compiler would reject it too.
pub(crate) fn tokenize(source: &str) -> Option<Vec<Token>> {
    source.parse().ok().map(flatten_token_trees)
}

/// Whether two source files contain the same code, ignoring comments and formatting.
pub fn is_same_code(a: &str, b: &str) -> bool {
    a == b
        || tokens_without_docs_and_formatting(a)
            .is_some_and(|tokens| Some(tokens) == tokens_without_docs_and_formatting(b))
}

/// Returns the text of each token in `source`, leaving out doc comments, and the commas and braces
/// that a formatter may add or remove. Returns `None` if the text has a lexical error.
pub fn tokens_without_docs_and_formatting(source: &str) -> Option<Vec<String>> {
    let tokens = tokenize(source)?;
    let mut significant = Vec::new();
    let mut i = 0;
    while i < tokens.len() {
        if let Some(end) = skip_doc_attribute(&tokens, i) {
            i = end;
            continue;
        }
        let text = token_text_at(&tokens, i);
        if ![",", "{", "}"].contains(&text) {
            significant.push(text.to_string());
        }
        i += 1;
    }
    Some(significant)
}

/// If a `#[doc = ...]` attribute starts at token `i`, returns the index of the token after it. The
/// lexer turns doc comments into such attributes.
fn skip_doc_attribute(tokens: &[Token], i: usize) -> Option<usize> {
    let is_inner = token_text_at(tokens, i + 1) == "!";
    let name_index = if is_inner { i + 3 } else { i + 2 };
    let name = tokens.get(name_index)?;
    if token_text_at(tokens, i) != "#" || !name.is_in_attribute || name.text != "doc" {
        return None;
    }
    let end = (name_index..tokens.len()).find(|i| !tokens[*i].is_in_attribute);
    Some(end.unwrap_or(tokens.len()))
}

/// Returns the indexes of the tokens between the braces of the top-level module `name`.
pub(crate) fn find_module_body(tokens: &[Token], name: &str) -> Option<Range<usize>> {
    let mut depth = 0;
    let mut body_start = None;
    for (i, token) in tokens.iter().enumerate() {
        match token.text.as_str() {
            "(" | "[" | "{" => {
                let follows_name = token_text_before(tokens, i, 2) == "mod"
                    && token_text_before(tokens, i, 1) == name;
                if depth == 0 && follows_name {
                    body_start = Some(i + 1);
                }
                depth += 1;
            }
            ")" | "]" | "}" => {
                depth -= 1;
                if depth == 0
                    && let Some(start) = body_start
                {
                    return Some(start..i);
                }
            }
            _ => {}
        }
    }
    None
}

/// A bracketed group that [`flatten_token_trees`] has entered but not finished.
struct OpenBracketGroup {
    remaining: proc_macro2::token_stream::IntoIter,
    /// The bracket that ends the group, or an empty string if the group has no visible brackets.
    closing_bracket: &'static str,
    closing_line: usize,
    is_in_attribute: bool,
}

/// Converts nested token trees to a flat list.
///
/// It uses an explicit stack, because a submission could nest brackets deeply enough to overflow
/// the call stack.
fn flatten_token_trees(stream: TokenStream) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::new();
    let mut stack = vec![OpenBracketGroup {
        remaining: stream.into_iter(),
        closing_bracket: "",
        closing_line: 0,
        is_in_attribute: false,
    }];
    while let Some(current) = stack.last_mut() {
        let is_in_attribute = current.is_in_attribute;
        let new_token = |text, line| Token {
            is_word: false,
            text,
            line,
            is_in_attribute,
        };
        let Some(tree) = current.remaining.next() else {
            if !current.closing_bracket.is_empty() {
                let bracket = current.closing_bracket.to_string();
                tokens.push(new_token(bracket, current.closing_line));
            }
            stack.pop();
            continue;
        };
        let line = tree.span().start().line;
        let previous = token_text_before(&tokens, tokens.len(), 1);
        match tree {
            TokenTree::Group(group) => {
                let (opening_bracket, closing_bracket) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::None => ("", ""),
                };
                let follows_hash = previous == "#"
                    || (previous == "!" && token_text_before(&tokens, tokens.len(), 2) == "#");
                let starts_attribute = opening_bracket == "[" && follows_hash;
                if !opening_bracket.is_empty() {
                    tokens.push(new_token(opening_bracket.to_string(), line));
                }
                stack.push(OpenBracketGroup {
                    remaining: group.stream().into_iter(),
                    closing_bracket,
                    closing_line: group.span_close().end().line,
                    is_in_attribute: is_in_attribute || starts_attribute,
                });
            }
            TokenTree::Ident(ident) => {
                let is_lifetime = previous == "'";
                tokens.push(Token {
                    is_word: !is_lifetime,
                    ..new_token(ident.to_string(), line)
                });
            }
            TokenTree::Punct(punct) => tokens.push(new_token(punct.as_char().to_string(), line)),
            TokenTree::Literal(literal) => tokens.push(new_token(literal.to_string(), line)),
        }
    }
    tokens
}
