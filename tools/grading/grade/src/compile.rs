//! Builds the lab's own crates, or takes their build from the cache, and then builds the hand-in.

use crate::cargo_home;
use crate::cargo_messages::{build_folder, shown_errors, test_binary};
use crate::confine::{self, Allowance, Kind};
use crate::console::say;
use crate::folders::Folders;
use crate::options::{Clock, Options};
use crate::processes;
use crate::strays;
use crate::verdict::Reason;
use crate::workspace;
use anyhow::{Context, Result, bail, ensure};
use handin::given;
use harness::StatusLine;
use rustix::process::{Pid, Signal, getuid, kill_process_group};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Read, Seek};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// How many bytes of a build's output are kept.
const KEPT: u64 = 16 << 20;

/// Bytes of memory for the compiler.
const MEMORY: u64 = 4 << 30;

/// The lab's tests, the program that hunts, and the one that measures what the hand-in costs. The latter two are packages: hunt-raft.
pub const TESTS: &str = "test_test";
pub const HUNT: &str = "hunt";
pub const COST: &str = "cost";

/// The crates that no student wrote, and with them all that they use.
const PRISTINE: [&str; 7] = [
    "harness",
    "labrpc",
    "labgob",
    "linearizability",
    "history",
    "hunt",
    "cost",
];

/// Stands in for the compiler when they are built.
const COPIER: &str = include_str!("built.sh");

/// Stands in for the compiler when a hand-in is built.
const COMPILER: &str = include_str!("rustc.sh");

/// A library for the compiler, in C. Whoever compiles Rust has a C compiler: it links.
const RENAME: &str = include_str!("rename.c");

/// The compiler's options for programs that do little work of their own: compiling them well takes longer than it saves.
const NOT_OPTIMISED: &str = "-Copt-level=0";

/// The compiler's options for a hand-in that runs in simulation only. In one part it is compiled nearly as fast as with a lower level.
/// With that, a solution that encodes its whole log at each save takes six times as long to simulate.
const IN_ONE_PART: &str = "-Copt-level=2 -Ccodegen-units=1 -Clto=off";

/// How often to look whether a build has ended, and at its processor time.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// With a lower limit on processes than this, cargo runs at most two compilers at a time: each starts threads of its own.
const FEW_PROCESSES: u64 = 400;

/// Builds in the work folders.
pub struct Builder<'a> {
    options: &'a Options,
    folders: &'a Folders,
    /// The Rust toolchain itself, not rustup's links to it: a build has another HOME, where rustup would find nothing.
    sysroot: PathBuf,
    /// What the compiler says of itself.
    version: String,
    /// The sources of all dependencies, if they come with the workspace.
    vendor: Option<PathBuf>,
}

/// The programs that were built with a hand-in, by their targets; or the reason why there are none.
pub type Built = Result<HashMap<&'static str, PathBuf>, Reason>;

/// How a build ended.
enum Ended {
    /// With cargo's messages.
    Well(String),
    /// With cargo's messages and what it printed for people.
    Badly(String, String),
    /// It took too long. With the processor time that it got, if this system tells it.
    TimeUp(Option<Duration>),
    /// It used too much processor time.
    Overspent,
}

