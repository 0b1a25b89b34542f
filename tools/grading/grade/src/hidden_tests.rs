//! The instructor's own tests (`--hidden`), which students never receive.
//!
//! They are the functions called `test_NAME_PART` in the `.rs` files of one folder. Each file
//! becomes a module of the lab's test binary, so it can use the same helpers as the lab's tests.

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use handin::write_atomically;
use lab::{DEFAULT_TIME_LIMIT, GradedTest, Lab, LabPart};
use std::fs;
use std::path::{Path, PathBuf};

/// The start of each hidden test's problem name. The lab's own tests start with a number.
const PROBLEM_PREFIX: &str = "hidden ";

/// How long a hidden test is assumed to take in real time, when the grader plans its time.
const ASSUMED_TEST_SECONDS: f64 = 10.0;

const PART_SUFFIXES: [(&str, LabPart); 6] = [
    ("_2a", LabPart::Lab2A),
    ("_2b", LabPart::Lab2B),
    ("_2c", LabPart::Lab2C),
    ("_2d", LabPart::Lab2D),
    ("_3a", LabPart::Lab3A),
    ("_3b", LabPart::Lab3B),
];

/// The folders of the workspace whose files can reach students.
const HANDED_OUT_DIRS: [&str; 10] = [
    ".config",
    ".devcontainer",
    "course/starter",
    "docs",
    "kvraft",
    "labgob",
    "labrpc",
    "linearizability",
    "raft",
    "tools",
];

/// The call with which the `main` function of the lab's test binary runs its tests.
const HARNESS_CALL: &str = "harness::run_with_simulated(";

/// What students learn about a hidden test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum HiddenFeedback {
    /// Its name, whether it passed, and its points.
    Result,
    /// Also its output, its failure message and the diagnosis.
    Full,
}

/// A folder of hidden tests.
#[derive(Clone, Debug)]
pub struct HiddenTests {
    folder: PathBuf,
    modules: Vec<TestModule>,
}

/// One source file.
#[derive(Clone, Debug)]
struct TestModule {
    name: String,
    source: String,
    tests: &'static [GradedTest],
}

/// Returns whether `test` is one of the instructor's hidden tests.
pub fn is_hidden_test(test: &GradedTest) -> bool {
    test.problem.starts_with(PROBLEM_PREFIX)
}

impl HiddenTests {
    /// Reads the `.rs` files in `folder`, and finds their tests.
    pub(crate) fn read(folder: &str) -> Result<HiddenTests> {
        let folder = Path::new(folder)
            .canonicalize()
            .context("cannot find this folder")?;
        let mut modules = Vec::new();
        for entry in fs::read_dir(&folder).context("cannot read this folder")? {
            let file_name = entry?.file_name().to_string_lossy().into_owned();
            if let Some(name) = file_name.strip_suffix(".rs")
                && !name.starts_with('.')
            {
                let module = TestModule::read(name, &folder.join(&file_name));
                modules.push(module.context(file_name)?);
            }
        }
        modules.sort_by(|a, b| a.name.cmp(&b.name));

        let mut problems = Vec::new();
        for test in modules.iter().flat_map(|module| module.tests) {
            let problem = (test.part.lab(), test.problem);
            ensure!(
                !problems.contains(&problem),
                "two tests are called {:?}. Rename {}.",
                test.problem,
                test.function
            );
            problems.push(problem);
        }
        Ok(HiddenTests { folder, modules })
    }

    /// Returns the name and the text of each source file.
    pub fn files(&self) -> impl Iterator<Item = (String, &str)> {
        let modules = self.modules.iter();
        modules.map(|module| (format!("{}.rs", module.name), module.source.as_str()))
    }

