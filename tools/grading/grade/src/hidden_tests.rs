//! The instructor's own tests (`--hidden`), which students never receive.
//!
//! They are the functions called `test_NAME_PART` in the `.rs` files of one folder, except those
//! with `#[ignore]`. Any other `#[test]` is an error. Each file becomes a module of the lab's test
//! binary, so it can use the same helpers as the lab's tests.
//!
//! Code that is still being written for a later part must not stop the grading of this one. So the
//! tests for other parts are disabled, and a file without a test for this part is left out if the
//! compiler rejects it.

use crate::hidden_source::{Item, find_items};
use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use handin::write_atomically;
use lab::{DEFAULT_TIME_LIMIT, GradedTest, LabPart};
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
const HARNESS_CALL: &str = "harness::run(&[])";

/// What students learn about a hidden test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum HiddenFeedback {
    /// Its name, whether it passed, and its points.
    Result,
    /// Also its output, its failure message and the diagnosis.
    Full,
    /// Like `result`, but Gradescope shows nothing until the due date, or the late due date.
    AfterDueDate,
}

/// A folder of hidden tests.
#[derive(Clone, Debug)]
pub struct HiddenTests {
    /// The folder that the tests were read from.
    pub folder: PathBuf,
    modules: Vec<TestModule>,
}

/// One source file.
#[derive(Clone, Debug)]
struct TestModule {
    name: String,
    source: String,
    items: Vec<Item>,
    tests: &'static [GradedTest],
    /// Why the file cannot be used. It has no `tests` then.
    error: Option<String>,
}

/// Returns whether `test` is one of the instructor's hidden tests.
pub fn is_hidden_test(test: &GradedTest) -> bool {
    is_hidden_problem(test.problem)
}

pub(crate) fn is_hidden_problem(name: &str) -> bool {
    name.starts_with(PROBLEM_PREFIX)
}

impl HiddenTests {
    /// Reads the `.rs` files in `folder`, and finds their tests.
    pub(crate) fn read(folder: &str) -> Result<HiddenTests> {
        let folder = Path::new(folder)
            .canonicalize()
            .context("cannot find this folder")?;
        let mut modules = Vec::new();
        read_modules(&folder, "", &mut modules)?;
        modules.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(HiddenTests { folder, modules })
    }

    /// Returns the name and the text of each source file.
    pub fn files(&self) -> impl Iterator<Item = (String, &str)> {
        let modules = self.modules.iter().filter(|one| is_module_name(&one.name));
        modules.map(|module| (format!("{}.rs", module.name), module.source.as_str()))
    }

