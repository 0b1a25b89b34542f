//! Terms, the election timer and elections.

use super::design::{BlankEntry, DESIGN};
use super::replication::Progress;
use super::rpc::{PreVoteArgs, RequestVoteArgs, RequestVoteReply};
use super::{Bug, Raft, Role, State};
use labgob::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// An election or a Pre-Vote that a server is running.
pub struct Poll {
    is_pre_vote: bool,
    /// The term that the server wants to lead.
    term: u64,
    /// Whether each server that has replied granted its vote.
    answers: BTreeMap<usize, bool>,
    /// When to send requests to the servers that have not replied.
    request_deadline: Option<Instant>,
}

pub fn random_election_deadline() -> Instant {
    let timeout_ms = rand::random_range(DESIGN.min_timeout_ms..DESIGN.max_timeout_ms);
    Instant::now() + Duration::from_millis(timeout_ms)
}

impl State {
    fn reset_election_timer(&mut self) {
        if DESIGN.sleeps_through_timeouts {
            self.is_timer_reset = true;
        } else {
            self.election_deadline = random_election_deadline();
        }
    }

    /// Whether the server has heard from a leader, or started, within the minimum timeout.
    fn has_recent_leader(&self) -> bool {
        self.leader_contact_time.elapsed() < Duration::from_millis(DESIGN.min_timeout_ms)
    }

    fn is_up_to_date(&self, args: &RequestVoteArgs) -> bool {
        if Bug::VoteByLength.is_planted() {
            return args.last_log_index >= self.log.last_index();
        }
        (args.last_log_term, args.last_log_index) >= (self.log.last_term(), self.log.last_index())
    }

    fn become_follower(&mut self) {
        if self.role == Role::Leader {
            self.election_deadline = random_election_deadline();
            self.is_timer_reset = false;
        }
        self.role = Role::Follower;
        self.poll = None;
    }
}

impl Raft {
    /// Becomes a follower if `term` is newer.
    pub(super) fn observe_term(&self, state: &mut State, term: u64) {
        if term > state.current_term {
            state.current_term = term;
            state.voted_for = None;
            state.become_follower();
            self.persist(state);
        }
    }

    /// Checks the term of a leader's request, and follows that leader unless it is out of date.
    pub(super) fn accept_leader(&self, state: &mut State, term: u64) -> bool {
        self.observe_term(state, term);
        if term < state.current_term && !Bug::OldTermAccepted.is_planted() {
            return false;
        }
        state.become_follower();
        if !Bug::TimerNotReset.is_planted() {
            state.reset_election_timer();
        }
        state.leader_contact_time = Instant::now();
        true
    }

    /// Makes a leader step down if it has lost its majority or reached the end of its tenure.
    pub(super) fn step_down_if_due(&self, state: &mut State) {
        if state.role != Role::Leader {
            return;
        }
        let is_older = |time: Instant, ms| time.elapsed() > Duration::from_millis(ms);
        let contact_time = self.majority_value(state, Instant::now(), |p| p.reply_time);
        let has_lost_quorum = DESIGN.checks_quorum && is_older(contact_time, DESIGN.max_timeout_ms);
        let max_tenure_ms = DESIGN.max_tenure_ms.unwrap_or(u64::MAX);
        if has_lost_quorum || is_older(state.election_time, max_tenure_ms) {
            self.persist_new_entries(state);
            state.become_follower();
        }
    }

