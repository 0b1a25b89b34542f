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
