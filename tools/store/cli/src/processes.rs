//! The servers as processes: starts, crashes and pauses them, and cuts them off.

use anyhow::{Context, Result};
use harness::record;
use harness::record::actions::{Action, CrashPoint};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::thread::{sleep, spawn};
use std::time::{Duration, SystemTime};

/// The servers that this process starts. They end with it.
pub struct Processes {
    addresses: Vec<String>,
    folder: PathBuf,
    /// The size of Raft's state at which they take snapshots. 0: they take none.
    snapshots: usize,
    /// Whether each writes what it says to a file.
    has_logs: bool,
    /// The program of a server, found at the beginning: a new build takes the place of this program.
    program: PathBuf,
    /// The time 0 of the logs, since 1970.
    begun: Duration,
    slots: Mutex<Vec<Slot>>,
}

/// A place for a server.
#[derive(Default)]
struct Slot {
    /// None: the server has crashed, or was never started.
    process: Option<Child>,
    /// Whether it was started, and was not told to crash since.
    must_run: bool,
    /// Servers reach each other if this is equal.
    group: usize,
    /// How many microseconds a message to each server takes longer, at most. Empty: none does.
    slow: Vec<u64>,
}

impl Processes {
    /// Places for servers, none of which runs.
    pub fn new(
        program: PathBuf,
        addresses: Vec<String>,
        folder: PathBuf,
        snapshots: usize,
        has_logs: bool,
    ) -> Arc<Processes> {
        let begun = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default() - record::elapsed();
        let slots = Mutex::new(addresses.iter().map(|_| Slot::default()).collect());
        Arc::new(Processes {
            addresses,
            folder,
            snapshots,
            has_logs,
            program,
            begun,
            slots,
        })
    }

    /// The file with what a server says.
    pub fn log(&self, i: usize) -> PathBuf {
        self.folder.join(format!("server-{i}.log"))
    }

    /// Whether a server was started, and has not crashed.
    pub fn is_up(&self, i: usize) -> bool {
        self.slots.lock()[i]
            .process
            .as_mut()
            .is_some_and(|process| matches!(process.try_wait(), Ok(None)))
    }

    /// Whether a server has ended, although nobody has told it to crash.
    pub fn has_failed(&self, i: usize) -> bool {
        !self.is_up(i) && self.slots.lock()[i].must_run
    }

    /// Does what a step of `make play` says, if it is possible with processes.
    pub fn perform(self: &Arc<Processes>, act: &Action) -> Result<()> {
        record::record_action(act.clone());
        let slots = &mut self.slots.lock()[..];
        match *act {
            Action::Crash(i) => slots[i].crash(i),
            Action::Restart(i) => {
                slots[i].crash(i);
                slots[i].process = Some(self.start(i)?);
                slots[i].must_run = true;
                record::server_started(i);
            }
            Action::CrashAt(i, moment @ (CrashPoint::BeforeSave | CrashPoint::AfterSave)) => {
                slots[i].must_run = false;
                slots[i].order(&format!("crash {moment}"));
            }
            Action::Pause(i, time) => {
                let Some(id) = slots[i].signal(None, Signal::STOP) else {
                    return Ok(());
                };
                let this = self.clone();
                spawn(move || {
                    sleep(time);
                    this.slots.lock()[i].signal(Some(id), Signal::CONT);
                });
            }
            Action::Cut(i) => slots[i].group = i + 1,
            Action::Join(i) => slots[i].group = 0,
            Action::Split(ref groups) => {
                groups.iter().zip(100..).for_each(|(group, number)| {
                    group.iter().for_each(|i| slots[*i].group = number)
                });
            }
            Action::Heal => slots.iter_mut().for_each(|slot| slot.group = 0),
            Action::Slow(from, to, time) => {
                let slow = &mut slots[from].slow;
                slow.resize(self.addresses.len(), 0);
                slow[to] = time.as_micros() as u64;
            }
            Action::Wait => {}
            _ => println!("only make play can do this: {act}"),
        }
        let groups: Vec<usize> = slots.iter().map(|slot| slot.group).collect();
        for (i, slot) in slots.iter_mut().enumerate() {
            let mut order = String::new();
            for (j, group) in groups.iter().enumerate() {
                let slow = slot.slow.get(j).copied().unwrap_or_default();
                order += &if groups[i] == *group {
                    format!("{slow} ")
                } else {
                    "- ".to_string()
                };
                record::link_changed(i, j, groups[i] == *group);
            }
            slot.order(&order);
        }
        Ok(())
    }

    fn start(&self, i: usize) -> Result<Child> {
        let mut command = Command::new(&self.program);
        command
            .arg(self.begun.as_micros().to_string())
            .arg(i.to_string())
            .arg(&self.folder);
        command
            .arg(self.snapshots.to_string())
            .args(&self.addresses)
            .stdin(Stdio::piped());
        if self.has_logs {
            let log = File::options()
                .create(true)
                .append(true)
                .open(self.log(i))?;
            command
                .stdout(Stdio::null())
                .stderr(log)
                .env("RUST_LOG", "debug");
        }
        // Ctrl-C ends this process alone. The servers end with it.
        command
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {}", self.program.display()))
    }
}

impl Slot {
    fn crash(&mut self, i: usize) {
        self.must_run = false;
        if let Some(mut process) = self.process.take() {
            record::server_crashed(i);
            // Ignore the errors: it may have ended.
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Sends a signal to the process, if it is the one with this number. Returns the number.
    fn signal(&mut self, id: Option<u32>, signal: Signal) -> Option<u32> {
        // If it has not been waited for, no other process has its number.
        let process = self
            .process
            .as_mut()
            .filter(|process| id.is_none_or(|id| id == process.id()))?;
        process.try_wait().ok().filter(Option::is_none)?;
        kill_process(Pid::from_child(process), signal).ok()?;
        Some(process.id())
    }

    fn order(&mut self, order: &str) {
        if let Some(input) = self
            .process
            .as_mut()
            .and_then(|process| process.stdin.as_mut())
        {
            // Ignore the error: it may have ended.
            let _ = writeln!(input, "{order}");
        }
    }
}
