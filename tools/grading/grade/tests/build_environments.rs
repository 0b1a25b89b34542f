//! Tests that the grader builds correctly under unusual kernels, file systems and user settings.
//!
//! For speed, these tests use a stub workspace whose crates have the lab's names but almost no
//! code.

#![cfg(all(target_os = "linux", not(as_macos)))]

use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetStatus,
    path_beneath_rules,
};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant, SystemTime};
use tempfile::TempDir;
use walkdir::WalkDir;

/// The directories of the packages that the grader asks cargo to build.
const STUB_PACKAGE_DIRS: [&str; 9] = [
    "labgob",
    "labrpc",
    "linearizability",
    "raft",
    "kvraft",
    "tools/harness",
    "tools/history",
    "tools/hunt",
    "tools/cost",
];

/// How many of the stub packages `grade prepare` builds. It skips `raft` and `kvraft`.
const LAB_CRATE_COUNT: usize = STUB_PACKAGE_DIRS.len() - 2;

/// A temporary directory that has a stub workspace in its subdirectory `lab`.
struct StubLabWorkspace(TempDir);

impl StubLabWorkspace {
    fn new() -> StubLabWorkspace {
        StubLabWorkspace::with_dependency("")
    }

    /// Creates a stub workspace, and adds the line `dependency` to the dependencies of its `labrpc`
    /// package.
    fn with_dependency(dependency: &str) -> StubLabWorkspace {
        let lab =
            StubLabWorkspace(tempfile::tempdir().expect("cannot create a temporary directory"));
        lab.write_file(
            "lab/Cargo.toml",
            &format!("[workspace]\nresolver = \"3\"\nmembers = {STUB_PACKAGE_DIRS:?}\n"),
        );
        lab.write_file("lab/Cargo.lock", "version = 4\n");
        for dir in STUB_PACKAGE_DIRS {
            let name = dir.trim_start_matches("tools/");
            let (dependencies, code) = match name {
                "harness" => ("labrpc.path = \"../../labrpc\"", "pub use labrpc::f;"),
                "labrpc" => (dependency, "pub fn f() {}"),
                _ => ("", ""),
            };
            let manifest = format!(
                "[package]\nname = \"{name}\"\nversion = \"0.1.0\"\nedition = \"2024\"\n\
                 [dependencies]\n{dependencies}\n"
            );
            lab.write_file(&format!("lab/{dir}/Cargo.toml"), &manifest);
            lab.write_file(&format!("lab/{dir}/src/lib.rs"), code);
        }
        lab
    }

    fn path(&self, relative: &str) -> PathBuf {
        self.0.path().join(relative)
    }

    fn write_file(&self, relative: &str, text: &str) {
        handin::write_atomically(&self.path(relative), text).expect("cannot write a file");
    }

    /// Returns a command that runs in the stub workspace, for a user who keeps cargo's files in
    /// the subdirectory `output`.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.path("lab"))
            .env("CARGO_TARGET_DIR", self.path("output/target"))
            .env("CARGO_BUILD_BUILD_DIR", self.path("output/build"));
        command
    }

    /// Returns a command that runs `subcommand` in the stub workspace, with `--work parent/work`.
    fn grade_command(&self, subcommand: &str) -> Command {
        let mut command = self.command(env!("CARGO_BIN_EXE_grade"));
        command
            .arg(subcommand)
            .arg("--workspace")
            .arg(self.path("lab"))
            .arg("--work")
            .arg(self.path("parent/work"));
        command
    }
}

#[track_caller]
fn assert_succeeds(command: &mut Command) {
    let output = command.output().expect("cannot start the command");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
}

/// The build succeeds under the first version of Landlock (Linux 5.13 to 5.18), which does not
/// allow a file to be renamed into another directory.
#[test]
fn builds_under_landlock_version_1() {
    let lab = StubLabWorkspace::new();
    let mut command = lab.grade_command("prepare");
    // Landlock cannot be undone, so apply it to a throwaway thread, which then starts the grader.
    let thread = std::thread::spawn(move || {
        let full_access = AccessFs::from_all(ABI::V1);
        let status = Ruleset::default()
            .handle_access(full_access)
            .and_then(|ruleset| ruleset.create())
            .and_then(|ruleset| ruleset.add_rules(path_beneath_rules(["/"], full_access)))
            .and_then(|ruleset| ruleset.restrict_self())
            .expect("cannot apply Landlock");
        assert_eq!(
            status.ruleset,
            RulesetStatus::FullyEnforced,
            "this kernel lacks Landlock"
        );
        assert_succeeds(&mut command);
    });
    thread.join().expect("the build failed");
}

