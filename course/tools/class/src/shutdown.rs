//! Turns the signals that end a run into a request, so that the graders can clean up first.

use anyhow::{Context, Result, ensure};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::{flag, low_level};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Whether the run has been asked to stop. The default value does not react to signals.
#[derive(Default)]
pub struct Shutdown {
    is_requested: Arc<AtomicBool>,
    /// The last signal that arrived, or zero.
    signal: Arc<AtomicUsize>,
}

impl Shutdown {
    /// Makes `SIGHUP`, `SIGINT` and `SIGTERM` request a shutdown. A second Ctrl-C ends the process
    /// at once.
    pub fn on_signals() -> Result<Shutdown> {
        const CONTEXT: &str = "cannot install signal handlers";
        let shutdown = Shutdown::default();
        for signal in handled_signals() {
            let is_requested = || shutdown.is_requested.clone();
            if signal == SIGINT {
                flag::register_conditional_default(signal, is_requested()).context(CONTEXT)?;
            }
            let number = usize::try_from(signal)?;
            flag::register_usize(signal, shutdown.signal.clone(), number).context(CONTEXT)?;
            flag::register(signal, is_requested()).context(CONTEXT)?;
        }
        Ok(shutdown)
    }

    pub fn request(&self) {
        self.is_requested.store(true, Ordering::SeqCst);
    }

    pub fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::SeqCst)
    }

    /// Fails if a shutdown was requested.
    pub fn check(&self) -> Result<()> {
        ensure!(
            !self.is_requested(),
            "The run was interrupted. Repeat the command to resume."
        );
        Ok(())
    }

    /// Ends the process with the signal that arrived, if any, so that a shell stops its script too.
    pub fn reraise_signal(&self) {
        if let Ok(signal @ 1..) = i32::try_from(self.signal.load(Ordering::SeqCst)) {
            // If this fails, the caller exits with an error code instead.
            let _ = low_level::emulate_default_handler(signal);
        }
    }
}

/// Returns the signals that should stop a run. A handler must not undo `nohup`, so this leaves out
/// the signals that the process ignores, and `SIGHUP` if the system does not list them.
pub fn handled_signals() -> Vec<i32> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    signals_not_ignored_in(&status)
}

fn signals_not_ignored_in(status: &str) -> Vec<i32> {
    let bit = |signal: i32| 1 << (signal - 1);
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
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
        for (status, expected) in [
            (
                "SigIgn:\t0000000000001000\n",
                &[SIGHUP, SIGINT, SIGTERM][..],
            ),
            ("SigIgn:\t0000000000001001\n", &[SIGINT, SIGTERM]),
            ("", &[SIGINT, SIGTERM]),
        ] {
            assert_eq!(signals_not_ignored_in(status), expected, "{status}");
        }
    }
}
