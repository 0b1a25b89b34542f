//! Lists the facts about a public interface on which a program can rely.

use super::docs::{Docs, Item, elements};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, HashMap};

/// Maps a subject, such as "raft::Raft::start", to a description of it.
pub type Facts = BTreeMap<String, Value>;

/// The name under which each public item appears in signatures.
type Names = HashMap<*const Value, String>;

/// The traits that the compiler implements by itself, and that stable Rust can name.
const AUTO_TRAITS: [&str; 5] = ["Send", "Sync", "Unpin", "UnwindSafe", "RefUnwindSafe"];

/// Returns the facts of both versions. A type gets the same name in both if it is still available
/// under a released path, so moving or renaming it changes no signature.
pub fn collect_facts(released: &Docs, current: &Docs) -> (Facts, Facts) {
    let current_exports = current.exports();
    let mut released_names = Names::new();
    let mut current_names = Names::new();
    for (key, item) in released.exports() {
        let name = released_names
            .entry(item.identity())
            .or_insert(key.0.clone());
        if let Some(item) = current_exports.get(&key) {
            current_names.entry(item.identity()).or_insert(name.clone());
        }
    }
    (
        Collector::collect(released, released_names),
        Collector::collect(current, current_names),
    )
}

struct Collector<'a> {
    docs: &'a Docs,
    names: Names,
    facts: Facts,
}

impl<'a> Collector<'a> {
    fn collect(docs: &'a Docs, names: Names) -> Facts {
        let mut collector = Collector {
            docs,
            names,
            facts: Facts::new(),
        };
        for ((path, _), item) in docs.exports() {
            collector.add_item(&path, item);
        }
        collector.facts
    }

    fn add_item(&mut self, path: &str, item: Item<'a>) {
        let (kind, details) = item.kind();
        let description = match kind {
            "function" => {
                let header = &details["header"];
                if header["is_const"] == true {
                    self.add(format!("{path} (usable in constants)"), json!(true));
                }
                let inputs = elements(&details["sig"]["inputs"]);
                // The names of the arguments do not matter to a caller.
                let types: Vec<&Value> = inputs.map(|input| &input[1]).collect();
                let output = &details["sig"]["output"];
                let qualifiers = [&header["is_unsafe"], &header["is_async"]];
                json!([types, output, details["generics"], qualifiers])
            }
            "struct" | "variant" => {
                self.add_fields(path, item);
                details["generics"].clone()
            }
            "enum" => {
                self.add_variants(path, item);
                details["generics"].clone()
            }
            "trait" => {
                self.add_trait_items(path, item);
                json!([details["generics"], details["bounds"], details["is_unsafe"]])
            }
            "struct_field" => details.clone(),
            "constant" | "static" | "assoc_const" | "assoc_type" | "type_alias" => {
                details["type"].clone()
            }
            _ => Value::Null,
        };
        self.add_impls(path, item);
        let description = self.normalize(item, &description);
        self.add(format!("{path} ({})", kind.replace('_', " ")), description);
    }

    fn add(&mut self, subject: String, description: Value) {
        self.facts.insert(subject, description);
    }

    /// Adds a fact for each member, and returns their names.
    fn add_members(&mut self, path: &str, owner: Item<'a>, ids: &'a Value) -> Vec<&'a str> {
        let mut names = Vec::new();
        for member in owner.children(ids) {
            self.add_item(&format!("{path}::{}", member.name()), member);
            names.push(member.name());
        }
        names.sort();
        names
    }

    /// If all fields are public, a program can write a literal or a pattern that lists them all.
    fn add_fields(&mut self, path: &str, item: Item<'a>) {
        let shape = &item.kind().1["kind"];
        let named = shape.get("plain").or(shape.get("struct"));
        let (ids, has_private_fields) = match named {
            Some(named) => (&named["fields"], named["has_stripped_fields"] == true),
            None => (
                &shape["tuple"],
                elements(&shape["tuple"]).any(Value::is_null),
            ),
        };
        let names = self.add_members(path, item, ids);
        if !has_private_fields && !is_non_exhaustive(item) {
            let subject = format!("{path} (complete list of fields)");
            self.add(subject, json!([named.is_some(), names]));
        }
    }

    fn add_variants(&mut self, path: &str, item: Item<'a>) {
        let names = self.add_members(path, item, &item.kind().1["variants"]);
        if !is_non_exhaustive(item) {
            self.add(format!("{path} (complete list of variants)"), json!(names));
        }
    }

    fn add_trait_items(&mut self, path: &str, item: Item<'a>) {
        let ids = &item.kind().1["items"];
        self.add_members(path, item, ids);
        let mut required = Vec::new();
        for member in item.children(ids) {
            let has_default = match member.kind() {
                ("function", details) => details["has_body"] == true,
                ("assoc_const", details) => !details["value"].is_null(),
                (_, details) => !details["type"].is_null(),
            };
            if !has_default {
                required.push(member.name());
            }
        }
        required.sort();
        self.add(format!("{path} (required items)"), json!(required));
    }

    fn add_impls(&mut self, path: &str, item: Item<'a>) {
        for block in item.children(&item.kind().1["impls"]) {
            let details = block.kind().1;
            if details["trait"].is_null() {
                self.add_members(path, block, &details["items"]);
                continue;
            }
            let implemented = self.normalize(block, &details["trait"]);
            let name = implemented["name"].as_str().unwrap_or_default();
            let is_internal = details["is_synthetic"] == true && !AUTO_TRAITS.contains(&name);
            if is_internal || details["is_negative"] == true || !details["blanket_impl"].is_null() {
                continue;
            }
            let arguments = match &implemented["args"] {
                Value::Null => String::new(),
                arguments => format!(" with {arguments}"),
            };
            let subject = format!("{path} (implements {name}{arguments})");
            self.add(subject, json!(true));
        }
    }

    /// Replaces each reference to an item, which has an arbitrary ID and spelling, with its name.
    fn normalize(&self, origin: Item<'a>, value: &Value) -> Value {
        match value {
            Value::Array(values) => values.iter().map(|v| self.normalize(origin, v)).collect(),
            Value::Object(fields) if fields.contains_key("id") => json!({
                "name": self.name_of(origin, &fields["id"], &value["path"]),
                "args": self.normalize(origin, &value["args"]),
            }),
            Value::Object(fields) => {
                let mut normalized = Map::new();
                for (key, field) in fields {
                    // The name of an `impl Trait` argument repeats the spelling of its bounds.
                    let is_spelling =
                        key == "name" && value["kind"]["type"]["is_synthetic"] == true;
                    if !is_spelling {
                        normalized.insert(key.clone(), self.normalize(origin, field));
                    }
                }
                Value::Object(normalized)
            }
            _ => value.clone(),
        }
    }

    /// Returns an item's released path. An item without one is known by its last path segment.
    fn name_of(&self, origin: Item<'a>, id: &Value, spelling: &Value) -> String {
        let item = self.docs.resolve(origin, id);
        if let Some(name) = item.and_then(|item| self.names.get(&item.identity())) {
            return name.clone();
        }
        let last_segment = elements(origin.definition_path(id)).last();
        let name = last_segment
            .unwrap_or(spelling)
            .as_str()
            .unwrap_or_default();
        name.rsplit("::").next().unwrap_or_default().to_string()
    }
}

fn is_non_exhaustive(item: Item<'_>) -> bool {
    item.json["attrs"].to_string().contains("non_exhaustive")
}
