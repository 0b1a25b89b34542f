//! Reads Moodle's grading worksheet in any language.
//!
//! The worksheet's columns are always in this order: the participant's number, the full name, any
//! identity fields such as the email address, the status, the group and the marker if there are
//! any, the grade, the maximum grade, and then several others, including the submission's time.

use crate::identifier::{Kind, is_number, normalize_name};
use crate::lateness::{LateFinding, Lateness};
use crate::lms::Column;
use crate::table_reader::{Row, cell, parse_number};
use anyhow::{Result, ensure};

/// The length of the shortest translation of "participant". It distinguishes a cell such as
/// "Participant 123" from an ID such as `s123`.
const MIN_PARTICIPANT_WORD_BYTES: usize = 7;

/// The normalized headers of the column with the maximum grade.
const MAXIMUM_HEADERS: &str =
    "maximumgrade bestwertung calificacionmaxima notemaximale notamaxima valutazionemassima";

/// Prefixes of the word for "day" in various languages.
const DAY_WORDS: &str = "day dag dia día die egun giorn gün jour tag zi ημέρ ден дн يوم أيام دن \
                         日 天 일";

/// Prefixes of the words for "hour", "minute" and "second" in various languages.
const SHORT_UNIT_WORDS: &str = "hour heur hor ora ordu ore oră saat stund timm uren uur valand ώρ \
                                годин ч. час ساع گھنٹ 時間 小时 시 \
                                min dk λεπτ мин хв دقي دقا منٹ 分 분 \
                                sec seg sek sn δευτ сек ثان ثوان سیکنڈ 秒 초";

/// The word for "draft" in various languages. A draft in any other language is treated as
/// submitted.
const DRAFT_WORDS: &str = "draft entwurf brouillon borrador esborrany bozza rascunho concept \
                           utkast kladde luonnos szkic robocza koncept taslak черновик чернетка \
                           下書き 草稿 초안";

/// What the worksheet says about a student's last upload.
#[derive(Clone, Debug)]
pub struct Status {
    pub late: LateFinding,
    /// The time as the worksheet spells it, if there is an upload.
    pub time: Option<String>,
    /// Whether the student uploaded files without submitting them.
    pub is_draft: bool,
}

/// Extracts the number from "Participant 123", or from "Teilnehmer/in123" in another language.
pub fn participant_number(cell: &str) -> Option<&str> {
    let word = cell.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = &cell[word.len()..];
    let is_word = word.len() >= MIN_PARTICIPANT_WORD_BYTES && !word.contains(char::is_numeric);
    (is_word && is_number(number)).then_some(number)
}

/// Finds the column with the maximum grade, which marks a table as a worksheet. `rows` are the rows
/// below the `header`.
pub fn find_maximum_column(header: &[String], rows: &[Row]) -> Option<usize> {
    let is_known = |name: &String| {
        let name = normalize_name(name);
        MAXIMUM_HEADERS.split(' ').any(|known| known == name)
    };
    if let Some(column) = header.iter().position(is_known) {
        return Some(column).filter(|column| *column > 0);
    }
    let rows = participant_rows(rows);
    let first = *rows.first()?;
    // Search from the right, because all grades can be equal too.
    (3..first.len()).rev().find(|&column| {
        let maximum = cell(first, column);
        // A spreadsheet may have dropped the decimals that Moodle writes.
        let has_decimals = maximum.contains(['.', ',']);
        let is_before_time = first[column..].iter().any(|c| is_date(c) || c == "-");
        let is_after_grade = |row: &&Row| {
            let grade = cell(row, column - 1);
            grade.is_empty() || parse_number(grade).is_some()
        };
        parse_number(maximum).is_some_and(|maximum| maximum > 0.0)
            && (has_decimals || is_before_time)
            && rows.iter().all(|row| cell(row, column) == maximum)
            && rows.iter().all(is_after_grade)
    })
}

/// Fails if the grade column is not before `maximum_column`, where the grades would be written.
pub fn check_column_order(header: &[String], maximum_column: Option<usize>) -> Result<()> {
    let is_grade = |name: &String| normalize_name(name) == "grade";
    let columns = header.iter().position(is_grade).zip(maximum_column);
    ensure!(
        columns.is_none_or(|(grade, maximum)| grade + 1 == maximum),
        "its \"Grade\" column is not just before the maximum grade. Keep the columns of Moodle's \
         worksheet in their order."
    );
    Ok(())
}

/// Finds the time of the last upload by its English header, wherever the column was moved.
pub fn find_time_column(header: &[String]) -> Option<usize> {
    let is_time = |name: &String| normalize_name(name) == "lastmodifiedsubmission";
    header.iter().position(is_time)
}

fn participant_rows(rows: &[Row]) -> Vec<&Row> {
    let is_participant = |row: &&Row| participant_number(cell(row, 0)).is_some();
    rows.iter().filter(is_participant).collect()
}

