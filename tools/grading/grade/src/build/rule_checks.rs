//! The checks for forbidden code that need the compiler's output.
//!
//! The submission's source text is checked before the build. These checks catch violations that
//! macros hide.

use super::failure::BuildFailure;
use super::toolchain::Toolchain;
use crate::console::print_line;
use crate::results::Reason;
use anyhow::{Context, Result, ensure};
use lab::Lab;
use std::fs;
use std::path::Path;

/// Returns a violation if compiling the submission read anything from outside the lab, for example
/// with `include_str!`. The evidence comes from rustc's dep-info (`.d`) files in `evidence_dir`.
///
/// # Errors
/// Fails unless each submitted file is listed in its crate's dep-info file.
pub fn find_forbidden_compile_time_read(lab: Lab, evidence_dir: &Path) -> Result<Option<Reason>> {
    for file in lab.files() {
        let package = file.path.split('/').next().unwrap_or_default();
        let path = evidence_dir.join(package).with_extension("d");
        let problem = format!("cannot check which files the compiler read for {package}");
        let bytes = fs::read(&path).with_context(|| format!("{problem}: {}", path.display()))?;
        let dep_info = String::from_utf8_lossy(&bytes);
        if let Some(violation) = rules::check_dep_info(package, &dep_info) {
            return Ok(Some(violation.into()));
        }
        let is_listed = dep_info.contains(&format!("\n{}:\n", file.path));
        ensure!(is_listed, "{problem}: its list lacks {}", file.path);
    }
    Ok(None)
}

/// Searches the submission's macro-expanded code for forbidden code, and returns the first
/// violation. The build saved that code in `evidence_dir`.
///
/// # Errors
/// Fails if an expansion is missing or cannot be searched, unless this toolchain does not support
/// printing expansions at all.
pub fn find_violation_in_expansions(
    lab: Lab,
    evidence_dir: &Path,
    toolchain: &Toolchain,
) -> Result<Option<Reason>, BuildFailure> {
    for file in lab.files() {
        let name = file.name;
        let package = file.path.split('/').next().unwrap_or_default();
        let path = evidence_dir.join(package).with_extension("rs");
        let explain = |evidence: &str| {
            format!(
                "Cannot check {name} for forbidden code: its crate's macro expansion failed or is \
                 too large. Use fewer or smaller macros.\nThe check stopped because {evidence}."
            )
        };
        match fs::read_to_string(&path).map(|text| rules::check_expanded(name, &text)) {
            Ok(Ok(None)) => {}
            Ok(Ok(Some(violation))) => return Ok(Some(violation.into())),
            Ok(Err(_)) => {
                let message = explain("the expansion could not be parsed");
                return Err(BuildFailure::Source(message.into()));
            }
            Err(_) if toolchain.lacks_macro_expansion_option() => print_line(&format!(
                "warning: the macros in {name} were not checked, because this compiler cannot \
                 print expansions"
            )),
            Err(error) => {
                let log = fs::read_to_string(path.with_extension("log")).unwrap_or_default();
                let output = format!("cannot read the macro expansion of {name}: {error}\n{log}");
                return Err(BuildFailure::from_compiler_crash(&output, explain));
            }
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_evidence_of_compile_time_reads_is_never_a_pass() {
        let dir = tempfile::tempdir().unwrap();
        let check = || find_forbidden_compile_time_read(lab::LabPart::Lab2A.lab(), dir.path());
        let write = |text: &str| fs::write(dir.path().join("raft.d"), text).unwrap();
        assert!(check().is_err());
        write("");
        assert!(check().is_err());
        write("raft/src/lib.rs:\nraft/src/raft.rs:\n");
        assert!(check().unwrap().is_none());
        write("raft/src/lib.rs:\nraft/src/raft.rs:\n/secret:\n");
        assert!(check().unwrap().is_some());
    }
}
