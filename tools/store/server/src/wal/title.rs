//! The first line of a write-ahead log, which names its format, its data and its owner.
//!
//! ```text
//! key/value server, format 1, server 1 of 3
//! key/value server, format 2, data 5c0e9d41b7a2f683, generation 7, server 1 of 3
//! ```
//!
//! Both formats have the same records. Opening a file in format 1 converts it to format 2.

const PREFIX: &str = "key/value server, format ";

/// No title is longer than this.
pub(super) const MAX_TITLE_BYTES: usize = 200;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Title {
    /// A random number, chosen when the server's data was created.
    pub(super) data_id: u64,
    /// How many times the log has been rewritten. Each compaction and each restart increases it.
    pub(super) generation: u64,
    /// A name such as "server 1 of 3".
    pub(super) owner: String,
}

impl Title {
    /// Creates a title with a new data ID.
    pub(super) fn new(owner: &str) -> Title {
        Title {
            data_id: rand::random(),
            generation: 0,
            owner: owner.to_string(),
        }
    }

    /// Parses the start of a file, and returns its title with the offset of the first record. A
    /// file in format 1 gets a new data ID.
    pub(super) fn parse(file: &[u8]) -> Option<(Title, usize)> {
        let mut start = file.iter().take(MAX_TITLE_BYTES);
        let line_bytes = start.position(|byte| *byte == b'\n')?;
        let line = str::from_utf8(&file[..line_bytes]).ok()?;
        let title = match line.strip_prefix(PREFIX)?.split_once(", ")? {
            ("1", owner) => Title::new(owner),
            ("2", fields) => {
                let (data_id, rest) = fields.strip_prefix("data ")?.split_once(", generation ")?;
                let (generation, owner) = rest.split_once(", ")?;
                Title {
                    data_id: u64::from_str_radix(data_id, 16).ok()?,
                    generation: generation.parse().ok()?,
                    owner: owner.to_string(),
                }
            }
            _ => return None,
        };
        Some((title, line_bytes + 1))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let Title {
            data_id,
            generation,
            owner,
        } = self;
        format!("{PREFIX}2, data {data_id:016x}, generation {generation}, {owner}\n").into_bytes()
    }
}
