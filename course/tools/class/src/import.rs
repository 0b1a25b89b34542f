//! Reads a course system's export and its roster, and matches the uploads to students.

pub mod autolab_export;
pub mod autolab_problems;
pub mod autolab_table;
pub mod columns;
pub mod discover;
pub mod export_archive;
pub mod export_metadata;
pub mod grade_book;
pub mod ilias;
pub mod matching;
pub mod moodle;
pub mod roster;
pub mod versions;
