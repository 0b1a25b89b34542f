//! The signals that stop the grader.

use procfs_core::FromRead;
use procfs_core::process::Status;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

/// Returns the signals that the grader should handle by stopping: `SIGHUP`, `SIGINT` and `SIGTERM`.
///
/// A signal that this process currently ignores is left out, because installing a handler for it
/// would defeat `nohup`. If the system does not say which signals are ignored, `SIGHUP` is left
/// out.
pub fn termination_signals() -> Vec<i32> {
    let status = Status::from_file("/proc/self/status").ok();
    signals_not_ignored_in(status.map(|status| status.sigign))
}

fn signals_not_ignored_in(mask: Option<u64>) -> Vec<i32> {
    let bit = |signal: i32| 1 << (signal - 1);
    let ignored = mask.unwrap_or(bit(SIGHUP));
    let mut signals = vec![SIGHUP, SIGINT, SIGTERM];
    signals.retain(|&signal| ignored & bit(signal) == 0);
    signals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ignored_signal_stays_ignored() {
        for (mask, expected) in [
            (Some(0x1000), &[SIGHUP, SIGINT, SIGTERM][..]),
            (Some(0x1001), &[SIGINT, SIGTERM]),
            (None, &[SIGINT, SIGTERM]),
        ] {
            assert_eq!(signals_not_ignored_in(mask), expected, "{mask:?}");
        }
    }
}
