//! The grader builds on machines of other kinds and of other people. Here it builds a small workspace, in which the crates have the
//! lab's names and nearly no code.

#![cfg(target_os = "linux")]

use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetStatus,
    path_beneath_rules,
};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The packages that the grader names when it builds.
const PACKAGES: [&str; 9] = [
    "labgob",
    "labrpc",
    "linearizability",
    "raft",
    "kvraft",
    "tools/testing/harness",
    "tools/testing/history",
    "tools/hunt",
    "tools/cost",
];

fn write(path: &Path, text: &str) {
    handin::write(path, text).expect("a file");
}

/// Writes the workspace. One crate uses another, and that one uses `dependency`, a line of a manifest.
fn write_workspace(folder: &Path, dependency: &str) {
    write(
        &folder.join("Cargo.toml"),
        &format!("[workspace]\nresolver = \"3\"\nmembers = {PACKAGES:?}\n"),
    );
    write(&folder.join("Cargo.lock"), "version = 4\n");
    for path in PACKAGES {
        let name = path.rsplit('/').next().expect("a name");
        let (uses, code) = match name {
            "harness" => (
                "labrpc = { path = \"../../../labrpc\" }",
                "pub use labrpc::f;",
            ),
            "labrpc" => (dependency, "pub fn f() {}"),
            _ => ("", ""),
        };
        let manifest = format!(
            "[package]\nname = \"{name}\"\nversion = \"0.1.0\"\nedition = \"2024\"\n[dependencies]\n{uses}\n"
        );
        write(&folder.join(path).join("Cargo.toml"), &manifest);
        write(&folder.join(path).join("src/lib.rs"), code);
    }
}

/// The grader's command to build the workspace. It works in a folder `work` beside it.
fn prepare(outer: &TempDir) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade"));
    command
        .arg("prepare")
        .arg("--workspace")
        .arg(outer.path().join("lab"));
    command
        .arg("--work")
        .arg(outer.path().join("above/work"))
        .current_dir(outer.path().join("lab"));
    command
}

fn assert_built(output: &Output) {
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Starts a command as on Linux from 5.13 to 5.18, whose version of Landlock lets no confined process move a file to another folder.
fn run_with_first_landlock(mut command: Command) -> Output {
    let all = AccessFs::from_all(ABI::V1);
    // Restricts a thread that ends at once, and what it starts.
    let thread = std::thread::spawn(move || {
        let rules = Ruleset::default()
            .handle_access(all)
            .and_then(|rules| rules.create());
        let rules = rules.and_then(|rules| rules.add_rules(path_beneath_rules(["/"], all)));
        let status = rules
            .and_then(|rules| rules.restrict_self())
            .expect("Landlock");
        assert_eq!(
            status.ruleset,
            RulesetStatus::FullyEnforced,
            "this kernel has no Landlock"
        );
        command.output()
    });
    thread.join().expect("no panic").expect("it can be started")
}

#[test]
fn a_kernel_that_moves_no_files_between_folders_compiles() {
    let outer = tempfile::tempdir().expect("a folder");
    write_workspace(&outer.path().join("lab"), "");
    assert_built(&run_with_first_landlock(prepare(&outer)));
}

/// Only root may mount the folder, or whoever may have a namespace of his own.
#[test]
fn a_work_folder_in_which_no_program_can_be_run_is_named() {
    let outer = tempfile::tempdir().expect("a folder");
    let mount = "mount -t tmpfs -o noexec none \"$0\" || exit 77; TMPDIR=$0 exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--map-root-user", "--mount", "sh", "-c", mount])
        .arg(outer.path());
    let output = command
        .args([env!("CARGO_BIN_EXE_grade"), "prepare"])
        .output()
        .expect("util-linux");
    if output.status.code() == Some(77)
        || String::from_utf8_lossy(&output.stderr).starts_with("unshare: ")
    {
        eprintln!("not tried: {}", String::from_utf8_lossy(&output.stderr));
        return;
    }
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        said.contains("does not allow programs to be run") && said.lines().count() == 1,
        "{said}"
    );
}

