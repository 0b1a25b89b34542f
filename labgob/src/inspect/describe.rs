//! Inspects encoded values, either as readable text or as a flat list of fields.
//!
//! This is optional reading, because RPCs work without it. A failed test uses it to show the
//! contents of messages. It lives here because only labrpc, its caller, knows the message types.

use crate::codec::length_prefix;
use crate::codec::reader::{BorrowPolicy, LimitedDeserializer};
use crate::inspect::listener::{Listener, Scalar};
use crate::type_check::aliases::{FieldProbe, Names};
use bincode::Result;
use serde::de::{Deserialize, Error as _};
use std::cell::Cell;
use std::fmt::{self, Write};

/// The limit on how much of a value [`fields`] reads. It counts fragments, which are the pieces
/// that a text description of the value would consist of: names, scalars and punctuation.
const MAX_DESCRIPTION_FRAGMENTS: usize = 8000;

/// The maximum initial capacity of the vector that [`fields`] returns.
const MAX_PREALLOCATED_FIELDS: usize = 1000;

/// The initial capacity of an outline's tokens, which is enough for a struct with eight fields.
const PREALLOCATED_TOKENS: usize = 24;

thread_local! {
    static MAX_OUTLINE_FRAGMENTS: Cell<usize> = const { Cell::new(MAX_DESCRIPTION_FRAGMENTS) };
}

/// Makes [`outline`] read the whole of a value on this thread, however long it is.
#[doc(hidden)]
pub fn lift_outline_limit() {
    MAX_OUTLINE_FRAGMENTS.set(usize::MAX);
}

/// Formats an encoded `T` as text, like Go's `%+v`.
///
/// The field names come from the type's `Deserialize` implementation, so it does not need `Debug`.
/// If the bytes are truncated or invalid, the text stops at that point and ends with `...`.
///
/// ```
/// use labgob::describe;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct VoteArgs {
///     term: u64,
///     candidate: usize,
/// }
///
/// let bytes = labgob::encode(&VoteArgs { term: 3, candidate: 1 })?;
/// assert_eq!(describe::<VoteArgs>(&bytes), "VoteArgs { term: 3, candidate: 1 }");
/// assert_eq!(describe::<VoteArgs>(&bytes[..2]), "VoteArgs { term: 3, candidate: ...");
/// # Ok::<(), labgob::Error>(())
/// ```
pub fn describe<T: Deserialize<'static>>(bytes: &[u8]) -> String {
    describe_with(bytes, can_decode::<T>)
}

/// Inspects the encoded values of one type, for code that cannot name that type.
#[derive(Clone, Copy, Debug)]
pub struct Describer(DecodeFn);

impl Describer {
    /// Creates the describer of `T`.
    pub fn for_type<T: Deserialize<'static>>() -> Describer {
        Describer(can_decode::<T>)
    }

    /// Like [`describe`].
    pub fn describe(self, bytes: &[u8]) -> String {
        describe_with(bytes, self.0)
    }

    /// Like [`fields`].
    pub fn fields(self, bytes: &[u8]) -> Vec<Field> {
        fields_with(bytes, self.0)
    }

    /// Like [`outline`].
    pub fn outline(self, bytes: &[u8]) -> Outline {
        outline_with(bytes, self.0)
    }
}

fn describe_with(bytes: &[u8], decode: DecodeFn) -> String {
    let mut inspector = inspect_value(bytes, decode, &|| ValueInspector {
        budget: usize::MAX,
        ..ValueInspector::default()
    });
    if !inspector.is_complete {
        inspector.text.push_str("...");
    }
    inspector.text
}

/// A scalar inside an encoded struct, with its field name and nesting depth. See [`fields`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The name of the innermost named field that contains the scalar. The elements of a list have
    /// the name of the list.
    pub name: &'static str,
    /// The number of values that enclose the scalar. It is 1 for a field of the outermost struct.
    pub depth: usize,
    /// The scalar itself.
    pub value: Scalar,
}

/// Lists the scalars in an encoded struct `T`, including nested ones, in the order in which they
/// were encoded. If the bytes are truncated, it returns the fields up to that point.
///
/// ```
/// # use labgob::{Field, Scalar};
/// # use serde::{Deserialize, Serialize};
/// #[derive(Serialize, Deserialize)]
/// struct Entry {
///     term: u64,
/// }
///
/// #[derive(Serialize, Deserialize)]
/// struct AppendEntriesArgs {
///     entries: Vec<Entry>,
///     term: u64,
/// }
///
/// let bytes = labgob::encode(&AppendEntriesArgs { entries: vec![Entry { term: 2 }], term: 3 })?;
/// let field = |name, depth, value| Field { name, depth, value };
/// let fields = [
///     field("entries", 1, Scalar::Length(1)),
///     field("term", 3, Scalar::Number(2)),
///     field("term", 1, Scalar::Number(3)),
/// ];
/// assert_eq!(labgob::fields::<AppendEntriesArgs>(&bytes), fields);
/// # Ok::<(), labgob::Error>(())
/// ```
pub fn fields<T: Deserialize<'static>>(bytes: &[u8]) -> Vec<Field> {
    fields_with(bytes, can_decode::<T>)
}

