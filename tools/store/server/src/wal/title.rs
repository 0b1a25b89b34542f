//! The first line of a write-ahead log, which names its format, its data and its owner.
//!
//! ```text
//! key/value server, format 1, server 1 of 3
//! key/value server, format 2, data 5c0e9d41b7a2f683, generation 7, server 1 of 3
//! key/value server, format 3, data 5c0e9d41b7a2f683, generation 7, starts LIST, server 1 of 3
//! key/value server, format 4, data ..., generation 7, starts LIST, code 9b1f04ce, server 1 of 3
//! ```
//!
//! `LIST` has a word `ID:GENERATION:BYTES` for each of the server's incarnations. All formats have
//! the same records. Opening a file converts it to format 4.

use super::history::{Incarnation, Position};
use crate::fingerprint::Fingerprint;

const TITLE_PREFIX: &str = "key/value server, format ";

/// The first line of a write-ahead log, which says which server and which version of its data the
/// file holds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TitleLine {
    /// A random number that identifies this server's data. It is chosen when the log is first
    /// created, and changes only if the data is lost.
    pub(crate) data_id: u64,
    /// How many times the log has been rewritten. Each compaction and each restart increases it.
    pub(super) generation: u64,
    pub(super) incarnations: Vec<Incarnation>,
    /// The code that last wrote the data.
    pub(crate) fingerprint: Fingerprint,
    /// The server that the log belongs to, such as "server 1 of 3".
    pub(super) owner: String,
}

impl TitleLine {
    /// Creates a title with a new data ID.
    pub(crate) fn new(owner: &str, fingerprint: Fingerprint) -> TitleLine {
        TitleLine {
            data_id: rand::random(),
            generation: 0,
            incarnations: Vec::new(),
            fingerprint,
            owner: owner.to_string(),
        }
    }

    /// Parses the first line of a log `file`. Returns it with the offset at which the first record
    /// starts.
    ///
    /// Format 1 has no data ID, so a new random one is chosen for such a file.
    pub(super) fn parse(file: &[u8]) -> Option<(TitleLine, usize)> {
        let line_bytes = file.iter().position(|byte| *byte == b'\n')?;
        let line = str::from_utf8(&file[..line_bytes]).ok()?;
        let fields: Vec<&str> = line.strip_prefix(TITLE_PREFIX)?.split(", ").collect();
        let (format, fields) = fields.split_first()?;
        let (owner, fields) = fields.split_last()?;
        if !matches!(
            (*format, fields.len()),
            ("1", 0) | ("2", 2) | ("3", 3) | ("4", 4)
        ) {
            return None;
        }
        let mut title = TitleLine::new(owner, Fingerprint::unknown());
        if let [data_id, generation, ..] = fields {
            title.data_id = u64::from_str_radix(data_id.strip_prefix("data ")?, 16).ok()?;
            title.generation = generation.strip_prefix("generation ")?.parse().ok()?;
        }
        if let Some(starts) = fields.get(2) {
            let starts = starts.strip_prefix("starts")?.split_whitespace();
            title.incarnations = starts.map(parse_incarnation).collect::<Option<_>>()?;
        }
        if let Some(code) = fields.get(3) {
            title.fingerprint = Fingerprint(code.strip_prefix("code ")?.to_string());
        }
        Some((title, line_bytes + 1))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let TitleLine {
            data_id,
            generation,
            incarnations,
            fingerprint,
            owner,
        } = self;
        let mut line =
            format!("{TITLE_PREFIX}4, data {data_id:016x}, generation {generation}, starts");
        for Incarnation { id, start } in incarnations {
            line += &format!(" {id:x}:{}:{}", start.generation, start.bytes);
        }
        format!("{line}, code {fingerprint}, {owner}\n").into_bytes()
    }

    /// Returns the number of servers in the owner's cluster.
    pub(crate) fn server_count(&self) -> Option<usize> {
        self.owner.rsplit_once(" of ")?.1.parse().ok()
    }
}

fn parse_incarnation(word: &str) -> Option<Incarnation> {
    let (id, start) = word.split_once(':')?;
    let (generation, bytes) = start.split_once(':')?;
    Some(Incarnation {
        id: u64::from_str_radix(id, 16).ok()?,
        start: Position {
            generation: generation.parse().ok()?,
            bytes: bytes.parse().ok()?,
        },
    })
}
