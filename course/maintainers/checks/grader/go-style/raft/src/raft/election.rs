//! Elections.

use super::{Raft, Role, State, reset_deadline};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RequestVoteArgs {
    term: u64,
    candidate_id: usize,
    last_log_index: usize,
    last_log_term: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RequestVoteReply {
    term: u64,
    vote_granted: bool,
}

impl Raft {
    pub(super) fn request_vote(&self, args: &RequestVoteArgs, reply: &mut RequestVoteReply) {
        let mut state = self.mu.lock();
        self.step_down(&mut state, args.term);
        let last = state.log.len() - 1;
        let up_to_date = (args.last_log_term, args.last_log_index) >= (state.log[last].term, last);
        let free = state.voted_for.is_none() || state.voted_for == Some(args.candidate_id);
        if args.term == state.current_term && free && up_to_date {
            state.voted_for = Some(args.candidate_id);
            self.persist(&state);
            reset_deadline(&mut state);
            reply.vote_granted = true;
        }
        reply.term = state.current_term;
    }

    pub(super) fn elect(self: &Arc<Raft>, state: &mut State) {
        state.role = Role::Candidate;
        state.current_term += 1;
        state.voted_for = Some(self.me);
        self.persist(state);
        reset_deadline(state);
        let last = state.log.len() - 1;
        let term = state.current_term;
        let args = RequestVoteArgs {
            term,
            candidate_id: self.me,
            last_log_index: last,
            last_log_term: state.log[last].term,
        };
        let votes = Arc::new(Mutex::new(1));
        for peer in (0..self.peers.len()).filter(|peer| *peer != self.me) {
            let (rf, args, votes) = (self.clone(), args.clone(), votes.clone());
            labrpc::go(
                format!("server {}: asks {peer} for a vote", self.me),
                move || {
                    let mut reply = RequestVoteReply::default();
                    if !rf.peers[peer].call("Raft.RequestVote", &args, &mut reply) {
                        return;
                    }
                    let mut state = rf.mu.lock();
                    rf.step_down(&mut state, reply.term);
                    if state.current_term != term
                        || state.role != Role::Candidate
                        || !reply.vote_granted
                    {
                        return;
                    }
                    *votes.lock() += 1;
                    if *votes.lock() > rf.peers.len() / 2 {
                        state.role = Role::Leader;
                        state.next_index = vec![state.log.len(); rf.peers.len()];
                        state.match_index = vec![0; rf.peers.len()];
                        rf.broadcast(&mut state);
                    }
                },
            );
        }
    }
}
