//! The service audit, which checks that the key/value service's state would survive a crash.
//!
//! It picks a few moments of the trial. For each, it restarts a throwaway cluster from the states
//! that the servers had persisted by then, and reads a key that gets only appends. It then resends
//! requests that had already been acknowledged, and reads the key again.
//!
//! A correct solution passes, because all servers could really have crashed at that moment, and a
//! clerk sends the same request again if the reply is lost.

use super::append::AcknowledgedAppend;
use super::finding::{AuditFinding, RestartedCluster};
use super::replay::{self, ReplayOutcome};
use super::sample::{self, CrashMoment, StallEndTimes};
use super::throwaway_cluster::ThrowawayCluster;
use crate::coverage::{Check, Coverage};
use cluster::{AnyCluster, DiskCopy};
use harness::record::{self, Rpc};
use labrpc::ClientEnd;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

/// How long an operation may take. It is twice the time that the assignment allows for an election.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the audit waits for the reply to a request that it has resent.
const RESEND_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a cluster gets to apply the entries of operations that have returned.
const APPLY_GRACE_PERIOD: Duration = Duration::from_millis(20);

/// What the service audit needs to know about a trial.
pub struct ServiceAudit {
    /// A key to which the clients only append.
    pub key: &'static str,
    /// All appends to that key, in the order in which they returned.
    pub appends: Vec<AcknowledgedAppend>,
    /// Reads a key with a new clerk that has these endpoints.
    pub get: fn(Vec<ClientEnd>, &str) -> String,
    /// Writes to some other key with a new clerk that has these endpoints.
    pub put_elsewhere: fn(Vec<ClientEnd>),
}

/// A crash of all servers that did not happen in the trial, but that the audit simulates afterward.
struct SimulatedCrash<'a> {
    at: Duration,
    /// What each server had persisted by then.
    states: Vec<&'a DiskCopy>,
    /// The server that the audit tries to have elected, so that a Get reads that server's state.
    preferred_leader: usize,
    /// The appends that had returned by then.
    acknowledged: &'a [AcknowledgedAppend],
}

impl ServiceAudit {
    /// Fails the trial if a restart loses or repeats an append. Call this after the cluster's own
    /// servers have stopped.
    pub(crate) fn run(
        &self,
        cluster: &AnyCluster,
        copies: &[DiskCopy],
        stalls: &StallEndTimes,
        coverage: &mut Coverage,
    ) {
        let moments = sample::choose_crash_moments(copies, stalls);
        let crashes: Vec<SimulatedCrash<'_>> = moments
            .into_iter()
            .filter_map(|moment| self.crash_at(cluster.n, copies, moment))
            .collect();
        for crash in &crashes {
            let leader = crash.preferred_leader;
            let started_at = harness::elapsed();
            if let Some(throwaway) =
                ThrowawayCluster::start_with_leader(cluster, &crash.states, leader)
            {
                self.audit_restart(&throwaway, crash, leader, started_at);
                coverage.count(Check::Restarts);
            }
        }
        if coverage.has_checked(Check::Restarts) {
            return;
        }
        // Servers may ignore requests for votes just after they start, for example to honor a
        // lease. An ordinary election takes longer, so it is only the fallback.
        for crash in &crashes {
            let started_at = harness::elapsed();
            if let Some((throwaway, leader)) =
                ThrowawayCluster::start_with_any_leader(cluster, &crash.states)
            {
                self.audit_restart(&throwaway, crash, leader, started_at);
                coverage.count(Check::Restarts);
            }
        }
    }

