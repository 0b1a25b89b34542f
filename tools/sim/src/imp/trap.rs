//! A trap holds a thread at a random place in a server's code, until somebody lets it go. A place that threads seldom reach is as likely as
//! any other.
//!
//! Every other trap holds only a thread that takes something again: what it has learned under a lock may not be true any more when it has
//! the lock again (after AtomFuzzer, Park and Sen, 2008).

use crate::rng::Rng;
use crate::strategy::chooser::{AtSite, Site};

/// One of so many places holds a thread: one of these numbers is drawn for each trap. With a small one, the places that threads come to
/// first hold nearly all of them.
const ONE_IN: [u64; 4] = [3, 10, 30, 100];

/// The same for places where a thread takes something again: there are few.
const ONE_AGAIN_IN: [u64; 4] = [1, 2, 4, 8];

/// How long a trap stays set: 50 ms.
const PATIENCE: u64 = 50_000_000;

#[derive(Default)]
pub(super) enum Trap {
    #[default]
    None,
    Set {
        server: usize,
        one_in: u64,
        /// Decides which places hold a thread.
        lot: u64,
        until: u64,
        /// How long a thread is held if nobody lets it go.
        longest: u64,
        /// Whether it holds only a thread that takes something again.
        only_again: bool,
    },
    /// The thread that was caught.
    Sprung(usize),
}

impl Trap {
    pub(super) fn new(server: usize, longest: u64, now: u64, choices: &mut Rng) -> Trap {
        let only_again = choices.one_in(2);
        let odds = if only_again { ONE_AGAIN_IN } else { ONE_IN };
        let one_in = odds[choices.below(odds.len() as u64) as usize];
        Trap::Set {
            server,
            one_in,
            lot: choices.next() | 1,
            until: now + PATIENCE,
            longest,
            only_again,
        }
    }

    /// What this thread, the calling one, does at the place to which it has come. `runs` says whether it runs the code of a server.
    pub(super) fn at_site(
        &mut self,
        site: Site,
        thread: usize,
        now: u64,
        runs: fn(Option<usize>) -> bool,
    ) -> AtSite {
        match *self {
            Trap::Set {
                server,
                one_in,
                lot,
                until,
                longest,
                only_again,
            } if now < until
                && (site.is_again || !only_again)
                && ((site.number as u64 + 1).wrapping_mul(lot) >> 32).is_multiple_of(one_in) =>
            {
                if !runs(Some(server)) {
                    return AtSite::GoOnUntil(now);
                }
                *self = Trap::Sprung(thread);
                AtSite::PauseUntil(now + longest)
            }
            _ => AtSite::Never,
        }
    }

    /// The thread that was caught, or None if none has come in time. None: the trap is still set.
    pub(super) fn result(&self, now: u64) -> Option<Option<usize>> {
        match *self {
            Trap::Set { until, .. } if now < until => None,
            Trap::Sprung(thread) => Some(Some(thread)),
            _ => Some(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: u64 = 3_000_000_000;

    fn holds(trap: &mut Trap, number: usize, now: u64, runs: fn(Option<usize>) -> bool) -> bool {
        let site = Site {
            number,
            is_again: number % 2 == 1,
        };
        trap.at_site(site, 5, now, runs) == AtSite::PauseUntil(now + LONGEST)
    }

    #[test]
    fn a_trap_holds_one_thread_of_its_server_and_only_for_a_time() {
        for seed in 1..20 {
            let mut trap = Trap::new(2, LONGEST, 0, &mut Rng::new(seed, 1));
            assert!((0..2000).all(|site| !holds(&mut trap, site, 1, |server| server == Some(1))));
            assert_eq!(trap.result(1), None);
            assert!((0..2000).any(|site| holds(&mut trap, site, 1, |server| server == Some(2))));
            assert_eq!(trap.result(1), Some(Some(5)));
            assert!((0..2000).all(|site| !holds(&mut trap, site, 1, |_| true)));

            let mut trap = Trap::new(2, LONGEST, 0, &mut Rng::new(seed, 1));
            assert!((0..2000).all(|site| !holds(&mut trap, site, PATIENCE, |_| true)));
            assert_eq!(trap.result(PATIENCE), Some(None));
        }
    }

    #[test]
    fn every_other_trap_holds_only_threads_that_take_something_again() {
        let holds_others = |seed| {
            let mut trap = Trap::new(2, LONGEST, 0, &mut Rng::new(seed, 1));
            (0..2000)
                .step_by(2)
                .any(|site| holds(&mut trap, site, 1, |_| true))
        };
        let count = (0..200).filter(|seed| holds_others(*seed)).count();
        assert!((70..130).contains(&count), "{count}");
    }
}
