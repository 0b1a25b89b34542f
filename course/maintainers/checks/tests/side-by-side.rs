// side-by-side.check appends these tests to raft/tests/test_test.rs in both handouts.

const PARTNER_FILE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/partner-has-run");

/// Passes only if the next test runs at the same time, and can print all its lines meanwhile.
#[test]
fn waits_for_its_partner_2a() {
    for _ in 0..200 {
        if std::fs::remove_file(PARTNER_FILE).is_ok() {
            return println!("the partner has run");
        }
        sleep(Duration::from_millis(100));
    }
    panic!("the partner did not run");
}

#[test]
fn floods_as_a_partner_2a() {
    for number in 1..=100_000 {
        println!("line {number} of the flood");
    }
    std::fs::write(PARTNER_FILE, "").expect("the build folder is writable");
}

/// No test exceeds its own limit, but together they exceed the budget of 3 GiB.
fn hold_memory(mib: usize, delay_seconds: u64) {
    sleep(Duration::from_secs(delay_seconds));
    let _memory = std::hint::black_box(vec![1_u8; mib << 20]);
    sleep(Duration::from_secs(25 - delay_seconds));
}

#[test]
fn holds_most_memory_2b() {
    hold_memory(2500, 0);
}

#[test]
fn holds_some_memory_2b() {
    hold_memory(1000, 12);
}
