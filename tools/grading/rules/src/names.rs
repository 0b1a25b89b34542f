//! What paths mean: `use std::{panic as p}` makes `std::panic::set_hook` of `p::set_hook`.

use crate::tokens::{Kind, Token, is_path_mark, text};
use std::collections::{HashMap, HashSet};

/// Modules, and what of each no hand-in may use.
pub(crate) const FORBIDDEN: [(&str, &[&str]); 4] = [
    ("std", &["fs", "net", "process", "env", "os"]),
    ("std::panic", &["set_hook", "take_hook"]),
    ("log", &["set_logger", "set_boxed_logger", "set_max_level"]),
    (
        "labrpc",
        &[
            "running",
            "idle_threads",
            "thread_census",
            "limit_threads",
            "shortage",
            "set_observer",
        ],
    ),
];

/// How many of the last parts of a path in a `use` are kept: more than std's longest path has. A hand-in could have long paths with
/// thousands of names behind each.
const LONGEST: usize = 16;

/// A path in the code, such as `std::sync::Arc`. One `use` can have several.
pub(crate) struct Path<'a> {
    /// The places of its first and of its last word.
    pub(crate) first: usize,
    pub(crate) last: usize,
    pub(crate) parts: Vec<&'a str>,
    /// The name that `use` gives it, or `*`. None: it does not stand in a `use`.
    alias: Option<&'a str>,
    /// True if it is called, as in `f()`.
    is_called: bool,
}

/// All paths in the code, in their order. Fields and methods are none.
pub(crate) fn paths(tokens: &[Token]) -> Vec<Path<'_>> {
    let (mut paths, mut i) = (Vec::new(), 0);
    while i < tokens.len() {
        let before = |n| i.checked_sub(n).map_or("", |i| text(tokens, i));
        let is_field = before(1) == "." && before(2) != ".";
        if tokens[i].kind != Kind::Word || is_field || before(1) == "$" {
            i += 1;
        } else if text(tokens, i) == "use" || text(tokens, i) == "crate" && before(1) == "extern" {
            i = read_use(tokens, i + 1, &mut paths);
        } else {
            let (first, mut parts) = (i, vec![tokens[i].name()]);
            while is_path_mark(tokens, i + 1)
                && tokens
                    .get(i + 3)
                    .is_some_and(|next| next.kind == Kind::Word)
            {
                i += 3;
                parts.push(tokens[i].name());
            }
            paths.push(Path {
                first,
                last: i,
                parts,
                alias: None,
                is_called: text(tokens, i + 1) == "(",
            });
            i += 1;
        }
    }
    paths
}

/// Reads what stands behind `use`, and returns the place behind it.
fn read_use<'a>(tokens: &'a [Token], mut i: usize, paths: &mut Vec<Path<'a>>) -> usize {
    let mut parts = Vec::new();
    // How many parts stand before each open brace.
    let mut braces = Vec::new();
    // The last word and the alias of the path that is being read.
    let mut path = None;
    loop {
        let word = tokens
            .get(i)
            .filter(|token| token.kind == Kind::Word)
            .map(Token::name);
        match (text(tokens, i), word) {
            ("as", _) => {
                i += 1;
                path = path.map(|(last, _)| (last, text(tokens, i)));
            }
            (_, Some(word)) => {
                parts.push(word);
                path = Some((i, word));
            }
            ("*", _) => path = Some((i, "*")),
            (":", _) => {}
            ("{", _) => braces.push(parts.len()),
            (mark, _) => {
                if let Some((last, alias)) = path.take() {
                    let is_self = parts.len() > 1 && parts.last() == Some(&"self");
                    let parts = &parts[..parts.len() - usize::from(is_self)];
                    let parts = parts[parts.len().saturating_sub(LONGEST)..].to_vec();
                    let alias = if alias == "self" {
                        parts.last().copied().unwrap_or(alias)
                    } else {
                        alias
                    };
                    paths.push(Path {
                        first: last,
                        last,
                        parts,
                        alias: Some(alias),
                        is_called: false,
                    });
                }
                match (mark, braces.last()) {
                    (",", Some(begun)) => parts.truncate(*begun),
                    ("}", Some(_)) => _ = braces.pop(),
                    _ => return i,
                }
            }
        }
        i += 1;
    }
}

