//! Searches source code, expanded code and dependency lists for violations.

use crate::paths::{CodePath, find_paths};
use crate::resolve::ImportResolver;
use crate::tokens::{Token, find_module_body, is_path_separator, token_text_at, tokenize};
use crate::violation::{Rule, Violation, ViolationOrigin};
use std::ops::Range;

/// The macros that a submission may not call, and the rule that each would break.
pub(crate) const FORBIDDEN_MACROS: [(&str, Rule); 6] = [
    ("thread_local", Rule::NoSharedState),
    ("include", Rule::NoCompileTimeReads),
    ("include_str", Rule::NoCompileTimeReads),
    ("include_bytes", Rule::NoCompileTimeReads),
    ("env", Rule::NoCompileTimeReads),
    ("option_env", Rule::NoCompileTimeReads),
];

/// The number of tokens that an error message quotes when a macro expands to forbidden code.
const VIOLATION_EXCERPT_TOKEN_COUNT: usize = 8;

/// The error for expanded code that cannot be tokenized or does not contain the expected module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnsearchableExpansion;

/// One use of a forbidden keyword, macro or path, with its position in the list of tokens.
struct ForbiddenUse {
    token_index: usize,
    item: String,
    rule: Rule,
}

/// Returns all violations in the source text of a file, ordered by line.
///
/// A file that cannot be tokenized has no violations, because the compiler will reject it anyway.
pub fn check_source(file: &str, text: &str) -> Vec<Violation> {
    let tokens = tokenize(text).unwrap_or_default();
    let mut violations = Vec::new();
    for found in find_forbidden_uses(&tokens, 0..tokens.len()) {
        violations.push(Violation {
            file: file.to_string(),
            origin: ViolationOrigin::Source {
                line: tokens[found.token_index].line,
            },
            item: found.item,
            rule: found.rule,
        });
    }
    // `use std::os::{a, b}` yields the same violation twice.
    violations.dedup();
    violations
}

/// Returns the first violation in the macro-expanded code of a file.
///
/// `expanded` is the whole crate, as `rustc -Zunpretty=expanded` prints it. Only the module that
/// corresponds to `file` is searched.
///
/// This check reports `unsafe` only inside attributes, because the compiler does not forbid it
/// there. Unsafe blocks are ignored, because library macros legitimately expand to them, and the
/// compiler rejects any that the submission wrote itself.
///
/// # Errors
/// Fails if `expanded` cannot be tokenized or does not contain the module.
pub fn check_expanded(
    file: &str,
    expanded: &str,
) -> Result<Option<Violation>, UnsearchableExpansion> {
    let module = file.strip_suffix(".rs").unwrap_or(file);
    let tokens = tokenize(expanded).ok_or(UnsearchableExpansion)?;
    let body = find_module_body(&tokens, module).ok_or(UnsearchableExpansion)?;
    let counts =
        |found: &ForbiddenUse| found.item != "unsafe" || tokens[found.token_index].is_in_attribute;
    let Some(first) = find_forbidden_uses(&tokens, body).into_iter().find(counts) else {
        return Ok(None);
    };
    let excerpt: Vec<&str> = (first.token_index..tokens.len())
        .take(VIOLATION_EXCERPT_TOKEN_COUNT)
        .map(|i| token_text_at(&tokens, i))
        .collect();
    Ok(Some(Violation {
        file: file.to_string(),
        origin: ViolationOrigin::Expansion {
            excerpt: excerpt.join(" ").replace(" : : ", "::"),
        },
        item: first.item,
        rule: first.rule,
    }))
}

/// Returns a violation if the compiler read an environment variable, or a file outside the
/// package's `src` directory. `dep_info` is the output of `rustc --emit=dep-info`, run in the
/// workspace root.
pub fn check_dep_info(package: &str, dep_info: &str) -> Option<Violation> {
    let source_dir = format!("{package}/src/");
    let is_own_source = |path: &str| path.starts_with(&source_dir) && !path.contains("..");
    let item = dep_info
        .lines()
        .find_map(|line| match line.strip_prefix("# env-dep:") {
            Some(variable) => variable.split('=').next(),
            None => line.strip_suffix(':').filter(|path| !is_own_source(path)),
        })?;
    Some(Violation {
        file: package.to_string(),
        origin: ViolationOrigin::DepInfo,
        item: item.to_string(),
        rule: Rule::NoCompileTimeReads,
    })
}

