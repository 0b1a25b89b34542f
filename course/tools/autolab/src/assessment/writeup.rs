//! Renders the assignment as the HTML page that Autolab shows to students. Autolab would serve a
//! Markdown file only as a download.

use crate::options::Options;
use anyhow::{Context, Result, bail};
use grade::lab::LabPart;
use pulldown_cmark::{Event, HeadingLevel, Parser, Tag, TagEnd, html};
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// The HTML that precedes the assignment's text: the doctype, the character set and the style
/// sheet.
const HTML_HEAD: &str = "<!doctype html>
<html lang=en>
<meta charset=utf-8>
<style>
  :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
  body { max-width: 50rem; margin: 2rem auto; padding: 0 1rem; }
  pre { overflow-x: auto; }
  th, td { padding: .2rem 1rem .2rem 0; text-align: left; vertical-align: top; }
</style>
";

/// The heading of the assignment's section that lists the points for each test.
const POINTS_HEADING: &str = "\n## Points\n";

/// Returns the assignment page, with the points that the instructor has configured.
///
/// The assignment links to the submission instructions, but Autolab can show only one page. The
/// instructions are therefore appended to the page as its last section. Those for the minimal
/// handout are its README.
pub fn render_page(options: &Options) -> Result<String> {
    let assignment = read_page(options, &format!("docs/{}.md", options.lab_name()))?;
    let assignment = replace_points_section(&assignment, options)?;
    let (title, body) = assignment.split_once('\n').unwrap_or_default();
    let assignment = format!("{title}\n\n{}\n{body}", describe_first_steps(options));
    let (folder, file) = match options.grading.is_minimal() {
        true => ("", "README.md"),
        false => ("docs/", "submitting.md"),
    };
    let submitting = read_page(options, &format!("{folder}{file}"))?;
    let mut page = HTML_HEAD.to_string();
    html::push_html(
        &mut page,
        parse_without_relative_links(&assignment, "docs/"),
    );
    html::push_html(
        &mut page,
        parse_without_relative_links(&submitting, folder).map(demote_heading),
    );
    Ok(page)
}

/// Returns a Markdown list that says how to get the handout, what is graded, and what to upload.
fn describe_first_steps(options: &Options) -> String {
    let handout = match options.handout.as_ref().and_then(|path| path.file_name()) {
        Some(name) => format!(
            "Choose *Download handout* in Autolab, unpack `{}`",
            name.display()
        ),
        None => "Get the handout from your course staff, unpack it".to_string(),
    };
    let part = options.grading.part;
    let graded = match part {
        LabPart::Lab2 => "parts 2A, 2B and 2C".to_string(),
        LabPart::Lab3 => "parts 3A and 3B".to_string(),
        _ => format!("only part {part}"),
    };
    let test_command = match options.grading.is_minimal() {
        true if part == LabPart::Lab3 => "make lab3a lab3b".to_string(),
        true => format!("make lab{part}").to_lowercase(),
        false => format!("make next LAB={part}"),
    };
    format!(
        "1. {handout}, and follow its `README.md`.\n\
         2. This assessment grades **{graded}**. Test your code with `{test_command}`.\n\
         3. Run `make handin LAB={part}`, and upload `{}`.\n",
        part.submission_file_name()
    )
}

/// Reads a page from the workspace, or from the minimal handout, whose pages are shorter.
fn read_page(options: &Options, page: &str) -> Result<String> {
    let Some(handout) = options
        .handout
        .as_ref()
        .filter(|_| options.grading.is_minimal())
    else {
        let path = options.grading.workspace.join(page);
        return fs::read_to_string(&path)
            .with_context(|| format!("cannot read {}", path.display()));
    };
    for entry in tar::Archive::new(File::open(handout)?).entries()? {
        let entry = entry?;
        // The first part of each path is the handout's folder.
        if entry.path()?.iter().skip(1).eq(Path::new(page)) {
            return Ok(io::read_to_string(entry)?);
        }
    }
    bail!("{} has no {page}", handout.display())
}

/// Returns a sentence that states the points for full marks, and any extra credit.
pub fn describe_full_marks(grading: &grade::Options) -> Result<String> {
    let full_marks = grading.max_regular_points()?;
    let total: f64 = grading
        .selected_tests()?
        .iter()
        .map(|(_, points)| points)
        .sum();
    let extra_credit = total - full_marks;
    if extra_credit > 0.0 {
        Ok(format!(
            "This lab is worth {full_marks} points, plus {extra_credit} of extra credit."
        ))
    } else {
        Ok(format!("This lab is worth {full_marks} points."))
    }
}

