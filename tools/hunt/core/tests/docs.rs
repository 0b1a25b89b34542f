//! Checks that the manual and the `make play` page cover every fault and every step.

use cluster::STEP_SYNTAX;
use hunt::Fault;

/// The steps that can only be typed, because the `make play` page has no button for them.
const STEPS_WITHOUT_BUTTON: [&str; 7] = [
    "block",
    "pause",
    "stall",
    "slow",
    "servers",
    "join client",
    "wait",
];

fn read_workspace_file(file: &str) -> String {
    let file = lab::workspace_root()
        .expect("tests run in the workspace")
        .join(file);
    std::fs::read_to_string(&file).unwrap_or_else(|e| panic!("{}: {e}", file.display()))
}

#[test]
fn hunt_manual_describes_every_fault() {
    let page = read_workspace_file("docs/reference/faults.md");
    let row = |fault: Fault| format!("| `{}` | {} |", fault.name(), fault.description());
    let missing: Vec<String> = Fault::ALL
        .into_iter()
        .map(row)
        .filter(|row| !page.lines().any(|line| line == row))
        .collect();
    assert!(
        missing.is_empty(),
        "docs/reference/faults.md lacks these rows:\n{}",
        missing.join("\n")
    );
}

#[test]
fn play_manual_lists_every_step() {
    let page = read_workspace_file("docs/play.md");
    let missing: Vec<&str> = STEP_SYNTAX
        .into_iter()
        .filter(|form| !page.contains(&format!("`{}`", form.replace('|', "\\|"))))
        .collect();
    assert!(
        missing.is_empty(),
        "the table of steps in docs/play.md lacks {missing:?}"
    );
}

#[test]
fn play_page_has_a_button_for_every_step() {
    let script = read_workspace_file("tools/debugging/play/src/actions.js");
    let has_button = |verb: &str| {
        ["\"", "`", "\" ", " : \""]
            .iter()
            .any(|quote| script.contains(&format!("{quote}{verb}")))
    };
    let verb = |form: &'static str| form.split(' ').next().unwrap_or(form);
    let missing: Vec<&str> = STEP_SYNTAX
        .into_iter()
        .map(verb)
        .filter(|verb| !STEPS_WITHOUT_BUTTON.contains(verb) && !has_button(verb))
        .collect();
    assert!(
        missing.is_empty(),
        "tools/debugging/play/src/actions.js has no button for {missing:?}"
    );
}
