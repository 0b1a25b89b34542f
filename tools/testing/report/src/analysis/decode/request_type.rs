//! Groups the recorded requests by their type, and decodes them once the type's fields have been
//! identified.

use super::cache::RecentCache;
use super::column::{FieldCandidates, only_item};
use super::entries::{decode_entries, integers_outside_lists, split_entries, through_first_list};
use super::message::{
    Cell, IntegerValue, Message, ParallelLists, Schema, is_byte_list, request_variant,
};
use super::methods::classify_methods;
use super::names::{
    PRE_VOTE_KEYWORDS, contains_any, is_abbreviated_pair, is_index_term_name, path_words,
    suggests_sender, suggests_term_or_index,
};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use labrpc::Describers;
use record::{DescriberExt, Field, Outline, RecordedRpcs, Rpc, Scalar, Sender};
use std::sync::Arc;

/// The number of arguments that RequestVote has in Figure 2. A request with more integers than this
/// might mean something else.
pub(super) const VOTE_ARGUMENT_COUNT: usize = 4;

/// One type of request that a solution sends, with all recorded requests of that type.
///
/// There is normally one type per method. If the method takes an enum, each variant is a separate
/// type.
pub(super) struct RequestType {
    pub(super) method: u8,
    pub(super) method_name: String,
    pub(super) variant: Option<&'static str>,
    pub(super) describers: Option<Describers>,
    pub(super) kind: RpcKind,
    /// Whether the kind was inferred from the values, because the method's name did not give it.
    pub(super) is_inferred: bool,
    /// Whether servers use it to forward a client's request or a command. That is known if clients
    /// call this method too, or from the `forwarding` module.
    pub(super) is_forwarded: bool,
    pub(super) schema: Schema,
    pub(super) columns: ArgumentLayout,
    /// The distinct requests, in the order in which they were first sent.
    pub(super) requests: Vec<Request>,
    /// The RPCs, in the order in which they were sent.
    pub(super) calls: Vec<Call>,
}

/// Which fields of a request type hold Figure 2's arguments. See [`RaftRpc`] for the meaning of
/// each.
#[derive(Clone, Default)]
pub(super) struct ArgumentLayout {
    pub(super) term: FieldCandidates,
    /// `candidateId` or `leaderId`.
    pub(super) sender: FieldCandidates,
    pub(super) index: FieldCandidates,
    pub(super) index_term: FieldCandidates,
    pub(super) commit: FieldCandidates,
    /// Whether the request's first enum only selects the type of request, and so is not an
    /// argument.
    pub(super) has_variant: bool,
}

/// A request that one server sent one or more times.
pub(super) struct Request {
    pub(super) from: usize,
    /// The position of its first RPC among the decoded ones.
    pub(super) first_rpc: usize,
    pub(super) message: Message,
    pub(super) entries: Arc<[SentEntry]>,
    /// The integers in each entry, one of which may be its term. This is empty if the term was
    /// found by its name.
    pub(super) entry_integers: Vec<Vec<u64>>,
}

/// One sending of a request. `rpc` is an index into the decoded RPCs, and `request` is an index
/// into [`RequestType::requests`].
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) rpc: usize,
    pub(super) request: usize,
}

