//! `make serve`: starts the servers, and then runs the commands that the user types.

mod client;
mod demo;
mod notices;
mod prompt;
mod status;

use crate::supervisor::{Notice, ProcessState, Supervisor};
use anyhow::{Context, Result, bail, ensure};
use client::{Client, Operation};
use demo::Demo;
use harness::record::actions::Action;
use labrpc::ClientEnd;
use prompt::Command;
use std::io::{BufRead, IsTerminal, stdin};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};
use store_server::data_dir;

/// How long the servers may take to answer their first request.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the prompt waits for an operation before it accepts the next command.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(3);

/// The time between two restarts after `build`, which lets the cluster elect a leader.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

/// How often a wait checks whether a server or the clerk has failed.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs the cluster until the user quits.
pub fn run(
    supervisor: &Arc<Supervisor>,
    notices: Receiver<Notice>,
    ends: Vec<ClientEnd>,
) -> Result<()> {
    let deadline = Instant::now() + STARTUP_TIMEOUT;
    start_servers(supervisor)?;
    let is_starting = || {
        let views = supervisor.views();
        views
            .iter()
            .any(|view| view.state == ProcessState::Starting)
    };
    wait_for_startup(supervisor, deadline, || Ok(!is_starting()))?;

    let client = Client::start(ends.clone());
    if wait_for_startup(supervisor, deadline, || client.is_idle())? {
        // The leader can answer before it has reported its election.
        let deadline = Instant::now() + 10 * POLL_INTERVAL;
        wait_for_startup(supervisor, deadline, || Ok(supervisor.leader().is_some()))?;
    }
    let mut printer = notices::Printer::new(supervisor.config.snapshot_threshold);
    for notice in notices.try_iter() {
        printer.print(&notice);
    }
    if client.is_idle()? {
        println!("The store answers.");
    } else {
        println!("No answer after {} s.", STARTUP_TIMEOUT.as_secs());
        println!("{}", status::explain_silence(&supervisor.views()));
    }
    thread::spawn(move || {
        for notice in notices {
            printer.print(&notice);
        }
    });

    let mut session = Session {
        supervisor,
        ends,
        client,
        demo: None,
    };
    session.read_commands()
}

/// Checks the data folder, and starts the local servers whose data is intact.
fn start_servers(supervisor: &Arc<Supervisor>) -> Result<()> {
    let config = &supervisor.config;
    let server_count = supervisor.server_count();
    data_dir::check_cluster_size(&config.folder, server_count)?;
    if config.local_servers.len() == server_count {
        data_dir::add_missing_markers(&config.folder, server_count)?;
    }
    let mut intact_servers = Vec::new();
    for server in config.local_servers.clone() {
        match data_dir::check_not_wiped(&config.folder, server) {
            Ok(()) => intact_servers.push(server),
            Err(error) => eprintln!("{error:#}"),
        }
    }
    ensure!(
        intact_servers.len() > config.local_servers.len() / 2,
        "make serve stopped, because too few servers can start."
    );
    data_dir::warn_if_code_changed(&config.folder, &config.server_binary)?;
    println!("Addresses: {}", config.addresses.join(", "));
    let folder = config.folder.display();
    println!("The data is in {folder}. Type help to list the commands.");
    for server in intact_servers {
        supervisor.perform(&Action::Restart(server))?;
    }
    Ok(())
}

/// Waits until `is_ready`, and returns false if the deadline passes first. Fails if a server exits.
fn wait_for_startup(
    supervisor: &Supervisor,
    deadline: Instant,
    is_ready: impl Fn() -> Result<bool>,
) -> Result<bool> {
    loop {
        let is_ready = is_ready();
        if let Some(exit) = supervisor.first_unexpected_exit() {
            bail!("make serve stopped, because {exit}. Any message from it is above.");
        }
        if is_ready? {
            return Ok(true);
        }
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep(POLL_INTERVAL);
    }
}

/// The state of the prompt.
struct Session<'a> {
    supervisor: &'a Arc<Supervisor>,
    ends: Vec<ClientEnd>,
    client: Client,
    demo: Option<Demo>,
}

impl Session<'_> {
    fn read_commands(&mut self) -> Result<()> {
        let lines = read_lines_in_background();
        loop {
            self.client.check_alive()?;
            let Ok(line) = lines.recv_timeout(10 * POLL_INTERVAL) else {
                continue;
            };
            let leader = self.supervisor.leader();
            match prompt::parse(&line, self.supervisor.server_count(), leader) {
                Ok(Command::Quit) => return Ok(()),
                Ok(Command::Nothing) => {}
                Ok(Command::Help) => println!("{}", prompt::HELP_TEXT),
                Ok(Command::Status) => {
                    let addresses = &self.supervisor.config.addresses;
                    print!("{}", status::table(addresses, &self.supervisor.views()));
                }
                Ok(Command::Build) => self.build_and_restart()?,
                Ok(Command::StartDemo) => self.start_demo(),
                Ok(Command::StopDemo) => match self.demo.take() {
                    Some(demo) => demo.stop(),
                    None => println!("The demo is not running."),
                },
                Ok(Command::Operate(operation)) => self.operate(operation)?,
                Ok(Command::Perform(actions)) => {
                    for action in &actions {
                        self.perform(action);
                    }
                }
                Err(error) => println!("{error}"),
            }
        }
    }

    fn operate(&self, operation: Operation) -> Result<()> {
        self.client.submit(operation);
        let deadline = Instant::now() + OPERATION_TIMEOUT;
        while !self.client.is_idle()? {
            if Instant::now() >= deadline {
                let seconds = OPERATION_TIMEOUT.as_secs();
                println!("No answer after {seconds} s. The clerk keeps trying in the background.");
                println!("{}", status::explain_silence(&self.supervisor.views()));
                break;
            }
            sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    fn perform(&self, action: &Action) {
        match self.supervisor.perform(action) {
            Ok(()) => {
                if let Some(demo) = &self.demo {
                    demo.note_step(action);
                }
            }
            Err(error) => println!("{error:#}"),
        }
    }

    fn start_demo(&mut self) {
        if self.demo.as_ref().is_some_and(Demo::is_running) {
            println!("The demo is already running. Type demo stop to end it.");
        } else {
            self.demo = Some(Demo::start(self.ends.clone()));
        }
    }

    fn build_and_restart(&self) -> Result<()> {
        let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_string());
        let status = std::process::Command::new(&cargo)
            .args(["build", "--package", "store", "--package", "store-server"])
            .status()
            .with_context(|| format!("cannot run {cargo}"))?;
        if !status.success() {
            println!("The build failed, so the servers keep running your previous code.");
            return Ok(());
        }
        for server in self.supervisor.config.local_servers.clone() {
            println!("Restarting server {server}.");
            self.perform(&Action::Restart(server));
            sleep(RESTART_INTERVAL);
        }
        Ok(())
    }
}

/// Returns the lines of standard input. Ctrl-D in a terminal counts as `quit`. Without a terminal,
/// as in a container, the servers keep running after the input ends.
fn read_lines_in_background() -> Receiver<String> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        // Sending fails only while this program exits.
        for line in stdin().lock().split(b'\n').map_while(Result::ok) {
            let _ = sender.send(String::from_utf8_lossy(&line).into_owned());
        }
        if stdin().is_terminal() {
            let _ = sender.send("quit".to_string());
        }
        // Keep the channel open, so that the prompt waits instead of spinning.
        loop {
            thread::park();
        }
    });
    receiver
}
