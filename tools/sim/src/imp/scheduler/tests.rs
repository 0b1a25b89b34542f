//! Tests of the scheduler that run whole simulations.

use super::preemption::{allow_preemption, at_atomic_operation};
use crate::options::{Hooks, Options, Switcher};
use crate::strategy::Strategy;
use std::collections::HashSet;
use std::hint::black_box;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

/// Runs `f` in a new process, because simulations cannot run side by side. That process runs the
/// current test again, and skips each call that has another `case`.
fn run_in_new_process(case: &str, f: impl FnOnce()) {
    const CASE_ENV_VAR: &str = "SIM_TEST_CASE";
    if let Some(selected_case) = std::env::var_os(CASE_ENV_VAR) {
        if selected_case == case {
            f();
        }
        return;
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", std::thread::current().name().unwrap()])
        .env(CASE_ENV_VAR, case)
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("ok. 1 passed"), "{case}: {stdout}");
}

/// Simulates `f` with the `priorities` strategy, and returns the virtual time that it took.
fn simulate_with_priorities(seed: u64, f: impl FnOnce() + Send + 'static) -> Duration {
    let hooks = Hooks {
        describe: || None,
        fail: |message| panic!("{message}"),
        self_test_note: || None,
        places: |_| String::new(),
        runs_server: |_| true,
        overflown: |_| unreachable!(),
    };
    let options = Options {
        seed,
        strategy: Strategy::Priorities,
        trace: None,
        sites: None,
        switcher: Switcher::Registers,
        hooks,
    };
    crate::run(options, "test", f).elapsed
}

fn simulate_in_new_process(f: impl FnOnce() + Send + 'static) {
    run_in_new_process("seed 1", || _ = simulate_with_priorities(1, f));
}

#[test]
fn simulations_can_follow_each_other_until_one_leaves_a_thread_behind() {
    let spawn_sleeper = || std::thread::spawn(|| std::thread::sleep(Duration::from_secs(60)));
    run_in_new_process("loop", || {
        for seed in 1..=200 {
            let elapsed = simulate_with_priorities(seed, move || spawn_sleeper().join().unwrap());
            assert_eq!(elapsed.as_secs(), 60);
        }
        simulate_with_priorities(1, move || drop(spawn_sleeper()));
        let panic = std::panic::catch_unwind(|| simulate_with_priorities(2, || ())).unwrap_err();
        let message = panic.downcast::<String>().unwrap();
        assert!(message.contains("still has threads"), "{message}");
    });
}

/// A wait for a lock is blamed on the sleeping thread at the end of the chain of lock holders.
/// Thread a sleeps while it holds lock 0. Thread b holds lock 1 and waits for lock 0. Thread c
/// waits for lock 1. Both waits should be attributed to a.
#[test]
fn lock_waits_are_attributed_to_the_sleeping_holder() {
    let program = || {
        let locks = [(), ()].map(|()| Arc::new(parking_lot::Mutex::new(())));
        crate::record_lock_waits();
        let started = Instant::now();
        let ms = Duration::from_millis;
        let spawn = |name: &str, lock_indexes: &[usize], delay: Duration, hold_time: Duration| {
            let locks: Vec<_> = lock_indexes.iter().map(|i| locks[*i].clone()).collect();
            let work = move || {
                std::thread::sleep(delay);
                let guards: Vec<_> = locks.iter().map(|lock| lock.lock()).collect();
                std::thread::sleep(hold_time);
                drop(guards);
            };
            std::thread::Builder::new()
                .name(name.to_string())
                .spawn(work)
                .unwrap()
        };
        let threads = [
            spawn("a", &[0], ms(0), ms(50)),
            spawn("b", &[1, 0], ms(10), ms(0)),
            spawn("c", &[1], ms(20), ms(0)),
        ];
        std::thread::sleep(ms(30));

        let live_threads = crate::live_threads().unwrap();
        let id = |wanted: &str| {
            live_threads
                .iter()
                .find(|(_, name)| name == wanted)
                .unwrap()
                .0
        };
        assert_eq!(crate::lock_holder(id("a")), None);
        assert_eq!(crate::lock_holder(id("b")), Some(id("a")));
        assert_eq!(crate::lock_holder(id("c")), Some(id("b")));

        for thread in threads {
            thread.join().unwrap();
        }
        assert!(started.elapsed() < ms(52));
        let waits = crate::take_lock_waits();
        let lengths_ms: Vec<f64> = waits
            .iter()
            .map(|wait| ((wait.until - wait.since).as_secs_f64() * 1e3).round())
            .collect();
        assert_eq!(lengths_ms, [40.0, 30.0]);
        for wait in &waits {
            let (_, holder_frames) = &wait.holder;
            assert!(
                holder_frames
                    .iter()
                    .any(|frame| frame.function.contains("sleep"))
            );
        }
    };
    simulate_in_new_process(program);
}

