//! Ties each call of `start` to the requests for which it was made.
//!
//! A call on a handler's thread belongs to that handler's request. If a service passes requests to
//! another thread or puts several in one command, the thread does not tell. A call then belongs to
//! those of the requests waiting at its server whose fields are all in the command.

use super::{ClientRequest, find_encoded};
use crate::analysis::recording::Recording;
use crate::explain::fast_hash::FastHashMap;
use record::{OpKind, Scalar};
use std::collections::VecDeque;

/// A field whose encoding is this long, such as a random ID, is not in a command by chance.
const MIN_DISTINCTIVE_BYTES: usize = 5;

/// Fills in [`ClientRequest::start_calls`].
pub(crate) fn tie_start_calls(recording: &mut Recording) {
    let requests = &mut recording.requests;
    let by_rpc_id: FastHashMap<u64, usize> = (0..requests.len())
        .map(|position| (requests[position].rpc_id, position))
        .collect();
    let mut calls = Vec::new();
    for (number, call) in recording.servers.start_calls.iter().enumerate() {
        let caller = call.rpc_id.and_then(|id| by_rpc_id.get(&id).copied());
        if let Some(position) = caller {
            requests[position].start_calls.push(number);
        } else if call.rpc_id.is_some_and(is_from_client) {
            // The call's own request was left out, so another retry must not get it.
            continue;
        }
        calls.push((number, call, caller));
    }

    let mut untied: Vec<usize> = (0..requests.len()).collect();
    untied.retain(|position| {
        let request = &requests[*position];
        request.arrived.is_some() && request.start_calls.is_empty()
    });
    untied.sort_by_key(|position| requests[*position].arrived);
    let mut untied = untied.into_iter().peekable();
    // Thousands of retries may be waiting. They share a queue, whose oldest stands for them all.
    let mut waiting: Vec<VecDeque<usize>> = Vec::new();
    for (number, call, caller) in calls {
        let is_waiting = |position: &usize| {
            let request = &requests[*position];
            request.start_calls.is_empty() && request.answered.is_none_or(|at| at > call.at)
        };
        while let Some(next) = untied.next_if(|next| requests[*next].arrived <= Some(call.at)) {
            if !is_waiting(&next) {
                continue;
            }
            match waiting
                .iter_mut()
                .find(|queue| is_retry(&requests[next], &requests[queue[0]]))
            {
                Some(queue) => queue.push_back(next),
                None => waiting.push(VecDeque::from([next])),
            }
        }
        if waiting.is_empty() {
            continue;
        }
        let mut candidates = Vec::new();
        let mut has_rivals = call.rpc_id.is_some();
        for queue in &mut waiting {
            if requests[queue[0]].server == Some(call.server) {
                queue.drain(..queue.iter().position(is_waiting).unwrap_or(queue.len()));
                candidates.extend(queue.front().copied());
                has_rivals = has_rivals || queue.iter().skip(1).any(is_waiting);
            }
        }
        waiting.retain(|queue| !queue.is_empty());
        has_rivals |= candidates.len() > 1;
        candidates.sort_by_key(|position| (requests[*position].arrived, *position));
        let mut tied = Vec::from_iter(caller);
        for position in candidates {
            let request = &requests[position];
            let what = &recording.operations[request.operation].call.what;
            // Two requests of one client are too alike, so only the older one is considered.
            let is_same_client = |other: &usize| requests[*other].client == request.client;
            if !tied.iter().any(is_same_client)
                && is_in_command(request, what, &call.command, has_rivals)
            {
                requests[position].start_calls.push(number);
                tied.push(position);
            }
        }
    }
}

fn is_from_client(rpc_id: u64) -> bool {
    record::with_rpcs(|rpcs, _| {
        rpcs.get(rpc_id)
            .is_some_and(|rpc| rpc.sender.client_name().is_some())
    })
}

/// Whether the same server got `request` and `other`, with the same contents.
fn is_retry(request: &ClientRequest, other: &ClientRequest) -> bool {
    request.operation == other.operation
        && request.server == other.server
        && request.client == other.client
        && request.id_fields == other.id_fields
}

/// Whether `command` has the key, the value and the ID of `request`. If other requests could have
/// caused the command, the value or a part of the ID must also be distinctive.
fn is_in_command(request: &ClientRequest, what: &OpKind, command: &[u8], has_rivals: bool) -> bool {
    let Some(id_fields) = &request.id_fields else {
        return false;
    };
    let mut lengths = Vec::from_iter(what.written_value().map(|text| find_encoded(command, text)));
    for (_, value) in id_fields {
        lengths.push(match value {
            // A signed integer has another encoding.
            Scalar::Number(number) => {
                find_encoded(command, number).or_else(|| find_encoded(command, &(*number as i128)))
            }
            Scalar::Text(text) => find_encoded(command, text),
            Scalar::Bool(_) | Scalar::Length(_) | Scalar::Bytes(_) => None,
        });
    }
    let is_distinctive = lengths.iter().max() >= Some(&Some(MIN_DISTINCTIVE_BYTES));
    what.key()
        .is_some_and(|key| find_encoded(command, key).is_some())
        && lengths.iter().all(Option::is_some)
        && (is_distinctive || !has_rivals)
}