/// The grader reports a clear error if its work directory is on a file system that is mounted
/// `noexec`. This test is skipped unless the user can mount a file system, as root or in a user
/// namespace.
#[test]
fn reports_a_noexec_work_dir() {
    const MOUNT_FAILED_EXIT_CODE: i32 = 77;
    let mount_point = tempfile::tempdir().expect("cannot create a temporary directory");
    let script = format!(
        "mount -t tmpfs -o noexec none \"$0\" || exit {MOUNT_FAILED_EXIT_CODE}; \
         TMPDIR=$0 exec \"$@\""
    );
    let output = Command::new("unshare")
        .args(["--map-root-user", "--mount", "sh", "-c", &script])
        .arg(mount_point.path())
        .args([env!("CARGO_BIN_EXE_grade"), "prepare"])
        .output()
        .expect("cannot start unshare (install util-linux)");
    let stderr = String::from_utf8_lossy(&output.stderr);
    if output.status.code() == Some(MOUNT_FAILED_EXIT_CODE) || stderr.starts_with("unshare: ") {
        eprintln!("skipped: {stderr}");
        return;
    }
    assert!(stderr.contains("is mounted noexec"), "{stderr}");
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
}

/// The sandbox's rule for the cache does not cover the target of a link, so a link imitates a
/// shared folder, on which the rule grants nothing.
#[test]
fn builds_without_a_cache_that_the_sandbox_cannot_read() {
    let lab = StubLabWorkspace::new();
    let has_note = || {
        let mut command = lab.grade_command("prepare");
        let output = command
            .arg("--cache")
            .arg(lab.path("cache"))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).contains("shared with the host")
    };
    assert!(!has_note());
    let config_file = lab.path("cache/cargo/config.toml");
    fs::rename(&config_file, lab.path("outside")).unwrap();
    std::os::unix::fs::symlink(lab.path("outside"), config_file).unwrap();
    assert!(has_note());
}

#[test]
fn work_and_cache_options_never_delete_the_users_files() {
    let lab = StubLabWorkspace::new();
    lab.write_file("lab/target/precious", "");
    for option in ["--work", "--cache"] {
        let mut command = lab.grade_command("prepare");
        let output = command.args([option, "."]).output();
        let output = output.expect("cannot start the grader");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{option} . was accepted");
        assert!(stderr.starts_with(&format!("{option} .: ")), "{stderr}");
        assert!(lab.path("lab/target/precious").exists(), "{option}");
    }
}

#[test]
fn a_second_run_can_reuse_the_work_and_cache_dirs() {
    let lab = StubLabWorkspace::new();
    for _ in 0..2 {
        let mut command = lab.grade_command("prepare");
        assert_succeeds(command.arg("--cache").arg(lab.path("cache")));
        assert!(lab.path("cache/target/debug").exists());
    }
}

/// Starts to grade a submission, and returns once the build has begun to hang. `signal_option` is
/// an option of `env` that sets how the grader handles signals, such as `--ignore-signal=HUP`.
fn start_hanging_build(lab: &StubLabWorkspace, signal_option: &str) -> Child {
    let hanging_build_script = "fn main() {
        std::fs::write(\"started\", \"\").unwrap();
        std::thread::sleep(std::time::Duration::from_secs(600));
    }";
    lab.write_file("lab/labgob/build.rs", hanging_build_script);
    for file in lab::STUDENT_FILES {
        lab.write_file(&format!("submission/{}", file.name), "");
    }
    let grade = lab.grade_command("handin");
    let grader = lab
        .command("env")
        .arg(signal_option)
        .arg(grade.get_program())
        .args(grade.get_args())
        .arg(lab.path("submission"))
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("cannot start the grader");
    let build_deadline = Instant::now() + Duration::from_secs(500);
    while !lab.path("parent/work/workspace/labgob/started").exists() {
        assert!(Instant::now() < build_deadline, "the build did not start");
        std::thread::sleep(Duration::from_millis(10));
    }
    grader
}

