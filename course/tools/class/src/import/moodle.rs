//! Reads Moodle's grading worksheet in any language.
//!
//! The worksheet's columns are always in this order: the participant's number, the full name, any
//! identity fields such as the email address, the status, the group and the marker if there are
//! any, the grade, the maximum grade, and then several others, including the submission's time.

use crate::model::identifier::{Kind, is_number, normalize_name};
use crate::model::lateness::{
    LatePolicy, Lateness, LatenessFinding, SECONDS_PER_DAY, StatedLateness, parse_time,
};
use crate::model::lms::{RosterColumn, find_column};
use crate::tables::reader::{Row, cell, parse_number};
use anyhow::{Result, ensure};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The minimum length of the word "participant" in any of Moodle's languages. This limit
/// distinguishes a cell such as "Participant 123" from an ID such as `s123`.
const MIN_PARTICIPANT_WORD_BYTES: usize = 7;

/// The header of the "Maximum grade" column in various languages. Each is normalized to lowercase
/// letters, and they are separated by spaces.
const MAX_GRADE_HEADERS: &str =
    "maximumgrade bestwertung calificacionmaxima notemaximale notamaxima valutazionemassima";

/// Prefixes of the word for "day" in various languages.
const DAY_WORDS: &str = "day dag dia día die egun giorn gün jour tag zi ημέρ ден дн يوم أيام دن \
                         日 天 일";

/// Prefixes of the word for "hour" in various languages.
const HOUR_WORDS: &str = "hour heur hor ora ordu ore oră saat stund timm uren uur valand ώρ годин \
                          ч. час ساع گھنٹ 時間 小时 시";

/// Prefixes of the word for "minute" in various languages.
const MINUTE_WORDS: &str = "min dk λεπτ мин хв دقي دقا منٹ 分 분";

/// Prefixes of the word for "second" in various languages.
const SECOND_WORDS: &str = "sec seg sek sn δευτ сек ثان ثوان سیکنڈ 秒 초";

/// The word for "draft" in various languages. If Moodle uses a language that is not listed here,
/// drafts are treated as submitted.
const DRAFT_WORDS: &str = "draft entwurf brouillon borrador esborrany bozza rascunho concept \
                           utkast kladde luonnos szkic robocza koncept taslak черновик чернетка \
                           下書き 草稿 초안";

/// The word for "no" in various languages.
const NO_WORDS: &str =
    "no nein non nee nej nei ei nie ne nu não hayır όχι нет ні لا いいえ 否 아니오";

/// What the worksheet says about a student's last upload.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    /// The text of the status, or `None` if the worksheet shows no submission.
    text: Option<String>,
    /// The time of the upload, as unparsed text. It is `None` if the worksheet shows no time.
    pub time: Option<String>,
    /// Whether the student uploaded files without submitting them.
    is_draft: bool,
}

impl Status {
    /// Returns whether the worksheet shows an upload that the student has submitted.
    pub fn is_submitted(&self) -> bool {
        self.text.is_some() && !self.is_draft
    }

    pub fn lateness(&self, policy: &LatePolicy) -> LatenessFinding {
        match &self.text {
            Some(text) => parse_lateness(text, policy),
            None => {
                LatenessFinding::new(Lateness::Unknown, "Moodle's worksheet shows no submission")
            }
        }
    }

    /// Returns whether this status is known to count from no later deadline than an `earlier` one.
    pub fn keeps_deadline_of(&self, earlier: &Status, policy: &LatePolicy) -> bool {
        let ranges = self
            .deadline_range(policy)
            .zip(earlier.deadline_range(policy));
        ranges.is_some_and(|([earliest, _], [_, latest])| earliest <= latest)
    }

    /// Returns the earliest and the latest Unix time of the deadline that a late upload missed.
    fn deadline_range(&self, policy: &LatePolicy) -> Option<[i64; 2]> {
        let minute = parse_time(self.time.as_ref()?, &policy.zone)?.as_second();
        let [least, most] = parse_duration(&find_late_duration(self.text.as_ref()?)?)?;
        Some([minute - most, minute + 59 - least])
    }

    pub fn stated_lateness(&self, policy: &LatePolicy) -> Option<StatedLateness> {
        let Lateness::Days(days) = self.lateness(policy).lateness else {
            return None;
        };
        Some(StatedLateness {
            days,
            time: self.time.as_ref().and_then(|text| {
                parse_time(text, &policy.zone).or_else(|| parse_time_near_deadline(text, policy))
            }),
            has_extension: self.text.as_ref()?.split(" - ").any(is_date),
        })
    }
}

