//! Makes the scratch copy of the workspace, and applies solutions to it.
//!
//! The copy is built in the workspace's own `target` folder, where the unchanged crates are already
//! compiled. Cargo identifies a package by its path relative to the workspace, so it cannot tell
//! the copy's raft and kvraft from the originals. It only compares modification times.

use crate::case::{Base, Solution};
use crate::context::{Context, Repository};
use crate::output::Output;
use anyhow::{Result, ensure};
use serde_json::Value;
use std::env;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use walkdir::WalkDir;
use xshell::{Cmd, Shell, cmd};

/// Every copy has the same path, so that build artifacts do not pile up.
const COPY_PATH: &str = "target/scratch/copy";
const STUDENT_FILES_LIST: &str = "tools/grading/handin/files";

/// Makes a fresh copy of the workspace, applies the solution, and changes into the copy.
pub fn enter_copy(context: &Context<'_>, solution: &Solution) -> Result<()> {
    let target = create_copy(context, solution)?;
    context.shell.set_var("CARGO_TARGET_DIR", target);
    Ok(())
}

pub fn enter_copy_of(context: &Context<'_>, name: &str) -> Result<()> {
    enter_copy(context, context.repository.solution(name)?)
}

/// Like [`enter_copy`], but the copy is a git repository, and cargo needs no variable in it.
pub fn enter_clone(context: &Context<'_>, solution: &Solution) -> Result<()> {
    create_copy(context, solution)?;
    context.run(cmd!(context.shell, "git init --quiet"))?;
    context.run(cmd!(context.shell, "git add --all"))?;
    Ok(())
}

/// Returns the build folder, to which the copy's `target` links.
fn create_copy(context: &Context<'_>, solution: &Solution) -> Result<PathBuf> {
    let shell = &context.shell;
    let copy = context.root.join(COPY_PATH);
    shell.change_dir(context.root);
    shell.remove_path(&copy)?;
    shell.change_dir(shell.create_dir(&copy)?);
    let target = if solution.base == Base::Starter {
        unpack_handout(context)?;
        prepare_handout_build_folder(context)?
    } else {
        copy_tracked_files(context, &copy)?;
        context.root.join("target")
    };
    symlink(shell.create_dir(&target)?, copy.join("target"))?;
    apply_solution(context.repository, shell, solution)?;
    if solution.feature() == "mutants" {
        disable_own_assertions(shell)?;
    }
    touch_lab_sources(&copy)?;
    Ok(target)
}

/// Returns the handout's own build folder, which starts with the crates that are already built.
fn prepare_handout_build_folder(context: &Context<'_>) -> Result<PathBuf> {
    let folder = context.root.join("target/starter");
    let built = context.root.join("target/debug");
    if !folder.exists() && built.exists() {
        // An interrupted run must not leave an incomplete copy behind.
        let staging = context.shell.create_dir(context.scratch.join("starter"))?;
        context.run(cmd!(context.shell, "cp -a {built} {staging}"))?;
        fs::rename(staging, &folder)?;
    }
    Ok(folder)
}

/// Removes the copy if there is one, and keeps cargo from reusing its build in the real workspace.
pub fn remove_copy(root: &Path) -> Result<()> {
    let copy = root.join(COPY_PATH);
    if copy.exists() {
        touch_lab_sources(root)?;
        fs::remove_dir_all(copy)?;
    }
    Ok(())
}

/// Makes cargo rebuild raft and kvraft, and their tests, in this workspace.
pub fn touch_lab_sources(workspace: &Path) -> Result<()> {
    for package in ["raft", "kvraft"] {
        for path in list_files(&workspace.join(package))? {
            let is_source = path.extension().is_some_and(|extension| extension == "rs");
            if is_source && !path.ends_with("build.rs") {
                File::open(path)?.set_modified(SystemTime::now())?;
            }
        }
    }
    Ok(())
}

/// Lists the regular files under a folder, in sorted order, without following links.
pub fn list_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in WalkDir::new(folder).sort_by_file_name() {
        let entry = entry?;
        if entry.file_type().is_file() {
            files.push(entry.into_path());
        }
    }
    Ok(files)
}

