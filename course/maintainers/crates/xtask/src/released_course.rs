//! Makes a copy of the repository in which an instructor's changes to the rubric are undone.
//!
//! Many checks state the released numbers, as in "60 of 60 points", and the stored results were
//! graded with those. If the rubric differs from `released-rubric.txt`, the checks therefore run in
//! this copy. It keeps every other change to the repository.

use crate::context::{Context, Repository};
use crate::output::compile_regex;
use crate::workspace::{copy_tracked_files, touch_lab_sources, tracked_files};
use anyhow::Result;
use regex_lite::Captures;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;
use xshell::cmd;

const RUBRIC_PATH: &str = "tools/testing/lab/src/rubric.rs";
const COPY_PATH: &str = "target/released-course";
const RELEASED_RUBRIC: &str = include_str!("../released-rubric.txt");

/// These checks state no numbers, and must see an instructor's own tests and time limit.
const FEATURES_OF_OWN_COURSE: [&str; 3] = ["lint/", "mutants/", "right/"];

/// Matches a constant of the rubric.
const CONSTANT_PATTERN: &str = r"(?m)^(?<start>pub const (?<name>\w+): \w+ = )[^;]*;";

/// Matches the row of a graded test, which may have fields of its own, such as a time limit.
const ROW_PATTERN: &str = r#"(?x)
    (?<start> (GradedTest \s* \{ [^{}]* \.\.)? scored\( \s* "(?<name>\w+)", \s* "[^"]*", \s* )
    [^,]+
    (?<end> , [^()]* \) (\s* \.\w+ \( [^()]* \))* (\s* \})? , )"#;

/// Returns whether the check with this name expects the released numbers.
pub fn is_needed_by(check_name: &str) -> bool {
    let mut features = FEATURES_OF_OWN_COURSE.iter();
    !features.any(|feature| check_name.starts_with(feature))
}

/// Makes or updates the copy, and returns it. Returns `None` if the rubric is the released one.
pub fn copy_if_adapted(context: &Context<'_>) -> Result<Option<Repository>> {
    let root = context.root;
    if !root.join(RUBRIC_PATH).exists() {
        return Ok(None);
    }
    let shell = &context.shell;
    let rubric = shell.read_file(RUBRIC_PATH)?;
    let restored = restore_rubric(&rubric, RELEASED_RUBRIC)?;
    if restored.source == rubric {
        return Ok(None);
    }
    println!(
        "The rubric differs from the release's, so the checks use {COPY_PATH},\n\
         a copy with the released rubric. Its first build takes a few minutes."
    );

    let copy = shell.create_dir(COPY_PATH)?;
    shell.change_dir(&copy);
    for path in shell.read_dir(&copy)? {
        if !path.ends_with("target") && !path.ends_with(".git") {
            shell.remove_path(path)?;
        }
    }
    copy_tracked_files(context, &copy)?;
    write_keeping_time(&copy.join(RUBRIC_PATH), &restored.source)?;
    for path in tracked_files(context, &["raft/tests/*.rs", "kvraft/tests/*.rs"])? {
        let source = disable_tests(&shell.read_file(&path)?, &restored.added_tests)?;
        shell.write_file(path, source)?;
    }
    // The last build in the copy may be that of a check's solution.
    touch_lab_sources(&copy)?;
    // Some checks need the commits of earlier releases.
    context.run(cmd!(shell, "git init --quiet"))?;
    context.run(cmd!(shell, "git fetch --update-shallow {root} HEAD"))?;
    context.run(cmd!(shell, "git reset FETCH_HEAD"))?;
    context.run(cmd!(shell, "make rubric"))?;
    context.run(cmd!(shell, "git add --all"))?;
    Ok(Some(Repository::open(&copy, context.settings.clone())?))
}

/// Replaces a file's text but not its modification time, so that cargo can reuse its last build.
fn write_keeping_time(path: &Path, text: &str) -> Result<()> {
    let modified = fs::metadata(path)?.modified()?;
    fs::write(path, text)?;
    Ok(File::open(path)?.set_modified(modified)?)
}

