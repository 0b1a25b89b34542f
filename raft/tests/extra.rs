//! Tests for bugs that the Go lab's tests of Lab 2 do not find.

use super::{RAFT_ELECTION_TIMEOUT, percent, random, random_ms, rounds};
use crate::config::Config;
use harness::record;
use labrpc::Latency;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Shorter than election timeouts.
const HEAD_START: Duration = Duration::from_millis(100);

/// Votes must survive a crash, and so must a candidate's own term and vote. Two of five servers stay behind by a term. The
/// other three elect a leader. The leader and one of its voters restart, and meet the two that were behind. Neither may
/// vote in that term again.
///
/// A right solution may need several terms to elect a leader. It must not have two leaders in one of them.
#[cfg_attr(rust_analyzer, test)]
pub fn test_one_vote_per_term_extra() {
    const ROUNDS: usize = 12;
    let n = 5;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): one vote per term, across crashes");

    // Repeat this, because a server that was behind is not always the first to ask for votes.
    for _ in rounds(ROUNDS) {
        let leader = settle(&cfg, &[0, 1, 2, 3, 4]);
        let [one, two, three, four] = [1, 2, 3, 4].map(|k| (leader + k) % n);
        cfg.crash1(three);
        cfg.crash1(four);
        cfg.start1(leader);
        cfg.connect(leader);
        let elected = first_leader(&cfg, &[leader, one, two]);
        let [voter, other] = without(elected, [leader, one, two]);

        [elected, voter, other]
            .into_iter()
            .for_each(|i| cfg.crash1(i));
        [three, four]
            .into_iter()
            .for_each(|i| start_and_connect(&cfg, i));
        sleep(HEAD_START);
        [elected, voter]
            .into_iter()
            .for_each(|i| start_and_connect(&cfg, i));
        first_leader(&cfg, &[elected, voter, three, four]);
        start_and_connect(&cfg, other);
    }

    cfg.end();
}

/// A vote must survive a crash even if the voter knew the term before. First a server whose log is too short asks two others for
/// their votes: they learn the new term from it, and do not vote. Then two candidates, one after the other, ask both for their
/// votes in this term. Between them, the voters restart.
///
/// A right solution may keep the voters in their term as long as nobody can win (Pre-Vote); then a round shows nothing. A server must
/// not vote twice in a term.
#[cfg_attr(rust_analyzer, test)]
pub fn test_vote_in_a_known_term_extra() {
    const ROUNDS: usize = 20;
    let n = 5;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): one vote per term, in a term that the voter knows");

    // Repeat this, because the server with the head start is not always the first to ask for votes.
    for _ in rounds(ROUNDS) {
        let leader = settle(&cfg, &[0, 1, 2, 3, 4]);
        let [short, voter, other, second] = [1, 2, 3, 4].map(|k| (leader + k) % n);
        let voters = [voter, other];
        cfg.crash1(short);
        cfg.one(random(), n - 1, true);
        let (term, _) = cfg.state(leader);
        [leader, second, voter, other]
            .into_iter()
            .for_each(|i| cfg.crash1(i));

        for candidate in [short, leader, second] {
            start_and_connect(&cfg, candidate);
            sleep(HEAD_START);
            voters.into_iter().for_each(|i| start_and_connect(&cfg, i));
            if candidate == short {
                soon(|| voters.into_iter().all(|i| cfg.term(i) > term));
            } else {
                first_leader(&cfg, &[candidate, voter, other]);
            }
            [candidate, voter, other]
                .into_iter()
                .for_each(|i| cfg.crash1(i));
        }
        (0..n).for_each(|i| start_and_connect(&cfg, i));
    }

    cfg.end();
}

/// The two others of three servers.
fn without(one: usize, [a, b, c]: [usize; 3]) -> [usize; 2] {
    if one == a {
        [b, c]
    } else if one == b {
        [a, c]
    } else {
        [a, b]
    }
}

fn start_and_connect(cfg: &Config, i: usize) {
    cfg.start1(i);
    cfg.connect(i);
}

/// Connects server `i` with the servers in `others`, in both directions, and with no others.
fn link(cfg: &Config, i: usize, others: &[usize]) {
    cfg.cluster
        .link(|from, to, is_linked| match (from == i, to == i) {
            (true, false) => others.contains(&to),
            (false, true) => others.contains(&from),
            _ => is_linked,
        });
}

