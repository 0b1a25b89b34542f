//! Acts: all that can be done to the servers of a run and to their network, by a person, a test or the hunt. A step is an act with its time.
//! `LAB_STEPS`, scenarios and the address of a page of `make play` hold steps as text: `1.5 crash 1; 2.5 restart 1`.

use labrpc::Fate;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

/// The most steps that a run has.
const MOST: usize = 200;

/// The latest time of a step: a test has ended by then.
const LATEST: Duration = Duration::from_secs(120);

/// How long a name, a key or a value may be.
const LONGEST_WORD: usize = 24;

/// The words of a step behind its time, as an error and `docs/play.md` list them.
pub const FORMS: [&str; 26] = [
    "crash N",
    "crash N before a save",
    "crash N after a save",
    "crash N after a reply",
    "crash N after a request",
    "restart N",
    "cut N",
    "join N",
    "split N N | N N N",
    "block FROM TO | FROM TO",
    "heal",
    "cut client CLIENT from N N",
    "join client CLIENT",
    "elect N",
    "pause N SECONDS",
    "stall N SECONDS",
    "lose FROM TO",
    "hold FROM TO SECONDS",
    "hold FROM TO SECONDS given up",
    "slow FROM TO SECONDS",
    "start N COMMAND",
    "put CLIENT KEY VALUE",
    "append CLIENT KEY VALUE",
    "get CLIENT KEY",
    "servers N",
    "wait",
];

/// One thing that is done to a run. Displays as it is written: "1.5 crash 1".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// When, since the run began.
    pub at: Duration,
    /// What.
    pub act: Act,
}

/// Something that is done to a run. Displays as it is written: "crash 1".
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Act {
    /// Crashes a server.
    Crash(usize),
    /// Crashes a server at the next such moment.
    CrashAt(usize, Moment),
    /// Starts a server, and connects it. If it is up, crashes it first.
    Restart(usize),
    /// Cuts a server off from all others.
    Cut(usize),
    /// Connects a server to all others that are not cut off.
    Join(usize),
    /// Splits the network into these groups.
    Split(Vec<Vec<usize>>),
    /// Requests of the first server do not reach the second, in each pair. All other servers reach each other.
    Block(Vec<(usize, usize)>),
    /// Connects all servers.
    Heal,
    /// A client of this number does not reach these servers. It reaches all others.
    CutClient(usize, Vec<usize>),
    /// Lets a server lead, if the others may vote for it. Until it does, they stand still, and hear nobody else.
    Elect(usize),
    /// Makes all threads of a server stand still for so long.
    Pause(usize, Duration),
    /// Makes one thread of a server, which does not have the server's lock, stand still for so long, at a random place in its code.
    Stall(usize, Duration),
    /// Messages between the two take up to so much longer when the first one asks, from now on. Zero ends it.
    Slow(usize, usize, Duration),
    /// Decides the fate of the first message from one to the other that leaves at this time or later, a request or a reply.
    Decide(Party, Party, Fate),
    /// Starts a command on a Raft server.
    Start(usize, i64),
    /// A client of this number does something to a key. With no value, it gets it.
    Operate(usize, Verb, String, String),
    /// The run has so many servers. Only `make play` without a test can choose that, and only at 0.
    Servers(usize),
    /// Does nothing. A run without a test goes on for a while after its last step.
    Wait,
}

/// A moment at which a crash can do harm. Displays as "before a save".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Just before a server saves its state.
    BeforeSave,
    /// Just after that.
    AfterSave,
    /// Just after a reply has left. It arrives.
    AfterReply,
    /// Just after a request has left. It arrives.
    AfterRequest,
}

impl Moment {
    const ALL: [Moment; 4] = [
        Moment::BeforeSave,
        Moment::AfterSave,
        Moment::AfterReply,
        Moment::AfterRequest,
    ];

    /// The moment that is written like this.
    pub fn named(text: &str) -> Option<Moment> {
        Moment::ALL
            .into_iter()
            .find(|moment| moment.words().0 == text)
    }

    /// As a step has it, and as the story of a failure tells it.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Moment::BeforeSave => ("before a save", "just before it saves"),
            Moment::AfterSave => ("after a save", "just after it has saved"),
            Moment::AfterReply => ("after a reply", "just after a reply of it has left"),
            Moment::AfterRequest => ("after a request", "just after a request of it has left"),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words().0)
    }
}

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Sets a key's value.
    Put,
    /// Adds to a key's value.
    Append,
    /// Reads a key's value.
    Get,
}

