//! Runs the tests, stores their results, and computes grades from them.

pub mod failure_summary;
pub mod grader_process;
pub mod grades;
pub mod legacy_results;
pub mod shutdown;
pub mod test_runs;
pub mod workers;
