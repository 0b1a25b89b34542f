//! `make handin`: packs the files that a student writes, if they keep the rules for hand-ins and compile.
//!
//!     handin LAB          2, 2A, 2B, 2C, 3, 3A or 3B; empty: 3
//!     handin --check      packs nothing, and says which rules the four files break
//!     handin --fold FILE  prints one of the four files as it is packed
//!
//! Runs in the workspace. Says so if the solution has more threads than `PROCESSES` (100), which a grader may allow.
#![forbid(unsafe_code)]

mod threads;

use anyhow::{Result, bail, ensure};
use handin::{Solution, given, modules, ustar};
use lab::{Lab, Part};
use std::fs;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::SystemTime;

/// Where the files are compiled if others in the workspace are not as they were given.
const COPY: &str = "target/handin";

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let (word, file) = (arguments.next().unwrap_or_default(), arguments.next());
    let (done, what) = match (&*word, file) {
        ("--check", _) => (read(Lab::Three).map(drop), ""),
        ("--fold", Some(file)) => (
            modules::fold(Path::new(""), &file).map(|text| print!("{text}")),
            "",
        ),
        _ => (pack(&word), "; nothing was packed"),
    };
    if let Err(why) = done {
        eprintln!("handin: {why:#}{what}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn pack(word: &str) -> Result<()> {
    let part = Part::chosen(word)?.unwrap_or(Part::Lab3);
    let solution = read(part.lab())?;
    compile(&solution)?;

    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)?
        .as_secs();
    let mut archive = ustar::Archive::begin();
    for (file, text) in &solution.files {
        archive.file(Path::new(file.name), text.as_bytes(), now)?;
    }
    let name = part.handin();
    handin::write(Path::new(&name), archive.finish()?)?;

    println!("{name} holds");
    for (file, text) in &solution.files {
        println!("  {:<10} {:>7} bytes", file.name, text.len());
    }
    threads::warn(part);
    let graded = if word.is_empty() {
        String::new()
    } else {
        format!(" LAB={part}")
    };
    println!("List what is in it:                    tar tvf {name}");
    println!("See the score before you upload it:    make grade{graded} HANDIN={name}");
    Ok(())
}

/// The solution in this workspace, if it breaks no rule.
fn read(lab: Lab) -> Result<Solution> {
    let mut solution = Solution {
        lab,
        files: Vec::new(),
    };
    for file in lab.files() {
        let path = Path::new(file.path);
        ensure!(path.exists(), "{} is missing", file.path);
        ensure!(
            path.metadata()
                .is_ok_and(|file| file.is_file() && file.len() > 0)
                && fs::File::open(path).is_ok(),
            "{} is empty, or is not a readable file",
            file.path
        );
        solution
            .files
            .push((file, modules::fold(Path::new(""), file.path)?));
    }
    let broken = solution
        .violations()
        .inspect(|violation| eprintln!("rules: {violation}"))
        .count();
    ensure!(broken == 0, "a file breaks a rule for hand-ins (see above)");
    Ok(solution)
}

/// Compiles what is packed, with the files that the grader has.
fn compile(solution: &Solution) -> Result<()> {
    let changed = given::changed(Path::new(""))?;
    let build = |command: &str| {
        let mut cargo = cargo();
        cargo.args([command, "--tests", "--package=raft"]);
        // In a terminal, cargo shows how far it is.
        cargo.args((!std::io::stderr().is_terminal()).then_some("--quiet"));
        cargo.args((solution.lab == Lab::Three).then_some("--package=kvraft"));
        cargo
    };
    if changed.is_empty() {
        println!("Compiling the workspace with your files ...");
        let is_built = build("build").status()?.success();
        ensure!(
            is_built,
            "the workspace does not compile with your files (see above)"
        );
        return Ok(());
    }
    println!(
        "The grader has these files as you were given them, without your changes: {}",
        changed.join(", ")
    );
    println!("Compiling your files with them ...");
    let copy = copy(solution)?;
    let mut check = build("check");
    check
        .current_dir(&copy)
        .env("CARGO_TARGET_DIR", copy.with_file_name("target"));
    if !check.status()?.success() {
        let is_root = |path: &String| path.ends_with("/src/lib.rs");
        let advice = match changed.iter().find(|path| is_root(path)) {
            Some(root) => format!(
                ". If you have added a module to {root}: declare it in a file that you hand in, `mod election;` in raft.rs, with \
                 the file raft/src/raft/election.rs"
            ),
            None => String::new(),
        };
        bail!("your files do not compile with the files that the grader has (see above){advice}");
    }
    Ok(())
}

/// Makes a workspace of the given files and those of the hand-in.
fn copy(solution: &Solution) -> Result<PathBuf> {
    let home = std::env::current_dir()?.join(COPY);
    let copy = home.join("lab");
    if copy.exists() {
        fs::remove_dir_all(&copy)?;
    }
    given::unpack(Path::new(""), &copy)?;
    solution.lay(&copy)?;
    Ok(copy)
}

/// The cargo that has started this program.
fn cargo() -> Command {
    Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}
