//! Adds to a failure the student's functions that ran in its events.

use super::event::{Anchor, Event};
use super::{EventHistory, ExecutedCode};
use crate::analysis::diagnosis::Layer;
use record::{Focus, Rpc, Segments};
use std::collections::BTreeSet;
use std::time::Duration;

/// Lists the functions that ran in some segments of a simulation. It is given the numbers of the
/// segments, and the folder to which the list is limited, or "".
pub type FunctionLister<'a> = &'a dyn Fn(Vec<usize>, &str) -> Vec<String>;

impl EventHistory {
    /// Adds the functions that ran in the events that explain the failure.
    /// `failed_segment` is the segment of the simulation in which the failure happened.
    ///
    /// Call this after [`add_call_sites`](Self::add_call_sites).
    pub fn list_executed_code(
        &mut self,
        is_diagnosed_by_test: bool,
        failed_segment: usize,
        list_functions: FunctionLister<'_>,
    ) {
        let segments = Segments::capture();
        let describe = |label: &str, numbers: BTreeSet<usize>, folder: &str| {
            let functions = list_functions(Vec::from_iter(numbers), folder);
            (!functions.is_empty()).then(|| format!("{label}: {}", functions.join(", ")))
        };
        let describe_diagnosis = |events: Vec<&Event>, folder: &str| {
            let numbers = events.iter().flat_map(|e| event_segments(&segments, e));
            let label = "code that ran around these events";
            describe(label, numbers.collect(), folder).map(ExecutedCode::OfDiagnosis)
        };

        if is_diagnosed_by_test {
            // The test made the diagnosis, and may have supplied its events.
            let events = self.evidence().filter(|_| self.diagnosis.is_none());
            self.executed_code = describe_diagnosis(events.collect(), "");
        } else if let Some(diagnosis) = &self.diagnosis {
            let folder = diagnosis.layer.map_or("", source_folder);
            self.executed_code = describe_diagnosis(self.evidence().collect(), folder);
        } else if self.is_on_suspect_server {
            let numbers = BTreeSet::from_iter(segments.leading_to(failed_segment));
            let line = describe("code that ran just before", numbers, "");
            self.executed_code = line.map(ExecutedCode::BeforeFailure);
        } else if self.trace.is_none()
            && let Some(event) = self.events.iter_mut().rfind(|event| is_rpc_or_entry(event))
        {
            let label = match event.recorded_count() {
                1 => "code that ran",
                _ => "code that ran the last time",
            };
            let line = describe(label, event_segments(&segments, event), "");
            event.source_locations.splice(0..0, line);
        }
    }
}

fn is_rpc_or_entry(event: &Event) -> bool {
    matches!(
        event.anchor,
        Anchor::Focus(Focus::Mark(_)) | Anchor::Rpc { .. }
    )
}

fn source_folder(layer: Layer) -> &'static str {
    match layer {
        Layer::Raft => "raft/",
        Layer::Server | Layer::Clerk | Layer::Service => "kvraft/",
        Layer::ReadPath => "",
    }
}

/// Returns the segments whose code the event is about.
fn event_segments(segments: &Segments, event: &Event) -> BTreeSet<usize> {
    let mut numbers = BTreeSet::new();
    let rpc_segment = |number: usize, stage: fn(&Rpc) -> Option<Duration>| {
        let at = record::with_rpcs(|rpcs, _| rpcs.iter().nth(number).and_then(stage))?;
        segments.ended_at(at)
    };
    if let Some(number) = event.handled_rpc
        && let Some(arrival) = rpc_segment(number, Rpc::arrived)
    {
        numbers.extend(segments.continuing(arrival, rpc_segment(number, Rpc::answered)));
        numbers.extend(segments.following_from(arrival));
    }
    match event.anchor {
        Anchor::Rpc { .. } if event.handled_rpc.is_some() => {}
        Anchor::Rpc { number, is_reply } if is_reply => {
            if let Some(delivery) = rpc_segment(number, Rpc::ended) {
                numbers.extend(segments.following_from(delivery));
            }
        }
        Anchor::Rpc { .. } => {
            if let Some(sending) = segments.ended_at(event.at) {
                numbers.extend(segments.leading_to(sending));
            }
        }
        _ => {
            if let Some(number) = segments.ended_at(event.at) {
                numbers.extend(segments.leading_to(number));
                numbers.extend(segments.following_from(number));
            }
        }
    }
    numbers
}
