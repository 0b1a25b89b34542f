//! Finds what no hand-in may do, and the compiler does not forbid: unsafe code that it overlooks, and places where servers could
//! meet without a message. `make handin`, `make check` and the grader use it.
//!
//! Only code counts. Comments, strings and a hand-in's own names may have any word.
//!
//! [`check`] searches a file as it was written, before anything is compiled. Macros can put forbidden code together from pieces that
//! are harmless each, and serde's attributes make code of strings. Therefore the grader also searches what the compiler has made of
//! the file ([`check_expanded`]), and looks at what the compiler has read ([`check_read`]).
#![forbid(unsafe_code)]

mod names;
mod text;
mod tokens;

use names::{Names, Path};
use std::fmt;
use std::ops::Range;
pub use text::{NotText, decode};
use tokens::{Kind, Token, is_path_mark, text};

/// Why something is forbidden.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    Unsafe,
    Shared,
    File,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::Unsafe => "A hand-in must have no unsafe code, and no macros for other crates.",
            Reason::Shared => {
                "A server is a machine of its own: it shares nothing with another but messages. Keep what a server or a \
                 clerk remembers in a field of it, and what never changes in a const."
            }
            Reason::File => "A hand-in is its four files: it reads no other file, and no variable, while it is compiled.",
        })
    }
}

/// Macros that no hand-in may call.
const MACROS: [(&str, Reason); 6] = [
    ("thread_local", Reason::Shared),
    ("include", Reason::File),
    ("include_str", Reason::File),
    ("include_bytes", Reason::File),
    ("env", Reason::File),
    ("option_env", Reason::File),
];

/// Something that no hand-in may have. Displays as what is wrong, where, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The file's name, or that of the package.
    file: String,
    place: Place,
    /// The word, the path, or the file that is read.
    what: String,
    reason: Reason,
}

/// Where it was found.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Place {
    /// In this line of the file, from 1 on.
    Line(usize),
    /// In what macros and derives expand to: the code that begins with it.
    Expanded(String),
    /// In the list of what the compiler has read.
    Read,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            file,
            place,
            what,
            reason,
        } = self;
        match place {
            Place::Line(line) => write!(f, "{file} has the word `{what}` in line {line}. {reason}"),
            Place::Expanded(code) => {
                write!(
                    f,
                    "{file} has the word `{what}` once its macros are expanded: `{code} ...`. {reason}"
                )
            }
            Place::Read => write!(
                f,
                "The package {file} reads `{what}` while it is compiled. {reason}"
            ),
        }
    }
}

impl Violation {
    /// The rule, whatever breaks it.
    pub fn rule(&self) -> String {
        self.reason.to_string()
    }

    /// Where it stands in what the student has written: `raft.rs:12`. None: only macros make it, or the compiler reads it.
    pub fn line(&self) -> Option<String> {
        if let Place::Line(line) = self.place {
            Some(format!("{}:{line}", self.file))
        } else {
            None
        }
    }
}

/// The expanded code cannot be searched: it has no such module, or cannot be split into tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotSearched;

/// Whether two files have the same code, whatever their comments say and however they are formatted.
pub fn is_same_code(a: &str, b: &str) -> bool {
    a == b || tokens::without_form(a).is_some_and(|code| Some(code) == tokens::without_form(b))
}

/// Everything in the text of a file that no hand-in may have, in the order of the lines. Nothing: the file keeps the rules, or does not compile.
pub fn check(file: &str, text: &str) -> Vec<Violation> {
    let tokens = tokens::of(text).unwrap_or_default();
    let found = search(&tokens, 0..tokens.len(), is_unsafe);
    let violation = |(i, what, reason): (usize, String, Reason)| Violation {
        file: file.to_string(),
        place: Place::Line(tokens[i].line),
        what,
        reason,
    };
    let mut violations: Vec<Violation> = found.into_iter().map(violation).collect();
    // `use std::os::{a, b}` says the same twice.
    violations.dedup();
    violations
}

