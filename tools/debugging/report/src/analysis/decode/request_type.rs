//! Groups the requests by their type, and reads them once the type's columns are known.

use super::cache::RecentCache;
use super::column::Column;
use super::entries::{decode_entries, direct_integers, split_entries, through_first_list};
use super::message::{Cell, Message, ParallelLists, Schema, Value, is_byte_list, request_variant};
use super::methods::classify_methods;
use super::names::{
    PRE_VOTE_KEYWORDS, contains_any, is_abbreviated_pair, is_index_term_name, path_words,
    suggests_sender, suggests_term_or_index,
};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use labgob::{Field, Outline, Scalar};
use labrpc::Outlines;
use record::{RecordedRpcs, Rpc, Sender};
use std::sync::Arc;

/// The number of arguments of RequestVote. A further integer could change the request's meaning.
pub(super) const VOTE_ARGUMENT_COUNT: usize = 4;

/// The requests of one method. If its argument is an enum, or has one as its body, each variant is
/// a type of its own.
pub(super) struct RequestType {
    pub(super) method: u8,
    pub(super) method_name: String,
    pub(super) variant: Option<&'static str>,
    pub(super) outlines: Option<Outlines>,
    pub(super) kind: RpcKind,
    /// Whether the kind was inferred from the values, because the method's name did not give it.
    pub(super) is_inferred: bool,
    /// Whether clients call the method too.
    pub(super) is_forwarded: bool,
    pub(super) schema: Schema,
    pub(super) columns: Columns,
    /// The distinct requests, in the order in which they were first sent.
    pub(super) requests: Vec<Request>,
    /// The RPCs, in the order in which they were sent.
    pub(super) calls: Vec<Call>,
}

/// Where a type of request has Figure 2's arguments. [`RaftRpc`] describes the fields.
#[derive(Clone, Default)]
pub(super) struct Columns {
    pub(super) term: Column,
    /// `candidateId` or `leaderId`.
    pub(super) sender: Column,
    pub(super) index: Column,
    pub(super) index_term: Column,
    pub(super) commit: Column,
    /// Whether the first enum in a request only says which type of request it is.
    pub(super) has_variant: bool,
}

/// A request that one server sent one or more times.
pub(super) struct Request {
    pub(super) from: usize,
    /// The position of its first RPC among the decoded ones.
    pub(super) first_rpc: usize,
    pub(super) message: Message,
    pub(super) entries: Arc<[SentEntry]>,
    /// The integers in each entry, if no name showed which of them is the entry's term.
    pub(super) entry_integers: Vec<Vec<u64>>,
}

/// One RPC, as positions among the decoded RPCs and among its type's requests.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) rpc: usize,
    pub(super) request: usize,
}

