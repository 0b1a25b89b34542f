//! Runs a test as a simulation.

use super::{
    debugger, ending, leftovers, logger, observer, peak, session, threads, watch, whereabouts,
};
use crate::test::Test;
use labrpc::Latency;
use report::SimulatedRun;
use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long messages take on a test's network: no time in real time, and 3 to 6 ms in a simulation, so that other things can happen while a
/// message is on its way. With faster ones the clients get more operations done, which costs processor time and shows no more bugs. Extra
/// tests look for rare orders of events, and need more operations for that.
pub fn latency() -> Latency {
    let ms = Duration::from_millis;
    let is_extra = session::start().is_some_and(|start| start.test.ends_with("_extra"));
    let usual = if is_extra {
        ms(1)..=ms(2)
    } else {
        ms(3)..=ms(6)
    };
    Latency {
        usual: sim::is_simulated().then_some(usual),
        ..Latency::default()
    }
}

/// What the parent wants this simulation to be like, in words that the test understands. None: it says nothing.
pub fn scenario() -> Option<&'static str> {
    session::start()?.simulation.as_ref()?.scenario.as_deref()
}

/// What is printed behind the last line of a test that was simulated.
pub(super) fn time(run: &SimulatedRun) -> String {
    format!("  (virtual time, seed {})", run.seed)
}

const HOOKS: sim::Hooks = sim::Hooks {
    describe: threads::name,
    runs_server: threads::runs_server,
    fail,
    overflown: watch::fail_by_overflow,
    places: whereabouts::lines_of_the_lab,
};

/// Makes this process ready for [`Launcher::Copy`](crate::Launcher). Call this before it has any other thread.
pub fn prepare_to_fork() {
    sim::prepare_copies(HOOKS);
}

/// Ends the test, because the simulation cannot go on.
fn fail(why: &str) -> ! {
    match session::start().and_then(|start| start.simulation.as_ref()) {
        // A thread of a killed server keeps all others from running, and the test needs them no more.
        Some(simulation) if watch::is_over() && !sim::is_simulated() => {
            let warning = format!("after the test had passed, {}", why.trim_end());
            ending::conclude(&time(simulation), &[warning]);
            std::process::exit(0)
        }
        _ => watch::fail(why),
    }
}

/// Runs the test as a simulation. Returns a warning if there is one. Threads that are left stop with the simulation.
pub(super) fn run(
    limit: Duration,
    (name, test): Test,
    run: &SimulatedRun,
    records: bool,
) -> Option<String> {
    let trace = run.trace.as_ref().map(|path| {
        File::create(path)
            .unwrap_or_else(|e| watch::fail(&format!("cannot write {}: {e}", path.display())))
    });
    let sites = run.sites.as_ref().map(|path| {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path);
        file.unwrap_or_else(|e| watch::fail(&format!("cannot open {}: {e}", path.display())))
    });
    // Only a picture shows the lines of the log.
    logger::install(
        true,
        session::start().is_some_and(session::draws),
        trace.is_some(),
    );
    if records {
        record::record_messages();
    }
    let switcher = if run.on_kernel_threads {
        sim::Switcher::Kernel
    } else {
        sim::Switcher::Registers
    };
    let options = sim::Options {
        seed: run.seed,
        strategy: run.strategy,
        trace,
        sites,
        switcher,
        hooks: HOOKS,
    };
    let (tell, told) = std::sync::mpsc::channel();
    let is_debugged = run.stop.is_some();
    let outcome = sim::run(options, name, move || {
        if is_debugged {
            sim::stop_if(debugger::stops);
        }
        let over = Arc::new(AtomicBool::new(false));
        let ends = over.clone();
        let watcher = std::thread::Builder::new()
            .name("harness-watch".to_string())
            .spawn(move || {
                sim::stand_by();
                let counts = session::start().is_some_and(|start| start.wishes.counts_threads);
                while !ends.load(Ordering::Relaxed) {
                    if counts {
                        peak::note_tasks();
                    }
                    watch::look(limit);
                    std::thread::sleep(watch::INTERVAL);
                }
            });
        watcher.unwrap_or_else(|e| watch::fail_to_start(&e));
        record::start();
        observer::start();
        let own = leftovers::Own::now();
        threads::as_test(test);
        over.store(true, Ordering::Relaxed);
        watch::look(limit);
        let warning = watch::wait_for_the_others(&own);
        // Ignore the error: the receiver exists, because the thread that started the simulation waits for its end. The
        // warning's memory is the simulation's; it is read, and never freed.
        let _ = sim::outside(|| tell.send(warning.clone()));
    });
    log::debug!("{outcome:?}");
    told.try_recv().ok().flatten()
}
