//! Reports the test files that compile only on Linux as ignored elsewhere.

#![cfg(any(as_macos, not(target_os = "linux")))]

#[test]
#[ignore = "needs Linux"]
fn tests_of_the_sandbox_and_of_build_environments() {
    panic!("sandbox.rs and build_environments.rs compile only on Linux");
}