/// Flattens the requests of `rpcs`, whose recorded forms are `raw_rpcs`. An RPC whose payload was
/// evicted gets only the kind that its method's name gives.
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
            let outlines = recorded.outlines(raw.method);
            let outline = outlines.map_or_else(Outline::default, |outlines| (outlines.args)(args));
            let variant = request_variant(&outline, named_kind == RpcKind::Unknown);
            let is_same =
                |known: &RequestType| (known.method, known.variant) == (raw.method, variant);
            let type_index = types.iter().position(is_same).unwrap_or_else(|| {
                types.push(RequestType::new(recorded, raw.method, variant, named_kind));
                types.len() - 1
            });
            let request_type = &mut types[type_index];
            let message = request_type.schema.flatten(&outline);
            let (entries, entry_integers) = match message.list_len() {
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
        request_type.columns.sender = request_type.find_sender();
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
        let integers = split_entries(&outline.fields[lists.integers]).map(direct_integers);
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
        integers.extend(entry_fields.map(direct_integers));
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
            outlines: recorded.outlines(method),
            kind,
            is_inferred: kind == RpcKind::Unknown,
            is_forwarded: kind == RpcKind::Unknown && recorded.iter().any(is_from_client),
            schema: Schema::new(),
            columns: Columns {
                has_variant: variant.is_some(),
                ..Columns::default()
            },
            requests: Vec::new(),
            calls: Vec::new(),
        }
    }

    /// Finds the slots that always have the sender's number. If there is only one sender, a term or
    /// an index could have it by coincidence, so the name must fit too, or be the only one that
    /// suggests neither.
    fn find_sender(&self) -> Column {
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
                value.is_none_or(|value| value == Value::Number(request.from as i64))
            };
            (has_several_senders || is_left_over || suggests_sender(&self.schema.slot(*slot).name))
                && self.requests.iter().all(is_sender)
        });
        self.schema.prefer_named(&mut slots, suggests_sender);
        Column::literal(slots)
    }

    pub(super) fn value(&self, request: &Request, slot: usize) -> Option<Value> {
        self.schema.value(&request.message, slot)
    }

    /// Returns the integer in a slot, unless it is unknown or stands for nothing.
    pub(super) fn number(&self, request: &Request, slot: usize) -> Option<i64> {
        match self.value(request, slot)? {
            Value::Number(number @ 0..) => Some(number),
            _ => None,
        }
    }

    pub(super) fn term(&self, request: &Request) -> Option<u64> {
        self.columns.term.read(&self.schema, &request.message)
    }

    /// Whether any request has a cell that satisfies `is_match`.
    pub(super) fn has_cell(&self, is_match: fn(Cell) -> bool) -> bool {
        let mut cells = self
            .requests
            .iter()
            .flat_map(|request| request.message.cells());
        cells.any(|(_, cell)| is_match(cell))
    }

    /// Returns the integer slots that are not known to have another meaning.
    pub(super) fn free_slots(&self) -> Vec<usize> {
        let Columns {
            term,
            sender,
            index,
            index_term,
            commit,
            has_variant: _,
        } = &self.columns;
        let taken = [term, sender, index, index_term, commit].map(Column::only_slot);
        let slots = self.schema.integer_slots();
        slots.filter(|slot| !taken.contains(&Some(*slot))).collect()
    }

    /// Whether a slot never exceeds the sender's term.
    pub(super) fn may_be_entry_term(&self, slot: usize) -> bool {
        self.requests
            .iter()
            .all(|request| self.number(request, slot).map(|term| term as u64) <= self.term(request))
    }

    /// Returns the slot whose name says that it is the term of an entry.
    ///
    /// Besides Figure 2's names, that is the only other name with the solution's own word for a
    /// term. For example, `tip.epoch` qualifies if `epoch` was found to be the sender's term.
    pub(super) fn find_named_index_term(&self) -> Option<usize> {
        if let Some(slot) = self.schema.find_named(is_index_term_name) {
            return Some(slot);
        }
        let abbreviated = self.free_slots().into_iter().filter(|slot| {
            self.find_abbreviated_index(*slot).is_some() && self.may_be_entry_term(*slot)
        });
        if let Some(slot) = Column::literal(abbreviated).only_slot() {
            return Some(slot);
        }
        let words = |slot: usize| path_words(&self.schema.slot(slot).path);
        let own_word = words(self.columns.term.only_slot()?).next_back()?;
        let mut slots = self.free_slots();
        slots.retain(|slot| {
            !self.schema.slot(*slot).is_positional
                && words(*slot).any(|word| word == own_word || word == "term")
                && self.may_be_entry_term(*slot)
        });
        Column::literal(slots).only_slot()
    }

    /// Returns the slot that is named like `pi` if `term_slot` is named like `pt`.
    fn find_abbreviated_index(&self, term_slot: usize) -> Option<usize> {
        let name = |slot: usize| self.schema.slot(slot).name.as_str();
        let mut slots = self.schema.integer_slots();
        slots.find(|slot| is_abbreviated_pair(name(*slot), name(term_slot)))
    }

    /// Keeps only the `slots` that seem to describe an entry, unless there are none. Such a slot
    /// has a name that begins like that of the entry's term, as `tip.slot` and `tip.epoch` do. If
    /// that term has no known slot yet, it is one of a pair.
    pub(super) fn prefer_entry_slots(&self, slots: &mut Vec<usize>) {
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
                let mut slots = self.free_slots();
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

    /// Fills in the arguments of this type's RPCs.
    pub(super) fn fill_in(&self, rpcs: &mut [RaftRpc]) {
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

impl Columns {
    /// Reads a request whose type has this kind into `rpc`.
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
        rpc.entry_count = message.list_len().map(|count| count as u64);
        rpc.kind = match kind {
            RpcKind::Vote => self.classify_vote(schema, message),
            _ => kind,
        };
        rpc.term = self.term.read(schema, message);
        rpc.index_term = self.index_term.read(schema, message);
        rpc.commit = self.commit.read(schema, message);
        // A flag such as `is_heartbeat` may tell the follower to skip the consistency check.
        // Accepting the request then proves nothing about `prevLogIndex`.
        if !(kind == RpcKind::Append && has_flag_set) {
            // A leader may send term 0 for an entry that is in its snapshot.
            let last_term = rpc.index_term.filter(|_| !rpc.is_from_leader());
            rpc.index = self.index.read_index(schema, message, last_term);
        }
    }

    /// Decides whether a call of RequestVote asks for a real vote. Any field that is not in
    /// Figure 2 could turn it into something else, such as Pre-Vote.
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
