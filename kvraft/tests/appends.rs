//! Checks what a key holds after clients have appended to it.

/// The text of a client's append number `j`. Numbers start from 0.
pub fn nth(client: usize, j: usize) -> String {
    format!("x {client} {j} y")
}

/// Checks that `value` consists of the clients' appends: each append exactly once, and the appends of each client in
/// order. Client `c` has made `counts[c]` appends. The time that this takes is proportional to the length of the
/// value. (Go: `checkClntAppends` and `checkConcurrentAppends`, which search the whole value for each append, and
/// accept other text between the appends.)
///
/// # Panics
/// When `value` is anything else. The message says which append is wrong.
#[track_caller]
pub fn check_appends(value: &str, counts: &[usize]) {
    if let Some(fault) = fault(value, counts) {
        panic!("{fault}");
    }
}

/// What is wrong with a value that [`check_appends`] refuses.
pub fn fault(value: &str, counts: &[usize]) -> Option<String> {
    let mut next = vec![0; counts.len()];
    let mut rest = value;
    while !rest.is_empty() {
        let at = value.len() - rest.len();
        let Some((client, j, tail)) = parse(rest) else {
            return Some(format!(
                "nobody appended what the value has at byte {at}: {}",
                harness::excerpt(rest)
            ));
        };
        let append = nth(client, j);
        if client >= counts.len() || j >= counts[client] {
            return Some(format!("nobody appended {append:?} (byte {at})"));
        }
        if j < next[client] {
            harness::record::about_repeated(&append);
            return Some(format!(
                "duplicate element {append:?} in Append result (byte {at})"
            ));
        }
        if j > next[client] {
            let missing = missing(client, next[client]);
            return Some(format!(
                "{missing}, or wrong order: {append:?} comes before it (byte {at})"
            ));
        }
        next[client] += 1;
        rest = tail;
    }
    let client = (0..counts.len()).find(|client| next[*client] != counts[*client])?;
    Some(missing(client, next[client]))
}

fn missing(client: usize, j: usize) -> String {
    let append = nth(client, j);
    harness::record::about_text(&append);
    format!("missing element {append:?} in Append result")
}

/// Splits one append, "x client j y", off the value: the client, `j` and the rest.
fn parse(value: &str) -> Option<(usize, usize, &str)> {
    let (client, rest) = value.strip_prefix("x ")?.split_once(' ')?;
    let (j, rest) = rest.split_once(" y")?;
    let (client_number, j_number) = (client.parse().ok()?, j.parse().ok()?);
    // Accept only what `nth` writes: no plus sign, no leading zero.
    value
        .starts_with(&nth(client_number, j_number))
        .then_some((client_number, j_number, rest))
}
