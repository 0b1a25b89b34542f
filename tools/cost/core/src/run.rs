//! One run: clients work with three servers, first one client and then five, and then one server is away for a while.

use crate::figures::{Cost, Figure};
use crate::tally::{self, Counts, Most, What};
use cluster::{AnyCluster, Cluster, Host};
use harness::LockWatch;
use labrpc::Latency;
use std::sync::Arc;
use std::time::{Duration, Instant};

const SERVERS: usize = 3;
const CLIENTS: usize = 5;

/// How many operations the clients do together, if the run is not ten times as long: one client alone, and then five.
const ALONE: usize = 100;
const TOGETHER: usize = 300;

/// How long nobody asks the servers for anything.
const IDLE: Duration = Duration::from_secs(5);

/// How many operations a server misses while it is away, and how often it is away.
const MISSED: usize = 60;
const ABSENCES: usize = 5;

/// Does the operation of this number, and returns when it is done.
pub type Client = Box<dyn FnMut(usize) + Send>;

/// What the parent wants: how many times as long the run is, and whether servers take snapshots.
fn scenario() -> (usize, bool) {
    let text =
        harness::scenario().unwrap_or_else(|| panic!("this test is run by `make cost` only"));
    let (times, snapshots) = text.split_once(' ').expect("the parent has written it");
    (times.parse().expect("a number"), snapshots == "true")
}

/// Whether servers take snapshots in this run.
pub fn takes_snapshots() -> bool {
    scenario().1
}

/// Each message takes 1 to 2 ms.
fn latency() -> Latency {
    Latency {
        usual: Some(Duration::from_millis(1)..=Duration::from_millis(2)),
        ..Latency::default()
    }
}

/// Makes the run that this process is to make, and tells the parent what it has cost. `client` makes a client, which reaches all servers.
pub fn measure<H: Host>(host: H, client: impl Fn(&Arc<Cluster<H>>) -> Client) {
    let (times, _) = scenario();
    tally::start();
    let cluster = Cluster::new(SERVERS, latency(), host);
    (0..SERVERS).for_each(|i| cluster.start(i));
    cluster.heal();
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| client(&cluster)).collect();
    // There is a leader, and buffers have their sizes.
    work(&mut clients, 50);
    leader(&cluster);
    let mut costs = busy(&mut clients, times);
    costs.push(idle());
    costs.push(late(&cluster, &mut clients[0], times));
    harness::measured(serde_json::to_string(&costs).expect("numbers and texts can be written"));
    cluster.cleanup();
}

/// What it costs that clients do operations.
fn busy(clients: &mut [Client], times: usize) -> Vec<Cost> {
    tally::note();
    let before = tally::counts();
    let alone = work(&mut clients[..1], times * ALONE);
    let watch = LockWatch::begin();
    let together = work(clients, times * TOGETHER / CLIENTS);
    let lock = watch.end();
    let after = tally::counts();
    let rate = |operations: usize, time: Duration| (times * operations) as f64 / time.as_secs_f64();
    let (slow, fast) = (rate(ALONE, alone), rate(TOGETHER, together));
    let operations = times * (ALONE + TOGETHER);
    let for_each = |count: fn(&Counts) -> usize| {
        count(&after).saturating_sub(count(&before)) as f64 / operations as f64
    };
    let committed = match after.last_index.saturating_sub(before.last_index) {
        // The fields of appends do not tell.
        0 => operations,
        committed => committed,
    };
    let steps = told(
        What::Steps,
        |_| true,
        |times| format!("looked {times} times for something to do"),
    );
    let memory = told(
        What::Kept,
        |_| true,
        |bytes| format!("allocated {bytes} bytes that are still kept"),
    );
    let (is_known, why) = (lock.is_some(), lock.unwrap_or_else(waits));
    let mut costs = vec![
        Cost {
            is_known,
            ..Cost::new(Figure::Operations, fast, why.clone())
        },
        Cost {
            is_known,
            ..Cost::new(Figure::AtOnce, fast / slow, why)
        },
        Cost::new(
            Figure::Requests,
            for_each(|counts| counts.requests),
            sends(What::Requests, "requests"),
        ),
        Cost::new(
            Figure::Bytes,
            for_each(|counts| counts.sent),
            sends(What::Sent, "bytes"),
        ),
        Cost::new(Figure::Steps, for_each(|counts| counts.steps), steps),
        Cost::new(Figure::Threads, sim::peak() as f64, threads()),
        Cost::new(Figure::Memory, for_each(|counts| counts.allocated), memory),
    ];
    let entries = (after.entries - before.entries) as f64 / committed as f64;
    // There are none if the requests do not tell.
    if entries > 0.0 {
        costs.insert(
            4,
            Cost::new(Figure::Entries, entries, sends(What::Entries, "entries")),
        );
    }
    costs
}

