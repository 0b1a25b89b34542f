//! Recognizes a table as Autolab's grade export, and decodes its cells.

use crate::model::lms::find_column;
use crate::tables::reader::Row;

/// The HTML entities in the export, and their replacements. Autolab renders the export with a Rails
/// template, which escapes these characters.
const HTML_ENTITIES: [(&str, &str); 5] = [
    // These are the quotes around a cell.
    ("&quot;", ""),
    ("&#39;", "'"),
    ("&lt;", "<"),
    ("&gt;", ">"),
    ("&amp;", "&"),
];

/// Decodes the HTML entities in all cells, as in `O&#39;Brien`, if the table is a grade export.
pub fn decode_entities(rows: &mut [Row], header_row: usize) {
    if find_time_and_total_columns(&rows[header_row]).is_none() {
        return;
    }
    for cell in rows.iter_mut().flatten() {
        for (entity, text) in HTML_ENTITIES {
            *cell = cell.replace(entity, text);
        }
    }
}

/// Returns the indexes of the columns `Submission Time` and `Total`, or `None` if `header` is not
/// that of Autolab's grade export.
pub fn find_time_and_total_columns(header: &[String]) -> Option<(usize, usize)> {
    find_column(header, "email")?;
    let time = find_column(header, "submissiontime")?;
    Some((time, find_column(header, "total")?))
}