/// As [`check`], but searches what macros and derives make of the file. `expanded` is the crate as `rustc -Zunpretty=expanded`
/// prints it. Only the file's own module is searched.
///
/// Macros of the libraries expand to unsafe blocks, and the compiler forbids those of a hand-in. So of unsafe code only attributes
/// are searched, which the compiler overlooks.
///
/// # Errors
/// If the text does not have the module.
pub fn check_expanded(file: &str, expanded: &str) -> Result<Option<Violation>, NotSearched> {
    let module = file.strip_suffix(".rs").unwrap_or(file);
    let tokens = tokens::of(expanded).ok_or(NotSearched)?;
    let body = tokens::module(&tokens, module).ok_or(NotSearched)?;
    let is_unsafe = |tokens: &[Token], i: usize| tokens[i].is_in_attribute && is_unsafe(tokens, i);
    let found = search(&tokens, body, is_unsafe).into_iter().next();
    Ok(found.map(|(i, what, reason)| {
        let code: Vec<&str> = (i..tokens.len())
            .take(SHOWN_TOKENS)
            .map(|i| text(&tokens, i))
            .collect();
        let place = Place::Expanded(code.join(" ").replace(" : : ", "::"));
        Violation {
            file: file.to_string(),
            place,
            what,
            reason,
        }
    }))
}

/// How many tokens of expanded code are shown.
const SHOWN_TOKENS: usize = 8;

/// The first thing that the compiler has read for a package and that is not one of the package's own files. `list` is what
/// `rustc --emit=dep-info` has written in the workspace's folder.
pub fn check_read(package: &str, list: &str) -> Option<Violation> {
    let is_own = |path: &str| path.starts_with(&format!("{package}/src/")) && !path.contains("..");
    let read = list
        .lines()
        .find_map(|line| match line.strip_prefix("# env-dep:") {
            Some(variable) => Some(variable.split('=').next().unwrap_or(variable)),
            None => line.strip_suffix(':').filter(|path| !is_own(path)),
        })?;
    Some(Violation {
        file: package.to_string(),
        place: Place::Read,
        what: read.to_string(),
        reason: Reason::File,
    })
}

/// All that is wrong with a part of the code, and the places of these tokens.
fn search(
    tokens: &[Token],
    part: Range<usize>,
    is_unsafe: impl Fn(&[Token], usize) -> bool,
) -> Vec<(usize, String, Reason)> {
    let paths = names::paths(tokens);
    let names = Names::new(tokens, &paths);
    let in_paths = paths.iter().filter_map(|path| {
        let (what, reason) = used(tokens, &names, path)?;
        Some((path.first, what, reason))
    });
    let words = part.clone().filter_map(|i| {
        if tokens[i].kind != Kind::Word {
            return None;
        }
        let (what, reason) = match text(tokens, i) {
            "unsafe" if is_unsafe(tokens, i) => ("unsafe", Reason::Unsafe),
            "static" if is_static(tokens, i) => ("static", Reason::Shared),
            _ if !tokens[i].is_in_attribute => return None,
            _ => match tokens[i].name() {
                "macro_export" => ("macro_export", Reason::Unsafe),
                "path" if text(tokens, i + 1) == "=" => ("path", Reason::File),
                _ => return None,
            },
        };
        Some((i, what.to_string(), reason))
    });
    let mut found: Vec<_> = in_paths
        .filter(|(i, ..)| part.contains(i))
        .chain(words)
        .collect();
    found.sort_by_key(|(i, ..)| *i);
    found
}

/// What is wrong with a path: it means what no hand-in may use, or calls such a macro.
fn used(tokens: &[Token], names: &Names<'_>, path: &Path<'_>) -> Option<(String, Reason)> {
    if let Some(what) = names.forbidden(path) {
        return Some((what, Reason::Shared));
    }
    // `include != other` calls nothing.
    let is_call = text(tokens, path.last + 1) == "!"
        && ["(", "[", "{"].contains(&text(tokens, path.last + 2));
    let name = *path
        .parts
        .last()
        .filter(|name| is_call && !names.is_own(name))?;
    MACROS
        .iter()
        .find(|(other, _)| *other == name)
        .map(|(name, reason)| (name.to_string(), *reason))
}

/// Whether unsafe code begins here. Elsewhere the word can only be passed to a macro of the hand-in.
fn is_unsafe(tokens: &[Token], i: usize) -> bool {
    ["{", "(", "fn", "impl", "trait", "extern"].contains(&text(tokens, i + 1))
}

