//! `make storm`, a chaos test: injects faults into real servers while clients use them.
//!
//! A storm passes only if the clients complete operations, no clerk panics, no server exits, every
//! client reads every key at the end, and the whole history is linearizable.

mod clients;
mod failure;
mod nemesis;

use crate::supervisor::{Notice, Supervisor};
use anyhow::{Result, bail, ensure};
use clients::Clients;
use harness::record::{self, actions::Action};
use labrpc::ClientEnd;
use linearizability::CheckResult;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::thread::sleep;
use std::time::{Duration, Instant};
use store_server::data_dir;

/// How long the clients may take to make progress without faults. This allows for a busy machine.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the linearizability checker may take.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The exit code if the linearizability checker times out, so that the storm neither passes nor
/// fails.
const CHECK_TIMED_OUT_EXIT_CODE: i32 = 2;

/// Fails if `folder` holds server data or logs that an earlier storm did not create, because a
/// storm starts by deleting them.
///
/// Call this before creating the folder's `secret` file. Both `make serve` and `make storm` leave
/// that file, but only `make serve` also leaves one named `code`. A folder with `secret` and
/// without `code` has therefore been used only by storms.
pub fn check_no_user_data_is_deleted(folder: &Path, servers: usize) -> Result<()> {
    if folder.join("secret").exists() && !folder.join("code").exists() {
        return Ok(());
    }
    for i in 0..servers {
        for name in [format!("server-{i}"), format!("server-{i}.log")] {
            let path = folder.join(name);
            ensure!(
                !path.exists(),
                "--storm would delete {}, which no storm created. Name a new or empty folder with \
                 --data.",
                path.display()
            );
        }
    }
    Ok(())
}

/// Starts the servers with empty data, injects faults for `duration`, and prints the verdict.
pub fn run(
    supervisor: &Arc<Supervisor>,
    notices: &Receiver<Notice>,
    ends: &[ClientEnd],
    duration: Duration,
) -> Result<()> {
    record::enable();
    record::set_title("Storm");
    record::set_server_count(ends.len());
    start_empty_servers(supervisor)?;
    let storm = Storm {
        supervisor,
        notices,
        clients: Clients::start(ends),
    };
    storm.wait_for_clients("made almost no progress, even before any fault", || {
        clients::completed_operations() >= nemesis::OPERATIONS_BETWEEN_FAULTS
    })?;
    storm.inject_faults(duration)?;
    storm.clients.stop();
    storm.wait_for_clients("did not finish after all faults were repaired", || {
        storm.clients.have_finished()
    })?;

    let HistoryCheck {
        operations,
        has_timed_out,
    } = storm.check_history()?;
    if has_timed_out {
        eprintln!(
            "NOT JUDGED: {} s were not enough to check {operations} operations. \
             Run the storm with fewer SECONDS.",
            CHECK_TIMEOUT.as_secs()
        );
        std::process::exit(CHECK_TIMED_OUT_EXIT_CODE);
    }
    let steps = record::recorded_steps().as_slice().len();
    println!(
        "{operations} operations in spite of {steps} steps of disturbance: \
         their history is linearizable"
    );
    Ok(())
}

fn start_empty_servers(supervisor: &Arc<Supervisor>) -> Result<()> {
    let config = &supervisor.config;
    let servers = 0..supervisor.server_count();
    for server in servers.clone() {
        data_dir::remove_server(&config.folder, server);
        // The file exists only if there was an earlier storm.
        let _ = std::fs::remove_file(config.log_path(server));
    }
    data_dir::prepare(&config.folder, servers.clone(), servers.len())?;
    for server in servers {
        supervisor.perform(&Action::Restart(server))?;
    }
    Ok(())
}

/// The result of a linearizability check that found no violation, either because there is none or
/// because it timed out.
struct HistoryCheck {
    operations: usize,
    has_timed_out: bool,
}

struct Storm<'a> {
    supervisor: &'a Arc<Supervisor>,
    notices: &'a Receiver<Notice>,
    clients: Clients,
}

impl Storm<'_> {
    fn inject_faults(&self, duration: Duration) -> Result<()> {
        let started = Instant::now();
        let mut last_check = started;
        while started.elapsed() < duration {
            nemesis::inject_and_repair(self.supervisor)?;
            // Checks take longer as the history grows, so they become less frequent.
            if last_check.elapsed() > MIN_CHECK_INTERVAL.max(started.elapsed() / 10) {
                self.check_history()?;
                last_check = Instant::now();
            }
            self.check_no_server_or_clerk_failed()?;
        }
        Ok(())
    }

    /// Waits until `is_done` returns true. If that takes too long, fails with the message "the
    /// clients {problem}".
    fn wait_for_clients(&self, problem: &str, is_done: impl Fn() -> bool) -> Result<()> {
        let deadline = Instant::now() + PROGRESS_TIMEOUT;
        while !is_done() {
            self.check_no_server_or_clerk_failed()?;
            if Instant::now() >= deadline {
                let slow_disk = self.supervisor.slow_disk();
                self.check_history()?;
                let mut message = format!(
                    "the clients {problem} (waited {} s):\n{}",
                    PROGRESS_TIMEOUT.as_secs(),
                    report::format_operations()
                );
                if let Some(slow_disk) = slow_disk {
                    message += &format!("\n{slow_disk}\nRun the storm on a local, idle disk.");
                }
                bail!(message);
            }
            sleep(Duration::from_millis(10));
        }
        self.check_no_server_or_clerk_failed()
    }

    /// Fails if the data folder is gone, a server has exited on its own, or a clerk has panicked.
    fn check_no_server_or_clerk_failed(&self) -> Result<()> {
        self.supervisor.folder.check()?;
        if let Some(exit) = self.supervisor.first_unexpected_exit() {
            bail!(failure::describe_exit(&self.supervisor.config, exit));
        }
        if let Some(client) = self.clients.find_panicked() {
            bail!(
                "the clerk of client {client} panicked (see above).\n\
                 Fix kvraft/src/client.rs, and check it with make lab3a."
            );
        }
        Ok(())
    }

    /// Fails if the history is not linearizable.
    fn check_history(&self) -> Result<HistoryCheck> {
        let history = self.clients.history();
        let (result, operations) = history.check(CHECK_TIMEOUT);
        ensure!(
            result != CheckResult::Illegal,
            failure::report_violation(&self.supervisor.config, self.notices, history)
        );
        Ok(HistoryCheck {
            operations,
            has_timed_out: result == CheckResult::Unknown,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::check_no_user_data_is_deleted;

    #[test]
    fn a_storm_replaces_only_the_data_of_earlier_storms() {
        for (files, is_allowed) in [
            (&[][..], true),
            (&["secret", "server-0", "server-0.log"], true),
            (&["secret", "code", "server-2"], false),
            (&["server-1.log"], false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            for file in files {
                std::fs::write(folder.path().join(file), "").unwrap();
            }
            let result = check_no_user_data_is_deleted(folder.path(), 3);
            assert_eq!(result.is_ok(), is_allowed, "{files:?}");
        }
    }
}
