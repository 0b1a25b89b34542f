//! The Rust version that an autograder installs.
//!
//! The version is pinned because the simulator depends on internals of the standard library. A
//! newer version could break it in the middle of a semester.

use anyhow::{Context, Result, anyhow, ensure};
use cargo_metadata::semver::{Version, VersionReq};
use std::process::Command;

/// The oldest Rust version that builds the lab, without a patch number.
const MIN_RUST_VERSION: &str = env!("CARGO_PKG_RUST_VERSION");

/// Returns the version of `$RUSTC`, or of the `rustc` on the `PATH`.
pub fn detect() -> Result<Version> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let output = Command::new(rustc)
        .arg("-vV")
        .output()
        .context("cannot start rustc; install Rust with rustup")?;
    parse_rustc_output(&String::from_utf8_lossy(&output.stdout))
}

/// Reads the version from the output of `rustc -vV`.
fn parse_rustc_output(output: &str) -> Result<Version> {
    let release = output
        .lines()
        .find_map(|line| line.strip_prefix("release: "))
        .context("`rustc -vV` printed no version; choose one with --rust-version")?;
    parse(release).map_err(|_| {
        anyhow!(
            "an autograder cannot install this machine's Rust version, {release}.\n\
             Choose a stable release with --rust-version."
        )
    })
}

/// Parses the name of a stable release that is new enough to build the lab.
pub fn parse(text: &str) -> Result<Version> {
    let version = Version::parse(text)
        .ok()
        .filter(|version| version.pre.is_empty() && version.build.is_empty())
        .context("expected a stable release with three numbers, such as 1.95.0")?;
    ensure!(
        VersionReq::parse(&format!(">={MIN_RUST_VERSION}"))?.matches(&version),
        "the lab needs Rust {MIN_RUST_VERSION} or newer"
    );
    Ok(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_exact_releases_that_build_the_lab() {
        for text in [&format!("{MIN_RUST_VERSION}.0"), "1.100.2", "2.0.0"] {
            assert_eq!(parse(text).unwrap().to_string(), text);
        }
        for text in ["", "stable", "1.95", "1.95.0.1", "1.9.0", "1.95.0; ls"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_nightly_compiler_is_not_recorded() {
        let detect =
            |release: &str| parse_rustc_output(&format!("binary: rustc\nrelease: {release}\n"));
        assert_eq!(detect("1.95.0").unwrap(), Version::new(1, 95, 0));
        let error = detect("1.97.0-nightly").unwrap_err().to_string();
        assert!(error.ends_with("with --rust-version."), "{error}");
    }
}
