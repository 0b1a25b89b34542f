//! Where threads are: the lines of the lab in their backtraces, and what the threads do there.

use super::session;
use super::wait_reason::WaitReason;
use backtrace::Backtrace;
use std::ffi::OsStr;
use std::fmt;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Where the workspace is: cargo names the folder of the package that it runs. Without cargo, the program is most likely in `target`, or the
/// workspace is where it was when this crate was compiled.
fn here() -> PathBuf {
    let program = std::env::current_exe().ok();
    let package = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let compiled = Path::new(env!("CARGO_MANIFEST_DIR")).to_path_buf();
    let places: Vec<PathBuf> = package
        .into_iter()
        .chain(program)
        .chain([compiled])
        .collect();
    let mut folders = places.iter().flat_map(|place| place.ancestors());
    let folder = folders.find(|folder| {
        folder
            .join("tools/testing/harness/src/child/whereabouts.rs")
            .exists()
    });
    folder.unwrap_or(Path::new("/")).to_path_buf()
}

/// The path of a file as seen from the workspace `lab`. None: it is no file of the workspace. The workspace may have been elsewhere when some of
/// its crates were compiled.
fn seen_from<'a>(lab: &Path, file: &'a Path) -> Option<&'a Path> {
    const FOLDERS: [&str; 7] = [
        "labgob",
        "labrpc",
        "linearizability",
        "raft",
        "kvraft",
        "tools",
        "course",
    ];
    let in_folder = |above: &&Path| {
        let name = above.file_name().and_then(OsStr::to_str);
        name.is_some_and(|name| FOLDERS.contains(&name))
    };
    let moved = || {
        let folders = file.ancestors().filter(in_folder);
        let seen = folders.filter_map(|folder| file.strip_prefix(folder.parent()?).ok());
        seen.into_iter().find(|seen| lab.join(seen).exists())
    };
    file.strip_prefix(lab).ok().or_else(moved)
}

/// Those of the places that lie in the lab's files, as lines. Leaves out libraries, the tools that run in each test, and labrpc's thread
/// pool: they help nobody to find a bug.
pub(super) fn lines_of_the_lab(places: &[sim::Place]) -> String {
    lines(places, |_| true)
}

/// The same without the files that the tests share: a message of theirs says what is wrong, and nobody finds it there. Empty if
/// there is no other line, and if there is none at all while a line of the lab `is_known` from elsewhere.
pub(super) fn lines_to_look_at(backtrace: &Backtrace, is_known: bool) -> String {
    let places = places(backtrace);
    let has_none = lines_in(lab(), &places, &POOL).is_empty();
    if is_known && has_none {
        String::new()
    } else {
        lines(&places, |file| !is_support(file))
    }
}

/// The places of a backtrace, the innermost first.
pub(super) fn places(backtrace: &Backtrace) -> Vec<sim::Place> {
    let symbols = backtrace.frames().iter().flat_map(|frame| frame.symbols());
    let place = |symbol: &backtrace::BacktraceSymbol| {
        let function = symbol
            .name()
            .map_or(String::new(), |name| format!("{name:#}"));
        Some(sim::Place {
            file: symbol.filename()?.to_path_buf(),
            line: symbol.lineno()?,
            function,
        })
    };
    symbols.filter_map(place).collect()
}

/// What starts the threads of `labrpc::go`.
const POOL: [&str; 1] = ["labrpc/src/go/pool.rs"];

fn lines(places: &[sim::Place], is_wanted: fn(&str) -> bool) -> String {
    let lines = lines_in(lab(), places, &POOL);
    if lines.is_empty() {
        return "    (no line of the lab; or the binary has no line tables)\n".to_string();
    }
    lines
        .iter()
        .filter(|(_, line)| is_wanted(&line.file))
        .map(|(_, line)| format!("    {line}\n"))
        .collect()
}