/// Flattens the request of each of `rpcs`, and groups the requests by type. `raw_rpcs` has the same
/// RPCs as they were recorded.
///
/// If an RPC's contents are no longer in the recording, it is left out, and its kind is set from
/// its method's name.
pub(super) fn group_requests(
    recorded: &RecordedRpcs,
    raw_rpcs: &[&Rpc],
    rpcs: &mut [RaftRpc],
    with_commands: bool,
) -> Vec<RequestType> {
    let method_kinds = classify_methods(recorded);
    let mut types: Vec<RequestType> = Vec::new();
    // A leader sends most requests several times, or to several servers.
    let mut recent = RecentCache::new();
    for (position, (raw, rpc)) in raw_rpcs.iter().zip(rpcs).enumerate() {
        let named_kind = method_kinds[usize::from(raw.method)];
        let Some(args) = raw.raw_args() else {
            rpc.kind = named_kind;
            continue;
        };
        let key = (raw.method, rpc.from, args);
        let add_request = || {
            let describers = recorded.describers(raw.method);
            let outline = describers
                .map_or_else(Outline::default, |describers| describers.args.outline(args));
            let variant = request_variant(&outline, named_kind == RpcKind::Unknown);
            let is_same =
                |known: &RequestType| (known.method, known.variant) == (raw.method, variant);
            let type_index = types.iter().position(is_same).unwrap_or_else(|| {
                types.push(RequestType::new(recorded, raw.method, variant, named_kind));
                types.len() - 1
            });
            let request_type = &mut types[type_index];
            let message = request_type.schema.flatten(&outline);
            let (entries, entry_integers) = match message.first_list_len() {
                Some(1..) => read_entries(&outline, raw.has_all_args(), with_commands),
                _ => Default::default(),
            };
            request_type.requests.push(Request {
                from: rpc.from,
                first_rpc: position,
                message,
                entries: entries.into(),
                entry_integers,
            });
            (key, (type_index, request_type.requests.len() - 1))
        };
        let &(type_index, request) = recent.find_or_insert(|known| *known == key, add_request);
        types[type_index].calls.push(Call {
            rpc: position,
            request,
        });
    }
    for request_type in &mut types {
        request_type.columns.sender = request_type.find_sender_id_fields();
    }
    types
}

/// Returns a request's [`Request::entries`] and [`Request::entry_integers`].
fn read_entries(
    outline: &Outline,
    is_complete: bool,
    with_commands: bool,
) -> (Vec<SentEntry>, Vec<Vec<u64>>) {
    if let Some(lists) = ParallelLists::find(outline) {
        let mut entries = decode_entries(&outline.fields[lists.others], with_commands);
        let integers = split_entries(&outline.fields[lists.integers]).map(integers_outside_lists);
        let mut integers: Vec<Vec<u64>> = integers.collect();
        let count = entries.len().min(integers.len());
        let count = count.saturating_sub(usize::from(!is_complete));
        entries.truncate(count);
        integers.truncate(count);
        return (entries, integers);
    }
    let fields = through_first_list(outline);
    let is_list = |field: &Field| matches!(field.value, Scalar::Length(_));
    if is_byte_list(&fields[fields.iter().position(is_list).unwrap_or(0)..]) {
        // The other one of two parallel lists was cut off.
        return Default::default();
    }
    let mut entries = decode_entries(fields, with_commands);
    if !is_complete {
        // The request was truncated when it was recorded, possibly within its last entry.
        entries.pop();
    }
    let mut integers = Vec::new();
    if entries.iter().any(|entry| entry.term.is_none()) {
        let entry_fields = split_entries(fields).take(entries.len());
        integers.extend(entry_fields.map(integers_outside_lists));
    }
    (entries, integers)
}

impl RequestType {
    fn new(
        recorded: &RecordedRpcs,
        method: u8,
        variant: Option<&'static str>,
        named_kind: RpcKind,
    ) -> RequestType {
        let is_from_client =
            |rpc: &Rpc| rpc.method == method && matches!(rpc.sender, Sender::Client(_));
        // The method's name cannot describe each of several variants.
        let kind = variant.map_or(named_kind, |_| RpcKind::Unknown);
        RequestType {
            method,
            method_name: recorded.methods[usize::from(method)].name.clone(),
            variant,
            describers: recorded.describers(method),
            kind,
            is_inferred: kind == RpcKind::Unknown,
            is_forwarded: kind == RpcKind::Unknown && recorded.iter().any(is_from_client),
            schema: Schema::new(),
            columns: ArgumentLayout {
                has_variant: variant.is_some(),
                ..ArgumentLayout::default()
            },
            requests: Vec::new(),
            calls: Vec::new(),
        }
    }

    /// Returns the method's name, followed by the variant if the method takes an enum.
    pub(super) fn display_name(&self) -> String {
        match self.variant {
            Some(variant) => format!("{}({variant})", self.method_name),
            None => self.method_name.clone(),
        }
    }

