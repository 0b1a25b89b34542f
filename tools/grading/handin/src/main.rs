//! `make handin`: packs a student's files into a submission, provided that they contain no
//! forbidden code and compile.
//!
//! ```text
//! handin LAB           packs 2, 2A, 2B, 2C, 2D, 3, 3A or 3B; an empty LAB means 3
//! handin --anyway LAB  packs that lab's files without checking the rules or compiling them
//! handin --check LAB   lists the forbidden code in that lab's files, and packs nothing
//! handin --status LAB  names the archive, and warns if the code has changed since it was packed
//! handin --fold FILE   prints one student file as it would be packed, with its modules inlined
//! ```
//!
//! The workspace is the current directory. After packing, the program warns if a file still has
//! the starter code, or if the solution uses more threads than the `PROCESSES` variable allows (100
//! by default).
#![forbid(unsafe_code)]

mod thread_warning;

use anyhow::{Context, Result, bail, ensure};
use handin::inline_modules::read_with_inlined_modules;
use handin::tar_writer::TarWriter;
use handin::{Solution, handout, provided_raft, write_atomically};
use lab::{Lab, LabPart, StudentFile};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::SystemTime;

/// The directory for work that later runs can reuse, inside the build folder. It has the last count
/// of threads, and a clean copy of the handout. If the student has modified any handout file that
/// is not submitted, the student's files are compiled in this copy.
const CACHE_DIR: &str = "handin";

