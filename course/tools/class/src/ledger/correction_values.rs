//! Parses the values in the cells of the corrections file.

use crate::import::matching::Class;
use crate::ledger::corrections_table::{GROUP_SEPARATOR, NO_STUDENT};
use crate::ledger::journal::Journal;
use crate::model::lateness::{LatePolicy, days_late, format_time, parse_deadline};
use crate::tables::reader::parse_number;
use crate::tables::spreadsheet_date;
use anyhow::{Result, bail};
use jiff::ZonedDateTime;

/// The largest number of days that the instructor may enter. A larger number is probably a date
/// that a spreadsheet has turned into a serial number.
const MAX_CORRECTION_DAYS: f64 = 365.0;

/// A later deadline for one student.
#[derive(Clone, Debug, PartialEq)]
pub enum Extension {
    Days(u32),
    Until(ZonedDateTime),
}

/// Returns the indexes of the students that a cell names, which is either one student or the
/// members of a group. The list is empty if the cell says [`NO_STUDENT`], or if all of them have
/// left the roster.
pub fn find_students(text: &str, class: &Class<'_>, journal: &Journal) -> Result<Vec<usize>> {
    if let [student] = class.find(text)[..] {
        return Ok(vec![student]);
    }
    if text.eq_ignore_ascii_case(NO_STUDENT) {
        return Ok(Vec::new());
    }
    let mut students = Vec::new();
    for name in text.split(GROUP_SEPARATOR) {
        let mut found = class.find(name.trim());
        // An earlier roster may show that the student has changed names, or has dropped the course.
        if found.is_empty()
            && let Some(roster) = class.roster
            && let Some(identifiers) = journal.find_former_student(name.trim())
        {
            let mut matches = identifiers
                .iter()
                .map(|one| roster.find_by(one.kind, &one.text));
            match matches.find(|students| !students.is_empty()) {
                Some(students) => found = students,
                None => continue,
            }
        }
        match found[..] {
            [student] if students.contains(&student) => {}
            [student] => students.push(student),
            [] => bail!("there is no student {name:?}. Use a name from the ledger."),
            _ => bail!("several students match {name:?}. Use a name from the ledger."),
        }
    }
    Ok(students)
}

pub fn parse_days(text: &str) -> Result<u32> {
    let text = text.to_lowercase();
    let number = text.trim_end_matches("days").trim_end_matches("day");
    match parse_number(number) {
        Some(days) if days.fract() == 0.0 && (0.0..=MAX_CORRECTION_DAYS).contains(&days) => {
            Ok(days as u32)
        }
        _ => bail!("expected a whole number of days, from 0 to {MAX_CORRECTION_DAYS}"),
    }
}

/// Parses an extension. A date that is before every deadline the class has had is a mistake.
pub fn parse_extension(text: &str, policy: &LatePolicy, journal: &Journal) -> Result<Extension> {
    if let Ok(days) = parse_days(text) {
        return Ok(Extension::Days(days));
    }
    let parse = |text: &str| parse_deadline(text, &policy.zone);
    let mut candidates: Vec<ZonedDateTime> = match parse(text) {
        Some(time) => vec![time],
        None => {
            let candidates = spreadsheet_date::list_interpretations(text);
            candidates.iter().filter_map(|text| parse(text)).collect()
        }
    };
    if let Some(deadline) = &policy.deadline
        && !candidates.is_empty()
    {
        let is_ambiguous = candidates.len() > 1;
        candidates.retain(|until| {
            let is_too_far =
                f64::from(days_late(until.timestamp(), deadline)) > MAX_CORRECTION_DAYS;
            let mut earlier = journal
                .earlier_deadlines
                .range(..=until.timestamp().as_second());
            (until >= deadline || earlier.next().is_some()) && !(is_ambiguous && is_too_far)
        });
        if candidates.is_empty() {
            bail!("this is before the deadline, {}", format_time(deadline));
        }
    }
    match &candidates[..] {
        [] => bail!("expected a whole number of days, or a date such as 2026-12-03"),
        [until] => Ok(Extension::Until(until.clone())),
        [first, second, ..] => bail!(
            "this may be {} or {}. Write a number of days, or a date such as 2026-12-03.",
            format_time(first),
            format_time(second)
        ),
    }
}

pub fn parse_yes_or_no(text: &str) -> Result<bool> {
    match text.to_lowercase().as_str() {
        "yes" | "y" | "x" | "true" | "1" | "ex" | "excused" => Ok(true),
        "no" | "n" | "false" | "0" => Ok(false),
        _ => bail!("expected yes or no"),
    }
}
