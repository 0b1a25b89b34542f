//! Decides whether two trials failed in the same way.

use harness::Failure;

/// Identifies a kind of failure or warning, regardless of the servers, terms and indexes involved.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailureSignature(String);

impl FailureSignature {
    /// Takes the failure's label without its digits, which a panic's message often has.
    pub(crate) fn new(failure: &Failure) -> FailureSignature {
        FailureSignature::from_label(&failure.label)
    }

    pub(crate) fn from_label(label: &str) -> FailureSignature {
        FailureSignature(label.replace(|c: char| c.is_ascii_digit(), ""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_depends_only_on_the_violated_property() {
        let check = |message| FailureSignature::new(&Failure::from_message(message));
        assert_eq!(
            check("Election Safety: server 1"),
            check("Election Safety: leader 2")
        );
        assert_ne!(
            check("Election Safety: server 1"),
            check("State Machine Safety: server 1")
        );
    }

    #[test]
    fn signature_of_a_panic_depends_on_its_message_and_not_its_thread() {
        let panic = |thread, message| FailureSignature::new(&Failure::from_panic(thread, message));
        let signature = panic("server 2: raft main loop", "index 7 is too large\n  at x");
        assert_eq!(signature, panic("client 1", "index 8 is too large"));
        assert_ne!(signature, panic("server 2: raft main loop", "no such term"));
    }
}
