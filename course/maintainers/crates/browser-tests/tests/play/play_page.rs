//! Starts `make play`, and opens its page.

use crate::play_process::PlayProcess;
use browser::Chromium;
use serde_json::Value;
use std::process::Command;

/// A `play` server, and a browser that shows its page.
pub struct PlayPage {
    pub browser: Chromium,
    _play: PlayProcess,
}

impl PlayPage {
    /// Starts `play` for a part of the lab, and opens its page.
    pub fn open(lab: &str, size: (u32, u32)) -> PlayPage {
        PlayPage::open_with(&["--lab", lab], size)
    }

    /// Starts `play` with these arguments, and opens its page.
    pub fn open_with(arguments: &[&str], size: (u32, u32)) -> PlayPage {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["run", "--quiet", "--package", "play", "--"]);
        let play = PlayProcess::start(cargo, arguments);
        let mut browser = Chromium::start(size).unwrap();
        let url = format!("http://127.0.0.1:{}{}", play.port, play.path);
        browser.open(&url).unwrap();
        PlayPage {
            browser,
            _play: play,
        }
    }

    /// See [`crate::script::run_script`].
    #[track_caller]
    pub fn run_script(&mut self, script: &str) -> Value {
        crate::script::run_script(&mut self.browser, script)
    }
}
