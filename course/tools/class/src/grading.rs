//! Runs the tests, stores their results, and computes and reviews the grades.

pub mod applied_corrections;
pub mod failure_summary;
pub mod given_grades;
pub mod grader_process;
pub mod grades;
pub mod inquiry;
pub mod legacy_results;
pub mod question;
pub mod review;
pub mod shutdown;
pub mod similarity;
pub mod test_results;
pub mod test_runs;
pub mod workers;
