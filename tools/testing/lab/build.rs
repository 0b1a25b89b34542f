//! Records the compiler's version for `src/rust_version.rs`.

use std::env;
use std::process::Command;
// These crates are dependencies only to select their features. See Cargo.toml.
use {proc_macro2 as _, quote as _, syn as _};

fn main() {
    let rustc = env::var_os("RUSTC").expect("cargo sets RUSTC");
    let output = Command::new(rustc).arg("-vV").output();
    let stdout = output.expect("cannot start rustc").stdout;
    let text = String::from_utf8_lossy(&stdout);
    let release = text.lines().find_map(|line| line.strip_prefix("release: "));
    let release = release.unwrap_or("unknown");
    println!("cargo::rustc-env=RUSTC_RELEASE={release}");
    println!("cargo::rerun-if-changed=build.rs");
}
