//! Starts and stops the `play` binary.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

/// A running `play` server, which is killed when this is dropped.
pub struct PlayProcess {
    child: Child,
    pub port: u16,
    /// The path and query of the URL that it printed, such as `/SECRET/?seed=7&steps=`.
    pub path: String,
}

/// Returns a command that runs `play` with a fixed seed, and without opening a browser.
pub fn play_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_play"));
    command
        .args(["--seed", "7"])
        .env_remove("DISPLAY")
        .env_remove("WAYLAND_DISPLAY");
    command
}

impl PlayProcess {
    /// Starts `play` on a free port, and waits until it prints its URL.
    pub fn start(arguments: &[&str]) -> PlayProcess {
        let mut child = play_command()
            .args(["--port", "0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let port_and_path = BufReader::new(child.stdout.take().unwrap())
            .lines()
            .map(Result::unwrap)
            .find_map(|line| Some(line.trim().strip_prefix("http://127.0.0.1:")?.to_string()))
            .unwrap();
        let (port, path) = port_and_path.split_once('/').unwrap();
        PlayProcess {
            child,
            port: port.parse().unwrap(),
            path: format!("/{path}"),
        }
    }
}

impl Drop for PlayProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
