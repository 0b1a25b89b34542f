//! Sends committed entries and snapshots to the service.

use super::design::{BlankEntry, DESIGN};
use super::snapshots::remove_header;
use super::{ApplyMsg, Raft, State};
use crossbeam_channel::Receiver;
use std::thread::sleep;
use std::time::Duration;

impl Raft {
    pub(super) fn run_applier(&self, wakes: &Receiver<()>) {
        let tick = Duration::from_millis(DESIGN.tick_ms);
        while !self.is_killed() {
            let messages = self.take_messages();
            if !messages.is_empty() {
                messages.into_iter().for_each(|msg| self.apply(msg));
            } else if DESIGN.polls {
                sleep(tick);
            } else {
                let _ = wakes.recv_timeout(tick);
            }
        }
    }

    /// Returns the next messages for the service, and counts them as applied.
    fn take_messages(&self) -> Vec<ApplyMsg> {
        let state = &mut self.state.lock();
        let is_echo_due = std::mem::take(&mut state.is_echo_due);
        if state.last_applied < state.snapshot_index
            || (is_echo_due && state.last_applied == state.snapshot_index)
        {
            return vec![self.take_snapshot_message(state)];
        }
        let mut messages = Vec::new();
        while state.last_applied < state.commit_index && messages.len() < DESIGN.apply_batch_size {
            state.last_applied += 1;
            let command = state.log.entry(state.last_applied).command.clone();
            let command_valid = !command.is_empty();
            if command_valid || DESIGN.blank_entry == BlankEntry::Delivered {
                messages.push(ApplyMsg {
                    command_valid,
                    command,
                    command_index: state.log.service_index(state.last_applied),
                    ..ApplyMsg::default()
                });
            }
        }
        messages
    }

    fn take_snapshot_message(&self, state: &mut State) -> ApplyMsg {
        state.last_applied = state.snapshot_index;
        ApplyMsg {
            snapshot_valid: true,
            snapshot: remove_header(self.persister.read_snapshot()),
            snapshot_index: state.log.service_index(state.snapshot_index),
            ..ApplyMsg::default()
        }
    }

    fn apply(&self, msg: ApplyMsg) {
        if msg.snapshot_valid && DESIGN.snapshot_delivery_delay_ms > 0 {
            sleep(Duration::from_millis(DESIGN.snapshot_delivery_delay_ms));
        }
        let apply_ch = self.apply_ch.lock().clone();
        if let Some(apply_ch) = apply_ch {
            // An error only means that the service has stopped.
            let _ = apply_ch.send(msg);
        }
    }
}
