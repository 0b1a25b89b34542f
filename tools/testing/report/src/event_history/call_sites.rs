//! Adds to a failure the places in the student's code at which its events happened.

use super::EventHistory;
use super::event::{Anchor, Event};
use super::story::topic;
use super::wording::{describe_first_decode, describe_persist, describe_wakeup, rpc_id};
use record::{CallSite, Focus, Wakeup};

/// The number of callers that are shown for an RPC or a send on the apply channel.
const MAX_SEND_CALLERS: usize = 1;

/// The number of callers that are shown for a persist, a wakeup or a call of labgob. These usually
/// go through a helper or two, which say nothing about the reason for the call.
const MAX_HELPER_CALLERS: usize = 3;

const LAST_SAVE: &str = "persisted for the last time before its crash";
const FIRST_SAVE: &str = "persisted for the first time after its restart";

/// Formats a call site with at most the given number of callers, if its place is known.
pub type CallSiteFormatter = fn(&CallSite, usize) -> Option<String>;

impl EventHistory {
    /// Adds the source location of each RPC handler and each public function that the events
    /// mention. `locate` is given the function's path, such as `raft::raft::Raft::request_vote`.
    pub fn add_source_locations(&mut self, locate: fn(&str) -> Option<String>) {
        for event in &mut self.events {
            // The test polls `get_state` all the time, so that function is rarely of interest.
            if event.is_evidence || !matches!(event.anchor, Anchor::Role(_)) {
                let location = event.called_function.and_then(locate);
                event.source_locations.extend(location);
            }
        }
    }

    /// Adds the places at which the servers sent the requests, applied the entries and persisted
    /// the state that the events mention, as far as they were recorded. Call this on the thread
    /// that failed, after [`add_source_locations`](Self::add_source_locations).
    pub fn add_call_sites(&mut self, describe: CallSiteFormatter) {
        let is_in_solution = |event: &Event| {
            let location = event.call_site.and_then(|site| describe(site, 0));
            location.is_some()
        };
        for new in self.earlier_calls(describe) {
            if is_in_solution(&new) {
                // The story may have the same call in other words.
                self.events.retain(|event| {
                    let is_same = event.entries.len() == 1 && event.entries == new.entries;
                    event.is_required() || !is_same
                });
                for entry in &new.entries {
                    self.omitted_entries
                        .retain(|omitted| topic(*omitted) != topic(*entry));
                }
                self.events.push(new);
            }
        }
        self.events.sort_by_key(|event| event.at);
        for event in &mut self.events {
            let location = describe_place(event, describe);
            event.source_locations.extend(location);
        }
        if self.has_persisted_before_restart()
            && let Some(diagnosis) = &mut self.diagnosis
        {
            diagnosis.replace_persist_help();
        }
    }

    /// Returns the saves, reads and wakeups that led to the evidence, or to a server's panic.
    fn earlier_calls(&self, describe: CallSiteFormatter) -> Vec<Event> {
        let mut calls = Vec::new();
        for event in self.evidence() {
            match (event.anchor, event.server) {
                (Anchor::Start(server), _) => {
                    let persist = record::last_persist_before_restart(server, event.at);
                    calls.extend(
                        persist.map(|persist| describe_persist(server, persist, LAST_SAVE)),
                    );
                    let read = describe_first_decode(server, event.at);
                    // A save before that read overwrites what the server was to restore.
                    let mut saves = record::persists_of(server).into_iter();
                    let save = saves.find(|save| save.at >= event.at);
                    let save = save.filter(|save| read.as_ref().is_none_or(|r| save.at < r.at));
                    calls.extend(save.map(|save| describe_persist(server, save, FIRST_SAVE)));
                    calls.extend(read);
                }
                (Anchor::Focus(Focus::Mark(id)), Some(server)) if event.is_cause => {
                    // The reader may have been woken by one of the test's threads instead.
                    let chain = record::apply_wakeups(id)
                        .filter(|chain| describe(chain.wakeup.site, 0).is_some());
                    let wakeup = chain.and_then(|chain| chain.cause).filter(is_deliberate);
                    calls.extend(wakeup.map(|wakeup| describe_wakeup(server, wakeup)));
                }
                _ => {}
            }
        }
        for call in &mut calls {
            call.is_evidence = true;
        }
        if let Some(server) = self.suspect_server().filter(|_| self.is_on_suspect_server) {
            let wakeup = record::last_wakeup().filter(is_deliberate);
            calls.extend(wakeup.map(|wakeup| describe_wakeup(server, wakeup)));
        }
        calls
    }

    /// Whether the evidence has a handler that persisted the state, and then its server's restart.
    fn has_persisted_before_restart(&self) -> bool {
        self.evidence().any(|reply| {
            let is_later_restart = |event: &Event| {
                reply.server.map(Anchor::Start) == Some(event.anchor) && reply.at < event.at
            };
            let id = reply.handled_rpc.and_then(rpc_id);
            id.and_then(record::handler_persist_call_site).is_some()
                && self.evidence().any(is_later_restart)
        })
    }
}

/// Whether the solution itself sent on a channel or notified a condition variable. A thread is also
/// woken when a lock is released, or by labrpc.
fn is_deliberate(wakeup: &Wakeup) -> bool {
    let frames = sim::symbolize(wakeup.site.backtraces.concat().into_iter());
    let is_in = |frame: &sim::Frame, folder| frame.file.to_string_lossy().contains(folder);
    let mut library = frames.iter().take_while(|frame| !is_in(frame, "raft/src/"));
    !library.clone().any(|frame| is_in(frame, "labrpc/src/"))
        && library
            .any(|frame| frame.function.contains("send") || frame.function.contains("notify_"))
}

fn describe_place(event: &Event, describe: CallSiteFormatter) -> Option<String> {
    match (event.anchor, event.call_site) {
        (Anchor::Focus(Focus::Mark(id)), None) if event.called_function.is_none() => {
            let location = describe(record::apply_wakeups(id)?.wakeup.site, MAX_SEND_CALLERS)?;
            Some(format!("this or an earlier entry was sent at {location}"))
        }
        (Anchor::Message(_), _) => describe_common_place(event, MAX_HELPER_CALLERS, describe),
        _ => describe_common_place(event, MAX_SEND_CALLERS, describe),
    }
}

/// Describes the call site of `event`, with as many callers as all of its calls have in common.
fn describe_common_place(
    event: &Event,
    max_callers: usize,
    describe: CallSiteFormatter,
) -> Option<String> {
    (0..=max_callers).rev().find_map(|callers| {
        let place = describe(event.call_site?, callers)?;
        let is_same = |site: &&CallSite| describe(site, callers).as_ref() == Some(&place);
        event.other_call_sites.iter().all(is_same).then_some(place)
    })
}