/// Parses a time such as "Dienstag, 1. Dezember 2026, 20:00" without knowing the months' names.
/// It takes the month that brings the time closest to the deadline.
fn parse_time_near_deadline(text: &str, policy: &LatePolicy) -> Option<Timestamp> {
    let deadline = policy.deadline.as_ref()?.timestamp();
    let mut runs = Vec::from_iter(text.split(|c: char| !c.is_ascii_digit()));
    runs.retain(|run| !run.is_empty());
    let [day, year, hour, minute] = runs[..] else {
        return None;
    };
    // Text after the minutes may mean AM or PM, which differs between languages.
    if !text.ends_with(minute) {
        return None;
    }
    let in_month = |month| {
        parse_time(
            &format!("{day}.{month}.{year} {hour}:{minute}"),
            &policy.zone,
        )
    };
    let times = (1..=12).filter_map(in_month);
    times.min_by_key(|time| time.as_second().abs_diff(deadline.as_second()))
}

/// Extracts the number from "Participant 123", or from "Teilnehmer/in123" in another language.
pub fn participant_number(cell: &str) -> Option<&str> {
    let word = cell.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = &cell[word.len()..];
    let is_word = word.len() >= MIN_PARTICIPANT_WORD_BYTES && !word.contains(char::is_numeric);
    (is_word && is_number(number)).then_some(number)
}

/// Returns the index of the "Maximum grade" column, or `None` if the table is not a Moodle grading
/// worksheet. `rows` are the rows below the `header`.
pub fn find_max_grade_column(header: &[String], rows: &[Row]) -> Option<usize> {
    let is_known = |name: &String| {
        let name = normalize_name(name);
        MAX_GRADE_HEADERS.split(' ').any(|known| known == name)
    };
    if let Some(column) = header.iter().position(is_known) {
        return Some(column).filter(|column| *column > 0);
    }
    let rows = participant_rows(rows);
    let first = *rows.first()?;
    // Search from the right, because all grades can be equal too.
    (3..first.len()).rev().find(|&column| {
        let max_grade = cell(first, column);
        // A spreadsheet may have dropped the decimals that Moodle writes.
        let has_decimals = max_grade.contains(['.', ',']);
        let is_before_time = first[column..].iter().any(|c| is_date(c) || c == "-");
        let is_after_grade = |row: &&Row| {
            let grade = cell(row, column - 1);
            grade.is_empty() || parse_number(grade).is_some()
        };
        parse_number(max_grade).is_some_and(|max_grade| max_grade > 0.0)
            && (has_decimals || is_before_time)
            && rows.iter().all(|row| cell(row, column) == max_grade)
            && rows.iter().all(is_after_grade)
    })
}

/// Fails if the "Grade" column does not come directly before the "Maximum grade" column. The grader
/// finds the column to fill by that position, so it would overwrite another one.
pub fn check_column_order(header: &[String], max_grade_column: Option<usize>) -> Result<()> {
    let columns = find_column(header, "grade").zip(max_grade_column);
    ensure!(
        columns.is_none_or(|(grade, max_grade)| grade + 1 == max_grade),
        "its \"Grade\" column is not just before the maximum grade. Keep the columns of Moodle's \
         worksheet in their order."
    );
    Ok(())
}

/// Returns the columns that may hold the time of each student's last grade, without which Moodle
/// refuses a worksheet. In a language other than English, they are all the columns with times.
pub fn find_grade_time_columns(header: &[String], rows: &[Row]) -> Vec<usize> {
    if let Some(column) = find_column(header, "lastmodifiedgrade") {
        return vec![column];
    }
    let rows = participant_rows(rows);
    let has_times = |&column: &usize| {
        let mut cells = rows.iter().map(|row| cell(row, column));
        cells.all(|cell| cell == "-" || is_date(cell))
    };
    (0..header.len()).filter(has_times).collect()
}

fn participant_rows(rows: &[Row]) -> Vec<&Row> {
    let is_participant = |row: &&Row| participant_number(cell(row, 0)).is_some();
    rows.iter().filter(is_participant).collect()
}

/// Fills in the meaning of a worksheet's `columns` from their positions. This handles worksheets in
/// languages whose headers are not recognized.
pub fn identify_columns(
    columns: &mut [Option<RosterColumn>],
    max_grade_column: usize,
    rows: &[Row],
) {
    let rows = participant_rows(rows);
    let grade_column = max_grade_column - 1;
    if rows.is_empty() || columns.len() <= max_grade_column {
        return;
    }
    columns[0] = Some(RosterColumn::Identifier(Kind::Id));
    // With anonymous grading, there is no name between the number and the status.
    let has_name = columns.contains(&Some(RosterColumn::Identifier(Kind::Name)));
    if grade_column > 2 && !has_name && columns[1] != Some(RosterColumn::Status) {
        columns[1] = Some(RosterColumn::Identifier(Kind::Name));
    }
    let known_status = columns
        .iter()
        .position(|c| *c == Some(RosterColumn::Status));
    let Some(status) = known_status.or_else(|| find_status_column(columns, grade_column, &rows))
    else {
        return;
    };
    columns[status] = Some(RosterColumn::Status);
    if status + 1 < grade_column && !columns.contains(&Some(RosterColumn::Group)) {
        columns[status + 1] = Some(RosterColumn::Group);
    }
}