#[test]
fn an_interrupted_grader_exits_promptly_during_a_build() {
    for signal in [Signal::INT, Signal::TERM, Signal::HUP] {
        let lab = StubLabWorkspace::new();
        let grader = start_hanging_build(&lab, "--default-signal");

        let interrupted = Instant::now();
        kill_process(Pid::from_child(&grader), signal).expect("cannot signal the grader");
        let output = grader
            .wait_with_output()
            .expect("cannot wait for the grader");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains("it was interrupted"), "{output:?}");
        assert_eq!(output.status.code(), Some(1));
        let exit_delay = interrupted.elapsed();
        // The build would take ten minutes.
        assert!(exit_delay < Duration::from_secs(60), "{exit_delay:?}");
    }
}

#[test]
fn a_grader_under_nohup_survives_a_hangup() {
    let lab = StubLabWorkspace::new();
    let mut grader = start_hanging_build(&lab, "--ignore-signal=HUP");
    let pid = Pid::from_child(&grader);

    kill_process(pid, Signal::HUP).expect("cannot signal the grader");
    std::thread::sleep(Duration::from_secs(1));
    let status = grader.try_wait().expect("cannot wait for the grader");
    assert_eq!(status, None);
    kill_process(pid, Signal::TERM).expect("cannot signal the grader");
    grader.wait().expect("cannot wait for the grader");
}

/// The grader exits with an error if it cannot write the score. The submission here is a folder
/// without source files, which normally gets zero points and exit code 0.
#[test]
fn a_score_that_cannot_be_written_is_an_error() {
    let lab = StubLabWorkspace::new();
    lab.write_file("empty/notes", "");
    let grade = || {
        let mut command = lab.grade_command("handin");
        command.arg(lab.path("empty"));
        command
    };
    let exit_code = |command: &mut Command| command.output().unwrap().status.code();
    let closed_pipe = || std::io::pipe().expect("cannot create a pipe").1;
    let full_disk = fs::File::create("/dev/full").expect("cannot open /dev/full");
    assert_eq!(exit_code(&mut grade()), Some(0));
    for command in [
        grade().stdout(closed_pipe()).stderr(closed_pipe()),
        grade().stdout(full_disk),
        grade().args(["--gradescope", "/dev/full"]),
    ] {
        assert_eq!(exit_code(command), Some(1), "{command:?}");
    }
}

/// A disk error while reading the submission is not the student's fault, so it gives no score. The
/// test provokes one with a link to `/proc/self/mem`, whose start can never be read.
#[test]
fn a_submission_that_the_disk_cannot_read_gets_no_score() {
    let lab = StubLabWorkspace::new();
    let archive = lab.path("lab3-handin.tar");
    std::os::unix::fs::symlink("/proc/self/mem", &archive).expect("cannot create a link");
    let output = lab.grade_command("handin").arg(archive).output();
    let output = output.expect("cannot start the grader");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(
        stderr.contains("cannot read \"lab3-handin.tar\""),
        "{stderr}"
    );
}

#[test]
fn uses_the_users_crate_sources_but_no_other_cargo_settings() {
    // The build can succeed only if it finds this crate through the user's source settings.
    let lab = StubLabWorkspace::with_dependency("only-here = \"1\"");
    lab.write_file(
        "lab/crates/only-here/Cargo.toml",
        "[package]\nname = \"only-here\"\nversion = \"1.0.0\"\n",
    );
    lab.write_file("lab/crates/only-here/src/lib.rs", "");
    lab.write_file(
        "lab/crates/only-here/.cargo-checksum.json",
        r#"{"files":{},"package":null}"#,
    );
    let source_settings =
        "[source.crates-io]\nreplace-with = \"here\"\n[source.here]\ndirectory = \"crates\"\n";

    // Using these settings would break the build.
    lab.write_file("wrapper", "#!/bin/sh\necho the wrapper ran >&2\nexit 1\n");
    let wrapper = lab.path("wrapper");
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).expect("cannot chmod");
    let harmful_settings = format!(
        "[build]\nrustc-wrapper = {wrapper:?}\ntarget = \"none\"\n\
         target-dir = \"/none\"\nbuild-dir = \"/none\"\n\
         [profile.dev.package.none]\nopt-level = 1\n\
         [target.'cfg(all())']\nlinker = {wrapper:?}\nrustflags = [\"--none\"]\n"
    );
    lab.write_file(
        "lab/.cargo/config.toml",
        &format!("{harmful_settings}{source_settings}"),
    );
    lab.write_file("parent/.cargo/config.toml", &harmful_settings);
    lab.write_file("home/config", &harmful_settings);
    assert_succeeds(
        lab.grade_command("prepare")
            .env("CARGO_HOME", lab.path("home"))
            .env("RUSTC_WRAPPER", &wrapper)
            .env("CARGO_BUILD_TARGET", "none"),
    );
}

