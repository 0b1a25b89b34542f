//! Builds the files of a grading job that runs `course/grade-with-cargo` instead of the grader.

use crate::job;
use crate::options::Options;
use anyhow::{Context, Result};
use std::fs;
use std::path::Path;

pub const SCRIPT_PATH: &str = "course/grade-with-cargo";
/// The script and the files that it reads.
const JOB_PATHS: [&str; 3] = [
    SCRIPT_PATH,
    "course/match-provided-raft.awk",
    "tools/grading/handin/src/provided_raft.fingerprint",
];
const MAKEFILE_TEMPLATE_PATH: &str = "course/tools/autolab/autograde-Makefile-cargo";

/// Returns the job's Makefile, which is the template preceded by the instructor's settings.
pub fn render_makefile(options: &Options) -> Result<String> {
    let template = String::from_utf8(read_workspace_file(options, MAKEFILE_TEMPLATE_PATH)?)?;
    let submission = options.grading.part.submission_file_name();
    let args = options.cargo_script_args()?;
    let rust_version = options.rust_version()?;
    Ok(format!(
        "HANDIN = {submission}\nOPTIONS = {args}\nRUST_VERSION = {rust_version}\n\n{template}"
    ))
}

/// Returns the grader's `autograde.tar`, which has the dependencies' source code, with the script
/// and the handout added.
pub fn build_autograde_tar(options: &Options, handout: &[u8]) -> Result<Vec<u8>> {
    let contents = JOB_PATHS.map(|path| read_workspace_file(options, path));
    let contents = contents.into_iter().collect::<Result<Vec<_>>>()?;
    let mut files = vec![(Path::new("handout.tar"), handout)];
    for (path, bytes) in JOB_PATHS.iter().zip(&contents) {
        files.push((Path::new(path), bytes));
    }
    job::build_autograde_tar(&options.grading, &files)
}

fn read_workspace_file(options: &Options, path: &str) -> Result<Vec<u8>> {
    let path = options.grading.workspace.join(path);
    fs::read(&path).with_context(|| format!("cannot read {} (check --workspace)", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;

    fn parse(args: &str) -> Options {
        parse_test_command_line(&format!("--grade-with-cargo --handout lab3.tar {args}"))
    }

    #[test]
    fn options_that_the_script_lacks_are_rejected() {
        for (args, expected) in [
            ("--part 2D", "Leave it out to grade 2D"),
            ("--hunt 60", "--hunt=60"),
            ("--part 2A --points 1,2,3", "needs 2 numbers"),
            ("--part 2A --points 0,0", "at least one test"),
            ("--minimal --part 2D", "no tests for 2D"),
            ("--minimal --require-failover", "needs the full handout"),
        ] {
            let error = parse(args).validate().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn the_makefile_passes_the_part_the_points_and_the_scripts_own_option() {
        let options = parse("--part 2B --require-failover --rust-version 1.90.1");
        options.validate().unwrap();
        let makefile = render_makefile(&options).unwrap();
        let expected_start = "HANDIN = lab2b-handin.tar\n\
             OPTIONS = --part 2B --points 5,5,5,5,5,5,5 --require-failover\n\
             RUST_VERSION = 1.90.1\n";
        assert!(makefile.starts_with(expected_start), "{makefile}");
    }
}
