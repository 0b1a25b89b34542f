//! The service of part 2D. It takes snapshots, and checks everything that Raft delivers.

use cluster::{CheckedService, Incarnation, SnapshotChecker, Violation};
use harness::record::{self, on_server};
use raft::{ApplyMsg, Persister, Raft};
use std::sync::{Arc, OnceLock, Weak};

/// The defaults for the items that `enable_2d_tests!` adds to `Raft`. A type's own items take
/// precedence over those of a trait, so these apply only to a solution that has not opted in.
#[allow(dead_code, reason = "unused if the solution has opted in")]
trait Without2D {
    const HAS_2D_INTERFACE: bool = false;

    fn take_2d_snapshot(_rf: &Arc<Raft>, _index: usize, _bytes: Vec<u8>) {}

    fn read_2d_snapshot(_msg: &ApplyMsg) -> Option<(usize, &[u8])> {
        None
    }
}

impl Without2D for Raft {}

/// Whether `raft.rs` has opted in to the tests of 2D.
pub const IS_2D_ENABLED: bool = Raft::HAS_2D_INTERFACE;

/// The part of a test that follows the services, and decides when they take snapshots.
pub trait ServiceObserver: Send + Sync {
    /// Called when the service of `server` has a snapshot's state, which is that after `index`.
    fn on_restore(&self, server: usize, incarnation: &Incarnation, index: usize);

    /// Called after each command. If the service should take a snapshot now, returns its index,
    /// which is at most the command's `index`.
    fn choose_snapshot_index(&self, server: usize, index: usize, disk: &Persister)
    -> Option<usize>;
}

/// What the services of all servers share.
#[derive(Clone)]
pub struct SnapshotServices {
    checker: Arc<SnapshotChecker>,
    observer: Arc<dyn ServiceObserver>,
}

impl SnapshotServices {
    /// Fails the test if the solution has not opted in, so that a skip cannot count as a pass.
    pub fn new(observer: Arc<dyn ServiceObserver>) -> SnapshotServices {
        if !IS_2D_ENABLED {
            harness::fail(harness::PART_2D_SKIPPED);
        }
        SnapshotServices {
            checker: Arc::default(),
            observer,
        }
    }

    /// Creates the service for a server that is about to start. It restores the persisted snapshot
    /// itself, because Raft does not have to deliver that one.
    pub fn start(
        &self,
        server: usize,
        incarnation: Incarnation,
        disk: Arc<Persister>,
    ) -> SnapshotService {
        let checked = self.checker.start_service(server, &disk.read_snapshot());
        if let Some(index) = checked.persisted_index() {
            self.observer.on_restore(server, &incarnation, index);
        }
        SnapshotService {
            checked,
            observer: self.observer.clone(),
            raft: Arc::default(),
            server,
            incarnation,
            disk,
            has_state: false,
        }
    }
}

/// The service of one server, from the server's start until its crash.
pub struct SnapshotService {
    /// The server, once `make` has returned. The reference is weak, because a solution may close
    /// the apply channel only when it is dropped.
    pub raft: Arc<OnceLock<Weak<Raft>>>,
    checked: CheckedService,
    observer: Arc<dyn ServiceObserver>,
    server: usize,
    incarnation: Incarnation,
    disk: Arc<Persister>,
    /// Whether the service has received a command yet.
    has_state: bool,
}

impl SnapshotService {
    /// Handles a message from the apply channel, and passes a command on to `on_command`.
    ///
    /// A crashed server is ignored, because it may rely on state that it could no longer persist.
    pub fn receive(&mut self, msg: &ApplyMsg, on_command: &mut dyn FnMut(&ApplyMsg)) {
        if !self.incarnation.is_alive() {
            return;
        }
        // As in the other tests, a command at index 0 is the log's placeholder.
        if msg.command_valid && msg.command_index > 0 {
            self.receive_command(msg, on_command);
        } else if let Some((index, bytes)) = Raft::read_2d_snapshot(msg) {
            let server = self.server;
            on_server(server, || {
                log::info!("delivers a snapshot up to index {index}");
            });
            let result = self.checked.receive_snapshot(index, bytes);
            result.unwrap_or_else(|violation| fail(&violation));
            self.observer.on_restore(server, &self.incarnation, index);
        }
    }

    fn receive_command(&mut self, msg: &ApplyMsg, on_command: &mut dyn FnMut(&ApplyMsg)) {
        let server = self.server;
        let index = msg.command_index;
        let command: i64 = labgob::decode(&msg.command).unwrap_or_else(|e| {
            record::focus_on_index(server, index);
            fail_with_wrong_result(&format!(
                "Validity: server {server} applied an undecodable command at index {index}\n  {e}"
            ))
        });
        let result = self.checked.receive_command(index, command);
        let previous = result.unwrap_or_else(|violation| {
            record::command_applied(server, index, command);
            fail(&violation)
        });
        if !self.has_state {
            self.has_state = true;
            self.observer
                .on_restore(server, &self.incarnation, previous);
        }
        on_command(msg);

        if let Some(rf) = self.raft.get().and_then(Weak::upgrade)
            && let Some(index) = self
                .observer
                .choose_snapshot_index(server, index, &self.disk)
            && let Some(bytes) = self.checked.take_snapshot(index)
        {
            // Like a real service, this one receives nothing until the call returns.
            on_server(server, || {
                log::info!("its service calls snapshot({index})");
                Raft::take_2d_snapshot(&rf, index, bytes);
            });
        }
    }
}

fn fail(violation: &Violation) -> ! {
    record::focus_on_index(violation.server, violation.index);
    fail_with_wrong_result(&violation.message)
}

/// Fails the test without a backtrace, which would show only the test's own service.
pub fn fail_with_wrong_result(message: &str) -> ! {
    harness::fail_with(harness::Failure {
        kind: harness::FailureKind::WrongResult,
        ..harness::Failure::from_message(message)
    })
}
