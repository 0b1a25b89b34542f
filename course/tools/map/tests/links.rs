//! Each link of the documentation leads to a file that exists, and to a heading that this file has. What students get
//! links to nothing that they do not get.

use std::fs;
use std::path::Path;
use std::process::Command;

/// The lines of a page that are not code, without what stands in backticks.
fn prose(text: &str) -> impl Iterator<Item = String> {
    let mut is_code = false;
    text.lines()
        .filter(move |line| {
            let is_fence = line.starts_with("```");
            is_code ^= is_fence;
            !is_code && !is_fence && !line.starts_with("    ")
        })
        .map(|line| line.split('`').step_by(2).collect())
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(text: &str) -> Vec<String> {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    let anchor = |line: &str| {
        let heading = line
            .trim_start_matches('#')
            .trim()
            .to_lowercase()
            .replace(' ', "-");
        heading
            .chars()
            .filter(|c| c.is_alphanumeric() || "-_".contains(*c))
            .collect()
    };
    headings.map(anchor).collect()
}

#[test]
fn every_link_leads_somewhere() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../..")
        .canonicalize()
        .expect("the workspace exists");
    let pages = Command::new("git")
        .args(["ls-files", "*.md"])
        .current_dir(&root)
        .output()
        .expect("git runs")
        .stdout;
    let (mut count, mut faults) = (0, Vec::new());
    for page in String::from_utf8(pages).expect("names are text").lines() {
        let text = fs::read_to_string(root.join(page)).unwrap_or_else(|e| panic!("{page}: {e}"));
        for line in prose(&text) {
            let links = line
                .split("](")
                .skip(1)
                .filter_map(|rest| rest.split_once(')'));
            for (link, _) in
                links.filter(|(link, _)| !link.contains("://") && !link.starts_with("mailto:"))
            {
                count += 1;
                let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
                let target = if file.is_empty() {
                    page.into()
                } else {
                    Path::new(page).with_file_name("").join(file)
                };
                let has = |page: &Path| {
                    anchors(&fs::read_to_string(page).unwrap_or_default())
                        .iter()
                        .any(|a| a == anchor)
                };
                let fault = match root.join(target).canonicalize() {
                    Err(_) => "there is no such file",
                    Ok(file)
                        if file.starts_with(root.join("course")) && !page.starts_with("course") =>
                    {
                        "students do not get course/"
                    }
                    Ok(file) if !anchor.is_empty() && !has(&file) => "the page has no such heading",
                    Ok(_) => continue,
                };
                faults.push(format!("{page}: ({link}): {fault}"));
            }
        }
    }
    assert!(
        faults.is_empty(),
        "links that lead nowhere:\n  {}",
        faults.join("\n  ")
    );
    assert!(count > 10, "only {count} links were found");
}
