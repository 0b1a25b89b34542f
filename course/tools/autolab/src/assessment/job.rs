//! Builds the two files that a grading job gets in addition to the submission. One is its Makefile.
//! The other is `autograde.tar`, which contains the workspace, the source code of all dependencies,
//! and any hidden tests.

use crate::options::{HIDDEN_TESTS_DIR, Options};
use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;
use grade::{HiddenTests, workspace};
use handin::tar_writer::{FIXED_MTIME, TarWriter};
use serde_json::{Map, Value};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::collections::BTreeSet;
use std::fs;
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The path of the template for the job's Makefile, relative to the workspace.
const MAKEFILE_TEMPLATE_PATH: &str = "course/tools/autolab/autograde-Makefile";

/// The platforms on which a grading job may run.
const JOB_TARGET_TRIPLES: [&str; 2] = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"];

/// Returns the Makefile of a job that runs the grader. `deadline_secs` is the time from the start
/// of the job until the scores must have been printed.
pub fn render_makefile(options: &Options, deadline_secs: u64) -> Result<String> {
    let args = options.job_args();
    let settings = format!("SECONDS = {deadline_secs}\nOPTIONS = {args}");
    fill_template(options, MAKEFILE_TEMPLATE_PATH, &settings)
}

/// Returns the Makefile at `path`, preceded by its own `settings` and those that every job has.
pub fn fill_template(options: &Options, path: &str, settings: &str) -> Result<String> {
    let template = read_workspace_file(options, path)?;
    let submission = options.grading.part.submission_file_name();
    let rust_version = options.rust_version()?;
    Ok(format!(
        "HANDIN = {submission}\n{settings}\nRUST_VERSION = {rust_version}\n\n{template}"
    ))
}

pub fn read_workspace_file(options: &Options, path: &str) -> Result<String> {
    let path = options.grading.workspace.join(path);
    fs::read_to_string(&path)
        .with_context(|| format!("cannot read {} (check --workspace)", path.display()))
}

/// Returns the contents of `autograde.tar`, which holds the workspace without the files that
/// students submit, and the `other_files`. Fails if the hidden tests do not compile.
///
/// The same workspace always produces the same bytes, so a Docker image that was built from one
/// archive remains valid for archives that are generated later.
pub fn build_autograde_tar(
    grading: &grade::Options,
    other_files: &[(&str, Vec<u8>)],
) -> Result<Vec<u8>> {
    let temp_dir = tempfile::Builder::new()
        .prefix("assessment-")
        .tempdir()
        .context("cannot create a temporary directory; set TMPDIR to a writable directory")?;
    install_interrupt_cleanup(temp_dir.path().to_path_buf())?;
    grade::check_hidden_tests_compile(grading, &temp_dir.path().join("check"))?;
    let staging = &temp_dir.path().join("lab");
    workspace::copy(&grading.workspace, staging)?;
    vendor_dependencies(staging)?;
    stub_out_non_linux_dependencies(staging)
        .context("cannot remove the dependencies for other platforms")?;
    pack_as_nested_tar(staging, grading.hidden_tests(), other_files)
        .with_context(|| format!("cannot pack {}", staging.display()))
}

/// Returns a tar archive whose entry `lab.tar.gz` holds the contents of `directory`. The `hidden`
/// tests are separate entries, so changing them does not outdate a Docker image.
///
/// The archives are nested because Autolab requires an uncompressed tar, and the inner archive is
/// compressed because Autolab copies the tar for every submission.
fn pack_as_nested_tar(
    directory: &Path,
    hidden: Option<&HiddenTests>,
    other_files: &[(&str, Vec<u8>)],
) -> Result<Vec<u8>> {
    let mut inner = TarWriter::new();
    inner.add_tree(directory)?;
    let compressed = compress(&inner.finish()?)?;
    let mut outer = TarWriter::new();
    outer.add_file(Path::new("lab.tar.gz"), &compressed, FIXED_MTIME)?;
    for (name, source) in hidden.iter().flat_map(|hidden| hidden.files()) {
        let path = Path::new(HIDDEN_TESTS_DIR).join(name);
        outer.add_file(&path, source.as_bytes(), FIXED_MTIME)?;
    }
    for (path, contents) in other_files {
        outer.add_file(Path::new(path), contents, FIXED_MTIME)?;
    }
    Ok(outer.finish()?)
}

/// Runs gzip, which is several times faster than a crate in this unoptimized program.
fn compress(bytes: &[u8]) -> Result<Vec<u8>> {
    let mut input = tempfile::tempfile()?;
    input.write_all(bytes)?;
    input.rewind()?;
    let output = Command::new("gzip").arg("-n").stdin(input).output();
    let output = output.context("cannot start gzip")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "gzip failed: {errors}");
    Ok(output.stdout)
}

/// Installs a signal handler that deletes `directory` and exits the process on SIGINT or SIGTERM.
fn install_interrupt_cleanup(directory: PathBuf) -> Result<()> {
    let mut signals = Signals::new([SIGINT, SIGTERM]).context("cannot install a signal handler")?;
    std::thread::spawn(move || {
        if let Some(signal) = signals.forever().next() {
            grade::force_remove_dir(&directory);
            std::process::exit(128 + signal)
        }
    });
    Ok(())
}