impl Builder<'_> {
    /// Finds the toolchain, and copies the workspace into the work folders.
    pub fn new<'a>(options: &'a Options, folders: &'a Folders) -> Result<Builder<'a>> {
        let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
        let ask = |question: &[&str]| -> Result<String> {
            let output = Command::new(&rustc)
                .args(question)
                .stderr(Stdio::inherit())
                .output();
            let output = output
                .with_context(|| format!("cannot start {rustc:?}; install Rust with rustup"))?;
            ensure!(
                output.status.success(),
                "{rustc:?} {} failed",
                question.join(" ")
            );
            Ok(String::from_utf8_lossy(&output.stdout).trim().to_string())
        };
        let (sysroot, version) = (ask(&["--print", "sysroot"])?.into(), ask(&["-vV"])?);
        workspace::copy(&options.workspace, &folders.workspace())?;
        let vendor = options.workspace.join("vendor").canonicalize().ok();
        Ok(Builder {
            options,
            folders,
            sysroot,
            version,
            vendor,
        })
    }

    /// A program of the toolchain.
    fn program(&self, name: &str) -> PathBuf {
        self.sysroot.join("bin").join(name)
    }

    /// The folder that keeps the build of what no student wrote.
    fn cache(&self) -> Option<&Path> {
        self.options.cache.as_deref()
    }

    /// Builds what no student wrote. Takes the build from the cache if the cache fits, and fills the cache otherwise.
    pub fn build_pristine(&self, limit: Duration) -> Result<()> {
        if cfg!(target_os = "linux") {
            self.lay_rename()?;
        }
        // Cargo removes from Cargo.lock what this build does not need; the stamp is made before that.
        let stamp = self.stamp()?;
        if let Some(vendor) = &self.vendor {
            workspace::use_vendored_sources(&self.folders.workspace(), vendor)?;
        }
        let warm = self
            .cache()
            .is_some_and(|cache| self.copy_cache(cache, &stamp));
        workspace::lay_empty_files(&self.folders.workspace())?;
        // Confined as the hand-in is: if something is closed to compilers, the grader fails here, and not the hand-in later.
        let build = |built: Option<PathBuf>| {
            let mut command = self.cargo(built.clone())?;
            command.args(pristine());
            if let Some(built) = built {
                command
                    .env("RUSTC_WRAPPER", self.lay_program("built.sh", COPIER)?)
                    .env("GRADE_BUILT", built);
            }
            run(command, limit, None)
        };
        let built = if warm { None } else { self.built() };
        let ended = match (built.is_some(), build(built)?) {
            (true, Ended::Badly(..)) => {
                fs::remove_dir_all(self.folders.target()).context("cannot remove a build")?;
                build(None)?
            }
            (_, ended) => ended,
        };
        match ended {
            Ended::Well(_) => {}
            Ended::Badly(_, errors) if getuid().is_root() => bail!(
                "the lab's own crates do not build. Root's compilers can read only what root owns and what everybody may read, \
                 whatever folders it lies in:\n{errors}"
            ),
            Ended::Badly(_, errors) => bail!("the lab's own crates do not build:\n{errors}"),
            Ended::TimeUp(_) | Ended::Overspent => {
                bail!(
                    "the lab's own crates were not built within {} s",
                    limit.as_secs()
                )
            }
        }
        if let Some(cache) = self.cache().filter(|_| !warm) {
            // Ignore an error: the next grading then builds as slowly as this one.
            let _ = self.fill_cache(cache, &stamp);
        }
        Ok(())
    }

    /// The folder in which the workspace's cargo has these crates. Most of them are parts of this grader, and were built with it. Cargo names what it
    /// builds by its version, features, profile, flags and compiler: what was built in another way has other names. None: there is no such folder, or
    /// the workspace is not as it was given.
    fn built(&self) -> Option<PathBuf> {
        let workspace = &self.options.workspace;
        if !workspace.join("target").exists() || !given::changed(workspace).ok()?.is_empty() {
            return None;
        }
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        cargo
            .args(pristine())
            .args(["--message-format", "json"])
            .current_dir(workspace);
        let output = cargo
            .stdin(Stdio::null())
            .stderr(Stdio::null())
            .output()
            .ok()?;
        let messages = String::from_utf8_lossy(&output.stdout);
        output.status.success().then(|| build_folder(&messages))?
    }

    /// Builds the tests with the hand-in, and what else the options need. `left`: how much time there is. `--build-limit` is processor time,
    /// which unlike time does not depend on what else the machine does; where the system does not tell it, it is time.
    ///
    /// # Errors
    /// Also when the machine was too busy for the build: that is not the hand-in's fault.
    pub fn build_handin(&self, left: Duration) -> Result<Built> {
        let (limit, package) = (
            Duration::from_secs(self.options.build_limit),
            self.options.part.lab().package(),
        );
        let hunt = self.options.hunt_duration().map(|_| HUNT);
        let cost = self.options.cost.then_some(COST);
        let programs: Vec<&'static str> = hunt.into_iter().chain(cost).collect();
        let name = |program: &str| format!("{program}-{package}");
        let mut command = self.cargo(None)?;
        command.args([
            "build",
            "--offline",
            "-p",
            package,
            "--test",
            TESTS,
            "--message-format",
            "json",
        ]);
        for name in programs.iter().map(|program| name(program)) {
            command.args(["-p", &name, "--bin", &name]);
        }
        // The program that hunts needs this feature.
        hunt.iter()
            .for_each(|hunt| _ = command.args(["--features", &format!("{}/races", name(hunt))]));
        self.stand_in_for_compiler(&mut command)?;
        let time = if cfg!(target_os = "linux") {
            left
        } else {
            limit.min(left)
        };
        let ended = run(command, time, Some(limit))?;
        // The compiler has run the student's macros and constants, which may have left processes.
        strays::kill_all();
        let messages = match ended {
            Ended::Well(messages) => messages,
            Ended::Badly(messages, errors) => return Ok(Err(shown_errors(&messages, &errors))),
            Ended::Overspent => {
                let why = format!(
                    "It did not compile within {} s of processor time.",
                    limit.as_secs()
                );
                return Ok(Err(why.into()));
            }
            Ended::TimeUp(None) => {
                return Ok(Err(format!(
                    "It did not compile within {} s.",
                    time.as_secs()
                )
                .into()));
            }
            Ended::TimeUp(Some(got)) => bail!(
                "the hand-in was not compiled within {} s, and had got only {} s of processor time: the machine is too \
                 busy; grade again, with less beside it or with a later --deadline",
                time.as_secs(),
                got.as_secs()
            ),
        };
        if let Some(violation) = self
            .violation_by_reading()?
            .or_else(|| self.violation_once_expanded())
        {
            return Ok(Err(violation));
        }
        let built = |program: &'static str| {
            let target = if program == TESTS {
                TESTS.to_string()
            } else {
                name(program)
            };
            let file =
                test_binary(&messages, &target).context("cargo does not say what it has built")?;
            Ok((program, file))
        };
        [TESTS]
            .into_iter()
            .chain(programs)
            .map(built)
            .collect::<Result<_>>()
            .map(Ok)
    }

    /// Something that the compiler has read for the hand-in, and that is no part of the lab. The compiler has written a list of
    /// what it has read for each crate.
    fn violation_by_reading(&self) -> Result<Option<Reason>> {
        let folder = self.folders.target().join("debug/deps");
        let mut is_known = false;
        for entry in fs::read_dir(&folder).context("cannot read what cargo has built")? {
            let path = entry?.path();
            let name = path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            let list = name
                .strip_suffix(".d")
                .and_then(|name| name.rsplit_once('-'));
            let Some((package @ ("raft" | "kvraft"), _)) = list else {
                continue;
            };
            is_known = true;
            let read =
                fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
            if let Some(violation) = rules::check_read(package, &String::from_utf8_lossy(&read)) {
                return Ok(Some(violation.into()));
            }
        }
        ensure!(
            is_known,
            "{} does not say what the compiler has read",
            folder.display()
        );
        Ok(None)
    }

    /// The first rule for hand-ins that it breaks once its macros are expanded. A compiler that cannot print this is no fault of the
    /// hand-in; one that cannot print it of this hand-in alone is.
    fn violation_once_expanded(&self) -> Option<Reason> {
        self.options.part.lab().files().iter().find_map(|file| {
            let package = file.path.split('/').next().unwrap_or_default();
            let text = fs::read_to_string(self.expanded_folder().join(package).with_extension("rs"));
            match text.map(|text| rules::check_expanded(file.name, &text)) {
                Ok(Ok(violation)) => violation.map(Reason::from),
                _ if self.prints_expanded() => Some(
                    format!(
                        "What the macros in the crate of {} expand to cannot be searched for what no hand-in may have: the compiler \
                         does not print it, or it is too much. Use fewer macros, or smaller ones.",
                        file.name
                    )
                    .into(),
                ),
                _ => {
                    say(&format!(
                        "remark: what the macros in {} expand to was not searched: this compiler does not print it",
                        file.name
                    ));
                    None
                }
            }
        })
    }

    /// Whether the compiler can print what macros expand to: it does so for an empty crate.
    fn prints_expanded(&self) -> bool {
        let mut command = Command::new(self.program("rustc"));
        command.env("RUSTC_BOOTSTRAP", "1").args([
            "-Zunpretty=expanded",
            "--crate-type",
            "lib",
            "-",
        ]);
        let command = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    }

    fn expanded_folder(&self) -> PathBuf {
        self.folders.root().join("expanded")
    }

    /// Makes cargo call [`COMPILER`], which adds options to those of cargo and prints expanded code. Cargo does not see these
    /// options, so it takes what was built without them for up to date: they are for the crates of the hand-in alone.
    fn stand_in_for_compiler(&self, command: &mut Command) -> Result<()> {
        let (program, expanded) = (
            self.lay_program("rustc.sh", COMPILER)?,
            self.expanded_folder(),
        );
        fs::create_dir_all(&expanded)
            .with_context(|| format!("cannot make {}", expanded.display()))?;
        // What runs in real time too is built as students build it.
        let unless_real = |options| {
            if self.options.time == Clock::Real {
                ""
            } else {
                options
            }
        };
        command
            .env("RUSTC_WRAPPER", program)
            .env("GRADE_EXPANDED", expanded)
            .env("GRADE_LIBRARY", unless_real(IN_ONE_PART))
            .env("GRADE_TESTS", unless_real(NOT_OPTIMISED));
        Ok(())
    }

    /// Writes a program into the work folders.
    fn lay_program(&self, name: &str, text: &str) -> Result<PathBuf> {
        let program = self.folders.root().join(name);
        handin::write(&program, text)?;
        fs::set_permissions(&program, PermissionsExt::from_mode(0o755))
            .with_context(|| format!("cannot write {}", program.display()))?;
        Ok(program)
    }

    /// Cargo in a confined process, which may read `built` too.
    fn cargo(&self, built: Option<PathBuf>) -> Result<Command> {
        let (folders, home) = (self.folders, self.cargo_home()?);
        let root = folders.root().to_path_buf();
        let mut read = vec![self.sysroot.clone(), root.clone()];
        read.extend(built);
        match &self.vendor {
            Some(vendor) => read.push(vendor.clone()),
            None => {
                read.extend(cargo_home::make(&home, &self.program("cargo"))?);
                read.push(home.clone());
            }
        }
        let mut command = confine::command(&Allowance {
            kind: Kind::Compiler,
            memory: MEMORY,
            processes: processes::limit_for_compilers(),
            read,
            write: vec![root],
            user: None,
            program: vec![self.program("cargo").into()],
        });
        let jobs = std::thread::available_parallelism().map_or(1, usize::from);
        let few = processes::limit().is_some_and(|limit| limit < FEW_PROCESSES);
        let jobs = if few { jobs.min(2) } else { jobs };
        command
            .current_dir(folders.workspace())
            .env_clear()
            .envs(
                self.rename()
                    .exists()
                    .then(|| ("LD_PRELOAD", self.rename())),
            )
            // Without this, cargo would also read the settings of all folders above.
            .env("__CARGO_TEST_ROOT", folders.workspace())
            .envs(cargo_home::variables())
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", folders.home())
            .env("TMPDIR", folders.home())
            .env("CARGO_HOME", home)
            .env("CARGO_TARGET_DIR", folders.target())
            .env("CARGO_BUILD_JOBS", jobs.to_string())
            .env("CARGO_INCREMENTAL", "0")
            .env("CARGO_TERM_COLOR", "never")
            .env("RUSTC", self.program("rustc"));
        Ok(command)
    }

    fn rename(&self) -> PathBuf {
        self.folders.root().join("rename.so")
    }

    /// Compiles [`RENAME`].
    fn lay_rename(&self) -> Result<()> {
        let source = self.folders.root().join("rename.c");
        handin::write(&source, RENAME)?;
        let output = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-o"])
            .args([&self.rename(), &source])
            .output();
        let output = output.context("cannot start cc: install a C compiler")?;
        ensure!(
            output.status.success(),
            "cc failed:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }

    /// Cargo's home. Sources that cargo has downloaded lie below it. A build in the cache fits only if they are where they were.
    fn cargo_home(&self) -> Result<PathBuf> {
        let place = self
            .cache()
            .filter(|_| self.vendor.is_none())
            .map(std::path::absolute)
            .transpose()?;
        Ok(place.unwrap_or_else(|| self.folders.home()).join("cargo"))
    }

    /// What a cache must have been built from, if this build is to use it.
    ///
    /// Cargo looks at the times of files only. A file that is older than the build, and another one, would be overlooked.
    fn stamp(&self) -> Result<String> {
        let workspace = self.folders.workspace();
        let sources = workspace::fingerprint(&workspace)
            .with_context(|| format!("cannot read {}", workspace.display()))?;
        // The sources that come with the workspace lie below a folder that each grading makes anew.
        let home = if self.vendor.is_some() {
            PathBuf::new()
        } else {
            self.cargo_home()?
        };
        Ok(format!(
            "{}\n{}\n{sources:016x}",
            self.version,
            home.display()
        ))
    }

    /// Copies the cache into the work folders. Returns false if there is none that fits.
    fn copy_cache(&self, cache: &Path, stamp: &str) -> bool {
        fs::read_to_string(cache.join("stamp")).is_ok_and(|of| of == stamp)
            && workspace::copy_folder(&cache.join("target"), &self.folders.target(), None).is_ok()
    }

    /// Must run before a student's code is compiled.
    fn fill_cache(&self, cache: &Path, stamp: &str) -> io::Result<()> {
        fs::create_dir_all(cache)?;
        // In the same file system, so that the whole build can be moved to its place at once.
        let filled = tempfile::Builder::new().prefix("new-").tempdir_in(cache)?;
        let (new, target) = (filled.path().join("target"), cache.join("target"));
        workspace::copy_folder(&self.folders.target(), &new, None)?;
        // Without a stamp, no grader takes the build.
        fs::write(cache.join("stamp"), "")?;
        if target.exists() {
            fs::remove_dir_all(&target)?;
        }
        fs::rename(&new, &target)?;
        fs::write(cache.join("stamp"), stamp)
    }
}

/// What cargo is told to build the crates that no student wrote.
fn pristine() -> impl Iterator<Item = &'static str> {
    ["build", "--offline", "--lib"]
        .into_iter()
        .chain(PRISTINE.iter().flat_map(|name| ["-p", name]))
}