/// Returns the index of the submission status column, which is one of the three columns before the
/// grade.
///
/// It prefers a column that mentions a duration, such as "2 days late". If there is none, no
/// submission is late, so choosing the wrong column is harmless.
fn find_status_column(
    columns: &[Option<RosterColumn>],
    grade_column: usize,
    rows: &[&Row],
) -> Option<usize> {
    let is_text = |column: usize| {
        let mut cells = rows.iter().map(|row| cell(row, column));
        cells.all(|cell| cell.contains(char::is_alphabetic))
    };
    let candidates: Vec<usize> = (grade_column.saturating_sub(3)..grade_column)
        .filter(|&column| columns[column].is_none() && is_text(column))
        .collect();
    let has_duration = |column: &&usize| {
        let mut cells = rows.iter().map(|row| cell(row, **column));
        cells.any(|cell| find_late_duration(cell).is_some())
    };
    let best = candidates.iter().find(has_duration);
    best.or(candidates.first()).copied()
}

/// Returns whether a student's row says no under "Grade can be changed". That column follows the
/// maximum grade and any state of the marking workflow.
pub fn is_grade_locked(row: &[String], max_grade_column: usize) -> bool {
    let cells = [1, 2].map(|offset| cell(row, max_grade_column + offset).to_lowercase());
    NO_WORDS
        .split(' ')
        .any(|no| cells.iter().any(|cell| cell == no))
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
            text: None,
            time: None,
            is_draft: false,
        };
    }
    let lowercase = status.to_lowercase();
    Status {
        text: Some(status.to_string()),
        time: time.map(str::to_string),
        is_draft: DRAFT_WORDS.split(' ').any(|word| lowercase.contains(word)),
    }
}

/// Reads the lateness from a status such as "Submitted for grading - 2 days 3 hours late".
fn parse_lateness(status: &str, policy: &LatePolicy) -> LatenessFinding {
    let Some(duration) = find_late_duration(status) else {
        return LatenessFinding::new(Lateness::ON_TIME, "Moodle's status");
    };
    let source = format!("Moodle's status \"{duration}\"");
    // In an unknown language, a single small number may be seconds of the deadline's own minute.
    let is_small = |(count, rest)| count < 60 && split_first_number(rest).is_none();
    let range = parse_duration(&duration);
    let may_be_seconds = range.is_none() && split_first_number(&duration).is_some_and(is_small);
    let unknown = if policy.grace.is_zero() && !may_be_seconds {
        Lateness::LateByUnknownDays
    } else {
        Lateness::Unknown
    };
    let Some(range) = range else {
        return LatenessFinding::new(unknown, source);
    };
    let [fewest_days, most_days] = range.map(|seconds| policy.days_for_delay(seconds));
    if fewest_days == most_days {
        LatenessFinding::new(Lateness::Days(fewest_days), source)
    } else {
        LatenessFinding::new(unknown, format!("{source}, which omits smaller units"))
    }
}

/// Returns the least and the most seconds that a duration such as "2 days 3 hours" can stand for.
///
/// Moodle shows the largest unit, and the next one unless that is zero. So "2 days" can hide up to
/// 59 minutes of a third day.
fn parse_duration(duration: &str) -> Option<[i64; 2]> {
    let (count, rest) = split_first_number(duration)?;
    let unit = rest.trim_start().to_lowercase();
    let is_one_of = |words: &str| words.split(' ').any(|word| unit.starts_with(word));
    let (unit_seconds, next_unit_seconds) = if is_one_of(DAY_WORDS) {
        (SECONDS_PER_DAY, 60 * 60)
    } else if is_one_of(HOUR_WORDS) {
        (60 * 60, 60)
    } else if is_one_of(MINUTE_WORDS) {
        (60, 1)
    } else if is_one_of(SECOND_WORDS) || unit.split(' ').next() == Some("s") {
        (1, 1)
    } else if unit.starts_with("year") {
        return Some([count * 365 * SECONDS_PER_DAY; 2]);
    } else {
        return None;
    };
    let next_count = split_first_number(rest).map_or(0, |(count, _)| count);
    let least = count * unit_seconds + next_count * next_unit_seconds;
    Some([least, least + next_unit_seconds - 1])
}

/// Returns the first number in `text`, and the text after it.
fn split_first_number(text: &str) -> Option<(i64, &str)> {
    let from_number = text.trim_start_matches(|c: char| !c.is_ascii_digit());
    let rest = from_number.trim_start_matches(|c: char| c.is_ascii_digit());
    let number: u32 = from_number[..from_number.len() - rest.len()].parse().ok()?;
    Some((number.into(), rest))
}

/// Returns the part of a submission's status that says how late it is, such as "2 days 3 hours
/// late". It is the first part that contains a number and is not a date.
fn find_late_duration(status: &str) -> Option<String> {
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
