//! Renders a history and its explanation as HTML, using the template of the lab's failure reports.

#[path = "../../../tools/testing/report/src/page/script.rs"]
mod script;

use crate::jepsen::{History, PENDING_RETURN_TIME};
use crate::register::RegisterOperation;
use indexmap::IndexMap;
use linearizability::{CheckResult, Explanation, Violation};
use script::{HTML_TEMPLATE, PAGE_SCRIPT};
use serde_json::{Value, json};

/// Renders the report for a history. Times are interpreted as nanoseconds.
pub fn render_html(title: &str, history: &History, explanation: &Explanation) -> String {
    let data = build_page_data(title, history, explanation)
        .to_string()
        .replace('<', "\\u003c");
    let title = title.replace('&', "&amp;").replace('<', "&lt;");
    let page = HTML_TEMPLATE
        .replace("@TITLE@", &title)
        .replace("@SCRIPT@", PAGE_SCRIPT);
    page.replace("@MESSAGES@", "[]").replace("@DATA@", &data)
}

/// Builds the JSON that the report's script displays. The `page` module of the `report` crate
/// documents its fields.
fn build_page_data(title: &str, history: &History, explanation: &Explanation) -> Value {
    let violations = &explanation.violations;
    let findings: Vec<Value> = violations.iter().map(counterexample_json).collect();
    let first_stuck = violations
        .first()
        .and_then(|first| first.refused.first().copied());

    let message = match (explanation.result, first_stuck) {
        (CheckResult::Ok, _) => "linearizable".to_string(),
        (CheckResult::Illegal, Some(index)) => format!(
            "not linearizable: no order of the operations explains {}: {}",
            history.clients[index],
            history.describe(index)
        ),
        (CheckResult::Illegal, None) => {
            "not linearizable: the search for the wrong operation timed out".to_string()
        }
        (CheckResult::Unknown, _) => "not decided: the check timed out".to_string(),
    };
    let axis = TimeAxis::from_history(&history.operations);
    json!({
        "name": title,
        "description": title,
        "message": message,
        "failed": explanation.result == CheckResult::Illegal,
        "simulation": null,
        "end": axis.end_micros,
        "focus": first_stuck.map(|index| json!({ "kind": "operation", "of": index })),
        "remarks": [],
        "story": [],
        "storyLeftOut": 0,
        "sought": "",
        "lanes": build_client_lanes(history, &axis),
        "logs": [],
        "clientIds": [],
        "messages": { "methods": [], "outcomes": [], "first": 0, "contents": [], "votes": [] },
        "findings": findings,
    })
}

/// Returns the JSON for a part of the history that is not linearizable. It lists the part's first
/// wrong operation, if that was found in time, and a valid order of those before it.
fn counterexample_json(part: &Violation) -> Value {
    let note = format!(
        "The valid order before it contains {} of the {} operations in this part.",
        part.order.len(),
        part.operations.len()
    );
    json!({
        "order": part.order,
        "refused": part.refused,
        "part": part.operations,
        "note": note,
    })
}

/// The timeline's horizontal axis, which counts microseconds since the first call.
struct TimeAxis {
    start_nanos: i64,
    end_micros: i64,
}

impl TimeAxis {
    fn from_history(history: &[RegisterOperation]) -> TimeAxis {
        let start_nanos = history
            .iter()
            .map(|operation| operation.call)
            .min()
            .unwrap_or(0);
        let end_nanos = history
            .iter()
            .flat_map(|operation| [operation.call, operation.ret])
            .filter(|&time| time != PENDING_RETURN_TIME)
            .max()
            .unwrap_or(0);
        TimeAxis {
            start_nanos,
            end_micros: end_nanos.saturating_sub(start_nanos) / 1000 + 1,
        }
    }

    fn offset_micros(&self, time_nanos: i64) -> i64 {
        time_nanos.saturating_sub(self.start_nanos) / 1000
    }
}

/// Builds one timeline row per client, in the order in which the clients first appear.
fn build_client_lanes(history: &History, axis: &TimeAxis) -> Vec<Value> {
    let mut lanes: IndexMap<&str, Vec<Value>> = IndexMap::new();
    for (id, operation) in history.operations.iter().enumerate() {
        let is_pending = operation.ret == PENDING_RETURN_TIME;
        let end = if is_pending {
            axis.end_micros
        } else {
            axis.offset_micros(operation.ret)
        };
        let item = json!({
            "kind": "operation",
            "id": id,
            "t": axis.offset_micros(operation.call),
            "end": end,
            "pending": is_pending,
            "rpcs": [],
            "what": history.describe(id),
        });
        lanes.entry(&history.clients[id]).or_default().push(item);
    }
    for items in lanes.values_mut() {
        items.sort_by_key(|item| item["t"].as_i64());
    }
    lanes
        .iter()
        .map(|(client, items)| json!({ "kind": "client", "name": client, "items": items }))
        .collect()
}
