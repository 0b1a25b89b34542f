//! Checks a key's value after clients have appended to it (Go: `checkConcurrentAppends`).

use std::collections::HashMap;

/// Returns the text that `client` appends in its append number `seq`, counting from 0.
pub fn nth(client: usize, seq: usize) -> String {
    format!("x {client} {seq} y")
}

/// Checks that `value` consists of the first `counts[c]` appends of each client `c`, in its order.
/// Unlike in Go, the value must contain nothing else.
#[track_caller]
pub fn check_appends(value: &str, counts: &[usize]) {
    if let Some(fault) = fault(value, counts) {
        panic!("{fault}");
    }
}

/// Describes the error that [`check_appends`] would report, if there is one.
pub fn fault(value: &str, counts: &[usize]) -> Option<String> {
    let mut positions = HashMap::new();
    for (position, element) in value.split_inclusive('y').enumerate() {
        if positions.insert(element, position).is_some() {
            return Some(format!("duplicate element {element:?} in Append result"));
        }
    }
    for (client, &count) in counts.iter().enumerate() {
        let mut last_position = 0;
        for seq in 0..count {
            let wanted = nth(client, seq);
            let Some(position) = positions.remove(wanted.as_str()) else {
                return Some(format!("missing element {wanted:?} in Append result"));
            };
            if position < last_position {
                return Some(format!(
                    "wrong order for element {wanted:?} in Append result"
                ));
            }
            last_position = position;
        }
    }
    let unexpected = positions.into_keys().min()?;
    Some(format!(
        "unexpected element {unexpected:?} in Append result"
    ))
}
