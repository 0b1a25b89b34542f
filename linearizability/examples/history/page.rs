//! Draws a history and its explanation as the page that the lab's tests leave when they fail.

#[path = "../../../tools/debugging/report/src/page/script.rs"]
mod script;

use linearizability::{CheckResult, Explanation, Model, Operation};
use script::{PAGE, SCRIPT};
use serde_json::{Value, json};

/// The page of a history of any model. `clients` names the client of each operation. Times are taken as nanoseconds.
pub fn html<M: Model>(
    title: &str,
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    clients: &[String],
    explanation: &Explanation,
) -> String {
    let data = data(title, model, history, clients, explanation)
        .to_string()
        .replace('<', "\\u003c");
    let title = title.replace('&', "&amp;").replace('<', "&lt;");
    let page = PAGE.replace("@TITLE@", &title).replace("@SCRIPT@", SCRIPT);
    page.replace("@MESSAGES@", "[]").replace("@DATA@", &data)
}

/// The data of the page; tools/debugging/report/src/page.rs says what its fields are.
fn data<M: Model>(
    title: &str,
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    clients: &[String],
    explanation: &Explanation,
) -> Value {
    let first = history
        .iter()
        .map(|operation| operation.call)
        .min()
        .unwrap_or(0);
    let micros = |time: i64| time.saturating_sub(first) / 1000;
    let times = history
        .iter()
        .flat_map(|operation| [operation.call, operation.ret]);
    let end = micros(times.filter(|time| *time != i64::MAX).max().unwrap_or(0)) + 1;
    let mut lanes: Vec<(&str, Vec<Value>)> = Vec::new();
    for (
        id,
        Operation {
            input,
            call,
            output,
            ret,
        },
    ) in history.iter().enumerate()
    {
        let lane = lanes
            .iter()
            .position(|(client, _)| *client == clients[id])
            .unwrap_or_else(|| {
                lanes.push((&clients[id], Vec::new()));
                lanes.len() - 1
            });
        let pending = *ret == i64::MAX;
        let ret = if pending { end } else { micros(*ret) };
        lanes[lane].1.push(json!({
            "kind": "operation", "id": id, "t": micros(*call), "end": ret, "pending": pending, "rpcs": [],
            "what": model.describe(input, output),
        }));
    }
    for (_, items) in &mut lanes {
        items.sort_by_key(|item| item["t"].as_i64());
    }
    let lanes = lanes
        .iter()
        .map(|(name, items)| json!({ "kind": "client", "name": name, "items": items }));
    let mut broken: Vec<_> = explanation
        .parts
        .iter()
        .filter(|part| part.result == CheckResult::Illegal)
        .collect();
    broken.sort_by_key(|part| part.prefixes[0].refused.first().map(|i| history[*i].ret));
    let findings: Vec<Value> = (broken.iter())
        .map(|part| {
            let prefix = &part.prefixes[0];
            let (done, all) = (prefix.order.len(), part.operations.len());
            let note = format!("An order explains {done} of the {all} operations of this part.");
            json!({ "order": prefix.order, "refused": prefix.refused, "part": part.operations, "note": note })
        })
        .collect();
    let refused = broken
        .first()
        .and_then(|part| part.prefixes[0].refused.first());
    let message = match explanation.result {
        CheckResult::Ok => "linearizable".to_string(),
        CheckResult::Illegal => match refused {
            Some(i) => {
                let Operation { input, output, .. } = &history[*i];
                let what = model.describe(input, output);
                format!(
                    "not linearizable: no order of the operations explains {}: {what}",
                    clients[*i]
                )
            }
            None => "not linearizable".to_string(),
        },
        CheckResult::Unknown => "not decided: the time ran out".to_string(),
    };
    json!({
        "name": title, "description": title, "message": message,
        "failed": explanation.result == CheckResult::Illegal,
        "simulation": null, "end": end, "focus": refused.map(|i| json!({ "kind": "operation", "of": i })),
        "remarks": [], "story": [], "storyLeftOut": 0, "sought": "", "lanes": lanes.collect::<Vec<_>>(), "logs": [],
        "clientIds": [],
        "messages": { "methods": [], "outcomes": [], "first": 0, "contents": [], "votes": [] },
        "findings": findings,
    })
}
