//! The assessment's settings, as Autolab imports them (`lab3.yml`).
//!
//! The text is written without a YAML library: serde's is not maintained any more, and the only values that vary are a name
//! that was checked, words of ours, numbers and dates.

use crate::{Options, writeup};
use anyhow::{Context, Result};
use grade::lab::Part;
use grade::{Extra, LATE};
use jiff::civil::time;
use jiff::{ToSpan, ZonedDateTime};

/// How many days after its start an assessment is due, unless the instructor edits the dates.
const DAYS: i32 = 21;

/// The settings of an assessment that is made at this time, with the file that students download. The dates are those of the time's zone: a
/// hand-in is due at the end of a day there.
pub fn yml(options: &Options, now: &ZonedDateTime, handout: Option<&str>) -> Result<String> {
    let (name, timeout, part) = (options.name(), options.job(), options.grading.part);
    let mut problems = String::new();
    for (test, points) in options.grading.tests()? {
        // A test that is only a gate has no points, and is no problem of Autolab.
        if !test.is_extra() || options.grading.extra != Some(Extra::Gate) {
            problems += &format!(
                "- name: {:?}\n  description: ''\n  max_score: {points:?}\n  optional: false\n",
                test.problem
            );
        }
    }
    let title = match part {
        Part::Lab2A => "Lab 2A: elections",
        Part::Lab2B => "Lab 2B: the log",
        Part::Lab2C => "Lab 2C: persistence",
        Part::Lab2 => "Lab 2: Raft",
        Part::Lab3A | Part::Lab3 => "Lab 3: a fault-tolerant key/value service",
        Part::Lab3B => "Lab 3B: log compaction",
    };
    let description = writeup::full_marks(&options.grading)?;
    let start = now.start_of_day().context("the start date")?;
    let (late_percent, late_days) = LATE;
    let due = now
        .checked_add(DAYS.days())
        .and_then(|day| day.with().time(time(23, 59, 0, 0)).build());
    let due = due.context("the due date")?;
    let end = due
        .checked_add(i64::from(late_days).days())
        .context("the end date")?;
    // As "2026-03-01 23:59:00 +0100": the offset says which instant is meant, whatever zone Autolab's server has.
    let [start, due, end] =
        [start, due, end].map(|time| time.strftime("%Y-%m-%d %H:%M:%S %z").to_string());
    let (handin, writeup, handout) = (part.handin(), options.writeup(), handout.unwrap_or("''"));
    Ok(format!(
        "---
general:
  name: {name}
  display_name: '{title}'
  description: '{description}'
  handin_filename: {handin}
  handin_directory: handin
  max_grace_days: 0
  handout: {handout}
  writeup: {writeup}
  max_submissions: -1
  disable_handins: false
  max_size: 5
  category_name: Lab
  group_size: 1
  github_submission_enabled: false
  disable_network: true
problems:
{problems}autograder:
  autograde_image: {name}
  autograde_timeout: {timeout}
  release_score: true
late_penalty:
  kind: percent
  value: {late_percent:?}
dates:
  start_at: '{start}'
  due_at: '{due}'
  end_at: '{end}'
"
    ))
}

/// The assessment's Ruby module (`lab3.rb`). It says how many points are full marks. Without it, Autolab shows the sum of all points, those
/// of extra credit too.
pub fn config(name: &str, full: f64) -> String {
    // Rails makes the module's name of the assessment's: lab_3a is Lab3a.
    let module: String = name
        .split('_')
        .map(|word| {
            let (first, rest) = word.split_at_checked(1).unwrap_or_default();
            first.to_ascii_uppercase() + rest
        })
        .collect();
    format!(
        "require \"AssessmentBase.rb\"

module {module}
  include AssessmentBase

  def assessmentInitialize(course)
    super(\"{name}\", course)
    @problems = []
  end

  def max_score
    {full:?}
  end
end
"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::options;
    use jiff::civil::date;
    use jiff::tz::TimeZone;

    /// Summer time begins between the first day and the due date.
    fn settings(words: &str) -> String {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = date(2026, 3, 10)
            .at(12, 30, 0, 0)
            .to_zoned_datetime(zone)
            .unwrap();
        yml(&options(words), &now, Some("lab.tar")).unwrap()
    }

    #[test]
    fn the_settings_have_the_late_rule_and_dates_of_the_courses_zone() {
        let text = settings("--name lab --timeout 600");
        for lines in [
            "  handin_filename: lab3-handin.tar\n",
            "  handout: lab.tar\n  writeup: lab3.html\n",
            "  autograde_image: lab\n  autograde_timeout: 600\n",
            "late_penalty:\n  kind: percent\n  value: 10.0\n",
            // 21 days, and three more.
            "  start_at: '2026-03-10 00:00:00 +0100'\n  due_at: '2026-03-31 23:59:00 +0200'\n  end_at: '2026-04-03 23:59:00 +0200'\n",
        ] {
            assert!(text.contains(lines), "{lines}\n{text}");
        }
    }

    #[test]
    fn the_module_has_the_name_of_the_assessment_and_its_full_marks() {
        for (name, module) in [("lab_3a", "module Lab3a\n"), ("lab2", "module Lab2\n")] {
            let text = config(name, 34.5);
            assert!(
                text.contains(module) && text.contains("  def max_score\n    34.5\n"),
                "{text}"
            );
        }
    }

    #[test]
    fn the_settings_have_the_tests_and_points_of_the_part() {
        for (words, title, problem) in [
            (
                "--part 2 --extra 1.5",
                "Lab 2: Raft",
                "x12 vote in a known term\"\n  description: ''\n  max_score: 1.5",
            ),
            (
                "--part 2A --points 7,2.5",
                "Lab 2A: elections",
                "01 initial election\"\n  description: ''\n  max_score: 7.0",
            ),
        ] {
            let (text, options) = (settings(words), options(words));
            for line in [
                format!("  display_name: '{title}'\n"),
                format!("- name: \"{problem}\n"),
            ] {
                assert!(text.contains(&line), "{line}\n{text}");
            }
            assert_eq!(
                text.matches("- name: \"").count(),
                options.grading.tests().unwrap().len()
            );
        }
    }
}
