//! Compares the public interface of every library with that of a release.
//!
//! Like cargo-semver-checks, this reads rustdoc's JSON output. That tool takes longer to build than
//! CI can spare, and it ignores hidden items, which is what our aliases for released names are.
//!
//! The interface is turned into a list of facts, such as "this path is a function with this
//! signature" or "this enum has exactly these variants". Each fact of the release must still hold.
//! A signature must stay the same, so a compatible change, such as a more general argument type, is
//! reported too. Of a macro, only the name is compared.

mod docs;
mod facts;
#[cfg(test)]
mod tests;

use crate::context::Context;
use crate::release;
use crate::workspace::workspace_packages;
use anyhow::{Result, ensure};
use docs::Docs;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use xshell::cmd;

/// The JSON output is unstable. A wrapper enables it for rustdoc alone, because cargo would rebuild
/// some dependencies if it saw `RUSTC_BOOTSTRAP` too.
const RUSTDOC_WRAPPER: &str = "#!/bin/sh
RUSTC_BOOTSTRAP=1 exec rustdoc \"$@\" -Z unstable-options --output-format json \\
  --document-hidden-items --cap-lints allow
";

pub struct Comparison {
    pub library_count: usize,
    pub fact_count: usize,
    /// One line for each fact that no longer holds.
    pub breaks: Vec<String>,
}

pub fn compare_with_release(context: &Context<'_>, release: &str) -> Result<Comparison> {
    let shell = &context.shell;
    let folder = context.root.join("target/api");
    let wrapper = folder.join("rustdoc");
    shell.write_file(&wrapper, RUSTDOC_WRAPPER)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?;
    shell.set_var("RUSTDOC", &wrapper);

    let checkout = release::check_out(context, release)?;
    let released = document_libraries(context, &checkout)?;
    let current = document_libraries(context, context.root)?;
    Ok(compare(&released, &current))
}

fn document_libraries(context: &Context<'_>, workspace: &Path) -> Result<Docs> {
    let shell = &context.shell;
    let _in_workspace = shell.push_dir(workspace);
    let mut paths = Vec::new();
    for package in workspace_packages(context)? {
        for target in docs::elements(&package["targets"]) {
            if target["kind"][0] == "lib" {
                let name = target["name"].as_str().unwrap_or_default();
                paths.push(format!("target/doc/{}.json", name.replace('-', "_")));
            }
        }
    }
    ensure!(!paths.is_empty(), "the workspace has no libraries");

    // Cargo does not know about these files, so an old one must not be taken for a new one.
    for path in &paths {
        shell.remove_path(path)?;
    }
    context.run(cmd!(shell, "cargo doc --quiet --workspace --lib --no-deps"))?;
    let mut libraries = Vec::new();
    for path in &paths {
        libraries.push(serde_json::from_str(&shell.read_file(path)?)?);
    }
    Ok(Docs::new(libraries))
}

fn compare(released: &Docs, current: &Docs) -> Comparison {
    let (released_facts, current_facts) = facts::collect_facts(released, current);
    let mut breaks = Vec::new();
    for (subject, released_value) in &released_facts {
        match current_facts.get(subject) {
            None => breaks.push(format!("{subject}: removed")),
            Some(value) if value != released_value => {
                breaks.push(format!("{subject}: changed"));
            }
            Some(_) => {}
        }
    }
    Comparison {
        library_count: released.library_count(),
        fact_count: released_facts.len(),
        breaks,
    }
}
