//! Each step does something to real servers. Those of this test only answer, and one whose peers all stand still leads.

use cluster::{Action, Cluster, CrashPoint, Endpoint, FORMS, Host, Life, Steps};
use labrpc::{ClientEnd, Fate, Latency, Server, Service, make_service};
use parking_lot::Mutex;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    harness::run_with_simulated(&[], &[("each_step_has_an_effect", each_step_has_an_effect)])
}

/// Enough for the numbers in each form: 1 to 5.
const SERVERS: usize = 6;

/// How long a step with `SECONDS` lasts.
const LASTS: Duration = Duration::from_millis(300);

fn each_step_has_an_effect() {
    harness::begin("Each step has an effect");
    for form in FORMS {
        let cluster = Cluster::new(SERVERS, Latency::default(), Echoes::default());
        cluster.decide_fates();
        (0..SERVERS).for_each(|i| cluster.start(i));
        cluster.heal();
        let step: Steps = example(form).parse().expect("it is a step");
        assert!(
            has_effect(&cluster, &step.list()[0].act),
            "the step \"{form}\" has no effect"
        );
    }
}

/// A step of this form. Its servers are 1, 2 and so on.
fn example(form: &str) -> String {
    let mut servers = 1..;
    let mut word = |word| match word {
        "N" => servers.next().expect("there is no last number").to_string(),
        "FROM" | "COMMAND" => "1".to_string(),
        "TO" => "2".to_string(),
        "CLIENT" => "0".to_string(),
        "SECONDS" => LASTS.as_secs_f64().to_string(),
        _ => word.to_lowercase(),
    };
    format!(
        "0 {}",
        form.split(' ')
            .map(&mut word)
            .collect::<Vec<String>>()
            .join(" ")
    )
}

/// Performs an act, and looks for what it is there for.
fn has_effect(cluster: &Arc<Cluster<Echoes>>, act: &Action) -> bool {
    let perform = || assert!(cluster.perform(act), "it is an act of a client");
    let reaches = |from, to| call(cluster, from, to).is_some();
    match act {
        Action::Crash(i) => {
            perform();
            cluster.server(*i).is_none()
        }
        Action::CrashAt(i, moment) => {
            perform();
            let other = (i + 1) % SERVERS;
            match moment {
                CrashPoint::BeforeSave | CrashPoint::AfterSave => cluster.disk(*i).save(*moment),
                CrashPoint::AfterReply => _ = reaches(other, *i),
                CrashPoint::AfterRequest => _ = reaches(*i, other),
            }
            cluster.server(*i).is_none()
        }
        Action::Restart(i) => {
            cluster.crash(*i);
            perform();
            reaches(0, *i) && reaches(*i, 0)
        }
        Action::Cut(i) => {
            perform();
            !reaches(0, *i) && !reaches(*i, 0)
        }
        Action::Join(i) => {
            cluster.disconnect(*i);
            perform();
            reaches(0, *i) && reaches(*i, 0)
        }
        Action::Split(groups) => {
            perform();
            reaches(groups[0][0], groups[0][1]) && !reaches(groups[0][0], groups[1][0])
        }
        Action::Block(pairs) => {
            perform();
            pairs
                .iter()
                .all(|(from, to)| !reaches(*from, *to) && reaches(*to, *from))
        }
        Action::Heal => {
            cluster.disconnect(1);
            perform();
            reaches(0, 1)
        }
        Action::CutClient(client, cut) => {
            let (number, ends) = cluster.make_client();
            assert_eq!(number, *client);
            cluster.link_client(number, 0..SERVERS, !cut.is_empty());
            perform();
            ends.iter()
                .filter(|end| !end.call("Echo.Answer", &(), &mut ()))
                .count()
                == cut.len()
        }
        Action::Elect(i) => {
            let led = cluster.state(*i);
            perform();
            (led, cluster.state(*i)) == (Some((1, false)), Some((1, true)))
        }
        Action::Pause(i, time) => {
            let beats = || cluster.host.beats[*i].load(Ordering::SeqCst);
            perform();
            let before = beats();
            sleep(*time / 2);
            let meanwhile = beats();
            sleep(*time);
            before == meanwhile && meanwhile < beats()
        }
        // Only code that was built for the hunt has places where a thread can be held.
        Action::Stall(..) => true,
        Action::Slow(from, to, time) => {
            perform();
            (0..20)
                .filter_map(|_| call(cluster, *from, *to))
                .any(|took| took > *time / 4)
        }
        Action::Decide(Endpoint::Server(from), Endpoint::Server(to), fate) => {
            perform();
            let took = call(cluster, *from, *to);
            let has_come = || {
                cluster
                    .server(*to)
                    .is_some_and(|server| server.has_answered())
            };
            match fate {
                Fate::Usual => took.is_some(),
                Fate::Lost => took.is_none() && !has_come(),
                Fate::Late(time) => took.is_some_and(|took| took >= *time),
                Fate::GivenUp(time) => {
                    let came_before = has_come();
                    sleep(*time);
                    took.is_none() && !came_before && has_come()
                }
            }
        }
        Action::Decide(..) => unreachable!("the example has two servers"),
        // The test that has the clients performs these.
        Action::Start(..) | Action::Operate(..) => !cluster.perform(act),
        // What reads the steps of a run looks at these.
        Action::Servers(_) | Action::Wait => cluster.perform(act),
    }
}

