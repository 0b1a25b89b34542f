//! `make play`: lets students inject faults into their own servers from a browser.
//!
//! The browser shows the report of a simulated run, with extra controls. Each click adds a step to
//! the run, which is then simulated again from the start. See `docs/play.md`.
//!
//! - [`rebuilder`] builds the student's code, and rebuilds it after an edit.
//! - [`session`] simulates a run, and adds the controls and the exercises to its report.
//! - [`request`] authorizes and parses a request from the browser.
//! - [`http`] is the web server.
#![forbid(unsafe_code)]

mod http;
mod rebuilder;
mod request;
mod session;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use cluster::Steps;
use hunt::Scenario;
use lab::{Lab, LabPart};
use session::{RunParameters, Session, SessionMode};
use std::io::Write;
use std::net::{Ipv4Addr, TcpListener};
use std::process::{Command, Stdio};

/// The port that is used if `--port` is not given. If it is taken, any free port is used.
const DEFAULT_PORT: u16 = 8475;

/// Lets you inject faults into your own servers from a browser.
#[derive(Parser)]
struct Arguments {
    /// The lab to run: 2, 3A or 3B
    #[arg(long, default_value = "2")]
    lab: String,
    /// Run this test as written, with your steps added to it
    #[arg(long)]
    test: Option<String>,
    /// The seed of the simulation; random by default
    #[arg(long)]
    seed: Option<u64>,
    /// Open this scenario from `make hunt`, so that you can edit its steps
    #[arg(long)]
    scenario: Option<Scenario>,
    /// The number of servers, if there is no test or scenario
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9))]
    servers: Option<u8>,
    /// The initial steps, such as '1.5 crash 1; 2.5 restart 1'
    #[arg(long, default_value = "")]
    steps: String,
    /// The port on 127.0.0.1, or 0 for any free port
    #[arg(long)]
    port: Option<u16>,
}

fn main() {
    if let Err(error) = build_and_serve(Arguments::parse()) {
        eprintln!("make play: {error:#}");
        std::process::exit(2);
    }
}

fn build_and_serve(arguments: Arguments) -> Result<()> {
    ensure!(harness::CAN_SIMULATE, lab::SIMULATION_NEEDS_LINUX);
    ensure!(
        arguments.test.is_none() || arguments.scenario.is_none(),
        "SCENARIO and TEST cannot be combined. Remove one of them."
    );
    ensure!(
        arguments.servers.is_none() || arguments.test.is_none() && arguments.scenario.is_none(),
        "a TEST or a SCENARIO sets its own number of servers. Remove SERVERS."
    );
    let steps = initial_steps(&arguments)?;
    let session = create_session(&arguments)?;
    session.binary.build(Stdio::inherit())?;

    let listener = bind_listener(arguments.port)?;
    let port = listener.local_addr()?.port();
    let secret = format!("{:032x}", rand::random::<u128>());
    let run = RunParameters {
        seed: arguments.seed.unwrap_or_else(harness::random_seed),
        steps,
        ..RunParameters::default()
    };
    let url = format!("http://127.0.0.1:{port}/{secret}/{}", run.to_url_query());
    announce_url(&url, port);
    http::serve(&listener, &secret, &session)
}

/// Combines the steps that `--servers`, `--scenario` and `--steps` ask for.
fn initial_steps(arguments: &Arguments) -> Result<Steps> {
    let mut parts = Vec::new();
    if let Some(count) = arguments.servers {
        parts.push(format!("0 servers {count}"));
    }
    if let Some(scenario) = &arguments.scenario {
        parts.push(scenario.steps.to_string());
    }
    parts.push(arguments.steps.clone());
    let steps: Steps = parts.join(";").parse()?;
    steps.check_count()?;
    Ok(steps)
}

fn create_session(arguments: &Arguments) -> Result<Session> {
    if let Some(test) = &arguments.test {
        return Session::for_lab_test(test);
    }
    let lab = &arguments.lab;
    let part: LabPart = lab.parse().with_context(|| format!("LAB={lab}"))?;
    let package = part.lab().package();
    if let Some(scenario) = &arguments.scenario {
        let mode = SessionMode::HuntTrial {
            lab_argument: format!("LAB={lab}"),
            scenario: scenario.clone(),
        };
        return Session::new(package, &format!("hunt_{package}"), mode);
    }
    let test = match (part.lab(), part) {
        (_, LabPart::Lab2D) => "play_2d",
        (Lab::Two, _) => "play_2",
        (_, LabPart::Lab3A) => "play_3a",
        _ => "play_3b",
    };
    Session::new(package, test, SessionMode::IdleCluster)
}

fn bind_listener(port: Option<u16>) -> Result<TcpListener> {
    let bind = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    match port {
        Some(port) => bind(port).with_context(|| format!("PORT={port}")),
        None => Ok(bind(DEFAULT_PORT).or_else(|_| bind(0))?),
    }
}

/// Prints the URL, and opens it in a browser unless this is an SSH session.
fn announce_url(url: &str, port: u16) {
    let mut text = format!("Your servers run at\n  {url}\n");
    if std::env::var_os("SSH_CONNECTION").is_some() {
        text += &format!(
            "You are logged in over SSH. To reach this URL, first run this on your own machine,\n\
             with this machine's name in place of NAME:\n  \
             ssh -N -L {port}:127.0.0.1:{port} NAME\n"
        );
    } else {
        open_in_browser(url);
    }
    // Keep serving even if stdout is closed, because the browser may already be open.
    let _ = writeln!(std::io::stdout(), "{text}Press Ctrl-C to stop.");
}

/// Opens `url` if there is a graphical desktop. Errors are ignored, because the URL is also
/// printed.
fn open_in_browser(url: &str) {
    // Without a display, xdg-open would start a text browser in this terminal.
    let has_display = ["DISPLAY", "WAYLAND_DISPLAY"]
        .iter()
        .any(|name| std::env::var_os(name).is_some());
    if has_display {
        let _ = Command::new("xdg-open")
            .arg(url)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
    }
}
