//! Runs `compare` on the stand-in for a Go lab in `go-lab/`, with `mock-cargo` as the Rust side.
//!
//! The tests that need Go are ignored. Run them with `cargo test -p compare -- --include-ignored`.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows unwrap in tests, but not in the functions that they call"
)]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use walkdir::WalkDir;

struct Run {
    exit_code: Option<i32>,
    /// The lines of standard output, with single spaces between the words.
    rows: Vec<String>,
    stderr: String,
}

fn tests_dir() -> PathBuf {
    lab::workspace_root().unwrap().join("tools/compare/tests")
}

/// Makes an executable copy of `mock-cargo`, which may have lost its executable bit.
fn install_mock_cargo(folder: &Path) -> PathBuf {
    let original = tests_dir().join("mock-cargo");
    let copy = folder.join("cargo");
    let status = Command::new("install").arg(original).arg(&copy).status();
    assert!(status.unwrap().success());
    copy
}

fn compare(go_lab: &Path, options: &str, variables: &[(&str, &str)]) -> Run {
    let work = tempfile::tempdir().unwrap();
    let programs = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_compare"))
        .arg(go_lab)
        .args(options.split_whitespace())
        .arg("--work")
        .arg(work.path())
        .env("CARGO", install_mock_cargo(programs.path()))
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let squeeze = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
    Run {
        exit_code: output.status.code(),
        rows: stdout.lines().map(squeeze).collect(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

/// Copies the fixture without kvraft, and makes it import labrpc as `import`.
fn copy_fixture(to: &Path, import: &str) {
    for file in ["labrpc/labrpc.go", "raft/test_test.go"] {
        let text = fs::read_to_string(tests_dir().join("go-lab").join(file)).unwrap();
        let path = to.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text.replace("\"labrpc\"", &format!("{import:?}"))).unwrap();
    }
}

fn read_tree(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in WalkDir::new(folder) {
        let path = entry.unwrap().into_path();
        files.insert(path.clone(), fs::read(path).unwrap_or_default());
    }
    files
}

#[test]
#[ignore = "needs Go"]
fn a_test_that_fails_hangs_or_is_missing_is_one_row() {
    let run = compare(
        &tests_dir().join("go-lab"),
        "--part=2b --timeout 5",
        &[("LAB_SIM", "1")],
    );
    assert_eq!(run.exit_code, Some(1), "{}", run.stderr);
    let rows = &run.rows[run.rows.len() - 8..];
    assert_eq!(rows[0], "test Go seconds RPCs ops Rust seconds RPCs ops");
    let rust_passed = "- - passed 2.0 30 4";
    for (row, (start, end)) in rows[1..].iter().zip([
        ("TestBasicAgree2B passed 0.5 32 3 FAILED", "- -"),
        ("TestFailAgree2B FAILED", rust_passed),
        ("TestFailNoAgree2B HUNG", rust_passed),
        ("TestConcurrentStarts2B missing", rust_passed),
    ]) {
        assert!(row.starts_with(start) && row.ends_with(end), "{row}");
    }
    for text in [
        "[7/7] TestCount2B",
        "Rust, TestBasicAgree2B: expected one leader, got none",
        "Go, TestFailAgree2B: test_test.go:18: no agreement",
    ] {
        assert!(run.stderr.contains(text), "{}", run.stderr);
    }
}

#[test]
#[ignore = "needs Go"]
fn csv_keeps_its_columns_and_leaves_out_undefined_ratios() {
    let go_lab = tests_dir().join("go-lab");
    // CPU time and memory vary.
    let stable_columns = |row: &String| {
        let cells: Vec<&str> = row.split(',').collect();
        [&cells[..6], &cells[8..10]].concat().join(",")
    };
    let run = compare(&go_lab, "--part 2A --only Initial --csv", &[]);
    assert_eq!(run.exit_code, Some(0), "{}", run.stderr);
    assert_eq!(
        run.rows[0],
        "title,side,seconds,peers,RPCs,operations,CPU s,peak MB,operations/s,RPCs/operation,\
         CPU ms/operation"
    );
    assert_eq!(
        Vec::from_iter(run.rows[1..].iter().map(stable_columns)),
        [
            "TestInitialElection2A,Go,3,3,60,0,0,-",
            "TestInitialElection2A,ours,2,3,30,0,0,-",
            "TestInitialElection2A,ratio,0.667,1,0.500,-,-,-",
        ]
    );

    let run = compare(&go_lab, "--only OnePartition --csv", &[]);
    assert_eq!(
        Vec::from_iter(run.rows[1..3].iter().map(stable_columns)),
        [
            "TestOnePartition3A,Go,3,5,200,8,2.67,25",
            "TestOnePartition3A,ours,6,3,90,12,2,7.50",
        ]
    );
}

#[test]
#[ignore = "needs Go"]
fn every_layout_of_a_go_lab_builds_and_stays_unchanged() {
    for (sources, import, module_dir) in [
        ("src", "labrpc", None),
        ("my lab/src", "../labrpc", None),
        ("src", "course/labrpc", Some("src")),
        ("src", "course/src/labrpc", Some("")),
        ("", "labrpc", Some("")),
    ] {
        let folder = tempfile::tempdir().unwrap();
        copy_fixture(&folder.path().join(sources), import);
        if let Some(module_dir) = module_dir {
            // Go adds its version to this file, if it may.
            fs::write(
                folder.path().join(module_dir).join("go.mod"),
                "module course\n",
            )
            .unwrap();
        }
        let before = read_tree(folder.path());
        let run = compare(folder.path(), "--part 2A", &[]);
        assert_eq!(run.exit_code, Some(0), "{import}: {}", run.stderr);
        let last_row = run.rows.last().unwrap();
        assert_eq!(
            last_row,
            "TestReElection2A passed 4.5 120 0 passed 2.0 30 0"
        );
        assert_eq!(read_tree(folder.path()), before, "{import}");
    }
}

#[test]
fn bad_input_gets_one_error_that_names_the_fix() {
    let folder = tempfile::tempdir().unwrap();
    let lab2_only = folder.path().join("lab2");
    copy_fixture(&lab2_only, "labrpc");
    for (go_lab, options, expected) in [
        (Path::new(""), "", "make compare GO_LAB="),
        (&folder.path().join("none"), "", "cannot open this folder"),
        (folder.path(), "", "is not a Go lab"),
        (&lab2_only, "", "has no kvraft/test_test.go"),
        (&lab2_only, "--part 2E", "PART=2E: it must be 2, 2A"),
        (&lab2_only, "--part 2D", "the Go lab has no part 2D"),
        (&lab2_only, "--part 2A --only Basic", "\n  TestReElection2A"),
        (&lab2_only.join("raft"), "--part 2A", "Go is not installed"),
    ] {
        let run = compare(go_lab, options, &[("PATH", "/none")]);
        assert_eq!(run.exit_code, Some(1));
        assert!(run.stderr.contains(expected), "{}", run.stderr);
        assert!(
            run.stderr.starts_with("compare: ") && run.rows.is_empty(),
            "{}",
            run.stderr
        );
    }
}
