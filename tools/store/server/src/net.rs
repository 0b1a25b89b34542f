//! RPCs between processes. A message is an array of byte strings, encoded as in Redis's protocol: servers and clients use the same port.
//!
//! A connection between servers begins with a proof, by both sides, that they know the secret of the servers. It then carries one RPC at a time: the
//! method and the arguments, and then the reply, or nothing if the request is refused.

use chacha20::ChaCha20Rng;
use labrpc::{Answer, Server, Transport};
use parking_lot::Mutex;
use rand::{Rng, SeedableRng};
use std::collections::HashMap;
use std::io::{BufRead, BufReader, Error, ErrorKind, Read, Result, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The most bytes of a message from a server. A snapshot travels in one message.
const LONGEST: usize = 1 << 30;

/// A request of fewer bytes fits into the buffers of a connection.
const SHORT: usize = 1 << 16;

/// How long a server may take to accept a connection, and to reply.
const TO_ACCEPT: Duration = Duration::from_millis(500);
const TO_REPLY: Duration = Duration::from_secs(1);

/// How long a failed RPC takes at least: who repeats it at once would keep the processor busy.
const TO_FAIL: Duration = Duration::from_millis(20);

/// The delay of a link through which nothing gets.
pub const CUT: u64 = u64::MAX;

fn wrong(what: &str) -> Error {
    Error::new(ErrorKind::InvalidData, what)
}

/// Reads a message of at most `most` bytes. An error of the kind `InvalidData` says what is wrong with it.
pub fn read(stream: &mut impl BufRead, most: usize) -> Result<Vec<Vec<u8>>> {
    let (count, mut left) = (number(stream, b'*', 1000)?, most);
    let string = |_| {
        let length = number(stream, b'$', left)?;
        left -= length;
        // Takes memory for what has come, not for what is announced.
        let mut string = Vec::with_capacity(length.min(1 << 16) + 2);
        stream.take(length as u64 + 2).read_to_end(&mut string)?;
        let is_whole = string.len() == length + 2 && string.split_off(length) == b"\r\n";
        if is_whole {
            Ok(string)
        } else {
            Err(wrong("a string does not end where it should"))
        }
    };
    (0..count).map(string).collect()
}

fn number(stream: &mut impl BufRead, sign: u8, most: usize) -> Result<usize> {
    let mut line = Vec::new();
    if stream.take(32).read_until(b'\n', &mut line)? == 0 {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let digits = line
        .strip_prefix(&[sign])
        .and_then(|line| line.strip_suffix(b"\r\n"));
    let number = digits.and_then(|digits| std::str::from_utf8(digits).ok()?.parse().ok());
    number
        .filter(|number| *number <= most)
        .ok_or_else(|| wrong("not Redis's protocol, or too large"))
}

fn write(mut stream: &TcpStream, strings: &[&[u8]]) -> Result<()> {
    let mut message = format!("*{}\r\n", strings.len()).into_bytes();
    for string in strings {
        message.extend(format!("${}\r\n", string.len()).bytes());
        message.extend_from_slice(string);
        message.extend(b"\r\n");
    }
    stream.write_all(&message)
}

/// The servers, as one process sees them.
#[derive(Default)]
pub struct Peers {
    /// Where each server listens.
    pub addresses: Vec<String>,
    /// What they all know.
    pub secret: [u8; 32],
    /// The number of the server in this process. None: this is a client.
    pub me: Option<usize>,
    /// The challenge with which the server in this process looks for itself. None: it has found itself, or does not look.
    pub sought: Mutex<Option<[u8; 8]>>,
    /// The server in this process, once it runs.
    pub own: OnceLock<Server>,
    /// What was logged, and when it happened last.
    pub logged: Mutex<HashMap<String, Instant>>,
}

impl Peers {
    /// What a server is called: "server 1 of 3".
    pub fn title(&self, number: usize) -> String {
        format!("server {number} of {}", self.addresses.len())
    }

    /// Whom a connection is meant for. Lists that differ must not meet: two servers would take themselves for the same one.
    fn callee(&self, number: usize) -> String {
        format!("server {number} of {}", self.addresses.join(","))
    }

    /// The ways to all servers.
    pub fn links(self: &Arc<Peers>) -> Vec<Arc<Link>> {
        let link = |to| {
            Arc::new(Link {
                peers: self.clone(),
                to,
                ..Link::default()
            })
        };
        (0..self.addresses.len()).map(link).collect()
    }

    /// What only who knows the secret can answer to a challenge: the key stream of `ChaCha20`, from a place that each side has for itself.
    fn proof(&self, challenge: &[u8], side: u64) -> [u8; 32] {
        let mut stream = ChaCha20Rng::from_seed(self.secret);
        stream.set_stream(challenge.try_into().map_or(0, u64::from_le_bytes));
        stream.set_block_pos(side);
        std::array::from_fn(|_| stream.next_u32() as u8)
    }

    /// Logs an error. One that comes again and again is logged when it comes first, and after a minute without it.
    pub fn log(&self, error: String) {
        let mut logged = self.logged.lock();
        logged.retain(|_, last| last.elapsed() < Duration::from_secs(60));
        if logged.insert(error.clone(), Instant::now()).is_none() {
            log::error!("{error}");
        }
    }

    /// Waits until the address of this server has led to this process. If two machines have the same `ME`, it leads one of them to the other.
    pub fn find_itself(&self, me: usize) -> anyhow::Result<()> {
        let address = &self.addresses[me];
        loop {
            match self.connect(me) {
                Ok(_) if self.sought.lock().is_none() => return Ok(()),
                Err(e) if e.kind() != ErrorKind::InvalidData => {
                    self.log(format!(
                        "server {me} waits until it can reach itself at {address}: {e}"
                    ));
                    sleep(TO_ACCEPT);
                }
                _ => anyhow::bail!(
                    "ME={me} belongs to {address}, where another server answers: ME must be the place of this machine in PEERS"
                ),
            }
        }
    }

    fn connect(&self, to: usize) -> Result<BufReader<TcpStream>> {
        let address = self.addresses[to]
            .to_socket_addrs()?
            .next()
            .ok_or(ErrorKind::NotFound)?;
        let stream = TcpStream::connect_timeout(&address, TO_ACCEPT)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TO_ACCEPT))?;
        let own: [u8; 8] = rand::random();
        if self.me == Some(to) {
            *self.sought.lock() = Some(own);
        }
        write(&stream, &[b"PEER", self.callee(to).as_bytes(), &own])?;
        let mut stream = BufReader::new(stream);
        match &read(&mut stream, 1000)?[..] {
            [proof, challenge] if *proof == self.proof(&own, 0) => {
                write(stream.get_ref(), &[&self.proof(challenge, 1)])?;
            }
            _ => return Err(wrong("it does not know the secret of these servers")),
        }
        stream.get_ref().set_write_timeout(Some(TO_REPLY))?;
        stream.get_ref().set_read_timeout(Some(TO_REPLY))?;
        Ok(stream)
    }

    /// Serves another server, or a clerk outside, which has said `PEER`, whom it calls, and a challenge. Returns why the connection has ended.
    pub fn serve(&self, hello: &[Vec<u8>], mut stream: BufReader<TcpStream>) -> Result<()> {
        let [_, called, challenge] = hello else {
            return Err(wrong("its greeting is not complete"));
        };
        self.sought.lock().take_if(|sought| *challenge == *sought);
        let (me, own): (_, [u8; 8]) = (self.callee(self.me.unwrap_or_default()), rand::random());
        stream.get_ref().set_read_timeout(Some(TO_ACCEPT))?;
        write(stream.get_ref(), &[&self.proof(challenge, 0), &own])?;
        if read(&mut stream, 1000)? != [self.proof(&own, 1)] {
            return Err(wrong("it does not know the secret of these servers"));
        }
        if *called != me.as_bytes() {
            let called = String::from_utf8_lossy(called);
            return Err(wrong(&format!(
                "it calls {called}, and this is {me}: PEERS must be the same everywhere"
            )));
        }
        stream.get_ref().set_read_timeout(None)?;
        loop {
            let request = read(&mut stream, LONGEST)?;
            let [method, args] = &request[..] else {
                return Err(wrong("it sends what is no request"));
            };
            let reply = self.answer(&String::from_utf8_lossy(method), args);
            write(
                stream.get_ref(),
                &reply.iter().map(|reply| &reply[..]).collect::<Vec<_>>(),
            )?;
        }
    }

    /// The reply of this process's server. None: it does not run yet, or other code has sent the request.
    fn answer(&self, method: &str, args: &[u8]) -> Option<Vec<u8>> {
        self.own
            .get()?
            .answer(method, args)
            .inspect_err(|e| self.log(format!("refuses a request: {e}")))
            .ok()
    }
}

