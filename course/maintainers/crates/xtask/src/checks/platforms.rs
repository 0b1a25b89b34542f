//! Compiles the lab for other platforms and the oldest supported Rust, and runs the simulator on
//! emulated aarch64.

use crate::context::Context;
use crate::workspace::{enter_minimal_handout, workspace_packages};
use anyhow::{Context as _, Result, ensure};
use std::path::{Path, PathBuf};
use xshell::{Cmd, cmd};

const ARM_TARGET: &str = "aarch64-unknown-linux-gnu";

/// The emulator runs inside the process that it emulates. It adds a thread, so the process counts
/// one too many and refuses to fork. Its own memory also counts toward `ulimit -v`.
const TESTS_THAT_CANNOT_BE_EMULATED: [&str; 5] = [
    "large_stacks_do_not_use_up_a_limit",
    "a_simulation_has_few_kernel_threads",
    "run_in_a_fork_matches_the_run_in_a_new_process",
    "a_brief_failure_has_the_same_first_line_but_no_backtrace_or_diagnosis",
    "running_out_of_memory_for_stacks_fails_the_test",
];

pub fn check_macos(context: &Context<'_>) -> Result<()> {
    lint_for_target(context, "aarch64-apple-darwin", &handout_packages(context)?)
}

pub fn check_windows(context: &Context<'_>) -> Result<()> {
    let packages = ["raft", "kvraft", "handin"].map(String::from);
    lint_for_target(context, "x86_64-pc-windows-msvc", &packages)
}

pub fn check_minimal_handout(context: &Context<'_>) -> Result<()> {
    enter_minimal_handout(context, &[])?;
    context.run(cmd!(context.shell, "cargo fmt --all --check"))?;
    let packages = [
        "raft",
        "kvraft",
        "labrpc",
        "labgob",
        "side-by-side",
        "tables",
        "test-attribute",
    ]
    .map(String::from);
    lint_for_target(context, "aarch64-apple-darwin", &packages)?;
    lint_for_target(context, "x86_64-pc-windows-msvc", &packages)?;
    check_oldest_rust(context)
}

pub fn check_musl(context: &Context<'_>) -> Result<()> {
    let packages = handout_packages(context)?;
    lint_for_target(context, "x86_64-unknown-linux-musl", &packages)
}

pub fn check_aarch64(context: &Context<'_>) -> Result<()> {
    lint_for_target(context, ARM_TARGET, &["sim", "grade"].map(String::from))
}

fn lint_for_target(context: &Context<'_>, target: &str, packages: &[String]) -> Result<()> {
    install_target(context, target)?;
    let cargo = &context.settings.cargo;
    let packages = packages.iter().map(|name| format!("--package={name}"));
    context.run(cmd!(
        context.shell,
        "{cargo} clippy --quiet --target {target} {packages...} --all-targets -- -D warnings"
    ))?;
    Ok(())
}

fn install_target(context: &Context<'_>, target: &str) -> Result<()> {
    let sysroot = context.read(cmd!(context.shell, "rustc --print sysroot"))?;
    let libraries = Path::new(sysroot.trim_end()).join("lib/rustlib");
    if !libraries.join(target).is_dir() {
        context.require("command -v rustup")?;
        context.run(cmd!(context.shell, "rustup target add {target}"))?;
    }
    Ok(())
}

fn handout_packages(context: &Context<'_>) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for package in workspace_packages(context)? {
        let manifest = Path::new(package["manifest_path"].as_str().unwrap_or_default());
        if !manifest.starts_with(context.root.join("course")) {
            names.extend(package["name"].as_str().map(String::from));
        }
    }
    Ok(names)
}

pub fn check_oldest_rust(context: &Context<'_>) -> Result<()> {
    let packages = workspace_packages(context)?;
    let raft = packages.iter().find(|package| package["name"] == "raft");
    let version = raft.and_then(|raft| raft["rust_version"].as_str());
    let version = version.context("raft has no rust-version")?;
    let tools = install_rust(context, version)?;
    let rustc = tools.join("rustc");
    let cargo = tools.join("cargo");
    let output = context.run(cmd!(context.shell, "{rustc} --version"))?;
    output.assert_contains(&format!("rustc {version}."))?;
    let command = cmd!(
        context.shell,
        "{cargo} check --workspace --all-targets --locked --target-dir target/rust-{version}-build"
    );
    let output = context.run(command.env("RUSTC", rustc))?;
    output.assert_lacks("warning")
}