    /// Collects what each server had persisted, and which appends had been acknowledged, at
    /// `moment`. Returns `None` if no append had been acknowledged yet, or if a server had no
    /// persisted state.
    fn crash_at<'a>(
        &'a self,
        server_count: usize,
        copies: &'a [DiskCopy],
        moment: CrashMoment,
    ) -> Option<SimulatedCrash<'a>> {
        let at = copies[moment.next_copy].at;
        let earlier_copies = &copies[..moment.next_copy];
        let latest_copy = |server| earlier_copies.iter().rfind(|copy| copy.server == server);
        let acknowledged_count = self
            .appends
            .partition_point(|append| append.returned_at < at);
        (acknowledged_count > 0).then_some(SimulatedCrash {
            at,
            states: (0..server_count).map(latest_copy).collect::<Option<_>>()?,
            preferred_leader: moment.server,
            acknowledged: &self.appends[..acknowledged_count],
        })
    }

    fn audit_restart(
        &self,
        throwaway: &ThrowawayCluster<'_>,
        crash: &SimulatedCrash<'_>,
        leader: usize,
        started_at: Duration,
    ) {
        let acknowledged = crash.acknowledged;
        let restart = RestartedCluster {
            crashed_at: crash.at,
            leader_state: crash.states[leader],
            started_at,
            key: self.key,
            messages: throwaway.messages(),
        };
        let value = self.read_key(throwaway, restart);
        let counts = count_appends(&value);
        for append in acknowledged {
            match counts.get(append.value.as_str()) {
                None => self
                    .diagnose_missing_append(throwaway, restart, append)
                    .fail(),
                Some(1) => {}
                Some(_) => restart.repeated_append(append).fail(),
            }
        }

        let retries = choose_appends_to_resend(acknowledged);
        for retry in &retries {
            resend_request(throwaway, leader, retry.append);
        }
        let value = self.read_key(throwaway, restart);
        let counts = count_appends(&value);
        for ResentAppend { append, is_latest } in retries {
            if counts.get(append.value.as_str()) > Some(&1) {
                restart.undetected_duplicate(append, is_latest).fail();
            }
        }
    }

    /// Finds out whether an append that a Get has missed is really lost. If the Get was only stale,
    /// the append reappears once the leader has committed a new entry.
    fn diagnose_missing_append(
        &self,
        throwaway: &ThrowawayCluster<'_>,
        restart: RestartedCluster<'_>,
        append: &AcknowledgedAppend,
    ) -> AuditFinding {
        let endpoints = throwaway.endpoints();
        let ServiceAudit { put_elsewhere, .. } = *self;
        let put = harness::spawn("service audit", move || put_elsewhere(endpoints));
        if put.result().recv_timeout(OPERATION_TIMEOUT).is_err() {
            return restart.lost_append(append, ReplayOutcome::Unknown);
        }
        sleep(APPLY_GRACE_PERIOD);
        let leader = restart.leader_state.server;
        let read_at = harness::elapsed();
        let value = self.read_key(throwaway, restart);
        if count_appends(&value).contains_key(append.value.as_str()) {
            let has_own_entry = !replay::digests_decoded_since(leader, read_at).is_empty();
            return restart.stale_read(append, has_own_entry);
        }
        let replay = replay::classify_replay(
            &replay::service_events_until(restart.crashed_at),
            &replay::digests_decoded_since(leader, restart.started_at),
            restart.has_snapshot(),
        );
        restart.lost_append(append, replay)
    }

    fn read_key(&self, throwaway: &ThrowawayCluster<'_>, restart: RestartedCluster<'_>) -> String {
        let mut endpoints = throwaway.endpoints();
        // Most clerks try their first endpoint first.
        endpoints.rotate_left(restart.leader_state.server);
        let ServiceAudit { get, key, .. } = *self;
        let read = harness::spawn("service audit", move || get(endpoints, key));
        match read.result().recv_timeout(OPERATION_TIMEOUT) {
            Ok(value) => value,
            Err(_) => restart.no_answer(OPERATION_TIMEOUT).fail(),
        }
    }
}

/// Counts how often each appended value occurs in the value of a key.
fn count_appends(value: &str) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for appended in value.split_inclusive('.') {
        *counts.entry(appended).or_default() += 1;
    }
    counts
}

/// An append whose request the audit sends again.
struct ResentAppend<'a> {
    append: &'a AcknowledgedAppend,
    /// Whether it is its client's latest append.
    is_latest: bool,
}

/// Chooses the appends whose requests the audit sends again. These are the latest append of each
/// client, and a random one.
fn choose_appends_to_resend(acknowledged: &[AcknowledgedAppend]) -> Vec<ResentAppend<'_>> {
    let mut retries: Vec<ResentAppend<'_>> = Vec::new();
    for append in acknowledged.iter().rev() {
        if retries
            .iter()
            .all(|retry| retry.append.client != append.client)
        {
            retries.push(ResentAppend {
                append,
                is_latest: true,
            });
        }
    }
    if let Some(append) = acknowledged.choose(&mut rand::rng())
        && retries
            .iter()
            .all(|retry| retry.append.value != append.value)
    {
        retries.push(ResentAppend {
            append,
            is_latest: false,
        });
    }
    retries
}

/// Sends `server` a copy of the request that completed `append`, if the recording has it.
fn resend_request(throwaway: &ThrowawayCluster<'_>, server: usize, append: &AcknowledgedAppend) {
    let request = record::with_rpcs(|rpcs, _| {
        let rpc = rpcs
            .iter()
            .rfind(|rpc| is_answered_request_for(rpc, append))?;
        let method = rpcs.methods[usize::from(rpc.method)].name.clone();
        Some((method, rpc.raw_args()?.to_vec()))
    });
    let Some((method, args)) = request else {
        return;
    };
    let wait_for_reply = throwaway.link_to(server).send(&method, args);
    let reply = harness::spawn("service audit", wait_for_reply);
    // Only the effect on the key matters, so the reply may be anything, or missing.
    let _ = reply.result().recv_timeout(RESEND_TIMEOUT);
}

fn is_answered_request_for(rpc: &Rpc, append: &AcknowledgedAppend) -> bool {
    let value = append.value.as_bytes();
    let has_value = |args: &[u8]| args.windows(value.len()).any(|window| window == value);
    (append.called_at..=append.returned_at).contains(&rpc.sent())
        && rpc.has_reply
        && rpc.sender.client_name() == Some(&append.client)
        && rpc.has_all_args()
        && rpc.raw_args().is_some_and(has_value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn appends_are_counted_as_whole_values() {
        let counts = count_appends("7.17.7.");
        assert_eq!(Vec::from_iter(counts), [("17.", 1), ("7.", 2)]);
    }

    #[test]
    fn the_latest_append_of_each_client_is_retried() {
        let append = |client: &str, value: &str| AcknowledgedAppend {
            client: client.to_string(),
            value: value.to_string(),
            called_at: Duration::ZERO,
            returned_at: Duration::ZERO,
        };
        let acknowledged = [append("a", "1."), append("b", "2."), append("a", "3.")];
        let mut retries = choose_appends_to_resend(&acknowledged);
        retries.retain(|retry| retry.is_latest);
        let values: Vec<&str> = retries.iter().map(|retry| &*retry.append.value).collect();
        assert_eq!(values, ["3.", "2."]);
    }
}
