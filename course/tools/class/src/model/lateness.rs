//! Times, deadlines, and how late a submission is.

use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, ZonedDateTime};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The non-ISO formats in which course systems and people write a time without a time zone.
const LOCAL_TIME_FORMATS: [&str; 5] = [
    "%Y-%m-%d-%H-%M-%S",
    "%b %d, %Y %I:%M %p",
    "%d %B %Y %I:%M %p",
    "%Y-%m-%d %H:%M",
    "%d.%m.%Y %H:%M",
];

const SECONDS_PER_DAY: i64 = 24 * 60 * 60;

/// How late a submission is.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Lateness {
    /// The number of days after the deadline, rounded up. Zero means on time.
    Days(u32),
    /// The submission is late, but the export does not show by how much.
    LateByUnknownDays,
    /// The export does not show whether the submission is late.
    Unknown,
}

impl Lateness {
    pub const ON_TIME: Lateness = Lateness::Days(0);

    /// Returns whether the submission is known to be late.
    pub fn is_late(self) -> bool {
        matches!(self, Lateness::Days(1..) | Lateness::LateByUnknownDays)
    }

    /// Returns whether the late policy refuses the submission.
    pub fn is_too_late(self) -> bool {
        matches!(self, Lateness::Days(days) if days > grade::MAX_LATE_DAYS)
    }
}

impl fmt::Display for Lateness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Lateness::Days(0) => write!(f, "on time"),
            Lateness::Days(1) => write!(f, "1 day late"),
            Lateness::Days(days) => write!(f, "{days} days late"),
            Lateness::LateByUnknownDays => write!(f, "late by an unknown number of days"),
            Lateness::Unknown => write!(f, "possibly late"),
        }
    }
}

/// How late a submission is, and the evidence for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LatenessFinding {
    pub lateness: Lateness,
    /// Where this information came from, such as "Canvas's late mark". The ledger shows it.
    pub source: String,
}

impl LatenessFinding {
    pub fn new(lateness: Lateness, source: impl Into<String>) -> LatenessFinding {
        LatenessFinding {
            lateness,
            source: source.into(),
        }
    }
}

/// The course's deadline, and whether missing it costs points.
pub struct LatePolicy {
    pub zone: TimeZone,
    /// The last second that is on time.
    pub deadline: Option<ZonedDateTime>,
    pub has_late_penalty: bool,
}

impl LatePolicy {
    /// Returns the deadline with the name of its zone.
    pub fn describe_deadline(&self) -> Option<String> {
        let zone = self.zone.iana_name().unwrap_or("this machine's zone");
        Some(format!("{} ({zone})", format_time(self.deadline.as_ref()?)))
    }
}

/// Returns how many days `time` is after `deadline`, rounded up. These are calendar days in the
/// deadline's zone, so a day on which the clocks change has 23 or 25 hours.
pub fn days_late(time: Timestamp, deadline: &ZonedDateTime) -> u32 {
    let seconds_late = time.as_second() - deadline.timestamp().as_second();
    let lower_bound = (seconds_late / SECONDS_PER_DAY - 1).max(0);
    let is_within = |days: &i64| {
        let end = Span::new()
            .try_days(*days)
            .and_then(|span| deadline.checked_add(span));
        end.map_or(true, |end| time.as_second() <= end.timestamp().as_second())
    };
    let days = (lower_bound..).find(is_within).unwrap_or(lower_bound);
    u32::try_from(days).unwrap_or(u32::MAX)
}

/// Parses a deadline, and returns the last second that is on time. "23:59" means 23:59:59, and a
/// date without a time means the end of that day.
pub fn parse_deadline(text: &str, zone: &TimeZone) -> Option<ZonedDateTime> {
    let time = parse_time(&format!("{text} 23:59"), zone).or_else(|| parse_time(text, zone))?;
    let clock = text.split([' ', 'T']).find(|word| word.contains(':'));
    let has_seconds = clock.is_some_and(|clock| {
        let without_offset = clock.split(['+', '-']).next().unwrap_or(clock);
        without_offset.matches(':').count() > 1
    });
    let rest_of_minute = SignedDuration::from_secs(if has_seconds { 0 } else { 59 });
    Some(
        time.checked_add(rest_of_minute)
            .ok()?
            .to_zoned_datetime(zone.clone()),
    )
}

/// Parses a time as course systems and people write it. A time without an offset is in `zone`.
pub fn parse_time(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    if let Ok(time) = text.parse() {
        return Some(time);
    }
    let words: Vec<&str> = text.split(' ').collect();
    let text = match words[..] {
        // Gradescope writes "2026-12-01 22:59:59.123 Z".
        [day, clock, offset] if offset.starts_with(['Z', '+', '-']) => {
            return format!("{day}T{clock}{offset}").parse().ok();
        }
        // Brightspace writes "Dec 1, 2026 1059 PM" or "1 December 2026 1059 PM".
        [month, day, year, clock, half] if clock.is_ascii() && clock.len() > 2 => {
            let (hour, minute) = clock.split_at(clock.len() - 2);
            format!("{month} {day} {year} {hour}:{minute} {half}")
        }
        _ => text.to_string(),
    };
    let parse = |format| strtime::parse(format, &text).ok()?.to_datetime().ok();
    let time: DateTime = LOCAL_TIME_FORMATS
        .into_iter()
        .find_map(parse)
        .or_else(|| text.parse().ok())?;
    zone.to_timestamp(time).ok()
}

/// Formats a time with the abbreviation of its zone.
pub fn format_time(time: &ZonedDateTime) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S %Z").to_string()
}
