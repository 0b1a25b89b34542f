//! Debugging output (Go: util.go).

use std::time::Instant;

/// Logs a line for debugging (Go: `DPrintf`).
///
/// The line is printed with its time if the program runs with `RUST_LOG=debug`. In the full
/// handout's tests, `RUST_LOG=raft=debug` prints only the lines from the `raft` crate.
#[macro_export]
macro_rules! dprintf {
    ($($arg:tt)+) => {{
        #[cfg(test)]
        $crate::util::install_unit_test_logger();
        ::log::debug!($($arg)+)
    }};
}

/// Makes `dprintf!` print if `RUST_LOG` is set, in a unit test or in the minimal handout's tests.
#[doc(hidden)]
pub fn install_unit_test_logger() {
    if log::max_level() == log::LevelFilter::Off
        && let Ok(filters) = std::env::var("RUST_LOG")
        && log::set_logger(Box::leak(Box::new(UnitTestLogger(Instant::now())))).is_ok()
    {
        let levels = filters.split([',', '=']).flat_map(str::parse);
        log::set_max_level(levels.max().unwrap_or(log::LevelFilter::Debug));
    }
}

/// Prints each line with the seconds since the logger was installed.
struct UnitTestLogger(Instant);

impl log::Log for UnitTestLogger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        eprintln!("{:7.3} {}", self.0.elapsed().as_secs_f64(), record.args());
    }

    fn flush(&self) {}
}