/// Those of the places that lie in the lab's files, with their numbers. Leaves out the tools, and `others`.
fn lines_in(lab: &Path, places: &[sim::Place], others: &[&str]) -> Vec<(usize, Line)> {
    let line = |(i, place): (usize, &sim::Place)| {
        let file = seen_from(lab, &place.file)?;
        let is_other = TOOLS
            .iter()
            .chain(others)
            .any(|other| file.starts_with(other));
        let function = known_function(&place.function).to_string();
        (!is_other).then(|| {
            (
                i,
                Line {
                    file: file.display().to_string(),
                    line: place.line,
                    function,
                },
            )
        })
    };
    places.iter().enumerate().filter_map(line).collect()
}

/// Whether a file is one that the tests share, and no test's own.
pub(super) fn is_support(file: &str) -> bool {
    const FILES: [&str; 7] = [
        "appends.rs",
        "clerk.rs",
        "config.rs",
        "ledger.rs",
        "logs.rs",
        "servers.rs",
        "traffic.rs",
    ];
    file.rsplit_once("/tests/")
        .is_some_and(|(_, name)| FILES.contains(&name))
}

/// What runs in each test, and is neither a test nor code under test.
const TOOLS: [&str; 8] = [
    "tools/testing/cluster/src",
    "tools/cost/core/src",
    "tools/testing/harness/src",
    "tools/testing/history/src",
    "tools/testing/record/src",
    "tools/debugging/judge/src",
    "tools/debugging/report/src",
    "tools/sim/src",
];

/// Where the workspace of the code under test is.
fn lab() -> &'static Path {
    static LAB: OnceLock<PathBuf> = OnceLock::new();
    LAB.get_or_init(|| {
        session::start()
            .and_then(|start| start.workspace.clone())
            .unwrap_or_else(here)
    })
}

/// The path as seen from the workspace.
pub(super) fn short(file: &Path) -> String {
    seen_from(lab(), file).unwrap_or(file).display().to_string()
}

/// What a thread does, and at which line of the lab: the first one that is not labrpc's.
pub(super) struct Stand {
    /// What the thread does: "sleeps".
    pub(super) does: WaitReason,
    pub(super) at: Line,
    /// Who called that, the innermost first: all lines of the lab.
    pub(super) callers: Vec<Line>,
}

/// How many callers of a line are told.
const CALLERS: usize = 3;

impl Stand {
    /// All lines of the lab, the innermost first.
    pub(super) fn lines(&self) -> impl Iterator<Item = &Line> {
        std::iter::once(&self.at).chain(&self.callers)
    }

    /// The callers that are told: the innermost lines of the code under test. The tests' own code explains nothing.
    pub(super) fn callers(&self) -> impl Iterator<Item = &Line> {
        self.callers
            .iter()
            .filter(|line| !line.file.contains("/tests/"))
            .take(CALLERS)
    }
}

/// A line of the lab's code.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) file: String,
    pub(super) line: u32,
    /// Empty if it is not known for sure: see [`known_function`].
    pub(super) function: String,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Line {
            file,
            line,
            function,
        } = self;
        write!(f, "{file}:{line}")?;
        if function.is_empty() {
            Ok(())
        } else {
            write!(f, " {function}")
        }
    }
}

/// The name of a function without its type arguments, or nothing for a closure. If closures of several functions have the same machine code, the compiler
/// keeps one of them, and all of them go by the name of its function.
fn known_function(name: &str) -> &str {
    let is_closure = name.contains("{{closure}}") || name.contains("{closure");
    let bare = name
        .split('<')
        .next()
        .filter(|bare| !bare.is_empty())
        .unwrap_or(name);
    if is_closure { "" } else { bare }
}

impl fmt::Display for Stand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Stand { does, at, .. } = self;
        write!(f, "{does} at {at}")?;
        self.callers()
            .try_for_each(|caller| write!(f, ", called from {caller}"))
    }
}

