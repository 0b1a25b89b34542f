//! What a test says of its threads, if `LAB_PEAK_THREADS` asks for it. `make handin` reads it. (The crate `lines`, which has the other lines of
//! tests, needs serde, which `make handin` would have to build.)

use std::fmt;

/// How each of the two lines begins.
const PEAK: &str = "  peak: ";
const BUSY: &str = "  busy threads: ";

/// How many threads a test had, and what they did.
///
/// ```
/// use lab::Threads;
///
/// let threads = Threads { peak: 130, busy: ["90 append to …", "21 ticker"].map(str::to_string).into() };
/// assert_eq!(threads.to_string(), "  peak: 130 threads\n  busy threads: 90 append to …, 21 ticker");
/// assert_eq!(Threads::read(&format!("Test ...\n{threads}\n")), Some(threads));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Threads {
    /// How many there were at most.
    pub peak: usize,
    /// What most of them did when most of them were busy, and how many did it. Threads of `std::thread` say nothing.
    pub busy: Vec<String>,
}

impl Threads {
    /// Finds the two lines in what a test has printed.
    pub fn read(output: &str) -> Option<Threads> {
        let line = |begin| output.lines().find_map(|line| line.strip_prefix(begin));
        let busy = line(BUSY)?
            .split(", ")
            .filter(|task| !task.is_empty())
            .map(str::to_string);
        Some(Threads {
            peak: line(PEAK)?.split(' ').next()?.parse().ok()?,
            busy: busy.collect(),
        })
    }
}

impl fmt::Display for Threads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{PEAK}{} threads\n{BUSY}{}",
            self.peak,
            self.busy.join(", ")
        )
    }
}
