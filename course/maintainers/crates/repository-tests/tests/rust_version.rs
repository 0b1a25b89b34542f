//! Checks that the manifests and the manual suit the supported versions of Rust.
//!
//! `course/check platforms/oldest-rust` compiles the workspace with the oldest one.

use repository_tests::{assert_no_problems, read_file, tracked_files};

#[test]
fn every_package_inherits_the_rust_version() {
    let mut manifests = tracked_files(&["*/Cargo.toml", ":!course/promises"]);
    manifests.retain(|path| !read_file(path).contains("\nrust-version.workspace = true\n"));
    assert_no_problems("add `rust-version.workspace = true` to", &manifests);
}

#[test]
fn setup_instructions_name_the_rust_version() {
    let requirement = format!("Rust {} or newer", env!("CARGO_PKG_RUST_VERSION"));
    for page in ["README.md", "docs/setup.md"] {
        assert!(
            read_file(page).contains(&requirement),
            "{page} should say: {requirement}"
        );
    }
}

/// Newer versions of cargo warn about any other entry before each of a student's builds.
#[test]
fn the_handout_uses_every_workspace_dependency() {
    let root = read_file("Cargo.toml");
    let manifests = tracked_files(&["*/Cargo.toml", ":!course"]);
    let members: String = manifests.iter().map(read_file).collect();
    let table = root
        .lines()
        .skip_while(|line| *line != "[workspace.dependencies]")
        .skip(1)
        .take_while(|line| !line.starts_with('['));
    let mut unused = Vec::new();
    for (name, _) in table.filter_map(|line| line.split_once(" = ")) {
        if !members.contains(&format!("\n{name}.workspace"))
            && !members.contains(&format!("\n{name} = {{ workspace"))
        {
            unused.push(name.to_string());
        }
    }
    assert_no_problems("move these to the manifests that use them", &unused);
}
