//! Creates a private `CARGO_HOME` for the grader's builds.
//!
//! It links to the crates that the user has downloaded, and copies the settings that say where
//! crates come from. It leaves out the user's credentials and build settings, such as wrappers,
//! profiles, targets and flags.

use anyhow::{Context, Result, ensure};
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The subdirectories of cargo's home that hold downloaded crates.
const DOWNLOAD_DIR_NAMES: [&str; 2] = ["registry", "git"];

pub const CONFIG_FILE_NAME: &str = "config.toml";

/// Creates or updates the directory `home`, which the grader's builds use as `CARGO_HOME`. Returns
/// the paths outside that directory that cargo needs to read, such as the user's downloaded crates.
/// Several graders may call this at the same time.
///
/// # Errors
/// Fails without changing anything if `home` has a config file that the grader did not write.
pub fn create_or_update(home: &Path, cargo: &Path) -> Result<Vec<PathBuf>> {
    let config_file = home.join(CONFIG_FILE_NAME);
    // The links are created before the config file, so a config file without them is the user's.
    let has_config = config_file.exists();
    let has_links = DOWNLOAD_DIR_NAMES
        .iter()
        .all(|name| home.join(name).is_symlink());
    ensure!(
        !has_config || has_links,
        "--cache: {} was not written by the grader, so it was left unchanged. Name a new or empty \
         folder.",
        config_file.display()
    );

    let context = || format!("cannot set up cargo's home in {}", home.display());
    fs::create_dir_all(home).with_context(context)?;
    let mut readable = Vec::new();
    for name in DOWNLOAD_DIR_NAMES {
        let download_dir = user_cargo_home().join(name);
        ensure_symlink(&download_dir, &home.join(name)).with_context(context)?;
        readable.push(download_dir);
    }

    let sources = extract_crate_sources(&read_user_cargo_config(cargo));
    // Write only if necessary, because the directory may belong to another user.
    if !fs::read_to_string(&config_file).is_ok_and(|old| old == sources.config_text) {
        handin::write_atomically(&config_file, &sources.config_text)?;
    }
    readable.extend(sources.local_dirs);
    Ok(readable)
}

pub fn user_cargo_home() -> PathBuf {
    match std::env::var_os("CARGO_HOME") {
        Some(home) => home.into(),
        None => PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cargo"),
    }
}

/// Returns the user's environment variables that configure the location of a registry.
pub fn registry_env_vars() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| {
        let name = name.to_string_lossy();
        name.starts_with("CARGO_REGISTRIES_")
            && (name.ends_with("_INDEX") || name.ends_with("_PROTOCOL"))
    })
}

/// Returns the user's cargo configuration for the current directory, as lines of the form
/// `key = value # file`.
///
/// This uses an unstable cargo command. If that fails, the result is empty and crates come from
/// crates.io.
fn read_user_cargo_config(cargo: &Path) -> String {
    let output = Command::new(cargo)
        .env("RUSTC_BOOTSTRAP", "1")
        .args(["-Zunstable-options", "config", "get", "--show-origin"])
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .output();
    match output {
        Ok(output) => String::from_utf8_lossy(&output.stdout).into_owned(),
        Err(_) => String::new(),
    }
}

/// The part of the user's cargo configuration that says where crates come from.
#[derive(Debug, Default, PartialEq)]
struct CrateSourceSettings {
    /// The text of a `config.toml` that has only the user's source and registry locations.
    config_text: String,
    /// The local directories from which the configuration takes crates, such as a directory of
    /// vendored sources.
    local_dirs: Vec<PathBuf>,
}

/// Extracts the source and registry locations from `user_config`. Registry tokens are left out.
fn extract_crate_sources(user_config: &str) -> CrateSourceSettings {
    let mut sources = CrateSourceSettings::default();
    for line in user_config.lines() {
        let Some((setting, origin_file)) = line.rsplit_once(" # ") else {
            continue;
        };
        let Some((key, value)) = setting.split_once(" = ") else {
            continue;
        };
        let field = key.rsplit('.').next().unwrap_or_default();
        let is_registry_location =
            key.starts_with("registries.") && matches!(field, "index" | "protocol");
        if !is_registry_location && !key.starts_with("source.") {
            continue;
        }
        if matches!(field, "directory" | "local-registry") {
            // A path in `<base>/.cargo/config.toml` is relative to `<base>`.
            let base = Path::new(origin_file).parent().and_then(Path::parent);
            let dir = base
                .unwrap_or(Path::new("/"))
                .join(value.trim_matches(['"', '\'']));
            sources.config_text += &format!("{key} = {dir:?}\n");
            sources.local_dirs.push(dir);
        } else {
            sources.config_text += &format!("{key} = {value}\n");
        }
    }
    sources
}

/// Makes `link` a symlink to `target`. Replaces an existing symlink, but never a real file.
fn ensure_symlink(target: &Path, link: &Path) -> io::Result<()> {
    // Errors are ignored until the final check, because another grader may be doing the same.
    match fs::read_link(link) {
        Ok(old_target) if old_target == target => return Ok(()),
        Ok(_) => {
            let _ = fs::remove_file(link);
        }
        Err(_) => {}
    }
    let _ = symlink(target, link);
    fs::read_link(link)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_settings_that_locate_crates() {
        let user_config = "\
build.rustc-wrapper = \"sccache\" # /home/you/.cargo/config.toml
build.rustflags = [
    \"-Copt-level=0\", # /home/you/.cargo/config.toml
]
profile.dev.opt-level = 0 # /home/you/.cargo/config.toml
registries.mine.index = \"sparse+https://example.org/\" # /home/you/.cargo/config.toml
registries.mine.token = \"secret\" # /home/you/.cargo/config.toml
source.crates-io.replace-with = \"copies\" # /home/you/.cargo/config.toml
source.copies.directory = \"../copies\" # /home/you/lab3/.cargo/config.toml
# The following environment variables may affect the loaded values.
";
        let expected_config = "\
registries.mine.index = \"sparse+https://example.org/\"
source.crates-io.replace-with = \"copies\"
source.copies.directory = \"/home/you/lab3/../copies\"
";
        let sources = extract_crate_sources(user_config);
        assert_eq!(sources.config_text, expected_config);
        assert_eq!(sources.local_dirs, [Path::new("/home/you/lab3/../copies")]);
        assert_eq!(extract_crate_sources(""), CrateSourceSettings::default());
    }

    #[test]
    fn updates_its_own_home_but_not_the_users() {
        let missing_cargo = Path::new("no-such-cargo");
        let ours = tempfile::tempdir().unwrap();
        create_or_update(ours.path(), missing_cargo).unwrap();
        create_or_update(ours.path(), missing_cargo).unwrap();

        for name in ["config.toml", "registry"] {
            let users = tempfile::tempdir().unwrap();
            let file = users.path().join(name);
            fs::write(&file, "precious").unwrap();
            assert!(create_or_update(users.path(), missing_cargo).is_err());
            assert_eq!(fs::read_to_string(file).unwrap(), "precious");
        }
    }
}
