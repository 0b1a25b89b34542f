//! Tests the script that copies artifacts from the workspace's build into the grader's.

use std::fs;
use std::process::Command;

const SCRIPT: &str = include_str!("../src/build/rustc-reuse-artifacts.sh");

/// The script rewrites the paths in the dep-info files that it copies, even if the workspace was
/// moved after it was built. With the old paths, cargo would rebuild the crate and its dependents
/// for every submission.
#[test]
fn artifacts_of_a_moved_workspace_refer_only_to_the_new_build() {
    // Cargo puts its hash in the name of either the file or the folder.
    assert_artifact_is_copied("shared", "-1");
    assert_artifact_is_copied("a/1/out", "");
}

fn assert_artifact_is_copied(subdir: &str, name_suffix: &str) {
    let temp = tempfile::tempdir().expect("cannot create a temporary directory");
    let moved_build = temp.path().join("moved");
    let new_build = temp.path().join("new");
    let artifact = format!("{subdir}/a{name_suffix}");
    let dep_info_path = format!("{artifact}.d");
    let dep_info = |build: &str| format!("{build}/{dep_info_path}: a.rs {build}/generated/b.rs\n");
    handin::write_atomically(&moved_build.join(&dep_info_path), dep_info("/old"))
        .expect("cannot write a file");
    fs::create_dir_all(new_build.join(subdir)).expect("cannot create a directory");
    let current_artifacts = temp.path().join("current");
    fs::write(&current_artifacts, format!("moved/{artifact}")).expect("cannot write a file");

    let status = Command::new("sh")
        .args(["-c", SCRIPT, "wrapper", "false", "--crate-name", "a"])
        .args(["-C", &format!("extra-filename={name_suffix}"), "--out-dir"])
        .arg(new_build.join(subdir))
        .env("CARGO_TARGET_DIR", &new_build)
        .env("GRADE_REUSABLE_BUILD", &moved_build)
        .env("GRADE_CURRENT_ARTIFACTS", current_artifacts)
        .status()
        .expect("cannot start sh");

    assert!(status.success());
    let copy = fs::read_to_string(new_build.join(&dep_info_path)).expect("nothing was copied");
    assert_eq!(copy, dep_info(&new_build.to_string_lossy()));
}
