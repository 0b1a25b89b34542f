//! The thread that watches the parent, the budget and the stacks. It is never simulated.

use super::budget::BudgetMeter;
use super::{ipc, stuck_warning, watchdog};
use crate::protocol::ChildMessage;
use sim::os::StdinEvent;
use std::time::Duration;

const BUDGET_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the thread. It exits this process if the parent dies, which closes standard input.
pub(super) fn start() -> std::io::Result<()> {
    let (started_sender, started) = std::sync::mpsc::channel();
    std::thread::Builder::new()
        .name("harness-parent".to_string())
        .spawn(move || {
            let _ = started_sender.send(());
            watch();
        })?;
    // Wait until the thread is running. std registers each new thread in a global table, and no
    // real thread may modify that table during a simulation.
    let _ = started.recv();
    Ok(())
}

fn watch() -> ! {
    let mut meter = BudgetMeter::default();
    loop {
        watchdog::poll_stack_overflow();
        match sim::os::wait_for_stdin(BUDGET_POLL_INTERVAL) {
            Some(StdinEvent::Closed) => sim::os::exit_at_once(1),
            Some(StdinEvent::Input) => stuck_warning::interrupt(),
            _ => {
                if let Some(limit) = meter.poll() {
                    ipc::send_to_parent(ChildMessage::OverBudget { limit });
                }
            }
        }
    }
}
