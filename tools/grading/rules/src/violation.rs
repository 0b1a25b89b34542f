//! Describes a piece of forbidden code and the rule that it breaks.

use std::fmt;

/// A rule that every submission must follow. It displays as an explanation for the student.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    SafeCodeOnly,
    NoSharedState,
    NoCompileTimeReads,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rule::SafeCodeOnly => "A submission may not contain unsafe code or export macros.",
            Rule::NoSharedState => {
                "Servers and clerks may share state only through RPCs. Use a struct field, or a \
                 `const` for constants."
            }
            Rule::NoCompileTimeReads => {
                "A submission may not read other files or environment variables at compile time."
            }
        })
    }
}

/// Returns whether `text` is the text of a rule, as [`Violation::rule`] returns it.
pub fn is_rule(text: &str) -> bool {
    [
        Rule::SafeCodeOnly,
        Rule::NoSharedState,
        Rule::NoCompileTimeReads,
    ]
    .iter()
    .any(|rule| rule.to_string() == text)
}

/// One occurrence of forbidden code. It displays as the location, the code and the broken rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The name of the file, or of the package if `origin` is [`ViolationOrigin::DepInfo`].
    pub(crate) file: String,
    pub(crate) origin: ViolationOrigin,
    /// The forbidden keyword, macro or path, or the file or variable that the compiler read.
    pub(crate) item: String,
    pub(crate) rule: Rule,
}

/// Where a violation was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ViolationOrigin {
    /// The violation is in the source file as the student wrote it. Lines are numbered from 1.
    Source { line: usize },
    /// The violation is in the macro-expanded code. The excerpt starts at the forbidden item.
    Expansion { excerpt: String },
    /// The violation is in the compiler's list of the files and variables that it read.
    DepInfo,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            file, item, rule, ..
        } = self;
        match &self.origin {
            ViolationOrigin::Source { line } => {
                write!(f, "{file}:{line}: `{item}` is not allowed. {rule}")?;
                if item == "std::process" {
                    f.write_str(
                        " To stop after an error, as `log.Fatal` does in Go, use `panic!`.",
                    )?;
                }
                Ok(())
            }
            ViolationOrigin::Expansion { excerpt } => write!(
                f,
                "{file}: `{item}` is not allowed, but a macro expands to `{excerpt} ...`. {rule}"
            ),
            ViolationOrigin::DepInfo => {
                write!(
                    f,
                    "The package {file} reads `{item}` at compile time. {rule}"
                )
            }
        }
    }
}

impl Violation {
    /// The text of the broken rule, without any details of this violation.
    pub fn rule(&self) -> String {
        self.rule.to_string()
    }

    /// The file and line of the violation, such as `raft.rs:12`. Returns `None` if it appears only
    /// after macro expansion or in the compiler's dependency list.
    pub fn source_location(&self) -> Option<String> {
        match self.origin {
            ViolationOrigin::Source { line } => Some(format!("{}:{line}", self.file)),
            ViolationOrigin::Expansion { .. } | ViolationOrigin::DepInfo => None,
        }
    }
}
