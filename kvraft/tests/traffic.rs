//! Compares the messages between servers with what consensus needs.

/// What is odd about the messages between `servers` servers: a sentence for each thing. `lone_writes`: how many puts and appends there were
/// while no other operation was under way; `sent`: how many requests a server has sent to another one.
///
/// A server executes a write when a majority has it, so half of the other servers at least have got it in a message. Two
/// writes of which one ended before the other began were not in the same message. Every server gets the leader's requests, or
/// leads, and then it may get none.
pub fn remarks(
    servers: usize,
    lone_writes: usize,
    sent: impl Fn(usize, usize) -> usize,
) -> Vec<String> {
    let others = |i: usize| (0..servers).filter(move |j| *j != i);
    let is_alone = |i: &usize| others(*i).all(|j| sent(*i, j) + sent(j, *i) == 0);
    let alone: Vec<String> = (0..servers)
        .filter(is_alone)
        .map(|i| i.to_string())
        .collect();
    let mut remarks = Vec::new();
    if !alone.is_empty() {
        let (noun, verb) = if alone.len() == 1 {
            ("server", "has")
        } else {
            ("servers", "have")
        };
        remarks.push(format!(
            "{noun} {} {verb} exchanged no message with another server: look at how the servers communicate",
            alone.join(", ")
        ));
    }
    let needed = lone_writes * (servers / 2);
    let sent = (0..servers)
        .flat_map(|i| others(i).map(move |j| (i, j)))
        .map(|(i, j)| sent(i, j))
        .sum::<usize>();
    if sent < needed {
        remarks.push(format!(
            "{sent} messages between servers, and {lone_writes} writes of a lone client need at least {needed}: look at \
             how the servers communicate"
        ));
    }
    remarks
}
