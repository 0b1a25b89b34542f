//! Adds to a diagnosis the places in the student's code at which its events happened.

use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::event::{Anchor, Event};
use record::{CallSite, Focus};

/// The number of callers that are shown for an RPC or a send on the apply channel.
const MAX_SEND_CALLERS: usize = 1;

/// The number of callers that are shown for a persist. It usually goes through a helper or two,
/// which say nothing about the reason for it.
const MAX_PERSIST_CALLERS: usize = 3;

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
/// handler, adds the last call with which that handler persisted the state.
pub(super) fn add_call_sites(event: &mut Event, describe: CallSiteFormatter) {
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
    if let Some(number) = event.handled_rpc
        && let Some(site) = record::handler_persist_call_site(rpc_id(number))
        && let Some(location) = describe(site, MAX_PERSIST_CALLERS)
    {
        let location = format!("the handler persisted at {location}");
        event.source_locations.push(location);
    }
}

/// For each restart that `diagnosis` mentions, adds an event for the last persist before the crash.
pub(super) fn add_persists_before_crashes(diagnosis: &mut Diagnosis, describe: CallSiteFormatter) {
    let mut persists = Vec::new();
    for event in diagnosis.events.iter().chain(&diagnosis.context) {
        if let Anchor::Start(server) = event.anchor
            && let Some(persist) = record::last_persist_before_restart(server, event.at)
            && let Some(location) = describe(persist.site, MAX_PERSIST_CALLERS)
        {
            let description =
                format!("server {server} persisted for the last time before its crash");
            persists.push(Event {
                source_locations: vec![location],
                ..Event::new(persist.at, Anchor::Message(server), description)
            });
        }
    }
    diagnosis.context.append(&mut persists);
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