/// Sets how long each message is under way. None: the usual time.
fn set_latency(cfg: &Config, latency: Option<Duration>) {
    let latency = latency.map(|latency| Latency {
        usual: Some(latency..=latency),
        ..Latency::default()
    });
    cfg.cluster
        .net
        .latency(latency.unwrap_or_else(harness::latency));
}

/// How many requests server `i` has sent since it started, lost ones included. A follower sends none before its election timeout is
/// over (section 5.1 of the paper). Then it asks for votes, or first, with Pre-Vote, who would vote for it.
fn requests_sent(cfg: &Config, i: usize) -> usize {
    cfg.cluster
        .ends(i)
        .iter()
        .map(|end| cfg.cluster.net.get_sent_count(end))
        .sum()
}

/// Waits until one of the servers leads in the newest term, and all of them are in this term. Returns the leader.
fn settle(cfg: &Config, servers: &[usize]) -> usize {
    let settled = within(10 * RAFT_ELECTION_TIMEOUT, || {
        let states: Vec<(u64, bool)> = servers.iter().map(|i| cfg.state(*i)).collect();
        let leader = states.iter().position(|(_, is_leader)| *is_leader)?;
        states
            .iter()
            .all(|(term, _)| *term == states[0].0)
            .then_some(servers[leader])
    });
    settled.unwrap_or_else(|| panic!("servers {servers:?} have not agreed on a leader in 10 s"))
}

/// Waits until one of the servers leads, and returns that server.
fn first_leader(cfg: &Config, servers: &[usize]) -> usize {
    let since = harness::elapsed();
    let leader = within(10 * RAFT_ELECTION_TIMEOUT, || {
        servers.iter().copied().find(|i| cfg.state(*i).1)
    });
    leader.unwrap_or_else(|| {
        panic!(
            "servers {servers:?} elected no leader in 10 s{}",
            record::votes_asked_since(since)
        )
    })
}

/// Asks `it` again and again, for `limit` at most, until it returns something.
fn within<T>(limit: Duration, mut it: impl FnMut() -> Option<T>) -> Option<T> {
    let begun = Instant::now();
    while begun.elapsed() < limit {
        let found = it();
        if found.is_some() {
            return found;
        }
        sleep(Duration::from_millis(1));
    }
    None
}

/// Elections on a slow network, where a second candidate often asks for votes before it hears of the first. At most one
/// candidate may lead in a term.
///
/// A right solution may elect nobody for a while. It must not have two leaders in one term.
#[cfg_attr(rust_analyzer, test)]
pub fn test_many_candidates_extra() {
    let n = 5;
    let cfg = Config::new(n, true);
    cfg.begin("Test (extra): many candidates, one leader per term");

    for _ in rounds(15) {
        let leader = first_leader(&cfg, &[0, 1, 2, 3, 4]);
        // Restart all servers, so that all election timeouts begin at the same time. Leave the old leader
        // disconnected, so that another server wins.
        (0..n).for_each(|i| cfg.start1(i));
        (0..n).filter(|i| *i != leader).for_each(|i| cfg.connect(i));
        // Ask all servers again and again whether they lead: `state` checks Election Safety.
        within(2 * RAFT_ELECTION_TIMEOUT / 3, || {
            (0..n).for_each(|i| _ = cfg.state(i));
            None::<()>
        });
        cfg.connect(leader);
    }

    cfg.end();
}