/// The path of the workspace root, which is the current directory. It is empty so that the paths in
/// messages stay relative.
///
/// `lab::workspace_root` would be wrong here, because scripts run one workspace's `handin` on the
/// files of another.
const WORKSPACE_ROOT: &str = "";

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let first = arguments.next().unwrap_or_default();
    let result = match (first.as_str(), arguments.next()) {
        ("--check", lab_variable) => check_workspace(&lab_variable.unwrap_or_default()),
        ("--anyway", lab_variable) => pack_unchecked(&lab_variable.unwrap_or_default()),
        ("--status", Some(lab_variable)) => print_archive_status(&lab_variable),
        ("--fold", Some(file)) => print_packed_file(&file),
        (lab_variable, _) => pack_submission(lab_variable).map_err(|error| {
            let warning = describe_outdated_archive(lab_variable).unwrap_or_default();
            anyhow::anyhow!("{error:#}; nothing was packed{warning}")
        }),
    };
    if let Err(error) = result {
        eprintln!("handin: {error:#}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn check_workspace(lab_variable: &str) -> Result<()> {
    let part = LabPart::from_lab_variable(lab_variable)?.unwrap_or(LabPart::Lab3);
    check_rules(&read_solution(part.lab())?)
}

fn print_archive_status(lab_variable: &str) -> Result<()> {
    let part = LabPart::from_lab_variable(lab_variable)?.unwrap_or(LabPart::Lab3);
    let name = part.submission_file_name();
    println!("Grading {name}");
    if !has_current_code(&name, part.lab()).unwrap_or(false) {
        println!("warning: your code has changed since {name} was packed");
        println!("To pack it again, run: make handin LAB={part}");
    }
    Ok(())
}

/// Returns a further line for an error, if an earlier run left an archive with other code.
fn describe_outdated_archive(lab_variable: &str) -> Option<String> {
    let part = LabPart::from_lab_variable(lab_variable).ok()?;
    let part = part.unwrap_or(LabPart::Lab3);
    let name = part.submission_file_name();
    let is_current = has_current_code(&name, part.lab()).unwrap_or(false);
    (Path::new(&name).exists() && !is_current)
        .then(|| format!("\nwarning: {name} is from an earlier run, and lacks your latest changes"))
}

/// Returns whether `archive` has each of the lab's files as it would be packed now.
fn has_current_code(archive: &str, lab: Lab) -> Result<bool> {
    let mut packed = Vec::new();
    for entry in tar::Archive::new(fs::File::open(archive)?).entries()? {
        packed.push(std::io::read_to_string(entry?)?);
    }
    for file in lab.files() {
        let text = read_with_inlined_modules(Path::new(WORKSPACE_ROOT), file.path)?;
        if !packed.contains(&text) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn print_packed_file(path: &str) -> Result<()> {
    let text = read_with_inlined_modules(Path::new(WORKSPACE_ROOT), path)?;
    print!("{text}");
    Ok(())
}

fn pack_submission(lab_variable: &str) -> Result<()> {
    let selected_part = LabPart::from_lab_variable(lab_variable)?;
    let part = selected_part.unwrap_or(LabPart::Lab3);
    let solution = read_solution(part.lab())?;
    if let Err(error) = check_rules(&solution).and_then(|()| check_compiles(&solution)) {
        eprintln!("If you are out of time, your course may give partial credit for this code.");
        eprintln!("To pack it anyway, run: cargo run -q -p handin -- --anyway {part}");
        return Err(error);
    }
    let mut starter_files = handout::starter_files(Path::new(WORKSPACE_ROOT), &solution)?;
    let has_provided_raft = provided_raft::is_used_by(&solution);
    if has_provided_raft {
        // Part 3A needs no changes to that Raft.
        starter_files.retain(|file| !Lab::Two.files().contains(file));
    }

    let name = write_archive(&solution, part)?;
    warn_about_starter_code(&starter_files);
    if has_provided_raft && provided_raft::solves(part) {
        println!("warning: {}", provided_raft::NO_POINTS_MESSAGE);
    }
    if !has_provided_raft && part.lab() == Lab::Three {
        suggest_lab2_if_only_raft_is_written(&starter_files);
    }
    thread_warning::warn_if_many_threads(&std::env::current_dir()?, &cache_dir()?, part);
    let lab_argument = match selected_part {
        Some(part) => format!(" LAB={part}"),
        None => String::new(),
    };
    println!("To list its contents:                  tar tvf {name}");
    if lab::HAS_MAKE {
        println!("To see your score before you upload:   make grade{lab_argument}");
    }
    Ok(())
}

fn pack_unchecked(lab_variable: &str) -> Result<()> {
    let part = LabPart::from_lab_variable(lab_variable)?.unwrap_or(LabPart::Lab3);
    write_archive(&read_solution(part.lab())?, part)?;
    println!("warning: this code was not checked");
    println!("The grader runs no test on code that does not compile or that breaks a rule.");
    Ok(())
}

/// Writes the archive for `part`, lists its files, and returns its name.
fn write_archive(solution: &Solution, part: LabPart) -> Result<String> {
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)?
        .as_secs();
    let mut archive = TarWriter::new();
    for (file, text) in &solution.files {
        archive.add_file(Path::new(file.name), text.as_bytes(), now)?;
    }
    let name = part.submission_file_name();
    write_atomically(Path::new(&name), archive.finish()?)?;

    println!("Packed {name}:");
    for (file, text) in &solution.files {
        println!("  {:<10} {:>7} bytes", file.name, text.len());
    }
    Ok(name)
}

/// Warns about the packed files that still have the starter code, if there are any.
fn warn_about_starter_code(starter_files: &[&StudentFile]) {
    if starter_files.is_empty() {
        return;
    }
    for file in starter_files {
        println!("warning: {} is still the starter code", file.path);
    }
    println!("Check that you saved your work, and that it is in this folder.");
}

/// Prints the command that packs Lab 2, if every file of Lab 3's service is still the starter code.
fn suggest_lab2_if_only_raft_is_written(starter_files: &[&StudentFile]) {
    let lab3_only_files = &Lab::Three.files()[Lab::Two.files().len()..];
    if lab3_only_files
        .iter()
        .all(|file| starter_files.contains(&file))
    {
        let command = if lab::HAS_MAKE {
            Lab::Two.pack_command()
        } else {
            "cargo run -p handin 2"
        };
        println!("If you meant to submit Lab 2, run: {command}");
    }
}

/// Reads the student's files from the workspace.
fn read_solution(lab: Lab) -> Result<Solution> {
    let mut files = Vec::new();
    for file in lab.files() {
        let path = Path::new(file.path);
        ensure!(path.exists(), "{} is missing", file.path);
        ensure!(
            is_readable_nonempty_file(path),
            "{} is empty, or is not a readable file",
            file.path
        );
        let text = read_with_inlined_modules(Path::new(WORKSPACE_ROOT), file.path)?;
        files.push((file, text));
    }
    Ok(Solution { lab, files })
}

/// If the solution contains forbidden code, prints each violation and fails.
fn check_rules(solution: &Solution) -> Result<()> {
    let violations: Vec<_> = solution.violations().collect();
    for violation in &violations {
        eprintln!("rules: {violation}");
    }
    ensure!(
        violations.is_empty(),
        "your files contain forbidden code (see above)"
    );
    Ok(())
}

fn is_readable_nonempty_file(path: &Path) -> bool {
    let is_nonempty_file = path
        .metadata()
        .is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0);
    is_nonempty_file && fs::File::open(path).is_ok()
}

/// Fails unless the solution compiles together with the unmodified handout, as it must in the
/// grader.
fn check_compiles(solution: &Solution) -> Result<()> {
    let modified = handout::modified_files(Path::new(WORKSPACE_ROOT))?;
    if !modified.is_empty() {
        return check_compiles_in_pristine_copy(solution, &modified);
    }
    println!("Compiling the workspace with your files ...");
    ensure!(
        compile(&mut compile_command("build", solution.lab)?)?,
        "the workspace does not compile with your files (see above)"
    );
    Ok(())
}

/// Compiles the solution in a clean copy of the handout, because the student has changed the
/// handout files listed in `modified`.
fn check_compiles_in_pristine_copy(solution: &Solution, modified: &[String]) -> Result<()> {
    println!(
        "The grader uses the original versions of these files, without your changes: {}",
        modified.join(", ")
    );
    println!("Compiling your files with the original versions ...");
    let build_dir = cache_dir()?;
    let workspace = build_dir.join("lab");
    handout::update_pristine_copy(Path::new(WORKSPACE_ROOT), solution, &workspace)?;

    let mut check = compile_command("check", solution.lab)?;
    check
        .current_dir(&workspace)
        .env("CARGO_TARGET_DIR", build_dir.join("target"))
        .env("CARGO_BUILD_BUILD_DIR", build_dir.join("target"));
    if compile(&mut check)? {
        return Ok(());
    }
    let advice = match modified.iter().find(|path| path.ends_with("/src/lib.rs")) {
        Some(crate_root) => format!(
            ". If you added a module to {crate_root}, declare it in a file that you submit \
             instead. For example, put `mod election;` in raft.rs and its code in \
             raft/src/raft/election.rs"
        ),
        None => String::new(),
    };
    bail!("your files do not compile with the original handout (see above){advice}");
}

/// Returns the command that runs a cargo `subcommand`, such as `build`, on the lab's tests. The
/// student's own tests are left out, as in the grader.
fn compile_command(subcommand: &str, lab: Lab) -> Result<Command> {
    let mut cargo = quiet_cargo()?;
    cargo.args([subcommand, "--test=test_test", "--package=raft"]);
    if lab == Lab::Three {
        cargo.arg("--package=kvraft");
    }
    Ok(cargo)
}

/// Runs a [`compile_command`], prints its errors and warnings, and returns whether it succeeded.
fn compile(command: &mut Command) -> Result<bool> {
    let output = command.output().context("cannot start cargo")?;
    let messages = [output.stdout, output.stderr].concat();
    eprint!("{}", String::from_utf8_lossy(&messages));
    Ok(output.status.success())
}

fn cache_dir() -> Result<PathBuf> {
    Ok(lab::build_dir(&std::env::current_dir()?).join(CACHE_DIR))
}

fn quiet_cargo() -> Result<Command> {
    Ok(lab::quiet_cargo(
        &std::env::current_dir()?.join(WORKSPACE_ROOT),
    ))
}