    /// Finds the fields that may be `candidateId` or `leaderId`, because they always equal the
    /// sender's ID.
    ///
    /// If only server 1 sent this type, all in term 1, then the term matches too. So with one
    /// sender, the field needs a name such as `from`, or must be the only one of RequestVote's four
    /// integers that is not named like a term or an index.
    fn find_sender_id_fields(&self) -> FieldCandidates {
        let has_several_senders = self
            .requests
            .iter()
            .any(|request| request.from != self.requests[0].from);
        let mut slots: Vec<usize> = self.schema.integer_slots().collect();
        let mut unexplained = slots.clone();
        unexplained.retain(|slot| !suggests_term_or_index(&self.schema.slot(*slot).name));
        let is_figure_2_vote = self.kind == RpcKind::Vote && slots.len() == VOTE_ARGUMENT_COUNT;
        slots.retain(|slot| {
            let is_left_over = is_figure_2_vote && unexplained == [*slot];
            let is_sender = |request: &Request| {
                let value = self.value(request, *slot);
                value.is_none_or(|value| value == IntegerValue::Number(request.from as i64))
            };
            (has_several_senders || is_left_over || suggests_sender(&self.schema.slot(*slot).name))
                && self.requests.iter().all(is_sender)
        });
        self.schema.prefer_named(&mut slots, suggests_sender);
        FieldCandidates::without_offset(slots)
    }

    /// Whether the field `slot` has the sender's ID in every request.
    pub(super) fn always_has_sender_id(&self, slot: usize) -> bool {
        let has_id = |request: &Request| self.number(request, slot) == Some(request.from as i64);
        self.requests.iter().all(has_id)
    }

    /// Returns the field that always has the sender's ID, unless several do. All but one of those
    /// would match by coincidence, and the run does not show which.
    pub(super) fn only_slot_with_sender_id(&self) -> Option<usize> {
        let slots = self.schema.integer_slots();
        only_item(slots.filter(|slot| self.always_has_sender_id(*slot)))
    }

    pub(super) fn value(&self, request: &Request, slot: usize) -> Option<IntegerValue> {
        self.schema.value(&request.message, slot)
    }

    /// Returns the lowest value that the field `slot` has in any request.
    pub(super) fn lowest_value(&self, slot: usize) -> Option<IntegerValue> {
        let requests = self.requests.iter();
        requests
            .filter_map(|request| self.value(request, slot))
            .min()
    }

    /// Returns the integer in the field `slot` of `request`, or `None` if it is unknown, absent or
    /// negative.
    pub(super) fn number(&self, request: &Request, slot: usize) -> Option<i64> {
        match self.value(request, slot)? {
            IntegerValue::Number(number @ 0..) => Some(number),
            _ => None,
        }
    }

    pub(super) fn term(&self, request: &Request) -> Option<u64> {
        self.columns.term.read(&self.schema, &request.message)
    }

    pub(super) fn index(&self, request: &Request) -> Option<u64> {
        self.columns.index.read(&self.schema, &request.message)
    }

    pub(super) fn index_term(&self, request: &Request) -> Option<u64> {
        self.columns.index_term.read(&self.schema, &request.message)
    }

    /// Whether any field of any request satisfies `is_match`.
    pub(super) fn has_field_matching(&self, is_match: fn(Cell) -> bool) -> bool {
        let mut cells = self
            .requests
            .iter()
            .flat_map(|request| request.message.cells());
        cells.any(|(_, cell)| is_match(cell))
    }

    /// Returns the integer fields whose meaning has not been identified yet.
    pub(super) fn unidentified_slots(&self) -> Vec<usize> {
        let ArgumentLayout {
            term,
            sender,
            index,
            index_term,
            commit,
            has_variant: _,
        } = &self.columns;
        let taken = [term, sender, index, index_term, commit].map(FieldCandidates::only_slot);
        let slots = self.schema.integer_slots();
        slots.filter(|slot| !taken.contains(&Some(*slot))).collect()
    }