    /// Returns the tests that belong to `part`.
    pub(crate) fn tests(&self, part: LabPart) -> Vec<&'static GradedTest> {
        let is_in_part = |test: &&GradedTest| part.includes(test.lab_part());
        let tests = self.modules.iter().flat_map(|module| module.tests);
        tests.filter(is_in_part).collect()
    }

    /// Fails if the folder has no test for `part`, or if a handout of `workspace` could include it.
    pub(crate) fn validate(&self, part: LabPart, workspace: &Path) -> Result<()> {
        let folder = self.folder.display();
        let workspace = workspace.canonicalize()?;
        for dir in HANDED_OUT_DIRS {
            ensure!(
                !self.folder.starts_with(workspace.join(dir)),
                "--hidden {folder}: students receive the files in {dir}. Move the folder out of it."
            );
        }
        ensure!(
            !self.tests(part).is_empty(),
            "--hidden {folder}: this folder has no test for Lab {part}. Its .rs files need \
             functions such as `pub fn test_two_leaders_2a()`, whose names end with their part."
        );
        Ok(())
    }

    /// Changes the test `target` of `lab` in the `workspace` copy, so that it has the hidden tests
    /// instead of the lab's own. Returns the folder with their source files.
    pub(crate) fn install(&self, lab: Lab, target: &str, workspace: &Path) -> Result<PathBuf> {
        let tests_dir = workspace.join(lab.package()).join("tests");
        let hidden_dir = tests_dir.join("hidden");
        let mut declarations = String::new();
        let mut entries = String::new();
        for module in &self.modules {
            if module.tests.iter().any(|test| test.part.lab() != lab) {
                continue;
            }
            let name = &module.name;
            write_atomically(&hidden_dir.join(format!("{name}.rs")), &module.source)?;
            declarations += &format!("pub mod r#{name};\n");
            for GradedTest { function, .. } in module.tests {
                entries += &format!("({function:?}, r#{name}::{function}), ");
            }
        }

        let main_path = tests_dir.join(format!("{target}.rs"));
        let main = fs::read_to_string(&main_path)?;
        ensure!(
            main.contains(HARNESS_CALL),
            "cannot add the hidden tests, because {target}.rs lacks `{HARNESS_CALL}`"
        );
        let main = main.replace(HARNESS_CALL, "hidden::run_instead_of(");
        let module = format!(
            "mod hidden {{\n{declarations}\
             pub fn run_instead_of(_: &[harness::Test], _: &[harness::Test]) \
             -> std::process::ExitCode {{ harness::run(&[{entries}]) }}\n}}\n"
        );
        write_atomically(&main_path, format!("{main}\n{module}"))?;
        Ok(hidden_dir)
    }
}

impl TestModule {
    fn read(name: &str, path: &Path) -> Result<TestModule> {
        ensure!(
            name.starts_with(|c: char| c.is_ascii_alphabetic()) && is_plain_identifier(name),
            "its name must start with a letter, and have only letters, digits and underscores"
        );
        let source = fs::read_to_string(path).context("cannot read it as UTF-8")?;
        let tokens = rules::tokens_without_docs_and_formatting(&source)
            .context("it has a syntax error, such as an unclosed bracket or string")?;
        let mut tests: Vec<GradedTest> = Vec::new();
        for (index, function) in tokens.iter().enumerate() {
            let before = &tokens[..index];
            if !function.starts_with("test_") || before.last().is_none_or(|word| word != "fn") {
                continue;
            }
            ensure!(
                index >= 2 && before[index - 2] == "pub",
                "write `pub fn {function}`, so that the grader can call it"
            );
            let test = describe_test(function)?;
            ensure!(
                tests
                    .iter()
                    .all(|other| other.part.lab() == test.part.lab()),
                "it has tests for both labs. Give each lab a file of its own."
            );
            tests.push(test);
        }
        Ok(TestModule {
            name: name.to_string(),
            source,
            tests: tests.leak(),
        })
    }
}