/// A candidate is cut off from all others while replies with votes are still on their way to it. Nobody can vote for it in the
/// terms that it begins then: a vote counts only in the term in which it was given (section 5.2).
///
/// A right candidate may ask again in its term, and win this term with a late vote. It must not win a term that it has begun
/// alone.
#[cfg_attr(rust_analyzer, test)]
pub fn test_late_votes_extra() {
    let cfg = Config::new(3, false);
    cfg.begin("Test (extra): votes of an earlier term do not count");

    for _ in rounds(15) {
        let leader = first_leader(&cfg, &[0, 1, 2]);
        let (term, _) = cfg.state(leader);
        let others = [(leader + 1) % 3, (leader + 2) % 3];
        // Of the two others, one soon asks the other for its vote. Long reordering holds two replies in three back, for up to 2.2 s.
        cfg.set_long_reordering(true);
        cfg.disconnect(leader);
        let candidate = within(10 * RAFT_ELECTION_TIMEOUT, || {
            others.iter().find(|i| cfg.state(**i).0 > term)
        });
        assert!(
            candidate.is_some(),
            "servers {others:?} hear from no leader, and begin no election"
        );
        sleep(Duration::from_millis(5));
        others.iter().for_each(|i| cfg.disconnect(*i));
        let terms = others.map(|i| (i, cfg.state(i).0));

        let wrong = within(3 * RAFT_ELECTION_TIMEOUT, || {
            let states = terms
                .iter()
                .map(|(i, cut_off_in)| (*i, *cut_off_in, cfg.state(*i)));
            states
                .into_iter()
                .find(|(_, cut_off_in, (term, leads))| *leads && term > cut_off_in)
        });
        if let Some((i, cut_off_in, (term, _))) = wrong {
            record::about_server(i);
            panic!(
                "server {i} was cut off from all others in term {cut_off_in}, and leads in term {term}, for which nobody else \
                 can have voted"
            );
        }
        cfg.set_long_reordering(false);
        (0..3).for_each(|i| cfg.connect(i));
    }

    cfg.end();
}

/// Figure 8 of the paper, step by step, with the paper's letters: an entry of an older term is not committed yet, even
/// if a majority has it. Random failures seldom lead to this situation.
///
/// A right leader may commit the first entry together with one of its own term, such as the blank entry of section 8. It must not
/// commit the first entry alone.
#[cfg_attr(rust_analyzer, test)]
pub fn test_figure8_step_by_step_extra() {
    let n = 5;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): Figure 8, step by step");
    cfg.one(1, n, true);

    // (a) S1 leads, and replicates an entry on S2 only.
    let s1 = cfg.check_one_leader();
    let s2 = (s1 + 1) % n;
    let others = [(s1 + 2) % n, (s1 + 3) % n, (s1 + 4) % n];
    others.iter().for_each(|i| cfg.disconnect(*i));
    cfg.start(s1, 2);
    sleep(RAFT_ELECTION_TIMEOUT);

    // (b) S3 and S4 elect S5, which adds another entry to its log and replicates it on no other server.
    cfg.disconnect(s1);
    cfg.disconnect(s2);
    others.iter().for_each(|i| cfg.connect(*i));
    let s5 = cfg.check_one_leader();
    let [s3, s4] = without(s5, others);
    cfg.disconnect(s3);
    cfg.disconnect(s4);
    cfg.start(s5, 3);

    // (c) S5 disconnects. S1 or S2 is elected and replicates the first entry on S3: a majority has it.
    cfg.disconnect(s5);
    [s1, s2, s3].into_iter().for_each(|i| cfg.connect(i));
    cfg.check_one_leader();
    sleep(RAFT_ELECTION_TIMEOUT);

    // (d) S3 and S4 elect S5, whose last entry is of a later term. S5 overwrites the first entry with its own.
    cfg.disconnect(s1);
    cfg.disconnect(s2);
    cfg.connect(s4);
    cfg.connect(s5);
    cfg.one(4, 3, true);

    // A server that has applied the first entry makes the test fail here at the latest.
    cfg.connect(s1);
    cfg.connect(s2);
    cfg.one(5, n, true);

    cfg.end();
}

/// AppendEntries RPCs overtake each other. An RPC that arrives after later ones contains nothing new. A follower that
/// cuts its log where such an RPC's entries end loses entries that it has acknowledged, and the leader never sends
/// them again.
///
/// A right leader may send entries one by one or all at once, and a follower may apply them late. It must not lose an entry that it
/// has acknowledged.
#[cfg_attr(rust_analyzer, test)]
pub fn test_late_appends_extra() {
    const ROUNDS: usize = 400;
    let n = 5;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): appends that arrive late change nothing");
    cfg.one(random(), n, true);

    cfg.set_stragglers(true);
    for _ in 0..ROUNDS {
        (0..n).for_each(|i| _ = cfg.start(i, random()));
        sleep(random_ms(40));
    }
    cfg.set_stragglers(false);
    cfg.one(random(), n, true);

    cfg.end();
}

