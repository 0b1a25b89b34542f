//! Prints the supervisor's notices at the prompt.

use super::console;
use super::status::{SLOW_DISK_ADVICE, format_bytes};
use crate::supervisor::{Notice, UnexpectedExit};
use std::time::Duration;
use store_server::control::LargeSaves;

/// If a disk sync takes at least this long, it can cause an election. The user is then warned about
/// the slow disk, even if the store still answers.
const DISRUPTIVE_SYNC_TIME: Duration = Duration::from_millis(300);

/// Advice for a server that panicked. The usual cause is that new code cannot decode the data that
/// the old code persisted.
const CHANGED_FORMAT_ADVICE: &str =
    "If you changed Op or Raft's persisted state, undo that, or run make serve with a new DATA.";

/// Prints the supervisor's reports about servers, such as elections and exits. The hints about
/// large saves and a slow disk are each printed only once.
pub struct NoticePrinter {
    snapshot_threshold: Option<usize>,
    has_printed_save_hint: bool,
    has_printed_disk_hint: bool,
}

impl NoticePrinter {
    pub fn new(snapshot_threshold: Option<usize>) -> NoticePrinter {
        NoticePrinter {
            snapshot_threshold,
            has_printed_save_hint: false,
            has_printed_disk_hint: false,
        }
    }

    pub fn print(&mut self, notice: &Notice) {
        let message = match notice {
            // Scripts read this line to find the leader.
            Notice::Elected { server, term, .. } => format!("server {server} leads in term {term}"),
            Notice::CrashedAtSave { server } => format!("server {server} crashed at a save"),
            Notice::Exited(exit) => describe_exit(*exit),
            Notice::LargeSaves { .. } if self.has_printed_save_hint => return,
            Notice::LargeSaves { server, saves } => {
                self.has_printed_save_hint = true;
                format!("Hint: {}", self.large_saves_hint(*server, *saves))
            }
            Notice::SlowDisk(report) => {
                if self.has_printed_disk_hint || report.sync_time < DISRUPTIVE_SYNC_TIME {
                    return;
                }
                self.has_printed_disk_hint = true;
                format!("{report}\n{SLOW_DISK_ADVICE}")
            }
        };
        console::print(&message);
    }

    fn large_saves_hint(&self, server: usize, saves: LargeSaves) -> String {
        match saves {
            LargeSaves::WholeLog(bytes) => {
                let remedy = match self.snapshot_threshold {
                    None => "Once Lab 3B passes, use make serve LAB=3B, which keeps the log short.",
                    Some(_) => "A smaller SNAPSHOT_BYTES keeps the log shorter.",
                };
                let size = format_bytes(bytes);
                format!("server {server} rewrites {size} on every save, which is slow.\n{remedy}")
            }
            LargeSaves::Snapshots(bytes) => format!(
                "server {server} writes a snapshot of {} for every {} of log, which is slow.\n\
                 To take fewer snapshots, restart with SNAPSHOT_BYTES={}.",
                format_bytes(bytes),
                format_bytes(self.snapshot_threshold.unwrap_or_default()),
                bytes / 4
            ),
        }
    }
}

fn describe_exit(exit: UnexpectedExit) -> String {
    if exit.has_unusable_data() {
        format!("{exit}, because it cannot use its data (see above).")
    } else if exit.is_panic() {
        format!(
            "{exit}, because it panicked (see above).\n\
             {CHANGED_FORMAT_ADVICE}\n\
             Otherwise fix the bug, and type build."
        )
    } else {
        format!("{exit}. Type restart {} to start it again.", exit.server)
    }
}
