//! Gives the fields of a struct other names at run time.

use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, forward_to_deserialize_any};
use std::cell::RefCell;
use std::collections::BTreeSet;

type Name = &'static str;

thread_local! {
    /// The old and the new name of each renamed field. `Deserialize` can take no arguments.
    static RENAMES: RefCell<Vec<(Name, Name)>> = RefCell::default();
    /// serde needs lists of names that live forever, so each distinct one is leaked once.
    static LEAKED_LISTS: RefCell<BTreeSet<&'static [Name]>> = RefCell::default();
}

/// Sets the old and the new name of the fields that [`Renamed`] renames on this thread.
pub(super) fn rename_fields(renames: &[(Name, Name)]) {
    RENAMES.set(renames.to_vec());
}

/// A struct `T` whose own fields have the names that [`rename_fields`] gave them.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct Renamed<T>(pub(super) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Renamed<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Renamed<T>, D::Error> {
        T::deserialize(RenamingDeserializer(from)).map(Renamed)
    }
}

struct RenamingDeserializer<D>(D);

impl<'de, D: Deserializer<'de>> Deserializer<'de> for RenamingDeserializer<D> {
    type Error = D::Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: Name,
        fields: &'static [Name],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.0.deserialize_struct(name, new_names(fields), visitor)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, D::Error> {
        panic!("only a struct can be renamed")
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

fn new_names(fields: &[Name]) -> &'static [Name] {
    let new_name = |field: &Name| {
        let rename = RENAMES.with_borrow(|all| all.iter().copied().find(|(old, _)| old == field));
        rename.map_or(*field, |(_, new)| new)
    };
    let names: Vec<Name> = fields.iter().map(new_name).collect();
    LEAKED_LISTS.with_borrow_mut(|lists| {
        let list = lists.get(&names[..]).copied();
        let list = list.unwrap_or_else(|| names.leak());
        lists.insert(list);
        list
    })
}
