//! Times, deadlines, and how late a submission is.

use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, ZonedDateTime};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The non-ISO formats in which course systems and people write a time without a time zone.
const LOCAL_TIME_FORMATS: [&str; 7] = [
    "%A, %d %B %Y, %I:%M %p",
    "%A, %B %d, %Y, %I:%M %p",
    "%Y-%m-%d-%H-%M-%S",
    "%b %d, %Y %I:%M %p",
    "%d %B %Y %I:%M %p",
    "%Y-%m-%d %H:%M",
    "%d.%m.%Y %H:%M",
];

pub const SECONDS_PER_DAY: i64 = 24 * 60 * 60;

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

/// What a roster says about the lateness of a student's last upload.
#[derive(Clone, Copy)]
pub struct StatedLateness {
    pub days: u32,
    pub time: Option<Timestamp>,
    /// Whether the roster shows that `days` count from an extension.
    pub has_extension: bool,
}

/// The parts of a [`LatePolicy`] that decide which uploads are on time, and which are accepted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TimeLimits {
    deadline_unix_seconds: Option<i64>,
    grace_minutes: i64,
    /// `None` if an upload is accepted however late it is.
    max_days: Option<u32>,
}

impl TimeLimits {
    /// Returns whether any of these limits is later than that of `other`.
    pub fn allows_more_than(self, other: TimeLimits) -> bool {
        self.has_later_deadline_than(other)
            || self.max_days.unwrap_or(u32::MAX) > other.max_days.unwrap_or(u32::MAX)
    }

    /// Returns whether the first late day starts later than it does under `other`.
    fn has_later_deadline_than(self, other: TimeLimits) -> bool {
        let deadlines = self.deadline_unix_seconds.zip(other.deadline_unix_seconds);
        deadlines.is_some_and(|(own, other)| own > other)
            || self.grace_minutes > other.grace_minutes
    }
}

/// Whether a run deducts points for lateness.
#[derive(Clone, Copy, PartialEq)]
pub enum LateRule {
    /// It does, and it asks about an upload that may be late.
    On,
    /// It does so only for uploads that a correction makes late, because nothing else shows that.
    WithoutDeadline,
    Off,
    /// Autolab deducts them, and only Autolab knows its extensions, grace days and percentage.
    LeftToAutolab,
}

/// The course's deadline, and whether missing it costs points.
#[derive(Clone)]
pub struct LatePolicy {
    pub zone: TimeZone,
    /// Whether `zone` is only the machine's, and is UTC or has no name. Servers use UTC anywhere.
    pub is_zone_assumed: bool,
    /// The last second that is on time.
    pub deadline: Option<ZonedDateTime>,
    pub rule: LateRule,
    /// The percentage of its points that a submission loses for each day that it is late.
    pub percent_per_day: f64,
    /// A submission that is more than this many days late is not accepted.
    pub max_days: u32,
    /// How long after the deadline, and after the end of each later day, the next day starts.
    pub grace: SignedDuration,
}

impl LatePolicy {
    pub fn has_late_penalty(&self) -> bool {
        matches!(self.rule, LateRule::On | LateRule::WithoutDeadline)
    }

    pub fn time_limits(&self) -> TimeLimits {
        let deadline = self.deadline.as_ref();
        TimeLimits {
            deadline_unix_seconds: deadline.map(|time| time.timestamp().as_second()),
            grace_minutes: self.grace.as_mins(),
            max_days: self.has_late_penalty().then_some(self.max_days),
        }
    }

    /// Returns this policy with other `limits`.
    pub fn with_time_limits(&self, limits: TimeLimits) -> LatePolicy {
        let seconds = limits.deadline_unix_seconds;
        let deadline = seconds.and_then(|seconds| Timestamp::from_second(seconds).ok());
        let rule = match (self.rule, limits.max_days) {
            (LateRule::LeftToAutolab, _) => LateRule::LeftToAutolab,
            (_, Some(_)) => LateRule::On,
            (_, None) => LateRule::Off,
        };
        LatePolicy {
            deadline: deadline.map(|time| time.to_zoned_datetime(self.zone.clone())),
            rule,
            max_days: limits.max_days.unwrap_or(self.max_days),
            grace: SignedDuration::from_mins(limits.grace_minutes),
            ..self.clone()
        }
    }

