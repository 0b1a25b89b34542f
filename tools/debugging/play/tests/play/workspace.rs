//! Tests that `play` builds the code of the workspace that it is run in.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

/// In a copy of the workspace, `play` builds the copy's code and not the original's. This could go
/// wrong because the copy reuses the `play` binary that was built in the original folder.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn play_in_a_copied_workspace_builds_the_copy() {
    // The copy's manifests are empty, so cargo fails with an error that names the copy.
    let copy = tempfile::Builder::new().prefix("copy").tempdir().unwrap();
    for folder in ["", "labrpc", "raft"] {
        let folder = copy.path().join(folder);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("Cargo.toml"), "").unwrap();
    }
    let script = Path::new("tools/testing/lab/quiet-cargo");
    fs::create_dir_all(copy.path().join(script.parent().unwrap())).unwrap();
    let original = lab::workspace_root().unwrap();
    fs::copy(original.join(script), copy.path().join(script)).unwrap();
    // If `play` builds the original instead, the occupied port makes it exit rather than serve.
    let occupied = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = occupied.local_addr().unwrap().port();

    // This is the environment that `cargo run --package play` sets up in the copy.
    let output = Command::new(env!("CARGO_BIN_EXE_play"))
        .args(["--port", &port.to_string()])
        .env(
            "CARGO_MANIFEST_DIR",
            copy.path().join("tools/debugging/play"),
        )
        .current_dir(copy.path())
        .output()
        .unwrap();

    let stderr = String::from_utf8_lossy(&output.stderr);
    let copy_name = copy.path().file_name().unwrap().to_str().unwrap();
    assert!(
        stderr.contains(&format!("{copy_name}/Cargo.toml")),
        "{stderr}"
    );
}