/// A leader of an earlier term leads again, and only now gets the replies to RPCs of the earlier term. They are about
/// entries that have been overwritten since. A leader that counts these replies commits entries that no majority has.
///
/// In a right solution the old leader may lose any of these elections, or step down before; then a round shows nothing. A leader must
/// not commit what no majority has.
#[cfg_attr(rust_analyzer, test)]
pub fn test_stale_replies_extra() {
    // Repeat this five times, because a reply does not always come at the right moment.
    disturb(
        "Test (extra): replies from an earlier term count nothing",
        5,
        lead_twice,
    );
}

/// Disturbs five servers again and again, as far as that works; all must agree before and after each time.
fn disturb(title: &str, times: usize, disturbance: fn(&Config) -> Option<()>) {
    let cfg = Config::new(5, false);
    cfg.begin(title);
    for _ in rounds(times) {
        cfg.one(random(), cfg.n, true);
        disturbance(&cfg);
        cfg.cluster.heal();
    }
    cfg.one(random(), cfg.n, true);
    cfg.end();
}

/// One round of the test above. None: an election takes too long.
fn lead_twice(cfg: &Config) -> Option<()> {
    let leader = first_leader(cfg, &[0, 1, 2, 3, 4]);
    let [a, b, c, d] = [1, 2, 3, 4].map(|k| (leader + k) % cfg.n);

    // The leader replicates ten entries in a minority. Long reordering holds back the replies to this leader.
    cfg.cluster.partition(&[&[leader, a], &[b, c, d]]);
    cfg.set_long_reordering(true);
    start_many(cfg, leader, 10);
    sleep(Duration::from_millis(250));
    cfg.set_long_reordering(false);

    // The majority agrees on an entry, and the old leader gets it.
    let between = first_leader(cfg, &[b, c, d]);
    let index = start_many(cfg, between, 1);
    soon(|| cfg.n_committed(index).0 == 3)?;
    link(cfg, leader, &[b, c, d]);
    soon(|| cfg.n_committed(index).0 == 4)?;

    // Only the old leader is cut off from the new leader. The old leader becomes a candidate again, and wins.
    let [e, f] = without(between, [b, c, d]);
    link(cfg, leader, &[e, f]);
    soon(|| cfg.state(leader).1)?;

    // Again a minority has entries, and a majority agrees on others. Now the late replies come.
    cfg.cluster.partition(&[&[leader, e], &[between, f, a]]);
    start_many(cfg, leader, 12);
    let other = first_leader(cfg, &[between, f, a]);
    let index = start_many(cfg, other, 14);
    soon(|| cfg.n_committed(index).0 == 3)?;
    sleep(random_ms(400));
    Some(())
}

/// Starts `count` commands on a server, and returns the index of the last.
fn start_many(cfg: &Config, server: usize, count: usize) -> usize {
    (0..count).fold(0, |_, _| cfg.start(server, random()).0)
}

/// Waits until `it` returns true, but not longer than two elections may take. None: the time is over.
fn soon(mut it: impl FnMut() -> bool) -> Option<()> {
    within(2 * RAFT_ELECTION_TIMEOUT, || it().then_some(()))
}

/// A leader's thread loses the processor between two appends, or before one is encoded. Meanwhile the server becomes a
/// follower of another leader and takes over its log. The thread must not send an append with the new term or from the
/// new log.
///
/// A right leader may step down at any time, and may send each entry from any thread; a round that comes to nothing is no failure.
/// What it sends must belong to the term in which it led.
#[cfg_attr(rust_analyzer, test)]
pub fn test_stalled_leader_extra() {
    // Repeat this ten times, because the thread does not always stall at the right moment.
    disturb(
        "Test (extra): a leader is overtaken while it sends",
        10,
        overtake,
    );
}

