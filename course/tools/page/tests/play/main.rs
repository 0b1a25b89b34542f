//! Tests the page of `make play` in headless Chromium, with the real mouse and keyboard.
//!
//! `PLAY_ROUNDS=N` makes the random tests N times as long, and `PLAY_SCREENSHOTS=FOLDER` saves each
//! scene of the lecture and the exercises. `make page-check` runs all tests except those in
//! [`in_copy`].

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows `unwrap` in test functions, but not in their helpers"
)]

mod play_page;
#[path = "../../../../../tools/debugging/play/tests/play/play_process.rs"]
mod play_process;

use play_page::PlayPage;

const LAPTOP: (u32, u32) = (1280, 720);
const PROJECTOR: (u32, u32) = (1920, 1080);

fn run_scripts(lab: &str, size: (u32, u32), scripts: &[&str]) {
    let mut page = PlayPage::open(lab, size);
    for script in scripts {
        page.run_script(script);
    }
}

fn give_raft_lecture(size: (u32, u32)) {
    let raft_scripts = [
        include_str!("lecture.js"),
        include_str!("raft_exercises.js"),
    ];
    run_scripts("2", size, &raft_scripts);
}

fn give_service_lecture(size: (u32, u32)) {
    run_scripts("3B", size, &[include_str!("service_lecture.js")]);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn raft_lecture_works_on_a_projector() {
    give_raft_lecture(PROJECTOR);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn service_lecture_works_on_a_projector() {
    give_service_lecture(PROJECTOR);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn drop_and_delay_affect_exactly_the_clicked_message() {
    for lab in ["2", "3B"] {
        run_scripts(lab, LAPTOP, &[include_str!("random_clicks.js")]);
    }
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn steps_can_be_edited_and_the_view_survives_a_reload() {
    let mut page = PlayPage::open("2", LAPTOP);
    page.run_script(include_str!("editing.js"));
    page.run_script("await typeSteps('1 crash 1'); await seek(2.5); await seek(5.5);");
    page.browser.reload().unwrap();
    page.run_script("await settle(); assertEqual([cluster.time(), roles()[1]], [5.5e6, 'down']);");
}

/// Tests that `course/check play` runs in a copy of the workspace, with another solution.
mod in_copy {
    use super::*;

    #[test]
    #[ignore = "course/check play/lecture-with-idiomatic runs it"]
    fn lectures_work_on_a_laptop() {
        give_raft_lecture(LAPTOP);
        give_service_lecture(LAPTOP);
    }

    #[test]
    #[ignore = "course/check play/true-state runs it"]
    fn page_shows_the_true_state() {
        for lab in ["2", "3B"] {
            run_scripts(lab, PROJECTOR, &[include_str!("true_state.js")]);
        }
    }

    #[test]
    #[ignore = "course/check play/true-state runs it"]
    fn page_returns_to_the_same_moment_after_an_edit() {
        let path = lab::workspace_root().unwrap().join("raft/src/raft.rs");
        let source = std::fs::read_to_string(&path).unwrap();
        assert!(source.contains("HEARD"), "this test must run in a copy");
        let mut page = PlayPage::open("2", LAPTOP);
        page.run_script("await typeSteps('1 crash 1'); await seek(2.5);");

        std::fs::write(&path, format!("{source}\nnot Rust")).unwrap();
        page.run_script("await waitUntil(() => textOf('#notice').includes('not compile'));");

        std::fs::write(&path, source.replace("HEARD", "EDITED")).unwrap();
        page.run_script(
            "await clickOn('#retry');
             await waitUntil(() => allItems().some((item) => item.what.includes('EDITED')));
             assertEqual([cluster.time(), roles()[1]], [2.5e6, 'down']);
             assert(!isVisible('#notice'), 'no notice');",
        );
        std::fs::write(&path, source).unwrap();
    }
}
