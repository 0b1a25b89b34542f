//! Names a request by what it says, so that a step can find it again after the code has changed.

use crate::outline::Scalar;
use crate::rpcs::{RecordedRpcs, Rpc};

/// The number of values in a name, and the length of a text among them.
const MAX_VALUES: usize = 10;
const MAX_TEXT_CHARS: usize = 24;

impl RecordedRpcs {
    /// Returns a word such as `AppendEntries:1:0:4:1:2:3`, which has the request's method and its
    /// values outside of lists.
    ///
    /// A server's request is named by its numbers, which include its term and its position in the
    /// log, whatever the fields are called. A client's request is named by its texts, because its
    /// numbers include a random ID.
    pub fn request_name(&self, rpc: &Rpc) -> String {
        let method = &self.methods[usize::from(rpc.method)].name;
        let is_from_client = rpc.sender.client_name().is_some();
        let mut words = vec![to_word(method.rsplit('.').next().unwrap_or(method))];
        let mut list_depth = None;
        for field in self.args_fields(rpc) {
            if list_depth.is_some_and(|depth| field.depth > depth) {
                continue;
            }
            list_depth = matches!(field.value, Scalar::Length(_)).then_some(field.depth);
            match (&field.value, is_from_client) {
                (Scalar::Text(text), true) => words.push(to_word(text)),
                (Scalar::Number(number), false) => words.push((*number as i128).to_string()),
                (Scalar::Length(length), false) => words.push(length.to_string()),
                _ => {}
            }
        }
        words.truncate(1 + MAX_VALUES);
        words.join(":")
    }
}

/// Keeps only characters that need no quoting in a shell or a URL.
fn to_word(text: &str) -> String {
    let plain = text.chars().filter(char::is_ascii_alphanumeric);
    plain.take(MAX_TEXT_CHARS).collect()
}