/// Who sends or gets a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// The server of this number.
    Server(usize),
    /// Any client.
    Client,
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Party::Server(i) => write!(f, "{i}"),
            Party::Client => f.write_str("client"),
        }
    }
}

/// The steps of a run, in the order of their times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Steps(Vec<Step>);

impl Steps {
    /// No steps.
    pub const NONE: Steps = Steps(Vec::new());

    /// The steps, in order.
    pub fn list(&self) -> &[Step] {
        &self.0
    }

    /// Adds an act, and returns its place. Its time is rounded down: the step must come before what happens at this moment.
    pub(crate) fn add(&mut self, now: Duration, act: Act) -> usize {
        self.0.push(Step {
            at: rounded(now),
            act,
        });
        self.0.len() - 1
    }

    /// Sets how long the pause at this place lasts.
    pub(crate) fn set_time(&mut self, place: usize, time: Duration) {
        if let Some(Step {
            act: Act::Pause(_, lasts) | Act::Stall(_, lasts),
            ..
        }) = self.0.get_mut(place)
        {
            *lasts = rounded(time);
        }
    }

    /// The steps of this time.
    pub fn within(mut self, time: Range<Duration>) -> Steps {
        self.0.retain(|step| time.contains(&step.at));
        self
    }

    /// These steps, but for some places in the list.
    pub fn without(&self, places: &Range<usize>) -> Steps {
        let others = self
            .0
            .iter()
            .enumerate()
            .filter(|(i, _)| !places.contains(i));
        Steps(others.map(|(_, step)| step.clone()).collect())
    }

    /// Checks that a run with `servers` servers can have these steps.
    ///
    /// # Errors
    /// Names the first step that it cannot have.
    pub fn check(&self, servers: usize) -> Result<(), NotAStep> {
        let is_missing = |step: &&Step| step.act.servers().into_iter().any(|i| i >= servers);
        self.0.iter().find(is_missing).map_or(Ok(()), |step| {
            Err(NotAStep {
                step: step.to_string(),
                why: format!("the servers are 0 to {}", servers - 1),
            })
        })
    }
}

impl Act {
    /// What the story of a failure tells of it, in words. None: the servers, their links and the operations show it.
    pub fn news(&self) -> Option<String> {
        let name = |party: &Party| match party {
            Party::Server(i) => format!("server {i}"),
            Party::Client => "a client".to_string(),
        };
        Some(match self {
            Act::CrashAt(i, moment) => format!("server {i} crashes {}", moment.words().1),
            Act::Pause(i, time) => format!("server {i} stands still for {} s", seconds(*time)),
            Act::Stall(i, time) => format!(
                "a thread of server {i} stands still for {} s",
                seconds(*time)
            ),
            Act::Slow(from, to, time) if time.is_zero() => {
                format!("messages between server {from} and server {to} are fast again")
            }
            Act::Slow(from, to, time) => {
                let time = seconds(*time);
                format!(
                    "requests of server {from} to server {to}, and the replies, take up to {time} s longer"
                )
            }
            Act::Decide(from, to, fate) => {
                let message = format!("the next message from {} to {}", name(from), name(to));
                match fate {
                    Fate::Late(time) => format!("{message} takes {} s longer", seconds(*time)),
                    Fate::GivenUp(time) => {
                        format!(
                            "{message} takes {} s longer, and is given up",
                            seconds(*time)
                        )
                    }
                    Fate::Lost | Fate::Usual => format!("{message} is lost"),
                }
            }
            Act::Block(pairs) => {
                let pairs: Vec<String> = pairs
                    .iter()
                    .map(|(from, to)| format!("from server {from} to {to}"))
                    .collect();
                format!("requests do not arrive {}", pairs.join(", "))
            }
            Act::CutClient(client, servers) if servers.is_empty() => {
                format!("client {client} reaches all servers again")
            }
            Act::CutClient(client, servers) => {
                format!("client {client} does not reach server {}", spaced(servers))
            }
            Act::Crash(_)
            | Act::Restart(_)
            | Act::Cut(_)
            | Act::Join(_)
            | Act::Split(_)
            | Act::Heal
            | Act::Elect(_)
            | Act::Start(..)
            | Act::Operate(..)
            | Act::Servers(_)
            | Act::Wait => return None,
        })
    }

