//! Decides whether two trials failed in the same way.

/// Identifies a kind of failure or warning, regardless of the servers, terms and indexes involved.
///
/// The signature has to be derived from the failure message, because any panic in the solution is a
/// failure, and a panic has nothing but a message.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailureSignature(String);

impl FailureSignature {
    /// Takes the message's first line up to the first colon, which by convention names the violated
    /// property. Digits and the name of a panicking thread are left out.
    pub(crate) fn from_message(message: &str) -> FailureSignature {
        let line = strip_thread_name(message.lines().next().unwrap_or_default());
        let property = line.split_once(": ").map_or(line, |(property, _)| property);
        FailureSignature(property.chars().filter(|c| !c.is_ascii_digit()).collect())
    }
}

/// Removes a prefix such as `thread "server 2: ticker": ` from a panic message.
fn strip_thread_name(line: &str) -> &str {
    line.strip_prefix("thread \"")
        .and_then(|rest| rest.split_once("\": "))
        .map_or(line, |(_, message)| message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_depends_only_on_the_violated_property() {
        let signature = FailureSignature::from_message;
        assert_eq!(
            signature("Election Safety: server 1"),
            signature("Election Safety: server 2")
        );
        assert_ne!(
            signature("Election Safety: server 1"),
            signature("State Machine Safety: server 1")
        );
        assert_eq!(
            signature("thread \"server 2: raft main loop\": index 7 is too large\n  at x"),
            signature("thread \"server 1: applier\": index 8 is too large")
        );
    }
}
