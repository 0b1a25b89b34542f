//! `make serve`: starts the servers, and then runs the commands that the user types.

mod clerks;
mod client;
mod code_change;
mod console;
mod demo;
mod notices;
mod prompt;
mod status;

use crate::supervisor::{Notice, ProcessState, Supervisor};
use crate::wait_until;
use anyhow::{Context, Result, bail, ensure};
use clerks::ClerkProcesses;
use client::PromptClient;
use code_change::CodeChange;
use demo::Demo;
use harness::record::actions::Action;
use prompt::Command;
use std::io::{BufRead, IsTerminal, stdin};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};
use store_server::clerk_process::Operation;
use store_server::data_dir;
use store_server::peers::Peers;

/// How long the servers may take to answer their first request.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the prompt waits for an operation before it accepts the next command.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the `build` command watches a restarted server for a crash, after the store has started
/// to answer again. The server replays its log in this time, which is when new code usually fails
/// on old data.
const RESTART_WATCH_TIME: Duration = Duration::from_secs(1);

/// How often to check a condition while waiting for it, such as whether a server has started or
/// exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Fails if other code wrote the data, unless `same_format` confirms that change. `settings` are
/// the variables of the user's command, other than `DATA`.
pub fn check_code(
    supervisor: &Supervisor,
    same_format: Option<&str>,
    settings: &[String],
) -> Result<()> {
    let Some(change) = CodeChange::find(&supervisor.config)? else {
        return Ok(());
    };
    ensure!(
        same_format == Some(&change.confirmation()),
        change.explain(&supervisor.config.folder, settings)
    );
    supervisor.confirm_same_format()
}

/// Runs the cluster until the user quits, or the data folder is gone.
pub fn run(
    supervisor: &Arc<Supervisor>,
    notices: Receiver<Notice>,
    peers: Arc<Peers>,
) -> Result<()> {
    start_servers(supervisor)?;
    let deadline = Instant::now() + STARTUP_TIMEOUT;
    let is_starting = || {
        let views = supervisor.views();
        views
            .iter()
            .any(|view| view.state == ProcessState::Starting)
    };
    wait_for_startup(supervisor, deadline, || Ok(!is_starting()))?;

    let mut clerks = ClerkProcesses::new(supervisor.config.server_binary.clone(), peers);
    let client = PromptClient::start(clerks.start()?);
    if wait_for_startup(supervisor, deadline, || client.is_idle())? {
        // The leader can answer before it has reported its election.
        let deadline = Instant::now() + 10 * POLL_INTERVAL;
        wait_for_startup(supervisor, deadline, || Ok(supervisor.leader().is_some()))?;
    }
    let mut printer = notices::NoticePrinter::new(supervisor.config.snapshot_threshold);
    let has_answered = client.is_idle()?;
    for notice in notices.try_iter() {
        // `explain_no_answer` mentions the disk itself.
        if has_answered || !matches!(notice, Notice::SlowDisk(_)) {
            printer.print(&notice);
        }
    }
    if has_answered {
        println!("The store answers.");
    } else {
        println!("No answer after {} s.", STARTUP_TIMEOUT.as_secs());
        println!("{}", status::explain_no_answer(supervisor));
    }
    thread::spawn(move || {
        for notice in notices {
            printer.print(&notice);
        }
    });

    let mut session = PromptSession {
        supervisor,
        clerks,
        client,
        demo: None,
    };
    session.read_commands()
}

/// Checks the data folder, and starts the local servers.
fn start_servers(supervisor: &Arc<Supervisor>) -> Result<()> {
    let config = &supervisor.config;
    let local_servers = config.local_servers.clone();
    let is_new = data_dir::is_empty(&config.folder);
    data_dir::prepare(
        &config.folder,
        local_servers.clone(),
        supervisor.server_count(),
    )?;
    data_dir::mark_as_user_data(&config.folder)?;
    println!("Addresses: {}", config.addresses.join(", "));
    let folder = config.folder.display();
    if is_new && local_servers.len() == supervisor.server_count() {
        println!("Created a new, empty store in {folder}.");
    } else if is_new {
        let me = local_servers.start;
        println!("Created server {me} of a new, empty store in {folder}.");
    }
    println!("The data is in {folder}. Type help to list the commands.");
    for server in local_servers {
        supervisor.perform(&Action::Restart(server))?;
    }
    Ok(())
}

/// Waits until `is_ready` returns true. Returns false if the deadline passes first.
///
/// # Errors
///
/// Fails if a server exits, unless it exited because its data files are unusable. Also fails if a
/// majority of the local servers is no longer running, or if the data folder is gone.
fn wait_for_startup(
    supervisor: &Supervisor,
    deadline: Instant,
    is_ready: impl Fn() -> Result<bool>,
) -> Result<bool> {
    loop {
        let is_ready = is_ready();
        supervisor.folder.check()?;
        let local_servers = supervisor.config.local_servers.clone();
        let mut usable_servers = local_servers.len();
        for server in local_servers.clone() {
            match supervisor.unexpected_exit(server) {
                None => {}
                Some(exit) if exit.has_unusable_data() => usable_servers -= 1,
                Some(exit) => {
                    bail!("make serve stopped, because {exit}. Any message from it is above.")
                }
            }
        }
        ensure!(
            usable_servers > local_servers.len() / 2,
            "make serve stopped, because too few servers can start."
        );
        if is_ready? {
            return Ok(true);
        }
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep(POLL_INTERVAL);
    }
}

