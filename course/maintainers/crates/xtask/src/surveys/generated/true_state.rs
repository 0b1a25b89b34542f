//! Makes the model answer log every change of its Raft state, and reads those lines back.

use anyhow::{Context as _, Result, bail, ensure};
use xshell::Shell;

const RAFT_PATH: &str = "raft/src/raft.rs";
/// Failure messages do not count this file as the student's code.
const UTIL_PATH: &str = "raft/src/util.rs";
const LINE_MARKER: &str = "true state: ";
/// The number that the model answer logs for the role of a leader.
const LEADER_ROLE: u64 = 2;

/// Replaces the lock of the model answer in the current folder. Every line keeps its number.
pub fn expose_true_state(shell: &Shell) -> Result<()> {
    let mut source = shell.read_file(RAFT_PATH)?;
    for (old, new) in [
        ("Mutex<State>", "crate::util::ObservedLock<State>"),
        (
            "Mutex::new(state)",
            "crate::util::ObservedLock::new(me, state)",
        ),
    ] {
        ensure!(source.contains(old), "the model answer has no {old}");
        source = source.replace(old, new);
    }
    source += "crate::util::make_state_observable!();\n";
    shell.write_file(RAFT_PATH, source)?;
    let mut util = shell.read_file(UTIL_PATH)?;
    util += include_str!("observed_lock.txt");
    util += include_str!("observable_state.txt");
    Ok(shell.write_file(UTIL_PATH, util)?)
}

/// The state of one server when it released its lock.
pub struct State {
    pub seconds: f64,
    pub server: u64,
    pub term: u64,
    pub is_leader: bool,
    pub commit_index: u64,
    pub last_applied: u64,
    last_included_index: u64,
    last_index: u64,
    /// The first index and the term of each run of entries with one term, newest first.
    runs: Vec<(u64, u64)>,
}

impl State {
    fn parse(line: &str, numbers: &str) -> Result<State> {
        let millis: f64 = line.split_whitespace().next().unwrap_or_default().parse()?;
        // The last number of a truncated line may be incomplete.
        let words = numbers.split_whitespace();
        let numbers = words.filter(|word| !word.ends_with("...")).map(str::parse);
        let numbers = numbers.collect::<Result<Vec<u64>, _>>()?;
        let Some((&[server, term, role, commit, applied, first, end], runs)) =
            numbers.split_first_chunk()
        else {
            bail!("too few numbers");
        };
        Ok(State {
            seconds: millis / 1000.0,
            server,
            term,
            is_leader: role == LEADER_ROLE,
            commit_index: commit,
            last_applied: applied,
            last_included_index: first,
            last_index: end.saturating_sub(1),
            runs: runs.as_chunks().0.iter().map(|&[i, t]| (i, t)).collect(),
        })
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        let (_, term) = self.runs.iter().find(|(first, _)| *first <= index)?;
        (index <= self.last_index).then_some(*term)
    }

    /// Whether the log has this entry, or the snapshot covers its index.
    pub fn has_entry(&self, index: u64, term: u64) -> bool {
        index < self.last_included_index || self.term_at(index) == Some(term)
    }
}

/// Reads the states of all servers from the log file of a failed run, in chronological order.
/// Returns none if the log is incomplete.
pub fn read_states(log: &str) -> Result<Vec<State>> {
    let mut states = Vec::new();
    if !log.contains("lines were not kept") {
        for line in log.lines() {
            if let Some((_, numbers)) = line.split_once(LINE_MARKER) {
                let state = State::parse(line, numbers);
                states.push(state.with_context(|| format!("cannot read the line {line}"))?);
            }
        }
    }
    Ok(states)
}
