//! `make open`: puts a submission's source files into a new handout, so that staff can debug it.
//!
//! The workspace compiles and runs that code in a sandbox. The code must also pass the grader's
//! checks for forbidden code, except with `--minimal`, because the minimal handout has no rules.
//! Compiling it runs none of it, because a submission has no build script or proc macro.
#![forbid(unsafe_code)]

mod sandbox;

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Parser;
use grade::{RejectionKind, is_hidden_test, replace_control_chars};
use handin::Solution;
use lab::LabPart;
use rules::Violation;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use tempfile::TempDir;

const WORKSPACES_DIR: &str = "opened";

/// The grader's `RUSTC_WRAPPER`, which saves each student crate's macro expansion and dep-info.
const RUSTC_WRAPPER: &str = "tools/grading/grade/src/build/rustc-submission.sh";

/// The script behind `lab::quiet_cargo`. The sandbox cannot read it in the clone.
const QUIET_CARGO_SCRIPT: &str = include_str!("../../../../tools/testing/lab/quiet-cargo");

const COMPILE_ERROR_WARNING: &str =
    "warning: the submission does not compile, so its macros may not have been checked";

const EXCUSED_VIOLATION_WARNING: &str =
    "warning: the submission has at least this code, which the full handout forbids:";

const SAME_RAFT_NOTE: &str = "\
The submission already uses the provided Raft, so no second workspace is needed.
Look for the bug in the service or the clerk, in the workspace without WITH_RAFT=1.";

const PROVIDED_RAFT_WARNING: &str = "\
warning: the service needs something that the provided Raft lacks (see the errors above)
  note: that Raft has only make, start, get_state and kill, and no snapshots
  help: 3A takes no snapshots, so you can delete the code for them in the workspace";

/// Opens a submission in a new workspace. Run this in the root of the repository.
#[derive(Parser)]
struct Cli {
    /// An archive or a folder
    submission: PathBuf,
    /// Replace the student's Raft with the provided one
    #[arg(long)]
    with_raft: bool,
    /// Only --minimal, --full-handout, --hidden, --no-sandbox and the options that choose among a
    /// submission's files have an effect.
    #[command(flatten)]
    grading: grade::Options,
}

impl Cli {
    /// Hidden tests need the full handout's harness, with which the grader also runs them.
    fn opens_minimal_handout(&self) -> bool {
        self.grading.is_minimal() && self.grading.hidden_tests().is_none()
    }
}

