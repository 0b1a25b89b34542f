//! Builds the files of a grading job that runs `course/grade-with-cargo` instead of the grader.

use crate::job;
use crate::options::Options;
use anyhow::Result;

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
    let settings = format!("OPTIONS = {}", options.cargo_script_args()?);
    job::fill_template(options, MAKEFILE_TEMPLATE_PATH, &settings)
}

/// Returns the grader's `autograde.tar`, which has the dependencies' source code, with the script
/// and the handout added.
pub fn build_autograde_tar(options: &Options, handout: &[u8]) -> Result<Vec<u8>> {
    let mut files = vec![("handout.tar", handout.to_vec())];
    for path in JOB_PATHS {
        files.push((path, job::read_workspace_file(options, path)?.into_bytes()));
    }
    job::build_autograde_tar(&options.grading, &files)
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