/// Replaces the assignment's "Points" section with the configured points and late policy.
fn replace_points_section(markdown: &str, options: &Options) -> Result<String> {
    let (before, rest) = markdown
        .split_once(POINTS_HEADING)
        .context("the assignment has no \"Points\" section")?;
    let later_sections = rest.find("\n## ").map_or("", |start| &rest[start..]);
    let summary = describe_full_marks(&options.grading)?;
    let mut table = "| Test | Points |\n| --- | --- |\n".to_string();
    for (test, points) in options.grading.selected_tests()? {
        let points = if options.grading.is_gate(test) {
            "none, but you score 0 if this test fails".to_string()
        } else {
            points.to_string()
        };
        table += &format!("| {} | {points} |\n", test.problem);
    }
    let late_policy = preflight::describe_late_policy(options.late_percent(), options.late_days());
    Ok(format!(
        "{before}{POINTS_HEADING}\nEach test earns either all of its points or none. {summary}\n\n\
         {late_policy}\n\n{table}{later_sections}"
    ))
}

/// Parses a page in the handout's `folder`. Autolab does not have the handout's files, so a link to
/// one becomes plain text, followed by the file's path.
fn parse_without_relative_links<'a>(
    markdown: &'a str,
    folder: &str,
) -> impl Iterator<Item = Event<'a>> + use<'a> {
    let mut events = Vec::new();
    let mut linked_file = None;
    for event in Parser::new_ext(markdown, pulldown_cmark::Options::ENABLE_TABLES) {
        match &event {
            Event::Start(Tag::Link { dest_url, .. }) if !dest_url.starts_with("http") => {
                linked_file = dest_url.split('#').next().map(String::from);
            }
            Event::End(TagEnd::Link) if linked_file.is_some() => {
                if let Some(file) = linked_file.take().filter(|file| !file.is_empty()) {
                    let path = format!("{folder}{file}").replace("docs/../", "");
                    events.push(Event::Text(format!(" ({path})").into()));
                }
            }
            _ => events.push(event),
        }
    }
    events.into_iter()
}

/// Moves a heading down one level, so that a whole page can become a section of another page. Other
/// events are returned unchanged.
fn demote_heading(mut event: Event<'_>) -> Event<'_> {
    if let Event::Start(Tag::Heading { level, .. }) | Event::End(TagEnd::Heading(level)) =
        &mut event
    {
        *level = HeadingLevel::try_from(*level as usize + 1).unwrap_or(HeadingLevel::H6);
    }
    event
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;

    #[test]
    fn the_assignment_mentions_only_the_configured_points() {
        for (args, expected) in [
            (
                "--points 1,1,1,1,1,1,1,1,1,0.5,0,0,0,0,0",
                "This lab is worth 9 points, plus 0.5 of extra credit.",
            ),
            (
                "--part 3B --extra gate",
                "| x4 crash after any save | none, but you score 0 if this test fails |",
            ),
            (
                "--part 2A --points 7,2.5",
                "| 02 election after network failure | 2.5 |",
            ),
            (
                "--late-percent 25 --late-days 2",
                "loses 25% for each day or part of a day, and is not accepted after 2 days.",
            ),
        ] {
            let options = parse_test_command_line(args);
            let original = read_page(&options, &format!("docs/{}.md", options.lab_name())).unwrap();
            let assignment = replace_points_section(&original, &options).unwrap();
            assert!(assignment.contains(expected), "{assignment}");
            assert!(!assignment.contains("Unless your course"), "{assignment}");
            assert_eq!(assignment.matches("**Late work**").count(), 1);

            // A number of points anywhere else could contradict the configured ones.
            let (before, rest) = assignment.split_once(POINTS_HEADING).unwrap();
            let after = rest.split_once("\n## ").map_or("", |(_, after)| after);
            for text in [before, after] {
                let ends_with_digit =
                    |piece: &&str| piece.trim_end().ends_with(|c: char| c.is_ascii_digit());
                let mention = text.split("points").find(ends_with_digit);
                assert_eq!(
                    mention, None,
                    "points are mentioned outside the Points section"
                );
            }
        }
    }

    #[test]
    fn the_page_begins_with_the_handout_the_part_and_the_archive() {
        let page = render_page(&parse_test_command_line("--part 2B --handout a/lab2.tar")).unwrap();
        let (start, _) = page.split_once("<p>").unwrap();
        for text in [">lab2.tar<", "only part 2B", "lab2b-handin.tar"] {
            assert!(start.contains(text), "{start}");
        }
    }

    #[test]
    fn both_assignments_end_with_the_submission_instructions() {
        for args in ["--part 2", "--part 3A"] {
            let page = render_page(&parse_test_command_line(args)).unwrap();
            let (_, after_points) = page.split_once("<h2>Points</h2>").unwrap();
            assert!(
                after_points.contains("<h2>Submitting</h2>"),
                "{after_points}"
            );
            assert!(
                after_points.contains("<h3>Rules for submissions</h3>"),
                "{after_points}"
            );
        }
    }

    #[test]
    fn tables_and_absolute_links_are_rendered_but_relative_links_name_their_file() {
        let markdown = "# A\n\n| b |\n| --- |\n| [c](lab2.md#x), [f](#y), [g](../README.md), \
                        [d](https://e.org) |\n";
        let mut page = String::new();
        html::push_html(&mut page, parse_without_relative_links(markdown, "docs/"));
        assert!(
            page.contains(
                "<td>c (docs/lab2.md), f, g (README.md), <a href=\"https://e.org\">d</a></td>"
            ),
            "{page}"
        );
    }
}
