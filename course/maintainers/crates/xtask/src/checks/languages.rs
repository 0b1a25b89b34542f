//! Lints and type-checks the JavaScript and Python files that are not listed as exempt.
//!
//! Each tool is also run on a sample with a known mistake, so that a tool that has stopped working
//! is noticed even while there are no files to check.

use crate::context::Context;
use crate::workspace::{file_name, tracked_files};
use anyhow::{Result, ensure};
use std::path::{Path, PathBuf};
use xshell::{Cmd, cmd};

const EXEMPT_LIST: &str = "course/maintainers/checks/lint/exempt";
const ESLINT_CONFIG: &str = "course/maintainers/checks/lint/eslint.config.mjs";

// The versions are pinned so that a new release cannot break CI. Update them from time to time.
const PYTHON_TOOLS: [&str; 2] = ["ruff==0.17.8", "mypy==2.5.0"];
const JAVASCRIPT_TOOLS: [&str; 4] = [
    "eslint@10.17.0",
    "@eslint/js@10.0.1",
    "globals@17.15.1",
    "typescript@7.1.2",
];

pub fn check_python(context: &Context<'_>) -> Result<()> {
    context.require("python3 -m pip --version")?;
    let shell = &context.shell;
    let tools = tools_folder(context, &PYTHON_TOOLS);
    if !tools.join("bin/ruff").exists() {
        context.run(cmd!(
            shell,
            "python3 -m pip install --quiet --target {tools} {PYTHON_TOOLS...}"
        ))?;
    }
    shell.set_var("PYTHONPATH", &tools);
    let ruff_binary = tools.join("bin/ruff");
    let ruff = || cmd!(shell, "{ruff_binary} check --no-cache --line-length 100");
    // Exempt files that a new file imports are read, but their own errors are not reported.
    let mypy = || {
        cmd!(
            shell,
            "python3 -m mypy --strict --follow-imports silent --cache-dir target/mypy"
        )
    };
    assert_rejects(context, ruff(), "unused.py", "import os\n", "F401")?;
    assert_rejects(context, mypy(), "wrong.py", "x: int = ''\n", "[assignment]")?;

    for path in new_files(context, &["*.py"])? {
        context.run(ruff().arg(&path))?;
        if !is_test(&path) {
            context.run(mypy().arg(&path))?;
        }
        println!("  {path} passes");
    }
    Ok(())
}

pub fn check_javascript(context: &Context<'_>) -> Result<()> {
    context.require("command -v npm && command -v node")?;
    let shell = &context.shell;
    let tools = tools_folder(context, &JAVASCRIPT_TOOLS);
    let eslint_binary = tools.join("node_modules/.bin/eslint");
    let tsc_binary = tools.join("node_modules/.bin/tsc");
    if !eslint_binary.exists() {
        context.run(cmd!(
            shell,
            "npm install --no-audit --no-fund --prefix {tools} {JAVASCRIPT_TOOLS...}"
        ))?;
    }
    // The configuration finds its imports only if it is next to them.
    let config = tools.join(file_name(ESLINT_CONFIG));
    shell.copy_file(ESLINT_CONFIG, &config)?;
    let eslint = || cmd!(shell, "{eslint_binary} --max-warnings 0 --config {config}");
    let tsc = || {
        cmd!(
            shell,
            "{tsc_binary} --noEmit --strict --allowJs --checkJs --target es2022 --pretty false"
        )
    };
    assert_rejects(context, eslint(), "unknown.js", "absent();\n", "no-undef")?;
    assert_rejects(context, tsc(), "wrong.js", "Math.abs('');\n", "TS2345")?;

    for path in new_files(context, &["*.js", "*.mjs", "*.cjs"])? {
        context.run(eslint().arg(&path))?;
        if !is_test(&path) && path != ESLINT_CONFIG {
            assert_type_checks(context, tsc(), &path)?;
        }
        println!("  {path} passes");
    }
    Ok(())
}

/// A page's scripts share their global names, so tsc reads the whole folder. Only the errors in
/// the file at `path` count.
fn assert_type_checks(context: &Context<'_>, tsc: Cmd<'_>, path: &str) -> Result<()> {
    let siblings = format!(
        ":(glob){}",
        Path::new(path).with_file_name("*.js").display()
    );
    let output = context.capture(tsc.args(tracked_files(context, &[&siblings, path])?))?;
    output.ensure(
        output.is_success() || output.text.contains("): error TS"),
        "tsc could not run",
    )?;
    let prefix = format!("{path}(");
    let errors: Vec<&str> = output
        .text
        .lines()
        .filter(|l| l.starts_with(&prefix))
        .collect();
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

/// Returns the folder for these tools. Its name changes with their versions.
fn tools_folder(context: &Context<'_>, tools: &[&str]) -> PathBuf {
    let name = tools.join("+").replace(['/', '@', '='], "");
    context.root.join("target/linters").join(name)
}

/// The tool must report `finding` in a file with this name and source.
fn assert_rejects(
    context: &Context<'_>,
    tool: Cmd<'_>,
    name: &str,
    source: &str,
    finding: &str,
) -> Result<()> {
    let path = context.scratch.join(name);
    context.shell.write_file(&path, source)?;
    context
        .run_failing(tool.arg(path))?
        .assert_contains(finding)
}

/// Returns the tracked files that match the pathspecs and are not exempt.
fn new_files(context: &Context<'_>, pathspecs: &[&str]) -> Result<Vec<String>> {
    let list = context.shell.read_file(EXEMPT_LIST)?;
    let exempt: Vec<&str> = list.lines().filter(|line| !line.starts_with('#')).collect();
    for path in &exempt {
        ensure!(
            context.shell.path_exists(path),
            "{path} does not exist. Update {EXEMPT_LIST}."
        );
    }
    let mut files = tracked_files(context, pathspecs)?;
    files.retain(|path| !exempt.contains(&path.as_str()));
    Ok(files)
}

fn is_test(path: &str) -> bool {
    path.contains("/tests/") || file_name(path).starts_with("test_")
}
