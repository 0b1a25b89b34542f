//! Debugging output (Go: util.go).

/// Logs a line for debugging (Go: `DPrintf`).
///
/// The line is printed if the program runs with `RUST_LOG=debug`. In the full handout's tests,
/// `RUST_LOG=raft=debug` prints only the lines from the `raft` crate.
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
        && std::env::var_os("RUST_LOG").is_some()
        && log::set_logger(&UnitTestLogger).is_ok()
    {
        log::set_max_level(log::LevelFilter::Debug);
    }
}

struct UnitTestLogger;

impl log::Log for UnitTestLogger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        eprintln!("{}", record.args());
    }

    fn flush(&self) {}
}
