//! `make play`: people drive their own servers in the browser. Each click adds a step to a simulated run, which then runs again from the
//! start (docs/play.md).
//!
//! | module | task |
//! | --- | --- |
//! | `game` | builds the student's code, and runs it with a seed and steps |
//! | `server` | answers the browser, and nobody else |
//! | `page.js`, `page.css` | the controls, which it adds to the page of the run |
#![forbid(unsafe_code)]

mod game;
mod server;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use cluster::Steps;
use game::{Game, Run};
use hunt::Scenario;
use lab::{Lab, Part};
use std::io::Write;
use std::net::{Ipv4Addr, TcpListener};
use std::process::{Command, Stdio};

/// The port, if it is free.
const PORT: u16 = 8475;

/// Drives your own servers in the browser.
#[derive(Parser)]
struct Arguments {
    /// 2, 3A or 3B
    #[arg(long, default_value = "2")]
    lab: String,
    /// Opens a run of this test, which goes on as written, with your steps added
    #[arg(long)]
    test: Option<String>,
    #[arg(long)]
    seed: Option<u64>,
    /// Opens a run of `make hunt` with this scenario: its steps are yours to change
    #[arg(long)]
    scenario: Option<Scenario>,
    /// How many servers there are, without a test
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9))]
    servers: Option<u8>,
    #[arg(long, default_value = "")]
    steps: String,
    /// The port on 127.0.0.1; 0: any that is free
    #[arg(long)]
    port: Option<u16>,
}

fn main() {
    if let Err(e) = play(Arguments::parse()) {
        eprintln!("make play: {e:#}");
        std::process::exit(2);
    }
}

fn play(arguments: Arguments) -> Result<()> {
    ensure!(
        harness::CAN_SIMULATE,
        "simulation works only on x86-64 and aarch64 Linux with glibc"
    );
    let Arguments {
        lab,
        test,
        seed,
        scenario,
        servers,
        steps,
        port,
    } = arguments;
    ensure!(
        test.is_none() || scenario.is_none(),
        "SCENARIO: name a scenario or a TEST, not both"
    );
    ensure!(
        servers.is_none() || test.is_none() && scenario.is_none(),
        "SERVERS: a test has the servers that it wants, and a scenario says how many there are"
    );
    let own = scenario
        .as_ref()
        .map_or(String::new(), |scenario| scenario.steps.to_string());
    let servers = servers.map_or(String::new(), |servers| format!("0 servers {servers}"));
    let steps: Steps = [servers, own, steps].join(";").parse()?;
    let game = match test {
        Some(test) => Game::of_test(&test)?,
        None => {
            let part: Part = lab.parse().with_context(|| format!("LAB={lab}"))?;
            let (package, test) = match (part.lab(), part) {
                (Lab::Two, _) => ("raft", "play_2"),
                (_, Part::Lab3A) => ("kvraft", "play_3a"),
                _ => ("kvraft", "play_3b"),
            };
            match scenario {
                Some(scenario) => Game::of_hunt(package, format!("LAB={lab}"), scenario),
                None => Game::new(package, "play", test),
            }
        }
    };
    game.build()?;
    let listener = match port {
        Some(port) => TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .with_context(|| format!("PORT={port}"))?,
        None => TcpListener::bind((Ipv4Addr::LOCALHOST, PORT))
            .or_else(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?,
    };
    let port = listener.local_addr()?.port();
    let secret = format!("{:032x}", rand::random::<u128>());
    let run = Run {
        seed: seed.unwrap_or_else(harness::fresh_seed),
        steps,
    };
    let address = format!("http://127.0.0.1:{port}/{secret}/{}", run.query());
    let mut text = format!("Your servers run at\n  {address}\n");
    if std::env::var_os("SSH_CONNECTION").is_some() {
        text += "You have come by ssh: first type this on your own machine, with the name by which you reach this one:\n";
        text += &format!("  ssh -N -L {port}:127.0.0.1:{port} NAME\n");
    } else {
        open(&address);
    }
    // Ignore the error: whoever does not read this may have the browser.
    let _ = writeln!(std::io::stdout(), "{text}Ctrl-C ends this.");
    server::serve(&listener, &secret, &game)
}

/// Opens the browser, where there is one. Ignores errors: the address is printed.
fn open(address: &str) {
    // Without a screen, xdg-open would start a browser in this terminal.
    if ["DISPLAY", "WAYLAND_DISPLAY"]
        .iter()
        .any(|name| std::env::var_os(name).is_some())
    {
        let _ = Command::new("xdg-open")
            .arg(address)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
    }
}
