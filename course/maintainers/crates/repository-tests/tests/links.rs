//! Checks that every link in the documentation points to an existing file and heading.

use pulldown_cmark::{Event, Options, Parser, Tag};
use repository_tests::{assert_no_problems, read_file, repository_root, tracked_files};
use std::path::{Path, PathBuf};

/// Returns the targets of a page's relative links and images.
fn relative_links(markdown: &str) -> Vec<String> {
    let mut links = Vec::new();
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event {
            links.push(dest_url.to_string());
        }
    }
    links.retain(|target| !target.contains("://") && !target.starts_with("mailto:"));
    links
}

/// Returns the anchor that GitHub and mdBook generate for a heading line.
fn heading_anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim();
    text.to_lowercase()
        .replace(' ', "-")
        .chars()
        .filter(|c| c.is_alphanumeric() || "-_".contains(*c))
        .collect()
}

/// Checks one link in `page`, and returns the reason if it is broken.
fn check_link(page: &str, link: &str) -> Result<(), &'static str> {
    let root = repository_root();
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() {
        PathBuf::from(page)
    } else {
        Path::new(page).with_file_name(file)
    };
    let Ok(target) = root.join(target).canonicalize() else {
        return Err("the file does not exist");
    };
    if target.starts_with(root.join("course")) && !page.starts_with("course/") {
        return Err("the handout does not include course/");
    }
    if page.starts_with("docs/") && !target.starts_with(root.join("docs")) {
        return Err("the book includes only docs/");
    }
    if !anchor.is_empty() {
        let text = read_file(&target);
        let mut headings = text.lines().filter(|line| line.starts_with('#'));
        if !headings.any(|heading| heading_anchor(heading) == anchor) {
            return Err("the page has no such heading");
        }
    }
    Ok(())
}

#[test]
fn every_link_points_to_an_existing_file_and_heading() {
    let mut link_count = 0;
    let mut problems = Vec::new();
    // The check manual/minimal follows the links of those pages in their handout.
    for page in tracked_files(&["*.md", ":!course/minimal"]) {
        for link in relative_links(&read_file(&page)) {
            link_count += 1;
            if let Err(reason) = check_link(&page, &link) {
                problems.push(format!("{page}: ({link}): {reason}"));
            }
        }
    }
    assert_no_problems("broken links", &problems);
    assert!(link_count > 10, "found only {link_count} links");
}

#[test]
fn the_book_includes_every_page_of_the_manual() {
    let chapters = relative_links(&read_file("docs/SUMMARY.md"));
    let mut missing = tracked_files(&["docs/*.md"]);
    missing.retain(|page| {
        let name = page.trim_start_matches("docs/").to_string();
        name != "SUMMARY.md" && !chapters.contains(&name)
    });
    assert_no_problems("add these pages to docs/SUMMARY.md", &missing);
}

/// Every page of the manual that a message or a comment mentions by its path exists. The test of
/// Markdown links does not cover these mentions.
#[test]
fn pages_that_source_files_mention_exist() {
    let mut problems = Vec::new();
    for file in tracked_files(&["*.rs", "*.js", "*.sh", "*.mk", "*Makefile", "*.toml"]) {
        let text = read_file(&file);
        for word in text.split(|c: char| !c.is_alphanumeric() && !"/._-".contains(c)) {
            let path = word.trim_end_matches('.');
            let is_in_manual = path.starts_with("docs/") || path.starts_with("course/docs/");
            if is_in_manual && path.ends_with(".md") && !repository_root().join(path).exists() {
                problems.push(format!("{file}: {path}"));
            }
        }
    }
    assert_no_problems("these pages do not exist", &problems);
}