/// Returns the uses of forbidden keywords, macros and paths in `tokens[range]`, in order. Paths are
/// resolved through all imports in `tokens`, including those outside the range.
fn find_forbidden_uses(tokens: &[Token], range: Range<usize>) -> Vec<ForbiddenUse> {
    let paths = find_paths(tokens);
    let resolver = ImportResolver::new(tokens, &paths);
    let mut uses = Vec::new();
    for path in paths
        .iter()
        .filter(|path| range.contains(&path.first_token))
    {
        uses.extend(check_for_forbidden_path_or_macro(tokens, &resolver, path));
    }
    for i in range {
        uses.extend(check_keyword_or_attribute_name(tokens, i));
    }
    uses.sort_by_key(|found| found.token_index);
    uses
}

/// Checks whether a path refers to a forbidden item or calls a forbidden macro.
fn check_for_forbidden_path_or_macro(
    tokens: &[Token],
    resolver: &ImportResolver<'_>,
    path: &CodePath<'_>,
) -> Option<ForbiddenUse> {
    if let Some(item) = resolver.forbidden_item(path) {
        return Some(ForbiddenUse {
            token_index: path.first_token,
            item,
            rule: Rule::NoSharedState,
        });
    }
    // The bracket distinguishes a macro call from a comparison such as `include != other`.
    let is_macro_call = token_text_at(tokens, path.last_token + 1) == "!"
        && ["(", "[", "{"].contains(&token_text_at(tokens, path.last_token + 2));
    let name = *path.segments.last()?;
    if !is_macro_call || resolver.is_defined_locally(name) {
        return None;
    }
    let (_, rule) = FORBIDDEN_MACROS.iter().find(|(other, _)| *other == name)?;
    Some(ForbiddenUse {
        token_index: path.first_token,
        item: name.to_string(),
        rule: *rule,
    })
}

/// Checks whether token `i` is a forbidden keyword or attribute name.
fn check_keyword_or_attribute_name(tokens: &[Token], i: usize) -> Option<ForbiddenUse> {
    let token = &tokens[i];
    if !token.is_word {
        return None;
    }
    let rule = match token_text_at(tokens, i) {
        "unsafe" if starts_unsafe_code(tokens, i) => Rule::SafeCodeOnly,
        "static" if starts_static_item(tokens, i) => Rule::NoSharedState,
        _ if token.is_in_attribute => match token.identifier() {
            "macro_export" => Rule::SafeCodeOnly,
            "path" if token_text_at(tokens, i + 1) == "=" => Rule::NoCompileTimeReads,
            _ => return None,
        },
        _ => return None,
    };
    Some(ForbiddenUse {
        token_index: i,
        item: token.identifier().to_string(),
        rule,
    })
}

/// Whether the `unsafe` keyword at index `i` starts a block, an item or an attribute. In any other
/// position the keyword is harmless, because it can only be an argument to one of the submission's
/// own macros.
fn starts_unsafe_code(tokens: &[Token], i: usize) -> bool {
    ["{", "(", "fn", "impl", "trait", "extern"].contains(&token_text_at(tokens, i + 1))
}

/// Whether the `static` keyword at index `i` declares a variable, as in `static mut NAME: u64`. In
/// a macro definition, the name may be a metavariable such as `$name`.
fn starts_static_item(tokens: &[Token], i: usize) -> bool {
    let name =
        (i + 1..tokens.len()).find(|i| !["mut", "ref", "$"].contains(&token_text_at(tokens, *i)));
    name.is_some_and(|name| {
        token_text_at(tokens, name + 1) == ":" && !is_path_separator(tokens, name + 1)
    })
}
