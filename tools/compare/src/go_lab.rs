//! Finds a Go lab, and builds its tests. The build uses a copy, because the `go` command may
//! rewrite `go.mod`.

use crate::runner::TestCommand;
use crate::suite::Suite;
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use tempfile::TempDir;
use walkdir::{DirEntry, WalkDir};

/// Returns the version of Go, such as "go1.19.8 linux/amd64".
pub fn go_version() -> Result<String> {
    let Ok(output) = Command::new("go").arg("version").output() else {
        bail!(
            "Go is not installed. Get it from https://go.dev/dl, or run: apt-get install golang-go"
        );
    };
    ensure!(
        output.status.success(),
        "`go version` failed: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.trim().trim_start_matches("go version ").to_string())
}

/// A Go lab, which this program only reads.
pub struct GoLab {
    /// The folder that contains the packages.
    sources: PathBuf,
}

/// The compiled tests of one Go package.
pub struct GoTests {
    binary: PathBuf,
    package_dir: PathBuf,
    /// Holds the copy and the binary.
    _folder: TempDir,
}

impl GoLab {
    /// Finds the lab in or near `folder`. It must have tests for `package`.
    pub fn find(folder: &str, package: &str) -> Result<GoLab> {
        ensure!(
            !folder.is_empty(),
            "name the folder of your Go lab, as in: make compare GO_LAB=../go-lab"
        );
        // Not every shell expands the tilde in `GO_LAB=~/lab`.
        let path = match (folder.strip_prefix("~/"), std::env::home_dir()) {
            (Some(rest), Some(home)) => home.join(rest),
            _ => PathBuf::from(folder),
        };
        let path = path
            .canonicalize()
            .with_context(|| format!("GO_LAB={folder}: cannot open this folder"))?;

        let is_lab = |sources: &PathBuf| sources.join("labrpc/labrpc.go").is_file();
        let mut labs = vec![path.clone(), path.join("src")];
        labs.retain(is_lab);
        labs.truncate(1);
        if labs.is_empty() {
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            labs.extend(entries.map(|entry| entry.path().join("src")).filter(is_lab));
            labs.sort();
        }
        if labs.is_empty() && path.join("test_test.go").is_file() {
            labs.extend(path.parent().map(Path::to_path_buf).filter(is_lab));
        }
        let sources = match &labs[..] {
            [] => bail!(
                "GO_LAB={folder} is not a Go lab\n  \
                 help: name the folder that contains labrpc/labrpc.go or src/labrpc/labrpc.go"
            ),
            [sources] => sources.clone(),
            [first, second, ..] => bail!(
                "GO_LAB={folder} contains several Go labs\n  help: name one, such as {} or {}",
                first.display(),
                second.display()
            ),
        };
        ensure!(
            sources.join(package).join("test_test.go").is_file(),
            "the Go lab in {} has no {package}/test_test.go\n  \
             help: select a part that it has, as in LAB=2A\n  \
             note: later editions of the course have another layout, and cannot be compared",
            sources.display()
        );
        Ok(GoLab { sources })
    }

    /// Builds the suite's tests in a new folder inside `work`.
    pub fn build(&self, suite: &Suite, work: &Path) -> Result<GoTests> {
        let folder = tempfile::Builder::new()
            .prefix(".go-")
            .tempdir_in(work)
            .with_context(|| format!("cannot write to {}", work.display()))?;
        // A module may begin one level above the packages.
        let parent = self.sources.parent();
        let top = parent
            .filter(|parent| parent.join("go.mod").is_file())
            .unwrap_or(&self.sources);
        let copy = folder.path().join("lab");
        copy_go_files(top, &copy)?;
        let copied_sources = copy.join(self.sources.strip_prefix(top)?);
        let package_dir = copied_sources.join(suite.package);
        // Imports such as "labrpc" need a GOPATH, but "../labrpc" works only outside of one.
        let gopath = folder.path().join("gopath");
        copy_go_files(&copied_sources, &gopath.join("src"))?;
        if let Some(workload) = &suite.workload {
            add_workload(workload, &package_dir)?;
        }

        let binary = folder.path().join("tests");
        let compile = |variables: &[(&str, &Path)]| -> Result<Output> {
            Command::new("go")
                .args(["test", "-c", "-vet=off", "-o"])
                .arg(&binary)
                .current_dir(&package_dir)
                .env("GOWORK", "off")
                .env_remove("GOFLAGS")
                .envs(variables.iter().copied())
                .output()
                .context("cannot run go")
        };
        let as_module = [
            ("GO111MODULE", Path::new("on")),
            ("GOFLAGS", Path::new("-mod=mod")),
        ];
        let with_gopath = [("GO111MODULE", Path::new("off")), ("GOPATH", &gopath)];
        let has_module = [&package_dir, &copied_sources, &copy]
            .iter()
            .any(|folder| folder.join("go.mod").is_file());
        let output = compile(if has_module { &as_module } else { &with_gopath })?;
        // Editors add a go.mod even to a lab whose imports need a GOPATH.
        let is_built =
            output.status.success() || (has_module && compile(&with_gopath)?.status.success());
        ensure!(
            is_built,
            "the Go tests in {} do not compile\n{}",
            self.sources.join(suite.package).display(),
            String::from_utf8_lossy(&output.stderr).trim_end()
        );
        Ok(GoTests {
            binary,
            package_dir,
            _folder: folder,
        })
    }
}

impl GoTests {
    pub fn command(&self, test: &str) -> TestCommand<'_> {
        TestCommand {
            program: &self.binary,
            arguments: vec![format!("-test.run=^{test}$")],
            folder: &self.package_dir,
        }
    }
}

/// Copies the files that the `go` command needs. Like that command, it skips hidden names.
fn copy_go_files(from: &Path, to: &Path) -> Result<()> {
    // Cargo marks its `target` folder with CACHEDIR.TAG.
    let is_wanted = |entry: &DirEntry| {
        !entry.file_name().to_string_lossy().starts_with('.')
            && !entry.path().join("CACHEDIR.TAG").exists()
    };
    let walk = WalkDir::new(from).min_depth(1).follow_links(true);
    // A link may be broken or form a cycle. If that hides a package, the `go` command says so.
    for entry in walk.into_iter().filter_entry(is_wanted).flatten() {
        let name = entry.file_name().to_string_lossy();
        let is_for_go = name.ends_with(".go") || name == "go.mod" || name == "go.sum";
        if is_for_go && entry.file_type().is_file() {
            let copy = to.join(entry.path().strip_prefix(from)?);
            // Unlike `fs::copy`, this does not keep a read-only file read-only.
            fs::create_dir_all(copy.parent().unwrap_or(to))
                .and_then(|()| fs::write(&copy, fs::read(entry.path())?))
                .with_context(|| format!("cannot copy {}", entry.path().display()))?;
        }
    }
    Ok(())
}

/// Adds a benchmark to a package. Editions of the lab differ in the package's name.
fn add_workload(workload: &Path, package_dir: &Path) -> Result<()> {
    let tests = fs::read_to_string(package_dir.join("test_test.go"))?;
    let clause = tests
        .lines()
        .find(|line| line.starts_with("package "))
        .context("test_test.go has no package clause")?;
    let source = fs::read_to_string(workload)?.replacen("package lab", clause, 1);
    Ok(fs::write(
        package_dir.join("compare_workload_test.go"),
        source,
    )?)
}