/// How long it takes until one server has another's answer. None: no answer comes.
fn call(cluster: &Cluster<Echoes>, from: usize, to: usize) -> Option<Duration> {
    let (server, begun) = (cluster.server(from).expect("it runs"), Instant::now());
    server.ends[to]
        .call("Echo.Answer", &(), &mut ())
        .then(|| begun.elapsed())
}

/// What is called at a moment.
type Hook = (CrashPoint, Box<dyn Fn() + Send + Sync>);

/// Saves nothing, but calls what is to be called before and after a save.
#[derive(Default)]
struct Disk(Mutex<Vec<Hook>>);

impl Disk {
    fn save(&self, moment: CrashPoint) {
        let hooks = std::mem::take(&mut *self.0.lock());
        hooks
            .iter()
            .filter(|(other, _)| *other == moment)
            .for_each(|(_, hook)| hook());
    }
}

#[derive(Default)]
struct Echoes {
    /// Grows for as long as the threads of each server run.
    beats: Arc<[AtomicUsize; SERVERS]>,
}

struct Echo {
    ends: Vec<ClientEnd>,
    has_answered: AtomicBool,
    leads: AtomicBool,
}

impl Echo {
    fn has_answered(&self) -> bool {
        self.has_answered.load(Ordering::SeqCst)
    }
}

impl labrpc::Receiver for Echo {
    fn service(self: Arc<Echo>) -> Service {
        let answer =
            |echo: &Echo, (): &(), (): &mut ()| echo.has_answered.store(true, Ordering::SeqCst);
        Service::new("Echo").method("Answer", &self, answer)
    }
}

impl Host for Echoes {
    type Disk = Disk;
    type Server = Arc<Echo>;

    fn copy(_disk: &Disk) -> Disk {
        Disk::default()
    }

    fn on_save(
        disk: &Disk,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    ) {
        *disk.0.lock() = vec![
            (CrashPoint::BeforeSave, Box::new(before)),
            (CrashPoint::AfterSave, Box::new(after)),
        ];
    }

    fn start(
        &self,
        number: usize,
        ends: Vec<ClientEnd>,
        _disk: Arc<Disk>,
        life: Life,
    ) -> Arc<Echo> {
        let echo = Arc::new(Echo {
            ends,
            has_answered: AtomicBool::default(),
            leads: AtomicBool::default(),
        });
        let (beats, me) = (self.beats.clone(), echo.clone());
        labrpc::go(format!("server {number}: beats"), move || {
            let others = || {
                let beats = beats.iter().enumerate().filter(|(i, _)| *i != number);
                beats
                    .map(|(_, beats)| beats.load(Ordering::SeqCst))
                    .collect::<Vec<usize>>()
            };
            while life.goes_on() {
                let before = others();
                sleep(Duration::from_millis(50));
                beats[number].fetch_add(1, Ordering::SeqCst);
                me.leads.store(before == others(), Ordering::SeqCst);
            }
        });
        echo
    }

    fn services(server: &Arc<Echo>) -> Server {
        let mut services = Server::new();
        services.add_service(make_service(server.clone()));
        services
    }

    fn state(server: &Arc<Echo>) -> (u64, bool) {
        (1, server.leads.load(Ordering::SeqCst))
    }

    fn kill(&self, _: &Arc<Echo>) {}
}
