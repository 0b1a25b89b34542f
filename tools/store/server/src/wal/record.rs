//! The records of a write-ahead log.
//!
//! A record consists of this header, then Raft's state, and then the snapshot:
//!
//! | Bytes | Field |
//! | --- | --- |
//! | 1 | The kind of save |
//! | 8 | The length of the state |
//! | 8 | The length of the snapshot |
//! | 4 | The checksum of the state and the snapshot |
//! | 4 | The checksum of the fields above |
//!
//! Numbers are little-endian, and checksums are CRC-32.

use raft::Change;

pub(super) const HEADER_BYTES: usize = 25;

/// The upper bound on the length of the state or the snapshot in a valid record header. It makes it
/// far less likely that arbitrary bytes look like a header by chance.
const MAX_STATE_OR_SNAPSHOT_BYTES: u64 = 1 << 40;

pub(super) fn encode(kind: RecordKind, state: &[u8], snapshot: &[u8]) -> Vec<u8> {
    let header = Header {
        kind,
        state_bytes: state.len() as u64,
        snapshot_bytes: snapshot.len() as u64,
        body_checksum: body_checksum(state, snapshot),
    };
    [&header.encode(), state, snapshot].concat()
}

/// Given `bytes` that start with an invalid record, returns whether more data follows that record.
/// If so, the log is damaged, because a crash can interrupt only the last write.
pub(super) fn has_later_record(bytes: &[u8]) -> bool {
    match bytes.get(..HEADER_BYTES).and_then(Header::decode) {
        Some(header) => {
            let length = HEADER_BYTES + (header.state_bytes + header.snapshot_bytes) as usize;
            bytes.iter().skip(length).any(|byte| *byte != 0)
        }
        None => bytes
            .windows(HEADER_BYTES)
            .any(|bytes| Header::decode(bytes).is_some()),
    }
}

/// Decodes the first record in `records`, and advances the slice past it. Returns `None` if that
/// record is incomplete or has a wrong checksum.
pub(super) fn decode_next<'a>(records: &mut &'a [u8]) -> Option<Change<'a>> {
    let (header, rest) = records.split_at_checked(HEADER_BYTES)?;
    let header = Header::decode(header)?;
    let (state, rest) = rest.split_at_checked(header.state_bytes as usize)?;
    let (snapshot, rest) = rest.split_at_checked(header.snapshot_bytes as usize)?;
    if header.body_checksum != body_checksum(state, snapshot) {
        return None;
    }
    *records = rest;
    Some(match header.kind {
        RecordKind::Append => Change::Append(state),
        RecordKind::State => Change::State(state.to_vec()),
        RecordKind::StateAndSnapshot => Change::StateAndSnapshot(state.to_vec(), snapshot.into()),
    })
}

pub(super) fn body_checksum(state: &[u8], snapshot: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(state);
    hasher.update(snapshot);
    hasher.finalize()
}

/// Returns `numbers` followed by their checksum, as the small files beside a log store them.
pub(super) fn encode_numbers(numbers: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::from_iter(numbers.iter().flat_map(|number| number.to_le_bytes()));
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

/// Undoes [`encode_numbers`]. Returns `None` if the length or the checksum is wrong.
pub(super) fn decode_numbers<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let (fields, checksum) = bytes.split_last_chunk()?;
    let (numbers, []) = fields.as_chunks() else {
        return None;
    };
    let numbers: [_; N] = numbers.try_into().ok()?;
    let is_intact = crc32fast::hash(fields) == u32::from_le_bytes(*checksum);
    is_intact.then(|| numbers.map(u64::from_le_bytes))
}

/// The kind of [`Change`] that a record holds.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum RecordKind {
    #[default]
    Append = 0,
    State = 1,
    StateAndSnapshot = 2,
}

struct Header {
    kind: RecordKind,
    state_bytes: u64,
    snapshot_bytes: u64,
    body_checksum: u32,
}

impl Header {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![self.kind as u8];
        bytes.extend(self.state_bytes.to_le_bytes());
        bytes.extend(self.snapshot_bytes.to_le_bytes());
        bytes.extend(self.body_checksum.to_le_bytes());
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    /// Returns `None` unless `bytes` is a valid header.
    fn decode(bytes: &[u8]) -> Option<Header> {
        let (fields, checksum) = bytes.split_last_chunk()?;
        let (kind, rest) = fields.split_first()?;
        let (state_bytes, rest) = rest.split_first_chunk()?;
        let (snapshot_bytes, rest) = rest.split_first_chunk()?;
        let header = Header {
            kind: match kind {
                0 => RecordKind::Append,
                1 => RecordKind::State,
                2 => RecordKind::StateAndSnapshot,
                _ => return None,
            },
            state_bytes: u64::from_le_bytes(*state_bytes),
            snapshot_bytes: u64::from_le_bytes(*snapshot_bytes),
            body_checksum: u32::from_le_bytes(*rest.first_chunk()?),
        };
        let is_valid = header.state_bytes.max(header.snapshot_bytes) < MAX_STATE_OR_SNAPSHOT_BYTES
            && crc32fast::hash(fields) == u32::from_le_bytes(*checksum);
        is_valid.then_some(header)
    }
}