    /// Whether the field `slot` could be the term of a log entry, because it never exceeds the
    /// sender's term.
    pub(super) fn may_be_entry_term(&self, slot: usize) -> bool {
        self.requests
            .iter()
            .all(|request| self.number(request, slot).map(|term| term as u64) <= self.term(request))
    }

    /// Finds the field whose name suggests that it is the term of a log entry, such as
    /// `prevLogTerm`.
    ///
    /// If no field has a name from Figure 2, this looks for the solution's own word for "term". For
    /// example, if the sender's term is called `epoch`, then `tip.epoch` qualifies.
    pub(super) fn find_named_index_term(&self) -> Option<usize> {
        if let Some(slot) = self.schema.find_named(is_index_term_name) {
            return Some(slot);
        }
        let abbreviated = self.unidentified_slots().into_iter().filter(|slot| {
            self.find_abbreviated_index(*slot).is_some() && self.may_be_entry_term(*slot)
        });
        if let Some(slot) = only_item(abbreviated) {
            return Some(slot);
        }
        let words = |slot: usize| path_words(&self.schema.slot(slot).path);
        let own_word = words(self.columns.term.only_slot()?).next_back()?;
        let mut slots = self.unidentified_slots();
        slots.retain(|slot| {
            !self.schema.slot(*slot).is_positional
                && words(*slot).any(|word| word == own_word || word == "term")
                && self.may_be_entry_term(*slot)
        });
        only_item(slots)
    }

    /// Given a term field with an abbreviated name, finds the matching index field. For example, it
    /// finds `pi` (previous index) for `pt` (previous term).
    fn find_abbreviated_index(&self, term_slot: usize) -> Option<usize> {
        let name = |slot: usize| self.schema.slot(slot).name.as_str();
        let mut slots = self.schema.integer_slots();
        slots.find(|slot| is_abbreviated_pair(name(*slot), name(term_slot)))
    }

    /// Narrows `slots` to the fields that are most likely to be the index of a log entry.
    ///
    /// Such a field is named like the entry's term, as `tip.slot` is named like `tip.epoch`. If the
    /// term has not been identified yet, elements of a tuple are preferred.
    pub(super) fn prefer_entry_index_slots(&self, slots: &mut Vec<usize>) {
        let term_slot = self.columns.index_term.only_slot();
        let abbreviated = term_slot.and_then(|slot| self.find_abbreviated_index(slot));
        if let Some(slot) = abbreviated.filter(|slot| slots.contains(slot)) {
            *slots = vec![slot];
        }
        let path = |slot: usize| self.schema.slot(slot).path.as_str();
        let affinity = |slot: usize, other: usize| {
            let pairs = path_words(path(slot)).zip(path_words(path(other)));
            pairs.take_while(|(word, other)| word == other).count()
        };
        let partners = match term_slot {
            Some(slot) => vec![slot],
            None => {
                let mut slots = self.unidentified_slots();
                slots.retain(|slot| self.schema.slot(*slot).is_positional);
                slots
            }
        };
        let score = |slot: usize| {
            let others = partners.iter().filter(|partner| **partner != slot);
            others
                .map(|other| affinity(slot, *other))
                .max()
                .unwrap_or(0)
        };
        let best = slots.iter().map(|slot| score(*slot)).max();
        slots.retain(|slot| Some(score(*slot)) == best);
    }

    /// Decodes each request of this type, and stores its arguments in the corresponding element of
    /// `rpcs`.
    pub(super) fn decode_into(&self, rpcs: &mut [RaftRpc]) {
        let is_snapshot_chunk = self.kind == RpcKind::Snapshot && self.may_be_chunked();
        for call in &self.calls {
            let request = &self.requests[call.request];
            let rpc = &mut rpcs[call.rpc];
            self.columns
                .read(self.kind, &self.schema, &request.message, rpc);
            rpc.is_forwarded = self.is_forwarded;
            rpc.is_snapshot_chunk = is_snapshot_chunk;
            if self.kind == RpcKind::Append {
                rpc.entries = request.entries.clone();
            }
        }
    }

