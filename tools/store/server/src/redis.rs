//! Serves other servers, and clients of Redis. Each client has a clerk of its own, which finds the leader.

use crate::net::{Peers, read};
use kvraft::{Clerk, make_clerk};
use labrpc::ClientEnd;
use std::io::{BufReader, ErrorKind, Result, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

/// How many bytes a client's command may have.
const LONGEST: usize = 16 << 20;

/// How many connections there may be, each with a thread; and how many more, if these are servers.
const MOST: usize = 500;
const MORE: usize = 500;

/// What a client hears that is one too many.
const CROWDED: &str = "max number of clients reached";

/// Serves connections, for ever.
pub fn listen(listener: &TcpListener, peers: &Arc<Peers>, ends: &[ClientEnd]) -> ! {
    // Each connection holds a clone.
    let open = Arc::new(());
    loop {
        match listener.accept() {
            Ok((stream, from)) if Arc::strong_count(&open) <= MOST + MORE => {
                let (open, peers, ends) = (open.clone(), peers.clone(), ends.to_vec());
                labrpc::go(format!("serves {from}"), move || {
                    let is_crowded = Arc::strong_count(&open) > MOST;
                    match talk(stream, &peers, ends, is_crowded) {
                        Err(e) if e.kind() == ErrorKind::InvalidData => {
                            peers.log(format!("closes a connection from {}: {e}", from.ip()));
                        }
                        _ => {}
                    }
                });
            }
            Ok(_) => {}
            // There may be too many open files.
            Err(_) => sleep(Duration::from_millis(50)),
        }
    }
}

fn talk(stream: TcpStream, peers: &Peers, ends: Vec<ClientEnd>, is_crowded: bool) -> Result<()> {
    stream.set_nodelay(true)?;
    stream.set_read_timeout(is_crowded.then_some(Duration::from_secs(1)))?;
    let (mut clerk, mut stream) = (make_clerk(ends), BufReader::new(stream));
    loop {
        let words = read(&mut stream, LONGEST).inspect_err(|e| {
            let is_wrong = e.kind() == ErrorKind::InvalidData;
            let why = if is_wrong {
                &format!("Protocol error: {e}")
            } else {
                CROWDED
            };
            // Ignore the error: the connection ends in any case.
            let _ = write!(stream.get_ref(), "-ERR {why}\r\n");
        })?;
        match words.first() {
            Some(name) if name == b"PEER" => return peers.serve(&words, stream),
            _ if is_crowded => return write!(stream.get_ref(), "-ERR {CROWDED}\r\n"),
            _ => stream
                .get_ref()
                .write_all(answer(&mut clerk, &words).as_bytes())?,
        }
    }
}

fn answer(clerk: &mut Clerk, words: &[Vec<u8>]) -> String {
    let Ok(words) = words
        .iter()
        .map(|word| std::str::from_utf8(word))
        .collect::<std::result::Result<Vec<&str>, _>>()
    else {
        return "-ERR this store holds text: keys and values must be UTF-8\r\n".to_string();
    };
    let name = words.first().unwrap_or(&"").to_lowercase();
    let string = |text: &str| format!("${}\r\n{text}\r\n", text.len());
    match (&name[..], words.get(1..).unwrap_or_default()) {
        ("get", [key]) => match clerk.get(key) {
            // The lab's service does not tell an empty value from none.
            value if value.is_empty() => "$-1\r\n".to_string(),
            value => string(&value),
        },
        ("set", [key, value]) => {
            clerk.put(key, value);
            "+OK\r\n".to_string()
        }
        ("append", [key, value]) => {
            clerk.append(key, value);
            format!(":{}\r\n", clerk.get(key).len())
        }
        ("ping", []) => "+PONG\r\n".to_string(),
        // What redis-cli, redis-benchmark and libraries ask on their own.
        ("ping" | "echo", [text]) => string(text),
        ("client", [..]) | ("select", ["0"]) => "+OK\r\n".to_string(),
        ("config", [_, name]) => format!("*2\r\n{}$0\r\n\r\n", string(name)),
        ("command", _) => "*0\r\n".to_string(),
        ("set", [_, _, ..]) => "-ERR syntax error\r\n".to_string(),
        ("get" | "set" | "append" | "ping" | "echo", _) => {
            format!("-ERR wrong number of arguments for '{name}' command\r\n")
        }
        _ => format!("-ERR unknown command '{}'\r\n", name.escape_debug()),
    }
}
