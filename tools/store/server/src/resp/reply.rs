//! Replies to clients, and their encoding.

/// A version of RESP. A connection starts with RESP2, and `HELLO 3` switches it to RESP3.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Protocol {
    Resp2 = 2,
    Resp3 = 3,
}

/// The reply to one command.
#[derive(Debug, PartialEq)]
pub(crate) enum Reply {
    Status(&'static str),
    /// An error message, whose first word is a code such as `ERR`.
    Error(String),
    Integer(usize),
    Bulk(Vec<u8>),
    /// Text that `redis-cli` should print as it is. RESP2 sends it as a bulk string.
    Verbatim(String),
    Null,
    Array(Vec<Reply>),
    /// Named values. RESP2 sends them as a flat array.
    Map(Vec<(&'static str, Reply)>),
}

impl Reply {
    pub(crate) const OK: Reply = Reply::Status("OK");

    /// Creates an error with the generic code `ERR`.
    pub(crate) fn error(message: impl std::fmt::Display) -> Reply {
        Reply::Error(format!("ERR {message}"))
    }

    pub(crate) fn text(text: impl Into<String>) -> Reply {
        Reply::Bulk(text.into().into_bytes())
    }

    pub(crate) fn encode(&self, protocol: Protocol) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out, protocol);
        out
    }

    fn encode_into(&self, out: &mut Vec<u8>, protocol: Protocol) {
        let is_resp3 = protocol == Protocol::Resp3;
        match self {
            Reply::Status(status) => encode_line(out, '+', status),
            // A message may quote the client's text, which must not end the line early.
            Reply::Error(message) => encode_line(out, '-', message.replace(char::is_control, " ")),
            Reply::Integer(number) => encode_line(out, ':', number),
            Reply::Bulk(bytes) => encode_string(out, bytes),
            Reply::Verbatim(text) if is_resp3 => {
                let body = format!("txt:{text}");
                encode_line(out, '=', format_args!("{}\r\n{body}", body.len()));
            }
            Reply::Verbatim(text) => encode_string(out, text.as_bytes()),
            Reply::Null if is_resp3 => encode_line(out, '_', ""),
            Reply::Null => encode_line(out, '$', -1),
            Reply::Array(items) => {
                encode_line(out, '*', items.len());
                for item in items {
                    item.encode_into(out, protocol);
                }
            }
            Reply::Map(entries) => {
                match protocol {
                    Protocol::Resp2 => encode_line(out, '*', 2 * entries.len()),
                    Protocol::Resp3 => encode_line(out, '%', entries.len()),
                }
                for (name, value) in entries {
                    encode_string(out, name.as_bytes());
                    value.encode_into(out, protocol);
                }
            }
        }
    }
}

fn encode_line(out: &mut Vec<u8>, marker: char, text: impl std::fmt::Display) {
    out.extend_from_slice(format!("{marker}{text}\r\n").as_bytes());
}

pub(super) fn encode_string(out: &mut Vec<u8>, bytes: &[u8]) {
    encode_line(out, '$', bytes.len());
    out.reserve(bytes.len() + 2);
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_and_nulls_depend_on_the_protocol() {
        let reply = Reply::Map(vec![("a", Reply::Null)]);
        assert_eq!(reply.encode(Protocol::Resp2), b"*2\r\n$1\r\na\r\n$-1\r\n");
        assert_eq!(reply.encode(Protocol::Resp3), b"%1\r\n$1\r\na\r\n_\r\n");
    }

    #[test]
    fn an_error_stays_on_one_line() {
        let reply = Reply::error("a\r\n+OK");
        assert_eq!(reply.encode(Protocol::Resp2), b"-ERR a  +OK\r\n");
    }
}
