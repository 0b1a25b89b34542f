//! Splits a text into tokens. Comments are none, and the words in a string are none.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::ops::Range;

/// A token of a text. Brackets are marks of their own.
pub(crate) struct Token {
    pub(crate) kind: Kind,
    /// As it was written: `r#static` is a name, and `static` is a keyword.
    text: String,
    /// The line, from 1 on.
    pub(crate) line: usize,
    /// True inside of `#[...]`.
    pub(crate) is_in_attribute: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A keyword or a name. Lifetimes are marks.
    Word,
    Literal,
    Mark,
}

impl Token {
    /// The name, without the `r#` that any name may have.
    pub(crate) fn name(&self) -> &str {
        self.text.strip_prefix("r#").unwrap_or(&self.text)
    }
}

/// The text of a token; empty if there is none at this place.
pub(crate) fn text(tokens: &[Token], i: usize) -> &str {
    tokens.get(i).map_or("", |token| &token.text)
}

/// Whether `::` stands here.
pub(crate) fn is_path_mark(tokens: &[Token], i: usize) -> bool {
    text(tokens, i) == ":" && text(tokens, i + 1) == ":"
}

/// The tokens of a text. None: it cannot be split into tokens, and does not compile.
pub(crate) fn of(text: &str) -> Option<Vec<Token>> {
    text.parse().ok().map(flat)
}

/// The code of a text without what a formatter adds or takes, and without comments, which are attributes if they document something.
pub(crate) fn without_form(code: &str) -> Option<Vec<String>> {
    let (tokens, mut kept, mut i) = (of(code)?, Vec::new(), 0);
    while i < tokens.len() {
        let inside = i + if text(&tokens, i + 1) == "!" { 3 } else { 2 };
        if text(&tokens, i) == "#"
            && tokens
                .get(inside)
                .is_some_and(|t| t.is_in_attribute && t.text == "doc")
        {
            i = (inside..tokens.len())
                .find(|i| !tokens[*i].is_in_attribute)
                .unwrap_or(tokens.len());
            continue;
        }
        kept.extend(
            Some(text(&tokens, i))
                .filter(|text| ![",", "{", "}"].contains(text))
                .map(str::to_string),
        );
        i += 1;
    }
    Some(kept)
}

/// The place of the body of the module `name` in the tokens of a crate.
pub(crate) fn module(tokens: &[Token], name: &str) -> Option<Range<usize>> {
    let (mut depth, mut begin) = (0, None);
    for (i, token) in tokens
        .iter()
        .enumerate()
        .filter(|(_, token)| token.kind == Kind::Mark)
    {
        match &*token.text {
            "(" | "[" | "{" => {
                if depth == 0
                    && i >= 2
                    && text(tokens, i - 2) == "mod"
                    && text(tokens, i - 1) == name
                {
                    begin = Some(i + 1);
                }
                depth += 1;
            }
            ")" | "]" | "}" => {
                depth -= 1;
                if let (0, Some(begin)) = (depth, begin) {
                    return Some(begin..i);
                }
            }
            _ => {}
        }
    }
    None
}

/// Not recursive: a hand-in could nest its brackets deeper than the stack allows.
fn flat(stream: TokenStream) -> Vec<Token> {
    /// A group whose tokens are being read.
    struct Open {
        rest: proc_macro2::token_stream::IntoIter,
        close: &'static str,
        end: usize,
        is_attribute: bool,
    }
    let mut tokens: Vec<Token> = Vec::new();
    let mut open = vec![Open {
        rest: stream.into_iter(),
        close: "",
        end: 0,
        is_attribute: false,
    }];
    while let Some(group) = open.last_mut() {
        let is_in_attribute = group.is_attribute;
        let token = |kind, text, line| Token {
            kind,
            text,
            line,
            is_in_attribute,
        };
        let Some(tree) = group.rest.next() else {
            if !group.close.is_empty() {
                tokens.push(token(Kind::Mark, group.close.to_string(), group.end));
            }
            open.pop();
            continue;
        };
        let line = tree.span().start().line;
        match tree {
            TokenTree::Group(group) => {
                let (begin, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::None => ("", ""),
                };
                let before = |n| tokens.len().checked_sub(n).map_or("", |i| text(&tokens, i));
                let begins_attribute =
                    begin == "[" && (before(1) == "#" || before(1) == "!" && before(2) == "#");
                if !begin.is_empty() {
                    tokens.push(token(Kind::Mark, begin.to_string(), line));
                }
                open.push(Open {
                    rest: group.stream().into_iter(),
                    close,
                    end: group.span_close().end().line,
                    is_attribute: is_in_attribute || begins_attribute,
                });
            }
            TokenTree::Ident(ident) => {
                let is_lifetime = tokens.last().is_some_and(|last| last.text == "'");
                let kind = if is_lifetime { Kind::Mark } else { Kind::Word };
                tokens.push(token(kind, ident.to_string(), line));
            }
            TokenTree::Punct(punct) => {
                tokens.push(token(Kind::Mark, punct.as_char().to_string(), line))
            }
            TokenTree::Literal(literal) => {
                tokens.push(token(Kind::Literal, literal.to_string(), line))
            }
        }
    }
    tokens
}