    /// How late a message can still be when the faults of a run have ended. Who stands still goes on at that moment.
    pub fn late(&self) -> Duration {
        match self {
            Act::Decide(_, _, Fate::Late(time) | Fate::GivenUp(time)) | Act::Slow(_, _, time) => {
                *time
            }
            Act::Decide(_, _, Fate::Usual | Fate::Lost)
            | Act::Crash(_)
            | Act::CrashAt(..)
            | Act::Restart(_)
            | Act::Cut(_)
            | Act::Join(_)
            | Act::Split(_)
            | Act::Block(_)
            | Act::Heal
            | Act::CutClient(..)
            | Act::Elect(_)
            | Act::Pause(..)
            | Act::Stall(..)
            | Act::Start(..)
            | Act::Operate(..)
            | Act::Servers(_)
            | Act::Wait => Duration::ZERO,
        }
    }

    /// The servers that it names.
    pub fn servers(&self) -> Vec<usize> {
        let of = |party: &Party| {
            if let Party::Server(i) = party {
                Some(*i)
            } else {
                None
            }
        };
        match self {
            Act::Crash(i)
            | Act::CrashAt(i, _)
            | Act::Restart(i)
            | Act::Cut(i)
            | Act::Join(i)
            | Act::Elect(i)
            | Act::Pause(i, _)
            | Act::Stall(i, _)
            | Act::Start(i, _) => vec![*i],
            Act::Split(groups) => groups.concat(),
            Act::Block(pairs) => pairs.iter().flat_map(|(from, to)| [*from, *to]).collect(),
            Act::CutClient(_, servers) => servers.clone(),
            Act::Slow(from, to, _) => vec![*from, *to],
            Act::Decide(from, to, _) => [from, to].into_iter().filter_map(of).collect(),
            Act::Heal | Act::Operate(..) | Act::Servers(_) | Act::Wait => Vec::new(),
        }
    }
}

/// A text is not a step, or a run cannot have the step. Displays as one line that names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotAStep {
    step: String,
    why: String,
}

impl fmt::Display for NotAStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the step {:?} is not possible: {}", self.step, self.why)
    }
}

impl std::error::Error for NotAStep {}

impl FromStr for Steps {
    type Err = NotAStep;

    fn from_str(text: &str) -> Result<Steps, NotAStep> {
        let texts = text
            .split([';', '\n'])
            .map(str::trim)
            .filter(|text| !text.is_empty());
        let mut steps = texts.map(str::parse).collect::<Result<Vec<Step>, _>>()?;
        if let Some(step) = steps.get(MOST) {
            return Err(NotAStep {
                step: step.to_string(),
                why: format!("a run has at most {MOST} steps"),
            });
        }
        steps.sort_by_key(|step| step.at);
        Ok(Steps(steps))
    }
}

impl FromStr for Step {
    type Err = NotAStep;

    fn from_str(text: &str) -> Result<Step, NotAStep> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let step = words.split_first().and_then(|(at, act)| {
            Some(Step {
                at: time(at)?,
                act: act_of(act)?,
            })
        });
        step.ok_or_else(|| {
            // What a person typed may be long.
            let step = text.chars().take(80).collect();
            let why = format!(
                "`;` separates steps, and a step is a time in seconds (up to {}), and one of: {}. A KEY or a VALUE has up to {LONGEST_WORD} \
                 letters, digits, `-`, `_` and `.`",
                LATEST.as_secs(),
                FORMS.join(", ")
            );
            NotAStep { step, why }
        })
    }
}

/// A tenth of a millisecond is as exact as a step need be.
fn rounded(time: Duration) -> Duration {
    Duration::from_micros(time.as_micros() as u64 / 100 * 100)
}

fn time(text: &str) -> Option<Duration> {
    Duration::try_from_secs_f64(text.parse().ok()?)
        .ok()
        .filter(|time| *time <= LATEST)
}

/// A time as a step has it. `as_secs_f64` would write 2.2983 s as 2.2983000000000002.
fn seconds(time: Duration) -> f64 {
    time.as_nanos() as f64 / 1e9
}

