//! Limits what the code under test prints after the test has passed its checks.

/// A few hundred lines, which is enough to show what a killed server is still doing.
const MAX_SHOWN_BYTES: usize = 16 << 10;

/// Counts the output that follows a pass.
#[derive(Default)]
pub(super) struct LateOutput {
    shown_bytes: usize,
    dropped_bytes: usize,
}

impl LateOutput {
    /// Counts `line`, and returns whether to show it.
    pub(super) fn admit(&mut self, line: &[u8]) -> bool {
        let is_shown = self.shown_bytes < MAX_SHOWN_BYTES;
        if is_shown {
            self.shown_bytes += line.len();
        } else {
            self.dropped_bytes += line.len();
        }
        is_shown
    }

    /// Returns the note that replaces the dropped lines, if there are any.
    pub(super) fn into_note(self) -> Option<String> {
        let count = self.dropped_bytes;
        (count > 0).then(|| {
            format!(
                "note: {count} bytes that were printed after the test had passed are left out.\n"
            )
        })
    }
}
