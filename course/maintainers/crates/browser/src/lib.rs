//! Drives headless Chromium through its DevTools protocol.
#![forbid(unsafe_code)]

use anyhow::{Context, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;
use tempfile::TempDir;

/// The time that the browser may stay silent.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(180);

/// The names under which Chromium may be installed.
pub const CHROMIUM_NAMES: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];

const CHROMIUM_OPTIONS: [&str; 8] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--remote-debugging-pipe",
];

/// The file in the profile folder that receives Chromium's standard error.
const LOG_FILE_NAME: &str = "stderr.log";

/// A browser with one tab, which is killed when this is dropped.
///
/// If the page throws an exception that nothing catches, the current or the next call fails.
pub struct Chromium {
    child: Child,
    commands: ChildStdin,
    messages: Receiver<Value>,
    /// Messages that arrived while another one was awaited.
    backlog: Vec<Value>,
    last_id: u64,
    /// The protocol's name for the tab.
    session: Option<Value>,
    profile: TempDir,
}

impl Chromium {
    /// Starts a browser whose pages have this size in pixels.
    pub fn start((width, height): (u32, u32)) -> Result<Chromium> {
        let mut browser = Chromium::spawn()?;
        let tab = browser.call("Target.createTarget", json!({ "url": "about:blank" }))?;
        let target = json!({ "targetId": tab["targetId"], "flatten": true });
        browser.session = Some(browser.call("Target.attachToTarget", target)?["sessionId"].take());
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        browser.call("Emulation.setDeviceMetricsOverride", size)?;
        browser.call("Page.enable", json!({}))?;
        browser.call("Runtime.enable", json!({}))?;
        browser.call("Runtime.addBinding", json!({ "name": "sendToDriver" }))?;
        Ok(browser)
    }

    fn spawn() -> Result<Chromium> {
        let program = find_chromium()?;
        let profile = tempfile::tempdir().context("cannot create a profile for Chromium")?;
        // Chromium's sandbox does not work for root.
        let sandbox_option = rustix::process::geteuid()
            .is_root()
            .then_some("--no-sandbox");
        let mut child = Command::new("sh")
            // The browser reads commands from descriptor 3, and answers on descriptor 4.
            .args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 >/dev/null"])
            .arg(&program)
            .args(CHROMIUM_OPTIONS)
            .args(sandbox_option)
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(std::fs::File::create(profile.path().join(LOG_FILE_NAME))?)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        let commands = child.stdin.take().expect("stdin is piped");
        let output = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let (sender, messages) = mpsc::channel();
        std::thread::spawn(move || {
            for message in output.split(0).map_while(Result::ok) {
                // An error means that the browser was dropped.
                let _ = sender.send(serde_json::from_slice(&message).unwrap_or_default());
            }
        });
        Ok(Chromium {
            child,
            commands,
            messages,
            backlog: Vec::new(),
            last_id: 0,
            session: None,
            profile,
        })
    }

    /// Opens a URL, and waits until the page has loaded.
    pub fn open(&mut self, url: &str) -> Result<()> {
        let result = self.navigate("Page.navigate", json!({ "url": url }))?;
        if let Some(cause) = result["errorText"].as_str() {
            bail!("Chromium cannot open {url}: {cause}");
        }
        Ok(())
    }

    /// Reloads the page, and waits until it has loaded.
    pub fn reload(&mut self) -> Result<()> {
        self.navigate("Page.reload", json!({}))?;
        Ok(())
    }

    fn navigate(&mut self, method: &str, params: Value) -> Result<Value> {
        // The backlog may hold the load event of an earlier page.
        self.backlog.clear();
        let result = self.call(method, params)?;
        self.wait_for(|message| message["method"] == "Page.loadEventFired")?;
        Ok(result)
    }

    /// Runs JavaScript in the page, and returns the value of its last expression. A promise is
    /// awaited, and `undefined` becomes null.
    pub fn evaluate(&mut self, javascript: &str) -> Result<Value> {
        self.evaluate_and_serve(javascript, |_, request| {
            bail!("nothing serves the script's request {request}")
        })
    }