/// What the words of a step behind its time mean.
fn act_of(words: &[&str]) -> Option<Act> {
    let number = |text: &str| text.parse().ok().filter(|number: &usize| *number < 100);
    let party = |text: &str| match text {
        "client" => Some(Party::Client),
        _ => number(text).map(Party::Server),
    };
    let numbers = |words: &[&str]| {
        let numbers: Option<Vec<usize>> = words.iter().map(|i| number(i)).collect();
        numbers.filter(|numbers| !numbers.is_empty())
    };
    let pair = |words: &[&str]| match *words {
        [from, to] => Some((number(from)?, number(to)?)),
        _ => None,
    };
    // Such a word needs no quotes, in a shell or elsewhere.
    let word = |text: &str| {
        let is_plain = text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        (is_plain && text.len() <= LONGEST_WORD).then(|| text.to_string())
    };
    Some(match *words {
        ["crash", i] => Act::Crash(number(i)?),
        ["crash", i, ref moment @ ..] => {
            Act::CrashAt(number(i)?, Moment::named(&moment.join(" "))?)
        }
        ["restart", i] => Act::Restart(number(i)?),
        ["cut", i] => Act::Cut(number(i)?),
        ["join", i] => Act::Join(number(i)?),
        ["split", ref groups @ ..] => Act::Split(
            groups
                .split(|word| *word == "|")
                .map(numbers)
                .collect::<Option<_>>()?,
        ),
        ["block", ref pairs @ ..] => Act::Block(
            pairs
                .split(|word| *word == "|")
                .map(pair)
                .collect::<Option<_>>()?,
        ),
        ["heal"] => Act::Heal,
        ["cut", "client", client, "from", ref servers @ ..] => {
            Act::CutClient(number(client)?, numbers(servers)?)
        }
        ["join", "client", client] => Act::CutClient(number(client)?, Vec::new()),
        ["elect", i] => Act::Elect(number(i)?),
        ["pause", i, seconds] => Act::Pause(number(i)?, time(seconds)?),
        ["stall", i, seconds] => Act::Stall(number(i)?, time(seconds)?),
        ["slow", from, to, seconds] => Act::Slow(number(from)?, number(to)?, time(seconds)?),
        ["lose", from, to] => Act::Decide(party(from)?, party(to)?, Fate::Lost),
        ["hold", from, to, seconds] => {
            Act::Decide(party(from)?, party(to)?, Fate::Late(time(seconds)?))
        }
        ["hold", from, to, seconds, "given", "up"] => {
            Act::Decide(party(from)?, party(to)?, Fate::GivenUp(time(seconds)?))
        }
        ["start", i, command] => Act::Start(number(i)?, command.parse().ok()?),
        ["put", client, key, value] => {
            Act::Operate(number(client)?, Verb::Put, word(key)?, word(value)?)
        }
        ["append", client, key, value] => {
            Act::Operate(number(client)?, Verb::Append, word(key)?, word(value)?)
        }
        ["get", client, key] => Act::Operate(number(client)?, Verb::Get, word(key)?, String::new()),
        ["servers", n] => Act::Servers(number(n).filter(|n| (1..=9).contains(n))?),
        ["wait"] => Act::Wait,
        _ => return None,
    })
}

/// Numbers of servers, as a step has them: "0 1 2".
fn spaced(servers: &[usize]) -> String {
    servers
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

impl fmt::Display for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.0.iter().map(Step::to_string).collect();
        f.write_str(&texts.join("; "))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", seconds(self.at), self.act)
    }
}

impl fmt::Display for Act {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Act::Crash(i) => write!(f, "crash {i}"),
            Act::CrashAt(i, moment) => write!(f, "crash {i} {moment}"),
            Act::Restart(i) => write!(f, "restart {i}"),
            Act::Cut(i) => write!(f, "cut {i}"),
            Act::Join(i) => write!(f, "join {i}"),
            Act::Split(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| spaced(group)).collect();
                write!(f, "split {}", groups.join(" | "))
            }
            Act::Block(pairs) => {
                let pairs: Vec<String> = pairs
                    .iter()
                    .map(|(from, to)| format!("{from} {to}"))
                    .collect();
                write!(f, "block {}", pairs.join(" | "))
            }
            Act::Heal => f.write_str("heal"),
            Act::CutClient(client, servers) if servers.is_empty() => {
                write!(f, "join client {client}")
            }
            Act::CutClient(client, servers) => {
                write!(f, "cut client {client} from {}", spaced(servers))
            }
            Act::Elect(i) => write!(f, "elect {i}"),
            Act::Pause(i, time) => write!(f, "pause {i} {}", seconds(*time)),
            Act::Stall(i, time) => write!(f, "stall {i} {}", seconds(*time)),
            Act::Slow(from, to, time) => write!(f, "slow {from} {to} {}", seconds(*time)),
            Act::Decide(from, to, Fate::Late(time)) => {
                write!(f, "hold {from} {to} {}", seconds(*time))
            }
            Act::Decide(from, to, Fate::GivenUp(time)) => {
                write!(f, "hold {from} {to} {} given up", seconds(*time))
            }
            Act::Decide(from, to, Fate::Lost | Fate::Usual) => write!(f, "lose {from} {to}"),
            Act::Start(i, command) => write!(f, "start {i} {command}"),
            Act::Operate(client, Verb::Put, key, value) => write!(f, "put {client} {key} {value}"),
            Act::Operate(client, Verb::Append, key, value) => {
                write!(f, "append {client} {key} {value}")
            }
            Act::Operate(client, Verb::Get, key, _) => write!(f, "get {client} {key}"),
            Act::Servers(n) => write!(f, "servers {n}"),
            Act::Wait => f.write_str("wait"),
        }
    }
}

