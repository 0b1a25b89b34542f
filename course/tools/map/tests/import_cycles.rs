//! Modules of a crate do not import each other in circles. The root of a crate is left out: it names all modules, and they use its names.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The names between `crate` and a module: ["child", "watch"].
type Module = Vec<String>;

fn words(path: &str) -> Module {
    path.split("::")
        .map(|word| word.trim().to_string())
        .filter(|word| !word.is_empty())
        .collect()
}

/// The paths of a tree such as `a::{b, c::{d, e}}`.
fn paths(tree: &str) -> Vec<String> {
    let Some((before, rest)) = tree.split_once('{') else {
        return vec![tree.to_string()];
    };
    let (mut branches, mut depth) = (vec![String::new()], 0);
    for c in rest[..rest.rfind('}').expect("the brace is closed")].chars() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        match c {
            ',' if depth == 0 => branches.push(String::new()),
            _ => branches.last_mut().expect("there is one").push(c),
        }
    }
    branches
        .iter()
        .flat_map(|branch| paths(branch))
        .map(|path| format!("{before}{path}"))
        .collect()
}

/// What a module uses of its crate, as paths from the crate's root. Tests may use anything.
fn uses(module: &Module, text: &str) -> Vec<Module> {
    let code = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default();
    let code = code
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .collect::<Vec<_>>()
        .join(" ");
    let mut used = Vec::new();
    for (from, start) in [
        ("crate::", Some(0)),
        ("super::", module.len().checked_sub(1)),
    ] {
        for (i, _) in code.match_indices(from) {
            if code[..i].ends_with("super::") {
                continue;
            }
            let (mut start, mut rest) = (start.unwrap_or_default(), &code[i + from.len()..]);
            while let Some(further) = rest.strip_prefix("super::") {
                (start, rest) = (start.saturating_sub(1), further);
            }
            let is_use = code[..i].trim_end().ends_with("use");
            let is_end = |c: char| {
                if is_use {
                    c == ';'
                } else {
                    !c.is_alphanumeric() && !"_:".contains(c)
                }
            };
            let tree = &rest[..rest.find(is_end).unwrap_or(rest.len())];
            used.extend(
                paths(tree)
                    .iter()
                    .map(|path| [&module[..start], &words(path)].concat()),
            );
        }
    }
    used
}

#[test]
fn modules_do_not_import_each_other_in_circles() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let files = Command::new("git")
        .args(["ls-files", "*/src/*.rs"])
        .current_dir(&root)
        .output();
    let files = String::from_utf8(files.expect("git runs").stdout).expect("names are text");
    let mut crates: BTreeMap<&str, BTreeMap<Module, String>> = BTreeMap::new();
    for file in files
        .lines()
        .filter(|file| !file.contains("/right/") && !file.contains("/gallery/"))
    {
        let (name, path) = file.split_once("/src/").expect("the pattern has src");
        let mut module: Module = path
            .trim_end_matches(".rs")
            .split('/')
            .map(str::to_string)
            .collect();
        module.pop_if(|last| ["lib", "main", "mod"].contains(&last.as_str()));
        let text = fs::read_to_string(root.join(file)).unwrap_or_else(|e| panic!("{file}: {e}"));
        crates
            .entry(name)
            .or_default()
            .entry(module)
            .or_default()
            .push_str(&text);
    }
    let (mut circles, mut count) = (BTreeSet::new(), 0);
    for (name, modules) in &crates {
        let mut imports: BTreeMap<&Module, BTreeSet<&Module>> = BTreeMap::new();
        for (module, text) in modules.iter().filter(|(module, _)| !module.is_empty()) {
            let owner = |path: Module| {
                (1..=path.len())
                    .rev()
                    .find_map(|n| modules.get_key_value(&path[..n]))
                    .map(|(owner, _)| owner)
            };
            let used = uses(module, text)
                .into_iter()
                .filter_map(owner)
                .filter(|other| *other != module);
            imports.entry(module).or_default().extend(used);
        }
        count += imports.values().map(BTreeSet::len).sum::<usize>();
        for start in imports.keys() {
            let (mut reached, mut next) = (BTreeSet::new(), vec![*start]);
            while let Some(module) = next.pop() {
                next.extend(
                    imports[module]
                        .iter()
                        .filter(|other| reached.insert(**other)),
                );
            }
            if reached.contains(start) {
                circles.insert(format!("{name}: {}", start.join("::")));
            }
        }
    }
    assert!(
        circles.is_empty(),
        "these modules are in circles:\n  {}",
        Vec::from_iter(circles).join("\n  ")
    );
    assert!(count > 100, "only {count} imports were found");
}
