//! Runs shell commands through the launcher, as a user who has secrets in a temporary home folder.
//! The grader's `tests/sandbox.rs` covers the system calls.

#![cfg(all(target_os = "linux", not(as_macos)))]

use landlock::{ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use tempfile::TempDir;

/// A home folder with cargo's home, and a clone that contains a workspace.
struct Home(TempDir);

impl Home {
    fn new() -> Home {
        let home = Home(tempfile::tempdir().expect("cannot create a temporary folder"));
        for secret in ["notes", "clone/answer.rs", ".cargo/credentials.toml"] {
            home.write(secret, "secret\n");
        }
        home.write(".cargo/registry/crate.rs", "crate\n");
        home.write("clone/lab/Cargo.toml", "manifest\n");
        let sysroot = Command::new("rustc").args(["--print", "sysroot"]).output();
        let sysroot = sysroot.expect("cannot start rustc").stdout;
        let sysroot = String::from_utf8_lossy(&sysroot);
        symlink(sysroot.trim_end(), home.path("rust")).expect("cannot create a link");
        home
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("it has a parent")).expect("cannot create it");
        fs::write(path, text).expect("cannot write a file");
    }

    /// Returns a command that runs the shell `script` in the workspace's sandbox.
    fn command(&self, script: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_launcher"));
        command
            .args(["run", "--toolchain=../../rust", "--workspace=."])
            .args(["--", "sh", "-c", script])
            .current_dir(self.path("clone/lab"))
            .env("HOME", self.path(""))
            .env_remove("CARGO_HOME")
            .env("PASSWORD", "secret");
        command
    }

    fn run(&self, script: &str) -> Output {
        self.command(script).output().expect("cannot start it")
    }

    fn stdout(&self, script: &str) -> String {
        String::from_utf8_lossy(&self.run(script).stdout).into_owned()
    }

    /// Starts `script` in a process group of its own, and waits for its first line of output.
    fn start(&self, script: &str) -> (Child, impl Read + use<>) {
        let mut command = self.command(script);
        let child = command.process_group(0).stdout(Stdio::piped()).spawn();
        let mut child = child.expect("cannot start it");
        let mut stdout = BufReader::new(child.stdout.take().expect("it is piped"));
        stdout.read_line(&mut String::new()).expect("cannot read");
        (child, stdout)
    }
}

#[test]
fn a_command_reads_its_workspace_and_crates_but_no_secrets() {
    let home = Home::new();
    let script = "cat Cargo.toml $CARGO_HOME/registry/crate.rs \
        ../answer.rs ../../notes $CARGO_HOME/credentials.toml";
    assert_eq!(home.stdout(script), "manifest\ncrate\n");
}

#[test]
fn a_command_gets_the_labs_variables_but_no_others_even_through_proc() {
    let home = Home::new();
    let mut command = home.command("env; cat /proc/$PPID/environ");
    let output = command.env("LAB_SEED", "3").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("LAB_SEED=3"), "{text}");
    assert!(!text.contains("PASSWORD"), "{text}");
}

#[test]
fn cargos_settings_may_name_vendored_crates_but_no_token() {
    let home = Home::new();
    home.write("vendor/crate.rs", "vendored\n");
    home.write(".cargo/config.toml", "[source.a]\ndirectory = 'vendor'\n");
    assert_eq!(home.stdout("cat ../../vendor/crate.rs"), "vendored\n");
    for setting in ["token = 'secret'", "registry = { token='secret' }"] {
        home.write(".cargo/config.toml", setting);
        let output = home.run("cat $CARGO_HOME/config.toml");
        assert!(output.stdout.is_empty(), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("credentials.toml"));
    }
}

#[test]
fn a_command_writes_only_in_target_and_in_a_temporary_home() {
    let script = "for file in target/a ~/a Cargo.toml build.rs ../a $CARGO_HOME/registry/a; do \
        echo text >$file && basename $file; done; \
        ln Cargo.toml target/link && echo linked; mv target moved && echo moved";
    assert_eq!(Home::new().stdout(script), "a\na\n");
}

#[test]
fn a_command_can_make_a_program_executable_but_cannot_hide_or_expose_a_file() {
    let home = Home::new();
    let read_mode = |name| fs::metadata(home.path(name)).unwrap().permissions().mode();
    let old_modes = ["notes", "clone"].map(read_mode);
    let script = "echo 'echo ran' >target/a && chmod +x target/a && target/a; \
        chmod 666 ../../notes; chmod 0 ..";
    assert_eq!(home.stdout(script), "ran\n");
    assert_eq!(["notes", "clone"].map(read_mode), old_modes);
}

#[test]
fn a_command_cannot_signal_a_process_outside() {
    let output = Home::new().stdout("kill -0 $$ && echo inside; kill -0 $PPID && echo outside");
    // Before Linux 6.12, the user gets a warning instead.
    if sandbox::missing_protections(sandbox::ProcessKind::Workspace).is_empty() {
        assert_eq!(output, "inside\n");
    }
}

#[test]
fn no_process_outlives_the_command_or_a_terminated_launcher() {
    let home = Home::new();
    let stray = "setsid sh -c 'echo started; sleep 60; echo survived' &";
    assert!(!home.stdout(stray).contains("survived"));

    let (mut launcher, stdout) = home.start(&format!("{stray} wait"));
    kill_process(Pid::from_child(&launcher), Signal::TERM).unwrap();
    assert_eq!(std::io::read_to_string(stdout).unwrap(), "");
    assert_eq!(launcher.wait().unwrap().code(), Some(143));
}

#[test]
fn ctrl_c_ends_the_command_and_lets_a_test_print_its_failure() {
    let home = Home::new();
    let script = "(trap '' INT; echo started; sleep 1; echo failure) & exec sleep 60";
    let (mut launcher, stdout) = home.start(script);
    kill_process_group(Pid::from_child(&launcher), Signal::INT).unwrap();
    assert_eq!(std::io::read_to_string(stdout).unwrap(), "failure\n");
    assert_eq!(launcher.wait().unwrap().code(), Some(130));
}

#[test]
fn without_landlock_nothing_runs() {
    let calls = [(libc::SYS_landlock_create_ruleset, Vec::new())];
    let architecture = std::env::consts::ARCH.try_into().unwrap();
    let missing = SeccompAction::Errno(libc::ENOSYS as u32);
    let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, missing, architecture);
    let filter = filter.and_then(BpfProgram::try_from).unwrap();
    // The filter cannot be removed, so it gets a thread of its own.
    let thread = std::thread::spawn(move || {
        seccompiler::apply_filter(&filter).unwrap();
        Home::new().run("echo ran")
    });
    let output = thread.join().unwrap();
    assert!(output.stdout.is_empty(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("Landlock"));
}

/// Linux 5.13 to 5.18 allow no rename into another directory, and such a policy has the same effect
/// on later kernels. rustc moves each library that it writes.
#[test]
fn rustc_works_under_the_first_version_of_landlock() {
    let thread = std::thread::spawn(|| {
        let access = AccessFs::from_all(ABI::V1);
        let ruleset = Ruleset::default().handle_access(access).unwrap();
        let rules = landlock::path_beneath_rules(["/"], access);
        let ruleset = ruleset.create().unwrap().add_rules(rules).unwrap();
        ruleset.restrict_self().unwrap();
        Home::new()
            .stdout("rustc --crate-type lib --emit metadata --out-dir target - 2>&1; ls target")
    });
    assert_eq!(thread.join().unwrap(), "librust_out.rmeta\n");
}