/// What servers send while nobody asks them for anything.
fn idle() -> Cost {
    tally::note();
    let before = tally::counts().sent;
    std::thread::sleep(IDLE);
    let sent = (tally::counts().sent - before) as f64;
    Cost::new(
        Figure::Idle,
        sent / IDLE.as_secs_f64(),
        sends(What::Sent, "bytes"),
    )
}

/// How long it takes until a follower that was away has caught up.
fn late(cluster: &AnyCluster, client: &mut Client, times: usize) -> Cost {
    tally::note();
    let took: Duration = (0..ABSENCES)
        .map(|_| absence(cluster, client, times * MISSED))
        .sum();
    Cost::new(
        Figure::CatchUp,
        took.as_secs_f64() * 1e3 / ABSENCES as f64,
        sends(What::Entries, "entries"),
    )
}

/// Lets each client do so many operations, all clients at once.
fn work(clients: &mut [Client], operations: usize) -> Duration {
    let begun = Instant::now();
    std::thread::scope(|scope| {
        for (number, client) in clients.iter_mut().enumerate() {
            let client = move || (0..operations).for_each(client);
            let name = format!("client {number}");
            std::thread::Builder::new()
                .name(name)
                .spawn_scoped(scope, client)
                .expect("a thread can be started");
        }
    });
    begun.elapsed()
}

/// The server that leads, as soon as there is one.
fn leader(cluster: &AnyCluster) -> usize {
    let leader = cluster.wait_for_leader(&[0, 1, 2], Duration::from_secs(10));
    leader.expect("no server has led for 10 s")
}

/// Restarts a follower that has missed so many operations. Returns how long it takes until it has caught up: the leader needs it then,
/// because the third server is cut off.
fn absence(cluster: &AnyCluster, client: &mut Client, missed: usize) -> Duration {
    let leader = leader(cluster);
    let [away, other] = [1, 2].map(|i| (leader + i) % SERVERS);
    cluster.crash(away);
    (0..missed).for_each(&mut *client);
    cluster.start(away);
    cluster.link(|from, to, _| from != other && to != other);
    let begun = Instant::now();
    client(0);
    let took = begun.elapsed();
    cluster.heal();
    took
}

/// Why operations are slow: where handlers of clients' requests sleep or wait for a lock. If they only wait for Raft: where entries leave.
fn waits() -> String {
    let is_handler = |thread: &str| thread.ends_with(" handler") && !thread.contains(": Raft.");
    match tally::most(What::Waited, is_handler) {
        Some(Most {
            thread,
            does,
            line,
            amount,
        }) if ["sleeps", "waits for a lock"].contains(&&*does) => {
            format!(
                "{thread} {does} at {line}: such waits have taken {:.1} s",
                amount as f64 / 1e9
            )
        }
        _ => sends(What::Entries, "entries"),
    }
}

/// Where most of what servers send is sent.
fn sends(what: What, unit: &str) -> String {
    let is_servers = |thread: &str| thread.starts_with("server ") || thread.is_empty();
    told(what, is_servers, |amount| format!("sent {amount} {unit}"))
}

/// Which of these threads has done most, and where. `deed` says what, for an amount.
fn told(what: What, is_meant: impl Fn(&str) -> bool, deed: impl Fn(usize) -> String) -> String {
    let most = tally::most(what, is_meant);
    most.map_or(
        String::new(),
        |Most {
             thread,
             line,
             amount,
             ..
         }| { format!("{thread} ({line}) has {}", deed(amount)) },
    )
}

/// The tasks that most threads run.
fn threads() -> String {
    let tasks = labrpc::running();
    let purpose = |task: &labrpc::Running| {
        let name = task.name.to_string();
        name.split_once(": ")
            .map_or(name.clone(), |(_, purpose)| purpose.to_string())
    };
    let mut purposes: Vec<String> = tasks.iter().map(purpose).collect();
    purposes.sort();
    let most = purposes
        .chunk_by(|one, other| one == other)
        .max_by_key(|same| same.len());
    most.map_or(String::new(), |same| {
        format!("{} of them are named \"{}\"", same.len(), same[0])
    })
}

/// A number with three digits that matter.
pub(crate) fn short(number: f64) -> String {
    match number {
        _ if number.fract() == 0.0 => number.to_string(),
        100.0.. => (number.round() as u64).to_string(),
        10.0.. => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}
