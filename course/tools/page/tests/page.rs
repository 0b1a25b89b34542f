//! Uses pictures in a browser: Chromium opens a copy of the page of a failed sample test, without a window. Checks in the
//! copy, such as `page_test.js`, use the page and write into it what they found.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows it in tests; this is for their helpers"
)]

use std::path::{Path, PathBuf};
use std::process::Command;

/// The names of Chromium's program.
const BROWSERS: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];

/// The data of a test that never ran: it has each case that the checks need, at times that are known.
const INVENTED: [(&str, &str); 2] = [
    ("data", include_str!("invented_data.json")),
    ("messages", include_str!("invented_messages.json")),
];

fn browser() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
    let programs = BROWSERS
        .iter()
        .flat_map(|name| folders.iter().map(move |folder| folder.join(name)));
    let found = programs.into_iter().find(|program| program.is_file());
    found.unwrap_or_else(|| {
        panic!("none of {BROWSERS:?} is there; on Debian: apt-get install chromium")
    })
}

/// The page's document, when its scripts have run, and what the browser said.
fn document(page: &Path, profile: &Path) -> (String, String) {
    let mut command = Command::new(browser());
    // Chromium's own sandbox does not work for root. Only our page is opened.
    command.args([
        "--headless",
        "--no-sandbox",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
    ]);
    command.args([
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
    ]);
    command.args([
        "--window-size=1280,800",
        "--virtual-time-budget=20000",
        "--dump-dom",
    ]);
    command.arg(format!("--user-data-dir={}", profile.display()));
    let output = command
        .arg(format!("file://{}", page.display()))
        .output()
        .unwrap();
    let said = format!(
        "{}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    (String::from_utf8_lossy(&output.stdout).into_owned(), said)
}

/// The page of a sample test that fails.
#[track_caller]
fn page_of(test: &str, environment: &[(&str, &str)]) -> String {
    let mut samples = Command::new(env!("CARGO_BIN_EXE_page-samples"));
    let output = samples
        .args(["--exact", test])
        .envs(environment.iter().copied())
        .output()
        .unwrap();
    let said = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    let page = said
        .lines()
        .find_map(|line| line.strip_prefix("  picture: "))
        .unwrap_or_else(|| panic!("{said}"));
    std::fs::read_to_string(page).unwrap()
}

/// Adds `checks` to the page of a sample test, and opens it. None may fail.
#[track_caller]
fn check(test: &str, environment: &[(&str, &str)], checks: &str) {
    check_page(&page_of(test, environment), checks);
}

/// The same for a page.
#[track_caller]
fn check_page(page: &str, checks: &str) {
    assert!(!page.contains("http"), "it needs nothing from the network");

    // A folder for each browser: two browsers with one profile are one browser, and one of the two has no document.
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("page.html");
    let run = include_str!("checks.js");
    let scripts = format!("<script>{run}</script>\n<script>{checks}</script>\n</html>");
    std::fs::write(&copy, page.replace("</html>", &scripts)).unwrap();
    let (document, said) = document(&copy, &folder.path().join("profile"));
    // Ignore the error: the browser's helpers may outlive it for a moment, and write there.
    let _ = folder.close();

    let results = document
        .split_once("<pre id=\"results\">")
        .and_then(|(_, rest)| rest.split_once("</pre>"));
    let (results, _) =
        results.unwrap_or_else(|| panic!("the checks did not end: {document}\n{said}"));
    println!("{results}");
    assert!(
        results.ends_with("end of the results") && !results.contains("FAILED: "),
        "{results}"
    );
    assert!(results.contains("ok: "), "nothing was checked");
}

/// The page with other data in the script elements with these ids.
fn with_data(page: &str, data: &[(&str, &str)]) -> String {
    let replaced = |page: String, (id, data): &(&str, &str)| {
        let (before, rest) = page.split_once(&format!(" id=\"{id}\">")).unwrap();
        let (_, after) = rest.split_once("</script>").unwrap();
        format!("{before} id=\"{id}\">{data}</script>{after}")
    };
    data.iter().fold(page.to_string(), replaced)
}

/// One thing that a browser does not know, and the whole page is empty.
#[test]
fn the_pages_need_no_newer_browser_than_safari_15_0() {
    // In a regular expression a lookbehind; and what came with Safari 15.4 and later.
    let newer = "(?<= (?<! :has( .at( .findLast .hasOwn( .toReversed( .toSorted( .toSpliced( .with( structuredClone( groupBy(";
    let tools = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tools");
    let folders = ["debugging/report/src/page", "debugging/play/src"]
        .map(|folder| std::fs::read_dir(tools.join(folder)).unwrap());
    let files = folders
        .into_iter()
        .flatten()
        .map(|file| file.unwrap().path());
    let of_pages = files.filter(|file| {
        ["js", "css", "html"]
            .iter()
            .any(|end| file.extension().unwrap() == *end)
    });
    let mut count = 0;
    for file in of_pages {
        let text = std::fs::read_to_string(&file).unwrap();
        let found: Vec<&str> = newer.split(' ').filter(|one| text.contains(one)).collect();
        assert!(found.is_empty(), "{}: {found:?}", file.display());
        count += 1;
    }
    assert!(count > 15, "{count} files");
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn a_page_is_used_by_keyboard_and_mouse() {
    for (test, environment, checks) in [
        ("breaks_a_history", &[][..], include_str!("page_test.js")),
        ("exchanges_messages", &[], include_str!("messages_test.js")),
        ("elects_two_leaders", &[], include_str!("elections_test.js")),
        (
            "holds_a_lock_across_an_rpc",
            &[("SAMPLE_LIMIT", "2")],
            include_str!("hang_test.js"),
        ),
    ] {
        check(test, environment, checks);
    }
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn invented_data_is_drawn_and_told() {
    check_page(
        &with_data(&page_of("breaks_a_history", &[]), &INVENTED),
        include_str!("invented_test.js"),
    );
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn a_page_opens_at_the_failure() {
    let pages = [
        (
            "panics_in_a_go_statement",
            &[][..],
            "shows('server 2', 'apply out of order')",
        ),
        (
            "leaves_a_go_statement",
            &[("LAB_STRICT", "1")],
            "shows('server 3', '1 thread is left')",
        ),
        ("misses_an_element", &[], "$('find').value === 'x 0 1 y'"),
        (
            "panics_in_a_go_statement",
            &[("LAB_SIM", "1"), ("LAB_SEED", "7")],
            "/simulation, seed 7[^]*LAB_SIM=1 LAB_SEED=7/.test($('remarks').innerText)",
        ),
    ];
    // The last one needs the simulator.
    for (test, environment, is_said) in pages
        .into_iter()
        .take(3 + usize::from(harness::CAN_SIMULATE))
    {
        check(
            test,
            environment,
            &format!("checks(async (check) => check(`{test}`, {is_said}));"),
        );
    }
}
