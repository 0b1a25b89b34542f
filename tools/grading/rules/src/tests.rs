//! Tests of the checks, on small pieces of allowed and forbidden code.

use crate::checks::{
    FORBIDDEN_MACROS, UnsearchableExpansion, check_dep_info, check_expanded, check_source,
};
use crate::resolve::FORBIDDEN_ITEMS_BY_MODULE;
use crate::tokens::{is_same_code, tokenize};
use crate::violation::Violation;

/// Returns the message for the first violation in a file whose second line is `text`.
fn first_violation(text: &str) -> Option<String> {
    let text = format!("// one\n{text}\n");
    Some(check_source("client.rs", &text).first()?.to_string())
}

#[track_caller]
fn assert_forbidden(text: &str, item: &str) {
    let message = first_violation(text).unwrap_or_else(|| panic!("{text} was allowed"));
    assert!(
        message.starts_with(&format!("client.rs:2: `{item}` is not allowed")),
        "{text}: {message}"
    );
}

#[track_caller]
fn assert_allowed(text: &str) {
    // Otherwise the check below would pass trivially.
    assert!(tokenize(text).is_some(), "{text}");
    assert_eq!(first_violation(text), None, "{text}");
    assert_eq!(first_violation_in_expansion(text), None, "{text}");
}

#[test]
fn unsafe_code_and_exported_macros_are_forbidden() {
    assert_forbidden("#[unsafe(naked)] fn f() {}", "unsafe");
    assert_forbidden("fn f() { g(h![unsafe {}]) }", "unsafe");
    assert_forbidden("/* /* */ */ unsafe fn f() {}", "unsafe");
    assert_forbidden("const A: &str = \"\"; pub const unsafe fn f() {}", "unsafe");
    assert_forbidden("unsafe impl Sync for A {}", "unsafe");
    assert_forbidden(
        "#[macro_export] macro_rules! m { () => {} }",
        "macro_export",
    );
    assert_forbidden(
        "#[r#macro_export] macro_rules! m { () => {} }",
        "macro_export",
    );
    assert_forbidden(
        "#[cfg_attr(all(), macro_export)] macro_rules! m { () => {} }",
        "macro_export",
    );
}

#[test]
fn shared_state_is_forbidden() {
    assert_forbidden("static COUNT: AtomicU64 = AtomicU64::new(0);", "static");
    assert_forbidden("fn f() { static mut A: u8 = 0; }", "static");
    assert_forbidden(
        "macro_rules! m { ($name:ident) => { static $name: u8 = 0; } }",
        "static",
    );
    assert_forbidden("thread_local! { }", "thread_local");
    assert_forbidden("std::thread_local! { }", "thread_local");
    assert_forbidden("std::panic::set_hook(f);", "std::panic::set_hook");
    assert_forbidden("log::set_boxed_logger(f);", "log::set_boxed_logger");
    assert_forbidden("std::fs::write(a, b);", "std::fs");
    assert_forbidden("use ::std::net::TcpStream;", "std::net");
    assert_forbidden("use std::{sync::Arc, process as p};", "std::process");
    assert_forbidden("use std::{fs::{self, File}, io};", "std::fs");
    assert_forbidden("for _ in 0..std::env::args().len() {}", "std::env");
    assert_forbidden("dprintf!(\"{}\", std::env::args().len())", "std::env");
    assert_forbidden("use labrpc::{go, running};", "labrpc::running");
    assert_forbidden("labrpc::thread_census();", "labrpc::thread_census");
    assert_forbidden("use labrpc::hooks::{Hooks, install};", "labrpc::hooks");
    assert_forbidden(
        "use labrpc::*; fn f() { hooks::install(a); }",
        "labrpc::hooks",
    );
    assert_forbidden("labrpc::read_number(a, b);", "labrpc::read_number");
    assert_forbidden(
        "labrpc::resident_memory_mib(1);",
        "labrpc::resident_memory_mib",
    );
}

