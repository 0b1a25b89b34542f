//! A temporary repository with the few files that the runner needs.

use std::env;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

pub struct Repository {
    folder: TempDir,
}

pub struct Run {
    code: Option<i32>,
    pub output: String,
}

impl Repository {
    pub fn new() -> Repository {
        let repository = Repository {
            folder: TempDir::new().expect("a temporary folder"),
        };
        repository.write(".gitignore", "/target\n");
        repository.write("raft/src/raft.rs", "correct\n");
        repository.write("kvraft/src/server.rs", "correct\n");
        repository.write("tools/grading/handin/files", "raft/src/raft.rs\n");
        repository.write("course/starter/raft.rs", "starter\n");
        repository.write(
            "course/right/frozen.patch",
            "What: The base.\nWorkspace: reference\n",
        );
        repository.git(&["init", "--quiet"]);
        repository.commit();
        repository
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    pub fn write(&self, path: &str, text: &str) {
        let path = self.path().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("the folder is created");
        fs::write(path, text).expect("the file is written");
    }

    /// Writes a shell script and commits it. One in `bin` hides the program of the same name.
    pub fn write_script(&self, path: &str, body: &str) {
        // A shell writes the file, because a script cannot run while any process has it open for
        // writing, and a concurrent test that forks would inherit this process's descriptor.
        self.write(path, "");
        let path = self.path().join(path);
        fs::remove_file(&path).expect("the placeholder is removed");
        let mut command = Command::new("sh");
        command.args(["-c", r#"printf '#!/bin/sh\n%s\n' "$1" >"$0""#]);
        let status = command.arg(&path).arg(body).status();
        assert!(status.expect("sh runs").success());
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("the mode is set");
        self.commit();
    }

    pub fn commit(&self) {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--allow-empty", "--message", "Change"]);
    }

    fn git(&self, arguments: &[&str]) {
        let mut command = Command::new("git");
        command.args(["-c", "user.name=test", "-c", "user.email=test@localhost"]);
        command.args(["-c", "commit.gpgsign=false"]).args(arguments);
        let status = command.current_dir(self.path()).status();
        assert!(status.expect("git runs").success());
    }

    /// Runs xtask. The arguments are separated by spaces.
    pub fn run(&self, arguments: &str) -> Run {
        let mut folders = vec![self.path().join("bin")];
        folders.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
        let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .arg("--root")
            .arg(self.path())
            .args(arguments.split(' '))
            .env_clear()
            .env("PATH", env::join_paths(folders).expect("a valid PATH"))
            .output()
            .expect("xtask runs");
        Run {
            code: output.status.code(),
            output: String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        }
    }

    /// Writes the file of a check, such as `lint/typo.check`, and runs that check.
    pub fn check(&self, file: &str, text: &str) -> Run {
        self.write(&format!("course/maintainers/checks/{file}"), text);
        let (name, _extension) = file.split_once('.').expect("an extension");
        self.run(&format!("check {name}"))
    }
}

impl Run {
    #[track_caller]
    pub fn assert_passes(&self) {
        self.assert_result(0, "");
    }

    /// Asserts that a check ran and failed, and that the output has this text.
    #[track_caller]
    pub fn assert_fails(&self, text: &str) {
        self.assert_result(1, text);
    }

    /// Asserts that the runner refused to start, and that the output has this text.
    #[track_caller]
    pub fn assert_is_rejected(&self, text: &str) {
        self.assert_result(2, text);
    }

    #[track_caller]
    fn assert_result(&self, code: i32, text: &str) {
        assert_eq!(self.code, Some(code), "{}", self.output);
        assert!(self.output.contains(text), "{}", self.output);
    }
}
