//! Drives headless Chromium through its DevTools protocol.
//!
//! A test script runs in the page. To use the real mouse or keyboard, it sends a protocol command
//! back here through the binding `sendToDriver`. See `support.js`.

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use tempfile::TempDir;

/// The time that the browser may stay silent.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(180);

/// The environment variable that names a folder for the scripts' screenshots. Without it, they take
/// none.
const SCREENSHOT_FOLDER_VAR: &str = "PLAY_SCREENSHOTS";

const CHROMIUM_OPTIONS: [&str; 9] = [
    "--headless",
    // Chromium's sandbox does not work for root. The browser opens only our own pages.
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--remote-debugging-pipe",
];

/// A browser with one tab, which is killed when this is dropped.
pub struct Chromium {
    child: Child,
    messages: Receiver<Value>,
    /// Messages that arrived while another one was awaited.
    backlog: Vec<Value>,
    last_id: u64,
    /// The protocol's name for the tab.
    session: Option<Value>,
    _profile: TempDir,
}

impl Chromium {
    /// Starts a browser whose pages have this size.
    pub fn start((width, height): (u32, u32)) -> Chromium {
        let profile = tempfile::tempdir().unwrap();
        let mut child = Command::new("sh")
            // The browser reads commands from descriptor 3, and answers on descriptor 4.
            .args(["-c", "exec chromium \"$@\" 3<&0 4>&1 >/dev/null", "sh"])
            .args(CHROMIUM_OPTIONS)
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, messages) = mpsc::channel();
        std::thread::spawn(move || {
            for message in output.split(0).map_while(Result::ok) {
                // An error means that the test is over.
                let _ = sender.send(serde_json::from_slice(&message).unwrap_or_default());
            }
        });
        let mut browser = Chromium {
            child,
            messages,
            backlog: Vec::new(),
            last_id: 0,
            session: None,
            _profile: profile,
        };
        let tab = browser.call("Target.createTarget", json!({ "url": "about:blank" }));
        let target = json!({ "targetId": tab["targetId"], "flatten": true });
        browser.session = Some(browser.call("Target.attachToTarget", target)["sessionId"].take());
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        browser.call("Emulation.setDeviceMetricsOverride", size);
        browser.call("Page.enable", json!({}));
        browser.call("Runtime.enable", json!({}));
        browser.call("Runtime.addBinding", json!({ "name": "sendToDriver" }));
        browser
    }

    /// Opens a URL, and waits until the page has loaded.
    pub fn open(&mut self, url: &str) {
        self.call("Page.navigate", json!({ "url": url }));
        self.wait_for(|message| message["method"] == "Page.loadEventFired");
    }

    /// Reloads the page, and waits until it has loaded.
    pub fn reload(&mut self) {
        self.call("Page.reload", json!({}));
        self.wait_for(|message| message["method"] == "Page.loadEventFired");
    }

    /// Runs the body of an async function in the page, after `support.js`.
    ///
    /// # Panics
    /// Panics if the script or the page throws an exception.
    pub fn run_script(&mut self, script: &str) {
        let support = include_str!("support.js");
        let rounds = std::env::var("PLAY_ROUNDS").map_or(1, |text| text.parse::<u32>().unwrap());
        let expression =
            format!("(async () => {{ const ROUNDS = {rounds};\n{support}\n{script}\n}})()");
        let command = json!({ "expression": expression, "awaitPromise": true });
        let id = self.send("Runtime.evaluate", command);
        loop {
            let message = self.wait_for(|message| {
                message["id"] == id || message["method"] == "Runtime.bindingCalled"
            });
            if message["id"] == id {
                let exception = &message["result"]["exceptionDetails"]["exception"]["description"];
                assert!(
                    exception.is_null(),
                    "{}",
                    exception.as_str().unwrap_or_default()
                );
                assert!(message["error"].is_null(), "{message}");
                return;
            }
            self.serve_script(message["params"]["payload"].as_str().unwrap());
        }
    }

    /// Does what the script asks for, and then lets it continue.
    fn serve_script(&mut self, request: &str) {
        let (method, params): (String, Value) = serde_json::from_str(request).unwrap();
        match method.as_str() {
            "print" => println!("{}", params.as_str().unwrap()),
            "screenshot" => self.save_screenshot(params.as_str().unwrap()),
            _ => _ = self.call(&method, params),
        }
        self.call(
            "Runtime.evaluate",
            json!({ "expression": "resumeScript()" }),
        );
    }

    fn save_screenshot(&mut self, name: &str) {
        let Some(folder) = std::env::var_os(SCREENSHOT_FOLDER_VAR) else {
            return;
        };
        let image = self.call("Page.captureScreenshot", json!({}));
        let file = std::fs::File::create(Path::new(&folder).join(format!("{name}.png"))).unwrap();
        let mut decoder = Command::new("base64")
            .arg("-d")
            .stdin(Stdio::piped())
            .stdout(file)
            .spawn()
            .unwrap();
        let encoded = image["data"].as_str().unwrap().as_bytes();
        decoder.stdin.take().unwrap().write_all(encoded).unwrap();
        assert!(decoder.wait().unwrap().success());
    }

    /// Sends a command, and returns its ID.
    fn send(&mut self, method: &str, params: Value) -> u64 {
        self.last_id += 1;
        let mut command = json!({ "id": self.last_id, "method": method });
        command["params"] = params;
        if let Some(session) = &self.session {
            command["sessionId"] = session.clone();
        }
        let input = self.child.stdin.as_mut().unwrap();
        input.write_all(format!("{command}\0").as_bytes()).unwrap();
        self.last_id
    }

    /// Sends a command, and returns its result.
    fn call(&mut self, method: &str, params: Value) -> Value {
        let id = self.send(method, params);
        let mut answer = self.wait_for(|message| message["id"] == id);
        assert!(answer["error"].is_null(), "{method}: {answer}");
        answer["result"].take()
    }

    fn wait_for(&mut self, is_awaited: impl Fn(&Value) -> bool) -> Value {
        if let Some(position) = self.backlog.iter().position(&is_awaited) {
            return self.backlog.remove(position);
        }
        loop {
            let message = self
                .messages
                .recv_timeout(MESSAGE_TIMEOUT)
                .expect("chromium should be installed, and should answer");
            assert_ne!(message["method"], "Runtime.exceptionThrown", "{message}");
            if is_awaited(&message) {
                return message;
            }
            self.backlog.push(message);
        }
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