fn main() -> ExitCode {
    if let Err(error) = open(&Cli::parse()) {
        print_untrusted(&format!("make open: {error:#}"));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn open(cli: &Cli) -> Result<()> {
    let part = cli.grading.part;
    ensure!(
        !cli.with_raft || part == LabPart::Lab3A,
        "WITH_RAFT=1 works only for 3A, because the other parts test the student's own Raft."
    );
    cli.grading.validate_minimal()?;
    if let Some(hidden) = cli.grading.hidden_tests() {
        hidden.validate(part, Path::new("."))?;
    }
    let uses_sandbox = !cli.grading.no_sandbox;
    let launcher = uses_sandbox.then(sandbox::build_launcher).transpose()?;
    let mut solution = read_solution(cli)?;
    report_violations(cli, solution.violations())?;

    let provide_raft = || run(&mut Command::new("course/starter/provided-raft"));
    let provided_raft = cli.with_raft.then(provide_raft).transpose()?;
    let is_own_raft = |text: &String| rules::is_same_code(text, &solution.files[0].1);
    if provided_raft.as_ref().is_some_and(is_own_raft) {
        println!("{SAME_RAFT_NOTE}");
        return Ok(());
    }

    let mut workspace = create_workspace(cli)?;
    if let Some(launcher) = launcher {
        sandbox::install(&launcher, workspace.path())?;
    }
    let own_errors = build(cli, &solution, workspace.path())?;
    let mut errors = own_errors.clone();
    if let Some(provided_raft) = provided_raft {
        let (file, text) = &mut solution.files[0];
        *text = provided_raft;
        grade::force_remove_dir(&workspace.path().join(file.path).with_extension(""));
        errors = build(cli, &solution, workspace.path())?;
    }
    if errors.is_none() {
        add_hidden_tests(cli, workspace.path())?;
    }
    workspace.disable_cleanup(true);
    let name = workspace.path().file_name().unwrap_or_default();
    let folder = format!("{WORKSPACES_DIR}/{}", name.display());
    if let Some(errors) = errors {
        print_untrusted(&errors);
        if own_errors.is_some() {
            eprintln!("{COMPILE_ERROR_WARNING}");
            println!("Fix the errors in {folder}, but do not run it there. Open it again with:");
            let settings = format_make_settings(cli);
            println!("  make open HANDIN={folder} LAB={part}{settings}");
            return Ok(());
        }
        eprintln!("{PROVIDED_RAFT_WARNING}");
    }

    println!("Opened the submission. To test it, run:\n  cd {folder}");
    if !uses_sandbox && lab::build_dir(workspace.path()) != workspace.path().join("target") {
        println!("  unset CARGO_TARGET_DIR CARGO_BUILD_TARGET_DIR");
    }
    match part {
        _ if cli.grading.hidden_tests().is_some() => {
            for (test, _) in cli.grading.selected_tests()? {
                if is_hidden_test(test) {
                    println!("  cargo test -p {} {}", part.lab().package(), test.function);
                }
            }
        }
        _ if !cli.opens_minimal_handout() => println!("  make next LAB={part}"),
        LabPart::Lab3 => println!("  make lab3a lab3b"),
        _ => println!("  make lab{}", part.as_str().to_lowercase()),
    }
    Ok(())
}

/// Returns the settings that `make open` needs to open another submission in the same way.
fn format_make_settings(cli: &Cli) -> String {
    let mut settings = String::new();
    if cli.grading.is_minimal() {
        settings += " MINIMAL=1";
    } else if cli.grading.is_full_handout() {
        settings += " MINIMAL=0";
    }
    if cli.grading.no_sandbox {
        settings += " NO_SANDBOX=1";
    }
    if let Some(hidden) = cli.grading.hidden_tests() {
        let folder = hidden.folder.to_string_lossy().replace('\'', r"'\''");
        settings += &format!(" HIDDEN='{folder}'");
    }
    settings
}

/// Finds the student's files as the grader does.
fn read_solution(cli: &Cli) -> Result<Solution> {
    let paths = [cli.submission.clone()];
    let lab = cli.grading.part.lab();
    let found = cli.grading.workspace_rule().read_submission(&paths, lab)?;
    let found = found.map_err(|rejection| {
        let help = match rejection.kind {
            RejectionKind::EarlierLab => "\n  help: to open it as Lab 2, add LAB=2",
            RejectionKind::SeveralWorkspaces(_) => "\n  help: choose one with FOLDER=NAME",
            _ => "",
        };
        anyhow!("{}{help}", rejection.message)
    })?;
    for remark in &found.submission.remarks {
        print_untrusted(&format!("note: {remark}"));
    }
    Ok(found.submission.solution)
}

/// Fails if there are any `violations`, or with `--minimal` only warns about them.
fn report_violations(cli: &Cli, violations: impl IntoIterator<Item = Violation>) -> Result<()> {
    let list = String::from_iter(violations.into_iter().map(|one| format!("\n  {one}")));
    if list.is_empty() {
        return Ok(());
    }
    ensure!(
        cli.grading.is_minimal(),
        "the submission breaks the rules{list}\n  \
         help: if the student had the minimal handout, add MINIMAL=1"
    );
    print_untrusted(&format!("{EXCUSED_VIOLATION_WARNING}{list}"));
    Ok(())
}

/// Unpacks a built handout into a folder that is named after the submission, and that did not
/// exist before. The folder is deleted when the result is dropped.
fn create_workspace(cli: &Cli) -> Result<TempDir> {
    let path = cli.submission.canonicalize()?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let stem = stem.replace(|c: char| !c.is_alphanumeric() && c != '-', "_");
    let suffix = if cli.with_raft { "-with-raft" } else { "" };
    let mut name = format!("{stem}{suffix}");
    let mut count = 1;
    while Path::new(WORKSPACES_DIR).join(&name).exists() {
        count += 1;
        name = format!("{stem}{suffix}-{count}");
    }
    fs::create_dir_all(WORKSPACES_DIR)?;
    let workspace = tempfile::Builder::new()
        .prefix(&name)
        .rand_bytes(0)
        .tempdir_in(WORKSPACES_DIR)?;

    let handout = workspace.path().join("lab3.tar");
    let mut pack = Command::new("course/starter/pack");
    let mut unpack = Command::new("course/starter/unpack-built");
    unpack.args([&handout, workspace.path()]);
    if cli.opens_minimal_handout() {
        pack.arg("--minimal");
    } else {
        pack.arg("--full-handout");
        unpack.args(["lab", "next", "handin", "play"]);
    }
    run(pack.arg(&handout))?;
    run(&mut unpack)?;
    fs::remove_file(handout)?;
    Ok(workspace)
}

/// Writes `solution` into `workspace`, and builds its tests as the printed command does. Returns
/// the compiler's errors, if any. Reports any forbidden code that the build reveals.
fn build(cli: &Cli, solution: &Solution, workspace: &Path) -> Result<Option<String>> {
    solution.write_to(workspace)?;
    let evidence = tempfile::tempdir_in(workspace.join("target"))?;
    let wrapper = evidence.path().join("rustc-wrapper");
    fs::copy(RUSTC_WRAPPER, &wrapper)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?;
    let variables = [
        format!("RUSTC_WRAPPER={}", wrapper.display()),
        format!("GRADE_EVIDENCE_DIR={}", evidence.path().display()),
    ];
    let output = build_command(cli, workspace, &variables)
        .output()
        .context("cannot start cargo")?;

    let is_built = output.status.success();
    // Any violation in the source has been reported, and the expansion would only repeat it.
    let is_reported = solution.violations().next().is_some();
    for file in solution.lab.files() {
        let package = file.path.split('/').next().unwrap_or_default();
        let read =
            |extension| fs::read_to_string(evidence.path().join(package).with_extension(extension));
        let in_reads = read("d").map(|text| rules::check_dep_info(package, &text));
        let in_macros = read("rs").map(|text| rules::check_expanded(file.name, &text));
        match (in_reads, in_macros) {
            _ if is_reported => {}
            (Ok(read), Ok(Ok(expanded))) => report_violations(cli, read.or(expanded))?,
            _ if is_built => bail!(
                "cannot check the macros in {} for forbidden code",
                file.name
            ),
            _ => {}
        }
    }
    Ok((!is_built).then(|| String::from_utf8_lossy(&output.stdout).into_owned()))
}

/// Returns a command that builds the tests. Each of the `variables` has the form `NAME=VALUE`.
fn build_command(cli: &Cli, workspace: &Path, variables: &[String]) -> Command {
    let mut command = Command::new("env");
    if !cli.grading.no_sandbox {
        command.args([sandbox::RUN_SCRIPT, "env"]);
    }
    command
        .args(["CARGO_TARGET_DIR=target", "CARGO_BUILD_BUILD_DIR=target"])
        .args(variables)
        .args(["sh", "-c", QUIET_CARGO_SCRIPT, "quiet-cargo"])
        .args(["--messages-to-stdout", "build", "--test=test_test"])
        .args((!cli.opens_minimal_handout()).then_some("--config=.config/quick.toml"))
        .args(["--package", cli.grading.part.lab().package()])
        .current_dir(workspace)
        .stderr(Stdio::inherit());
    command
}

/// Adds any hidden tests to the lab's. Like the grader, this leaves out a file for another part
/// if it does not compile.
fn add_hidden_tests(cli: &Cli, workspace: &Path) -> Result<()> {
    let Some(hidden) = cli.grading.hidden_tests() else {
        return Ok(());
    };
    let part = cli.grading.part;
    let hidden_dir = hidden.install(part, "test_test", workspace)?;
    loop {
        let output = build_command(cli, workspace, &[]).output()?;
        if output.status.success() {
            return Ok(());
        }
        let errors = String::from_utf8_lossy(&output.stdout);
        ensure!(
            hidden.leave_out_rejected_file(part, &hidden_dir, &errors)?,
            "the hidden tests do not compile with this submission:\n{errors}"
        );
    }
}

/// Runs a program, such as one of the course's scripts, and returns its standard output.
fn run(script: &mut Command) -> Result<String> {
    let name = script.get_program().display().to_string();
    let output = script.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start {name}"))?;
    ensure!(output.status.success(), "{name} failed (see above)");
    Ok(String::from_utf8(output.stdout)?)
}

/// Prints text that may quote the submission to standard error.
fn print_untrusted(text: &str) {
    for line in text.lines() {
        eprintln!("{}", replace_control_chars(line));
    }
}
