//! Prints at once. Ignores errors: when nobody reads the output, there is nobody to be told.

use std::io::{Write, stdout};

pub fn say(line: &str) {
    print(&format!("{line}\n"));
}

pub fn print(text: &str) {
    let mut stdout = stdout().lock();
    let _ = stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush());
}
