//! The grader's final check, which finds a service that runs on a single server.
//!
//! Such a service would pass the tests without failures, although it replicates nothing. The check
//! must not accuse a replicated service that has a bug, so it starts new servers, which the test
//! cannot have damaged, and it needs two facts:
//!
//! 1. A server that is cut off from all others acknowledges a write and returns it.
//! 2. The other servers cannot replace that server. Either they answer without any of several
//!    writes that were acknowledged long before, or they do not answer and that server serves
//!    whether or not it leads.
//!
//! | Solution | Fact 1 | Fact 2 |
//! | --- | --- | --- |
//! | The leader answers gets from its own map | no | |
//! | The leader replies before it commits | yes | no |
//! | The leader commits by the match index of server 2 alone | if server 2 leads | no |
//! | Server 1 does everything, and may also call `start` | yes | yes |
//! | Each leader uses its own map, and the followers apply nothing | yes | yes |

use super::appends::nth;
use super::checks::FAILOVER_TIMEOUT;
use crate::config::{Client, Config, make_config};
use crossbeam_channel::unbounded;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

const SERVER_COUNT: usize = 5;

/// The key and the values look like those of the tests, so a submission cannot special-case them.
const KEY: &str = "0";

/// How long a server that is cut off gets for a write and a get, if ordinary writes take no time.
/// Most solutions never answer, so they wait about this long after each test.
const MIN_LONE_SERVER_TIMEOUT: Duration = Duration::from_secs(1);

/// How many writes the other servers must all lack. A leader that replies before it commits can
/// lose one whenever it is deposed, so a single lost write proves nothing.
const LOST_WRITE_COUNT: usize = 4;

/// The time in which connected servers learn of each other's entries and terms.
const SYNC_TIME: Duration = Duration::from_secs(1);

/// Checks that the service does not run on a single server.
///
/// # Errors
/// Returns what shows that it does.
pub fn check_replication(maxraftstate: Option<usize>) -> Result<(), String> {
    let start_servers = || make_config(SERVER_COUNT, false, maxraftstate);
    if !has_lone_server(&start_servers()) {
        return Ok(());
    }
    match find_irreplaceable_server(&start_servers()) {
        None => Ok(()),
        // The grader searches for the last phrase to flag a submission for review.
        Some((server, evidence)) => Err(format!(
            "the service runs on a single server\n  \
             the test itself passed, and then the grader started {SERVER_COUNT} new servers\n  \
             server {server} acknowledged a write and returned it while cut off from all others\n  \
             {evidence}\n  \
             rule: any majority must make progress, with all acknowledged writes\n  \
             help: every server must apply each write, so look at how the servers communicate"
        )),
    }
}

/// Returns whether some server keeps serving when all servers are cut off from each other.
fn has_lone_server(cfg: &Arc<Config>) -> bool {
    // The first write waits for an election, and lets the clerk find the server to use.
    let Some((client, _)) = append_new_value(cfg.make_client(&cfg.all())) else {
        return false;
    };
    let start_time = Instant::now();
    let Some((client, _)) = append_new_value(client) else {
        return false;
    };
    // Each of the two operations may take twice as long as that write.
    let timeout = FAILOVER_TIMEOUT.min(MIN_LONE_SERVER_TIMEOUT + 4 * start_time.elapsed());
    cut_all_links(cfg);
    run_client(client, timeout, appends_and_reads_back) == Some(true)
}

/// Returns a server that serves alone and that the others cannot replace, with a line of evidence.
fn find_irreplaceable_server(cfg: &Arc<Config>) -> Option<(usize, String)> {
    // One ordinary bug can lose each clerk's first request, or each append to a missing key. So all
    // writes come from a clerk that has already put the key, with a request other than its first.
    let client = cfg.make_client(&cfg.all());
    let mut client = run_client(client, FAILOVER_TIMEOUT, |mut client| {
        client.put(KEY, "");
        client.put(KEY, "");
        client
    })?;
    let mut values = Vec::new();
    for _ in 0..LOST_WRITE_COUNT {
        let value;
        (client, value) = append_new_value(client)?;
        values.push(value);
        sleep(SYNC_TIME);
    }
    cut_all_links(cfg);
    let server = find_lone_server(cfg, &cfg.all())?;

    let others: Vec<usize> = cfg.all().into_iter().filter(|i| *i != server).collect();
    cfg.partition(&others, &[server]);
    let get = |mut client: Client| client.get(KEY);
    let evidence = match run_client(cfg.make_client(&others), FAILOVER_TIMEOUT, get) {
        Some(got) if values.iter().any(|value| got.contains(value)) => return None,
        Some(_) => format!(
            "servers {others:?} lacked all {LOST_WRITE_COUNT} writes from before they were cut off"
        ),
        None => {
            // If the others have elected a leader, this ends the server's own leadership.
            cfg.connect_all();
            sleep(SYNC_TIME);
            cut_all_links(cfg);
            find_lone_server(cfg, &[server])?;
            let seconds = FAILOVER_TIMEOUT.as_secs();
            format!("servers {others:?} could reach each other, but answered no get in {seconds} s")
        }
    };
    Some((server, evidence))
}

/// Gives each of `servers` a client that can reach only that server. Returns the first server that
/// acknowledges a write and returns it.
fn find_lone_server(cfg: &Arc<Config>, servers: &[usize]) -> Option<usize> {
    let (sender, receiver) = unbounded();
    for &server in servers {
        let client = cfg.make_client(&[server]);
        let sender = sender.clone();
        harness::spawn_client(client.name.clone(), move || {
            if appends_and_reads_back(client) {
                // An error means that the result is no longer needed.
                let _ = sender.send(server);
            }
        });
    }
    receiver.recv_timeout(FAILOVER_TIMEOUT).ok()
}

/// Appends a new value, and returns it with the client.
fn append_new_value(client: Client) -> Option<(Client, String)> {
    run_client(client, FAILOVER_TIMEOUT, |mut client| {
        let value = new_value();
        client.append(KEY, &value);
        (client, value)
    })
}

fn appends_and_reads_back(mut client: Client) -> bool {
    let value = new_value();
    client.append(KEY, &value);
    client.get(KEY).contains(&value)
}

fn new_value() -> String {
    nth(0, rand::random_range(0..1_000_000))
}

fn cut_all_links(cfg: &Config) {
    cfg.cluster.set_links(|from, to, _| from == to);
}

/// Runs `operations` on a thread of the client. Returns `None` if they take longer than `timeout`.
fn run_client<T: Send + 'static>(
    client: Client,
    timeout: Duration,
    operations: impl FnOnce(Client) -> T + Send + 'static,
) -> Option<T> {
    let task = harness::spawn_client(client.name.clone(), move || operations(client));
    task.result().recv_timeout(timeout).ok()
}