/// Whether a variable is declared here: `static mut NAME: u64`. In a macro, the name can be `$name`.
fn is_static(tokens: &[Token], i: usize) -> bool {
    let name = (i + 1..tokens.len()).find(|i| !["mut", "ref", "$"].contains(&text(tokens, *i)));
    name.is_some_and(|name| text(tokens, name + 1) == ":" && !is_path_mark(tokens, name + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is wrong with a file that has this text in its second line.
    fn wrong(text: &str) -> Option<String> {
        let text = format!("// one\n{text}\n");
        Some(check("client.rs", &text).first()?.to_string())
    }

    #[track_caller]
    fn is_wrong(text: &str, what: &str) {
        let message = wrong(text).unwrap_or_else(|| panic!("{text} is right"));
        assert!(
            message.starts_with(&format!("client.rs has the word `{what}` in line 2")),
            "{text}: {message}"
        );
    }

    #[track_caller]
    fn is_right(text: &str) {
        // What cannot be split into tokens is right too.
        assert!(tokens::of(text).is_some(), "{text}");
        assert_eq!(wrong(text), None, "{text}");
        assert_eq!(wrong_once_expanded(text), None, "{text}");
    }

    #[test]
    fn unsafe_code_is_found_wherever_it_does_something() {
        is_wrong("#[unsafe(naked)] fn f() {}", "unsafe");
        is_wrong("fn f() { g(h![unsafe {}]) }", "unsafe");
        is_wrong("/* /* */ */ unsafe fn f() {}", "unsafe");
        is_wrong("const A: &str = \"\"; pub const unsafe fn f() {}", "unsafe");
        is_wrong("unsafe impl Sync for A {}", "unsafe");
        is_wrong(
            "#[macro_export] macro_rules! m { () => {} }",
            "macro_export",
        );
        is_wrong(
            "#[r#macro_export] macro_rules! m { () => {} }",
            "macro_export",
        );
        is_wrong(
            "#[cfg_attr(all(), macro_export)] macro_rules! m { () => {} }",
            "macro_export",
        );
    }

    #[test]
    fn servers_cannot_meet_without_a_message() {
        is_wrong("static COUNT: AtomicU64 = AtomicU64::new(0);", "static");
        is_wrong("fn f() { static mut A: u8 = 0; }", "static");
        is_wrong(
            "macro_rules! m { ($name:ident) => { static $name: u8 = 0; } }",
            "static",
        );
        is_wrong("thread_local! { }", "thread_local");
        is_wrong("std::thread_local! { }", "thread_local");
        is_wrong("std::panic::set_hook(f);", "std::panic::set_hook");
        is_wrong("log::set_boxed_logger(f);", "log::set_boxed_logger");
        is_wrong("std::fs::write(a, b);", "std::fs");
        is_wrong("use ::std::net::TcpStream;", "std::net");
        is_wrong("use std::{sync::Arc, process as p};", "std::process");
        is_wrong("use std::{fs::{self, File}, io};", "std::fs");
        is_wrong("for _ in 0..std::env::args().len() {}", "std::env");
        is_wrong("dprintf!(\"{}\", std::env::args().len())", "std::env");
        is_wrong("use labrpc::{go, running};", "labrpc::running");
        is_wrong("labrpc::thread_census();", "labrpc::thread_census");
        is_wrong(
            "use labrpc::{Observer, set_observer};",
            "labrpc::set_observer",
        );
        is_wrong("labrpc::limit_threads(3);", "labrpc::limit_threads");
        is_wrong("labrpc::shortage();", "labrpc::shortage");
    }

    #[test]
    fn another_name_changes_nothing() {
        is_wrong("use std as s; fn f() { s::fs::read(a); }", "std::fs");
        is_wrong(
            "fn f() { p::id(); } use {s::process as p}; use std::{self as s};",
            "std::process",
        );
        is_wrong(
            "extern crate std as s; use s::*; fn f() { fs::read(a); }",
            "std::fs",
        );
        is_wrong(
            "use std::{io, panic}; fn f() { panic::set_hook(g); }",
            "std::panic::set_hook",
        );
        is_wrong(
            "use std::panic::{self as p, *}; fn f() { set_hook(g); }",
            "std::panic::set_hook",
        );
        is_wrong(
            "use log::*; fn f() { set_max_level(LevelFilter::Off); }",
            "log::set_max_level",
        );
        is_wrong(
            "use labrpc as rpc; fn f() { rpc::running(); }",
            "labrpc::running",
        );
        is_wrong(
            "mod a { pub use std::panic as p; } fn f() { self::a::p::take_hook(); }",
            "std::panic::take_hook",
        );
    }

    #[test]
    fn a_file_made_to_take_long_does_not() {
        let aliases: String = (0..10_000)
            .rev()
            .map(|i| format!("use a{i} as a{};\n", i + 1))
            .collect();
        is_wrong(
            &format!("fn f() {{ a10000::fs::read(b); }} {aliases} use std as a0;"),
            "std::fs",
        );
        let path = "a::".repeat(50_000);
        is_wrong(
            &format!("use {path}{{ {} }}; use std::fs;", "b, ".repeat(50_000)),
            "std::fs",
        );
    }

    #[test]
    fn nothing_else_is_read_while_it_is_compiled() {
        is_wrong(
            "const A: &str = include_str!(\"/etc/shadow\");",
            "include_str",
        );
        is_wrong("core::include!(\"/etc/passwd\");", "include");
        is_wrong(
            "#[doc = include_str![\"/etc/passwd\"]] fn f() {}",
            "include_str",
        );
        is_wrong("#[path = \"/etc/passwd\"] mod a;", "path");
        is_wrong("#[cfg_attr(all(), path = \"/etc/passwd\")] mod a;", "path");
        is_wrong("const A: &str = env!(\"HOME\");", "env");
        is_wrong(
            "const A: Option<&str> = option_env!(\"HOME\");",
            "option_env",
        );
    }

    #[test]
    fn comments_may_have_any_word() {
        for comment in [
            "// unsafe { static A: u8 = std::fs::read(); }",
            "/// Without the lock this is unsafe { ... }: see `std::fs` and `static A: u8`.\nfn f() {}",
            "/** unsafe (really): #[macro_export] */ fn f() {}",
            "/* unsafe fn /* #[macro_export] */ include!(a) */",
            "fn f() { //! unsafe (there): std::process::exit\n }",
            "#[doc = \"unsafe { }\"] fn f() {}",
        ] {
            is_right(comment);
        }
    }

    #[test]
    fn strings_may_have_any_word() {
        for string in [
            r#"fn f() { dprintf!("commit index unsafe {i}"); dprintf!("static leader: {i}"); }"#,
            r#"fn f() { dprintf!("unsafe {{ static A: u8 }}, std::process::exit(0), include!(x) {}", a); }"#,
            r##"const A: &str = r#"unsafe { "static A: u8" }"#; const B: &[u8] = b"unsafe fn f\xff"; const C: &CStr = c"std::fs";"##,
            r#"fn f() { panic!("std::env: {path}", path = "a"); assert!(a, "static leader: {}", a); }"#,
            r#"#[derive(Serialize)] #[serde(rename = "unsafe (static A: u8)")] struct A;"#,
            r#"#[must_use = "unsafe { }"] #[allow(dead_code, reason = "static a: b")] fn f() {}"#,
            "const A: [char; 2] = ['\\'', '\"'];",
        ] {
            is_right(string);
        }
    }

    #[test]
    fn lifetimes_and_labels_are_no_variables() {
        is_right("fn f(a: &'static str) -> impl Fn() + 'static { g::<'static>() }");
        is_right(
            "const A: &'static [&'static str] = &[]; struct B<T: 'static> { a: Cow<'static, T> }",
        );
        is_right(
            "struct A<T>(T) where 'static: 'static; fn f<'a: 'static>(a: m!(&'static mut B: C)) {}",
        );
        is_right("fn f() { 'env: loop { break 'env; } }");
        is_right("fn f<'a>(a: &'a str) -> impl Iterator<Item = u8> + use<'a> { g(a) }");
    }

    #[test]
    fn names_of_its_own_may_be_any_word() {
        let forbidden = names::FORBIDDEN
            .iter()
            .flat_map(|(_, items)| items.iter().copied());
        let others = [
            "std",
            "log",
            "labrpc",
            "panic",
            "path",
            "macro_export",
            "r#static",
            "r#unsafe",
        ];
        for word in forbidden.chain(MACROS.map(|(name, _)| name)).chain(others) {
            for code in [
                "fn f(NAME: u8) -> bool { let NAME = NAME + 1; g(NAME, &NAME); NAME != 2 && !NAME }",
                "struct A { NAME: u8 } impl A { fn NAME(&self) -> u8 { self.NAME } fn g(&self) { self.NAME(); Self::NAME(self); } }",
                "fn f() { let a = A { NAME: 1 }; let A { NAME } = a; a.NAME.b(); a.NAME = 2; dprintf!(\"{NAME}\", NAME = 1); }",
                "fn f() { match a { NAME if NAME == 1 => {} Some(NAME) | Ok(NAME) => {} } let g = |NAME| NAME; }",
                "fn NAME() {} fn g() { NAME(); self::NAME(); crate::server::NAME(); }",
                "use labrpc::*; use log::*; fn NAME() {} fn f() { NAME(); if NAME { } }",
                "use labrpc::*; use log::*; fn f(a: u8) { let NAME = || a; NAME(); } fn g(NAME: impl Fn()) { NAME() }",
                "mod NAME { pub fn f() {} } use self::NAME::f; fn g() { self::NAME::f(); }",
                "enum A { NAME } macro_rules! m { ($NAME:ident, NAME) => { $NAME::NAME } }",
                "macro_rules! NAME { () => {} } fn f() { NAME!(); }",
                "fn f() { m!(NAME); m!(NAME, static, unsafe); stringify!(static leader, unsafe read); }",
            ] {
                is_right(&code.replace("NAME", word));
            }
        }
    }

    #[test]
    fn what_the_libraries_have_for_students_may_be_used() {
        is_right(
            "use std::{collections::HashMap, fmt, sync::atomic::{self, AtomicU64}, time::Duration};",
        );
        is_right(
            "impl std::fmt::Display for A {} fn f() { std::thread::spawn(g); std::io::stdout().flush(); }",
        );
        is_right("use std::panic::{self, AssertUnwindSafe}; fn f() { panic::catch_unwind(g); }");
        is_right(
            "use labrpc::{self, ClientEnd}; use labrpc; fn f() { let running = labrpc::go(a, b); }",
        );
        is_right(
            "use std::*; use labrpc as rpc; fn f() { log::debug!(\"{}\", rpc::go(a, b)); sync::Arc::new(1); }",
        );
        is_right("macro_rules! m { ($std:ident, $env:ident) => { $env!($std::fs::f()) } }");
        is_right(
            "macro_rules! m { ($a:expr) => { $crate::common::env::f($a, std::mem::take(a)) } }",
        );
    }

    #[test]
    fn comments_and_form_are_not_code() {
        let code = "//! Doc\n/// A\n#[derive(Debug)]\nstruct A { a: u8, b: u8 }\nfn f() { g(|a| h(a)); }\n";
        for same in [
            "/* other */ #[derive(Debug,)] struct A {\r\n  /// of a\n a: u8, b: u8, }\n fn f() { g(|a| { h(a) }) ; } // end",
            code,
        ] {
            assert!(is_same_code(code, same), "{same}");
        }
        for other in ["Debug", "!h(a)", "b: u8"] {
            let changed = code.replace(
                other.trim_start_matches('!'),
                if other == "!h(a)" { other } else { "x" },
            );
            assert!(!is_same_code(code, &changed), "{changed}");
        }
        // What cannot be split into tokens is the same only if it is the same text.
        assert!(is_same_code("' (", "' (") && !is_same_code("' (", "' ( "));
    }

    #[test]
    fn what_cannot_be_split_into_tokens_is_for_the_compiler_to_refuse() {
        assert_eq!(wrong("' // unsafe fn"), None);
        assert_eq!(wrong("/// unsafe { }\nfn f() {{ }"), None);
    }

    #[test]
    fn all_that_is_wrong_is_found_in_the_order_of_the_lines() {
        let text = "use std::fs::{self, File};\nstatic A: u8 = 0;\nfn f() {\n    std::process::exit(0);\n}\n";
        let found: Vec<String> = check("raft.rs", text)
            .iter()
            .map(Violation::to_string)
            .collect();
        assert_eq!(found.len(), 3);
        for (message, start) in found.iter().zip([
            "`std::fs` in line 1.",
            "`static` in line 2.",
            "`std::process` in line 4.",
        ]) {
            assert!(
                message.starts_with(&format!("raft.rs has the word {start}")),
                "{message}"
            );
        }
    }

    /// What is wrong with the module `server` of a crate that expands to this.
    fn wrong_once_expanded(expanded: &str) -> Option<String> {
        let module = format!(
            "mod common {{ static A: u8 = 0; pub use std::panic as p; }}\npub mod server {{ {expanded}\n }}\nfn f() {{ unsafe {{}} }}"
        );
        Some(check_expanded("server.rs", &module).unwrap()?.to_string())
    }

    #[test]
    fn what_macros_put_together_is_found_once_they_are_expanded() {
        // Each comes from a source in which no rule is broken.
        for source in [
            "macro_rules! m { ($a:ident) => { std::$a::id() } } fn f() { m!(process); }",
            "macro_rules! ty { ($a:tt) => { [u8; { $a A: u8 = 0; 0 }] } } #[serde(from = \"ty! { static }\")] struct A;",
            "macro_rules! ty { ($a:tt) => { [u8; { #[$a(naked)] fn f() {} 0 }] } } #[serde(from = \"ty! { unsafe }\")] struct A;",
            "#[serde(from = \"ty! { st\\u{61}tic A: u8 = 0; }\")] struct A;",
        ] {
            is_right(source);
        }
        for (expanded, what) in [
            (
                "fn f() { std::process::id(); }",
                "`std::process` once its macros are expanded: `std::process::id ( ...`",
            ),
            (
                "fn g() -> [u8; { static A: u8 = 0; 0 }] {}",
                "`static` once",
            ),
            ("fn f() { #[unsafe(naked)] fn g() {} }", "`unsafe` once"),
            (
                "#[macro_export] macro_rules! m { () => {} }",
                "`macro_export` once",
            ),
            (
                "use crate::common::p; fn f() { p::set_hook(g) }",
                "`std::panic::set_hook` once",
            ),
        ] {
            let message =
                wrong_once_expanded(expanded).unwrap_or_else(|| panic!("{expanded} is right"));
            assert!(
                message.starts_with(&format!("server.rs has the word {what}")),
                "{message}"
            );
        }
    }

    #[test]
    fn what_macros_of_the_libraries_expand_to_is_right() {
        for expanded in [
            "#[automatically_derived] unsafe impl ::core::clone::TrivialClone for A { }",
            "fn f() { unsafe { ::std::mem::transmute(_oper) } unsafe fn unbind<'a, T>(x: &T) -> &'a T { x } }",
            "const FIELDS: &'static [&'static str] = &[\"static A: u8\", \"unsafe {}\"]; fn f() { ::std::io::_print(a); }",
        ] {
            assert_eq!(wrong_once_expanded(expanded), None, "{expanded}");
        }
    }

    #[test]
    fn expanded_code_without_the_module_is_not_taken_for_right() {
        assert_eq!(
            check_expanded("server.rs", "mod common { }"),
            Err(NotSearched)
        );
        assert_eq!(
            check_expanded("server.rs", "mod server { ' }"),
            Err(NotSearched)
        );
        assert_eq!(check_expanded("server.rs", "mod server;"), Err(NotSearched));
        assert_eq!(
            check_expanded("server.rs", "mod common { mod server { } }"),
            Err(NotSearched)
        );
    }

    #[test]
    fn what_the_compiler_has_read_is_told() {
        let own =
            "/a/raft.d: raft/src/lib.rs raft/src/raft.rs\n\nraft/src/lib.rs:\nraft/src/raft.rs:\n";
        assert_eq!(check_read("raft", own), None);
        for (line, what) in [
            ("/etc/passwd:", "/etc/passwd"),
            ("raft/src/../../Cargo.toml:", "raft/src/../../Cargo.toml"),
            ("\n# env-dep:HOME=/a=b:", "HOME"),
            ("\n# env-dep:NONE", "NONE"),
        ] {
            let violation = check_read("raft", &format!("{own}{line}\n"))
                .unwrap()
                .to_string();
            assert!(
                violation.starts_with(&format!(
                    "The package raft reads `{what}` while it is compiled. "
                )),
                "{violation}"
            );
        }
    }
}
