//! Warns about a call into the solution that is stuck, so that a student in real time need not wait
//! for the time limit. This cannot fail the test, because the other servers may be enough to pass.

use super::{hang, output};
use crate::terminal::wrap_message;
use report::Explanation;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long a call must be stuck before the user is warned. Even an RPC to a disconnected server
/// returns sooner.
const STUCK_WARNING_DELAY: Duration = Duration::from_secs(10);

/// Prints the warning if a call is stuck, unless it has been printed already.
pub(super) fn warn_once_if_stuck() {
    static HAS_WARNED: AtomicBool = AtomicBool::new(false);
    let Some(call) = find_stuck_call() else {
        return;
    };
    if HAS_WARNED.swap(true, Ordering::Relaxed) {
        return;
    }
    let mut text = format!(
        "\nwarning: {call} has been stuck for {} s. The test goes on.\n{}",
        STUCK_WARNING_DELAY.as_secs(),
        hang::format_pending_rpcs()
    );
    if let Some(diagnosis) = hang::diagnose_stuck_threads() {
        let Explanation { summary, body, .. } = Explanation::from(&diagnosis);
        text += &format!("  note: {summary}\n{body}\n");
    }
    output::write_stderr(&wrap_message(&text));
}

/// Names a call that has been stuck for [`STUCK_WARNING_DELAY`], if there is one.
fn find_stuck_call() -> Option<String> {
    let cutoff = record::elapsed().checked_sub(STUCK_WARNING_DELAY)?;
    if let Some((server, since)) = record::unresponsive_server()
        && since <= cutoff
    {
        return Some(format!("a call of `get_state` on server {server}"));
    }
    if let Some((function, since)) = record::oldest_solution_call()
        && since <= cutoff
    {
        return Some(format!("a call of `{function}`"));
    }
    record::with_operations(|operations| {
        // One clerk may be cut off for a long time, so it is stuck only if all others are too.
        let is_idle = operations
            .recently_ended()
            .all(|operation| operation.ends_before(cutoff));
        let call = operations
            .pending()
            .find(|call| call.what.key().is_some() && call.at <= cutoff)?;
        is_idle.then(|| format!("the clerk's {}", call.what))
    })
}
