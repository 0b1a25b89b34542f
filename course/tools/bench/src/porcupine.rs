//! `make bench-porcupine PORCUPINE=FOLDER`: compares the linearizability checker with porcupine, the newest relative of the Go lab's, on the
//! histories with which porcupine's own benchmarks work. Both must give the verdict that porcupine's tests expect.

use anyhow::{Context, Result, ensure};
use linearizability::{
    CasInput, CasModel, CasOutput, CheckResult, Event, KvInput, KvModel, KvOp, KvOutput, Model,
    check_events_timeout,
};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Runs porcupine's benchmarks, then ours on the same histories, and prints the times side by side. `folder` has porcupine's source.
pub(crate) fn compare(folder: &Path) -> Result<()> {
    let read = |file: &str| fs::read_to_string(folder.join(file));
    let tests = read("porcupine_test.go").with_context(|| {
        format!(
            "PORCUPINE={} must be the source of github.com/anishathalye/porcupine",
            folder.display()
        )
    })?;
    let go = Command::new("go")
        .args([
            "test",
            "-run=^$",
            "-bench=EtcdJepsen|Kv[0-9]",
            "-benchtime=100ms",
            "-timeout=60m",
        ])
        .current_dir(folder)
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run go (the package golang-go has it)")?;
    let printed = String::from_utf8_lossy(&go.stdout);
    ensure!(
        go.status.success(),
        "porcupine's benchmarks fail:\n{printed}"
    );
    let mut times: BTreeMap<&str, [Duration; 2]> = BTreeMap::new();
    for line in printed.lines() {
        // BenchmarkKv10ClientsOk-2   16   6884375 ns/op
        let words: Vec<&str> = line.split_whitespace().collect();
        let [name, _, nanoseconds, "ns/op"] = words[..] else {
            continue;
        };
        let name = name
            .trim_start_matches("Benchmark")
            .split('-')
            .next()
            .unwrap_or_default();
        let theirs = Duration::from_secs_f64(nanoseconds.parse::<f64>()? / 1e9);
        let (row, ours) = if let Some(number) = name.strip_prefix("EtcdJepsen") {
            let history = history(
                &read(&format!("test_data/jepsen/etcd_{number}.log"))?,
                of_register,
                CasOutput::Unknown,
            );
            let is_legal =
                tests.contains(&format!("benchJepsen(b, {}, true)", number.parse::<u32>()?));
            ("all registers", time(&CasModel, &history, is_legal))
        } else {
            let (clients, is_legal) = (
                name.replace(|c: char| !c.is_ascii_digit(), ""),
                name.ends_with("Ok"),
            );
            let file = format!(
                "test_data/kv/c{clients:0>2}-{}.txt",
                if is_legal { "ok" } else { "bad" }
            );
            let history = history(
                &read(&file)?,
                of_service,
                KvOutput {
                    value: String::new(),
                },
            );
            (name, time(&KvModel, &history, is_legal))
        };
        let sums = times.entry(row).or_default();
        *sums = [sums[0] + ours, sums[1] + theirs];
    }
    println!(
        "{:20} {:>10} {:>10} {:>8}",
        "", "ours", "porcupine", "ratio"
    );
    for (row, [ours, theirs]) in times {
        println!(
            "{row:20} {ours:>10.1?} {theirs:>10.1?} {:>7.1}x",
            theirs.as_secs_f64() / ours.as_secs_f64()
        );
    }
    Ok(())
}

/// The shortest time that a check takes, of all checks within 100 ms.
fn time<M>(model: &M, history: &[Event<M::Input, M::Output>], is_legal: bool) -> Duration
where
    M: Model<Input: Sync, Output: Sync> + Sync,
{
    let (begun, mut least) = (Instant::now(), Duration::MAX);
    while least == Duration::MAX || begun.elapsed() < Duration::from_millis(100) {
        let begun = Instant::now();
        let result = check_events_timeout(model, history, Duration::MAX);
        least = least.min(begun.elapsed());
        assert!(
            result
                == if is_legal {
                    CheckResult::Ok
                } else {
                    CheckResult::Illegal
                },
            "a wrong verdict"
        );
    }
    least
}

/// A call or a return.
enum Half<I, O> {
    Call(I),
    Return(O),
}

/// A history from its text. `half` reads a line: its process, and what the process does. Operations without a return get `unanswered` at the
/// end.
fn history<I, O: Clone>(
    text: &str,
    half: impl Fn(&str) -> Option<(&str, Half<I, O>)>,
    unanswered: O,
) -> Vec<Event<I, O>> {
    let (mut events, mut running) = (Vec::new(), BTreeMap::new());
    for (number, (process, half)) in (0..).zip(text.lines().filter_map(half)) {
        events.push(match half {
            Half::Call(input) => {
                running.insert(process, number);
                Event::Call { id: number, input }
            }
            Half::Return(output) => Event::Return {
                id: running
                    .remove(process)
                    .expect("a process returns what it has called"),
                output,
            },
        });
    }
    events.extend(running.into_values().map(|id| Event::Return {
        id,
        output: unanswered.clone(),
    }));
    events
}

/// A line such as `INFO  jepsen.util - 2 :invoke :cas [3 0]`.
fn of_register(line: &str) -> Option<(&str, Half<CasInput, CasOutput>)> {
    let words: Vec<&str> = line.split_once(" - ")?.1.split_whitespace().collect();
    let number = |i: usize| words.get(i)?.trim_matches(['[', ']']).parse().ok();
    let half = match (*words.get(1)?, *words.get(2)?) {
        (":invoke", ":read") => Half::Call(CasInput::Read),
        (":invoke", ":write") => Half::Call(CasInput::Write(number(3)?)),
        (":invoke", ":cas") => Half::Call(CasInput::CompareAndSet {
            expected: number(3)?,
            new: number(4)?,
        }),
        (":ok", ":read") => Half::Return(CasOutput::Read(number(3))),
        (":ok", ":write") => Half::Return(CasOutput::Written),
        (kind @ (":ok" | ":fail"), ":cas") => Half::Return(CasOutput::Set(kind == ":ok")),
        (":fail", ":read") => Half::Return(CasOutput::Unknown),
        _ => return None,
    };
    Some((words[0], half))
}

/// A line such as `{:process 9, :type :invoke, :f :append, :key "0", :value "x 9 0 y"}`.
fn of_service(line: &str) -> Option<(&str, Half<KvInput, KvOutput>)> {
    let field = |name: &str| {
        let (_, rest) = line.split_once(name)?;
        Some(rest.split([',', '}']).next()?.trim_matches([' ', '"']))
    };
    let value = field(":value ")?.to_string();
    let half = if field(":type ")? == ":invoke" {
        let op = match field(":f ")? {
            ":get" => KvOp::Get,
            ":put" => KvOp::Put,
            _ => KvOp::Append,
        };
        Half::Call(KvInput {
            op,
            key: field(":key ")?.to_string(),
            value,
        })
    } else {
        Half::Return(KvOutput { value })
    };
    Some((field(":process ")?, half))
}