/// One round of the test above. None: an election takes too long.
fn overtake(cfg: &Config) -> Option<()> {
    let leader = first_leader(cfg, &[0, 1, 2, 3, 4]);
    let [a, b, c, d] = [1, 2, 3, 4].map(|k| (leader + k) % cfg.n);

    // The minority's leader gets one command after the other; the majority's leader gets many at once.
    cfg.cluster.partition(&[&[leader, a], &[b, c, d]]);
    let start_until = |it: &mut dyn FnMut() -> bool| {
        soon(|| {
            cfg.start(leader, random());
            sleep(random_ms(20));
            it()
        })
    };
    start_until(&mut || [b, c, d].iter().any(|i| cfg.state(*i).1))?;
    let between = first_leader(cfg, &[b, c, d]);
    let index = start_many(cfg, between, 60);
    start_until(&mut || cfg.n_committed(index).0 == 3)?;

    // The old leader stalls in the middle of a round of appends, and meanwhile the new leader reaches it. In half of the
    // rounds, the old leader's follower does not hear from the new leader.
    cfg.set_long_reordering(true);
    let next = if percent(50) { a } else { between };
    cfg.cluster
        .net
        .stall(&cfg.cluster.ends(leader)[next], Duration::from_millis(300));
    let (begun, mut last) = (Instant::now(), (0, Instant::now()));
    start_until(&mut || {
        let count = cfg.cluster.net.get_count(a);
        if last.0 != count {
            last = (count, Instant::now());
        }
        last.1.elapsed() > Duration::from_millis(110) || begun.elapsed() > RAFT_ELECTION_TIMEOUT / 2
    });
    if percent(50) {
        cfg.cluster.heal();
    } else {
        link(cfg, leader, &[a, b, c, d]);
    }
    soon(|| cfg.n_committed(index).0 >= 4);
    sleep(random_ms(500));

    // Another server is elected and commits. A server whose log mixes the two logs makes the test fail when it applies
    // them.
    cfg.set_long_reordering(false);
    let rest = [leader, a, b, c, d]
        .into_iter()
        .filter(|i| *i != between)
        .collect::<Vec<_>>();
    cfg.cluster.partition(&[&[between], &rest]);
    let next = first_leader(cfg, &rest);
    let index = start_many(cfg, next, 1);
    soon(|| cfg.n_committed(index).0 >= 4)
}

/// The mean of some durations.
fn mean(durations: &[Duration]) -> Duration {
    durations.iter().sum::<Duration>() / durations.len().max(1) as u32
}

/// The leader fails, again and again. Lab 2 wants a new leader within five seconds, even if an election or two fail: three
/// elections must fit into five seconds.
///
/// A right solution may have timeouts of any length with which three elections fit into five seconds.
#[cfg_attr(rust_analyzer, test)]
pub fn test_slow_elections_extra() {
    const ELECTIONS: usize = 25;
    const LIMIT: Duration = Duration::from_millis(5000 / 3);
    let n = 3;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): elections are not slow");

    let mut times = Vec::new();
    for _ in rounds(ELECTIONS) {
        let leader = settle(&cfg, &[0, 1, 2]);
        cfg.crash1(leader);
        let crashed = Instant::now();
        first_leader(&cfg, &[(leader + 1) % n, (leader + 2) % n]);
        times.push(crashed.elapsed());
        start_and_connect(&cfg, leader);
    }
    let mean = mean(&times);
    assert!(
        mean <= LIMIT,
        "slow elections: it took {mean:.2?} on average until a new leader was elected; three elections must fit into 5 s, \
         so one may take {LIMIT:.2?}"
    );

    cfg.end();
}

/// Restarts the servers alone, each without a connection, and measures for each of them how long it takes until the server
/// asks the others for their votes: its election timeout.
fn election_timeouts(cfg: &Config, servers: &[usize]) -> Vec<Duration> {
    servers.iter().for_each(|i| cfg.start1(*i));
    let begun = Instant::now();
    let mut timeouts = vec![None; servers.len()];
    while timeouts.contains(&None) {
        sleep(Duration::from_millis(1));
        for (i, timeout) in servers
            .iter()
            .zip(&mut timeouts)
            .filter(|(_, timeout)| timeout.is_none())
        {
            *timeout = (requests_sent(cfg, *i) > 0).then(|| begun.elapsed());
            assert_asks_in_time(*i, begun);
        }
    }
    timeouts.into_iter().flatten().collect()
}

/// Fails if server `i`, which hears from nobody and has been silent since `since`, has been silent for too long.
#[track_caller]
fn assert_asks_in_time(i: usize, since: Instant) {
    if since.elapsed() > 10 * RAFT_ELECTION_TIMEOUT {
        record::about_server(i);
        panic!(
            "server {i} is cut off from all others, and has not asked one of them for its vote in 10 s"
        );
    }
}

