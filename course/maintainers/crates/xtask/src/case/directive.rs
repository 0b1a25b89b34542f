//! The syntax that `.check` files and patch headers share: one `Keyword: value` on each line.

use anyhow::{Result, bail, ensure};

pub struct Directive<'a> {
    pub line_number: usize,
    pub keyword: &'a str,
    pub value: &'a str,
}

/// Parses lines, each of which must be blank, a `#` comment, or a directive with a known keyword.
pub fn parse_directives<'a>(
    lines: impl Iterator<Item = &'a str>,
    keywords: &[&str],
) -> Result<Vec<Directive<'a>>> {
    let mut directives = Vec::new();
    for (index, line) in lines.enumerate() {
        let line_number = index + 1;
        if line.trim().is_empty() || line.starts_with('#') {
            continue;
        }
        let Some((keyword, value)) = line.split_once(':') else {
            bail!(
                "line {line_number}: expected \"Keyword: value\", or a comment that starts with #"
            );
        };
        ensure!(
            keywords.contains(&keyword),
            "line {line_number}: \"{keyword}\" is not a directive of this file. Use one of: {}",
            keywords.join(", ")
        );
        let value = value.trim();
        ensure!(
            !value.is_empty(),
            "line {line_number}: {keyword} needs a value"
        );
        directives.push(Directive {
            line_number,
            keyword,
            value,
        });
    }
    Ok(directives)
}

/// Stores the value of a directive that may appear only once.
pub fn set_once<T>(slot: &mut Option<T>, value: T) -> Result<()> {
    ensure!(slot.is_none(), "this directive may appear only once");
    *slot = Some(value);
    Ok(())
}
