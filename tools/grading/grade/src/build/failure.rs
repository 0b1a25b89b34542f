//! Decides whether the output of a failed build shows that the submission is at fault.
//!
//! Only two things count against the submission: an error that the compiler found in the source
//! code, and the compiler exceeding one of the grader's limits. Anything else, such as a signal, a
//! full disk, a linker failure or no message at all, is treated as a failure of the machine.

use super::compiler_errors;
use super::sandboxed_cargo::COMPILER_MEMORY_BYTES;
use crate::machine_failure::contains_any;
use crate::results::Reason;
use sandbox::MAX_WRITTEN_FILE_BYTES;

/// The messages with which Rust's runtime, LLVM and the C++ library report a failed allocation.
const OUT_OF_MEMORY_MESSAGES: [&str; 3] = ["memory allocation of", "out of memory", "bad_alloc"];

/// The known ways in which the grading machine can make a build fail. Each pair has a text to look
/// for in the build's output, and the explanation to print if it is found.
const KNOWN_MACHINE_FAILURES: [(&str, &str); 8] = [
    ("No space left on device", "the disk is full"),
    ("Disk quota exceeded", "the disk quota is used up"),
    (
        "Resource temporarily unavailable",
        "the system refused to start a process or a thread",
    ),
    ("Cannot allocate memory", "the machine is out of memory"),
    ("Too many open files", "too many files are open"),
    (
        "SIGKILL",
        "the compiler was killed, for example for lack of memory or by `ulimit -t`",
    ),
    ("linking with", "the linker failed"),
    ("(signal: ", "a signal ended the compiler"),
];

/// Why a build failed.
#[derive(Debug)]
pub enum BuildFailure {
    /// The compiler's output blames the submitted code. A damaged toolchain can produce such errors
    /// too, so the grader confirms the failure before it costs points.
    Source(Reason),
    /// The build exceeded `--build-limit`.
    ExceededTimeLimit(Reason),
    /// Nothing in the output blames the submitted code, so the grading machine is assumed to be at
    /// fault.
    Machine {
        /// A clause such as "the disk is full".
        cause: String,
        /// What the build printed.
        output: String,
    },
}

impl BuildFailure {
    /// Classifies a failed run of `cargo build --message-format json`.
    pub fn from_cargo_output(stdout: &str, stderr: &str) -> BuildFailure {
        if let Some(reason) = compiler_errors::describe_source_errors(stdout) {
            return BuildFailure::Source(reason);
        }
        let output = compiler_errors::render_errors(stdout) + stderr;
        BuildFailure::from_compiler_crash(&output, |limit| {
            format!("It does not compile, because {limit}.")
        })
    }

    /// Decides whether the submission or the machine made the compiler fail, given that its
    /// `output` reports no error in the source code.
    ///
    /// The submission is at fault only if the compiler exceeded one of the grader's limits. In that
    /// case, `explain` receives a clause that names the limit, and returns the message for the
    /// student.
    pub fn from_compiler_crash(output: &str, explain: impl FnOnce(&str) -> String) -> BuildFailure {
        let cause = match find_exceeded_limit(output) {
            Some(limit) => match limit.lower_system_limit {
                Some(cause) => cause,
                None => return BuildFailure::Source(explain(&limit.description).into()),
            },
            None => describe_machine_failure(output).to_string(),
        };
        BuildFailure::Machine {
            cause,
            output: output.to_string(),
        }
    }
}

/// Returns the likely cause of a build failure that is not the submission's fault, based on the
/// build's `output`. The result completes the phrase "the build failed, because ...".
pub fn describe_machine_failure(output: &str) -> &'static str {
    let known = KNOWN_MACHINE_FAILURES
        .iter()
        .find(|(text, _)| output.contains(text));
    match known {
        Some((_, cause)) => cause,
        None => "of an error that the grader does not recognize",
    }
}

/// A limit that the compiler exceeded, and that a submission can make it exceed.
struct ExceededLimit {
    /// A clause that says that the compiler exceeded this limit.
    description: String,
    /// The system's own limit on this resource, such as a `ulimit`, if it is lower than the
    /// grader's limit. In that case, the compiler's failure is not the submission's fault.
    lower_system_limit: Option<String>,
}

fn find_exceeded_limit(output: &str) -> Option<ExceededLimit> {
    if output.contains("SIGXFSZ") {
        let mib = MAX_WRITTEN_FILE_BYTES >> 20;
        Some(ExceededLimit {
            description: format!("the compiler had to write a file of more than {mib} MiB"),
            lower_system_limit: sandbox::describe_lower_file_limit(MAX_WRITTEN_FILE_BYTES),
        })
    } else if output.contains("overflowed its stack") {
        Some(ExceededLimit {
            description: "it is nested so deeply that the compiler overflowed its stack".into(),
            // The compiler sets the size of its own stack.
            lower_system_limit: None,
        })
    } else if output.contains("SIGABRT") && contains_any(output, &OUT_OF_MEMORY_MESSAGES) {
        let gib = COMPILER_MEMORY_BYTES >> 30;
        Some(ExceededLimit {
            description: format!("the compiler needed more than {gib} GiB of memory"),
            lower_system_limit: sandbox::describe_lower_memory_limit(COMPILER_MEMORY_BYTES),
        })
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn machine_cause(stdout: &str, stderr: &str) -> Option<String> {
        match BuildFailure::from_cargo_output(stdout, stderr) {
            BuildFailure::Machine { cause, .. } => Some(cause),
            BuildFailure::Source(_) | BuildFailure::ExceededTimeLimit(_) => None,
        }
    }

    #[test]
    fn output_that_is_not_understood_is_never_evidence() {
        for stderr in ["", "(exit status: 101)", "error: could not compile `raft`"] {
            let cause = machine_cause("", stderr).unwrap();
            assert!(cause.ends_with("does not recognize"), "{cause}");
        }
        assert!(machine_cause("", "(signal: 6, SIGABRT: process abort signal)").is_some());
    }

    #[test]
    fn an_error_is_evidence_only_if_it_is_about_the_source() {
        let error = |spans, code| {
            let text = "No space left on device";
            let message = json!({
                "level": "error", "message": text, "rendered": text, "spans": spans, "code": code,
            });
            machine_cause(&json!({ "message": message }).to_string(), "")
        };
        let span = json!({ "file_name": "raft/src/raft.rs", "line_start": 7, "is_primary": true });
        assert_eq!(error(json!([]), json!(null)).unwrap(), "the disk is full");
        assert_eq!(error(json!([span]), json!(null)), None);
        assert_eq!(error(json!([]), json!({ "code": "E0275" })), None);
    }
}