/// Copies the source code of all dependencies to `vendor/`, and configures cargo to use it.
fn vendor_dependencies(workspace: &Path) -> Result<()> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let status = Command::new(cargo)
        .args(["vendor", "--quiet", "vendor"])
        .current_dir(workspace)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .status()
        .context("cannot start cargo; install Rust with rustup")?;
    ensure!(
        status.success(),
        "cargo vendor failed (see above); it needs network access"
    );
    workspace::use_vendored_sources(workspace, Path::new("vendor"))
}

/// Replaces each vendored crate that Linux builds do not use with a stub. These crates make up most
/// of the size, and cargo needs only their manifests.
fn stub_out_non_linux_dependencies(workspace: &Path) -> Result<()> {
    let needed = linux_dependency_dirs(workspace)?;
    for entry in fs::read_dir(workspace.join("vendor"))? {
        let crate_dir = entry?.path();
        if !needed.contains(&crate_dir) {
            replace_with_stub(&crate_dir)
                .with_context(|| format!("cannot replace {} with a stub", crate_dir.display()))?;
        }
    }
    Ok(())
}

/// Reduces a vendored crate to its manifest, its package checksum and an empty library.
fn replace_with_stub(crate_dir: &Path) -> Result<()> {
    let manifest_path = crate_dir.join("Cargo.toml");
    let checksums_path = crate_dir.join(".cargo-checksum.json");
    let manifest = fs::read(&manifest_path)?;
    let mut checksums: Value = serde_json::from_slice(&fs::read(&checksums_path)?)?;
    checksums["files"] = Value::Object(Map::new());
    fs::remove_dir_all(crate_dir)?;
    fs::create_dir_all(crate_dir.join("src"))?;
    fs::write(crate_dir.join("src/lib.rs"), "")?;
    fs::write(checksums_path, checksums.to_string())?;
    fs::write(manifest_path, manifest)?;
    Ok(())
}

/// Returns the directories of all packages that a build on Linux uses.
fn linux_dependency_dirs(workspace: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut directories = BTreeSet::new();
    for target in JOB_TARGET_TRIPLES {
        let args = ["--offline", "--filter-platform", target].map(str::to_string);
        let metadata = MetadataCommand::new()
            .current_dir(workspace)
            .other_options(args)
            .exec()?;
        // The platform filter applies to the dependency graph, but not to the list of packages.
        let graph = metadata
            .resolve
            .as_ref()
            .context("cargo metadata returned no dependency graph")?;
        for node in &graph.nodes {
            if let Some(directory) = metadata[&node.id].manifest_path.parent() {
                directories.insert(PathBuf::from(directory));
            }
        }
    }
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;

    #[test]
    fn the_makefile_forwards_only_machine_independent_grader_options() {
        let options = parse_test_command_line(
            "--part 2A --points 7,2.5 --time simulated --zone Europe/Berlin --hunt-points=1 \
             --hunt 60 --cost --cache x --rust-version 1.90.1",
        );
        let makefile = render_makefile(&options, 500).unwrap();
        let release = options.grading.release();
        let expected_start = format!(
            "\
HANDIN = lab2a-handin.tar
SECONDS = 500
OPTIONS = --part=2A --points=7,2.5 --time=simulated --hunt=60 --hunt-points=1 --cost \
--release={release}
RUST_VERSION = 1.90.1
"
        );
        assert!(makefile.starts_with(&expected_start), "{makefile}");
    }

    #[test]
    fn the_makefile_installs_the_grader_in_opt_without_further_settings() {
        let makefile = tempfile::NamedTempFile::new().unwrap();
        let text = render_makefile(&parse_test_command_line(""), 500).unwrap();
        fs::write(&makefile, text).unwrap();
        let output = Command::new("make")
            .args(["--dry-run", "image", "--file"])
            .arg(makefile.path())
            .env_remove("READY")
            .env_remove("MAKEFLAGS")
            .env_remove("MAKELEVEL")
            .output()
            .unwrap();
        let commands = String::from_utf8(output.stdout).unwrap();
        assert!(commands.starts_with("mkdir -p /opt/lab3\n"), "{commands}");
    }

    #[test]
    fn a_stubbed_crate_keeps_only_its_manifest_and_package_checksum() {
        let temp_dir = tempfile::tempdir().unwrap();
        let crate_dir = temp_dir.path();
        fs::create_dir(crate_dir.join("src")).unwrap();
        for (name, contents) in [
            ("Cargo.toml", "[package]"),
            (
                ".cargo-checksum.json",
                r#"{"files":{"src/lib.rs":"1"},"package":"2"}"#,
            ),
            ("src/lib.rs", "fn f() {}"),
            ("README.md", "text"),
        ] {
            fs::write(crate_dir.join(name), contents).unwrap();
        }
        replace_with_stub(crate_dir).unwrap();
        let read = |name: &str| fs::read_to_string(crate_dir.join(name)).unwrap();
        assert_eq!(read("Cargo.toml"), "[package]");
        assert_eq!(
            read(".cargo-checksum.json"),
            r#"{"files":{},"package":"2"}"#
        );
        assert_eq!(read("src/lib.rs"), "");
        assert!(!crate_dir.join("README.md").exists());
    }
}
