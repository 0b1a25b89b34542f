//! Finds the statements about a server's term, role or log in a failure message, and checks them.
//!
//! These statements are inferred from the RPCs. Those about the RPCs themselves are not checked.

use super::true_state::State;
use crate::output::compile_regex;
use anyhow::Result;

/// Messages round times to this many seconds.
const TIME_PRECISION_SECONDS: f64 = 0.0001;

pub struct CheckedClaim {
    pub text: String,
    pub is_true: bool,
}

/// The values in one statement, and the states to compare them with.
struct Claim<'a> {
    /// The states of all servers up to the statement's time, or to the end if it has none.
    states: &'a [State],
    server: u64,
    term: u64,
    index: u64,
    /// A second term.
    number: u64,
}

impl Claim<'_> {
    fn own_states(&self) -> impl Iterator<Item = &State> {
        self.states.iter().filter(|s| s.server == self.server)
    }

    fn was_ever(&self, condition: impl Fn(&State) -> bool) -> bool {
        self.own_states().any(condition)
    }

    /// Whether the server was in a state that satisfies `first`, and later in one that satisfies
    /// `then`.
    fn went(&self, first: impl Fn(&State) -> bool, then: impl Fn(&State) -> bool) -> bool {
        let states = self.own_states();
        states.skip_while(|state| !first(state)).any(then)
    }
}

type Predicate = fn(&Claim<'_>) -> bool;

/// The statements that can be checked. In a pattern, `@` stands for an event's time, and `$s`,
/// `$t`, `$i` and `$n` for the fields of [`Claim`].
const STATEMENTS: &[(&str, Predicate)] = &[
    (r"@ get_state\(\) on server $s returned term $t", |c| {
        c.was_ever(|state| state.term == c.term)
    }),
    ("Server $s went from term $t to term $n", |c| {
        c.went(|state| state.term == c.term, |state| state.term == c.number)
    }),
    ("Server $s acted as leader in term $t", was_leader),
    (
        r"@ get_state\(\) on server $s returned term $t, leader",
        was_leader,
    ),
    (
        "@ server $s told the test that it was leader in term $t",
        was_leader,
    ),
    (r"server $s forget entry $i \(term $t\)", |c| {
        c.was_ever(|state| state.has_entry(c.index, c.term))
    }),
    ("@ server $s applied entry $i", |c| {
        c.was_ever(|state| state.last_applied >= c.index)
    }),
    ("Server $s treated entry $i as committed", |c| {
        c.was_ever(|state| state.commit_index.max(state.last_applied) >= c.index)
    }),
    ("that entry $i is committed", |c| {
        c.states.iter().any(|state| state.commit_index >= c.index)
    }),
];

fn was_leader(claim: &Claim<'_>) -> bool {
    claim.was_ever(|state| state.term == claim.term && state.is_leader)
}

/// Checks every known statement in `message`. Nothing is checked if there are no states.
pub fn check_claims(message: &str, states: &[State]) -> Result<Vec<CheckedClaim>> {
    if states.is_empty() {
        return Ok(Vec::new());
    }
    let text = message.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut claims = Vec::new();
    for (pattern, is_true) in STATEMENTS {
        let mut pattern = pattern.replacen('@', r"(?<time>\d+\.\d+) s", 1);
        for name in ["s", "t", "i", "n"] {
            pattern = pattern.replace(&format!("${name}"), &format!(r"(?<{name}>\d+)"));
        }
        for captures in compile_regex(&pattern)?.captures_iter(&text) {
            let value = |name| captures.name(name).map_or(Ok(0), |m| m.as_str().parse());
            let time = match captures.name("time") {
                Some(time) => time.as_str().parse::<f64>()? + TIME_PRECISION_SECONDS,
                None => f64::INFINITY,
            };
            let claim = Claim {
                states: &states[..states.partition_point(|state| state.seconds <= time)],
                server: value("s")?,
                term: value("t")?,
                index: value("i")?,
                number: value("n")?,
            };
            claims.push(CheckedClaim {
                text: captures[0].to_string(),
                is_true: is_true(&claim),
            });
        }
    }
    Ok(claims)
}

#[cfg(test)]
mod tests {
    use super::super::true_state::read_states;
    use super::*;

    #[test]
    fn a_claim_is_compared_with_the_states_up_to_its_time() {
        // Server 1 has entries 1 and 2 from term 3, and leads term 4 after two seconds.
        let log = "1000.000 S1 F3 main true state: 1 3 0 0 0 0 3 1 3 0 0 \n\
                   2000.000 S1 L4 main true state: 1 4 2 0 0 0 3 1 3 0 0 \n";
        let truth = read_states(log).unwrap();
        for (message, expected) in [
            ("2.0000 s  get_state() on server 1 returned\n  term 4", true),
            ("1.5000 s  get_state() on server 1 returned term 4", false),
            ("Server 1 acted as leader in term 4", true),
            ("Server 0 acted as leader in term 4", false),
            ("would make server 1 forget entry 2 (term 3)", true),
            ("would make server 1 forget entry 3 (term 3)", false),
            ("Server 1 went from term 4 to term 3.", false),
        ] {
            let claims = check_claims(message, &truth).unwrap();
            let results: Vec<bool> = claims.iter().map(|claim| claim.is_true).collect();
            assert_eq!(results, [expected], "{message}");
        }
    }
}
