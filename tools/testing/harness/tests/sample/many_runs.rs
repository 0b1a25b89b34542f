//! Samples for tests that run side by side, or with many seeds.

use super::PASSED_LINE;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

fn partner_file() -> PathBuf {
    std::env::temp_dir().join("partner-has-run")
}

/// Passes only if the test after it runs at the same time.
pub fn partner_waits() {
    while !partner_file().exists() {
        sleep(Duration::from_millis(10));
    }
    println!("the first partner ends");
}

pub fn partner_signals() {
    println!("the second partner ends");
    std::fs::write(partner_file(), "").expect("the temporary folder is writable");
}

pub fn panics_in_a_slow_kill() {
    harness::mark_passed(PASSED_LINE);
    labrpc::go("server 0: kill", || {
        harness::run_as_part_of_test(|| {
            sleep(Duration::from_millis(300));
            panic!("kill panics");
        });
    });
}

pub fn never_checks_its_rule() {
    harness::warn_of_unchecked_rule("this test could not check its rule");
}

pub fn warns_with_some_seeds() {
    if rand::random() {
        never_checks_its_rule();
        harness::warn("term changed");
    }
}

pub fn prints_megabytes() {
    for number in 0..2000 {
        println!("line {number}: {}", "x".repeat(1000));
    }
}
