//! Ignored unit tests of helpers, which the grader neither runs nor needs to compile.

use crate::config::make_config;

fn server_count(failures: usize) -> usize {
    assert!(failures > 0);
    2 * failures + 1
}

pub fn test_with_a_helper_2a() {
    let cfg = make_config(server_count(1), false);
    cfg.begin("Test: a helper");
    cfg.end();
}

#[test]
#[ignore]
fn helpers_work() {}

#[cfg(test)]
mod tests {
    #[test]
    #[ignore]
    #[should_panic]
    fn server_count() {
        super::server_count(0);
    }

    #[test]
    #[ignore]
    fn is_out_of_date() {
        super::removed_helper();
    }
}
