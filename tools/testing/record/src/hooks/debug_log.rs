//! Records lines of the debug log.

use crate::clock::elapsed;
use crate::log_buffer::LogBuffer;
use crate::recording::lock;
use line_formats::LogLine;
use std::sync::Mutex;
use std::time::Duration;

pub(crate) static LOG: Mutex<LogBuffer> = Mutex::new(LogBuffer::new());

/// Records a line of the debug log. In a simulation, call this inside [`sim::unsimulated`].
pub fn push_log_line(line: LogLine) {
    lock(&LOG).push(line);
}

/// Records the line that `make_line` builds from the current time, unless logging has used up its
/// time budget. In that case `make_line` is not called.
pub fn push_log_line_within_budget(make_line: impl FnOnce(Duration) -> LogLine) {
    let began_at = elapsed();
    // `make_line` may itself log, so it must run without the lock.
    if lock(&LOG).admit_line(began_at) {
        let line = make_line(began_at);
        let mut log = lock(&LOG);
        log.push(line);
        log.charge_time(elapsed() - began_at);
    }
}

/// Returns a copy of the recorded debug log. In a simulation, call this inside
/// [`sim::unsimulated`].
pub fn recorded_log() -> LogBuffer {
    lock(&LOG).clone()
}
