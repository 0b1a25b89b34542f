//! Everything that a run leaves for the instructor: the results folder and the printed report.

pub mod autolab_import;
pub mod console;
pub mod edits;
pub mod folder;
pub mod grade_history;
pub mod import_file;
pub mod kept_uploads;
pub mod legacy_folder;
pub mod moodle_feedback;
pub mod output;
pub mod report;
pub mod score_export;
pub mod test_setup;