struct RestoredRubric {
    source: String,
    /// The tests whose rows were removed, because the release lacks them.
    added_tests: Vec<String>,
}

/// Gives the constants and the rows in `source` their values in `released`, each line of which has
/// a name and a value.
fn restore_rubric(source: &str, released: &str) -> Result<RestoredRubric> {
    let values = BTreeMap::from_iter(released.lines().filter_map(|line| line.split_once(' ')));
    let restore_constant = |constant: &Captures<'_>| match values.get(&constant["name"]) {
        Some(value) => format!("{}{value};", &constant["start"]),
        None => constant[0].to_string(),
    };
    let mut added_tests = Vec::new();
    let restore_row = |row: &Captures<'_>| match values.get(&row["name"]) {
        Some(points) => format!("{}{points}{}", &row["start"], &row["end"]),
        None => {
            added_tests.push(row["name"].to_string());
            String::new()
        }
    };
    let source = compile_regex(CONSTANT_PATTERN)?.replace_all(source, restore_constant);
    let source = compile_regex(ROW_PATTERN)?.replace_all(&source, restore_row);
    Ok(RestoredRubric {
        source: source.into_owned(),
        added_tests,
    })
}

/// Turns each of `tests` into an ordinary function. Deleting it could leave its helpers unused.
fn disable_tests(source: &str, tests: &[String]) -> Result<String> {
    let pattern = r"#\[test[^\]]*\](?<start>(\s*#\[[^\]]*\])*\s*(pub )?fn )(?<name>\w+)";
    let disable = |test: &Captures<'_>| {
        let name = &test["name"];
        if tests.iter().any(|added| added == name) {
            format!("#[allow(dead_code)]{}disabled_{name}", &test["start"])
        } else {
            test[0].to_string()
        }
    };
    Ok(compile_regex(pattern)?.replace_all(source, disable).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_that_the_manual_describes_is_undone() {
        let adapted = r#"
pub const LIMIT: Duration = Duration::from_secs(187);
pub const OWN: u32 = 1;
scored("test_dropped_2a",
       "dropped", 0.0, 3.5).slowest(4.2).long(),
scored("test_added_2a", "added", 5.0, 10.0),
GradedTest { limit: Duration::from_secs(300), ..scored("test_slow_2a", "slow", 1.0, 200.0) },
extra("test_own_extra", "own", 5.0),"#;
        let expected = r#"
pub const LIMIT: Duration = Duration::from_secs(120);
pub const OWN: u32 = 1;
scored("test_dropped_2a",
       "dropped", 2.5, 3.5).slowest(4.2).long(),


extra("test_own_extra", "own", 5.0),"#;
        let released = "LIMIT Duration::from_secs(120)\ntest_dropped_2a 2.5\n";
        let restored = restore_rubric(adapted, released).unwrap();
        assert_eq!(restored.source, expected);

        let tests = "#[test]\nfn test_added_2a() {}\n#[test]\nfn test_dropped_2a() {}";
        assert_eq!(
            disable_tests(tests, &restored.added_tests).unwrap(),
            "#[allow(dead_code)]\nfn disabled_test_added_2a() {}\n#[test]\nfn test_dropped_2a() {}"
        );
    }

    #[test]
    fn every_released_number_has_its_place_in_the_rubric() {
        let path = lab::workspace_root().unwrap().join(RUBRIC_PATH);
        let rubric = fs::read_to_string(path).unwrap();
        let lines = Vec::from_iter(
            RELEASED_RUBRIC
                .lines()
                .filter(|line| !line.starts_with('#')),
        );
        let marked = String::from_iter(lines.iter().map(|line| format!("{line} MARK\n")));
        let restored = restore_rubric(&rubric, &marked).unwrap();
        assert_eq!(restored.source.matches(" MARK").count(), lines.len());
    }
}
