//! Turns an encoded value into lists that code can search without knowing the value's type.

use labgob::{Container, Describer, Event, Listener};

/// The initial capacity of an outline's lists, which is enough for a struct with eight fields.
const PREALLOCATED_ITEMS: usize = 24;

/// A primitive value, such as a number or a string, that was found inside an encoded value. The
/// length of a collection also counts as a scalar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scalar {
    /// A boolean.
    Bool(bool),
    /// An integer. Negative integers are stored in two's complement.
    Number(u128),
    /// A string, or the `Debug` text of a `char` or a floating-point number.
    Text(String),
    /// A byte string, such as [`labgob::Bytes`].
    Bytes(Vec<u8>),
    /// The number of elements in a sequence or map. The elements come next.
    Length(usize),
}

/// A scalar inside an encoded value, with its field name and nesting depth.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The name of the innermost named field that contains the scalar, or "" if there is none. The
    /// elements of a list have the name of the list.
    pub name: &'static str,
    /// The number of values that enclose the scalar. It is 1 for a field of the outermost struct.
    pub depth: usize,
    /// The scalar itself.
    pub value: Scalar,
}

/// One item in the flattened structure of a value, such as the start of a field or an enum's
/// variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token {
    /// A field begins. The fields of a tuple have no names.
    Enter(Option<&'static str>),
    /// The innermost field ends.
    Leave,
    /// The value is this variant of an enum. The variant's fields come next.
    Variant(&'static str),
    /// The value is `None`. A `Some` has no token of its own.
    None,
    /// The value is the scalar at this position in [`Outline::fields`].
    Scalar(usize),
}

/// The structure and contents of an encoded value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outline {
    /// The value's structure, in the order of encoding. A collection appears only as its length,
    /// without tokens for its elements.
    pub tokens: Vec<Token>,
    /// All scalars in the order of encoding, including those in collections.
    pub fields: Vec<Field>,
}

/// The ways in which the tools read an encoded value. If its bytes are truncated or invalid, they
/// return what comes before that point.
pub trait DescriberExt {
    /// Returns the structure and the scalars of a value.
    fn outline(self, bytes: &[u8]) -> Outline;

    /// Returns the scalars that are inside a named field.
    fn fields(self, bytes: &[u8]) -> Vec<Field>;
}

impl DescriberExt for Describer {
    fn outline(self, bytes: &[u8]) -> Outline {
        self.inspect::<OutlineBuilder>(bytes).outline
    }

    fn fields(self, bytes: &[u8]) -> Vec<Field> {
        let mut fields = self.outline(bytes).fields;
        fields.retain(|field| !field.name.is_empty());
        fields
    }
}

struct OutlineBuilder {
    outline: Outline,
    /// The containers that are being read, outermost first.
    open: Vec<OpenContainer>,
    /// How many of those are lists or maps.
    collection_depth: usize,
    /// The name of the innermost named field that is being read.
    field_name: &'static str,
}

struct OpenContainer {
    /// The name of the field that holds the container.
    field_name: &'static str,
    has_element: bool,
}

impl Default for OutlineBuilder {
    fn default() -> OutlineBuilder {
        OutlineBuilder {
            outline: Outline {
                tokens: Vec::with_capacity(PREALLOCATED_ITEMS),
                fields: Vec::with_capacity(PREALLOCATED_ITEMS),
            },
            open: Vec::new(),
            collection_depth: 0,
            field_name: "",
        }
    }
}

impl OutlineBuilder {
    fn add_token(&mut self, token: Token) {
        if self.collection_depth == 0 {
            self.outline.tokens.push(token);
        }
    }

    fn add_scalar(&mut self, value: Scalar) {
        self.add_token(Token::Scalar(self.outline.fields.len()));
        // A collection's length is as deep as the collection itself.
        let depth = self.open.len() - usize::from(matches!(value, Scalar::Length(_)));
        let name = self.field_name;
        self.outline.fields.push(Field { name, depth, value });
    }

    fn begin_element(&mut self, name: Option<&'static str>) {
        let container = self.open.last_mut().expect("an element has a container");
        self.field_name = name.unwrap_or(container.field_name);
        if std::mem::replace(&mut container.has_element, true) {
            self.add_token(Token::Leave);
        }
        self.add_token(Token::Enter(name));
    }

    fn close(&mut self, kind: Container) {
        let container = self.open.pop().expect("a container was opened");
        self.field_name = container.field_name;
        if container.has_element {
            self.add_token(Token::Leave);
        }
        if let Container::List | Container::Map = kind {
            self.collection_depth -= 1;
        }
    }
}

impl Listener for OutlineBuilder {
    fn on_event(&mut self, event: Event<'_>) {
        match event {
            Event::Bool(value) => self.add_scalar(Scalar::Bool(value)),
            Event::Unsigned(value) => self.add_scalar(Scalar::Number(value)),
            Event::Signed(value) => self.add_scalar(Scalar::Number(value.cast_unsigned())),
            Event::OtherPrimitive(value) => self.add_scalar(Scalar::Text(format!("{value:?}"))),
            Event::Text(text) => self.add_scalar(Scalar::Text(text.to_string())),
            Event::Bytes(bytes) => self.add_scalar(Scalar::Bytes(bytes.to_vec())),
            Event::Length(len) => {
                self.add_scalar(Scalar::Length(len));
                self.collection_depth += 1;
            }
            Event::None => self.add_token(Token::None),
            Event::Variant(name) => self.add_token(Token::Variant(name)),
            Event::Open(..) => self.open.push(OpenContainer {
                field_name: self.field_name,
                has_element: false,
            }),
            Event::Element(_, name) => self.begin_element(name),
            Event::Close(kind) => self.close(kind),
            Event::Unit(_) | Event::MapValue | Event::Invalid => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    struct Entry {
        #[serde(alias = "epoch")]
        term: u64,
    }

    #[derive(Serialize, Deserialize)]
    struct Args {
        entries: Vec<Entry>,
        term: u64,
    }

    #[test]
    fn fields_have_their_innermost_name_and_their_depth() {
        let entries = vec![Entry { term: 2 }];
        let bytes = labgob::encode(&(Args { entries, term: 3 }, 9)).unwrap();
        let field = |name, depth, value| Field { name, depth, value };
        let fields = [
            field("entries", 2, Scalar::Length(1)),
            field("term", 4, Scalar::Number(2)),
            field("term", 2, Scalar::Number(3)),
        ];
        let describer = Describer::for_type::<(Args, i32)>();
        assert_eq!(describer.fields(&bytes), fields);
        assert_eq!(describer.fields(&bytes[..3]), fields[..2]);
    }

    #[test]
    fn an_outline_has_no_tokens_for_the_elements_of_a_list() {
        use Token::{Enter, Leave, Variant};

        type Reply = Result<(Option<u64>, Vec<Option<u64>>), ()>;
        let bytes = labgob::encode(&Reply::Ok((None, vec![None, Some(7)]))).unwrap();
        let outline = Describer::for_type::<Reply>().outline(&bytes);
        let first = [Variant("Ok"), Enter(None), Token::None, Leave];
        let second = [Enter(None), Token::Scalar(0), Leave];
        assert_eq!(outline.tokens, [&first[..], &second].concat());
        assert_eq!(outline.fields[1].value, Scalar::Number(7));
    }
}