fn fields_with(bytes: &[u8], decode: DecodeFn) -> Vec<Field> {
    let new_inspector = || ValueInspector {
        budget: MAX_DESCRIPTION_FRAGMENTS,
        skip_text: true,
        // Most scalars take only a byte or two, so the input's length is a good estimate.
        fields: Vec::with_capacity(bytes.len().min(MAX_PREALLOCATED_FIELDS)),
        ..ValueInspector::default()
    };
    // Even if this fails, the fields before the error are valid.
    inspect_value(bytes, decode, &new_inspector).fields
}

/// One item in the flattened structure of a value, such as the start of a field or an enum's
/// variant. See [`Outline`].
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

/// The structure and contents of an encoded value, in a form that code can inspect without knowing
/// the value's type. See [`outline`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outline {
    /// The value's structure, in the order of encoding. A collection appears only as its length,
    /// without tokens for its elements.
    pub tokens: Vec<Token>,
    /// All scalars, including those in collections. A scalar outside any named field has an empty
    /// name.
    pub fields: Vec<Field>,
}

/// Returns the structure and the scalars of an encoded `T`. Unlike [`fields`], this works for types
/// other than structs, and also reports tuples, enum variants and `None`.
///
/// ```
/// use labgob::Token::{Enter, Leave, None as Nothing, Scalar, Variant};
///
/// type Reply = Result<(Option<u64>, Vec<Option<u64>>), ()>;
/// let bytes = labgob::encode(&Reply::Ok((None, vec![None, Some(7)])))?;
/// let outline = labgob::outline::<Reply>(&bytes);
/// let tokens = [Variant("Ok"), Enter(None), Nothing, Leave, Enter(None), Scalar(0), Leave];
/// assert_eq!(outline.tokens, tokens);
/// assert_eq!(outline.fields[1].value, labgob::Scalar::Number(7));
/// # Ok::<(), labgob::Error>(())
/// ```
pub fn outline<T: Deserialize<'static>>(bytes: &[u8]) -> Outline {
    outline_with(bytes, can_decode::<T>)
}

fn outline_with(bytes: &[u8], decode: DecodeFn) -> Outline {
    // Even if this fails, everything before the error is valid.
    let inspector = inspect_value(bytes, decode, &|| ValueInspector::for_outline(bytes.len()));
    Outline {
        tokens: inspector.tokens.unwrap_or_default(),
        fields: inspector.fields,
    }
}

/// [`can_decode`], instantiated for one type. Passing it as a pointer keeps its callers from being
/// generic.
type DecodeFn = fn(&mut LimitedDeserializer<'_, '_, 'static>) -> Result<()>;

/// Decodes a `T` and discards it.
fn can_decode<T: Deserialize<'static>>(
    from: &mut LimitedDeserializer<'_, '_, 'static>,
) -> Result<()> {
    T::deserialize(from).map(drop)
}

/// Returns an inspector that has recorded a value's contents. If a struct turns out to have
/// aliases, the value is inspected again with the real names of its fields.
fn inspect_value(
    bytes: &[u8],
    decode: DecodeFn,
    new_inspector: &dyn Fn() -> ValueInspector,
) -> ValueInspector {
    let mut inspector = new_inspector();
    inspector.is_complete = run_inspector(bytes, decode, &mut inspector).unwrap_or(false);
    let mut real_names = Vec::new();
    for &names in &inspector.unused_names {
        if let Some(real) = find_real_names(bytes, decode, names, new_inspector) {
            real_names.push((names, real));
        }
    }
    if !real_names.is_empty() {
        inspector = ValueInspector {
            real_names,
            ..new_inspector()
        };
        inspector.is_complete = run_inspector(bytes, decode, &mut inspector).unwrap_or(false);
    }
    inspector
}

/// The name of each field of a struct, or `None` for a field whose name could not be found.
type RealNames = Vec<Option<&'static str>>;

/// Asks the struct that serde lists with `names` for the name of each field. Returns `None` if
/// the list has them in the right places.
fn find_real_names(
    bytes: &[u8],
    decode: DecodeFn,
    names: Names,
    new_inspector: &dyn Fn() -> ValueInspector,
) -> Option<RealNames> {
    let probe = |index: usize| {
        let mut inspector = ValueInspector {
            probed_field: Some((names, index as u32)),
            ..new_inspector()
        };
        FieldProbe::field_name(&run_inspector(bytes, decode, &mut inspector).err()?, names)
    };
    // A struct with as many fields as names has no aliases.
    if probe(names.len().checked_sub(1)?).is_some() {
        return None;
    }
    let real: RealNames = (0..names.len()).map(probe).collect();
    let mut pairs = real.iter().zip(names);
    let has_moved = pairs.any(|(real, listed)| real.is_some_and(|real| real != *listed));
    has_moved.then_some(real)
}