/// A follower that grants its vote resets its election timer (Figure 2, Followers, rule 2). Messages are slow here. The
/// followers are cut off as soon as they have voted. From then on they must be silent for a whole election timeout, not
/// for the rest of the timeout that was running when the candidate asked.
///
/// A right solution may ask who would vote before it begins a term, and its log may have entries without a command. It must not
/// ask for votes soon after it has voted.
#[cfg_attr(rust_analyzer, test)]
pub fn test_timer_after_granted_vote_extra() {
    const ROUNDS: usize = 15;
    const LATENCY: Duration = Duration::from_millis(20);
    let all = [0, 1, 2];
    let cfg = Config::new(all.len(), false);
    cfg.begin("Test (extra): a granted vote resets the election timer");

    let (mut timeouts, mut after_vote) = (Vec::new(), Vec::new());
    for _ in rounds(ROUNDS) {
        timeouts.extend(election_timeouts(&cfg, &all));
        all.into_iter().for_each(|i| cfg.connect(i));
        // With equal logs, each server can vote for each other one. A leader may save its entries later than the others do.
        cfg.one(random(), all.len(), true);
        sleep(RAFT_ELECTION_TIMEOUT / 2);
        let term = cfg.term(settle(&cfg, &all));
        set_latency(&cfg, Some(LATENCY));
        all.into_iter().for_each(|i| cfg.start1(i));
        all.into_iter()
            .for_each(|i| assert_term_was_saved(&cfg, i, term));
        all.into_iter().for_each(|i| cfg.connect(i));
        after_vote.extend(silence_of_voters(&cfg, &all, term, LATENCY));
        set_latency(&cfg, None);
    }
    let [usual, silence] = [mean(&timeouts), mean(&after_vote)];
    // Both are the mean of the same election timeouts. Without the reset, `silence` would be the difference between two
    // election timeouts, which is about a quarter of one.
    assert!(
        after_vote.is_empty() || silence >= usual / 2,
        "followers that had granted a vote began an election after {silence:.2?} on average, much earlier than after an \
         election timeout, which is {usual:.2?} on average: reset the election timer when you grant a vote"
    );

    cfg.end();
}

/// Fails if server `i`, which was in `term` and has just restarted, is in an earlier term.
#[track_caller]
fn assert_term_was_saved(cfg: &Config, i: usize, term: u64) {
    let now = cfg.term(i);
    if now < term {
        record::about_server(i);
        panic!(
            "server {i} was in term {term} before it restarted, and get_state() says term {now} now: `make` restores current_term before it \
             returns"
        );
    }
}

/// Waits for an election in which messages take `latency`, and cuts each server off as soon as it has voted for another
/// one. Returns how long it then takes until these servers ask for votes themselves. `term` is the servers' term at
/// the beginning.
fn silence_of_voters(
    cfg: &Config,
    servers: &[usize],
    term: u64,
    latency: Duration,
) -> Vec<Duration> {
    let begun = Instant::now();
    let mut candidacy = None;
    let mut voters = Vec::new();
    let mut waiting = servers.to_vec();
    let mut silences = Vec::new();
    while !waiting.is_empty() || !voters.is_empty() {
        sleep(Duration::from_millis(1));
        waiting.retain(|i| {
            let now = Instant::now();
            let new = cfg.term(*i);
            if new == term {
                return true;
            }
            // The first server whose term changes is a candidate. A server whose term changes before a request can reach
            // it is a candidate too. The others have granted their vote: their logs are equal, and they have not voted.
            if now >= *candidacy.get_or_insert(now) + latency && new == term + 1 {
                cfg.disconnect(*i);
                voters.push((*i, now, requests_sent(cfg, *i)));
            }
            false
        });
        voters.retain(|(i, voted, sent)| {
            let is_silent = requests_sent(cfg, *i) == *sent;
            if is_silent {
                assert_asks_in_time(*i, *voted);
            } else {
                silences.push(voted.elapsed());
            }
            is_silent
        });
        if begun.elapsed() > 10 * RAFT_ELECTION_TIMEOUT && voters.is_empty() {
            assert!(
                candidacy.is_some(),
                "servers {servers:?} have no leader, and began no election in 10 s"
            );
            // A server without a majority need not begin a term.
            break;
        }
    }
    silences
}

