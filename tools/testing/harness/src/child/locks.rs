//! Who keeps threads waiting for a lock, in a simulation.

use super::wait_reason::WaitReason;
use super::whereabouts::{Line, lines_of_solution};
use sim::LockWait;
use std::collections::BTreeMap;
use std::time::Duration;

/// A lock explains why something takes long if threads wait for it during at least this part of the time.
const PART: f64 = 0.5;

/// Watches who waits for a lock that another thread holds while it sleeps, or waits for something else.
pub struct LockMonitor {
    since: Duration,
}

/// Waits of the same kind: the function that takes the lock, the purpose of the thread that holds it, and what that one does, and where.
type Kind = (String, String, String);

/// Their times, and the longest with the thread that held the lock.
type Waits = (Vec<Duration>, (Duration, String));

impl LockMonitor {
    /// Watches from now on.
    pub fn start() -> LockMonitor {
        sim::watch_locks();
        LockMonitor {
            since: sim::elapsed().unwrap_or_default(),
        }
    }

    /// The lock that has slowed the solution down since then, in a sentence without a full stop. None: threads have waited for locks less than
    /// half of the time, or it is not known who held them.
    pub fn finish(self) -> Option<String> {
        let waits = sim::lock_waits();
        // When there are enough, no more are noted.
        let last = waits
            .last()
            .filter(|_| waits.len() == sim::MOST_LOCK_WAITS)
            .map(|wait| wait.since);
        let time = last.or(sim::elapsed())?.saturating_sub(self.since);
        sim::outside(|| explain(&waits, time))
    }
}

fn explain(waits: &[LockWait], time: Duration) -> Option<String> {
    let mut kinds: BTreeMap<Kind, Waits> = BTreeMap::new();
    let (mut covered, mut end) = (Duration::ZERO, Duration::ZERO);
    // They are in the order in which they began.
    for wait in waits {
        let Some(kind) = kind(wait) else { continue };
        let took = wait.until - wait.since;
        covered += wait.until.saturating_sub(wait.since.max(end));
        end = end.max(wait.until);
        let (times, longest) = kinds.entry(kind).or_default();
        times.push(took);
        if took > longest.0 {
            *longest = (took, wait.holder.0.clone());
        }
    }
    if covered.as_secs_f64() < time.as_secs_f64() * PART {
        return None;
    }
    let sum = |(_, (times, _)): &(Kind, Waits)| times.iter().sum::<Duration>();
    let ((function, _, deed), (times, (longest, holder))) = kinds.into_iter().max_by_key(sum)?;
    let (least, most) = (times.iter().min()?.as_millis(), longest.as_millis());
    let range = match least {
        0 => format!("up to {most}"),
        least if least == most => most.to_string(),
        least => format!("{least} to {most}"),
    };
    Some(format!(
        "{function} waits {range} ms for the lock that \"{holder}\" holds while it {deed}"
    ))
}

/// None: no thread of the solution waits because of another one.
fn kind(
    LockWait {
        waiter: (waiter, at),
        holder: (holder, holds),
        ..
    }: &LockWait,
) -> Option<Kind> {
    let (WaitReason::Lock, lines) = lines_of_solution(at)? else {
        return None;
    };
    let (deed, held_at) = lines_of_solution(holds)?;
    // The function that the solution's user has called, if the lock is taken in the same file.
    let named = |line: &&Line| line.file == lines[0].file && !line.function.is_empty();
    let function = lines
        .iter()
        .rfind(named)
        .and_then(|line| line.function.rsplit("::").next());
    // Tests ask for the state all the time, and nobody waits for them.
    if function == Some("get_state") && !waiter.starts_with("server ") {
        return None;
    }
    let function = function.map_or_else(|| format!("\"{waiter}\""), |name| format!("{name}()"));
    let purpose = holder
        .split_once(": ")
        .map_or(&**holder, |(_, purpose)| purpose);
    Some((
        function,
        purpose.to_string(),
        format!("{deed}, {}:{}", held_at[0].file, held_at[0].line),
    ))
}
