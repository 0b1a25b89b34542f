// runner.check appends these tests to the minimal handout's kvraft/tests/test_test.rs.

#[test]
fn passes_despite_a_late_panic() {
    make_config(3, false, None).end();
    labrpc::go("server 0: ticker", || panic!("too late"));
    sleep(Duration::from_secs(1));
}

#[test]
fn passes_with_ok() -> Result<(), String> {
    Ok(())
}

#[test]
#[ignore]
fn passes_if_ignored() {
    panic!("not ignored");
}

mod nested {
    #[test]
    pub fn passes_in_a_module() {}
}

#[test]
fn fails_with_an_error() -> Result<(), String> {
    Err("no luck".to_string())
}

#[test]
fn fails_after_a_panic_in_a_task() {
    labrpc::go("server 0: ticker", || panic!("oops"));
    sleep(Duration::from_secs(5));
}

#[test]
fn fails_after_a_panic_on_a_thread() {
    let _ = std::thread::spawn(|| panic!("oops")).join();
}

#[test]
fn fails_after_a_panic_in_kill() {
    make_config(3, false, None).end();
    harness::kill_in_background(|| panic!("oops"));
    sleep(Duration::from_secs(5));
}

#[test]
fn fails_after_an_early_exit() {
    std::process::exit(0);
}

#[test]
fn fails_to_decode_another_type() {
    let bytes = labgob::encode(&(7_000_001_i32, 3_000_001_i32)).unwrap();
    labgob::decode::<(u64, u64)>(&bytes).unwrap();
}

fn recurse(depth: u64) -> u64 {
    let frame = [depth; 128];
    let below = if depth == 0 { 0 } else { recurse(depth - 1) };
    std::hint::black_box(&frame)[0].min(below)
}

#[test]
fn passes_with_deep_recursion() {
    let use_16_mib = || recurse(16 << 10);
    use_16_mib();
    harness::spawn_client("client", use_16_mib).wait();
    let use_4_mib = || recurse(4 << 10);
    std::thread::spawn(use_4_mib).join().unwrap();
    harness::spawn("pool thread", use_4_mib).wait();
}

#[test]
fn passes_despite_a_late_overflow() {
    make_config(3, false, None).end();
    harness::spawn("server 0: retries", || recurse(u64::MAX)).wait();
}

#[test]
fn passes_despite_a_late_exit() {
    make_config(3, false, None).end();
    harness::spawn("server 0: ticker", || std::process::exit(1)).wait();
}

#[test]
fn fails_after_an_exit_in_a_second_cluster() {
    make_config(3, false, None).end();
    make_config(5, false, None);
    std::process::exit(3);
}

#[test]
fn reports_its_process_and_hangs() {
    println!("process {}", std::process::id());
    sleep(Duration::from_secs(100));
}

#[test]
fn fails_after_an_exit_like_log_fatal() {
    std::process::exit(1);
}

#[test]
#[should_panic(expected = "boom")]
fn passes_with_the_expected_panic() {
    panic!("it went\nboom");
}

#[test]
#[should_panic(expected = "boom")]
fn fails_with_another_panic() {
    println!("boom");
    panic!("bang");
}