/// Decodes a value so that `inspector` can record its contents. Returns whether it took all bytes.
fn run_inspector(bytes: &[u8], decode: DecodeFn, inspector: &mut ValueInspector) -> Result<bool> {
    let borrow_policy = BorrowPolicy {
        // A `&'static str` field needs a string that lives forever. Few types have one, so leaking
        // is acceptable.
        lend_str: |text| text.to_string().leak(),
        lend_bytes: |_| None,
    };
    let (_, payload) = length_prefix::split(bytes);
    let mut deserializer = LimitedDeserializer::new(payload, borrow_policy, Some(inspector));
    decode(&mut deserializer)?;
    Ok(deserializer.is_at_end())
}

/// A [`Listener`] that collects a value's description and its fields.
#[derive(Default)]
struct ValueInspector {
    text: String,
    /// Whether to collect only the fields. Formatting the text takes longer than decoding.
    skip_text: bool,
    /// How much more of the value the inspector accepts before it stops the decoding. The unit is
    /// bytes of description text. If `skip_text` is set, the unit is fragments of the description.
    budget: usize,
    fields: Vec<Field>,
    /// The name of the innermost field that is being read.
    current_field: Option<&'static str>,
    /// The tokens so far, if an outline is wanted.
    tokens: Option<Vec<Token>>,
    /// While a collection is being read, the number of fields that are open inside it.
    depth_in_collection: Option<usize>,
    /// Whether the bytes held exactly one value, and the budget sufficed.
    is_complete: bool,
    /// The name lists of the structs that may have aliases.
    unused_names: Vec<Names>,
    /// The name lists of the structs that do have aliases, with the real names of their fields.
    real_names: Vec<(Names, RealNames)>,
    /// The field to probe for its name, which ends the decoding.
    probed_field: Option<(Names, u32)>,
}

impl ValueInspector {
    fn for_outline(input_len: usize) -> ValueInspector {
        ValueInspector {
            budget: MAX_OUTLINE_FRAGMENTS.get(),
            skip_text: true,
            fields: Vec::with_capacity(input_len.min(MAX_PREALLOCATED_FIELDS)),
            current_field: Some(""),
            tokens: Some(Vec::with_capacity(PREALLOCATED_TOKENS)),
            ..ValueInspector::default()
        }
    }

    fn push_token(&mut self, token: Token) {
        if let (Some(tokens), None) = (&mut self.tokens, self.depth_in_collection) {
            tokens.push(token);
        }
    }
}

impl Write for ValueInspector {
    /// Appends `fragment` to the description. If it exceeds the remaining budget, appends only the
    /// part that fits and returns an error.
    fn write_str(&mut self, fragment: &str) -> fmt::Result {
        let mut end = self.budget.min(fragment.len());
        while !fragment.is_char_boundary(end) {
            end -= 1;
        }
        self.text.push_str(&fragment[..end]);
        self.budget -= end;
        if end == fragment.len() {
            Ok(())
        } else {
            Err(fmt::Error)
        }
    }
}

impl Listener for ValueInspector {
    fn on_text(&mut self, fragment: fmt::Arguments<'_>) -> Result<()> {
        let is_within_budget = if !self.skip_text {
            self.write_fmt(fragment).is_ok()
        } else if self.budget > 0 {
            self.budget -= 1;
            true
        } else {
            false
        };
        if is_within_budget {
            Ok(())
        } else {
            Err(bincode::Error::custom("the description is too long"))
        }
    }

    fn on_scalar(&mut self, depth: usize, make_scalar: &dyn Fn() -> Scalar) {
        if let Some(name) = self.current_field {
            let value = make_scalar();
            self.push_token(Token::Scalar(self.fields.len()));
            if matches!(value, Scalar::Length(_)) {
                self.depth_in_collection.get_or_insert(0);
            }
            self.fields.push(Field { name, depth, value });
        }
    }

    fn on_variant(&mut self, name: &'static str) {
        self.push_token(Token::Variant(name));
    }

    fn on_none(&mut self) {
        self.push_token(Token::None);
    }

    fn field_name(&self, names: Names, index: usize) -> Option<&'static str> {
        match self.real_names.iter().find(|(listed, _)| *listed == names) {
            Some((_, real)) => *real.get(index)?,
            None => names.get(index).copied(),
        }
    }

    fn on_unused_names(&mut self, names: Names) {
        if !self.unused_names.contains(&names) {
            self.unused_names.push(names);
        }
    }

    fn probe_for(&self, names: Names) -> Option<FieldProbe> {
        let (probed, index) = self.probed_field?;
        (probed == names).then(|| FieldProbe::new(index))
    }

    fn enter_field(&mut self, name: Option<&'static str>) -> Option<&'static str> {
        self.push_token(Token::Enter(name));
        self.depth_in_collection = self.depth_in_collection.map(|depth| depth + 1);
        let outer = self.current_field;
        self.current_field = name.or(outer);
        outer
    }

    fn leave_field(&mut self, outer: Option<&'static str>) {
        self.depth_in_collection = self
            .depth_in_collection
            .and_then(|depth| depth.checked_sub(1));
        self.push_token(Token::Leave);
        self.current_field = outer;
    }
}
