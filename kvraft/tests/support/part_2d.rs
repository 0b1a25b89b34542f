//! Tells the lab's tools whether `raft.rs` has opted in to the tests of 2D. After a failure in 3B,
//! they can then find that out without building anything for 2D.

/// The default for the constant that `enable_2d_tests!` adds to `Raft`, which takes precedence.
#[allow(dead_code, reason = "unused if the solution has opted in")]
trait Without2D {
    const HAS_2D_INTERFACE: bool = false;
}

impl Without2D for raft::Raft {}

/// Prints "true" or "false" if the program's argument asks for that. Returns whether it did.
pub fn answer_query() -> bool {
    let is_query = std::env::args_os().nth(1) == Some("--is-2d-enabled".into());
    if is_query {
        println!("{}", raft::Raft::HAS_2D_INTERFACE);
    }
    is_query
}
