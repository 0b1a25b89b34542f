//! Cargo's home in a grading. It has the crates that the user has downloaded, and those of his settings that say where crates come
//! from. How he builds for himself (wrappers, profiles, targets, flags) does not reach a grading, and neither do his credentials.

use anyhow::{Context, Result};
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// What cargo keeps of the crates that it has downloaded.
const DOWNLOADED: [&str; 2] = ["registry", "git"];

/// Makes the folder `home`, or brings it up to date; several graders may do so at once. Returns the files and folders outside of it
/// that cargo reads there.
pub fn make(home: &Path, cargo: &Path) -> Result<Vec<PathBuf>> {
    let users = users_home();
    let sources = sources(&settings(cargo));
    let config = home.join("config.toml");
    // Another user may have made this folder.
    if !fs::read_to_string(&config).is_ok_and(|old| old == sources.text) {
        handin::write(&config, &sources.text)?;
    }
    DOWNLOADED
        .iter()
        .try_for_each(|part| link(&users.join(part), &home.join(part)))
        .with_context(|| format!("cannot write cargo's home {}", home.display()))?;
    Ok(DOWNLOADED
        .iter()
        .map(|part| users.join(part))
        .chain(sources.folders)
        .collect())
}

fn users_home() -> PathBuf {
    let usual = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cargo");
    std::env::var_os("CARGO_HOME").map_or_else(usual, PathBuf::from)
}

/// The variables with which a user can say where a registry is.
pub fn variables() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| {
        let name = name.to_string_lossy();
        name.starts_with("CARGO_REGISTRIES_")
            && (name.ends_with("_INDEX") || name.ends_with("_PROTOCOL"))
    })
}

/// The user's settings, one a line, each with the file that it comes from, as cargo merges them for this folder. Empty if this cargo
/// does not tell them: then crates come from crates.io.
fn settings(cargo: &Path) -> String {
    let mut command = Command::new(cargo);
    command.env("RUSTC_BOOTSTRAP", "1").args([
        "-Zunstable-options",
        "config",
        "get",
        "--show-origin",
    ]);
    let output = command.stdin(Stdio::null()).stderr(Stdio::null()).output();
    output.map_or_else(
        |_| String::new(),
        |output| String::from_utf8_lossy(&output.stdout).into_owned(),
    )
}

/// Where crates come from.
#[derive(Debug, Default, PartialEq)]
struct Sources {
    /// The text of cargo's file of settings.
    text: String,
    /// The folders among them.
    folders: Vec<PathBuf>,
}

/// Takes from the user's settings what says where crates come from. The registries' tokens stay behind.
fn sources(settings: &str) -> Sources {
    let mut sources = Sources::default();
    for line in settings.lines() {
        let Some(((key, value), file)) = line
            .rsplit_once(" # ")
            .and_then(|(setting, file)| Some((setting.split_once(" = ")?, file)))
        else {
            continue;
        };
        let name = key.rsplit('.').next().unwrap_or_default();
        let is_registry = key.starts_with("registries.") && ["index", "protocol"].contains(&name);
        if !is_registry && !key.starts_with("source.") {
            continue;
        }
        let value = if ["directory", "local-registry"].contains(&name) {
            // A relative path starts where the folder `.cargo` lies that holds the file.
            let start = Path::new(file).ancestors().nth(3).unwrap_or(Path::new("/"));
            let folder = start.join(value.trim_matches(['"', '\'']));
            let value = format!("{folder:?}");
            sources.folders.push(folder);
            value
        } else {
            value.to_string()
        };
        sources.text += &format!("{key} = {value}\n");
    }
    sources
}

/// Makes a link, unless there is one already.
fn link(to: &Path, link: &Path) -> io::Result<()> {
    if fs::read_link(link).is_ok_and(|old| old == to) {
        return Ok(());
    }
    // Ignore errors: there may be none, and another grader may make the same one.
    let _ = fs::remove_file(link);
    let _ = symlink(to, link);
    fs::read_link(link).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_where_crates_come_from_is_taken() {
        let settings = "build.rustc-wrapper = \"sccache\" # /home/you/.cargo/config.toml\n\
            build.rustflags = [\n    \"-Copt-level=0\", # /home/you/.cargo/config.toml\n]\n\
            profile.dev.opt-level = 0 # /home/you/.cargo/config.toml\n\
            registries.mine.index = \"sparse+https://example.org/\" # /home/you/.cargo/config.toml\n\
            registries.mine.token = \"secret\" # /home/you/.cargo/config.toml\n\
            source.crates-io.replace-with = \"copies\" # /home/you/.cargo/config.toml\n\
            source.copies.directory = \"../copies\" # /home/you/lab3/.cargo/config.toml\n\
            # The following environment variables may affect the loaded values.\n";
        assert_eq!(
            sources(settings),
            Sources {
                text: "registries.mine.index = \"sparse+https://example.org/\"\n\
                    source.crates-io.replace-with = \"copies\"\n\
                    source.copies.directory = \"/home/you/lab3/../copies\"\n"
                    .to_string(),
                folders: vec!["/home/you/lab3/../copies".into()],
            }
        );
        assert_eq!(sources(""), Sources::default());
    }
}
