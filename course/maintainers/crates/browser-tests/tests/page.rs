//! Tests the HTML failure report in headless Chromium.
//!
//! Each test runs a failing sample test and adds a script, such as `navigation_test.js`, to a copy
//! of its report. The script operates the page and collects the results of its checks.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows `unwrap` in test functions, but not in their helpers"
)]

#[path = "play/script.rs"]
mod script;

use browser::Chromium;
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const WINDOW_SIZE: (u32, u32) = (1280, 720);

/// The syntax and the functions that Safari 15.0 lacks.
const FEATURES_MISSING_IN_SAFARI_15_0: [&str; 12] = [
    // Lookbehind in regular expressions.
    "(?<=",
    "(?<!",
    // Added in Safari 15.4 or later.
    ":has(",
    ".at(",
    ".findLast",
    ".hasOwn(",
    ".toReversed(",
    ".toSorted(",
    ".toSpliced(",
    ".with(",
    "structuredClone(",
    "groupBy(",
];

/// The folders with the HTML, CSS and JavaScript that is sent to students' browsers.
const WEB_SOURCE_FOLDERS: [&str; 3] = [
    "tools/testing/report/src/page",
    "tools/testing/report/src/page/js",
    "tools/debugging/play/src",
];

/// The environment in which a sample's times do not depend on the machine, where that is possible.
const SIMULATED: &[(&str, &str)] = if harness::CAN_SIMULATE {
    &[("LAB_SIM", "1"), ("LAB_SEED", "7")]
} else {
    &[]
};

/// Runs a sample test that fails, and returns the HTML of its report.
#[track_caller]
fn run_sample_and_read_report(sample: &str, environment: &[(&str, &str)]) -> String {
    // Several tests run the same sample at once, and would overwrite each other's report.
    let target_folder = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_page-samples"))
        .args(["--exact", sample])
        .env("CARGO_TARGET_DIR", target_folder.path())
        .env_remove("RUST_BACKTRACE")
        .envs(environment.iter().copied())
        .output()
        .unwrap();
    let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    let Some(path) = text
        .lines()
        .find_map(|line| line.strip_prefix("  picture: "))
    else {
        panic!("{sample} wrote no report:\n{text}");
    };
    fs::read_to_string(path).unwrap()
}

/// Opens a report in a browser. The report's file lasts as long as the folder.
fn open_report(report: &str) -> (Chromium, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let html_file = folder.path().join("page.html");
    fs::write(&html_file, report).unwrap();
    let mut browser = Chromium::start(WINDOW_SIZE).unwrap();
    let url = format!("file://{}", html_file.display());
    browser.open(&url).unwrap();
    (browser, folder)
}

/// Runs a test script on a report, and asserts that all of its checks pass.
#[track_caller]
fn assert_script_passes(report: &str, test_script: &str) {
    assert!(!report.contains("http"), "the report must work offline");

    let support = include_str!("test_support.js");
    let scripts = format!("<script>{support}</script>\n<script>{test_script}</script>\n</html>");
    let (mut browser, _folder) = open_report(&report.replace("</html>", &scripts));

    let results = browser.evaluate("finalResults").unwrap();
    let results = results.as_str().expect("the script should call runTests");
    println!("{results}");
    assert!(!results.contains("FAILED: "), "{results}");
    assert!(results.contains("ok: "), "the script checked nothing");
}

/// Returns a copy of `report` in which the `<script>` element whose ID is `id` contains `json`
/// instead of its original data.
fn replace_json_block(report: &str, id: &str, json: &str) -> String {
    let (before, rest) = report.split_once(&format!(" id=\"{id}\">")).unwrap();
    let (_, after) = rest.split_once("</script>").unwrap();
    format!("{before} id=\"{id}\">{json}</script>{after}")
}

/// The HTML, CSS and JavaScript that students' browsers get use no feature that Safari 15.0 lacks.
/// A single unsupported feature can leave the whole page blank.
#[test]
fn web_sources_use_only_features_of_safari_15_0() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../..");
    let mut checked_files = 0;
    for folder in WEB_SOURCE_FOLDERS {
        for entry in fs::read_dir(workspace.join(folder)).unwrap() {
            let path = entry.unwrap().path();
            let extension = path.extension().and_then(|extension| extension.to_str());
            if !matches!(extension, Some("js" | "css" | "html")) {
                continue;
            }
            let source = fs::read_to_string(&path).unwrap();
            for feature in FEATURES_MISSING_IN_SAFARI_15_0 {
                assert!(
                    !source.contains(feature),
                    "{} uses {feature}",
                    path.display()
                );
            }
            checked_files += 1;
        }
    }
    assert!(checked_files > 15, "found only {checked_files} files");
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn reports_of_samples_respond_to_keyboard_and_mouse() {
    for (sample, environment, script) in [
        (
            "breaks_a_history",
            &[][..],
            include_str!("navigation_test.js"),
        ),
        ("exchanges_messages", &[], include_str!("messages_test.js")),
        // The report shows the events within 60 ms of the cause. In real time, a busy machine can
        // stretch the sample's 30 ms between its two votes beyond that.
        (
            "elects_two_leaders",
            SIMULATED,
            include_str!("elections_test.js"),
        ),
        (
            "holds_a_lock_across_an_rpc",
            &[("SAMPLE_LIMIT", "2")],
            include_str!("hang_test.js"),
        ),
    ] {
        assert_script_passes(&run_sample_and_read_report(sample, environment), script);
    }
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn click_on_a_row_shows_its_own_moment_and_survives_a_reload() {
    let (mut browser, _folder) =
        open_report(&run_sample_and_read_report("elects_two_leaders", SIMULATED));
    script::run_script(&mut browser, include_str!("play/report_rows.js"));
    script::assert_selection_survives_a_reload(&mut browser);
    script::assert_timeline_survives_a_reload(&mut browser);
}

fn synthetic_report() -> String {
    let report = run_sample_and_read_report("breaks_a_history", &[]);
    let report = replace_json_block(&report, "data", include_str!("synthetic_data.json"));
    replace_json_block(&report, "messages", include_str!("synthetic_rpcs.json"))
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn report_displays_synthetic_data_correctly() {
    assert_script_passes(&synthetic_report(), include_str!("synthetic_test.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn report_opens_on_the_cluster_view_and_is_legible() {
    assert_script_passes(&synthetic_report(), include_str!("legibility_test.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn report_opens_at_the_failure() {
    let assert_on_open = |sample: &str, environment: &[(&str, &str)], condition: &str| {
        let script = format!("runTests(() => check(`{sample}`, {condition}));");
        assert_script_passes(&run_sample_and_read_report(sample, environment), &script);
    };
    assert_on_open(
        "panics_in_a_go_statement",
        &[],
        "isSelected('server 2', 'apply out of order')",
    );
    assert_on_open(
        "leaves_a_go_statement",
        &[("LAB_STRICT", "1")],
        "isSelected('server 3', '1 thread')",
    );
    assert_on_open(
        "misses_an_element",
        &[],
        "byId('search-input').value === 'x 0 1 y'",
    );
    if harness::CAN_SIMULATE {
        assert_on_open(
            "panics_in_a_go_statement",
            SIMULATED,
            "/simulation, seed 7[^]*LAB_SIM=1 LAB_SEED=7/.test(byId('remarks').innerText)",
        );
    }
}