    /// Returns whether some upload may lose more points under this policy than under `other`.
    pub fn is_stricter_than(&self, other: &LatePolicy) -> bool {
        other.time_limits().allows_more_than(self.time_limits())
            || self.deadline.is_some() != other.deadline.is_some()
            || self.percent_per_day > other.percent_per_day
    }

    /// Returns how many days `time` is after `deadline`, allowing for the grace period.
    pub fn days_late(&self, time: Timestamp, deadline: &ZonedDateTime) -> u32 {
        days_late(time.checked_sub(self.grace).unwrap_or(time), deadline)
    }

    /// Returns how many days `time` is after the class's deadline, if both are known.
    pub fn days_after_due(&self, time: Option<Timestamp>) -> Option<u32> {
        Some(self.days_late(time?, self.deadline.as_ref()?))
    }

    /// Returns how much of the deadline's minute is still on time. A course system keeps only the
    /// minute, and counts lateness from its start.
    pub fn rest_of_minute(&self) -> SignedDuration {
        let second = self.deadline.as_ref().map_or(59, ZonedDateTime::second);
        SignedDuration::from_secs(second.into())
    }

    /// Returns how many days late a submission is if a course system shows a delay of `seconds`.
    pub fn days_for_delay(&self, seconds: i64) -> u32 {
        let after_grace = (seconds - (self.grace + self.rest_of_minute()).as_secs()).max(0);
        u32::try_from((after_grace + SECONDS_PER_DAY - 1) / SECONDS_PER_DAY).unwrap_or(u32::MAX)
    }

    /// Returns whether this policy refuses a submission.
    pub fn is_too_late(&self, lateness: Lateness) -> bool {
        self.has_late_penalty() && matches!(lateness, Lateness::Days(days) if days > self.max_days)
    }

    /// Returns the percentage of its points that a submission loses. If the days are unknown, this
    /// is the least that it can lose.
    pub fn penalty_percent(&self, lateness: Lateness) -> f64 {
        match lateness {
            _ if self.is_too_late(lateness) => 100.0,
            Lateness::Days(days) if self.has_late_penalty() => {
                (self.percent_per_day * f64::from(days)).min(100.0)
            }
            _ => 0.0,
        }
    }

    /// Returns the fraction of its points that a submission keeps, or the most that it can keep.
    pub fn kept_fraction(&self, lateness: Lateness) -> f64 {
        1.0 - self.penalty_percent(lateness) / 100.0
    }

    /// Returns what lateness costs, in whole sentences.
    pub fn describe_penalty(&self) -> String {
        let text = match (self.rule, Lateness::Days(self.max_days)) {
            (LateRule::Off, _) => "None, so lateness costs nothing. To apply it, pass --late-rule.",
            (LateRule::LeftToAutolab, _) => {
                "Autolab applies its own. All points here are before its penalties and tweaks."
            }
            (_, Lateness::ON_TIME) => "A late submission is not accepted.",
            (_, limit) => &format!(
                "{}% a day. A submission that is more than {limit} is not accepted.",
                self.percent_per_day
            ),
        };
        text.to_string()
    }

    /// Returns the deadline with the name of its zone.
    pub fn describe_deadline(&self) -> Option<String> {
        let zone = self.zone.iana_name().unwrap_or("this machine's zone");
        let mut text = format!("{} ({zone})", format_time(self.deadline.as_ref()?));
        if !self.grace.is_zero() {
            text += &format!(", with a grace period of {} min", self.grace.as_mins());
        }
        Some(text)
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
    let last_second = time.checked_add(rest_of_minute).ok()?;
    // The 26 in 3.12.26 would be a year of the first century.
    Some(last_second.to_zoned_datetime(zone.clone())).filter(|time| time.year() >= 2000)
}

/// Parses a time such as "2026-12-01 23:59:30 -0500", whose offset may also be "UTC" or "Z".
pub fn parse_time_with_offset(text: &str) -> Option<Timestamp> {
    let words: Vec<&str> = text.split_whitespace().collect();
    match words[..] {
        [day, clock, zone] if zone.eq_ignore_ascii_case("UTC") => {
            format!("{day}T{clock}Z").parse().ok()
        }
        [day, clock, offset] => format!("{day}T{clock}{offset}").parse().ok(),
        _ => text.parse().ok(),
    }
}

/// Parses a time as course systems and people write it. A time without an offset is in `zone`.
pub fn parse_time(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    if let Some(time) = parse_time_with_offset(text) {
        return Some(time);
    }
    let words: Vec<&str> = text.split(' ').collect();
    let text = match words[..] {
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
