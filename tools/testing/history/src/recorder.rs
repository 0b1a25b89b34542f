//! Collects the clients' operations, and runs the linearizability checker on them.

use crate::anomaly::KvOperation;
use crate::explanation::explain_violations;
use linearizability::{CheckResult, KvInput, KvModel, KvOp, KvOutput, check_operations_timeout};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// The checker's timeout in `make hunt` and `make play`, in virtual time. It is effectively
/// infinite, which is safe because their histories are short and take milliseconds to check.
const SIMULATED_LINEARIZABILITY_TIMEOUT: Duration = Duration::from_secs(100_000);

/// [`History::has_violation`] checks again once the history has grown by one part in this many. All
/// of its checks together then cost about this many times as much as the last one.
const RECHECK_GROWTH_DIVISOR: usize = 8;

/// The real time that one such check may take. It usually needs less than a millisecond.
const RECHECK_TIMEOUT: Duration = Duration::from_millis(200);

/// The operations of all clients, each with its result and the times of its call and return.
pub struct History {
    started: Instant,
    last_timestamp: Mutex<i64>,
    log: Mutex<OperationLog>,
}

#[derive(Default)]
struct OperationLog {
    completed: Vec<KvOperation>,
    /// For each operation in `completed`, its ID in the test's recording.
    recording_ids: Vec<u64>,
    pending_writes: Vec<PendingWrite>,
    /// The length of `completed` at which [`History::has_violation`] checks again.
    next_check_length: usize,
}

impl OperationLog {
    /// Calls `f` with the completed operations followed by the pending writes, and with their IDs
    /// in the recording. The ID of a pending write is not known yet, so it is given as
    /// `u64::MAX`.
    fn with_all_operations<T>(&mut self, f: impl FnOnce(&[KvOperation], &[u64]) -> T) -> T {
        let completed_count = self.completed.len();
        let pending = self.pending_writes.iter();
        self.completed
            .extend(pending.map(|write| write.operation.clone()));
        self.recording_ids.resize(self.completed.len(), u64::MAX);
        let result = f(&self.completed, &self.recording_ids);
        self.completed.truncate(completed_count);
        self.recording_ids.truncate(completed_count);
        result
    }
}

/// A write that has not returned yet. The checker needs it because it may already have taken
/// effect.
struct PendingWrite {
    client: usize,
    operation: KvOperation,
}

impl Default for History {
    fn default() -> History {
        History::new()
    }
}

impl History {
    /// Creates an empty history whose clock starts now.
    pub fn new() -> History {
        History {
            started: Instant::now(),
            last_timestamp: Mutex::new(0),
            log: Mutex::default(),
        }
    }

    /// Calls `run` to perform an operation, and adds the operation to the history.
    ///
    /// `run` returns the value that a get read, and the operation's ID in the test's recording.
    pub fn record(&self, input: KvInput, run: impl FnOnce(&KvInput) -> (String, u64)) {
        let call = self.take_timestamp();
        let (value, recording_id) = run(&input);
        let operation = KvOperation {
            input,
            call,
            output: KvOutput { value },
            ret: self.take_timestamp(),
        };
        let mut log = self.log.lock();
        log.completed.push(operation);
        log.recording_ids.push(recording_id);
    }

    /// Like [`History::record`], but allows the history to be checked while the operation is still
    /// in progress. Each `client` may have only one operation in progress at a time.
    pub fn record_pending(
        &self,
        client: usize,
        input: KvInput,
        run: impl FnOnce(&KvInput) -> (String, u64),
    ) {
        if input.op != KvOp::Get {
            let operation = KvOperation {
                input: input.clone(),
                call: self.take_timestamp(),
                output: KvOutput {
                    value: String::new(),
                },
                ret: i64::MAX,
            };
            let write = PendingWrite { client, operation };
            self.log.lock().pending_writes.push(write);
        }
        self.record(input, run);
        let mut log = self.log.lock();
        log.pending_writes.retain(|write| write.client != client);
    }

    /// The nanoseconds since the history was created. Operations are timestamped with this clock.
    pub fn elapsed_nanos(&self) -> i64 {
        self.started.elapsed().as_nanos() as i64
    }

    /// Returns the current time, raised if necessary to exceed all earlier timestamps.
    ///
    /// The virtual clock stands still between a client's operations, and the checker would treat
    /// operations that share a timestamp as concurrent.
    fn take_timestamp(&self) -> i64 {
        let now = self.elapsed_nanos();
        let mut last = self.last_timestamp.lock();
        *last = now.max(*last + 1);
        *last
    }

    /// Checks whether the history is linearizable. Returns the result and the number of operations.
    ///
    /// The result is [`CheckResult::Unknown`] if the checker needs longer than `timeout`.
    pub fn check(&self, timeout: Duration) -> (CheckResult, usize) {
        self.log.lock().with_all_operations(|operations, _| {
            let result = check_operations_timeout(&KvModel, operations, timeout);
            (result, operations.len())
        })
    }

    /// Returns true if the history is already known not to be linearizable, which no later
    /// operation can change. All writes must be recorded with [`History::record_pending`].
    ///
    /// This is cheap enough to call after each operation, because most calls check nothing. So a
    /// violation may show only some operations later, and a test must still end with
    /// [`History::check`]. The search takes no virtual time.
    pub fn has_violation(&self) -> bool {
        let mut log = self.log.lock();
        let length = log.completed.len();
        if length < log.next_check_length {
            return false;
        }
        let result = log.with_all_operations(|operations, _| {
            harness::unsimulated(|| check_operations_timeout(&KvModel, operations, RECHECK_TIMEOUT))
        });
        log.next_check_length = match result {
            // The history only gets harder, and the clients wait while it is checked.
            CheckResult::Unknown => usize::MAX,
            CheckResult::Ok | CheckResult::Illegal => length + length / RECHECK_GROWTH_DIVISOR + 1,
        };
        result == CheckResult::Illegal
    }

    /// Fails a simulated test if the history is not linearizable.
    ///
    /// `context` is appended to the failure message, for example to say that an earlier check
    /// passed. Only the results of operations count, so a correct solution passes whether it reads
    /// through the log or with ReadIndex, and however often its clerks resend a request.
    pub fn assert_linearizable(&self, context: &str) {
        let (result, count) = self.check(SIMULATED_LINEARIZABILITY_TIMEOUT);
        match result {
            CheckResult::Ok => {}
            CheckResult::Illegal => harness::fail(&format!(
                "Linearizability: no order of the {count} operations explains all \
                 results{context}{}",
                self.explain()
            )),
            CheckResult::Unknown => panic!("the checker timed out on {count} operations"),
        }
    }

    /// Explains why the history is not linearizable, with a few lines about its first violation.
    /// Also records each key's counterexample for the failure report.
    ///
    /// Returns an empty string if the test is not being recorded or its failures are brief, because
    /// finding an explanation takes longer than the check itself.
    pub fn explain(&self) -> String {
        if harness::has_brief_failures() {
            return String::new();
        }
        self.log
            .lock()
            .with_all_operations(|operations, recording_ids| {
                explain_violations(operations, recording_ids, self.started)
            })
    }
}