/// A server that denies its vote does not reset its election timer. Four of seven servers are alive, so all four votes are
/// needed. One of the four has an entry that the others lack: only this server can win. It must be elected when its own
/// election timer has run out, however often the others ask it for its vote before.
///
/// A right solution may ask who would vote before it begins a term. The only server that can win must not be made to wait by the
/// others.
#[cfg_attr(rust_analyzer, test)]
pub fn test_timer_after_denied_vote_extra() {
    const ROUNDS: usize = 30;
    let n = 7;
    let alive = [0, 1, 2, 3];
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): a denied vote does not reset the election timer");
    (alive.len()..n).for_each(|i| cfg.crash1(i));

    let (mut timeouts, mut elections) = (Vec::new(), Vec::new());
    for _ in rounds(ROUNDS) {
        timeouts.extend(election_timeouts(&cfg, &alive));
        alive.into_iter().for_each(|i| cfg.connect(i));
        cfg.one(random(), alive.len(), true);
        let leader = settle(&cfg, &alive);
        alive
            .into_iter()
            .filter(|i| *i != leader)
            .for_each(|i| cfg.crash1(i));
        let before = cfg.cluster.disk(leader).raft_state_size();
        cfg.start(leader, random());
        soon(|| cfg.cluster.disk(leader).raft_state_size() > before);

        alive.into_iter().for_each(|i| cfg.start1(i));
        alive.into_iter().for_each(|i| cfg.connect(i));
        let begun = Instant::now();
        if first_leader(&cfg, &alive) == leader {
            elections.push(begun.elapsed());
        }
    }
    let [usual, election] = [mean(&timeouts), mean(&elections)];
    // If the server resets its timer when it denies a vote, it must be the first of four, which takes four rounds on
    // average.
    assert!(
        election <= usual * 9 / 5,
        "only one server could win the elections. It took {election:.2?} on average until it was elected; its election \
         timeout is {usual:.2?} on average: do not reset the election timer when you deny a vote"
    );

    cfg.end();
}

/// An AppendEntries of an older term does not reset the election timer. A follower has been cut off and is in a newer term
/// than the leader. Then the leader's requests reach it again, but messages take so long that the leader hears only much
/// later that its term is over. Meanwhile the follower must go on to begin elections.
///
/// A right follower may stay in its term while it is cut off (Pre-Vote), and a right leader may step down meanwhile; then a round shows
/// nothing. A follower in a newer term must not wait for a leader of an older one.
#[cfg_attr(rust_analyzer, test)]
pub fn test_timer_after_stale_append_extra() {
    const ROUNDS: usize = 8;
    const LATENCY: Duration = Duration::from_secs(1);
    const STEP: Duration = Duration::from_millis(5);
    let n = 5;
    let cfg = Config::new(n, false);
    cfg.begin("Test (extra): a stale append does not reset the election timer");

    let (mut calm, mut stale) = (0, 0);
    for _ in rounds(ROUNDS) {
        let leader = settle(&cfg, &[0, 1, 2, 3, 4]);
        let term = cfg.term(leader);
        let follower = (leader + 1) % n;
        cfg.disconnect(follower);
        // Little by little: if heartbeats were suddenly late, another server would begin an election.
        for step in 1..=(LATENCY.as_millis() / STEP.as_millis()) as u32 {
            set_latency(&cfg, Some(step * STEP));
            sleep(2 * STEP);
        }
        // The leader's requests arrive from now + LATENCY on. Its first reply arrives at now + 2 * LATENCY, and its last
        // request at now + 3 * LATENCY.
        if cfg.state(leader) == (term, true) && cfg.term(follower) > term {
            cfg.cluster
                .link(|from, to, is_linked| is_linked || (from, to) == (leader, follower));
            let before = count_terms(&cfg, follower, LATENCY);
            let during = count_terms(&cfg, follower, LATENCY);
            if cfg.state(leader) == (term, true) {
                (calm, stale) = (calm + before, stale + during);
            }
            sleep(LATENCY);
        }
        set_latency(&cfg, None);
        cfg.connect(follower);
    }
    // An election or two may fall into the time before the first stale append of a round.
    assert!(
        2 * (stale + 1) >= calm,
        "a follower that was cut off began {calm} elections while it heard nothing, and only {stale} in the same time while \
         it heard from a leader of an older term: do not reset the election timer for such a leader"
    );

    cfg.end();
}

/// How often the term of a server changes in this time.
fn count_terms(cfg: &Config, server: usize, duration: Duration) -> usize {
    let begun = Instant::now();
    let (mut term, mut changes) = (cfg.term(server), 0);
    while begun.elapsed() < duration {
        sleep(Duration::from_millis(1));
        let now = cfg.term(server);
        changes += usize::from(now != term);
        term = now;
    }
    changes
}