fn is_plain_identifier(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the rubric's row for the test `function`, without points.
fn describe_test(function: &str) -> Result<GradedTest> {
    ensure!(
        is_plain_identifier(function),
        "rename {function}, because Autolab allows only ASCII letters in a problem's name"
    );
    let split = |&(suffix, part): &(&str, LabPart)| {
        Some((function.strip_prefix("test_")?.strip_suffix(suffix)?, part))
    };
    let Some((name, part)) = PART_SUFFIXES.iter().find_map(split) else {
        bail!("the name {function} must end with its part: _2a, _2b, _2c, _2d, _3a or _3b");
    };
    ensure!(
        lab::time_limit(function).is_none(),
        "rename {function}, because one of the lab's tests has that name"
    );
    Ok(GradedTest {
        part: part.nearest_original(),
        function: function.to_string().leak(),
        problem: format!("{PROBLEM_PREFIX}{}", name.replace('_', " ")).leak(),
        points: 0.0,
        seconds: ASSUMED_TEST_SECONDS,
        limit: DEFAULT_TIME_LIMIT,
        is_extra_credit: false,
        is_simulated: false,
        is_long: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> Result<HiddenTests> {
        let folder = tempfile::tempdir()?;
        for (name, source) in files {
            fs::write(folder.path().join(name), source)?;
        }
        HiddenTests::read(folder.path().to_str().unwrap())
    }

    #[test]
    fn a_test_belongs_to_the_part_that_its_name_ends_with() {
        let raft = "\u{feff}// pub fn test_comment_2a() {}\r\npub fn test_two_leaders_2a() {}\r\n\
                    fn helper() { test_two_leaders_2a() }\r\npub fn test_gap_2b() {}";
        let files = [
            ("raft.rs", raft),
            ("service.rs", "pub fn test_gap_3a() {}"),
            ("notes.md", "fn test_x"),
        ];
        let hidden = read(&files).unwrap();
        let problems = |part| Vec::from_iter(hidden.tests(part).iter().map(|test| test.problem));
        assert_eq!(problems(LabPart::Lab2A), ["hidden two leaders"]);
        assert_eq!(
            problems(LabPart::Lab2),
            ["hidden two leaders", "hidden gap"]
        );
        assert_eq!(problems(LabPart::Lab3), ["hidden gap"]);
        let error = hidden.validate(LabPart::Lab3B, Path::new(".")).unwrap_err();
        assert!(error.to_string().contains("no test for Lab 3B"), "{error}");
    }

    #[test]
    fn a_test_that_would_not_run_is_an_error() {
        for (name, source, message) in [
            ("a.rs", "fn test_a_2a() {}", "write `pub fn test_a_2a`"),
            ("a.rs", "pub fn test_a() {}", "must end with its part"),
            ("a.rs", "pub fn test_basic_3a() {}", "has that name"),
            ("a.rs", "pub fn test_a_2a() {", "syntax error"),
            ("a b.rs", "", "a b.rs: its name must"),
            (
                "a.rs",
                "pub fn test_a_2a() {} pub fn test_b_3a() {}",
                "both",
            ),
            ("a.rs", "pub fn test_a_2a() {} pub fn test_a_2b() {}", "two"),
        ] {
            let error = format!("{:#}", read(&[(name, source)]).unwrap_err());
            assert!(error.contains(message), "{error}");
        }
    }

    #[test]
    fn a_folder_that_students_receive_is_refused() {
        let workspace = tempfile::tempdir().unwrap();
        for (dir, is_allowed) in [("raft/tests/mine", false), ("docs", false), ("mine", true)] {
            let folder = workspace.path().join(dir);
            write_atomically(&folder.join("a.rs"), "pub fn test_a_2a() {}").unwrap();
            let hidden = HiddenTests::read(folder.to_str().unwrap()).unwrap();
            let result = hidden.validate(LabPart::Lab2A, workspace.path());
            assert_eq!(result.is_ok(), is_allowed, "{dir}");
        }
    }
}
