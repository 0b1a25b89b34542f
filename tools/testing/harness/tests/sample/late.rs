//! Samples whose process is paused for a second, as on an overloaded machine.

use std::process::Command;

pub fn fails_after_a_pause() {
    pause_this_process();
    harness::fail("expected one leader, got none");
}

pub fn is_wrong_after_a_pause() {
    pause_this_process();
    harness::WrongResult("get wrong value".to_string()).raise();
}

fn pause_this_process() {
    // The first sleep lets the watchdog start.
    let script = "sleep 1; kill -STOP $PPID; sleep 1; kill -CONT $PPID";
    let status = Command::new("sh").args(["-c", script]).status();
    assert!(status.expect("sh starts").success());
}