/// Returns the folder that holds cargo and rustc of a Rust version, and installs them if necessary.
fn install_rust(context: &Context<'_>, version: &str) -> Result<PathBuf> {
    let shell = &context.shell;
    let prefix = context.root.join(format!("target/rust-{version}"));
    if prefix.join("bin/cargo").exists() {
        return Ok(prefix.join("bin"));
    }
    context.require("command -v rustup || command -v micromamba")?;
    let install = cmd!(
        shell,
        "rustup toolchain install --profile minimal --no-self-update {version}"
    );
    if context.run(install).is_ok() {
        let cargo = context.read(cmd!(shell, "rustup which --toolchain {version} cargo"))?;
        return Ok(Path::new(cargo.trim_end()).with_file_name(""));
    }
    let install = cmd!(
        shell,
        "micromamba create --yes --prefix {prefix} --channel conda-forge rust={version}"
    );
    context
        .run(install)
        .with_context(|| format!("neither rustup nor micromamba can install Rust {version}"))?;
    Ok(prefix.join("bin"))
}

pub fn check_arm_simulator(context: &Context<'_>) -> Result<()> {
    prepare_emulator(context)?;
    context.run(test_on_arm(context, "sim"))?;
    let skips = TESTS_THAT_CANNOT_BE_EMULATED.map(|test| format!("--skip={test}"));
    let command = test_on_arm(context, "harness").args(["--test", "simulation", "--"]);
    context.run(command.args(skips))?;
    Ok(())
}

pub fn check_arm_determinism(context: &Context<'_>) -> Result<()> {
    prepare_emulator(context)?;
    for (package, test) in [
        ("raft", "test_initial_election_2a"),
        ("kvraft", "test_basic_3a"),
        ("kvraft", "test_snapshot_rpc_3b"),
    ] {
        simulate_on_arm(context, package, test, &[("LAB_TWICE", "1")])?;
        let mut traces = Vec::new();
        for switcher in ["", "", "", "kernel"] {
            let folder = format!("{}/trace-{}", context.scratch.display(), traces.len());
            let variables = [("LAB_TRACE", &*folder), ("LAB_SIM_SWITCH", switcher)];
            simulate_on_arm(context, package, test, &variables)?;
            traces.push(context.shell.read_file(format!("{folder}/{test}-7"))?);
        }
        ensure!(!traces[0].is_empty(), "{test} wrote no trace");
        ensure!(
            traces.iter().all(|trace| *trace == traces[0]),
            "the traces of {test} differ. They are in target/scratch."
        );
    }
    Ok(())
}

pub fn check_arm_address_space(context: &Context<'_>) -> Result<()> {
    prepare_emulator(context)?;
    let variables = [("QEMU_RESERVED_VA", "0x8000000000")];
    simulate_on_arm(context, "kvraft", "test_snapshot_rpc_3b", &variables)
}

fn prepare_emulator(context: &Context<'_>) -> Result<()> {
    let linker = "aarch64-linux-gnu-gcc";
    context.require(&format!("command -v {linker}"))?;
    // The harness starts a process for each test, so the kernel itself must hand binaries to qemu.
    context.require("test -e /proc/sys/fs/binfmt_misc/qemu-aarch64")?;
    let shell = &context.shell;
    shell.set_var("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", linker);
    shell.set_var("QEMU_LD_PREFIX", "/usr/aarch64-linux-gnu");
    install_target(context, ARM_TARGET)
}

fn test_on_arm<'a>(context: &'a Context<'_>, package: &str) -> Cmd<'a> {
    cmd!(
        context.shell,
        "cargo test --quiet --target {ARM_TARGET} -p {package}"
    )
}

/// Simulates one of the lab's tests with seed 7 in the emulator.
fn simulate_on_arm(
    context: &Context<'_>,
    package: &str,
    test: &str,
    variables: &[(&str, &str)],
) -> Result<()> {
    let command = test_on_arm(context, package)
        .args(["--test", "test_test", "--", "--exact", test])
        .envs([("LAB_SIM", "1"), ("LAB_SEED", "7")])
        .envs(variables.iter().copied());
    context.run(command)?.assert_contains(" ... Passed ")
}