    /// Returns the tests that belong to `part`.
    pub(crate) fn tests(&self, part: LabPart) -> Vec<&'static GradedTest> {
        let is_in_part = |test: &&GradedTest| part.includes(test.part);
        let tests = self.modules.iter().flat_map(|module| module.tests);
        tests.filter(is_in_part).collect()
    }

    /// Empties the first file in `hidden_dir` that the compiler's `errors` name and that has no
    /// test for `part`. Returns whether there was one, in which case the next build may succeed.
    pub fn leave_out_rejected_file(
        &self,
        part: LabPart,
        hidden_dir: &Path,
        errors: &str,
    ) -> Result<bool> {
        for after_folder in errors.split("tests/hidden/").skip(1) {
            for module in self.modules.iter().filter(|module| !module.may_test(part)) {
                let file = format!("{}.rs", module.name);
                let path = hidden_dir.join(&file);
                if after_folder.starts_with(&file) && path.metadata()?.len() > 0 {
                    write_atomically(&path, "")?;
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Fails if the tests for `part` are missing or invalid, or if a handout of `workspace` could
    /// include them.
    pub fn validate(&self, part: LabPart, workspace: &Path) -> Result<()> {
        let folder = self.folder.display();
        let workspace = workspace.canonicalize()?;
        for dir in HANDED_OUT_DIRS {
            ensure!(
                !self.folder.starts_with(workspace.join(dir)),
                "--hidden {folder}: students receive the files in {dir}. Move the folder out of it."
            );
        }
        for module in self.modules.iter().filter(|module| module.may_test(part)) {
            if let Some(error) = &module.error {
                bail!("--hidden {folder}: {}.rs: {error}", module.name);
            }
        }
        let mut problems = Vec::new();
        for test in self.tests(part) {
            ensure!(
                !problems.contains(&test.problem),
                "--hidden {folder}: two tests are called {:?}. Rename {}.",
                test.problem,
                test.function
            );
            problems.push(test.problem);
        }
        ensure!(
            !problems.is_empty(),
            "--hidden {folder}: this folder has no test for Lab {part}. Its .rs files need \
             functions such as `pub fn test_two_leaders_2a()`, whose names end with their part \
             and which do not have #[ignore]."
        );
        Ok(())
    }

    /// Changes the test `target` in the `workspace` copy, so that it also has the hidden tests for
    /// `part`. Returns the folder with their source files.
    pub fn install(&self, part: LabPart, target: &str, workspace: &Path) -> Result<PathBuf> {
        let tests_dir = workspace.join(part.lab().package()).join("tests");
        let hidden_dir = tests_dir.join("hidden");
        let mut declarations = String::new();
        let mut imports = String::new();
        let mut functions = String::new();
        for module in self.modules.iter().filter(|one| is_module_name(&one.name)) {
            let name = &module.name;
            write_atomically(
                &hidden_dir.join(format!("{name}.rs")),
                self.source_for(module, part),
            )?;
            declarations += &format!("pub mod r#{name};\n");
            let is_in_part = |test: &&GradedTest| part.includes(test.part);
            for GradedTest { function, .. } in module.tests.iter().filter(is_in_part) {
                imports += &format!("use self::r#{name}::{function};\n");
                functions += &format!("{function} ");
                // `#[test]` defines the same macro for an ignored test. So the build fails if the
                // test gets an `#[ignore]` that cannot be seen in its source, as from `cfg_attr`.
                declarations += &format!(
                    "#[macro_export] macro_rules! write_ignore_directly_on_{function} \
                     {{ () => {{}} }}\n"
                );
            }
        }

        let main_path = tests_dir.join(format!("{target}.rs"));
        let main = fs::read_to_string(&main_path)?;
        ensure!(
            main.contains(HARNESS_CALL),
            "cannot add the hidden tests, because {target}.rs lacks `{HARNESS_CALL}`"
        );
        let main = main.replace(HARNESS_CALL, "hidden::run_tests()");
        let module = format!(
            "mod hidden {{\n{declarations}\
             pub fn run_tests() -> std::process::ExitCode {{\n{imports}\
             harness::run(&harness::tests! {{ {functions} }})\n}}\n}}\n"
        );
        write_atomically(&main_path, format!("{main}\n{module}"))?;
        Ok(hidden_dir)
    }

    /// Returns the source code of `module`, in which only the tests for `part` are still tests.
    /// Every line keeps its number.
    ///
    /// An ignored test, or one for another part, may not compile yet. It becomes an ordinary
    /// function if other code may call it, and is left out otherwise.
    fn source_for(&self, module: &TestModule, part: LabPart) -> String {
        let mut edits = Vec::new();
        for item in &module.items {
            let function = item.function.as_deref();
            let test = module
                .tests
                .iter()
                .find(|test| Some(test.function) == function);
            if test.is_some_and(|test| part.includes(test.part)) && !item.is_ignored {
                continue;
            }
            // A macro's body may add `#[ignore]` to a graded test. Only `#[test]` detects that.
            if function.is_none() && item.mentions_ignore {
                continue;
            }
            let is_unused = function.is_some_and(|name| self.count_mentions(name) == 1);
            let attribute = if is_unused {
                "#[cfg(any())]"
            } else {
                "#[allow(unused)]"
            };
            for range in &item.test_attributes {
                let line_ends = module.source[range.clone()].matches('\n');
                edits.push((
                    range.clone(),
                    attribute.to_string() + &String::from_iter(line_ends),
                ));
            }
            if let Some(offset) = item.pub_offset
                && function.is_some_and(|name| name.starts_with("test_"))
            {
                edits.push((offset..offset, format!("{attribute} ")));
            }
        }
        edits.sort_by_key(|(range, _)| range.start);
        let mut source = module.source.clone();
        for (range, text) in edits.into_iter().rev() {
            source.replace_range(range, &text);
        }
        source
    }

    /// Returns how often the word `name` is in the code of all files.
    fn count_mentions(&self, name: &str) -> usize {
        let sources = self.modules.iter().map(|module| &module.source);
        let tokens = sources.filter_map(|source| rules::tokens_without_docs_and_formatting(source));
        tokens.flatten().filter(|token| token == name).count()
    }
}

/// Reads the source files in `folder` and its subfolders. `prefix` starts each module's name.
fn read_modules(folder: &Path, prefix: &str, modules: &mut Vec<TestModule>) -> Result<()> {
    for entry in fs::read_dir(folder).context("cannot read this folder")? {
        let entry = entry?;
        let file_name = entry.file_name().to_string_lossy().into_owned();
        if file_name.starts_with('.') {
            continue;
        }
        let path = format!("{prefix}{file_name}");
        if entry.file_type()?.is_dir() {
            read_modules(&entry.path(), &format!("{path}/"), modules)?;
        } else if let Some((name, "rs" | "RS")) = path.rsplit_once('.') {
            let source = fs::read_to_string(entry.path()).context(path.clone())?;
            modules.push(TestModule::new(name, source));
        }
    }
    Ok(())
}

impl TestModule {
    fn new(name: &str, source: String) -> TestModule {
        let mut module = TestModule {
            name: name.to_string(),
            source,
            items: Vec::new(),
            tests: &[],
            error: None,
        };
        if let Err(error) = module.find_tests() {
            module.error = Some(format!("{error:#}"));
        }
        module
    }

    /// Fills in the items and the tests.
    fn find_tests(&mut self) -> Result<()> {
        self.items = find_items(&self.source)
            .context("it has a syntax error, such as an unclosed bracket or string")?;
        ensure!(
            !self.name.contains('/'),
            "move it out of its subfolder, or its tests cannot be graded"
        );
        ensure!(
            is_module_name(&self.name),
            "its name must start with a letter, and have only letters, digits and underscores"
        );
        let mut tests: Vec<GradedTest> = Vec::new();
        for item in self.items.iter().filter(|item| !item.is_ignored) {
            let function = item.function.as_deref();
            if !item.is_test && !function.is_some_and(|name| name.starts_with("test_")) {
                continue;
            }
            let function = function.context(
                "a macro supplies the function of a #[test]. Write #[test] directly on each test.",
            )?;
            ensure!(
                function.starts_with("test_"),
                "the #[test] {function} would not be graded. Name it like `test_two_leaders_2a`, \
                 or add #[ignore]."
            );
            ensure!(
                item.pub_offset.is_some(),
                "write `pub fn {function}`, so that the grader can call it"
            );
            let test = describe_test(function, item.is_simulated)?;
            ensure!(
                tests
                    .iter()
                    .all(|other| other.part.lab() == test.part.lab()),
                "it has tests for both labs. Give each lab a file of its own."
            );
            tests.push(test);
        }
        self.tests = tests.leak();
        Ok(())
    }

    /// Returns whether the file has a test for `part`. An invalid file is assumed to, unless all
    /// the tests that it names are for other parts.
    fn may_test(&self, part: LabPart) -> bool {
        if self.error.is_none() {
            return self.tests.iter().any(|test| part.includes(test.part));
        }
        let is_for_part =
            |name: &str| split_test_name(name).is_none_or(|(_, own)| part.includes(own));
        let mut marked = self
            .items
            .iter()
            .filter(|item| item.is_test && !item.is_ignored);
        let words = self
            .source
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        let mut named = words.filter(|word| word.starts_with("test_")).peekable();
        // A file with a syntax error has no items, so only its text shows a misnamed test.
        (named.peek().is_none() && self.source.contains("#[test"))
            || named.any(is_for_part)
            || marked.any(|item| item.function.as_deref().is_none_or(is_for_part))
    }
}

/// Splits a name such as `test_two_leaders_2a` into `two_leaders` and its part.
fn split_test_name(function: &str) -> Option<(&str, LabPart)> {
    let name = function.strip_prefix("test_")?;
    let split = |&(suffix, part): &(&str, LabPart)| Some((name.strip_suffix(suffix)?, part));
    PART_SUFFIXES.iter().find_map(split)
}

fn is_module_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic()) && is_plain_identifier(name)
}

fn is_plain_identifier(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the rubric's row for the test `function`, without points.
fn describe_test(function: &str, is_simulated: bool) -> Result<GradedTest> {
    ensure!(
        is_plain_identifier(function),
        "rename {function}, because Autolab allows only ASCII letters in a problem's name"
    );
    let Some((name, part)) = split_test_name(function) else {
        bail!("the name {function} must end with its part: _2a, _2b, _2c, _2d, _3a or _3b");
    };
    ensure!(
        lab::time_limit(function).is_none(),
        "rename {function}, because one of the lab's tests has that name"
    );
    Ok(GradedTest {
        part,
        function: function.to_string().leak(),
        problem: format!("{PROBLEM_PREFIX}{}", name.replace('_', " ")).leak(),
        points: 0.0,
        seconds: ASSUMED_TEST_SECONDS,
        measured_seconds: None,
        limit: DEFAULT_TIME_LIMIT,
        is_extra_credit: false,
        is_simulated,
        is_long: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> Result<HiddenTests> {
        let folder = tempfile::tempdir()?;
        for (name, source) in files {
            write_atomically(&folder.path().join(name), source)?;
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
            ("a b.rs", "pub fn test_a_2a() {}", "a b.rs: its name must"),
            (
                "a.rs",
                "#[test] pub fn a_2a() {}",
                "a_2a would not be graded",
            ),
            (
                "a.RS",
                "mod m { #[test] fn a() {} }",
                "a would not be graded",
            ),
            ("a.rs", "#[tokio::test] async fn a() {}", "not be graded"),
            ("a.rs", "#[cfg_attr(unix, test)] fn a() {}", "not be graded"),
            (
                "a.rs",
                "pub fn test_a_3a() {} #[test] fn b() {}",
                "not be graded",
            ),
            ("a.rs", "#[test] fn a_2a() {", "syntax error"),
            (
                "a.rs",
                "macro_rules! m { ($n:ident) => { #[test] fn $n() {} } }",
                "a macro",
            ),
            ("more/a.rs", "#[test] pub fn test_a_2a() {}", "subfolder"),
            (
                "a.rs",
                "pub fn test_a_2a() {} pub fn test_b_3a() {}",
                "both",
            ),
            ("a.rs", "pub fn test_a_2a() {} pub fn test_a_2b() {}", "two"),
        ] {
            let hidden = read(&[(name, source)]).unwrap();
            let is_service = source.contains("basic_3a");
            let part = if is_service {
                LabPart::Lab3
            } else {
                LabPart::Lab2
            };
            let error = hidden.validate(part, Path::new(".")).unwrap_err();
            assert!(error.to_string().contains(message), "{error}");
        }
    }

    #[test]
    fn a_part_needs_only_its_own_tests() {
        let elections = "pub fn test_a_2a() {}\npub fn test_b_2b() { x() }";
        let files = [
            ("elections.rs", elections),
            ("logs.rs", "pub fn test_c_2b() { fill_the_log() }"),
            ("unclosed.rs", "pub fn test_d_2c() {"),
            ("unused.rs", "fn helper() {"),
        ];
        let hidden = read(&files).unwrap();
        hidden.validate(LabPart::Lab2A, Path::new(".")).unwrap();
        assert!(hidden.validate(LabPart::Lab2C, Path::new(".")).is_err());
        let expected = elections.replace("pub fn test_b", "#[cfg(any())] pub fn test_b");
        assert_eq!(
            hidden.source_for(&hidden.modules[0], LabPart::Lab2A),
            expected
        );
    }

    #[test]
    fn attributes_decide_whether_and_how_a_test_is_graded() {
        for (attributes, expected) in [
            ("", Some(false)),
            ("#[test]", Some(false)),
            ("#[cfg_attr(rust_analyzer, test)]", Some(false)),
            ("/// #[ignore]\n", Some(false)),
            ("#[ignore] fn helper() {}", Some(false)),
            ("#[test( simulated )]\r\n/// Text.\r\n", Some(true)),
            ("#[test] #[ignore]", None),
            ("#[ignore = \"a; b\"] // Text.\n#[test(simulated)]", None),
        ] {
            let source = format!("{attributes} pub fn test_a_2a() -> Result<(), ()> {{ Ok(()) }}");
            let tests = read(&[("a.rs", &source)]).unwrap().tests(LabPart::Lab2A);
            let is_simulated = tests.first().map(|test| test.is_simulated);
            assert_eq!(is_simulated, expected, "{attributes}");
        }
    }

    #[test]
    fn a_test_that_is_not_graded_is_compiled_only_if_it_may_be_called() {
        let source = "\u{feff}// é, alone\r\n#[test] pub fn test_a_2a() { called() }\r\n\
                      #[test]\r\n#[ignore] fn called() {} \
                      mod m { #[test] #[ignore] fn alone() {} }";
        let hidden = read(&[("a.rs", source)]).unwrap();
        hidden.validate(LabPart::Lab2A, Path::new(".")).unwrap();
        let expected = source
            .replace("#[test]\r", "#[allow(unused)]\r")
            .replace("#[test] #", "#[cfg(any())] #");
        assert_eq!(
            hidden.source_for(&hidden.modules[0], LabPart::Lab2A),
            expected
        );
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
