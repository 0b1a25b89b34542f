//! Navigates rustdoc's JSON output for a set of libraries that may re-export each other's items.

use serde_json::Value;
use std::collections::{BTreeMap, HashMap};

pub struct Docs {
    libraries: Vec<Value>,
    /// The library and the ID of each item, by the item's kind and the path of its definition.
    definitions: HashMap<String, (usize, String)>,
}

#[derive(Clone, Copy)]
pub struct Item<'a> {
    library: &'a Value,
    pub json: &'a Value,
}

/// Returns the elements of a JSON array. Any other value has none.
pub fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

impl<'a> Item<'a> {
    pub fn name(self) -> &'a str {
        self.json["name"].as_str().unwrap_or_default()
    }

    /// Returns the item's kind, such as "struct", and the details for that kind.
    pub fn kind(self) -> (&'a str, &'a Value) {
        let mut entries = self.json["inner"].as_object().into_iter().flatten();
        let (kind, details) = entries.next().expect("every item has a kind");
        (kind, details)
    }

    /// Returns the items of the same library that have these IDs, leaving out private ones.
    pub fn children(self, ids: &'a Value) -> impl Iterator<Item = Item<'a>> {
        elements(ids).filter_map(move |id| self.sibling(id))
    }

    fn sibling(self, id: &Value) -> Option<Item<'a>> {
        let json = self.library["index"].get(id.to_string())?;
        Some(Item { json, ..self })
    }

    /// Returns the path at which the item with this ID is defined, in any library.
    pub fn definition_path(self, id: &Value) -> &'a Value {
        &self.library["paths"][id.to_string()]["path"]
    }

    /// Returns a value that identifies this item among all libraries.
    pub fn identity(self) -> *const Value {
        self.json
    }
}

impl Docs {
    pub fn new(libraries: Vec<Value>) -> Docs {
        let mut definitions = HashMap::new();
        for (index, library) in libraries.iter().enumerate() {
            for (id, summary) in library["paths"].as_object().into_iter().flatten() {
                if summary["crate_id"] == 0 {
                    definitions.insert(definition_key(summary), (index, id.clone()));
                }
            }
        }
        Docs {
            libraries,
            definitions,
        }
    }

    pub fn library_count(&self) -> usize {
        self.libraries.len()
    }

    /// Finds the item that `origin` refers to by ID. Returns `None` for one of another project.
    pub fn resolve<'a>(&'a self, origin: Item<'a>, id: &Value) -> Option<Item<'a>> {
        let item = origin.sibling(id).or_else(|| {
            let summary = origin.library["paths"].get(id.to_string())?;
            let (index, id) = self.definitions.get(&definition_key(summary))?;
            let library = &self.libraries[*index];
            let json = library["index"].get(id)?;
            Some(Item { library, json })
        })?;
        Some(self.follow_alias(item))
    }

    /// Returns the type for which the item is only another name, or else the item itself.
    fn follow_alias<'a>(&'a self, item: Item<'a>) -> Item<'a> {
        let target = &item.json["inner"]["type_alias"]["type"]["resolved_path"];
        let mut arguments = elements(&target["args"]["angle_bracketed"]["args"]);
        let is_parameter = |argument: &Value| argument["type"]["generic"].is_string();
        if target.is_null() || !arguments.all(|a| is_parameter(a) || a["lifetime"].is_string()) {
            return item;
        }
        self.resolve(item, &target["id"]).unwrap_or(item)
    }

    /// Returns every public item, by its kind of name ("type" or "value") and its public path.
    pub fn exports(&self) -> BTreeMap<(String, &'static str), Item<'_>> {
        let mut exports = BTreeMap::new();
        for library in &self.libraries {
            let json = &library["index"][library["root"].to_string()];
            let root = Item { library, json };
            self.export(root.name().to_string(), root, &mut Vec::new(), &mut exports);
        }
        exports
    }

    /// `enclosing` holds the modules that are being listed, because re-exports can form a cycle.
    fn export<'a>(
        &'a self,
        path: String,
        item: Item<'a>,
        enclosing: &mut Vec<*const Value>,
        exports: &mut BTreeMap<(String, &'static str), Item<'a>>,
    ) {
        self.export_members(&path, item, enclosing, exports);
        let namespace = match item.kind().0 {
            "function" | "constant" | "static" => "value",
            "macro" => "macro",
            _ => "type",
        };
        exports.insert((path, namespace), item);
    }

    fn export_members<'a>(
        &'a self,
        path: &str,
        module: Item<'a>,
        enclosing: &mut Vec<*const Value>,
        exports: &mut BTreeMap<(String, &'static str), Item<'a>>,
    ) {
        if enclosing.contains(&module.identity()) {
            return;
        }
        enclosing.push(module.identity());
        for member in module.children(&module.json["inner"]["module"]["items"]) {
            let (kind, details) = member.kind();
            if kind != "use" {
                let member_path = format!("{path}::{}", member.name());
                self.export(member_path, self.follow_alias(member), enclosing, exports);
                continue;
            }
            // An item of another project is represented by the `use` that exports it.
            let target = self.resolve(member, &details["id"]).unwrap_or(member);
            if details["is_glob"] == true {
                self.export_members(path, target, enclosing, exports);
            } else {
                let name = details["name"].as_str().unwrap_or_default();
                self.export(format!("{path}::{name}"), target, enclosing, exports);
            }
        }
        enclosing.pop();
    }
}

fn definition_key(summary: &Value) -> String {
    format!("{} {}", summary["kind"], summary["path"])
}
