//! A hidden test for Lab 2. `Config` is the one in raft/tests/config.rs.

use crate::config::Config;

pub fn test_two_leaders_fail_2a() {
    let cfg = Config::new(5, false);
    cfg.begin("Test (2A): two leaders fail in a row");

    for _ in 0..2 {
        let leader = cfg.check_one_leader();
        cfg.disconnect(leader);
    }
    cfg.check_one_leader();

    cfg.end();
}