/// Returns the paths that git tracks in the real workspace and that match one of the pathspecs.
pub fn tracked_files(context: &Context<'_>, pathspecs: &[&str]) -> Result<Vec<String>> {
    let root = context.root;
    let command = cmd!(context.shell, "git -C {root} ls-files -z -- {pathspecs...}");
    let list = context.read(command)?;
    Ok(list.split_terminator('\0').map(String::from).collect())
}

/// Returns cargo's metadata for each package of the workspace in the current folder.
pub fn workspace_packages(context: &Context<'_>) -> Result<Vec<Value>> {
    let command = cmd!(context.shell, "cargo metadata --no-deps --format-version 1");
    let mut metadata: Value = serde_json::from_str(&context.read(command)?)?;
    Ok(serde_json::from_value(metadata["packages"].take())?)
}

/// Copies the files that git tracks, with their modification times.
pub fn copy_tracked_files(context: &Context<'_>, folder: &Path) -> Result<()> {
    for path in tracked_files(context, &[])? {
        let original = context.root.join(&path);
        let copy = folder.join(&path);
        context.shell.create_dir(copy.parent().unwrap_or(folder))?;
        context.shell.copy_file(&original, &copy)?;
        copy_modification_time(&original, &copy)?;
    }
    Ok(())
}

fn copy_modification_time(original: &Path, copy: &Path) -> Result<()> {
    Ok(File::open(copy)?.set_modified(fs::metadata(original)?.modified()?)?)
}

/// Builds the handout as `lab3.tar` in the scratch folder, and unpacks it into the current folder.
fn unpack_handout(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    let pack = context.root.join("course/starter/pack");
    let archive = context.scratch.join("lab3.tar");
    context.run(cmd!(shell, "{pack} {archive}"))?;
    context.run(cmd!(shell, "tar -xmf {archive} --strip-components=1"))?;
    // Unchanged files keep the original's modification time, so that cargo does not rebuild them.
    let handout = shell.current_dir();
    for copy in list_files(&handout)? {
        let original = context.root.join(copy.strip_prefix(&handout)?);
        if fs::read(&original).ok() == Some(fs::read(&copy)?) {
            copy_modification_time(&original, &copy)?;
        }
    }
    Ok(())
}

/// Packs the minimal handout with these further options, and changes into an unpacked copy.
pub fn enter_minimal_handout(context: &Context<'_>, options: &[&str]) -> Result<()> {
    let shell = &context.shell;
    let pack = context.root.join("course/starter/pack");
    shell.change_dir(&context.scratch);
    shell.remove_path("lab3")?;
    context.run(cmd!(shell, "{pack} --minimal {options...} lab3.tar"))?;
    context.run(cmd!(shell, "tar -xf lab3.tar"))?;
    shell.change_dir("lab3");
    Ok(())
}

