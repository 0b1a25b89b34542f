use super::{Docs, RUSTDOC_WRAPPER, compare};
use xshell::{Shell, cmd};

const RELEASED: &str = "
pub struct Peers { pub me: usize }
pub struct Opaque { pub size: usize, _secret: u8 }
#[non_exhaustive] pub struct Options { pub seed: u64 }
#[derive(Clone)] pub enum Event { Status(u8), Saves { count: u32 } }
#[non_exhaustive] pub enum Fault { Crash }
pub trait Service { fn call(&self); }
impl Peers { pub fn leader(&self, term: u64) -> Option<Event> { None } }
pub const LIMIT: u32 = 1;
#[doc(hidden)] pub fn old_name(peers: impl Into<Peers>) {}
";

fn document(source: &str) -> Docs {
    let shell = Shell::new().unwrap();
    let folder = shell.create_temp_dir().unwrap();
    shell.change_dir(folder.path());
    shell.write_file("sample.rs", source).unwrap();
    shell.write_file("wrapper", RUSTDOC_WRAPPER).unwrap();
    let command = cmd!(shell, "sh wrapper sample.rs --edition 2024");
    command.quiet().run().unwrap();
    let json = shell.read_file("doc/sample.json").unwrap();
    Docs::new(vec![serde_json::from_str(&json).unwrap()])
}

fn find_breaks(current: &str) -> Vec<String> {
    compare(&document(RELEASED), &document(current)).breaks
}

#[test]
fn each_incompatible_change_is_reported() {
    for (old, new, expected) in [
        (
            "pub me: usize",
            "pub me: usize, pub membership: u8",
            "sample::Peers (complete list of fields): changed",
        ),
        (
            "pub me: usize",
            "pub me: usize, private: u8",
            "sample::Peers (complete list of fields): removed",
        ),
        (
            "Status(u8),",
            "Status(u8), SlowDisk,",
            "sample::Event (complete list of variants): changed",
        ),
        (
            "count: u32",
            "count: u64",
            "sample::Event::Saves::count (struct field): changed",
        ),
        (
            "#[derive(Clone)]",
            "",
            "sample::Event (implements Clone): removed",
        ),
        (
            "_secret: u8",
            "_secret: std::cell::Cell<u8>",
            "sample::Opaque (implements Sync): removed",
        ),
        (
            "fn call(&self);",
            "fn call(&self); fn stop(&self);",
            "sample::Service (required items): changed",
        ),
        (
            "Option<Event>",
            "Option<Fault>",
            "sample::Peers::leader (function): changed",
        ),
        (
            "LIMIT: u32",
            "LIMIT: u64",
            "sample::LIMIT (constant): changed",
        ),
        (
            "pub fn old_name",
            "pub unsafe fn old_name",
            "sample::old_name (function): changed",
        ),
        (
            "pub fn old_name",
            "fn old_name",
            "sample::old_name (function): removed",
        ),
    ] {
        let breaks = find_breaks(&RELEASED.replace(old, new));
        assert!(breaks.iter().any(|b| b == expected), "{new}: {breaks:?}");
    }
}

#[test]
fn additions_to_open_types_are_compatible() {
    let current = RELEASED
        .replace("pub seed: u64", "pub seed: u64, pub runs: u64")
        .replace("_secret: u8", "_secret: u8, pub more: u8")
        .replace("Crash", "Crash, Pause")
        .replace("fn call(&self);", "fn call(&self); fn stop(&self) {}")
        .replace("term: u64", "epoch: u64");
    assert_eq!(find_breaks(&current), Vec::<String>::new());
}

#[test]
fn items_may_move_and_be_renamed_behind_aliases() {
    let renamed = RELEASED
        .replace("Peers", "Members")
        .replace("Event", "Notice");
    let current = format!(
        "mod inner {{ {renamed} }}
         pub use inner::*;
         #[doc(hidden)] pub type Peers = Members;
         #[doc(hidden)] pub use inner::Notice as Event;"
    );
    assert_eq!(find_breaks(&current), Vec::<String>::new());
}
