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
    if let Some(error) = find_wrong_element(value, counts) {
        let has_one_client = counts.iter().filter(|count| **count > 0).count() <= 1;
        let difference = fault(value, counts).filter(|_| has_one_client);
        tables::WrongResult(format!(
            "{error}\n  {}",
            difference.unwrap_or(format!("got {value:?}"))
        ))
        .raise();
    }
}

/// Shows where `value` first differs from the appends of the one client that has made any.
pub fn fault(value: &str, counts: &[usize]) -> Option<String> {
    const SHOWN_BYTES: usize = 70;
    let appends = |(client, &count)| (0..count).map(move |seq| nth(client, seq));
    let wanted: String = counts.iter().enumerate().flat_map(appends).collect();
    let at = std::iter::zip(value.bytes(), wanted.bytes())
        .take_while(|(a, b)| a == b)
        .count();
    let show = |text: &str| {
        let start = at.saturating_sub(SHOWN_BYTES / 2);
        let end = text.len().min(start + SHOWN_BYTES);
        let [before, after] = [start > 0, end < text.len()].map(|cut| if cut { "..." } else { "" });
        format!(
            "{before}\"{}\"{after}",
            text.as_bytes()[start..end].escape_ascii()
        )
    };
    let lines = format!("wanted {}\n  got    {}", show(&wanted), show(value));
    (value != wanted).then(|| format!("{lines}\n  they first differ at byte {at}"))
}

fn find_wrong_element(value: &str, counts: &[usize]) -> Option<String> {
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
