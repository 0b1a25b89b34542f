//! The strategy of slow places. Code that looks at something under a lock, releases the lock, and takes it again to act
//! is wrong only if another thread comes in between, which hardly ever happens. Here it happens whenever the place
//! between the two is a slow one.

use super::chooser::{AtSite, Chooser, Site};
use super::uniform::Uniform;
use crate::rng::Rng;
use std::collections::BTreeMap;

const MILLISECOND: u64 = 1_000_000;

/// In each run, one of so many places is slow: one of these numbers is drawn.
const ONE_IN: [u64; 4] = [1, 2, 4, 10];

/// Places where a thread takes something again are slow so many times as often.
const MORE_AGAIN: u64 = 4;

/// The upper limit of a pause's length: one of these is drawn for each run.
const LONGEST: [u64; 2] = [4 * MILLISECOND, 20 * MILLISECOND];

/// After [`Chooser::calm`], a pause is followed by so many times its length without a pause, anywhere. A request for a vote can pass
/// several slow places, and must not take so long that another server starts an election meanwhile.
const REST_WHEN_CALM: u64 = 3;

/// At one place, so many pauses may come at once. Two servers that do the same at the same time both pause.
const AT_ONCE: u64 = 3;

/// Chooses as [`Uniform`] does, and pauses threads at slow places.
#[derive(Default)]
pub(super) struct SlowPlaces {
    run: Option<Run>,
    /// The pauses at each slow place.
    slow: BTreeMap<usize, Budget>,
    /// When the next pause may begin, once all is calm. None: it is not.
    rest_until: Option<u64>,
}

/// What is drawn for each run.
#[derive(Clone, Copy)]
struct Run {
    one_in: u64,
    longest: u64,
}

/// Limits how much of the time is spent in pauses at one place. Each place has the same share, so that places that threads
/// pass all the time do not hide those that they seldom pass. All shares together are the whole time: there is about one
/// thread, of all servers, that pauses.
struct Budget {
    /// The time from which on the pauses so far, with the rests between them, count no longer.
    paid_at: u64,
}

impl Budget {
    /// When the next pause may begin. `places`: how many slow places there are.
    fn next_pause(&self, places: u64, longest: u64) -> u64 {
        self.paid_at
            .saturating_sub((AT_ONCE - 1) * places * longest / 2)
    }

    fn spend(&mut self, now: u64, places: u64, pause: u64) {
        self.paid_at = self.paid_at.max(now) + (1 + places) * pause;
    }
}

impl Chooser for SlowPlaces {
    fn choose(&mut self, ready: &[usize], choices: &mut Rng) -> usize {
        Uniform.choose(ready, choices)
    }

    fn calm(&mut self) {
        self.rest_until = Some(0);
        self.slow.values_mut().for_each(|place| place.paid_at = 0);
    }

    fn at_site(&mut self, site: Site, now: u64, choices: &mut Rng) -> AtSite {
        let Run { one_in, longest } = *self.run.get_or_insert_with(|| Run {
            one_in: ONE_IN[choices.below(ONE_IN.len() as u64) as usize],
            longest: LONGEST[choices.below(LONGEST.len() as u64) as usize],
        });
        // A place that is not known to be slow is reached for the first time.
        let is_new = !self.slow.contains_key(&site.number);
        let one_in = if site.is_again {
            one_in.div_ceil(MORE_AGAIN)
        } else {
            one_in
        };
        if is_new && !choices.one_in(one_in) {
            return AtSite::Never;
        }
        let places = self.slow.len() as u64 + u64::from(is_new);
        if let Some(rest_until) = &mut self.rest_until {
            let place = self
                .slow
                .entry(site.number)
                .or_insert(Budget { paid_at: 0 });
            let rests_until = (*rest_until).max(place.paid_at);
            if now < rests_until {
                return AtSite::GoOnUntil(rests_until);
            }
            let pause = choices.below(longest);
            *rest_until = now + (1 + REST_WHEN_CALM) * pause;
            // The other places come first now.
            place.paid_at = now + places * (1 + REST_WHEN_CALM) * pause;
            return AtSite::PauseUntil(now + pause);
        }
        // The first pauses of hot places must not all come at the beginning. But some places are reached only once.
        let place = self.slow.entry(site.number).or_insert_with(|| Budget {
            paid_at: now + choices.below(2) * choices.below(AT_ONCE * places * longest),
        });
        let next = place.next_pause(places, longest);
        if now < next {
            return AtSite::GoOnUntil(next);
        }
        let pause = choices.below(longest);
        place.spend(now, places, pause);
        AtSite::PauseUntil(now + pause)
    }
}
