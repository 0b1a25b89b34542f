//! Checks that neither the modules of a crate nor the folders of `tools` have import cycles.
//!
//! The crate root is exempt, because it declares every module and they use its re-exports.

use repository_tests::{assert_no_problems, read_file, tracked_files};
use std::collections::{BTreeMap, BTreeSet};

/// The segments of a path from the crate root, such as `["child", "watchdog"]`.
type ModulePath = Vec<String>;

/// The source code of each module in one crate.
type ModuleSources = BTreeMap<ModulePath, String>;

/// The modules that each module imports.
type ImportGraph = BTreeMap<ModulePath, BTreeSet<ModulePath>>;

/// Expands a use tree such as `a::{b, c::{d, e}}` into `a::b`, `a::c::d` and `a::c::e`.
fn expand_use_tree(tree: &str) -> Vec<String> {
    let Some((prefix, rest)) = tree.split_once('{') else {
        return vec![tree.to_string()];
    };
    let (inner, _) = rest.rsplit_once('}').expect("the braces are balanced");
    let mut depth = 0;
    let branches = inner.split(|c| {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        c == ',' && depth == 0
    });
    branches
        .flat_map(expand_use_tree)
        .map(|path| format!("{prefix}{path}"))
        .collect()
}

/// Returns a file's code on one line, without comments and without its inline test module.
fn strip_comments_and_tests(source: &str) -> String {
    let before_tests = source.split("#[cfg(test)]\nmod tests {").next();
    let lines: Vec<&str> = before_tests
        .unwrap_or_default()
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .collect();
    lines.join(" ")
}

/// Returns every `crate::` and `super::` path in a module, rewritten to start at the crate root.
fn referenced_paths(module: &ModulePath, source: &str) -> Vec<ModulePath> {
    let code = strip_comments_and_tests(source);
    let parent_depth = module.len().saturating_sub(1);
    let mut paths = Vec::new();
    for (keyword, start_depth) in [("crate::", 0), ("super::", parent_depth)] {
        for (position, _) in code.match_indices(keyword) {
            let before = &code[..position];
            if before.ends_with("super::") {
                continue;
            }
            let mut depth = start_depth;
            let mut rest = &code[position + keyword.len()..];
            while let Some(after_super) = rest.strip_prefix("super::") {
                depth = depth.saturating_sub(1);
                rest = after_super;
            }
            let end = if before.trim_end().ends_with("use") {
                rest.find(';')
            } else {
                rest.find(|c: char| !c.is_alphanumeric() && !"_:".contains(c))
            };
            for relative in expand_use_tree(&rest[..end.unwrap_or(rest.len())]) {
                let mut path = module[..depth].to_vec();
                path.extend(relative.split("::").map(|name| name.trim().to_string()));
                paths.push(path);
            }
        }
    }
    paths
}

/// Reads the modules of every crate, keyed by the crate's folder.
fn read_crates() -> BTreeMap<String, ModuleSources> {
    let mut crates: BTreeMap<String, ModuleSources> = BTreeMap::new();
    let files = tracked_files(&[
        "*/src/*.rs",
        ":!course/right",
        ":!course/maintainers/checks",
    ]);
    for file in &files {
        let (mut folder, mut path) = file.split_once("/src/").expect("the pathspec has src");
        // A folder with its own main.rs is a crate too.
        if let Some((name, rest)) = path.split_once('/')
            && files.contains(&format!("{folder}/src/{name}/main.rs"))
        {
            folder = &file[..file.len() - rest.len()];
            path = rest;
        }
        let segments = path.trim_end_matches(".rs").split('/');
        let mut module: ModulePath = segments.map(str::to_string).collect();
        module.pop_if(|name| ["lib", "main", "mod"].contains(&name.as_str()));
        let modules = crates.entry(folder.to_string()).or_default();
        *modules.entry(module).or_default() += &read_file(file);
    }
    crates
}

fn build_import_graph(modules: &ModuleSources) -> ImportGraph {
    let mut graph = ImportGraph::new();
    for (module, source) in modules.iter().filter(|(module, _)| !module.is_empty()) {
        let imports = graph.entry(module.clone()).or_default();
        for mut path in referenced_paths(module, source) {
            // Shorten the path of an item to that of the module which defines it.
            while !path.is_empty() && !modules.contains_key(&path) {
                path.pop();
            }
            if !path.is_empty() && path != *module {
                imports.insert(path);
            }
        }
    }
    graph
}

fn is_in_cycle(graph: &ImportGraph, start: &ModulePath) -> bool {
    let mut reached = BTreeSet::new();
    let mut stack = vec![start];
    while let Some(module) = stack.pop() {
        for import in &graph[module] {
            if reached.insert(import) {
                stack.push(import);
            }
        }
    }
    reached.contains(start)
}

#[test]
fn modules_have_no_import_cycles() {
    let mut import_count = 0;
    let mut problems = Vec::new();
    for (folder, modules) in read_crates() {
        let graph = build_import_graph(&modules);
        import_count += graph.values().map(BTreeSet::len).sum::<usize>();
        for module in graph.keys().filter(|module| is_in_cycle(&graph, module)) {
            problems.push(format!("{folder}: {}", module.join("::")));
        }
    }
    assert_no_problems("these modules are part of an import cycle", &problems);
    assert!(import_count > 100, "found only {import_count} imports");
}

#[test]
fn folders_of_tools_have_no_import_cycles() {
    let mut manifests = Vec::new();
    let mut folders_by_package = BTreeMap::new();
    for file in tracked_files(&["tools/*/Cargo.toml"]) {
        let folder = vec![file.split('/').nth(1).expect("it is in tools").to_string()];
        let manifest = read_file(&file);
        let name = manifest.split('"').nth(1).expect("the name comes first");
        folders_by_package.insert(name.to_string(), folder.clone());
        manifests.push((folder, manifest));
    }
    let mut graph = ImportGraph::new();
    for (folder, manifest) in &manifests {
        let keys = manifest
            .lines()
            .flat_map(|line| line.split(['.', ' ']).next());
        let imports = keys.filter_map(|key| folders_by_package.get(key));
        let others = imports.filter(|import| *import != folder).cloned();
        graph.entry(folder.clone()).or_default().extend(others);
    }
    let in_cycles = graph.keys().filter(|folder| is_in_cycle(&graph, folder));
    let problems = Vec::from_iter(in_cycles.map(|folder| folder.concat()));
    assert_no_problems("these folders of tools import each other", &problems);
    assert!(graph.values().flatten().count() > 10, "{graph:?}");
}