#[test]
fn aliases_of_forbidden_items_are_resolved() {
    assert_forbidden("use std as s; fn f() { s::fs::read(a); }", "std::fs");
    assert_forbidden(
        "fn f() { p::id(); } use {s::process as p}; use std::{self as s};",
        "std::process",
    );
    assert_forbidden(
        "extern crate std as s; use s::*; fn f() { fs::read(a); }",
        "std::fs",
    );
    assert_forbidden(
        "use std::{io, panic}; fn f() { panic::set_hook(g); }",
        "std::panic::set_hook",
    );
    assert_forbidden(
        "use std::panic::{self as p, *}; fn f() { set_hook(g); }",
        "std::panic::set_hook",
    );
    assert_forbidden(
        "use log::*; fn f() { set_max_level(LevelFilter::Off); }",
        "log::set_max_level",
    );
    assert_forbidden(
        "use labrpc as rpc; fn f() { rpc::running(); }",
        "labrpc::running",
    );
    assert_forbidden(
        "mod a { pub use std::panic as p; } fn f() { self::a::p::take_hook(); }",
        "std::panic::take_hook",
    );
}

#[test]
fn huge_import_lists_are_checked_quickly() {
    let aliases: String = (0..10_000)
        .rev()
        .map(|i| format!("use a{i} as a{};\n", i + 1))
        .collect();
    assert_forbidden(
        &format!("fn f() {{ a10000::fs::read(b); }} {aliases} use std as a0;"),
        "std::fs",
    );
    let path = "a::".repeat(50_000);
    assert_forbidden(
        &format!("use {path}{{ {} }}; use std::fs;", "b, ".repeat(50_000)),
        "std::fs",
    );
}

#[test]
fn compile_time_reads_are_forbidden() {
    assert_forbidden(
        "const A: &str = include_str!(\"/etc/shadow\");",
        "include_str",
    );
    assert_forbidden("core::include!(\"/etc/passwd\");", "include");
    assert_forbidden(
        "#[doc = include_str![\"/etc/passwd\"]] fn f() {}",
        "include_str",
    );
    assert_forbidden("#[path = \"/etc/passwd\"] mod a;", "path");
    assert_forbidden("#[cfg_attr(all(), path = \"/etc/passwd\")] mod a;", "path");
    assert_forbidden("const A: &str = env!(\"HOME\");", "env");
    assert_forbidden(
        "const A: Option<&str> = option_env!(\"HOME\");",
        "option_env",
    );
}

#[test]
fn comments_may_contain_any_word() {
    for comment in [
        "// unsafe { static A: u8 = std::fs::read(); }",
        "/// Without the lock this is unsafe { ... }: see `std::fs` and `static A: u8`.\nfn f() {}",
        "/** unsafe (really): #[macro_export] */ fn f() {}",
        "/* unsafe fn /* #[macro_export] */ include!(a) */",
        "fn f() { //! unsafe (there): std::process::exit\n }",
        "#[doc = \"unsafe { }\"] fn f() {}",
    ] {
        assert_allowed(comment);
    }
}

#[test]
fn strings_may_contain_any_word() {
    for string in [
        r#"fn f() { dprintf!("commit index unsafe {i}"); dprintf!("static leader: {i}"); }"#,
        r#"fn f() { dprintf!("unsafe {{ static A: u8 }}, std::process::exit(0) {}", a); }"#,
        r#"fn f() { dprintf!("include!(x) {}", a); }"#,
        r##"const A: &str = r#"unsafe { "static A: u8" }"#;"##,
        r#"const B: &[u8] = b"unsafe fn f\xff"; const C: &CStr = c"std::fs";"#,
        r#"fn f() { panic!("std::env: {path}", path = "a"); }"#,
        r#"fn f() { assert!(a, "static leader: {}", a); }"#,
        r#"#[derive(Serialize)] #[serde(rename = "unsafe (static A: u8)")] struct A;"#,
        r#"#[must_use = "unsafe { }"] #[allow(dead_code, reason = "static a: b")] fn f() {}"#,
        "const A: [char; 2] = ['\\'', '\"'];",
    ] {
        assert_allowed(string);
    }
}

#[test]
fn lifetimes_and_labels_are_allowed() {
    assert_allowed("fn f(a: &'static str) -> impl Fn() + 'static { g::<'static>() }");
    assert_allowed(
        "const A: &'static [&'static str] = &[]; struct B<T: 'static> { a: Cow<'static, T> }",
    );
    assert_allowed(
        "struct A<T>(T) where 'static: 'static; fn f<'a: 'static>(a: m!(&'static mut B: C)) {}",
    );
    assert_allowed("fn f() { 'env: loop { break 'env; } }");
    assert_allowed("fn f<'a>(a: &'a str) -> impl Iterator<Item = u8> + use<'a> { g(a) }");
}