/// Returns the paths of the files that a student submits for a lab or a part.
pub fn student_files(context: &Context<'_>, part: &str) -> Result<Vec<String>> {
    let list = fs::read_to_string(context.root.join(STUDENT_FILES_LIST))?;
    let is_submitted = |path: &&str| !part.starts_with('2') || path.starts_with("raft/");
    Ok(list
        .lines()
        .filter(is_submitted)
        .map(String::from)
        .collect())
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Replaces the solution in the current folder with the starter code.
pub fn install_starter_code(context: &Context<'_>) -> Result<()> {
    for path in student_files(context, "3")? {
        // The modules of a solution file are in a folder with the same name.
        context.shell.remove_path(path.trim_end_matches(".rs"))?;
        let starter = context.root.join("course/starter").join(file_name(&path));
        context.shell.write_file(&path, fs::read(starter)?)?;
    }
    Ok(())
}

/// The tests must catch a bug without the reference solution's own assertions, because a student's
/// solution does not have them.
pub fn disable_own_assertions(shell: &Shell) -> Result<()> {
    let mut config = String::new();
    for package in ["raft", "kvraft"] {
        config += &format!("[profile.dev.package.{package}]\ndebug-assertions = false\n");
    }
    Ok(shell.write_file(".cargo/config.toml", config)?)
}

/// Implements `course/maintainers/survey change`.
pub fn apply_in_current_folder(repository: &Repository, name: &str) -> Result<()> {
    let solution = repository.solution(name)?;
    let shell = Shell::new()?;
    // A solution replaces whole files, so it would overwrite any edits.
    let command = cmd!(
        shell,
        "git diff --name-only --relative -- raft/src kvraft/src"
    );
    ensure!(
        command.ignore_status().ignore_stderr().read()?.is_empty(),
        "raft/src or kvraft/src has unstaged changes. Commit, stash or discard them first."
    );
    apply_solution(repository, &shell, solution)
}

/// Applies a solution to the workspace in the shell's current folder.
pub fn apply_solution(repository: &Repository, shell: &Shell, solution: &Solution) -> Result<()> {
    apply_sources(repository, shell, solution)?;
    run_commands(repository, shell, solution)
}

/// Applies the solution's base, its own files, its diff and its edits.
pub fn apply_sources(repository: &Repository, shell: &Shell, solution: &Solution) -> Result<()> {
    if let Base::Solution(base) = &solution.base {
        apply_solution(repository, shell, repository.solution(base)?)?;
    }
    let folder = solution.path.with_extension("");
    if folder.is_dir() {
        for path in list_files(&folder)? {
            shell.write_file(path.strip_prefix(&folder)?, fs::read(&path)?)?;
        }
    }
    apply_diff(shell, solution)?;
    solution.edits.iter().try_for_each(|edit| edit.apply(shell))
}

/// Applies only the solution's own diff.
pub fn apply_diff(shell: &Shell, solution: &Solution) -> Result<()> {
    if solution.diff.is_empty() {
        return Ok(());
    }
    let folder = shell.current_dir();
    // The ceiling stops git from treating this folder as part of an enclosing repository.
    let command = cmd!(shell, "git apply")
        .env("GIT_CEILING_DIRECTORIES", folder.join(".."))
        .stdin(&solution.diff);
    run_briefly(command, &format!("{} does not apply", solution.name))
}

/// Runs the solution's `Do` commands, in which `$course` is the path of `course/`.
pub fn run_commands(repository: &Repository, shell: &Shell, solution: &Solution) -> Result<()> {
    for line in &solution.commands {
        let command = cmd!(shell, "bash -eo pipefail -c {line}");
        let command = command.env("course", repository.root.join("course"));
        run_briefly(command, &format!("this command failed: {line}"))?;
    }
    Ok(())
}

/// Runs a short command that must succeed. Unlike [`Context::run`], it needs no scratch folder.
fn run_briefly(command: Cmd<'_>, error_message: &str) -> Result<()> {
    let output = command.quiet().ignore_status().output()?;
    let errors = Output::from_text(String::from_utf8_lossy(&output.stderr));
    errors.ensure(output.status.success(), error_message)
}

/// Ends the check as not run, unless this machine can build an autograder's image.
pub fn require_image_builder(context: &Context<'_>) -> Result<()> {
    if context.settings.uses_real_docker {
        context.require("docker info")
    } else {
        context.require("unshare --mount true && command -v mmdebstrap")
    }
}

/// Puts the stand-in for Docker on the `PATH`, unless the settings ask for Docker itself.
pub fn use_mock_docker(context: &Context<'_>) -> Result<()> {
    if context.settings.uses_real_docker {
        return Ok(());
    }
    let mut folders = vec![context.root.join("course/tools/autolab/mock/bin")];
    let path = context.shell.var_os("PATH").unwrap_or_default();
    folders.extend(env::split_paths(&path));
    context.shell.set_var("PATH", env::join_paths(folders)?);
    let images = context.root.join("target/mock-docker/images");
    context.on_exit(move || Ok(Shell::new()?.remove_path(images)?));
    Ok(())
}
