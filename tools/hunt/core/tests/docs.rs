//! The pages for students name every fault and every step.

use cluster::FORMS;
use hunt::Fault;
use std::path::Path;

/// Steps that one can only type: the page of `make play` has no button for them.
const WITHOUT_BUTTON: [&str; 6] = ["block", "pause", "stall", "slow", "servers", "join client"];

fn read(file: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../..")
        .join(file);
    std::fs::read_to_string(&file).unwrap_or_else(|e| panic!("{}: {e}", file.display()))
}

#[test]
fn hunt_md_has_a_row_for_each_fault() {
    let page = read("docs/hunt.md");
    let row = |fault: Fault| format!("| `{}` | {} |", fault.name(), fault.meaning());
    let missing: Vec<String> = Fault::ALL
        .into_iter()
        .map(row)
        .filter(|row| !page.lines().any(|line| line == row))
        .collect();
    assert!(
        missing.is_empty(),
        "docs/hunt.md lacks these rows:\n{}",
        missing.join("\n")
    );
}

#[test]
fn play_md_has_each_step() {
    let page = read("docs/play.md");
    let missing: Vec<&str> = FORMS
        .into_iter()
        .filter(|form| !page.contains(&format!("`{}`", form.replace('|', "\\|"))))
        .collect();
    assert!(
        missing.is_empty(),
        "the table of steps in docs/play.md lacks {missing:?}"
    );
}

#[test]
fn each_step_has_a_button_in_play() {
    let script = read("tools/debugging/play/src/page.js");
    let has_button = |verb: &str| {
        ["\"", "`", "\" ", " : \""]
            .iter()
            .any(|quote| script.contains(&format!("{quote}{verb}")))
    };
    let verb = |form: &'static str| form.split(' ').next().unwrap_or(form);
    let missing: Vec<&str> = FORMS
        .into_iter()
        .map(verb)
        .filter(|verb| !WITHOUT_BUTTON.contains(verb) && !has_button(verb))
        .collect();
    assert!(
        missing.is_empty(),
        "tools/debugging/play/src/page.js has no button for {missing:?}"
    );
}