/// The names by which code reaches the modules of [`FORBIDDEN`]. Where a name is known does not matter.
pub(crate) struct Names<'a> {
    /// Names and the modules they stand for. `*`: everything in the module has its own name.
    modules: HashSet<(&'a str, &'static str)>,
    /// The functions and macros that the code defines.
    own: HashSet<&'a str>,
    /// Its variables and parameters, which can hold closures.
    variables: HashSet<&'a str>,
}

impl<'a> Names<'a> {
    pub(crate) fn new(tokens: &'a [Token], paths: &[Path<'a>]) -> Names<'a> {
        let defines = |i: &usize| {
            let before = |n| i.checked_sub(n).map_or("", |i| text(tokens, i));
            before(1) == "fn" || before(1) == "!" && before(2) == "macro_rules"
        };
        let own = (0..tokens.len())
            .filter(defines)
            .map(|i| tokens[i].name())
            .collect();
        let binds = |i: &usize| {
            let before = |n| i.checked_sub(n).map_or("", |i| text(tokens, i));
            let is_parameter =
                ["(", ",", "|"].contains(&before(1)) && [":", "|"].contains(&text(tokens, i + 1));
            before(1) == "let" || before(1) == "mut" && before(2) == "let" || is_parameter
        };
        let variables = (0..tokens.len())
            .filter(binds)
            .map(|i| tokens[i].name())
            .collect();
        let mut names = Names {
            modules: HashSet::new(),
            own,
            variables,
        };
        // The imports that a name can have a part in. `*` can have a part in all.
        let mut imports: HashMap<&str, Vec<(&Path<'a>, &'a str)>> = HashMap::new();
        for (path, alias) in paths.iter().filter_map(|path| Some((path, path.alias?))) {
            for part in path.parts.iter().copied().chain(["*"]) {
                imports.entry(part).or_default().push((path, alias));
            }
        }
        let crates = FORBIDDEN.iter().filter(|(module, _)| !module.contains(':'));
        let mut new: Vec<(&str, &str)> = crates.map(|(name, _)| (*name, *name)).collect();
        while let Some((name, module)) = new.pop() {
            if names.modules.insert((name, module)) {
                for (path, alias) in imports.get(name).into_iter().flatten() {
                    new.extend(
                        names
                            .reached(path)
                            .into_iter()
                            .filter_map(Result::err)
                            .map(|module| (*alias, module)),
                    );
                }
            }
        }
        names
    }

    /// What no hand-in may use, and this path means: `std::fs`.
    pub(crate) fn forbidden(&self, path: &Path<'_>) -> Option<String> {
        self.reached(path).into_iter().find_map(Result::ok)
    }

    pub(crate) fn is_own(&self, name: &str) -> bool {
        self.own.contains(name)
    }

    /// All that a path may mean of the forbidden things (Ok) and of the modules that have some (Err). Its first parts may be
    /// modules of the hand-in that pass a name on: `crate::common::p::set_hook`.
    fn reached(&self, path: &Path<'_>) -> Vec<Result<String, &'static str>> {
        let mut reached = Vec::new();
        for (i, part) in path.parts.iter().enumerate() {
            let rest = &path.parts[i..];
            for (module, _) in FORBIDDEN {
                if self.modules.contains(&(*part, module)) {
                    reached.extend(follow(module, &rest[1..]));
                }
                // A single name may be a variable, or a function of its own.
                let is_function =
                    path.is_called && !self.is_own(part) && !self.variables.contains(part);
                if self.modules.contains(&("*", module))
                    && (rest.len() > 1 || path.alias.is_some() || is_function)
                {
                    reached.extend(follow(module, rest));
                }
            }
        }
        reached
    }
}

/// Where the names in `rest` lead from a module: to what is forbidden (Ok), or to a module that has something forbidden (Err).
fn follow(mut module: &'static str, rest: &[&str]) -> Option<Result<String, &'static str>> {
    for part in rest {
        let (_, items) = FORBIDDEN.iter().find(|(name, _)| *name == module)?;
        if items.contains(part) {
            return Some(Ok(format!("{module}::{part}")));
        }
        let is_inner = |name: &str| {
            name.strip_prefix(module)
                .and_then(|name| name.strip_prefix("::"))
                == Some(*part)
        };
        module = FORBIDDEN.iter().find(|(name, _)| is_inner(name))?.0;
    }
    Some(Err(module))
}
