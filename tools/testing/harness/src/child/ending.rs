//! The end of a test: what is printed and drawn when it passes or fails, and what the parent is told.

use super::peak;
use super::session::{draws, last_line, print, say, start, tell, warn};
use crate::protocol::{Pictures, Report};
use record::Focus;
use report::{Case, Drawing, Outcome, Story, Trace};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Locked by the first thread that fails, and never unlocked.
static FAILING: Mutex<()> = Mutex::new(());

/// Prints the test's last line, with `time` at its end, how many threads there were at most if that is wanted, and these
/// warnings, and tells the parent that the test has passed.
pub(super) fn conclude(time: &str, warnings: &[String]) {
    let line = last_line().take();
    if let Some(line) = line {
        print(&format!("{line}{time}\n"));
    }
    print_peak();
    warnings.iter().for_each(|warning| warn(warning));
    let Some(start) = start() else { return };
    if draws(start) && start.wishes.pictures == Pictures::Always {
        let message = line.map_or(String::new(), |line| line.to_string());
        let (trace, story) = (Trace::read(record::elapsed(), None), &Story::default());
        let (test, run, message) = (&start.test, start.simulation.as_ref(), &message);
        let drawing = draw(
            &Case::of(&trace),
            &Outcome {
                test,
                run,
                has_failed: false,
                message,
                story,
            },
        );
        print(&format!("{drawing}\n"));
    }
    // The parent may kill this process once it has the verdict, so everything is printed by now.
    tell(Report::Passed {
        token: start.token.clone(),
        line,
        is_last: true,
    });
}

/// Prints how many threads there were at most, if that is wanted.
fn print_peak() {
    if start().is_some_and(|start| start.wishes.counts_threads) {
        print(&format!("{}\n", peak::threads()));
    }
}

/// The right to fail the test.
pub(super) struct Claim {
    /// When the failure was noticed.
    at: Duration,
    focus: Option<Focus>,
    /// Whether a server's own thread has failed.
    is_servers: bool,
}

/// Claims the right to fail the test. Only the first failure counts; a second thread that fails stops here. `server`: the
/// server that the calling thread works for, if any. In a simulation, call this within [`sim::outside`].
pub(super) fn claim(server: Option<usize>) -> Claim {
    std::mem::forget(FAILING.lock().unwrap_or_else(PoisonError::into_inner));
    Claim {
        at: record::elapsed(),
        focus: record::focus(server),
        is_servers: server.is_some(),
    }
}

/// Tells the parent why the test will fail: it may be killed while it looks for the lines of a backtrace.
pub(super) fn announce(_: &Claim, message: &str) {
    tell(Report::Failed {
        message: message.to_string(),
        mistake: None,
        lacks_threads: false,
        is_last: false,
    });
}

/// Fails the test and ends this process. In a simulation, call this within [`sim::outside`].
pub(super) fn fail(
    Claim {
        at,
        focus,
        is_servers,
    }: Claim,
    message: &str,
) -> ! {
    let message = message.trim_end();
    let property = record::test().violated.map_or(String::new(), |property| {
        format!("\nThis breaks {property}.")
    });
    let trace = Trace::read(at, focus);
    let case = &Case::of(&trace);
    let story = report::story(case, is_servers);
    let message = &report::with_reason(&format!("{message}{property}"), &story);
    let debug = start().and_then(|start| start.simulation.as_ref()?.debug(&start.test));
    let debug = debug.as_deref();
    let told = match debug.filter(|_| is_servers) {
        Some(debug) => {
            let list = report::list(case, &story, None);
            format!("{message}{list}\nThis stops there in a debugger, in its thread:\n  {debug}")
        }
        None => format!("{message}{}", report::list(case, &story, debug)),
    };
    say(&format!(
        "  ... FAILED after {:.1} s -- {told}\n",
        at.as_secs_f64()
    ));
    print_peak();
    tell(Report::Acts(record::acts()));
    let (mistake, lacks_threads) = (story.mistake.clone(), labrpc::others_have_threads());
    tell(Report::Failed {
        message: told,
        mistake,
        lacks_threads,
        is_last: true,
    });
    // The parent has the verdict: an error in drawing the picture cannot change it.
    if let Some(start) = start().filter(|start| draws(start)) {
        let (test, run, story) = (&start.test, start.simulation.as_ref(), &story);
        let drawing = draw(
            case,
            &Outcome {
                test,
                run,
                has_failed: true,
                message,
                story,
            },
        );
        say(&format!("{drawing}\n"));
    }
    if sim::overflow().is_some() {
        // The thread that has overflowed its stack holds a lock of std's, for which `exit` would wait.
        std::process::abort();
    }
    std::process::exit(1);
}

/// Writes the picture and the log, and tells the parent where they are.
fn draw(case: &Case<'_>, outcome: &Outcome<'_>) -> Drawing {
    let drawing = report::draw(case, outcome);
    tell(Report::Picture(drawing.clone()));
    drawing
}
