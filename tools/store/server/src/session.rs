//! Serves one Redis client: reads its commands, runs them in order, and sends the replies.

use crate::clerk_pool::{ClerkPool, CommandNotRun};
use crate::command::{self, Command, DataCommand};
use crate::info::{self, Statistics};
use crate::reply_queue::{MAX_UNREAD_BYTES, ReplyQueue};
use crate::resp::{self, Protocol, Reply, Request};
use kvraft::Clerk;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::io::{self, BufReader};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long a command waits for a leader. This is shorter than the usual timeouts of clients, so
/// they get an error instead of sending the command again.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(3);

/// How many commands in a row may be rejected because the client is not reading its replies. After
/// that, the connection is closed, because the queued error replies use memory too.
const MAX_REJECTED_COMMANDS: usize = 100_000;

/// The state that all sessions of a server share.
pub(crate) struct SharedSessionState {
    pub(crate) clerks: ClerkPool,
    pub(crate) statistics: Statistics,
    pub(crate) max_command_bytes: usize,
}

/// The state of one client's connection.
pub(crate) struct Session<'a> {
    shared: &'a SharedSessionState,
    stream: &'a mut BufReader<TcpStream>,
    id: usize,
    name: Vec<u8>,
    protocol: Protocol,
    /// Whether the client has started a transaction with `MULTI`, and has not yet ended it with
    /// `EXEC` or `DISCARD`.
    ///
    /// The store has no transactions, so it rejects every command inside one. It accepts `MULTI`
    /// itself, because client libraries mishandle an error there. Some send the commands without
    /// waiting for the reply, and others never end the transaction.
    is_in_transaction: bool,
    /// Whether a command in the client's current batch of pipelined commands timed out while
    /// waiting for a leader. The rest of the batch then does not wait for one.
    has_leader_wait_timed_out: bool,
    is_closing: bool,
}

impl<'a> Session<'a> {
    pub(crate) fn new(
        shared: &'a SharedSessionState,
        stream: &'a mut BufReader<TcpStream>,
    ) -> Session<'a> {
        let earlier_clients = &shared.statistics.total_clients;
        Session {
            shared,
            stream,
            id: earlier_clients.fetch_add(1, Ordering::Relaxed) + 1,
            name: Vec::new(),
            protocol: Protocol::Resp2,
            is_in_transaction: false,
            has_leader_wait_timed_out: false,
            is_closing: false,
        }
    }

    /// Answers `request` and all later ones, until the connection ends.
    pub(crate) fn run(mut self, request: io::Result<Request>) -> io::Result<()> {
        let mut replies = ReplyQueue::new(self.stream.get_ref())?;
        let result = self.answer_all(request, &mut replies);
        if let Err(error) = &result
            && error.kind() == io::ErrorKind::InvalidData
        {
            let reply = Reply::error(format!("Protocol error: {error}"));
            replies.send(self.stream.get_ref(), reply.encode(self.protocol))?;
        }
        replies.finish(self.stream.get_ref());
        result
    }

    fn answer_all(
        &mut self,
        first_request: io::Result<Request>,
        replies: &mut ReplyQueue,
    ) -> io::Result<()> {
        let max_bytes = self.shared.max_command_bytes;
        let mut request = first_request?;
        let mut rejected_commands = 0;
        loop {
            let has_room = replies.wait_for_room();
            rejected_commands = if has_room { 0 } else { rejected_commands + 1 };
            if rejected_commands > MAX_REJECTED_COMMANDS {
                return self.stream.get_ref().shutdown(Shutdown::Both);
            }
            let reply = match request {
                Request::Words(words) if is_http(&words[0]) => return Ok(()),
                Request::Words(words) => self.answer(&words, has_room),
                Request::TooLarge => Reply::error(format!(
                    "the command exceeds this store's limit of {max_bytes} bytes"
                )),
            };
            let total_commands = &self.shared.statistics.total_commands;
            total_commands.fetch_add(1, Ordering::Relaxed);
            replies.send(self.stream.get_ref(), reply.encode(self.protocol))?;
            if self.is_closing {
                return Ok(());
            }
            if self.stream.buffer().is_empty() {
                self.has_leader_wait_timed_out = false;
            }
            request = resp::read_request(self.stream, max_bytes)?;
        }
    }

    /// Runs a command. If the reply queue is full (`has_room` is false), the command is rejected,
    /// unless it is `QUIT` or it starts or ends a transaction.
    fn answer(&mut self, words: &[Vec<u8>], has_room: bool) -> Reply {
        let command = match command::parse(&words[0], &words[1..]) {
            Ok(command) => command,
            Err(error) => return error,
        };
        match command {
            Command::Quit => {
                self.is_closing = true;
                Reply::OK
            }
            Command::Multi => {
                self.is_in_transaction = true;
                Reply::OK
            }
            Command::Exec if self.is_in_transaction => {
                self.is_in_transaction = false;
                Reply::Error("EXECABORT Transaction discarded, because this store has none.".into())
            }
            Command::Discard if self.is_in_transaction => {
                self.is_in_transaction = false;
                Reply::OK
            }
            _ if self.is_in_transaction => command::not_atomic_error("A transaction (MULTI)"),
            _ if !has_room => Reply::error(format!(
                "the command did not run, because {MAX_UNREAD_BYTES} bytes of replies are unread. \
                 Send shorter pipelines."
            )),
            Command::Exec => Reply::error("EXEC without MULTI"),
            Command::Discard => Reply::error("DISCARD without MULTI"),
            Command::Data(command) => {
                self.answer_with_clerk(&command, words.iter().map(Vec::len).sum())
            }
            Command::Hello {
                protocol,
                client_name,
            } => {
                self.protocol = protocol.unwrap_or(self.protocol);
                if let Some(name) = client_name {
                    self.name = name.to_vec();
                }
                info::hello_reply(self.protocol, self.id)
            }
            Command::Info { sections } => {
                let blocked_clients = self.shared.clerks.waiting_count();
                info::info_reply(sections, &self.shared.statistics, blocked_clients)
            }
            Command::ConfigGet { patterns } => {
                info::config_get_reply(patterns, self.shared.max_command_bytes)
            }
            Command::ClientId => Reply::Integer(self.id),
            Command::ClientGetName if self.name.is_empty() => Reply::Null,
            Command::ClientGetName => Reply::Bulk(self.name.clone()),
            Command::ClientSetName(name) => {
                self.name = name.to_vec();
                Reply::OK
            }
            Command::Stateless(reply) => reply,
        }
    }

    fn answer_with_clerk(&mut self, command: &DataCommand<'_>, command_bytes: usize) -> Reply {
        let timeout = if self.has_leader_wait_timed_out {
            Duration::ZERO
        } else {
            LEADER_WAIT_TIMEOUT
        };
        let result = self.shared.clerks.with_clerk(
            command_bytes,
            timeout,
            || has_disconnected(self.stream.get_ref()),
            |clerk| execute(clerk, command),
        );
        match result {
            Ok(reply) => reply,
            Err(CommandNotRun::NoLeader) => {
                self.has_leader_wait_timed_out = true;
                Reply::Error(
                    "CLUSTERDOWN This server cannot reach a leader with a majority. \
                     The command did not run."
                        .into(),
                )
            }
            Err(CommandNotRun::ClientDisconnected) => {
                self.is_closing = true;
                // A client that closed only its sending side can still read this.
                Reply::error("the command did not run, because the client left while it waited")
            }
        }
    }
}

