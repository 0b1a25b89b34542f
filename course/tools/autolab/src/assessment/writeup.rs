//! The assignment as a page, which Autolab shows: it sends Markdown as a download.

use anyhow::{Context, Result};
use grade::Extra;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

const HEAD: &str = "<!doctype html>
<html lang=en>
<meta charset=utf-8>
<style>
  :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
  body { max-width: 50rem; margin: 2rem auto; padding: 0 1rem; }
  pre { overflow-x: auto; }
  th, td { padding: .2rem 1rem .2rem 0; text-align: left; vertical-align: top; }
</style>
";

/// The section of an assignment that says what its tests are worth.
const POINTS: &str = "\n## Points\n";

/// Says what full marks are.
pub fn full_marks(grading: &grade::Options) -> Result<String> {
    let full = grading.full_marks()?;
    let more = grading
        .tests()?
        .iter()
        .map(|(_, points)| points)
        .sum::<f64>()
        - full;
    let extra = if more > 0.0 {
        format!("; {more} more are extra credit")
    } else {
        String::new()
    };
    Ok(format!("{full} points are full marks{extra}."))
}

/// The assignment with the points that its tests have in this grading.
pub fn with_points(markdown: &str, grading: &grade::Options) -> Result<String> {
    let (before, rest) = markdown
        .split_once(POINTS)
        .context("the assignment has no section \"Points\"")?;
    let after = rest.find("\n## ").map_or("", |at| &rest[at..]);
    let tests = grading.tests()?;
    let rows = tests.iter().map(|(test, points)| {
        let points = if test.is_extra() && grading.extra == Some(Extra::Gate) {
            "none, but no test counts if this one fails".to_string()
        } else {
            points.to_string()
        };
        format!("| {} | {points} |\n", test.problem)
    });
    let rows: String = rows.collect();
    Ok(format!(
        "{before}{POINTS}\nA test gives all its points or none. {}\n\n\
         | test | points |\n| --- | --- |\n{rows}{after}",
        full_marks(grading)?
    ))
}

/// Links to other files of the workspace become plain text: Autolab does not have these files.
pub fn html(markdown: &str) -> String {
    let mut is_kept = true;
    let events = Parser::new_ext(markdown, Options::ENABLE_TABLES).filter(|event| match event {
        Event::Start(Tag::Link { dest_url, .. }) => {
            is_kept = dest_url.starts_with("http");
            is_kept
        }
        Event::End(TagEnd::Link) => is_kept,
        _ => true,
    });
    let mut page = HEAD.to_string();
    html::push_html(&mut page, events);
    page
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::options;

    #[test]
    fn the_assignments_say_in_one_section_what_tests_are_worth_and_the_page_has_the_real_points() {
        let [lab2, lab3] = [
            include_str!("../../../../../docs/lab2.md"),
            include_str!("../../../../../docs/lab3.md"),
        ];
        for (page, words, says) in [
            (
                lab3,
                "--points 1,1,1,1,1,1,1,1,1,0.5,0,0,0,0,0",
                "9 points are full marks; 0.5 more are extra credit.",
            ),
            (
                lab3,
                "--part 3B --extra gate",
                "| x4 crash after any save | none, but no test counts if this one fails |",
            ),
            (
                lab2,
                "--part 2A --points 7,2.5",
                "| 02 election after network failure | 2.5 |",
            ),
        ] {
            let page = with_points(page, &options(words).grading).unwrap();
            assert!(
                page.contains(says) && !page.contains("Unless your course"),
                "{page}"
            );
            let (before, rest) = page.split_once(POINTS).unwrap();
            let after = rest.split_once("\n## ").map_or("", |(_, after)| after);
            for place in [before, after] {
                let number = place
                    .split("points")
                    .find(|text| text.trim_end().ends_with(|c: char| c.is_ascii_digit()));
                assert_eq!(number, None, "points stand outside of their section");
            }
        }
    }

    #[test]
    fn a_page_has_tables_and_links_that_lead_somewhere() {
        let page = html("# A\n\n| b |\n| --- |\n| [c](lab2.md), [d](https://e.org) |\n");
        assert!(
            page.contains("<td>c, <a href=\"https://e.org\">d</a></td>"),
            "{page}"
        );
    }
}