struct PromptSession<'a> {
    supervisor: &'a Arc<Supervisor>,
    clerks: ClerkProcesses,
    client: PromptClient,
    demo: Option<Demo>,
}

impl PromptSession<'_> {
    fn read_commands(&mut self) -> Result<()> {
        let lines = read_lines_in_background();
        loop {
            console::show_prompt();
            let line = loop {
                self.supervisor.folder.check()?;
                self.client.check_alive()?;
                if let Ok(line) = lines.recv_timeout(10 * POLL_INTERVAL) {
                    break line;
                }
            };
            console::leave_prompt();
            let leader = self.supervisor.leader();
            match prompt::parse(&line, self.supervisor.server_count(), leader) {
                Ok(Command::Quit) => return Ok(()),
                Ok(Command::EmptyLine) => {}
                Ok(Command::Help) => println!("{}", prompt::HELP_TEXT),
                Ok(Command::Status) => {
                    let addresses = &self.supervisor.config.addresses;
                    print!(
                        "{}",
                        status::format_table(addresses, &self.supervisor.views())
                    );
                }
                Ok(Command::Build { is_same_format }) => self.build_and_restart(is_same_format)?,
                Ok(Command::StartDemo) => self.start_demo()?,
                Ok(Command::StopDemo) => match self.demo.take() {
                    Some(demo) => drop(demo.stop()),
                    None => println!("The demo is not running."),
                },
                Ok(Command::RunOperation(operation)) => self.run_operation(operation)?,
                Ok(Command::PerformActions(actions)) => {
                    for action in &actions {
                        self.perform(action);
                    }
                }
                Err(error) => println!("{error}"),
            }
        }
    }

    fn run_operation(&self, operation: Operation) -> Result<()> {
        self.client.submit(operation);
        let deadline = Instant::now() + OPERATION_TIMEOUT;
        while !self.client.is_idle()? {
            self.supervisor.folder.check()?;
            if Instant::now() >= deadline {
                let seconds = OPERATION_TIMEOUT.as_secs();
                println!("No answer after {seconds} s. The clerk keeps trying in the background.");
                println!("{}", status::explain_no_answer(self.supervisor));
                break;
            }
            sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    fn perform(&self, action: &Action) {
        let confirmation = prompt::confirmation_for(action, |server| self.supervisor.is_up(server));
        match self.supervisor.perform(action) {
            Ok(()) => {
                println!("{confirmation}");
                if let Some(demo) = &self.demo {
                    demo.report_on(action);
                }
            }
            Err(error) => println!("{error:#}"),
        }
    }

    fn start_demo(&mut self) -> Result<()> {
        if self.demo.as_ref().is_some_and(Demo::is_running) {
            println!("The demo is already running. Type demo stop to end it.");
        } else {
            self.demo = Some(Demo::start(self.clerks.start()?));
        }
        Ok(())
    }

    fn build_and_restart(&mut self, is_same_format: bool) -> Result<()> {
        // Plain cargo overlooks a file with an old date, and the fingerprint would then be wrong.
        let status = lab::quiet_cargo(Path::new("."))
            .args(["build", "--package", "store", "--package", "store-server"])
            .status()
            .context("cannot run cargo")?;
        if !status.success() {
            println!("The build failed, so the servers keep running your previous code.");
            return Ok(());
        }
        if is_same_format {
            self.supervisor.confirm_same_format()?;
        } else if CodeChange::find(&self.supervisor.config)?.is_some() {
            println!("{}", code_change::BUILD_ADVICE);
            return Ok(());
        }
        for server in self.supervisor.config.local_servers.clone() {
            self.supervisor.folder.check()?;
            self.perform(&Action::Restart(server));
            if !self.survives_restart(server)? {
                println!(
                    "build stopped, because server {server} exited with your new code.\n\
                     It has not restarted the remaining servers or the prompt's clerk."
                );
                return Ok(());
            }
        }
        self.replace_clerks()?;
        println!("The servers and the prompt's clerk now run your new code.");
        Ok(())
    }

    /// Returns whether a server that was just restarted with new code keeps running. An exit
    /// because of unusable data files is not the code's fault, so that also returns true.
    fn survives_restart(&mut self, server: usize) -> Result<bool> {
        let supervisor = self.supervisor;
        let state = || supervisor.views()[server].state;
        wait_until(STARTUP_TIMEOUT, || state() != ProcessState::Starting);
        // A new leader commits old entries only together with a new one, so submit a read.
        let reader = PromptClient::start(self.clerks.start()?);
        let has_exited = || state() == ProcessState::Exited;
        wait_until(OPERATION_TIMEOUT, || {
            has_exited() || reader.is_idle().unwrap_or(true)
        });
        wait_until(RESTART_WATCH_TIME, has_exited);
        let exit = supervisor.unexpected_exit(server);
        Ok(exit.is_none_or(|exit| exit.has_unusable_data()))
    }

    /// Restarts the clerk processes of the prompt and the demo, so that they run the newly built
    /// code.
    fn replace_clerks(&mut self) -> Result<()> {
        if !self.client.is_idle()? {
            println!("The old clerk was still waiting. Its operations may or may not have run.");
        }
        let demo = self.demo.take().filter(Demo::is_running);
        let had_demo = demo.is_some();
        if let Some(demo) = demo {
            let thread = demo.stop();
            wait_until(OPERATION_TIMEOUT, || thread.is_finished());
        }
        self.clerks.stop_all();
        self.client = PromptClient::start(self.clerks.start()?);
        if had_demo {
            self.start_demo()?;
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
