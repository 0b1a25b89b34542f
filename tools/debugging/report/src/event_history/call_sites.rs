//! Adds to a failure the places in the student's code at which its events happened.

use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::event::{Anchor, Event};
use record::{CallSite, Focus};
use std::time::Duration;

/// The number of callers that are shown for an RPC or a send on the apply channel.
const MAX_SEND_CALLERS: usize = 1;

/// The number of callers that are shown for a persist, a wakeup or a call of labgob. These usually
/// go through a helper or two, which say nothing about the reason for the call.
const MAX_HELPER_CALLERS: usize = 3;

/// Formats a call site with at most the given number of callers, if its place is known.
pub type CallSiteFormatter = fn(&CallSite, usize) -> Option<String>;

impl Diagnosis {
    /// Sets the place in the student's code of the event that was added last.
    pub fn with_source_location(mut self, location: Option<String>) -> Diagnosis {
        if let Some(event) = self.events.last_mut() {
            event.source_locations = Vec::from_iter(location);
        }
        self
    }
}

/// Adds the call that sent the request or applied the entry in `event`. If the event is about a
/// handler, adds each call with which that handler persisted the state.
pub(super) fn add_call_sites(event: &mut Event, describe: CallSiteFormatter) {
    if let Some(site) = event.call_site {
        event
            .source_locations
            .extend(describe(site, MAX_HELPER_CALLERS));
        return;
    }
    if let Some(site) = send_call_site(event)
        && let Some(location) = describe(site, MAX_SEND_CALLERS)
    {
        event.source_locations.insert(0, location);
    }
    if let Anchor::Rpc { number, .. } = event.anchor
        && event.is_about_caller
        && let Some(site) = record::request_call_site(rpc_id(number))
        && let Some(location) = describe(site, MAX_SEND_CALLERS)
    {
        let location = format!("the request was sent at {location}");
        event.source_locations.push(location);
    }
    let persists = event
        .handled_rpc
        .map(rpc_id)
        .map(record::handler_persist_call_sites);
    for site in persists.unwrap_or_default() {
        if let Some(location) = describe(site, MAX_HELPER_CALLERS) {
            let location = format!("the handler persisted at {location}");
            event.source_locations.push(location);
        }
    }
    match event.anchor {
        Anchor::Focus(Focus::Mark(id)) if event.source_locations.is_empty() => {
            if let Some(chain) = record::apply_wakeups(id)
                && let Some(location) = describe(chain.wakeup.site, MAX_SEND_CALLERS)
            {
                let location = format!("this or an earlier entry was sent at {location}");
                event.source_locations.push(location);
            }
        }
        Anchor::Start(server) => {
            if let Some(site) = record::first_decode_call_site(server, event.at)
                && let Some(location) = describe(site, MAX_HELPER_CALLERS)
            {
                let location = format!("it began to decode at {location}");
                event.source_locations.push(location);
            }
        }
        Anchor::Message(_) => {
            if let Some(site) = record::conversion_call_site(event.at)
                && let Some(location) = describe(site, MAX_HELPER_CALLERS)
            {
                event.source_locations = vec![location];
            }
        }
        _ => {}
    }
}

/// Adds the events that only the call sites reveal to `diagnosis`, and corrects its help.
pub(super) fn add_context(diagnosis: &mut Diagnosis, describe: CallSiteFormatter) {
    let mut context = Vec::new();
    let mut has_handler_persisted = false;
    for event in diagnosis.events.iter().chain(&diagnosis.context) {
        context.extend(persist_before_restart(event, describe));
        if event.is_cause {
            context.extend(applier_wakeup(event, describe));
        }
        if let Anchor::Start(server) = event.anchor {
            let mut earlier = diagnosis.events.iter().filter(|other| other.at < event.at);
            has_handler_persisted |= earlier.any(|other| has_persisted_in_handler(server, other));
        }
    }
    diagnosis.context.append(&mut context);
    if has_handler_persisted {
        diagnosis.replace_persist_help();
    }
}

/// Whether `event` is a reply of `server` whose handler persisted the state.
fn has_persisted_in_handler(server: usize, event: &Event) -> bool {
    matches!(event.anchor, Anchor::Rpc { server: replier, .. } if replier == server)
        && event
            .handled_rpc
            .is_some_and(|number| record::handler_persist_call_site(rpc_id(number)).is_some())
}

/// Returns the event in which `server` last woke the thread that is failing, if that was recorded.
pub(super) fn last_wakeup_event(server: usize, describe: CallSiteFormatter) -> Option<Event> {
    let wakeup = record::last_wakeup()?;
    let action = "woke the thread that later failed";
    call_event(wakeup.at, server, action, wakeup.site, describe)
}

/// If `event` is a restart, returns the event for the last persist before the crash.
fn persist_before_restart(event: &Event, describe: CallSiteFormatter) -> Option<Event> {
    let Anchor::Start(server) = event.anchor else {
        return None;
    };
    let persist = record::last_persist_before_restart(server, event.at)?;
    let action = "persisted for the last time before its crash";
    call_event(persist.at, server, action, persist.site, describe)
}

/// If a server applied an entry in `event`, returns the event in which it had woken its applier.
fn applier_wakeup(event: &Event, describe: CallSiteFormatter) -> Option<Event> {
    let Anchor::Focus(Focus::Mark(id)) = event.anchor else {
        return None;
    };
    let chain = record::apply_wakeups(id)?;
    // The reader may have been woken by one of the test's threads instead.
    describe(chain.wakeup.site, 0)?;
    let wakeup = chain.cause?;
    let server = record::with_cluster_events(|events| event.server(events))?;
    let action = "woke a thread that applies entries";
    call_event(wakeup.at, server, action, wakeup.site, describe)
}

/// Creates the event in which `server` did `action` at `site`, if that is in the student's code.
fn call_event(
    at: Duration,
    server: usize,
    action: &str,
    site: &CallSite,
    describe: CallSiteFormatter,
) -> Option<Event> {
    Some(Event {
        source_locations: vec![describe(site, MAX_HELPER_CALLERS)?],
        ..Event::new(
            at,
            Anchor::Message(server),
            format!("server {server} {action}"),
        )
    })
}

/// Returns the call site of an event in which a server or a clerk sent a request, or a server
/// applied an entry.
fn send_call_site(event: &Event) -> Option<&'static CallSite> {
    match event.anchor {
        Anchor::Rpc {
            number,
            is_reply: false,
            ..
        } => record::request_call_site(rpc_id(number)),
        Anchor::Focus(Focus::Mark(id)) => record::apply_call_site(id),
        Anchor::Focus(Focus::Operation(_)) => {
            // No two recorded events have the same time.
            let number = record::with_rpcs(|rpcs, _| {
                rpcs.iter()
                    .position(|rpc| rpc.sent() == event.at && rpc.sender.client_name().is_some())
            })?;
            record::request_call_site(rpc_id(number))
        }
        _ => None,
    }
}

/// Converts a position among the RPCs that are still recorded to the RPC's ID.
fn rpc_id(number: usize) -> u64 {
    record::with_rpcs(|rpcs, _| rpcs.dropped()) + number as u64
}
