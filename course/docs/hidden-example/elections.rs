//! A hidden test for Lab 2. `make_config` is the one in raft/tests/config.rs.

use crate::config::make_config;

pub fn test_two_leaders_fail_2a() {
    let cfg = make_config(5, false);
    cfg.begin("Test (2A): two leaders fail in a row");

    for _ in 0..2 {
        let leader = cfg.check_one_leader();
        cfg.disconnect(leader);
    }
    cfg.check_one_leader();

    cfg.end();
}
