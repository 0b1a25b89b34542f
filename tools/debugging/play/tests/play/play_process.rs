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

impl PlayProcess {
    /// Runs a command that starts `play`, and waits until it prints its URL. It uses a free port
    /// and a fixed seed, and opens no browser.
    pub fn start(mut play: Command, arguments: &[&str]) -> PlayProcess {
        let mut child = play
            .args(["--seed", "7", "--port", "0"])
            .env_remove("DISPLAY")
            .env_remove("WAYLAND_DISPLAY")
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