/// Runs a build in a process group of its own, for so long at most. All its processes together may use so much processor time.
fn run(mut command: Command, time: Duration, processor_time: Option<Duration>) -> Result<Ended> {
    // A confined process cannot make a file too large.
    let outputs = [tempfile::tempfile()?, tempfile::tempfile()?];
    let [out, err] = [outputs[0].try_clone()?, outputs[1].try_clone()?];
    command
        .stdin(Stdio::null())
        .stdout(out)
        .stderr(err)
        .process_group(0);
    let began = Instant::now();
    let progress = io::stderr().is_terminal().then(|| StatusLine::new(false));
    let mut child = command.spawn().context("cannot start cargo")?;
    let group = Pid::from_child(&child);
    let status = loop {
        if let Some(status) = child.try_wait().context("cannot wait for cargo")? {
            break status;
        }
        std::thread::sleep(POLL_INTERVAL);
        if let Some(line) = &progress {
            line.show(|| {
                format!(
                    "  {} s: {}",
                    began.elapsed().as_secs(),
                    last_line(&outputs[1])
                )
            });
        }
        let used = processes::time_of_group(group.as_raw_nonzero().get());
        let is_overspent =
            processor_time.is_some_and(|limit| used.is_some_and(|used| used >= limit));
        if is_overspent || began.elapsed() >= time {
            // Ignore errors: the group may have ended meanwhile.
            let _ = kill_process_group(group, Signal::KILL);
            let _ = child.wait();
            return Ok(if is_overspent {
                Ended::Overspent
            } else {
                Ended::TimeUp(used)
            });
        }
    };
    progress.iter().for_each(StatusLine::clear);
    let [out, err] = outputs.map(|mut output| {
        let mut kept = Vec::new();
        // Ignore errors: what was read counts.
        let _ = output
            .rewind()
            .and_then(|()| output.take(KEPT).read_to_end(&mut kept));
        String::from_utf8_lossy(&kept).into_owned()
    });
    Ok(if status.success() {
        Ended::Well(out)
    } else {
        Ended::Badly(out, format!("{err}({status})"))
    })
}

