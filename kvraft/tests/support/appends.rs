//! Checks a key's value after clients have appended to it.

/// Returns the text that `client` appends in its append number `seq`, counting from 0.
pub fn nth(client: usize, seq: usize) -> String {
    format!("x {client} {seq} y")
}

/// Checks that `value` consists of the clients' appends and nothing else. Each append must appear
/// exactly once, and each client's appends must be in the order in which it made them. Client `c`
/// made `counts[c]` appends.
///
/// This takes time proportional to the length of the value. The Go lab's `checkClntAppends` and
/// `checkConcurrentAppends` instead search the whole value for each append, and accept other text
/// between the appends.
///
/// # Panics
/// Panics if an append is missing, duplicated or out of order, or if `value` contains other text.
/// The message names the append that is wrong.
#[track_caller]
pub fn check_appends(value: &str, counts: &[usize]) {
    if let Some(fault) = fault(value, counts) {
        harness::WrongResult(fault).raise();
    }
}

/// Describes the first error that [`check_appends`] would report for `value`, or returns `None` if
/// the value is correct.
pub fn fault(value: &str, counts: &[usize]) -> Option<String> {
    let mut next = vec![0; counts.len()];
    let mut rest = value;
    while !rest.is_empty() {
        let offset = value.len() - rest.len();
        let Some((client, seq, tail)) = parse_append(rest) else {
            return Some(format!(
                "unexpected text in Append result\n  \
                 no client appended the text at byte {offset}: {}",
                harness::excerpt(rest)
            ));
        };
        let append = nth(client, seq);
        if client >= counts.len() || seq >= counts[client] {
            return Some(format!(
                "unexpected element {append:?} in Append result\n  \
                 it is at byte {offset} of the value, but no client appended it since the last put"
            ));
        }
        if seq < next[client] {
            harness::record::focus_on_repeated_text(&append);
            return Some(format!(
                "duplicate element {append:?} in Append result\n  \
                 it was appended once, but the value has it again at byte {offset}"
            ));
        }
        if seq > next[client] {
            let expected = nth(client, next[client]);
            if tail.contains(&expected) {
                harness::record::focus_on_text(&expected);
                return Some(format!(
                    "wrong order for element {expected:?} in Append result\n  \
                     the same client's later append {append:?} comes before it, at byte {offset}"
                ));
            }
            let missing = report_missing_append(client, next[client]);
            return Some(format!(
                "{missing}\n  its later append {append:?} is there instead, at byte {offset}"
            ));
        }
        next[client] += 1;
        rest = tail;
    }
    let client = (0..counts.len()).find(|client| next[*client] != counts[*client])?;
    Some(report_missing_append(client, next[client]))
}

/// Returns the error message for a missing append, and tells the failure report to highlight that
/// append.
fn report_missing_append(client: usize, seq: usize) -> String {
    let append = nth(client, seq);
    harness::record::focus_on_text(&append);
    format!(
        "missing element {append:?} in Append result\n  \
         this append had completed before the get was called"
    )
}

/// Parses one append, "x CLIENT SEQ y", from the start of `value`. Returns the client, the sequence
/// number and the remaining text.
fn parse_append(value: &str) -> Option<(usize, usize, &str)> {
    let (client, rest) = value.strip_prefix("x ")?.split_once(' ')?;
    let (seq, rest) = rest.split_once(" y")?;
    let client = client.parse().ok()?;
    let seq = seq.parse().ok()?;
    // Accept only the exact text that `nth` produces, with no plus sign or leading zero.
    value
        .starts_with(&nth(client, seq))
        .then_some((client, seq, rest))
}