#[test]
fn own_identifiers_may_reuse_forbidden_names() {
    let forbidden = FORBIDDEN_ITEMS_BY_MODULE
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
    for word in forbidden
        .chain(FORBIDDEN_MACROS.map(|(name, _)| name))
        .chain(others)
    {
        for code in [
            "fn f(NAME: u8) -> bool { let NAME = NAME + 1; g(NAME, &NAME); NAME != 2 && !NAME }",
            "struct A { NAME: u8 } impl A { fn NAME(&self) -> u8 { self.NAME } fn g(&self) { \
             self.NAME(); Self::NAME(self); } }",
            "fn f() { let a = A { NAME: 1 }; let A { NAME } = a; a.NAME.b(); a.NAME = 2; \
             dprintf!(\"{NAME}\", NAME = 1); }",
            "fn f() { match a { NAME if NAME == 1 => {} Some(NAME) | Ok(NAME) => {} } let g = \
             |NAME| NAME; }",
            "fn NAME() {} fn g() { NAME(); self::NAME(); crate::server::NAME(); }",
            "use labrpc::*; use log::*; fn NAME() {} fn f() { NAME(); if NAME { } }",
            "use labrpc::*; use log::*; fn f(a: u8) { let NAME = || a; NAME(); } fn g(NAME: impl \
             Fn()) { NAME() }",
            "mod NAME { pub fn f() {} } use self::NAME::f; fn g() { self::NAME::f(); }",
            "enum A { NAME } macro_rules! m { ($NAME:ident, NAME) => { $NAME::NAME } }",
            "macro_rules! NAME { () => {} } fn f() { NAME!(); }",
            "fn f() { m!(NAME); m!(NAME, static, unsafe); stringify!(static leader, unsafe read); \
             }",
        ] {
            assert_allowed(&code.replace("NAME", word));
        }
    }
}

#[test]
fn an_own_module_hides_the_hooks_of_a_glob_import() {
    assert_allowed("use labrpc::*; mod hooks; fn f() { hooks::install(); }");
    assert_allowed("use labrpc::*; mod hooks { pub fn f() {} } use self::hooks::f;");
    assert_forbidden("mod hooks; use labrpc::hooks::install;", "labrpc::hooks");
}

#[test]
fn ordinary_library_items_are_allowed() {
    assert_allowed(
        "use std::{collections::HashMap, fmt, sync::atomic::{self, AtomicU64}, time::Duration};",
    );
    assert_allowed(
        "impl std::fmt::Display for A {} fn f() { std::thread::spawn(g); \
         std::io::stdout().flush(); }",
    );
    assert_allowed("use std::panic::{self, AssertUnwindSafe}; fn f() { panic::catch_unwind(g); }");
    assert_allowed(
        "use labrpc::{self, ClientEnd}; use labrpc; fn f() { let running = labrpc::go(a, b); }",
    );
    assert_allowed(
        "use std::*; use labrpc as rpc; fn f() { log::debug!(\"{}\", rpc::go(a, b)); \
         sync::Arc::new(1); }",
    );
    assert_allowed("macro_rules! m { ($std:ident, $env:ident) => { $env!($std::fs::f()) } }");
    assert_allowed(
        "macro_rules! m { ($a:expr) => { $crate::common::env::f($a, std::mem::take(a)) } }",
    );
}

#[test]
fn code_comparison_ignores_comments_and_formatting() {
    let code =
        "//! Doc\n/// A\n#[derive(Debug)]\nstruct A { a: u8, b: u8 }\nfn f() { g(|a| h(a)); }\n";
    for same in [
        "/* other */ #[derive(Debug,)] struct A {\r\n  /// of a\n a: u8, b: u8, }\n fn f() { g(|a| \
         { h(a) }) ; } // end",
        code,
    ] {
        assert!(is_same_code(code, same), "{same}");
    }
    for (old, new) in [("Debug", "x"), ("h(a)", "!h(a)"), ("b: u8", "x")] {
        let changed = code.replace(old, new);
        assert!(!is_same_code(code, &changed), "{changed}");
    }
    // Text that cannot be tokenized is compared literally.
    assert!(is_same_code("' (", "' (") && !is_same_code("' (", "' ( "));
}

#[test]
fn lexical_errors_are_left_to_the_compiler() {
    assert_eq!(first_violation("' // unsafe fn"), None);
    assert_eq!(first_violation("/// unsafe { }\nfn f() {{ }"), None);
}

