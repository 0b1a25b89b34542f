//! Programs, commands and files from earlier releases must still work.

use crate::context::Context;
use crate::output::compile_regex;
use crate::workspace::{copy_tracked_files, tracked_files};
use anyhow::{Context as _, Result, ensure};
use std::path::PathBuf;
use xshell::{Shell, cmd};

/// The repository that `check_git_dependency` creates. Cargo names its caches after it.
const GIT_DEPENDENCY_NAME: &str = "lab-of-promises";

pub fn check_git_dependency(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    let lab = shell.create_dir(context.scratch.join(GIT_DEPENDENCY_NAME))?;
    copy_tracked_files(context, &lab)?;
    context.run(cmd!(shell, "git -C {lab} init --quiet"))?;
    context.run(cmd!(shell, "git -C {lab} add --all"))?;
    // The fixed date gives the same files the same commit ID, so cargo can reuse its earlier build.
    let commit = cmd!(
        shell,
        "git -C {lab} -c user.name=check -c user.email=check@localhost -c commit.gpgsign=false
         commit --quiet --message lab"
    )
    .env("GIT_AUTHOR_DATE", "2026-01-01T00:00Z")
    .env("GIT_COMMITTER_DATE", "2026-01-01T00:00Z");
    context.run(commit)?;
    context.on_exit(remove_cached_checkouts);

    let client = context.scratch.join("by-git");
    context.run(cmd!(shell, "cp -r course/promises/client {client}"))?;
    // Use the lab's lock file, so that cargo does not have to download other versions.
    shell.copy_file("Cargo.lock", &client)?;
    let manifest = client.join("Cargo.toml");
    let git_dependency = format!("git = \"file://{}\"", lab.display());
    let by_path = shell.read_file(&manifest)?;
    let by_git = compile_regex(r#"path = "[./]*/[a-z]*""#)?
        .replace_all(&by_path, regex_lite::NoExpand(&git_dependency));
    shell.write_file(&manifest, &*by_git)?;
    context.run(cmd!(
        shell,
        "cargo check --target-dir target --manifest-path {manifest}"
    ))?;
    let lock_file = shell.read_file(client.join("Cargo.lock"))?;
    ensure!(
        lock_file.contains("git+file://"),
        "the client does not use the git URL"
    );
    Ok(())
}

fn remove_cached_checkouts() -> Result<()> {
    let shell = Shell::new()?;
    let default_home = std::env::home_dir().map(|home| home.join(".cargo"));
    let cargo_home = shell.var_os("CARGO_HOME").map(PathBuf::from);
    let cargo_home = cargo_home.or(default_home).context("HOME is not set")?;
    for cache in ["git/db", "git/checkouts"] {
        for path in shell.read_dir(cargo_home.join(cache)).unwrap_or_default() {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if name.starts_with(GIT_DEPENDENCY_NAME) {
                shell.remove_path(&path)?;
            }
        }
    }
    Ok(())
}

pub fn check_make_targets(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    for line in shell.read_file("course/promises/targets")?.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        let words = &words;
        let commands = context.run(cmd!(shell, "make --dry-run {words...}"))?;
        // Leaving out any one assignment must change the commands that make prints.
        for assignment in words.iter().skip(1) {
            let others = words.iter().filter(|word| *word != assignment);
            let without = context.run(cmd!(shell, "make --dry-run {others...}"))?;
            ensure!(
                without.text != commands.text,
                "make {} ignores {assignment}",
                words[0]
            );
        }
    }
    Ok(())
}

pub fn check_store_data(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    context.run(cmd!(shell, "cargo build --quiet -p store -p store-server"))?;
    let archives = tracked_files(context, &["course/promises/stored/store-data-*.tar.gz"])?;
    ensure!(!archives.is_empty(), "there are no stored data folders");
    let store = context.root.join("target/debug/store");
    let data = context.scratch.join("store-data");
    for archive in archives {
        let scratch = &context.scratch;
        shell.remove_path(&data)?;
        context.run(cmd!(shell, "tar -xzf {archive} -C {scratch}"))?;
        // The first run converts the files, and the second one reads the result.
        for _ in 0..2 {
            let command = cmd!(shell, "{store} --data {data} --port 7350");
            let mut process = context.start_interactive(command)?;
            process.type_line("get greeting")?;
            process.wait_for_line("^\"")?;
            process.type_line("status")?;
            process.type_line("quit")?;
            let output = process.finish()?;
            output.assert_matches("^\"hello,world\"$")?;
            output.ensure(
                output.count_lines_with(" running ") == 3,
                format!("a server of {archive} did not start"),
            )?;
        }
        println!("  {archive} opens");
    }
    Ok(())
}