    /// Starts a poll if the election timer has run out, and sends the requests that are due.
    pub(super) fn campaign_if_due(self: &Arc<Raft>, state: &mut State) {
        if Instant::now() >= state.election_deadline {
            state.election_deadline = random_election_deadline();
            if !std::mem::take(&mut state.is_timer_reset) {
                self.start_poll(state, DESIGN.uses_pre_vote);
            }
        }
        let Some(poll) = &mut state.poll else { return };
        if poll.request_deadline.is_none_or(|due| Instant::now() < due) {
            return;
        }
        let next_deadline = Instant::now() + Duration::from_millis(DESIGN.heartbeat_ms);
        poll.request_deadline = DESIGN.repeats_vote_requests.then_some(next_deadline);
        let args = RequestVoteArgs {
            term: poll.term,
            candidate_id: self.me,
            last_log_index: state.log.last_index(),
            last_log_term: state.log.last_term(),
        };
        for peer in self.other_peers() {
            if !poll.answers.contains_key(&peer) {
                self.send_vote_request(peer, args.clone(), poll.is_pre_vote);
            }
        }
    }

    fn start_poll(&self, state: &mut State, is_pre_vote: bool) {
        let term = state.current_term + 1;
        if !is_pre_vote {
            state.role = Role::Candidate;
            state.current_term = term;
            state.voted_for = Some(self.me);
            state.election_deadline = random_election_deadline();
            self.persist(state);
        }
        state.poll = Some(Poll {
            is_pre_vote,
            term,
            answers: BTreeMap::new(),
            request_deadline: Some(Instant::now()),
        });
        self.count_answer(state, self.me, true);
    }

    fn send_vote_request(self: &Arc<Raft>, peer: usize, args: RequestVoteArgs, is_pre_vote: bool) {
        let term = args.term;
        let on_reply = move |rf: &Raft, state: &mut State, reply: Option<RequestVoteReply>| {
            let Some(reply) = reply else { return };
            rf.observe_term(state, reply.term);
            let is_same_poll = |poll: &Poll| poll.term == term && poll.is_pre_vote == is_pre_vote;
            if state.poll.as_ref().is_some_and(is_same_poll) {
                rf.count_answer(state, peer, reply.vote_granted);
            }
        };
        if is_pre_vote {
            self.send(peer, PreVoteArgs(args), on_reply);
        } else {
            self.send(peer, args, on_reply);
        }
    }

    /// Records an answer in the running poll, and ends the poll if a majority has said yes.
    fn count_answer(&self, state: &mut State, voter: usize, is_granted: bool) {
        let poll = state.poll.as_mut().expect("a poll is running");
        *poll.answers.entry(voter).or_default() |= is_granted;
        if poll.answers.values().filter(|yes| **yes).count() < self.majority() {
            return;
        }
        if poll.is_pre_vote {
            return self.start_poll(state, false);
        }
        state.poll = None;
        state.role = Role::Leader;
        state.election_time = Instant::now();
        state.progress = vec![Progress::new(&state.log); self.peers.len()];
        if DESIGN.blank_entry != BlankEntry::None {
            self.append_as_leader(state, Bytes::default());
        }
        self.wake_main_loop();
    }

    /// Handles the Raft.PreVote RPC, which changes no state.
    pub(super) fn pre_vote(&self, PreVoteArgs(args): &PreVoteArgs, reply: &mut RequestVoteReply) {
        let state = self.state.lock();
        let has_leader = state.role == Role::Leader || state.has_recent_leader();
        reply.term = state.current_term;
        reply.vote_granted =
            args.term > state.current_term && !has_leader && state.is_up_to_date(args);
    }

    /// Handles the Raft.RequestVote RPC.
    pub(super) fn request_vote(&self, args: &RequestVoteArgs, reply: &mut RequestVoteReply) {
        let state = &mut self.state.lock();
        if DESIGN.ignores_early_candidates && state.has_recent_leader() {
            reply.term = state.current_term;
            return;
        }
        self.observe_term(state, args.term);
        reply.term = state.current_term;
        let can_vote = state.voted_for.is_none_or(|id| id == args.candidate_id);
        if args.term == state.current_term && can_vote && state.is_up_to_date(args) {
            state.voted_for = Some(args.candidate_id);
            self.persist(state);
            state.poll = None;
            state.reset_election_timer();
            reply.vote_granted = true;
        }
        self.persist_after_handler(state);
    }
}
