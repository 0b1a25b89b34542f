//! Checks that both graders recognize the Raft of `make lab3.tar WITH_RAFT=1`, and no other.

use handin::inline_modules::read_with_inlined_modules;
use handin::{Solution, provided_raft};
use lab::{Lab, STUDENT_FILES};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const FINGERPRINT_PATH: &str = "tools/grading/handin/src/provided_raft.fingerprint";

/// The highest percentage of the provided Raft's fingerprint that an independently written solution
/// may match. It is far below the percentage at which the grader rejects a submission.
const MAX_INDEPENDENT_MATCH_PERCENT: usize = 35;

fn workspace_path(path: &str) -> PathBuf {
    let root = lab::workspace_root().expect("the test runs in the workspace");
    root.join(path)
}

fn provided_source() -> String {
    let output = Command::new(workspace_path("course/starter/provided-raft"))
        .output()
        .expect("the script starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("the code is UTF-8")
}

fn is_recognized(source: &str) -> bool {
    provided_raft::is_used_by(&Solution {
        lab: Lab::Two,
        files: vec![(&STUDENT_FILES[0], source.to_string())],
    })
}

/// Asserts that `course/grade-with-cargo` computes the same percentage as the grader.
fn assert_script_agrees(source: &str) {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, source).expect("the file is writable");
    let output = Command::new("awk")
        .arg("-f")
        .args(["course/match-provided-raft.awk", FINGERPRINT_PATH].map(workspace_path))
        .arg(file.path())
        .env("LC_ALL", "C")
        .output()
        .expect("awk starts");
    let expected = format!("{}\n", provided_raft::matching_percent(source));
    assert_eq!(output.stdout, expected.as_bytes(), "{output:?}");
}

#[test]
fn the_script_is_not_confused_by_literals_and_comments() {
    let start = r##"fn f<'a>() { ('\'', b'"', r#"" /*"#, "\" //", 1.5) } /* /* */ " */"##;
    let source = format!("{start}\n{}", provided_source());
    assert!(is_recognized(&source));
    assert_script_agrees(&source);
}

#[test]
fn the_stored_fingerprint_is_up_to_date() {
    let hashes = provided_raft::fingerprint(&provided_source());
    let expected: String = hashes.into_iter().map(|hash| hash + "\n").collect();
    let path = workspace_path(FINGERPRINT_PATH);
    if fs::read_to_string(&path).unwrap() != expected {
        fs::write(path.with_extension("fingerprint.new"), expected).unwrap();
        panic!("the provided Raft changed. Replace {FINGERPRINT_PATH} with the .new file");
    }
}

#[test]
fn every_combination_of_small_changes_is_recognized() {
    let changes: [fn(&str) -> String; 6] = [
        |source| {
            let is_code = |line: &&str| !line.trim_start().starts_with("//");
            Vec::from_iter(source.lines().filter(is_code)).join("\n")
        },
        |source| source.replace("    ", "\t").replace(" = ", "\n=\n"),
        |source| source.replace('\n', "\r\n"),
        |source| source.replace("400..800", "350..700"),
        |source| source.replace("observe_term", "check_term"),
        |source| format!("{source}\nfn added() -> u64 {{ 1 }}\n"),
    ];
    let provided = provided_source();
    for selection in 0..1 << changes.len() {
        let mut source = provided.clone();
        for (i, change) in changes.iter().enumerate() {
            if selection & (1 << i) != 0 {
                assert_ne!(change(&source), source, "change {i} does nothing");
                source = change(&source);
            }
        }
        assert!(is_recognized(&source), "changes {selection:06b}");
        if selection == (1 << changes.len()) - 1 {
            assert_script_agrees(&source);
        }
    }
}

#[test]
fn it_is_still_recognized_after_snapshots_are_added() {
    let path = workspace_path("course/right/model/raft/src/raft.rs");
    let source = fs::read_to_string(path).unwrap();
    assert!(is_recognized(&source));
    assert_script_agrees(&source);
}

#[test]
fn independent_solutions_share_little_with_it() {
    let starter = fs::read_to_string(workspace_path("course/starter/raft.rs")).unwrap();
    let read_raft = |root: &Path| read_with_inlined_modules(root, STUDENT_FILES[0].path).unwrap();
    let mut sources = vec![starter, read_raft(&workspace_path("."))];
    for folder in ["course/right", "course/maintainers/checks/grader"] {
        for entry in fs::read_dir(workspace_path(folder)).unwrap() {
            let root = entry.unwrap().path();
            if root.join(STUDENT_FILES[0].path).exists() && !root.ends_with("model") {
                sources.push(read_raft(&root));
            }
        }
    }
    assert!(sources.len() >= 8);
    for source in &sources {
        let percent = provided_raft::matching_percent(source);
        let title = source.lines().next().unwrap();
        assert!(
            percent <= MAX_INDEPENDENT_MATCH_PERCENT,
            "{percent}%: {title}"
        );
        assert!(!is_recognized(source), "{title}");
    }
    assert_script_agrees(&sources[1]);
    // Even the union of all these solutions is not mistaken for it.
    assert!(!is_recognized(&sources.concat()));
}
