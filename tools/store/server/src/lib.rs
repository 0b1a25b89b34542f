//! What the key/value service needs to run for real: a network ([`net`]), a disk ([`disk`]), and clients ([`redis`]). The student's four files run
//! unchanged in the program `store-server`. The program `store` starts the servers.
#![forbid(unsafe_code)]

pub mod disk;
pub mod net;
pub mod redis;

/// Ends the process. If something has failed, says what in one line.
pub fn end(result: anyhow::Result<()>) -> ! {
    result
        .as_ref()
        .inspect_err(|e| eprintln!("{e:#}"))
        .map_or_else(|_| std::process::exit(1), |()| std::process::exit(0))
}
