//! Finds a request that is sent over and over while a test makes no progress.

use crate::child::call_sites::describe_call_site;
use record::{RecordedRpcs, Rpc, Sender};
use report::{Diagnosis, format_reply, format_request};
use std::collections::BTreeMap;
use std::time::Duration;

/// A storm has at least this many requests of one method from one sender to one server.
const MIN_REQUESTS: usize = 100;

/// They are sent within this time, in which the tests allow about ten heartbeats.
const STORM_PERIOD: Duration = Duration::from_secs(1);

/// How many of the newest RPCs are read. No RPC can be sent meanwhile.
const MAX_READ_RPCS: usize = 10_000;

/// The requests of one method that one sender keeps sending.
pub(in crate::child) struct Storm {
    sender: Sender,
    method: String,
    /// The requests per second, to all servers.
    pub(in crate::child) rate: usize,
    /// Quotes a recent request and its reply.
    example: String,
    /// The line that sent that request. Only a simulation records it.
    place: Option<String>,
}

impl Storm {
    /// Looks for a storm in the last second of the recorded RPCs, but not before `since`.
    pub(in crate::child) fn find(since: Duration) -> Option<Storm> {
        let (mut storm, id) = record::with_rpcs(|rpcs, _| Storm::find_in(rpcs, since))?;
        storm.place = record::request_call_site(id).and_then(|site| describe_call_site(site, 1));
        Some(storm)
    }

    /// Also returns the ID of the quoted request.
    fn find_in(rpcs: &RecordedRpcs, since: Duration) -> Option<(Storm, u64)> {
        let newest = rpcs.iter().next_back()?;
        let since = since.max(newest.sent().saturating_sub(STORM_PERIOD));
        let latest = rpcs.iter().rev().take(MAX_READ_RPCS);
        let recent = Vec::from_iter(latest.take_while(|rpc| rpc.sent() >= since));
        let oldest = recent.last()?;

        let mut streams: BTreeMap<_, Vec<&Rpc>> = BTreeMap::new();
        for rpc in &recent {
            let sender = match &rpc.sender {
                Sender::Server(server) => Ok(*server),
                Sender::Client(name) => Err(name),
                Sender::Crashed(_) => continue,
            };
            let key = (sender, rpc.method, rpc.server);
            streams.entry(key).or_default().push(rpc);
        }
        let stream = streams.values().max_by_key(|stream| stream.len())?;
        let answered = stream.iter().find(|rpc| rpc.raw_reply().is_some());
        let example = answered.unwrap_or(&stream[0]);

        // The recording leaves out repeats between servers, but their IDs are missing too.
        let omitted = (newest.id() - oldest.id()) as usize + 1 - recent.len();
        let is_of_server = |rpc: &Rpc| matches!(rpc.sender, Sender::Server(_));
        let kept = recent.iter().filter(|rpc| is_of_server(rpc)).count();
        let with_repeats = |count: usize| match is_of_server(example) {
            true => count + omitted * count / kept,
            false => count,
        };
        if with_repeats(stream.len()) < MIN_REQUESTS {
            return None;
        }
        let is_alike = |rpc: &Rpc| rpc.sender == example.sender && rpc.method == example.method;
        let count = with_repeats(recent.iter().filter(|rpc| is_alike(rpc)).count());
        let duration = (newest.sent() - oldest.sent()).max(Duration::from_millis(1));
        let storm = Storm {
            sender: example.sender.clone(),
            method: rpcs.methods[usize::from(example.method)].name.clone(),
            rate: round_to_two_digits((count as f64 / duration.as_secs_f64()) as usize),
            example: quote(rpcs, example),
            place: None,
        };
        Some((storm, example.id()))
    }

    pub(super) fn is_of_server(&self) -> bool {
        matches!(self.sender, Sender::Server(_))
    }

    fn describe_rate(&self) -> String {
        format!("sends {} about {} times a second", self.method, self.rate)
    }

    /// Returns the facts as indented lines.
    pub(super) fn format(&self) -> String {
        let sender = match &self.sender {
            Sender::Client(name) => name.to_string(),
            Sender::Server(server) | Sender::Crashed(server) => format!("server {server}"),
        };
        let mut text = format!("  RPC storm: {sender} {}", self.describe_rate());
        if let Some(place) = &self.place {
            text += &format!(", at {place}");
        }
        format!("{text}\n  {}", self.example)
    }

    pub(in crate::child) fn diagnosis(&self) -> Diagnosis {
        let sender = match &self.sender {
            Sender::Server(server) => format!("Server {server}"),
            _ => "A clerk".to_string(),
        };
        let summary = format!("RPC storm. {sender} {}.", self.describe_rate());
        let rule = "a request is repeated only after a timeout, or with something new to say";
        let mut diagnosis = Diagnosis::new(summary, rule);
        if let Some(place) = &self.place {
            diagnosis = diagnosis.note(format!("it is sent at {place}"));
        }
        diagnosis
            .note(self.example.clone())
            .help("check the condition for sending it, and that sending it resets its timer")
            .help("check that a reply does not cause further requests without end")
    }
}

fn quote(rpcs: &RecordedRpcs, rpc: &Rpc) -> String {
    let server = rpc.server.map(|server| format!("server {server}"));
    let server = server.unwrap_or("a server".to_string());
    let or_missing = |text: Option<String>| text.unwrap_or("(not recorded)".to_string());
    let request = or_missing(format_request(rpcs, rpc));
    match rpc.raw_reply() {
        Some(_) => {
            let reply = or_missing(format_reply(rpcs, rpc));
            format!("for example, {server} got {request} and replied {reply}")
        }
        None => format!("for example, {server} was sent {request} and has not replied"),
    }
}

fn round_to_two_digits(number: usize) -> usize {
    let unit = 10_usize.pow(number.max(1).ilog10().saturating_sub(1));
    (number + unit / 2) / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;
    use labrpc::Step;

    /// Records that server 0 sends the same request to two servers for two seconds.
    fn find_rate(interval_micros: usize, since_secs: u64) -> Option<usize> {
        let mut rpcs = RecordedRpcs::default();
        rpcs.register_endpoint("end", Sender::Server(0));
        for micros in (0..2_000_000).step_by(interval_micros) {
            let at = Duration::from_micros(micros);
            for server in [1, 2] {
                let id = rpcs.record_request(at, "end", Some(server), "Raft.X", &[], None);
                rpcs.record_progress(at, id, Step::Ends(false));
            }
        }
        let found = Storm::find_in(&rpcs, Duration::from_secs(since_secs));
        found.map(|(storm, _)| storm.rate)
    }

    #[test]
    fn rate_includes_the_repeats_that_the_recording_left_out() {
        assert_eq!(find_rate(5_000, 0), Some(400));
        assert_eq!(find_rate(48, 0), Some(42_000));
    }

    #[test]
    fn fast_heartbeats_and_earlier_requests_are_no_storm() {
        assert_eq!(find_rate(20_000, 0), None);
        assert_eq!(find_rate(5_000, 2), None);
    }
}
