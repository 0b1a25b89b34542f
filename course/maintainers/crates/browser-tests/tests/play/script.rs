//! Runs test scripts in a page.
//!
//! To use the real mouse or keyboard, a script sends a protocol command back here. See `askDriver`
//! in `support.js`.

use anyhow::Result;
use browser::Chromium;
use serde_json::Value;
use std::path::Path;

/// The environment variable that names a folder for the scripts' screenshots. Without it, they take
/// none.
const SCREENSHOT_FOLDER_VAR: &str = "PLAY_SCREENSHOTS";

/// Runs the body of an async function in the page, after `support.js`, and returns its result.
///
/// # Panics
/// Panics if the script or the page throws an exception.
#[track_caller]
pub fn run_script(browser: &mut Chromium, script: &str) -> Value {
    let support = include_str!("support.js");
    let rounds = std::env::var("PLAY_ROUNDS").map_or(1, |text| text.parse::<u32>().unwrap());
    let expression =
        format!("(async () => {{ const ROUNDS = {rounds};\n{support}\n{script}\n}})()");
    match browser.evaluate_and_serve(&expression, serve_script) {
        Ok(result) => result,
        Err(error) => panic!("{error:#}"),
    }
}

/// Asserts that the selected item and the clock are the same after a reload.
#[track_caller]
pub fn assert_selection_survives_a_reload(browser: &mut Chromium) {
    let read_selection = "await settle();
        const { kind, key, t, what, lane } = report.selectedItem();
        return [kind, key, t, what, lane.name, cluster.time(), caption()];";
    let before = run_script(browser, read_selection);
    browser.reload().unwrap();
    assert_eq!(run_script(browser, read_selection), before);
}

/// Opens the timeline and zooms in, and asserts that a reload changes neither.
#[track_caller]
pub fn assert_timeline_survives_a_reload(browser: &mut Chromium) {
    run_script(browser, "cluster.close(); report.zoom(0.25);");
    let read_view = "await settle();
        report.drawTimeline();
        const range = [report.view.from, report.view.to].map(Math.round);
        return [cluster.isOpen(), range, document.querySelector('#step-bar b')?.textContent];";
    let before = run_script(browser, read_view);
    browser.reload().unwrap();
    assert_eq!(run_script(browser, read_view), before);
}

/// Does what the script asks for, and then lets it continue.
fn serve_script(browser: &mut Chromium, request: &str) -> Result<()> {
    let (method, params): (String, Value) = serde_json::from_str(request)?;
    match method.as_str() {
        "print" => println!("{}", params.as_str().unwrap()),
        "screenshot" => {
            if let Some(folder) = std::env::var_os(SCREENSHOT_FOLDER_VAR) {
                let name = format!("{}.png", params.as_str().unwrap());
                std::fs::write(Path::new(&folder).join(name), browser.screenshot()?)?;
            }
        }
        _ => _ = browser.call(&method, params)?,
    }
    let resume = serde_json::json!({ "expression": "resumeScript()" });
    browser.call("Runtime.evaluate", resume)?;
    Ok(())
}
