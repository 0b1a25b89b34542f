//! Extra tests for the terms in requests and replies (section 5.1 of the paper).
//!
//! On the usual network, a server that misses the term in one message learns it from the next, so
//! these mistakes go unnoticed. These tests use links that work in one direction. If only the link
//! from A to B is enabled, then A can call B and get its replies, but B cannot call A. A Raft that
//! answers with requests of its own gets no answers on such a link, so the tests then only warn.

use super::{
    ANSWERS_IN_REPLIES, answers_in_replies, count_requests_sent, crash_each, disconnect_each,
    enable_one_way_link, poll_until_some, set_latency, wait_for_stable_leader,
    warn_of_missed_setup,
};
use crate::RAFT_ELECTION_TIMEOUT;
use crate::config::{Config, make_config};
use harness::record;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The longest that a correct server may wait before it starts an election. Lab 2 requires a new
/// leader within this time.
const MAX_ELECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// How many elections a server starts alone, so that the others do not catch up with its term.
const HEAD_START_ELECTIONS: usize = 10;

/// A leader must step down when a reply has a newer term (Figure 2, All Servers, rule 2).
///
/// The other two servers elect a new leader while the old one is isolated. Then the old leader's
/// requests reach the follower, whose replies are the only messages that it receives.
///
/// A correct leader may step down by itself while it is isolated. The test then only warns.
#[test(simulated)]
pub fn test_leader_learns_term_extra() {
    const ROUND_COUNT: usize = 5;
    run_one_way_test(
        "Test (extra): a leader learns a newer term from a reply",
        |cfg| {
            let mut outcome = None;
            for _ in 0..ROUND_COUNT {
                outcome = let_old_leader_call_follower(cfg).or(outcome);
                cfg.cluster.heal();
            }
            outcome
        },
        "an isolated leader that stays in office, and gets replies afterward",
    );
}

/// Runs one round of [`test_leader_learns_term_extra`]. Returns `None` if it proves nothing.
fn let_old_leader_call_follower(cfg: &Config) -> Option<()> {
    const MIN_REQUESTS: usize = 3;
    let old_leader = wait_for_stable_leader(cfg, &[0, 1, 2]);
    let old_term = cfg.term(old_leader);
    let is_in_office = || cfg.state(old_leader) == (old_term, true);
    cfg.disconnect(old_leader);
    let [a, b] = [1, 2].map(|k| (old_leader + k) % cfg.n);
    let new_leader = wait_for_stable_leader(cfg, &[a, b]);
    let follower = if new_leader == a { b } else { a };
    let new_term = cfg.term(follower);
    if !is_in_office() || new_term <= old_term {
        return None;
    }

    // Without requests from the new leader, the follower has only the old one to answer.
    cfg.disconnect(new_leader);
    enable_one_way_link(cfg, old_leader, follower);
    let sent_before = cfg.cluster.server_request_count(old_leader, follower);
    let stepped_down = poll_until_some(3 * RAFT_ELECTION_TIMEOUT, || {
        (!is_in_office()).then_some(())
    });
    if stepped_down.is_some() {
        return Some(());
    }
    let request_count = cfg.cluster.server_request_count(old_leader, follower) - sent_before;
    if request_count < MIN_REQUESTS {
        return None;
    }
    record::focus_on_server(old_leader);
    panic!(
        "a leader did not learn the newer term of a server that it called\n  \
         server {old_leader} sent {request_count} requests to server {follower}, which had \
         reached term {new_term}\n  \
         no server could send requests to server {old_leader}\n  \
         after 3 s, it was still the leader of term {old_term}\n  \
         help: put the current term in every AppendEntries reply, even in a rejection\n  \
         help: become a follower if a reply has a newer term"
    );
}

/// A candidate must adopt the newer term of a reply (Figure 2, All Servers, rule 2).
///
/// A voter starts elections alone until it is many terms ahead. Then a candidate's requests reach
/// it, and its replies are the only messages that the candidate receives.
///
/// A correct voter may ignore candidates while it has a leader, so this one has none. With
/// Pre-Vote, an isolated server stays in its term, so the test only warns.
#[test(simulated)]
pub fn test_candidate_learns_term_extra() {
    run_one_way_test(
        "Test (extra): a candidate learns a newer term from a reply",
        let_candidate_call_later_voter,
        "isolated servers that start new terms, and get replies afterward",
    );
}

/// The scenario of [`test_candidate_learns_term_extra`]. Returns `None` if it proves nothing.
fn let_candidate_call_later_voter(cfg: &Config) -> Option<()> {
    const ELECTION_COUNT: usize = HEAD_START_ELECTIONS / 2;
    let [candidate, voter] = [0, 1];
    give_head_start(cfg, voter)?;
    let voter_term = cfg.term(voter);

    enable_one_way_link(cfg, candidate, voter);
    let sent_before = cfg.cluster.server_request_count(candidate, voter);
    let mut term = cfg.term(candidate);
    for _ in 0..ELECTION_COUNT {
        term = wait_for_term_after(cfg, candidate, term)?;
        if term >= voter_term {
            return Some(());
        }
    }
    let request_count = cfg.cluster.server_request_count(candidate, voter) - sent_before;
    if request_count < ELECTION_COUNT - 1 {
        return None;
    }
    record::focus_on_server(candidate);
    panic!(
        "a candidate did not learn the newer term of a server that it called\n  \
         server {candidate} sent {request_count} requests to server {voter}, which had reached \
         term {voter_term}\n  \
         no server could send requests to server {candidate}\n  \
         after {ELECTION_COUNT} elections, it was only in term {term}\n  \
         help: put the current term in every RequestVote reply, even if it denies the vote\n  \
         help: become a follower if a reply has a newer term"
    );
}

