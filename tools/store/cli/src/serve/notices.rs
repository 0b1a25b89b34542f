//! Prints the supervisor's notices at the prompt.

use super::status::format_bytes;
use crate::supervisor::Notice;
use store_server::control::LargeSaves;

/// Prints notices, with at most one hint about large saves.
pub struct Printer {
    snapshot_threshold: Option<usize>,
    has_printed_hint: bool,
}

impl Printer {
    pub fn new(snapshot_threshold: Option<usize>) -> Printer {
        Printer {
            snapshot_threshold,
            has_printed_hint: false,
        }
    }

    pub fn print(&mut self, notice: &Notice) {
        match notice {
            // Scripts read this line to find the leader.
            Notice::Elected { server, term, .. } => {
                println!("server {server} leads in term {term}")
            }
            Notice::Crashed { server } => println!("server {server} crashed at a save"),
            Notice::Exited(exit) => {
                println!("{exit}. Type restart {} to start it again.", exit.server);
            }
            Notice::LargeSaves { .. } if self.has_printed_hint => {}
            Notice::LargeSaves { server, saves } => {
                self.has_printed_hint = true;
                println!("Hint: {}", self.hint(*server, *saves));
            }
        }
    }

    fn hint(&self, server: usize, saves: LargeSaves) -> String {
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
