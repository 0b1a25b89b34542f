//! Hidden tests with each attribute. Correct code passes all but the last one.

use crate::config::make_config;
use std::time::Duration;

#[test]
#[ignore = "not ready"]
pub fn test_unfinished_2a() {
    todo!()
}

macro_rules! with_attribute {
    (#[$attribute:meta] $function:item) => {
        #[$attribute]
        $function
    };
}

with_attribute! {
    #[ignore]
    pub fn test_in_a_macro_2a() {
        todo!()
    }
}

/// Only a simulated network has a latency.
#[test(simulated)]
pub fn test_long_quiet_2a() {
    assert!(harness::latency().usual.is_some(), "it runs in real time");
    let cfg = make_config(3, false);
    cfg.begin("Test: a minute of quiet");
    std::thread::sleep(Duration::from_secs(60));
    cfg.check_one_leader();
    cfg.end();
}

#[test]
pub fn test_returns_ok_2a() -> Result<(), String> {
    let cfg = make_config(3, false);
    cfg.begin("Test: a result");
    cfg.end();
    Ok(())
}

pub fn test_returns_an_error_2a() -> Result<(), String> {
    Err("no luck".to_string())
}