    /// Whether InstallSnapshot has a field that suggests that it carries only one chunk.
    fn may_be_chunked(&self) -> bool {
        let keywords = ["offset", "chunk", "part", "done"];
        self.requests[0].message.cells().any(|(slot, cell)| {
            matches!(cell, Cell::Flag(_)) || contains_any(&self.schema.slot(slot).name, &keywords)
        })
    }
}

impl ArgumentLayout {
    /// Reads the arguments from `message`, which is a request of the given `kind`, and stores them
    /// in `rpc`.
    pub(super) fn read(
        &self,
        kind: RpcKind,
        schema: &Schema,
        message: &Message,
        rpc: &mut RaftRpc,
    ) {
        let mut integer_count = 0;
        let mut has_only_integers = true;
        let mut has_flag_set = false;
        for (_, cell) in message.cells() {
            match cell {
                Cell::Number(_) | Cell::None => integer_count += 1,
                Cell::Absent | Cell::Variant(_) | Cell::Code(_) => {}
                Cell::Flag(_) | Cell::List(_) | Cell::Blob => has_only_integers = false,
            }
            has_flag_set |= cell == Cell::Flag(true);
        }
        rpc.numeric_field_count = has_only_integers.then_some(integer_count);
        rpc.entry_count = message.first_list_len().map(|count| count as u64);
        rpc.kind = match kind {
            RpcKind::Vote => self.classify_vote(schema, message),
            _ => kind,
        };
        rpc.term = self.term.read(schema, message);
        rpc.index_term = self.index_term.read(schema, message);
        rpc.commit = self.commit.read(schema, message);
        rpc.is_index_term_converted = self.index_term.is_converted(message, rpc.index_term);
        rpc.is_converted = rpc.is_index_term_converted
            || self.term.is_converted(message, rpc.term)
            || self.commit.is_converted(message, rpc.commit);
        // A flag such as `is_heartbeat` may tell the follower to skip the consistency check.
        // Accepting the request then proves nothing about `prevLogIndex`.
        if kind == RpcKind::Append && has_flag_set {
            return;
        }
        // A leader may send term 0 for an entry that is in its snapshot.
        let last_term = rpc.index_term.filter(|_| !rpc.is_from_leader());
        rpc.index = self.index.read_index(schema, message, last_term);
        rpc.is_converted |= self.index.is_converted(message, rpc.index);
    }

    /// Decides whether a call of RequestVote asks for a real vote. `pre_vote: true` makes it a
    /// Pre-Vote, and `pre_vote: false` changes nothing. Any other field that is not in Figure 2,
    /// such as `force: false`, could change its meaning, and so makes it unknown.
    fn classify_vote(&self, schema: &Schema, message: &Message) -> RpcKind {
        let standard_keywords = [
            "term",
            "candidate",
            "id",
            "last",
            "index",
            "server",
            "from",
            "node",
            "peer",
            "commit",
        ];
        let columns = [&self.term, &self.sender, &self.index, &self.index_term];
        let has_meaning = |slot: usize| {
            let mut sources = columns.iter().flat_map(|column| &column.0);
            sources.any(|source| source.slot == slot)
                || contains_any(&schema.slot(slot).name, &standard_keywords)
        };
        let mut kind = RpcKind::Vote;
        for (slot, cell) in message.cells() {
            let name = &schema.slot(slot).name;
            let is_pre_vote_flag =
                || contains_any(name, &PRE_VOTE_KEYWORDS) || name.contains("pre");
            match cell {
                Cell::Flag(true) if is_pre_vote_flag() => return RpcKind::PreVote,
                Cell::Flag(false) if is_pre_vote_flag() => {}
                Cell::Number(_) if has_meaning(slot) => {}
                Cell::None => {}
                Cell::Variant(variant)
                    if self.has_variant && message.first_variant() == Some((slot, variant)) => {}
                _ => kind = RpcKind::Unknown,
            }
        }
        kind
    }
}
