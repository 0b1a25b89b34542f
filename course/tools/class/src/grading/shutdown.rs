//! Handles Ctrl-C and other termination signals. A signal only sets a flag, so the running graders
//! can clean up before the process exits.

use anyhow::{Context, Result, ensure};
use signal_hook::consts::SIGINT;
use signal_hook::{flag, low_level};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// A flag that says whether the run has been asked to stop. Only a value from
/// [`Shutdown::on_signals`] is set by signals.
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
        for signal in grade::termination_signals() {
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

    /// If a termination signal has arrived, kills this process with that signal. A calling shell
    /// then sees that the process was interrupted, and stops its script too.
    pub fn reraise_signal(&self) {
        if let Ok(signal @ 1..) = i32::try_from(self.signal.load(Ordering::SeqCst)) {
            // If this fails, the caller exits with an error code instead.
            let _ = low_level::emulate_default_handler(signal);
        }
    }
}
