//! Chooses what a sandboxed command gets of the user's environment and of cargo's home.

use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// The variables that the command inherits. A name that ends with `_` is a prefix.
///
/// They are the lab's own, and those that affect a build or a terminal. `MAKEFLAGS` has the
/// settings on make's command line.
const INHERITED_VARIABLES: &str = "\
    LAB_ LAB WATCH SEED SECONDS SCENARIO TEST STEPS SERVERS PORT AT SERVER RACES QUICK DEBUGGER \
    DATA BACKUP SNAPSHOT_BYTES LOG MAKEFLAGS RUST_LOG RUST_BACKTRACE RUST_MIN_STACK \
    RUST_TEST_THREADS RUSTFLAGS CARGO_BUILD_JOBS CARGO_INCREMENTAL CARGO_PROFILE_ CARGO_TERM_ \
    TERM COLUMNS NO_COLOR LANG LC_ALL LC_CTYPE TZ SSH_CONNECTION";

fn is_inherited(name: &str) -> bool {
    let matches = |entry: &str| name == entry || entry.ends_with('_') && name.starts_with(entry);
    INHERITED_VARIABLES.split(' ').any(matches)
}

fn find_cargo_home() -> Result<PathBuf> {
    let home = match env::var_os("CARGO_HOME") {
        Some(home) if !home.is_empty() => home.into(),
        _ => env::home_dir().context("HOME is not set")?.join(".cargo"),
    };
    Ok(std::path::absolute(home)?)
}

/// Replaces the environment of `command`, so that cargo builds offline in `workspace`.
pub fn replace(
    command: &mut Command,
    toolchain: &Path,
    workspace: &Path,
    home: &Path,
) -> Result<()> {
    let cargo_home = find_cargo_home()?;
    // rustup's proxies in cargo's home do not work in the sandbox, so they come last.
    let mut path = vec![toolchain.join("bin")];
    let user_path = env::var_os("PATH").unwrap_or_default();
    let is_usable = |dir: &PathBuf| sandbox::is_system_path(dir) && !dir.starts_with(&cargo_home);
    path.extend(env::split_paths(&user_path).filter(is_usable));
    path.push(cargo_home.join("bin"));
    command
        .env_clear()
        .envs(env::vars_os().filter(|(name, _)| is_inherited(&name.to_string_lossy())))
        .env("PATH", env::join_paths(path)?)
        .env("HOME", home)
        .env("TMPDIR", home)
        .env("RUSTC", "rustc")
        // A wrapper in the user's settings, such as sccache, would not work.
        .env("CARGO_BUILD_RUSTC_WRAPPER", "")
        .env("CARGO_HOME", cargo_home)
        .env("CARGO_NET_OFFLINE", "true")
        .env("CARGO_BUILD_TARGET_DIR", workspace.join("target"))
        .env("CARGO_BUILD_BUILD_DIR", workspace.join("target"))
        // This internal variable stops cargo from reading the config files of parent directories.
        .env("__CARGO_TEST_ROOT", workspace);
    Ok(())
}

/// Returns what cargo needs of its home, which excludes the credentials. Fails if that would reveal
/// a token.
///
/// The grader makes a home of its own instead. Here, that would rebuild a handout's dependencies,
/// because the paths of their sources would change.
pub fn list_cargo_paths() -> Result<Vec<PathBuf>> {
    let home = find_cargo_home()?;
    let mut paths = Vec::from(["bin", "registry"].map(|name| home.join(name)));
    for config_file in ["config", "config.toml"].map(|name| home.join(name)) {
        let config = fs::read_to_string(&config_file).unwrap_or_default();
        for line in config.lines() {
            let mut keys = line.rsplit('=').skip(1);
            ensure!(
                !keys.any(|key| key
                    .trim_end_matches([' ', '\t', '"', '\''])
                    .ends_with("token")),
                "a submission could read the token in {}\n  \
                 help: move it to credentials.toml in the same folder",
                config_file.display()
            );
            // The path of vendored crates is relative to the folder that contains cargo's home.
            if let Some((key, value)) = line.split_once('=')
                && key.trim().rsplit('.').next() == Some("directory")
                && let Some(vendor_dir) = value.split(['"', '\'']).nth(1)
            {
                paths.push(home.join("..").join(vendor_dir));
            }
        }
        paths.push(config_file);
    }
    Ok(paths)
}