impl From<Steps> for String {
    fn from(steps: Steps) -> String {
        steps.to_string()
    }
}

impl TryFrom<String> for Steps {
    type Error = NotAStep;

    fn try_from(text: String) -> Result<Steps, NotAStep> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_read_as_they_are_written() {
        let text = "0 servers 5; 0.25 start 1 -17; 1.000000001 crash 1; 1.2 crash 2 before a save; 1.5 restart 1; 1.5 cut 0; 2 join 0; 2.1 split 0 1 | 2 3 4; \
                    2.2 heal; 2.2 elect 2; 2.2 block 0 1 | 1 0 | 2 0; 2.2 cut client 1 from 0 2; 2.2 join client 1; 2.25 pause 3 1; 2.25 stall 3 0.3; 2.26 slow 0 1 0.2; 2.3 lose 0 client; 2.4 hold 1 0 0.3; 3 put 0 x a-1; 3 append 1 x b; 3 get 0 x; 4.2983 heal; 9 wait";
        let steps: Steps = text.parse().unwrap();
        assert_eq!(steps.to_string(), text);
        assert_eq!(
            " 2 wait;\n; 1 heal ".parse::<Steps>().unwrap().to_string(),
            "1 heal; 2 wait"
        );
        assert_eq!("".parse(), Ok(Steps::default()));
        assert_eq!(steps.check(5), Ok(()));
        let error = steps.check(4).unwrap_err().to_string();
        assert_eq!(
            error,
            "the step \"2.1 split 0 1 | 2 3 4\" is not possible: the servers are 0 to 3"
        );
    }

    #[test]
    fn each_form_is_a_step() {
        for form in FORMS {
            let is_number = |word: &str| word.chars().all(|c| c.is_ascii_uppercase());
            let words: Vec<&str> = form
                .split(' ')
                .map(|word| if is_number(word) { "2" } else { word })
                .collect();
            let step = format!("1 {}", words.join(" "));
            assert_eq!(
                step.parse::<Steps>().map(|steps| steps.to_string()),
                Ok(step)
            );
        }
    }

    #[test]
    fn a_wrong_step_is_named_in_one_line() {
        for wrong in [
            "crash 1",
            "1 crash",
            "1 crash x",
            "1 crash 1 before",
            "-1 crash 1",
            "NaN heal",
            "121 wait",
            "1 split",
            "1 split 0 | x",
            "1 split 0 |",
            "1 lose 0 me",
            "1 block",
            "1 block 0 1 2",
            "1 cut client 0",
            "1 cut client 0 from",
            "1 put 0 x $(a)",
            "1 put 0 x 'a'",
            "1 get 0 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
            "0 servers 10",
            "1 servers 0",
            "1 jump",
            "1 crash 1, 2 restart 1",
        ] {
            let error = format!("0 heal; {wrong}")
                .parse::<Steps>()
                .unwrap_err()
                .to_string();
            assert!(
                error.starts_with(&format!("the step {wrong:?} is not possible: ")),
                "{error}"
            );
            assert!(
                error.contains("`;` separates steps") && error.lines().count() == 1,
                "{error}"
            );
        }
        assert!("1 heal;".repeat(MOST).parse::<Steps>().is_ok());
        let error = "1 heal;"
            .repeat(MOST + 1)
            .parse::<Steps>()
            .unwrap_err()
            .to_string();
        assert!(error.ends_with("at most 200 steps"), "{error}");
    }
}
