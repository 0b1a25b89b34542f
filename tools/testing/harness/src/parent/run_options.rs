//! The options with which `make next` runs a batch of tests.

/// The options of [`OrderedRunner::run`](crate::OrderedRunner::run).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunOptions {
    /// The absolute path of the configuration that cargo was given, if this is a quick build.
    pub quick_config: Option<String>,
    /// Whether the tests will probably fail. If so, a simulation is recorded from the start, which
    /// is faster than running it a second time to explain the failure.
    pub expects_failure: bool,
    /// Whether to keep all output in the outcomes, even in real time or with `RUST_LOG`.
    pub is_quiet: bool,
}
