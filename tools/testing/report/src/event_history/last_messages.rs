//! Finds the messages that a server handled last before one of its threads failed.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::inference::Analysis;
use std::collections::BTreeMap;
use std::time::Duration;

/// Cites the last request or reply that reached `server` since it started, with a remark for its
/// event. A rejection changes the leader's state too, so this also cites the newest one that is
/// still the last reply from its sender.
pub(super) fn cite_last_messages(
    analysis: &Analysis<'_>,
    server: usize,
) -> Vec<(Citation, &'static str)> {
    let end = analysis.end;
    let started = analysis.incarnation_start_time(server, end);
    let is_recent = |time: &Duration| (started.unwrap_or_default()..=end).contains(time);
    let mut messages = Vec::new();
    let mut last_replies = BTreeMap::new();
    for rpc in &analysis.rpcs {
        if let Some(arrived) = rpc.arrived.filter(is_recent)
            && rpc.to == server
        {
            messages.push((arrived, rpc.cite_handler_at(end)));
        }
        if let Some(ended) = rpc.ended.filter(is_recent)
            && rpc.from == server
            && rpc.has_reply
            && is_recent(&rpc.sent)
        {
            messages.push((ended, rpc.cite_result()));
            let last = last_replies.entry(rpc.to).or_insert(rpc);
            if last.ended < rpc.ended {
                *last = rpc;
            }
        }
    }
    for request in &analysis.requests {
        if let Some(arrived) = request.arrived.filter(is_recent)
            && request.server == Some(server)
        {
            messages.push((arrived, request.cite_handler_at(end)));
        }
    }
    let mut citations = Vec::new();
    if let Some((_, last)) = messages.into_iter().max_by_key(|(at, _)| *at) {
        citations.push((last, " (the last message that reached it)"));
    }
    let rejections = last_replies.into_values();
    let rejections = rejections.filter(|rpc| rpc.is_granted == Some(false));
    if let Some(rpc) = rejections.max_by_key(|rpc| rpc.ended) {
        citations.push((rpc.cite_result(), " (its last reply from that server)"));
    }
    citations
}

#[cfg(test)]
mod tests {
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::recording_from_script;
    use crate::event_history::event_history;

    #[test]
    fn messages_before_a_panic_are_shown_even_if_they_precede_the_story() {
        let script = "10 0>1 append 2 0/0 no; 20 0>2 append 2 0/0 [2,2] yes; \
                      30 apply 0 1 7; 40 apply 0 2 8; 50 test fails 0";
        let recording = recording_from_script(script);
        let history = event_history(&Analysis::new(&recording), true);
        let events = history.events.iter().filter(|event| event.is_required());
        let texts = Vec::from_iter(events.map(|event| &event.description));
        assert!(texts[0].starts_with("server 0 got no from server 1"));
        assert!(texts[1].ends_with("(the last message that reached it)"));
    }
}