/// A worker thread makes progress while many other threads busy-wait for it, even if it has the
/// lowest priority. The test covers spinning on atomic operations, polling the clock, and yielding.
#[test]
fn busy_waiting_threads_do_not_starve_a_worker() {
    const WORKER_INDEX: usize = 30;
    fn read_clock() {
        let _ = Instant::now();
    }
    let ways_to_spin = [at_atomic_operation, read_clock, std::thread::yield_now];
    for (way, spin_once) in ways_to_spin.into_iter().enumerate() {
        for seed in 1..=10 {
            let program = move || {
                let is_done = Arc::new(AtomicBool::new(false));
                let spawn = |index: usize| {
                    let is_done = is_done.clone();
                    std::thread::spawn(move || {
                        if index == WORKER_INDEX {
                            for _ in 0..1000 {
                                at_atomic_operation();
                            }
                            is_done.store(true, Ordering::Relaxed);
                        } else {
                            while !is_done.load(Ordering::Relaxed) {
                                spin_once();
                            }
                        }
                    })
                };
                let threads: Vec<_> = (0..60).map(spawn).collect();
                for thread in threads {
                    thread.join().unwrap();
                }
            };
            run_in_new_process(&format!("way {way}, seed {seed}"), || {
                let elapsed = simulate_with_priorities(seed, program);
                assert!(elapsed < Duration::from_millis(100), "{elapsed:?}");
            });
        }
    }
}

/// Simulates threads that call `look` in each round. Returns the thread, the time and a random
/// number for each round, in the order in which they ran.
fn record_rounds(seed: u64, look: fn()) -> Vec<(usize, Option<Duration>, [u8; 8])> {
    let (sender, rounds) = std::sync::mpsc::channel();
    simulate_with_priorities(seed, move || {
        crate::set_thread_tag(1);
        let work = |thread| {
            for _ in 0..100 {
                look();
                allow_preemption();
                let mut random = [0; 8];
                super::syscalls::fill_random(&mut random);
                crate::unsimulated(|| sender.send((thread, crate::elapsed(), random)).unwrap());
                std::thread::sleep(Duration::from_micros(10));
            }
        };
        std::thread::scope(|scope| {
            for thread in [0, 1, 2].map(|thread| scope.spawn(move || work(thread))) {
                thread.join().unwrap();
            }
        });
    });
    rounds.try_iter().collect()
}

#[test]
fn looking_at_a_run_does_not_change_it() {
    let ways_to_look: [fn(); 5] = [
        || _ = black_box(Vec::from_iter((0..100).map(|i| format!("entry {i}")))),
        || _ = black_box(vec![1_u8; 50_000]),
        || _ = black_box(HashSet::from([1, 2])),
        || _ = Instant::now(),
        || _ = SystemTime::now(),
    ];
    run_in_new_process("all", || {
        let expected = record_rounds(1, || ());
        assert_ne!(record_rounds(2, || ()), expected);
        for (way, look) in ways_to_look.into_iter().enumerate() {
            assert!(record_rounds(1, look) == expected, "way {way}");
        }
    });
}

#[test]
fn untagged_threads_never_read_the_same_time() {
    simulate_in_new_process(|| {
        let times = parking_lot::Mutex::new(Vec::new());
        let read_clock = || {
            for _ in 0..100 {
                times.lock().push(Instant::now());
                allow_preemption();
            }
        };
        std::thread::scope(|scope| {
            for thread in [scope.spawn(read_clock), scope.spawn(read_clock)] {
                thread.join().unwrap();
            }
        });
        assert!(times.into_inner().is_sorted_by(|a, b| a < b));
    });
}

#[test]
fn the_wall_clock_never_repeats() {
    simulate_in_new_process(|| {
        let times = Vec::from_iter((0..100).map(|_| SystemTime::now()));
        assert!(times.is_sorted_by(|a, b| a < b));
    });
}

#[test]
fn a_loop_that_only_allocates_lets_time_pass_and_other_threads_run() {
    simulate_in_new_process(|| {
        let sleeper = std::thread::spawn(|| std::thread::sleep(Duration::from_millis(5)));
        while !sleeper.is_finished() {
            black_box(Box::new(1));
        }
    });
}
