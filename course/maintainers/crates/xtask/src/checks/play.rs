//! Checks in Chromium what `make play` shows for solutions other than the reference solution.

use crate::case::Solution;
use crate::context::Context;
use crate::output::Output;
use crate::workspace::enter_copy_of;
use anyhow::{Context as _, Result};
use browser::{CHROMIUM_NAMES, Chromium};
use xshell::cmd;

const WINDOW_SIZE: (u32, u32) = (1280, 800);

pub fn check(context: &Context<'_>, solution: &Solution) -> Result<()> {
    require_chromium(context)?;
    for test in &solution.tests {
        let options = test.cargo_options();
        let filter = &test.name;
        let output = context.run(cmd!(
            context.shell,
            "cargo test -q {options...} -- --ignored --test-threads 1 {filter}"
        ))?;
        output.assert_matches(r"ok\. [1-9][0-9]* passed")?;
    }
    if !solution.required_texts.is_empty() {
        let header = read_header(context, solution.play_steps.as_deref().unwrap_or_default())?;
        solution.assert_texts(&header)?;
    }
    Ok(())
}

pub fn check_starter_code(context: &Context<'_>) -> Result<()> {
    require_chromium(context)?;
    enter_copy_of(context, "right/reference")?;
    let starter = context.shell.read_file("course/starter/raft.rs")?;
    context.shell.write_file("raft/src/raft.rs", starter)?;
    let header = read_header(context, "")?;
    header.assert_contains("no leader")?;
    header.assert_lacks("no violation")
}

fn require_chromium(context: &Context<'_>) -> Result<()> {
    let lookups = CHROMIUM_NAMES.map(|name| format!("command -v {name}"));
    context.require(&lookups.join(" || "))
}

/// Opens a run with these steps, and returns the text of the page's header.
fn read_header(context: &Context<'_>, steps: &str) -> Result<Output> {
    let command = cmd!(
        context.shell,
        "cargo run -q -p play -- --port 0 --seed 7 --steps {steps}"
    );
    // Without a display, `make play` opens no browser of its own.
    let mut server = context.start(command.env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY"))?;
    let url = server.wait_for_line("^ *http://")?;
    let mut browser = Chromium::start(WINDOW_SIZE)?;
    browser.open(url.trim())?;
    let text = browser.evaluate("document.querySelector('header').textContent")?;
    let text = text.as_str().context("the page has no header")?;
    Ok(Output::from_text(text))
}
