//! Advice for users whose Rust is newer than any that the lab was tested with.

/// The newest release of Rust with which the lab's tests and the grader have been run.
const NEWEST_TESTED_RUST: &str = "1.98.1";

/// If a Rust newer than the tested one built this program, returns a note for a failure of the
/// lab's own tools. It has several lines and no final newline.
pub fn untested_rust_note() -> Option<String> {
    note_for_release(env!("RUSTC_RELEASE"))
}

fn note_for_release(release: &str) -> Option<String> {
    if parse_numbers(release) <= parse_numbers(NEWEST_TESTED_RUST) {
        return None;
    }
    Some(format!(
        "note: this is Rust {release}, but the lab was tested only up to {NEWEST_TESTED_RUST}.\n\
         To rule that out as the cause, run this in the lab's folder, and try again:\n  \
         rustup install {NEWEST_TESTED_RUST} && rustup override set {NEWEST_TESTED_RUST}"
    ))
}

/// Returns the numbers at the start of a version such as `1.100.0-nightly`.
fn parse_numbers(release: &str) -> Vec<u32> {
    let parts = release.split(['.', '-']);
    parts.map_while(|part| part.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newer_release_gets_a_note() {
        for release in ["1.88.0", NEWEST_TESTED_RUST, "unknown"] {
            assert_eq!(note_for_release(release), None);
        }
        for release in ["1.200.0", "1.200.0-beta.2"] {
            let note = note_for_release(release).unwrap();
            assert!(note.contains(release), "{note}");
            assert!(note.ends_with(&format!("rustup override set {NEWEST_TESTED_RUST}")));
        }
    }

    #[test]
    fn the_setup_page_names_the_tested_release() {
        let path = crate::workspace_root().unwrap().join("docs/setup.md");
        let page = std::fs::read_to_string(path).unwrap();
        assert!(page.contains(&format!("rustup override set {NEWEST_TESTED_RUST}\n")));
    }
}
