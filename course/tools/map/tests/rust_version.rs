//! Checks that the manifests and the manual agree on the oldest supported Rust version.
//!
//! `course/check platforms/oldest-rust` compiles the workspace with that version.

use map::{assert_no_problems, read_file, tracked_files};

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