/// The way to one server.
#[derive(Default)]
pub struct Link {
    peers: Arc<Peers>,
    to: usize,
    /// How many microseconds a message takes longer, at most, or [`CUT`].
    pub delay: AtomicU64,
    /// Connections that carry no RPC now.
    idle: Mutex<Vec<BufReader<TcpStream>>>,
}

impl Link {
    /// Lets a message wait, or not pass.
    fn pass(&self) -> Result<()> {
        match self.delay.load(Relaxed) {
            0 => {}
            CUT => return Err(ErrorKind::NotConnected.into()),
            delay => sleep(Duration::from_micros(rand::random_range(0..delay))),
        }
        Ok(())
    }

    /// Sends a request through an idle connection, if there is one. A short request does not have to wait there.
    fn send_short(&self, method: &str, args: &[u8]) -> Option<Result<BufReader<TcpStream>>> {
        let is_short = args.len() < SHORT && self.delay.load(Relaxed) == 0;
        let stream = self.idle.lock().pop_if(|_| is_short)?;
        Some(write(stream.get_ref(), &[method.as_bytes(), args]).map(|()| stream))
    }

    /// Waits for the reply to a request. `sent`: where it was sent already.
    fn call(
        &self,
        method: &str,
        args: &[u8],
        sent: Option<Result<BufReader<TcpStream>>>,
    ) -> Result<Option<Vec<u8>>> {
        if self.peers.me == Some(self.to) {
            return Ok(self.peers.answer(method, args));
        }
        let mut stream = if let Some(sent) = sent {
            sent?
        } else {
            self.pass()?;
            let idle = self.idle.lock().pop();
            let stream = idle.map_or_else(|| self.peers.connect(self.to), Ok)?;
            // A snapshot of 100 MB has eleven seconds.
            let time = TO_REPLY + Duration::from_micros(args.len() as u64 / 10);
            stream.get_ref().set_read_timeout(Some(time))?;
            write(stream.get_ref(), &[method.as_bytes(), args])?;
            stream
        };
        let reply = read(&mut stream, LONGEST)?.pop();
        // The others have the usual time.
        if args.len() < SHORT {
            self.idle.lock().push(stream);
        }
        self.pass().map(|()| reply)
    }
}