/// What a thread with this backtrace does, and where. None: it has no line of the lab. `started_at`: the `labrpc::go` that
/// started it, if that is known.
pub(super) fn stand_in_the_lab(
    places: &[sim::Place],
    started_at: Option<&'static Location<'static>>,
) -> Option<Stand> {
    stand_in(
        lab(),
        places,
        started_at.map(|at| (Path::new(at.file()), at.line())),
    )
}

fn stand_in(lab: &Path, places: &[sim::Place], started_at: Option<(&Path, u32)>) -> Option<Stand> {
    let mut lines = lines_in(lab, places, &["labrpc/src", "vendor"]);
    let innermost = lines.first().map(|(i, _)| *i)?;
    // The outermost line is in the closure that was given to `labrpc::go`, which stands behind the call of `go`. If it is not
    // there, another closure with the same machine code may stand for it. The innermost line is told in any case: closures with
    // the same machine code are short, and do no more than to call something.
    if let (Some((file, line)), Some((i, last))) = (started_at, lines.last())
        && lines.len() > 1
        && known_function(&places[*i].function).is_empty()
        && (last.file != seen_from(lab, file).unwrap_or(file).display().to_string()
            || last.line < line)
    {
        lines.pop();
    }
    let mut lines = lines.into_iter().map(|(_, line)| line);
    let at = lines.next()?;
    let mut callers: Vec<Line> = lines.filter(|line| *line != at).collect();
    callers.dedup();
    Some(Stand {
        does: WaitReason::from_frames(&places[..innermost]),
        at,
        callers,
    })
}

/// The innermost line of the student's code in a thread's backtrace.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SolutionLocation {
    /// Why the thread is waiting at that line.
    pub wait_reason: WaitReason,
    /// The file and line number, such as `raft/src/raft.rs:410`.
    pub source_line: String,
}

/// Finds the innermost frame that is in a file that students write, if there is one.
pub fn solution_location(frames: &[sim::Place]) -> Option<SolutionLocation> {
    let (wait_reason, lines) = lines_of_solution(frames)?;
    Some(SolutionLocation {
        wait_reason,
        source_line: format!("{}:{}", lines[0].file, lines[0].line),
    })
}

/// What a thread with this backtrace does, and the lines of files that students write, the innermost first. None: there is no such line.
pub(super) fn lines_of_solution(places: &[sim::Place]) -> Option<(WaitReason, Vec<Line>)> {
    let stand = stand_in_the_lab(places, None)?;
    let is_given = |line: &Line| {
        let given = ["/tests/", "raft/src/persister.rs", "raft/src/util.rs"];
        line.file.starts_with("tools/")
            || !line.file.contains("/src/")
            || given.into_iter().any(|name| line.file.contains(name))
    };
    let lines: Vec<Line> = stand
        .lines()
        .filter(|line| !is_given(line))
        .cloned()
        .collect();
    (!lines.is_empty()).then_some((stand.does, lines))
}