/// A server must deny its vote to a candidate of an older term (Figure 2, RequestVote, step 1).
///
/// Such a vote elects no leader, because the reply has the newer term. But granting it resets the
/// voter's election timer. So the test holds back a candidate's requests, and then delivers them
/// faster than that timer expires. Meanwhile the voter learns a newer term from a third server's
/// reply, which leaves it with a vote to grant. It must still start an election.
///
/// With Pre-Vote, an isolated server stays in its term, so the test only warns.
#[test(simulated)]
pub fn test_votes_for_older_terms_extra() {
    run_one_way_test(
        "Test (extra): a candidate of an older term gets no vote",
        send_voter_stale_requests,
        "isolated servers that start new terms, and learn terms from replies",
    );
}

/// The scenario of [`test_votes_for_older_terms_extra`]. Returns `None` if it proves nothing.
fn send_voter_stale_requests(cfg: &Config) -> Option<()> {
    let [candidate, voter, ahead] = [0, 1, 2];
    give_head_start(cfg, ahead)?;
    hold_back_requests(cfg, candidate, voter);

    // The voter must skip a term, because it votes for itself in any term that it starts.
    let stale_term = cfg.term(candidate);
    let newer_term = cfg.term(ahead);
    if newer_term <= stale_term.max(cfg.term(voter) + 2) {
        return None;
    }
    enable_one_way_link(cfg, voter, ahead);
    let term = wait_for_term_after(cfg, voter, newer_term - 1)?;
    cfg.disconnect(voter);

    let received_before = cfg.cluster.net.get_count(voter);
    let sent_before = count_requests_sent(cfg, voter);
    let election = poll_until_some(MAX_ELECTION_TIMEOUT, || {
        (count_requests_sent(cfg, voter) > sent_before).then_some(())
    });
    let request_count = cfg.cluster.net.get_count(voter) - received_before;
    if request_count == 0 {
        return None;
    }
    if election.is_none() {
        record::focus_on_server(voter);
        panic!(
            "a server that heard only from a stale candidate started no election\n  \
             server {voter} was in term {term}, and sent no request for {} s\n  \
             in that time it received {request_count} delayed requests from server {candidate}\n  \
             server {candidate} had sent them in term {stale_term} or earlier\n  \
             help: deny the vote if a RequestVote has an older term\n  \
             help: keep the election timer running when you deny a vote",
            MAX_ELECTION_TIMEOUT.as_secs()
        );
    }
    Some(())
}

/// Lets `from` send requests to `to` for 40 s, and holds them back. They arrive in the 10 s after
/// this function returns, in the same order but four times as fast. `from` is disconnected by then.
fn hold_back_requests(cfg: &Config, from: usize, to: usize) {
    const SENDING_TIME: Duration = Duration::from_secs(40);
    const SPEEDUP: u32 = 4;
    let start_time = Instant::now();
    enable_one_way_link(cfg, from, to);
    while let Some(time_left) = SENDING_TIME.checked_sub(start_time.elapsed()) {
        set_latency(cfg, Some(time_left + start_time.elapsed() / SPEEDUP));
        sleep(Duration::from_millis(10));
    }
    cfg.disconnect(from);
    set_latency(cfg, None);
}

/// Runs `scenario` on three servers. It returns `None` if it could not set up `situation`.
fn run_one_way_test(title: &str, scenario: fn(&Config) -> Option<()>, situation: &str) {
    let cfg = make_config(3, false);
    // A server that waits for each reply must soon use a link that has come back.
    cfg.cluster.net.long_delays(false);
    cfg.begin(title);
    if !answers_in_replies(&cfg) {
        warn_of_missed_setup(ANSWERS_IN_REPLIES);
    } else if scenario(&cfg).is_none() {
        warn_of_missed_setup(situation);
    }
    cfg.end();
}

/// Lets `server` start elections while the others are down, and then restarts them. All servers end
/// up disconnected. Returns `None` if `server` stays in its term.
fn give_head_start(cfg: &Config, server: usize) -> Option<()> {
    let others = [1, 2].map(|k| (server + k) % cfg.n);
    disconnect_each(cfg, 0..cfg.n);
    crash_each(cfg, others);
    // The server may be the leader, which would stay in its term. It restarts as a follower.
    cfg.restart_together(&[server]);
    for _ in 0..HEAD_START_ELECTIONS {
        wait_for_term_after(cfg, server, cfg.term(server))?;
    }
    cfg.restart_together(&others);
    Some(())
}

/// Waits until `server` is in a term after `term`, and returns that term. Returns `None` if that
/// takes longer than an election timeout may be.
fn wait_for_term_after(cfg: &Config, server: usize, term: u64) -> Option<u64> {
    poll_until_some(MAX_ELECTION_TIMEOUT, || {
        Some(cfg.term(server)).filter(|new_term| *new_term > term)
    })
}