/// Identifies the columns of a worksheet whose headers were not recognized, by their positions.
pub fn identify_columns(columns: &mut [Option<Column>], maximum_column: usize, rows: &[Row]) {
    let rows = participant_rows(rows);
    let grade_column = maximum_column - 1;
    if rows.is_empty() || columns.len() <= maximum_column {
        return;
    }
    columns[0] = Some(Column::Identifier(Kind::Id));
    // With anonymous grading, there is no name between the number and the status.
    let has_name = columns.contains(&Some(Column::Identifier(Kind::Name)));
    if grade_column > 2 && !has_name && columns[1] != Some(Column::Status) {
        columns[1] = Some(Column::Identifier(Kind::Name));
    }
    let known_status = columns.iter().position(|c| *c == Some(Column::Status));
    let Some(status) = known_status.or_else(|| find_status(columns, grade_column, &rows)) else {
        return;
    };
    columns[status] = Some(Column::Status);
    if status + 1 < grade_column && !columns.contains(&Some(Column::Group)) {
        columns[status + 1] = Some(Column::Group);
    }
}

/// Finds the status among the three columns before the grade, preferring a column that contains a
/// duration. If none does, no submission is late, so choosing the wrong column is harmless.
fn find_status(columns: &[Option<Column>], grade_column: usize, rows: &[&Row]) -> Option<usize> {
    let is_text = |column: usize| {
        let mut cells = rows.iter().map(|row| cell(row, column));
        cells.all(|cell| cell.contains(char::is_alphabetic))
    };
    let candidates: Vec<usize> = (grade_column.saturating_sub(3)..grade_column)
        .filter(|&column| columns[column].is_none() && is_text(column))
        .collect();
    let has_duration = |column: &&usize| {
        let mut cells = rows.iter().map(|row| cell(row, **column));
        cells.any(|cell| find_duration(cell).is_some())
    };
    let best = candidates.iter().find(has_duration);
    best.or(candidates.first()).copied()
}

/// Reads a student's row of the worksheet.
pub fn parse_status(row: &[String], status_column: usize, time_column: Option<usize>) -> Status {
    let status = cell(row, status_column);
    // Without a submission, the time is a dash and the status shows how long the work is overdue.
    let mut later_cells = row.iter().skip(status_column + 1).map(|cell| cell.trim());
    let time = match time_column {
        Some(column) => Some(cell(row, column)).filter(|time| !time.is_empty()),
        None => later_cells.find(|cell| *cell == "-" || is_date(cell)),
    };
    if status.is_empty() || time == Some("-") {
        return Status {
            late: LateFinding::new(Lateness::Unknown, "Moodle's worksheet shows no submission"),
            time: None,
            is_draft: false,
        };
    }
    let lowercase = status.to_lowercase();
    Status {
        late: parse_lateness(status),
        time: time.map(str::to_string),
        is_draft: DRAFT_WORDS.split(' ').any(|word| lowercase.contains(word)),
    }
}

/// Reads the lateness from a status such as "Submitted for grading - 2 days 3 hours late".
fn parse_lateness(status: &str) -> LateFinding {
    let Some(duration) = find_duration(status) else {
        return LateFinding::new(Lateness::ON_TIME, "Moodle's status");
    };
    let source = format!("Moodle's status \"{duration}\"");
    let from_count = duration.trim_start_matches(|c: char| !c.is_ascii_digit());
    let after_count = from_count.trim_start_matches(|c: char| c.is_ascii_digit());
    let Ok(count) = from_count[..from_count.len() - after_count.len()].parse::<u32>() else {
        return LateFinding::new(Lateness::LateByUnknownDays, source);
    };
    let unit = after_count.trim_start().to_lowercase();
    let is_one_of = |words: &str| words.split(' ').any(|word| unit.starts_with(word));
    let lateness = if is_one_of(DAY_WORDS) {
        let has_hours = unit.contains(char::is_numeric);
        if !has_hours && count <= grade::MAX_LATE_DAYS {
            // Moodle shows two units, so "2 days" can hide up to 59 minutes of a third day.
            let source = format!("{source}, which omits any minutes");
            return LateFinding::new(Lateness::LateByUnknownDays, source);
        }
        Lateness::Days(count.saturating_add(has_hours.into()))
    } else if is_one_of(SHORT_UNIT_WORDS) || unit.split(' ').next() == Some("s") {
        Lateness::Days(1)
    } else if unit.starts_with("year") {
        Lateness::Days(count.saturating_mul(365))
    } else {
        Lateness::LateByUnknownDays
    };
    LateFinding::new(lateness, source)
}

/// Returns the part of a status that has a number and is not the date of an extension.
fn find_duration(status: &str) -> Option<String> {
    // A spreadsheet may have turned the hyphens into dashes, or the spaces into no-break spaces.
    let status = status
        .replace(['–', '—'], "-")
        .replace(char::is_whitespace, " ");
    let mut parts = status.split(" - ").skip(1);
    let duration = parts.find(|part| part.contains(char::is_numeric) && !is_date(part))?;
    Some(duration.trim().to_string())
}

/// Returns whether `text` contains a year and at least one other number.
fn is_date(text: &str) -> bool {
    let runs = text.split(|c: char| !c.is_numeric());
    let numbers: Vec<&str> = runs.filter(|run| !run.is_empty()).collect();
    numbers.len() > 1 && numbers.iter().any(|number| number.chars().count() == 4)
}