/// The lock that is taken in a line of the lab, as the line names it: `self.state`. None: the line cannot be read, or it names
/// none.
pub(super) fn lock_at(file: &str, line: u32) -> Option<String> {
    let text = std::fs::read_to_string(lab().join(file)).ok()?;
    let line = text
        .lines()
        .nth(usize::try_from(line).ok()?.checked_sub(1)?)?;
    let end = line
        .find(".lock()")
        .or_else(|| line.find(".write()"))
        .or_else(|| line.find(".read()"))?;
    let is_name = |c: char| c.is_alphanumeric() || "_.[]()".contains(c);
    let begin = line[..end].rfind(|c| !is_name(c)).map_or(0, |at| at + 1);
    // After a bracket that is not closed, such as that of a call.
    let name = line.get(begin..end)?.rsplit('(').next()?;
    (!name.is_empty() && !name.contains(')')).then(|| name.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(file: &str, line: u32, function: &str) -> sim::Place {
        sim::Place {
            file: file.into(),
            line,
            function: function.to_string(),
        }
    }

    fn told(places: &[sim::Place], started_at: Option<(&Path, u32)>) -> String {
        stand_in(Path::new("/lab"), places, started_at)
            .unwrap()
            .to_string()
    }

    #[test]
    fn a_thread_is_told_with_its_callers() {
        let places = [
            place("/registry/parking_lot/src/raw_mutex.rs", 9, "lock_slow"),
            place("/lab/raft/src/raft.rs", 412, "lock<raft::State>"),
            place("/lab/raft/src/raft.rs", 300, "raft::Raft::request_vote"),
            place(
                "/lab/raft/src/raft.rs",
                120,
                "raft::Raft::make::{{closure}}",
            ),
            place(
                "/lab/labrpc/src/service.rs",
                40,
                "labrpc::Service::dispatch",
            ),
        ];
        let whole = "waits for a lock at raft/src/raft.rs:412 lock, called from raft/src/raft.rs:300 \
                     raft::Raft::request_vote, called from raft/src/raft.rs:120";
        assert_eq!(told(&places, None), whole);
        let deep: Vec<_> = (0..9)
            .map(|line| place("/lab/raft/src/raft.rs", line, "f"))
            .collect();
        assert_eq!(told(&deep, None).matches(", called from ").count(), CALLERS);
    }

    #[test]
    fn lines_are_found_when_the_workspace_has_been_moved() {
        let seen = |file: &'static str| {
            seen_from(&here(), Path::new(file)).map(|seen| seen.display().to_string())
        };
        assert_eq!(
            seen("/old/lab3/raft/src/lib.rs").as_deref(),
            Some("raft/src/lib.rs")
        );
        assert_eq!(
            seen("/home/raft/lab3/tools/testing/harness/src/lib.rs").as_deref(),
            Some("tools/testing/harness/src/lib.rs")
        );
        for foreign in [
            "/root/.cargo/registry/src/index/parking_lot-0.12.5/src/mutex.rs",
            "/rustc/5980/library/std/src/thread/mod.rs",
        ] {
            assert_eq!(seen(foreign), None);
        }
    }

    #[test]
    fn what_the_tests_share_is_left_out() {
        let files = [
            "raft/tests/config.rs",
            "raft/src/raft.rs",
            "raft/tests/test_test.rs",
        ];
        let places = files.map(|file| place(&here().join(file).to_string_lossy(), 7, "f"));
        let told = |places: &[sim::Place]| lines(places, |file| !is_support(file));
        assert_eq!(
            told(&places),
            "    raft/src/raft.rs:7 f\n    raft/tests/test_test.rs:7 f\n"
        );
        assert_eq!(told(&places[..1]), "");
    }

    #[test]
    fn a_closure_that_another_stands_for_is_not_believed() {
        let places = [
            place(
                "/lab/kvraft/src/server.rs",
                99,
                "kvraft::server::KVServer::apply",
            ),
            place(
                "/lab/kvraft/src/server.rs",
                517,
                "kvraft::server::another::{{closure}}",
            ),
        ];
        let at = |file: &'static str, line| Some((Path::new(file), line));
        let apply = "runs at kvraft/src/server.rs:99 kvraft::server::KVServer::apply";
        // The code of a closure that `go` was given comes behind the call of `go`, in the same file.
        assert_eq!(told(&places, at("/lab/raft/src/raft.rs", 44)), apply);
        assert_eq!(told(&places, at("kvraft/src/server.rs", 600)), apply);
        let whole = format!("{apply}, called from kvraft/src/server.rs:517");
        assert_eq!(told(&places, at("kvraft/src/server.rs", 515)), whole);
        assert_eq!(told(&places, None), whole);
        // Somebody may have written a function around `go`. The innermost line is the one that matters.
        assert_eq!(
            told(&places[1..], at("/lab/raft/src/raft.rs", 44)),
            "runs at kvraft/src/server.rs:517"
        );
    }
}