fn execute(clerk: &mut Clerk, command: &DataCommand<'_>) -> Reply {
    // The lab's service does not distinguish an empty value from a missing key.
    match command {
        DataCommand::Get { key } => match clerk.get(key) {
            value if value.is_empty() => Reply::Null,
            value => Reply::text(value),
        },
        DataCommand::Set { key, value } => {
            clerk.put(key, value);
            Reply::OK
        }
        DataCommand::Append { key, value } => {
            clerk.append(key, value);
            // Another client may write before this read, so the length can be stale.
            Reply::Integer(clerk.get(key).len())
        }
        DataCommand::Del { keys } => {
            let mut deleted = 0;
            for key in keys {
                // Another client may write after this read, so the count can be stale.
                if !clerk.get(key).is_empty() {
                    clerk.put(key, "");
                    deleted += 1;
                }
            }
            Reply::Integer(deleted)
        }
        DataCommand::Exists { keys } => {
            Reply::Integer(keys.iter().filter(|key| !clerk.get(key).is_empty()).count())
        }
        DataCommand::Strlen { key } => Reply::Integer(clerk.get(key).len()),
    }
}

/// Returns whether a command's name shows that the input is really an HTTP request.
///
/// Any web page can make a browser send such a request to localhost. The lines of its body must not
/// be run as commands.
fn is_http(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"POST") || name.eq_ignore_ascii_case(b"Host:")
}

/// Whether the client has closed the connection. Does not block or consume any input.
fn has_disconnected(socket: &TcpStream) -> bool {
    // Linux reports the hang-up even if unread commands precede it.
    #[cfg(all(target_os = "linux", not(as_macos)))]
    let hang_up = PollFlags::HUP | PollFlags::RDHUP;
    #[cfg(any(as_macos, not(target_os = "linux")))]
    let hang_up = PollFlags::HUP;

    let mut sockets = [PollFd::new(socket, PollFlags::IN | hang_up)];
    if !matches!(poll(&mut sockets, Some(&Timespec::default())), Ok(1)) {
        return false;
    }
    sockets[0].revents().intersects(hang_up) || !matches!(socket.peek(&mut [0]), Ok(1))
}