    /// Like [`evaluate`](Self::evaluate), but calls `serve` whenever the script calls
    /// `sendToDriver(text)`. This lets a script ask for the real mouse or keyboard.
    pub fn evaluate_and_serve(
        &mut self,
        javascript: &str,
        mut serve: impl FnMut(&mut Chromium, &str) -> Result<()>,
    ) -> Result<Value> {
        let command =
            json!({ "expression": javascript, "awaitPromise": true, "returnByValue": true });
        let id = self.send("Runtime.evaluate", command)?;
        loop {
            let mut message = self.wait_for(|message| {
                message["id"] == id || message["method"] == "Runtime.bindingCalled"
            })?;
            if let Some(request) = message["params"]["payload"].as_str() {
                serve(self, request)?;
                continue;
            }
            ensure!(message["error"].is_null(), "the script failed: {message}");
            let details = &message["result"]["exceptionDetails"];
            ensure!(details.is_null(), "{}", describe_exception(details));
            return Ok(message["result"]["result"]["value"].take());
        }
    }

    /// Returns a PNG image of the visible part of the page.
    pub fn screenshot(&mut self) -> Result<Vec<u8>> {
        let image = self.call("Page.captureScreenshot", json!({ "format": "png" }))?;
        let encoded = image["data"].as_str().context("Chromium sent no image")?;
        Ok(BASE64_STANDARD.decode(encoded)?)
    }

    /// Sends a command of the DevTools protocol, and returns its result.
    pub fn call(&mut self, method: &str, params: Value) -> Result<Value> {
        let id = self.send(method, params)?;
        let mut answer = self.wait_for(|message| message["id"] == id)?;
        ensure!(answer["error"].is_null(), "{method} failed: {answer}");
        Ok(answer["result"].take())
    }

    /// Sends a command, and returns its ID.
    fn send(&mut self, method: &str, params: Value) -> Result<u64> {
        self.last_id += 1;
        let mut command = json!({ "id": self.last_id, "method": method, "params": params });
        if let Some(session) = &self.session {
            command["sessionId"] = session.clone();
        }
        self.commands
            .write_all(format!("{command}\0").as_bytes())
            .with_context(|| self.describe_exit())?;
        Ok(self.last_id)
    }

    fn wait_for(&mut self, is_awaited: impl Fn(&Value) -> bool) -> Result<Value> {
        if let Some(position) = self.backlog.iter().position(&is_awaited) {
            return Ok(self.backlog.remove(position));
        }
        loop {
            let message = match self.messages.recv_timeout(MESSAGE_TIMEOUT) {
                Ok(message) => message,
                Err(RecvTimeoutError::Timeout) => {
                    bail!("Chromium did not answer within {MESSAGE_TIMEOUT:?}")
                }
                Err(RecvTimeoutError::Disconnected) => bail!(self.describe_exit()),
            };
            ensure!(
                message["method"] != "Runtime.exceptionThrown",
                "the page threw {}",
                describe_exception(&message["params"]["exceptionDetails"])
            );
            if is_awaited(&message) {
                return Ok(message);
            }
            self.backlog.push(message);
        }
    }

    fn describe_exit(&self) -> String {
        let log = std::fs::read_to_string(self.profile.path().join(LOG_FILE_NAME));
        format!("Chromium exited\n{}", log.unwrap_or_default().trim_end())
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn find_chromium() -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    CHROMIUM_NAMES
        .iter()
        .flat_map(|name| std::env::split_paths(&path).map(move |folder| folder.join(name)))
        .find(|program| program.is_file())
        .with_context(|| {
            format!(
                "none of {} is installed. On Debian, run: apt-get install chromium",
                CHROMIUM_NAMES.join(", ")
            )
        })
}

/// Returns the message and the stack of an exception, given the protocol's `ExceptionDetails`.
fn describe_exception(details: &Value) -> String {
    match details["exception"]["description"].as_str() {
        Some(description) => description.to_string(),
        None => details.to_string(),
    }
}
