// own-failures.check appends these tests to raft/tests/test_test.rs of each handout.

fn pass_once() {
    let cfg = make_config(3, false);
    cfg.begin("Test: first cluster");
    cfg.end();
}

#[allow(unconditional_recursion, reason = "it must overflow its stack")]
fn recurse(depth: u64) -> u64 {
    std::hint::black_box(recurse(std::hint::black_box(depth + 1))) + 1
}

#[test]
fn own_fails_on_a_helper_in_a_second_cluster() {
    pass_once();
    let cfg = make_config(3, false);
    let helper = cfg.clone();
    std::thread::spawn(move || assert!(!helper.is_connected(0), "this check fails"));
    sleep(Duration::from_secs(3));
    cfg.end();
}

#[test]
fn own_fails_on_a_server_of_a_second_cluster() {
    pass_once();
    let cfg = make_config(3, false);
    labrpc::go("server 0: ticker", || panic!("this check fails"));
    sleep(Duration::from_secs(3));
    cfg.end();
}

#[test]
fn own_fails_on_a_helper_after_its_end() {
    pass_once();
    std::thread::spawn(|| panic!("this check fails"));
    sleep(Duration::from_secs(3));
}

#[test]
fn own_fails_in_a_task_after_its_end() {
    pass_once();
    harness::spawn("helper", || panic!("this check fails")).wait();
}

#[test]
fn own_fails_by_an_overflow_after_its_end() {
    pass_once();
    recurse(0);
}

#[test]
fn own_fails_by_an_exit_after_its_end() {
    pass_once();
    std::process::exit(0);
}

#[test]
fn own_passes_despite_a_late_panic_of_a_server() {
    pass_once();
    labrpc::go("server 0: ticker", || panic!("too late"));
    sleep(Duration::from_millis(500));
}

#[test]
#[ignore = "only a simulation notices this before the time limit"]
fn own_spins_after_its_end() {
    pass_once();
    loop {
        std::hint::spin_loop();
    }
}
