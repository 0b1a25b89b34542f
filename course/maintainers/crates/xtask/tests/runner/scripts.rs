//! The directives of `.check` files.

use crate::repository::{Repository, Run};

fn check(directives: &str) -> Run {
    Repository::new().check("demo/one.check", &format!("What: A demo.\n{directives}"))
}

#[test]
fn type_needs_every_part_of_the_line_to_succeed() {
    check("Type: true").assert_passes();
    check("Type: false").assert_fails("this command failed");
    check("Type: false; true").assert_fails("this command failed");
    check("Type: false | true").assert_fails("this command failed");
}

#[test]
fn refused_needs_a_command_that_runs_and_fails() {
    check("Refused: false").assert_passes();
    check("Refused: true").assert_fails("expected this command to fail");
    check("Refused: no-such-program").assert_fails("cannot run");
    check("Refused: kill -KILL $$").assert_fails("was killed");
}

#[test]
fn prints_reads_the_previous_command_only() {
    check("Type: echo hello\nPrints: ^hel+o$\n").assert_passes();
    check("Type: echo hello\nType: true\nPrints: hello\n").assert_fails("matches: hello");
}

#[test]
fn lacks_reads_both_output_streams() {
    check("Type: echo hello\nLacks: goodbye").assert_passes();
    check("Type: echo hello >&2\nLacks: hello").assert_fails("not to contain: hello");
}

#[test]
fn until_needs_its_line() {
    check("Start: echo ready; sleep 600\nUntil: ^ready$").assert_passes();
    check("Start: echo other\nUntil: ^ready$").assert_fails("matches: ^ready$");
}

#[test]
fn set_applies_to_later_commands() {
    check("Set: WORD=a b\nType: echo $WORD\nPrints: ^a b$").assert_passes();
    check("Type: echo $WORD\nPrints: ^a b$\nSet: WORD=a b").assert_fails("matches: ^a b$");
}

#[test]
fn replays_runs_the_printed_command() {
    let check_replay = |command: &str| {
        let output = format!(r"bug\nTo replay it, run:\n  {command}\n");
        check(&format!("Type: printf '{output}'\nReplays: ^bug$"))
    };
    check_replay("echo bug; false").assert_passes();
    check_replay("echo bug").assert_fails("expected this command to fail");
    check_replay("echo other; false").assert_fails("matches: ^bug$");
    check("Type: echo bug\nReplays: bug").assert_fails("expected a replay command");
}

#[test]
fn base_gives_a_fresh_clone() {
    let edit = "Base: right/frozen\nType: echo edited >raft/src/raft.rs\n";
    let read = "Type: cat raft/src/raft.rs\nPrints: correct";
    check(&format!("{edit}Base: right/frozen\n{read}")).assert_passes();
    check(&format!("{edit}{read}")).assert_fails("matches: correct");
    check("Base: right/missing\nType: true").assert_is_rejected("no solution \"right/missing\"");
}

#[test]
fn edit_must_change_its_file() {
    let check_edit = |script: &str| {
        let edit = format!("Base: right/frozen\nEdit: raft/src/raft.rs {script}\n");
        check(&format!(
            "{edit}Type: cat raft/src/raft.rs\nPrints: 'a bug'"
        ))
    };
    check_edit("s/correct/'a bug'/").assert_passes();
    check_edit("s/renamed/'a bug'/").assert_fails("changes nothing in raft/src/raft.rs");
}

#[test]
fn a_malformed_file_is_rejected() {
    for (directives, message) in [
        (
            "Type: true\nPrint: x",
            "line 3: \"Print\" is not a directive",
        ),
        ("Type: true\nSays: x", "\"Says\" is not a directive"),
        ("Type: true\nsome words", "expected \"Keyword: value\""),
        ("Type: true\nPrints:", "Prints needs a value"),
        ("Type: true\nPrints: (", "invalid regular expression"),
        ("Prints: x\nType: true", "must follow a command"),
        ("Start: true", "needs an Until"),
        ("What: Again.\nType: true", "only once"),
        ("Set: A=1", "asserts nothing"),
    ] {
        check(directives).assert_is_rejected(message);
    }
}