/// The last whole line that somebody has written to a file so far. Empty: there is none.
fn last_line(file: &File) -> String {
    let mut end = [0; 300];
    let length = file.metadata().map_or(0, |data| data.len());
    let from = length.saturating_sub(end.len() as u64);
    let read = file.read_at(&mut end, from).unwrap_or_default();
    let text = String::from_utf8_lossy(&end[..read]);
    text.rsplit_once('\n')
        .and_then(|(whole, _)| whole.lines().last())
        .unwrap_or_default()
        .trim()
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    #[cfg(target_os = "linux")]
    fn a_build_that_computes_too_long_is_told_from_one_that_waits() {
        let limit = Duration::from_millis(200);
        let mut computes = Command::new("sh");
        computes.args(["-c", "sh -c 'while :; do :; done' & wait"]);
        assert!(matches!(
            run(computes, Duration::from_secs(60), Some(limit)),
            Ok(Ended::Overspent)
        ));
        let mut waits = Command::new("sleep");
        waits.arg("600");
        let ended = run(waits, Duration::from_secs(1), Some(limit));
        assert!(matches!(ended, Ok(Ended::TimeUp(Some(used))) if used < limit));
    }

    #[test]
    fn the_last_line_that_is_whole_is_shown() {
        let mut file = tempfile::tempfile().unwrap();
        assert_eq!(last_line(&file), "");
        write!(file, "   Compiling raft\n   Compiling kvraft\n   Comp").unwrap();
        assert_eq!(last_line(&file), "Compiling kvraft");
    }

    #[test]
    fn both_outputs_are_kept_whatever_their_size() {
        let mut command = Command::new("sh");
        command.args([
            "-c",
            "head -c 300000 /dev/zero | tr '\\0' x; echo error >&2; exit 3",
        ]);
        let Ok(Ended::Badly(out, err)) = run(command, Duration::from_secs(20), None) else {
            panic!("it fails")
        };
        assert_eq!(out.len(), 300_000);
        assert!(
            err.starts_with("error\n") && err.contains("exit status: 3"),
            "{err}"
        );
    }
}