impl Transport for Link {
    fn send(self: Arc<Link>, svc_meth: &str, args: Vec<u8>) -> Answer {
        let (method, sent) = (svc_meth.to_string(), self.send_short(svc_meth, &args));
        Box::new(move || {
            let reply = self.call(&method, &args, sent).unwrap_or_else(|e| {
                // The others are probably broken too.
                self.idle.lock().clear();
                if e.kind() == ErrorKind::InvalidData {
                    self.peers
                        .log(format!("{}: {e}", self.peers.addresses[self.to]));
                }
                None
            });
            if reply.is_none() {
                sleep(TO_FAIL);
            }
            reply
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_does_not_take_the_place_of_another() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let addresses = vec![listener.local_addr().unwrap().to_string()];
        let new = || {
            Arc::new(Peers {
                addresses: addresses.clone(),
                me: Some(0),
                ..Peers::default()
            })
        };
        let (server, other) = (new(), new());
        std::thread::spawn({
            let (server, end) = (
                server.clone(),
                labrpc::ClientEnd::over(server.links().remove(0)),
            );
            move || crate::redis::listen(&listener, &server, &[end])
        });
        server.find_itself(0).unwrap();
        let error = other.find_itself(0).unwrap_err().to_string();
        assert!(
            error.contains(&addresses[0]) && error.contains("ME=0"),
            "{error}"
        );
    }

    #[test]
    fn only_whole_messages_are_read() {
        let message = b"*2\r\n$3\r\nGET\r\n$6\r\na\r\n*1x\r\n";
        assert_eq!(
            read(&mut &message[..], 9).unwrap(),
            [&b"GET"[..], b"a\r\n*1x"]
        );
        (0..message.len())
            .for_each(|end| assert!(read(&mut &message[..end], 9).is_err(), "{end} bytes"));
        let huge = "*1\r\n$99999999999999999999\r\n";
        for wrong in [
            "*-1\r\n",
            "*1001\r\n",
            "*1\r\n$10\r\n0123456789\r\n",
            huge,
            "*1\r\n$1\r\nabc",
            "GET x\r\n",
        ] {
            assert!(read(&mut wrong.as_bytes(), 9).is_err(), "{wrong:?}");
        }
    }
}
