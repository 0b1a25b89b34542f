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
#[path = "../../../../../../tools/debugging/play/tests/play/play_process.rs"]
mod play_process;
mod script;

use play_page::PlayPage;

const LAPTOP: (u32, u32) = (1280, 720);
const WIDE_LAPTOP: (u32, u32) = (1366, 768);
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
fn snapshots_of_part_2d_are_shown_and_narrated() {
    run_scripts("2D", WIDE_LAPTOP, &[include_str!("snapshots.js")]);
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

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn page_does_what_a_person_at_the_keyboard_expects() {
    let mut page = PlayPage::open("2", LAPTOP);
    page.run_script(include_str!("keyboard.js"));
    script::assert_selection_survives_a_reload(&mut page.browser);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn page_can_be_used_with_the_keyboard_alone() {
    run_scripts("2", LAPTOP, &[include_str!("keyboard_only.js")]);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn change_leaves_the_rest_of_the_page_alone() {
    let mut page = PlayPage::open_with(&["--servers", "3"], LAPTOP);
    page.run_script(include_str!("view.js"));
    script::assert_timeline_survives_a_reload(&mut page.browser);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn steps_work_without_a_test() {
    let scripts = [include_str!("clients.js"), include_str!("steps.js")];
    run_scripts("3A", LAPTOP, &scripts);
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn steps_work_in_a_test() {
    let mut page = PlayPage::open_with(&["--test", "test_basic_3a"], LAPTOP);
    page.run_script(include_str!("clients.js"));
    page.run_script(include_str!("steps.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn steps_work_in_a_scenario() {
    let scenario = "3 servers, 1 client, 2000 ms, uniform";
    let mut page = PlayPage::open_with(&["--scenario", scenario], LAPTOP);
    page.run_script(include_str!("steps.js"));
    page.run_script(include_str!("scenario.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn values_and_answers_are_complete() {
    run_scripts("3A", LAPTOP, &[include_str!("answers.js")]);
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
    #[ignore = "course/check play/no-duplicate-detection runs it"]
    fn observed_answers_and_votes_are_shown() {
        let wrong_answer = r##"
            await typeSteps("0 elect 0; 0.9 put 0 x a; 1 append 0 x b; 1 lose 0 client");
            await seek(3.4);
            await waitUntil(() => textOf("#answers").includes("3.40"));
            await askDriver("screenshot", "wrong-answer");
            assert(textOf("#answers").endsWith('x="abb" ✗ (expected "ab")'), textOf("#answers"));
            assertEqual(textOf("#result"), "✗ a Get would return a wrong value");
            await pressKey("d");
            return textOf("#remarks").split("\n")[1];"##;
        // The server's reply is right, so only the clerk's result gets a cross.
        let wrong_clerk = r##"
            await typeSteps("0.9 put 0 forgotten a; 1.5 get 0 forgotten");
            await pressKey("f");
            assertEqual(caption(), '✗ Clerk: returned "".');
            assertEqual(selectAll("#event-list .error").length, 1);
            assert(textOf("#details-summary").includes("A rule was broken here"), "the rule");"##;
        // The service is also asked during playback, and by a client that no step has cut off.
        let failing_get = r##"
            await seek(0.1);
            await clickOn("#cluster-play");
            await typeSteps("0.9 put 0 broken a; 1 cut client 1 from 0 1 2 3 4");
            await waitUntil(() => textOf("#result") === "✗ a replay with a Get failed");
            await clickOn("#cluster-play");"##;
        let votes = "
            for (let seed = 1; seed <= 10; seed++) {
              const page = await (await fetch(`update?seed=${seed}&steps=`)).text();
              report.replaceRun(new DOMParser().parseFromString(page, 'text/html'));
              cluster.moveTo(2e6);
              const votes = selectAll('.server-label .vote').map((each) => each.textContent);
              const readable = votes.filter((vote) => vote.startsWith('voted'));
              assert(readable.length >= 3 && !votes.includes('vote unknown'), `${seed}: ${votes}`);
            }";
        let mut page = PlayPage::open("3B", LAPTOP);
        let command = page.run_script(wrong_answer);
        let mut shell = std::process::Command::new("sh");
        let replay = shell.args(["-c", command.as_str().unwrap()]).output();
        let output = String::from_utf8(replay.unwrap().stdout).unwrap();
        assert!(output.contains("-- Linearizability"), "{command}: {output}");
        for script in [failing_get, wrong_clerk, votes] {
            page.run_script(script);
        }
    }

    #[test]
    #[ignore = "course/check play/saved-run runs it"]
    fn saved_run_survives_an_edit() {
        let path = lab::workspace_root().unwrap().join("raft/src/raft.rs");
        let source = std::fs::read_to_string(&path).unwrap();
        let marker = "// The test adds a call here.";
        assert!(source.contains(marker), "this test must run in a copy");
        let mut page = PlayPage::open("2", LAPTOP);
        page.run_script(
            "await typeSteps('0 elect 0; 1 start 0 101');
             for (const server of [2, 3, 4]) {
               await seek(1.0002);
               const isTarget = ({ key }) => report.messageItem(key).receiverLane.server === server;
               const { key } = cluster.flightsBetween(1.0001e6, 1.0002e6).find(isTarget);
               await clickOn(`.message[data-key='${key}']`);
               await clickOn('#action-menu button', 'Drop');
             }
             assert(textOf('#message').includes('early commit'), 'the bug');
             window.firstBuild = play.run().build;",
        );
        std::fs::write(&path, source.replace(marker, "self.persist(&state);")).unwrap();
        page.run_script(
            "await waitUntil(() => play.run().build !== firstBuild);
             await askDriver('screenshot', 'after-an-edit');
             assert(textOf('#message').includes('early commit'), 'the same bug');",
        );
        std::fs::write(&path, source).unwrap();
    }

    #[test]
    #[ignore = "course/check play/failures runs it"]
    fn failed_run_fits_the_screen_and_is_inconclusive_with_another_leader() {
        let mut idle_page = PlayPage::open("3B", WIDE_LAPTOP);
        let find_leader = "report.lanes.find((lane) => lane.bands?.some((b) => b.leads)).server";
        let leader = idle_page.browser.evaluate(find_leader).unwrap();
        drop(idle_page);
        let steps = format!(
            "1 put 0 x a; 1.2 cut {leader}; 1.2 cut client 1 from {leader}; \
             2.5 put 1 x b; 3 get 0 x"
        );
        let mut page = PlayPage::open_with(&["--lab", "3B", "--steps", &steps], WIDE_LAPTOP);
        page.run_script(include_str!("stale_read.js"));

        let path = lab::workspace_root().unwrap().join("raft/src/raft.rs");
        let source = std::fs::read_to_string(&path).unwrap();
        let refusal = format!("if args.candidate_id == {leader} {{ return; }}");
        let edited = source.replace("// The test refuses a vote here.", &refusal);
        std::fs::write(&path, edited).unwrap();
        let is_inconclusive = "assertEqual(textOf('#result'), 'inconclusive: 2 steps missed');
            assert(!document.body.classList.contains('passed'), 'no green verdict');";
        page.run_script("await waitUntil(() => !report.data.failed);");
        page.run_script(is_inconclusive);
        page.browser.reload().unwrap();
        page.run_script(is_inconclusive);
        std::fs::write(&path, source).unwrap();
    }

    #[test]
    #[ignore = "course/check play/failures runs it"]
    fn failed_test_opens_at_the_snapshot_that_was_not_delivered() {
        let mut page = PlayPage::open_with(&["--test", "test_snapshot_install_2d"], WIDE_LAPTOP);
        page.run_script(
            "await askDriver('screenshot', 'undelivered-snapshot');
             assert(textOf('.message.selected').includes('InstallSnapshot'), 'the snapshot');
             assert(caption().startsWith('✗'), 'the caption of a failure');",
        );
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
            "await waitUntil(() => allItems().some((item) => item.what.includes('EDITED')));
             assertEqual([cluster.time(), roles()[1]], [2.5e6, 'down']);
             assert(!isVisible('#notice'), 'no notice');",
        );
        std::fs::write(&path, source).unwrap();
    }
}