/// Returns the files with the given extension anywhere under `dir`.
fn find_artifacts(dir: &Path, extension: &str) -> Vec<PathBuf> {
    WalkDir::new(dir)
        .into_iter()
        .map(|entry| entry.expect("cannot list the build directory").into_path())
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .collect()
}

#[test]
fn reuses_the_workspaces_artifacts_only_if_their_settings_match() {
    const REUSE_MARKER: &[u8] = b"built in the workspace";
    let read_file = |path: &Path| fs::read(path).expect("cannot read an artifact");
    let lab = StubLabWorkspace::new();
    let workspace_target = lab.path("output");
    let grader_target = lab.path("parent/work/target");
    for (extra_setting, should_reuse) in [("", true), ("opt-level = 1", false)] {
        // The grader never builds incrementally, and neither does the real workspace's profile.
        lab.write_file(
            "lab/.cargo/config.toml",
            &format!("[profile.dev]\nincremental = false\n{extra_setting}\n"),
        );
        assert_succeeds(lab.command(env!("CARGO")).args(["build", "--workspace"]));
        for library in find_artifacts(&workspace_target, "rlib") {
            let marked = [&read_file(&library), REUSE_MARKER].concat();
            fs::write(&library, marked).expect("cannot write an artifact");
        }

        assert_succeeds(&mut lab.grade_command("prepare"));
        let libraries = find_artifacts(&grader_target, "rlib");
        assert!(libraries.len() >= LAB_CRATE_COUNT, "{libraries:?}");
        for library in libraries {
            let is_reused = read_file(&library).ends_with(REUSE_MARKER);
            assert_eq!(is_reused, should_reuse, "{}", library.display());
        }

        // If dep-info files pointed into the workspace's build, a change there would force a
        // rebuild.
        let workspace_path = workspace_target.display().to_string();
        for dep_info in find_artifacts(&grader_target, "d") {
            let text = fs::read_to_string(&dep_info).expect("cannot read a dep-info file");
            assert!(!text.contains(&workspace_path), "{}", dep_info.display());
        }
        fs::remove_dir_all(&workspace_target).expect("cannot remove the build");
    }
}

/// The user's environment can make cargo update other artifacts than those that the grader would
/// copy, which then come from the old sources.
#[test]
fn never_reuses_an_artifact_from_before_an_update() {
    let lab = StubLabWorkspace::new();
    assert_succeeds(
        lab.command(env!("CARGO"))
            .args(["build", "--workspace"])
            .env("CARGO_INCREMENTAL", "0"),
    );
    lab.write_file("lab/labgob/src/lib.rs", "pub fn added_by_the_update() {}");
    assert_succeeds(lab.grade_command("prepare").env("CARGO_INCREMENTAL", "1"));

    let is_updated = |library: &PathBuf| {
        let bytes = fs::read(library).expect("cannot read an artifact");
        String::from_utf8_lossy(&bytes).contains("added_by_the_update")
    };
    let libraries = find_artifacts(&lab.path("parent/work/target"), "rlib");
    assert!(libraries.iter().any(is_updated));
}

/// A cached crate that includes a file from another package, as `optimized-checkers` does, is not
/// compiled again when the next job uses a different work directory.
#[test]
fn cache_covers_a_crate_that_includes_a_file_from_another_package() {
    let lab = StubLabWorkspace::new();
    lab.write_file(
        "lab/tools/hunt/src/lib.rs",
        "#[path = \"../../cost/src/lib.rs\"]\nmod shared;\n",
    );
    let prepare_in = |work_dir: &str| {
        let mut command = lab.grade_command("prepare");
        command.arg("--work").arg(lab.path(work_dir));
        assert_succeeds(command.arg("--cache").arg(lab.path("cache")));
        let mut libraries = find_artifacts(&lab.path(work_dir).join("target"), "rlib");
        libraries.sort();
        let build_times: Vec<SystemTime> = libraries
            .iter()
            .map(|library| fs::metadata(library).and_then(|metadata| metadata.modified()))
            .collect::<Result<_, _>>()
            .expect("cannot read an artifact's modification time");
        fs::remove_dir_all(lab.path(work_dir)).expect("cannot remove the work directory");
        build_times
    };

    let first_build_times = prepare_in("first-work");
    assert!(first_build_times.len() >= LAB_CRATE_COUNT);
    assert_eq!(prepare_in("second-work"), first_build_times);
}