#[test]
fn a_grading_that_is_stopped_ends_soon_with_all_that_it_has_started() {
    let outer = tempfile::tempdir().expect("a folder");
    let path = |path: &str| outer.path().join(path);
    write_workspace(&path("lab"), "");
    let waits = "fn main() { std::fs::write(\"begun\", \"\").unwrap(); std::thread::sleep(std::time::Duration::from_secs(600)); }";
    write(&path("lab/labgob/build.rs"), waits);
    ["raft.rs", "server.rs", "client.rs", "common.rs"]
        .iter()
        .for_each(|file| write(&path("handin").join(file), ""));
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade"));
    command
        .arg("handin")
        .arg(path("handin"))
        .arg("--workspace")
        .arg(path("lab"))
        .arg("--work")
        .arg(path("work"));
    let grading = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it can be started");
    let asked = Instant::now();
    while !path("work/workspace/labgob/begun").exists() {
        assert!(
            asked.elapsed() < Duration::from_secs(100),
            "the build has not begun"
        );
        std::thread::sleep(Duration::from_millis(10));
    }
    let stopped = Instant::now();
    kill_process(Pid::from_child(&grading), Signal::INT).expect("it runs");
    let output = grading.wait_with_output().expect("it ends");
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("it was stopped"),
        "{output:?}"
    );
    assert!(
        stopped.elapsed() < Duration::from_secs(8),
        "{:?}",
        stopped.elapsed()
    );
}

/// Of how the user builds for himself, only the places of crates hold: here a folder with a crate that is nowhere else.
#[test]
fn the_users_own_settings_of_cargo_change_no_build() {
    let outer = tempfile::tempdir().expect("a folder");
    let path = |path: &str| outer.path().join(path);
    write_workspace(&path("lab"), "only-here = \"1\"");
    write(
        &path("lab/crates/only-here/Cargo.toml"),
        "[package]\nname = \"only-here\"\nversion = \"1.0.0\"\n",
    );
    write(&path("lab/crates/only-here/src/lib.rs"), "");
    write(
        &path("lab/crates/only-here/.cargo-checksum.json"),
        "{\"files\":{},\"package\":null}",
    );
    let wrapper = path("wrapper");
    write(&wrapper, "#!/bin/sh\necho the wrapper runs >&2\nexit 1\n");
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).expect("a mode");
    let own = format!(
        "[build]\nrustc-wrapper = {wrapper:?}\ntarget = \"none\"\ntarget-dir = \"/none\"\nbuild-dir = \"/none\"\n\
         [profile.dev.package.none]\nopt-level = 1\n\
         [target.'cfg(all())']\nlinker = {wrapper:?}\nrustflags = [\"--none\"]\n"
    );
    let places =
        "[source.crates-io]\nreplace-with = \"here\"\n[source.here]\ndirectory = \"crates\"\n";
    write(&path("lab/.cargo/config.toml"), &format!("{own}{places}"));
    write(&path("above/.cargo/config.toml"), &own);
    write(&path("home/config"), &own);
    let mut command = prepare(&outer);
    command
        .env("CARGO_HOME", path("home"))
        .env("RUSTC_WRAPPER", &wrapper)
        .env("CARGO_BUILD_TARGET", "none");
    assert_built(&command.output().expect("it can be started"));
}

/// The files with this ending that cargo has built below this folder.
fn built(target: &Path, end: &str) -> Vec<PathBuf> {
    let built = fs::read_dir(target.join("debug/deps"))
        .expect("a folder")
        .map(|entry| entry.expect("a file").path());
    built
        .filter(|path| path.extension().is_some_and(|other| other == end))
        .collect()
}

#[test]
fn what_cargo_has_built_in_the_workspace_is_taken_unless_it_is_built_in_another_way() {
    const MARK: &[u8] = b"built in the workspace";
    let outer = tempfile::tempdir().expect("a folder");
    let lab = outer.path().join("lab");
    write_workspace(&lab, "");
    // The grader builds nothing in increments, as the lab does with its own crates.
    for (own, taken) in [("", PACKAGES.len() - 2), ("opt-level = 1", 0)] {
        write(
            &lab.join(".cargo/config.toml"),
            &format!("[profile.dev]\nincremental = false\n{own}\n"),
        );
        let mut cargo = Command::new(env!("CARGO"));
        assert_built(
            &cargo
                .args(["build", "--workspace"])
                .current_dir(&lab)
                .output()
                .expect("cargo"),
        );
        for library in built(&lab.join("target"), "rlib") {
            let text = fs::read(&library).expect("a library");
            fs::write(&library, [&text, MARK].concat()).expect("it can be changed");
        }
        assert_built(&prepare(&outer).output().expect("it can be started"));
        let target = outer.path().join("above/work/target");
        let libraries = built(&target, "rlib");
        let is_marked = |library: &&PathBuf| fs::read(library).expect("a library").ends_with(MARK);
        assert_eq!(
            (libraries.len(), libraries.iter().filter(is_marked).count()),
            (PACKAGES.len() - 2, taken),
            "{own}"
        );
        // Otherwise cargo would build all this again when the workspace's build has changed or is gone.
        let place = lab.join("target").display().to_string();
        for notes in built(&target, "d") {
            assert!(
                !fs::read_to_string(&notes).expect("a text").contains(&place),
                "{}",
                notes.display()
            );
        }
        fs::remove_dir_all(lab.join("target")).expect("it was built");
    }
}
