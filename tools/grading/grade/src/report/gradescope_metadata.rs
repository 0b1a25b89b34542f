//! Reads what Gradescope tells a job about its assignment and its submission.

use anyhow::{Context, Result};
use jiff::Timestamp;
use jiff::fmt::temporal::Pieces;
use serde_json::Value;
use std::fs;
use std::path::Path;

const SECONDS_PER_HOUR: i64 = 60 * 60;
const SECONDS_PER_DAY: i64 = 24 * SECONDS_PER_HOUR;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Time {
    unix_seconds: i64,
    /// How far the local clocks were ahead of UTC.
    offset_seconds: i64,
}

/// The contents of `submission_metadata.json`, which are empty outside a Gradescope job.
pub struct Metadata(pub Value);

impl Metadata {
    /// Reads the metadata of the job that writes `results_file`. That file is
    /// `<root>/results/results.json`, and the metadata is `<root>/submission_metadata.json`.
    pub fn read(results_file: &Path) -> Metadata {
        let read = || {
            let root = results_file.parent()?.parent()?;
            serde_json::from_slice(&fs::read(root.join("submission_metadata.json")).ok()?).ok()
        };
        Metadata(read().unwrap_or_default())
    }

    pub fn total_points(&self) -> Option<f64> {
        self.0["assignment"]["total_points"].as_str()?.parse().ok()
    }

    /// Returns the days or parts of a day since the due date's minute ended. A student with an
    /// extension has another due date, and a group gets the latest of its members'.
    ///
    /// As in `grade folder`, a day on which the clocks change has 23 or 25 hours.
    pub fn days_late(&self) -> Result<u32> {
        let read_time = |value: &Value| parse_time(value.as_str()?);
        let due_time = |owner: &Value| read_time(&owner["assignment"]["due_date"]);
        let users = self.0["users"].as_array().into_iter().flatten();
        let due = users.filter_map(due_time).max().or(due_time(&self.0));
        let (due, submitted) = due
            .zip(read_time(&self.0["created_at"]))
            .context("submission_metadata.json lacks a date")?;
        let last_second_on_time = due.unix_seconds - due.unix_seconds.rem_euclid(60) + 59;
        let mut seconds_late = submitted.unix_seconds - last_second_on_time;
        if seconds_late <= 0 {
            return Ok(0);
        }
        // A larger difference means that the two times are written in different zones.
        let clock_change = submitted.offset_seconds - due.offset_seconds;
        if clock_change.abs() <= SECONDS_PER_HOUR {
            seconds_late += clock_change;
        }
        let full_days = (seconds_late - 1).max(0) / SECONDS_PER_DAY;
        Ok(u32::try_from(full_days + 1)?)
    }
}

/// Parses a time such as `2026-12-01T23:59:00.000000-08:00`.
fn parse_time(text: &str) -> Option<Time> {
    let offset = Pieces::parse(text).ok()?.to_numeric_offset()?;
    Some(Time {
        unix_seconds: text.parse::<Timestamp>().ok()?.as_second(),
        offset_seconds: offset.seconds().into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn times_agree_with_the_date_command() {
        for (text, seconds) in [
            ("2026-12-01T23:59:00.000000-08:00", Some(1_796_198_340)),
            ("2028-02-29T12:00:00Z", Some(1_835_438_400)),
            ("2028-03-01T05:30:01.5+05:30", Some(1_835_481_601)),
            ("2026-12-01T23:59:00", None),
            ("", None),
        ] {
            let parsed = parse_time(text).map(|time| time.unix_seconds);
            assert_eq!(parsed, seconds, "{text}");
        }
    }

    #[test]
    fn a_day_late_ends_at_the_same_time_after_the_clocks_change() {
        for (due, submitted, days) in [
            ("10-30T23:59:00-07:00", "11-02T23:59:59-08:00", 3),
            ("10-30T23:59:00-07:00", "11-03T00:00:00-08:00", 4),
            ("03-06T23:59:00-08:00", "03-09T00:00:00-07:00", 3),
            ("11-01T01:30:00-07:00", "11-01T01:10:00-08:00", 1),
            ("12-01T23:59:00-08:00", "12-03T07:00:00Z", 1),
        ] {
            let metadata = Metadata(json!({
                "created_at": format!("2026-{submitted}"),
                "assignment": {"due_date": format!("2026-{due}")},
            }));
            assert_eq!(metadata.days_late().unwrap(), days, "{submitted}");
        }
    }

    #[test]
    fn days_late_count_from_the_end_of_the_students_own_due_minute() {
        let due_on = |day| json!({"due_date": format!("2026-12-0{day}T23:59:00.000000-08:00")});
        for (time, users, days) in [
            ("01T23:59:59", json!([{}]), 0),
            ("02T00:00:00", json!([{}]), 1),
            ("02T23:59:59", json!([{}]), 1),
            ("04T00:00:00", json!([{}]), 3),
            ("04T00:00:00", json!([{}, {"assignment": due_on(3)}]), 1),
        ] {
            let metadata = Metadata(json!({
                "created_at": format!("2026-12-{time}.5-08:00"),
                "assignment": due_on(1),
                "users": users,
            }));
            assert_eq!(metadata.days_late().unwrap(), days, "{time}");
        }
        assert!(Metadata(Value::Null).days_late().is_err());
    }
}
