//! The files that Autolab copies into each job, beside the hand-in: the job's Makefile, and autograde.tar with the
//! workspace, the grader and the sources of all dependencies.

use crate::Options;
use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;
use flate2::Compression;
use flate2::write::GzEncoder;
use grade::workspace;
use handin::ustar::{Archive, TIME};
use serde_json::{Map, Value};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The path of the job's Makefile in the workspace.
const MAKEFILE: &str = "course/tools/autolab/autograde-Makefile";

/// The systems that a job may run on.
const TARGETS: [&str; 2] = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"];

/// The job's Makefile, behind the options that the instructor has given. The grader prints the scores so many seconds after its start.
pub fn makefile(
    Options {
        grading, as_given, ..
    }: &Options,
    seconds: u64,
) -> Result<String> {
    let path = grading.workspace.join(MAKEFILE);
    let text = fs::read_to_string(&path);
    let text = text.with_context(|| format!("cannot read {} (--workspace)", path.display()))?;
    let handin = grading.part.handin();
    Ok(format!(
        "HANDIN = {handin}\nSECONDS = {seconds}\nOPTIONS = {as_given}\n\n{text}"
    ))
}

/// autograde.tar. It holds one file, lab.tar.gz, which holds the workspace without the four files. Autolab wants a plain
/// tar and copies it for every hand-in; its content is compressed to keep it small. The same workspace always gives the same
/// bytes: an image that was made from an archive fits each archive that is made later.
pub fn autograde_tar(workspace: &Path) -> Result<Vec<u8>> {
    let folder = tempfile::Builder::new().prefix("assessment-").tempdir();
    let folder = folder.context("cannot make a temporary folder; set TMPDIR")?;
    let lab = folder.path();
    remove_when_stopped(lab.to_path_buf())?;
    workspace::copy(workspace, lab)?;
    vendor(lab)?;
    thin_out(lab).context("cannot leave out the dependencies for other systems")?;
    let packed = || -> io::Result<Vec<u8>> {
        let mut tree = Archive::begin();
        tree.files_below(lab)?;
        let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
        gzip.write_all(&tree.finish()?)?;
        let mut tar = Archive::begin();
        tar.file(Path::new("lab.tar.gz"), &gzip.finish()?, TIME)?;
        tar.finish()
    };
    packed().with_context(|| format!("cannot pack {}", lab.display()))
}

/// Leaves no folder behind when somebody presses Ctrl-C.
fn remove_when_stopped(folder: PathBuf) -> Result<()> {
    let mut signals = Signals::new([SIGINT, SIGTERM]).context("cannot watch for signals")?;
    std::thread::spawn(move || {
        if let Some(signal) = signals.forever().next() {
            grade::remove(&folder);
            std::process::exit(128 + signal)
        }
    });
    Ok(())
}

/// Copies the sources of all dependencies into `vendor`, where cargo will look for them.
fn vendor(lab: &Path) -> Result<()> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let status = Command::new(cargo)
        .args(["vendor", "--quiet", "vendor"])
        .current_dir(lab)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .status()
        .context("cannot start cargo; install Rust with rustup")?;
    ensure!(
        status.success(),
        "cargo vendor failed (see above); it needs the network"
    );
    workspace::use_vendored_sources(lab, Path::new("vendor"))
}

/// Empties the dependencies that no build on Linux uses, which are most of the size. Cargo needs only their manifests.
fn thin_out(lab: &Path) -> Result<()> {
    let needed = needed_on_linux(lab)?;
    for dependency in fs::read_dir(lab.join("vendor"))? {
        let dependency = dependency?.path();
        if !needed.contains(&dependency) {
            empty(&dependency).with_context(|| format!("cannot empty {}", dependency.display()))?;
        }
    }
    Ok(())
}

/// Leaves the manifest and an empty library.
fn empty(dependency: &Path) -> Result<()> {
    let [manifest, checksums] =
        ["Cargo.toml", ".cargo-checksum.json"].map(|name| dependency.join(name));
    let text = fs::read(&manifest)?;
    let mut sums: Value = serde_json::from_slice(&fs::read(&checksums)?)?;
    sums["files"] = Value::Object(Map::new());
    fs::remove_dir_all(dependency)?;
    fs::create_dir_all(dependency.join("src"))?;
    fs::write(dependency.join("src/lib.rs"), "")?;
    fs::write(checksums, sums.to_string())?;
    Ok(fs::write(manifest, text)?)
}

/// The folders of the dependencies that a build on Linux uses.
fn needed_on_linux(lab: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut needed = BTreeSet::new();
    for target in TARGETS {
        let options = ["--offline", "--filter-platform", target].map(str::to_string);
        let metadata = MetadataCommand::new()
            .current_dir(lab)
            .other_options(options)
            .exec()?;
        // The graph has only what this target needs; the list of packages has all.
        let graph = metadata
            .resolve
            .as_ref()
            .context("cargo metadata gives no graph")?;
        for node in &graph.nodes {
            needed.extend(metadata[&node.id].manifest_path.parent().map(PathBuf::from));
        }
    }
    Ok(needed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::options;

    #[test]
    fn a_job_has_the_options_that_the_instructor_has_given() {
        let words = "--part 2A --points 7,2.5 --time simulated --zone Europe/Berlin --hunt-points=1 --hunt 60 --cost --cache x";
        let makefile = makefile(&options(words), 500).unwrap();
        let given = "HANDIN = lab2a-handin.tar\nSECONDS = 500\n\
            OPTIONS = --part=2A --points=7,2.5 --time=simulated --hunt=60 --hunt-points=1 --cost\n";
        assert!(makefile.starts_with(given), "{makefile}");
    }

    #[test]
    fn an_emptied_dependency_keeps_its_manifest() {
        let folder = tempfile::tempdir().unwrap();
        let dependency = folder.path();
        fs::create_dir(dependency.join("src")).unwrap();
        for (name, text) in [
            ("Cargo.toml", "[package]"),
            (
                ".cargo-checksum.json",
                r#"{"files":{"src/lib.rs":"1"},"package":"2"}"#,
            ),
            ("src/lib.rs", "fn f() {}"),
            ("README.md", "much"),
        ] {
            fs::write(dependency.join(name), text).unwrap();
        }
        empty(dependency).unwrap();
        let read = |name: &str| fs::read_to_string(dependency.join(name)).unwrap_or_default();
        assert_eq!(read("Cargo.toml"), "[package]");
        assert_eq!(
            read(".cargo-checksum.json"),
            r#"{"files":{},"package":"2"}"#
        );
        assert_eq!(
            (read("src/lib.rs"), dependency.join("README.md").exists()),
            (String::new(), false)
        );
    }
}
