//! Recognises the starter, which students get to begin with. An instructor's workspace has it, and so does autograde.tar.

use handin::Solution;
use std::fs;
use std::path::Path;

/// The folder of the starter's files in the workspace.
pub const FOLDER: &str = "course/starter";

/// If nothing was written for this lab, a sentence that says so. What was written for Lab 2 does not count in Lab 3.
pub fn is_untouched(solution: &Solution, workspace: &Path) -> Option<String> {
    let own = solution
        .files
        .iter()
        .filter(|(file, _)| file.path.starts_with(solution.lab.package()));
    let (names, is_same): (Vec<&str>, Vec<bool>) = own
        .map(|(file, text)| {
            let starter = fs::read_to_string(workspace.join(FOLDER).join(file.name));
            (
                file.name,
                starter.is_ok_and(|starter| rules::is_same_code(text, &starter)),
            )
        })
        .unzip();
    is_same.iter().all(|same| *same).then(|| {
        format!(
            "This is the starter as it was handed out: nothing was written in {}.",
            names.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::{FILES, Lab};

    #[test]
    fn the_starter_is_known_in_another_form_and_with_a_raft_of_its_own() {
        let workspace = tempfile::tempdir().unwrap();
        let starter = |name: &str| format!("// {name}\nfn f() {{\n    g({name:?})\n}}\n");
        for file in FILES {
            handin::write(
                &workspace.path().join(FOLDER).join(file.name),
                starter(file.name),
            )
            .unwrap();
        }
        let said = |lab: Lab, changed: &str| {
            let text = |name: &str| {
                if name == changed {
                    "fn f() {}".to_string()
                } else {
                    starter(name).replace("// ", "/// ").replace("\n   ", "")
                }
            };
            let files = lab
                .files()
                .iter()
                .map(|file| (file, text(file.name)))
                .collect();
            is_untouched(&Solution { lab, files }, workspace.path())
        };
        assert!(
            said(Lab::Three, "")
                .unwrap()
                .ends_with("written in server.rs, client.rs, common.rs.")
        );
        assert!(said(Lab::Three, "raft.rs").is_some() && said(Lab::Three, "client.rs").is_none());
        assert!(said(Lab::Two, "").is_some() && said(Lab::Two, "raft.rs").is_none());
        // A student's workspace has no starter to compare with.
        let files = vec![(&FILES[0], String::new())];
        assert_eq!(
            is_untouched(
                &Solution {
                    lab: Lab::Two,
                    files
                },
                Path::new("none")
            ),
            None
        );
    }
}
