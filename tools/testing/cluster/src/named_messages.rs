//! Drops or delays the messages that [`Action::Intercept`] steps name.
//!
//! A step takes effect when its message would have arrived, so it cannot change any other message
//! that was in flight by then. Such steps can therefore be added in any order.

use crate::cluster::AnyCluster;
use crate::endpoint_names::parse_endpoint_name;
use harness::unsimulated;
use labrpc::Fate;
use record::actions::{Action, Endpoint, Step, Steps};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// How far a step's time may be from the recorded one. Steps are written in whole microseconds, and
/// the recording adds nanoseconds to keep its events in order.
const MAX_SEND_TIME_ERROR: Duration = Duration::from_micros(2);

impl AnyCluster {
    /// Makes the [`Action::Intercept`] steps among `steps` take effect. Call this before the first
    /// RPC is sent. Only the first call that has such steps counts.
    pub fn intercept_named_messages(&self, steps: &Steps) {
        // Even an allocation would shift a simulated run, and with it the messages to be named.
        unsimulated(|| {
            let named = steps.filter(|step| matches!(step.act, Action::Intercept(..)));
            if named.as_slice().is_empty() {
                return;
            }
            // The recording assigns the IDs.
            record::record_rpcs();
            let unused_steps = Mutex::new(named.as_slice().to_vec());
            self.net
                .decide_arrivals(move |endpoint_name, is_reply, rpc| {
                    unsimulated(|| {
                        let mut steps = unused_steps.lock().unwrap_or_else(PoisonError::into_inner);
                        use_step(&mut steps, endpoint_name, is_reply, rpc).unwrap_or(Fate::Usual)
                    })
                });
        });
    }
}

/// Removes the first of `steps` that names an arriving message, and returns the message's fate.
fn use_step(steps: &mut Vec<Step>, endpoint_name: &str, is_reply: bool, rpc: u64) -> Option<Fate> {
    let route = parse_endpoint_name(endpoint_name)?;
    let (index, fate) = steps
        .iter()
        .enumerate()
        .find_map(|(index, step)| Some((index, fate_if_named(step, route, is_reply, rpc)?)))?;
    record::record_action(steps.remove(index).act);
    Some(fate)
}

/// Returns the fate that `step` gives the request or the reply of an RPC, or `None` if the step
/// names another message. `route` is the RPC's caller and its server.
fn fate_if_named(
    step: &Step,
    route: (Endpoint, Endpoint),
    is_reply: bool,
    rpc: u64,
) -> Option<Fate> {
    let Action::Intercept(from, to, fate, id) = step.act else {
        return None;
    };
    let request_route = if is_reply { (to, from) } else { (from, to) };
    if id != rpc || request_route != route {
        return None;
    }
    let sent = record::with_rpcs(|rpcs, _| {
        let rpc = rpcs.get(id)?;
        if is_reply {
            rpc.answered()
        } else {
            Some(rpc.sent())
        }
    })?;
    (sent.abs_diff(step.at) <= MAX_SEND_TIME_ERROR).then_some(fate)
}
