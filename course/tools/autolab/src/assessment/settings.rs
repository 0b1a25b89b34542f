//! Generates the two files that configure an assessment in Autolab, such as `lab3.yml` and
//! `lab3.rb`.
//!
//! The YAML is written without a library, because `serde_yaml` is unmaintained and no value needs
//! escaping. The only values that vary are validated names, our own strings, numbers and dates.

use crate::options::Options;
use crate::writeup;
use anyhow::{Context, Result};
use grade::lab::LabPart;
use jiff::civil::time;
use jiff::{ToSpan, ZonedDateTime};

/// Autolab shows an assessment to students from its start date on, and rejects one that is due
/// before it starts. So all dates are this far in the future, until the instructor sets them.
pub const YEARS_UNTIL_START: i32 = 10;

/// The number of days from an assessment's start to its due date.
const DAYS_UNTIL_DUE: i32 = 21;

/// Returns the YAML settings for an Autolab assessment. `handout` is the name of the file that
/// students download, if there is one.
///
/// Submissions are due at 23:59:59 in the time zone of `now`, and there are no grace days.
pub fn render_yaml(
    options: &Options,
    now: &ZonedDateTime,
    handout: Option<&str>,
) -> Result<String> {
    let name = options.assessment_name();
    let title = assessment_title(options.grading.part);
    let description = writeup::describe_full_marks(&options.grading)?;
    let submission = options.grading.part.submission_file_name();
    let handout = handout.unwrap_or("''");
    let writeup = options.writeup_file_name();
    let problems = render_problem_list(options)?;
    let timeout = options.job_timeout_secs();
    let late_percent = options.late_percent();

    let start = now
        .checked_add(YEARS_UNTIL_START.years())
        .and_then(|day| day.start_of_day())
        .context("cannot compute the start date")?;
    let due = start
        .checked_add(DAYS_UNTIL_DUE.days())
        .and_then(|day| day.with().time(time(23, 59, 59, 0)).build())
        .context("cannot compute the due date")?;
    let end = due
        .checked_add(i64::from(options.late_days()).days())
        .context("cannot compute the end date")?;
    let start = format_date(&start);
    let due = format_date(&due);
    let end = format_date(&end);

    Ok(format!(
        "---
general:
  name: {name}
  display_name: '{title}'
  description: '{description}'
  handin_filename: {submission}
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

/// Returns the assessment's title in Autolab.
fn assessment_title(part: LabPart) -> &'static str {
    match part {
        LabPart::Lab2A => "Lab 2A: elections",
        LabPart::Lab2B => "Lab 2B: the log",
        LabPart::Lab2C => "Lab 2C: persistence",
        LabPart::Lab2 => "Lab 2: Raft",
        LabPart::Lab2D => "Lab 2D: snapshots",
        LabPart::Lab3B => "Lab 3B: log compaction",
        _ => "Lab 3: a fault-tolerant key/value service",
    }
}

/// Returns the YAML list of Autolab "problems", with one for each test that can earn points.
///
/// Autolab's maximum score is the sum of the problems' maximums, including those of any problems
/// that the instructor adds. A problem for extra credit therefore has a maximum of 0.
fn render_problem_list(options: &Options) -> Result<String> {
    let grading = &options.grading;
    let mut problems = String::new();
    for (test, points) in grading.selected_tests()? {
        if grading.is_gate(test) {
            continue;
        }
        let (description, max_score) = if grading.counts_toward_full_marks(test) {
            (String::new(), points)
        } else {
            (format!("Extra credit of {points} points"), 0.0)
        };
        problems += &format!(
            "- name: {:?}\n  description: '{description}'\n  max_score: {max_score:?}\n  \
             optional: false\n",
            test.problem
        );
    }
    Ok(problems)
}

/// Formats a time as in "2026-03-01 23:59:00 +0100". The explicit UTC offset makes the result
/// independent of the Autolab server's time zone.
fn format_date(time: &ZonedDateTime) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S %z").to_string()
}

/// Returns the assessment's Ruby module, which overrides nothing.
pub fn render_ruby_module(name: &str) -> String {
    // Rails derives the module's name from the assessment's name, so `lab_3a` becomes `Lab3a`.
    let mut module = String::new();
    for word in name.split('_') {
        let (first, rest) = word.split_at_checked(1).unwrap_or_default();
        module += &first.to_ascii_uppercase();
        module += rest;
    }
    format!(
        "require \"AssessmentBase.rb\"

module {module}
  include AssessmentBase

  def assessmentInitialize(course)
    super(\"{name}\", course)
    @problems = []
  end
end
"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;
    use jiff::civil::date;
    use jiff::tz::TimeZone;

    /// Renders the settings for a start date that is shortly before daylight saving time begins, so
    /// that the due date has a different UTC offset.
    fn render_sample_yaml(options: &Options) -> String {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = date(2026, 3, 10)
            .at(12, 30, 0, 0)
            .to_zoned_datetime(zone)
            .unwrap();
        render_yaml(options, &now, Some("lab.tar")).unwrap()
    }

    #[test]
    fn the_yaml_has_the_late_policy_and_distant_dates_in_the_course_time_zone() {
        let args = "--name lab --timeout 600 --late-days 3";
        let yaml = render_sample_yaml(&parse_test_command_line(args));
        let percent = lab::LATE_PENALTY_PERCENT_PER_DAY;
        for expected in [
            "  handin_filename: lab3-handin.tar\n",
            "  handout: lab.tar\n  writeup: lab3.html\n",
            "  autograde_image: lab\n  autograde_timeout: 600\n",
            &format!("late_penalty:\n  kind: percent\n  value: {percent:?}\n"),
            // The lab is due after 21 days, and late submissions are accepted for 3 more.
            "  start_at: '2036-03-10 00:00:00 +0100'\n",
            "  due_at: '2036-03-31 23:59:59 +0200'\n",
            "  end_at: '2036-04-03 23:59:59 +0200'\n",
        ] {
            assert!(yaml.contains(expected), "{expected}\n{yaml}");
        }
    }

    #[test]
    fn the_ruby_module_is_named_after_the_assessment() {
        for (name, declaration) in [("lab_3a", "module Lab3a\n"), ("lab2", "module Lab2\n")] {
            let ruby = render_ruby_module(name);
            assert!(ruby.contains(declaration), "{ruby}");
        }
    }

    #[test]
    fn the_maximum_score_is_the_sum_of_the_problems() {
        let yaml = render_sample_yaml(&parse_test_command_line("--extra 2"));
        let parse = |line: &str| line.strip_prefix("  max_score: ")?.parse::<f64>().ok();
        assert_eq!(yaml.lines().filter_map(parse).sum::<f64>(), 45.0);
        assert!(!render_ruby_module("lab3").contains("max_score"));
    }

    #[test]
    fn the_instructor_can_change_the_late_policy() {
        let yaml = render_sample_yaml(&parse_test_command_line("--late-percent 25 --late-days 1"));
        for expected in ["  value: 25.0\n", "  end_at: '2036-04-01 23:59:59 +0200'\n"] {
            assert!(yaml.contains(expected), "{expected}\n{yaml}");
        }
    }

    #[test]
    fn the_yaml_lists_the_tests_and_points_of_the_graded_part() {
        for (args, title, problem) in [
            (
                "--part 2 --extra 1.5",
                "Lab 2: Raft",
                "x12 vote in a known term\"\n  description: 'Extra credit of 1.5 points'",
            ),
            (
                "--part 2A --points 7,2.5",
                "Lab 2A: elections",
                "01 initial election\"\n  description: ''\n  max_score: 7.0",
            ),
        ] {
            let options = parse_test_command_line(args);
            let yaml = render_sample_yaml(&options);
            for expected in [
                format!("  display_name: '{title}'\n"),
                format!("- name: \"{problem}\n"),
            ] {
                assert!(yaml.contains(&expected), "{expected}\n{yaml}");
            }
            let test_count = options.grading.selected_tests().unwrap().len();
            assert_eq!(yaml.matches("- name: \"").count(), test_count);
        }
    }
}