#[test]
fn all_violations_are_reported_in_line_order() {
    let text =
        "use std::fs::{self, File};\nstatic A: u8 = 0;\nfn f() {\n    std::process::exit(0);\n}\n";
    let found: Vec<String> = check_source("raft.rs", text)
        .iter()
        .map(Violation::to_string)
        .collect();
    assert_eq!(found.len(), 3);
    assert!(found[2].ends_with("use `panic!`."), "{}", found[2]);
    for (message, start) in found
        .iter()
        .zip(["1: `std::fs`", "2: `static`", "4: `std::process`"])
    {
        assert!(
            message.starts_with(&format!("raft.rs:{start}")),
            "{message}"
        );
    }
}

/// Returns the message for the first violation in a crate whose `server` module expands to
/// `expanded`.
fn first_violation_in_expansion(expanded: &str) -> Option<String> {
    let module = format!(
        "mod common {{ static A: u8 = 0; pub use std::panic as p; }}\npub mod server {{ \
         {expanded}\n }}\nfn f() {{ unsafe {{}} }}"
    );
    Some(check_expanded("server.rs", &module).unwrap()?.to_string())
}

#[test]
fn code_assembled_by_macros_is_found_after_expansion() {
    // These sources pass the check, although they expand to the forbidden code below.
    for source in [
        "macro_rules! m { ($a:ident) => { std::$a::id() } } fn f() { m!(process); }",
        "macro_rules! ty { ($a:tt) => { [u8; { $a A: u8 = 0; 0 }] } } #[serde(from = \"ty! { \
         static }\")] struct A;",
        "macro_rules! ty { ($a:tt) => { [u8; { #[$a(naked)] fn f() {} 0 }] } } #[serde(from = \
         \"ty! { unsafe }\")] struct A;",
        "#[serde(from = \"ty! { st\\u{61}tic A: u8 = 0; }\")] struct A;",
    ] {
        assert_allowed(source);
    }
    for (expanded, start) in [
        (
            "fn f() { std::process::id(); }",
            "`std::process` is not allowed, but a macro expands to `std::process::id ( ...`",
        ),
        ("fn g() -> [u8; { static A: u8 = 0; 0 }] {}", "`static`"),
        ("fn f() { #[unsafe(naked)] fn g() {} }", "`unsafe`"),
        (
            "#[macro_export] macro_rules! m { () => {} }",
            "`macro_export`",
        ),
        (
            "use crate::common::p; fn f() { p::set_hook(g) }",
            "`std::panic::set_hook`",
        ),
    ] {
        let message = first_violation_in_expansion(expanded)
            .unwrap_or_else(|| panic!("{expanded} was allowed"));
        assert!(
            message.starts_with(&format!("server.rs: {start}")),
            "{message}"
        );
    }
}

#[test]
fn expansions_of_library_macros_are_allowed() {
    for expanded in [
        "#[automatically_derived] unsafe impl ::core::clone::TrivialClone for A { }",
        "fn f() { unsafe { ::std::mem::transmute(_oper) } unsafe fn unbind<'a, T>(x: &T) -> &'a T \
         { x } }",
        "const FIELDS: &'static [&'static str] = &[\"static A: u8\", \"unsafe {}\"]; fn f() { \
         ::std::io::_print(a); }",
    ] {
        assert_eq!(first_violation_in_expansion(expanded), None, "{expanded}");
    }
}

#[test]
fn expansion_without_the_module_is_an_error() {
    for expanded in [
        "mod common { }",
        "mod server { ' }",
        "mod server;",
        "mod common { mod server { } }",
    ] {
        let result = check_expanded("server.rs", expanded);
        assert_eq!(result, Err(UnsearchableExpansion), "{expanded}");
    }
}

#[test]
fn dep_info_reveals_compile_time_reads() {
    let own =
        "/a/raft.d: raft/src/lib.rs raft/src/raft.rs\n\nraft/src/lib.rs:\nraft/src/raft.rs:\n";
    assert_eq!(check_dep_info("raft", own), None);
    for (line, item) in [
        ("/etc/passwd:", "/etc/passwd"),
        ("raft/src/../../Cargo.toml:", "raft/src/../../Cargo.toml"),
        ("\n# env-dep:HOME=/a=b:", "HOME"),
        ("\n# env-dep:NONE", "NONE"),
    ] {
        let violation = check_dep_info("raft", &format!("{own}{line}\n"))
            .unwrap()
            .to_string();
        assert!(
            violation.starts_with(&format!(
                "The package raft reads `{item}` at compile time. "
            )),
            "{violation}"
        );
    }
}
