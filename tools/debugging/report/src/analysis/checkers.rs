//! Why a test has failed, as far as the messages prove it. Each judge knows one mistake. It says nothing unless no right solution can have sent
//! and answered the same, whenever its threads stood still: see [`Fact`](super::facts::Fact).

mod clerks;
mod diagnosis;
mod elections;
mod log_evidence;
mod log_safety;
mod queries;
mod replication;
#[cfg(test)]
mod soundness_tests;
mod terms;
#[cfg(test)]
mod tests;

use super::inference::Analysis;
use super::recording::Recording;
pub(crate) use diagnosis::Verdict;
use log_evidence::Evidence;

/// Looks for one kind of mistake. Its name stands above its cases in `cases.txt`.
type Judge = (&'static str, fn(&Evidence<'_, '_>) -> Option<Verdict>);

/// Lists of judges, each with the mistake that it looks for: docs/reading-failures.md has the same list.
macro_rules! judges {
    ($($(#[doc = $about:literal])+ $list:ident { $($(#[doc = $mistake:literal])+ $file:ident::$judge:ident;)* })*) => {
        $($(#[doc = $about])+ const $list: &[Judge] = &[$((concat!(stringify!($file), "::", stringify!($judge)), |case| $file::$judge(case))),*];)*

        /// The mistakes, in the words of docs/reading-failures.md.
        #[cfg(test)]
        const MISTAKES: &[&str] = &[$($(concat!($($mistake),+)),*),*];
    };
}

judges! {
    /// What breaks a rule of the paper. One such mistake leads to others, and the one that is proved first is the reason.
    RULES {
        /// A server accepts something in an older term than it was in before, or begins with one after a restart.
        terms::goes_back;
        /// A server votes for two candidates in a term.
        terms::votes_twice;
        /// A server leads that no majority has voted for.
        terms::leads_without_majority;
        /// A server lacks an entry that it must have: it asks for votes with a shorter log, or votes for a candidate with one.
        log_safety::loses_entries;
        /// A follower accepts what follows an entry that it cannot have.
        log_safety::leaves_gaps;
        /// A leader says that an entry is of one term, and then that it is of another.
        log_safety::terms_differ;
        /// A server tells of an entry that cannot exist yet: a leader of an older term has it, or a candidate for the entry's term.
        log_safety::has_terms_of_the_future;
        /// A server takes an entry for committed that no majority can have, or applies one that it has not compared with a leader's.
        log_safety::commits_without_majority;
        /// A server accepts what a leader sends, and applies another entry than this leader has.
        log_safety::applies_another;
    }
    /// What does not fit together, and may be right: it is told of a test that has failed, and fails none.
    DOUBTS {
        /// A server says in a newer term that it has accepted the entries of an older one. It may have added none: the leader will not count the
        /// answer.
        terms::accepts_old_entries;
        /// A server refuses what follows an entry that it has confirmed. It may lack the entry, or have another reason.
        log_safety::refuses_what_follows;
    }
    /// What clients and servers do wrong with the requests of clients. The first in the list that finds something tells the reason.
    CLERKS {
        /// A write that is lost has the numbers of another: a server takes the second for the first.
        clerks::numbers_collide;
        /// A clerk returns from an operation although no server has said that it is done.
        clerks::returns_without_reply;
        /// A server says that a write is done, although too few servers have had it in their logs.
        clerks::answers_alone;
        /// A write is executed twice: its requests have different numbers, or a server does not recognise the same one.
        clerks::executes_twice;
        /// A server answers a get without a write that was acknowledged before: it had not executed the write, or has got a snapshot without it.
        clerks::reads_without_write;
        /// A clerk asks the same servers again and again, and never the leader.
        clerks::stays_with_others;
        /// A handler goes on waiting although nothing more can come of the request: its server follows another leader, or has committed all there
        /// is.
        clerks::waits_for_ever;
    }
    /// What breaks no rule at once, but keeps the servers from electing a leader or from agreeing, if it lasts. The first in the list that finds
    /// something tells the reason.
    SLOW {
        /// A leader goes on in its term long after it has heard of a newer one.
        elections::leads_on;
        /// Followers begin one election after the other, although appends reach them without a break.
        elections::keeps_old_timer;
        /// Servers apply a command at another index than the one that `start` has returned.
        replication::starts_elsewhere;
        /// A leader has heard that a majority has an entry of its term, and does not take the entry for committed.
        replication::commits_nothing;
        /// A server knows that an entry is committed, has it, and does not apply it.
        replication::applies_nothing;
        /// A candidate asks for votes again and again without a new term, although a majority has answered it and it has not won.
        elections::stays_in_term;
        /// A server waits for the answer to one request before it sends the next one.
        elections::calls_in_turn;
        /// Candidates win one election after the other, and none of them leads.
        elections::wins_and_does_not_lead;
        /// A server denies its vote in term after term, although it has voted for nobody there, and its log cannot be better than the candidates'.
        elections::denies_votes;
        /// Most servers ask for votes at the same moment, term after term: each votes for itself, and nobody wins.
        elections::ask_at_once;
        /// A leader goes on to later entries and never back, although the follower refuses them: it lacks those before.
        replication::skips_entries;
        /// A leader sends the same append again and again, although the follower refuses it.
        replication::refuses_the_same;
        /// A leader goes back by one entry after each refusal.
        replication::backs_up_slowly;
        /// A request for votes holds the term and the candidate, and cannot say where the log ends. Lab 2A needs no more: this may be the reason if
        /// nothing else is.
        elections::asks_without_log;
    }
}

/// A verdict, and the name of the judge that has found it.
type Found = (&'static str, Verdict);

/// The verdict on a test that has failed. What is slow makes no thread of a server panic (`is_servers`).
pub(crate) fn of(case: &Analysis<'_>, is_servers: bool) -> Option<Found> {
    let (case, slow) = (&Evidence::of(case), if is_servers { &[] } else { SLOW });
    first(case, RULES.iter().chain(DOUBTS))
        .or_else(|| CLERKS.iter().chain(slow).find_map(|judge| ask(judge, case)))
}

/// Whether the messages prove that a server has broken a rule of Raft, so that results can be wrong. They prove nothing if some are unlike those of the paper.
pub fn has_safety_violation() -> bool {
    Recording::of_servers(|trace| trace.is_whole && unsafe_deed(&Analysis::new(trace)).is_some())
}

/// The first thing that a server has done for certain that can lead to wrong results.
pub(crate) fn unsafe_deed(case: &Analysis<'_>) -> Option<Found> {
    first(&Evidence::of(case), RULES.iter())
}

/// The verdict that is proved first.
fn first<'a>(case: &Evidence<'_, '_>, judges: impl Iterator<Item = &'a Judge>) -> Option<Found> {
    let verdicts = judges.filter_map(|judge| ask(judge, case));
    verdicts.min_by_key(|(_, verdict)| verdict.steps.iter().map(|step| step.at).max())
}

fn ask((name, judge): &Judge, case: &Evidence<'_, '_>) -> Option<Found> {
    judge(case).map(|verdict| (*name, verdict))
}
