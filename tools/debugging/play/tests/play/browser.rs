//! Tests the controls of `make play` in headless Chromium.
//!
//! The browser reaches `play` through a proxy that adds a test script to each page. When the script
//! has finished, it reports its results by navigating to `/results/...`.

use crate::play_process::PlayProcess;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Sender};
use std::time::Duration;

/// The time that one test script may take.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(120);

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn controls_add_each_kind_of_step_in_a_browser() {
    assert_script_passes("2", include_str!("lab2_interactions.js"));
    assert_script_passes("2", include_str!("cluster_interactions.js"));
    assert_script_passes("3A", include_str!("lab3_interactions.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn exercises_show_what_their_text_says() {
    assert_script_passes("2", include_str!("lab2_exercises.js"));
    assert_script_passes("3B", include_str!("lab3_exercises.js"));
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn walk_from_the_manual_shows_the_lost_command() {
    assert_script_passes("2", include_str!("walk_interactions.js"));
}

/// Runs a list of interactions on the pages for a part of the lab, and asserts that all succeed.
fn assert_script_passes(lab: &str, interactions: &str) {
    let play = PlayProcess::start(&["--lab", lab]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}{}", listener.local_addr().unwrap(), play.path);
    let (results_sender, results_receiver) = mpsc::channel();
    let proxy = ScriptInjectingProxy {
        play_port: play.port,
        script: format!(
            "{}{}{interactions}",
            include_str!("browser_driver.js"),
            include_str!("cluster_support.js")
        ),
        results_sender,
    };
    std::thread::spawn(move || proxy.serve(&listener));

    let profile = tempfile::tempdir().unwrap();
    let mut browser = start_chromium(&url, profile.path());
    let results = results_receiver.recv_timeout(SCRIPT_TIMEOUT);
    browser.kill().unwrap();
    browser.wait().unwrap();
    // This can fail, because the browser's child processes may still be writing to the folder.
    let _ = profile.close();

    let results = results.expect("the test script should report its results");
    println!("{results}");
    assert!(
        results.ends_with("\nend") && !results.contains("FAILED"),
        "{results}"
    );
}

fn start_chromium(url: &str, profile_folder: &Path) -> Child {
    Command::new("chromium")
        .args([
            "--headless",
            // Chromium's sandbox does not work for root. The browser opens only our own pages.
            "--no-sandbox",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--window-size=1280,800",
        ])
        .arg(format!("--user-data-dir={}", profile_folder.display()))
        .arg(url)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

/// An HTTP proxy that adds a test script to each page from `play`, and collects its results.
struct ScriptInjectingProxy {
    play_port: u16,
    script: String,
    results_sender: Sender<String>,
}

impl ScriptInjectingProxy {
    /// Forwards the browser's connections to `play` forever. Each one gets its own connection to
    /// `play`, which stays open as long as the browser's does. The test therefore also covers how
    /// `play` treats idle connections.
    fn serve(&self, listener: &TcpListener) {
        std::thread::scope(|scope| {
            for browser in listener.incoming() {
                let to_browser = browser.unwrap();
                let to_play = TcpStream::connect(("127.0.0.1", self.play_port)).unwrap();
                let from_browser = to_browser.try_clone().unwrap();
                let from_play = to_play.try_clone().unwrap();
                scope.spawn(move || {
                    // An error means that one side closed its connection.
                    let _ = self.forward_request(from_browser, to_play);
                });
                scope.spawn(move || self.forward_response(from_play, to_browser));
            }
        });
    }

    /// Forwards a request with its `Host` header rewritten, and extracts any results from its path.
    fn forward_request(&self, browser: TcpStream, mut play: TcpStream) -> io::Result<()> {
        for line in BufReader::new(browser).lines() {
            let mut line = line?;
            if line.starts_with("GET ") {
                let path = line.split(' ').nth(1).unwrap_or_default();
                // If the script hangs, the last path printed shows how far it got.
                println!("{path}");
                if let Some(results) = path.strip_prefix("/results/") {
                    let results = results.replace("%20", " ").replace("%0A", "\n");
                    let _ = self.results_sender.send(results);
                }
            } else if line.starts_with("Host:") {
                line = format!("Host: 127.0.0.1:{}", self.play_port);
            }
            write!(play, "{line}\r\n")?;
            if line.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Forwards a response with the test script added. Errors are ignored, because they mean that
    /// one side closed its connection.
    fn forward_response(&self, mut play: TcpStream, mut browser: TcpStream) {
        let mut response = String::new();
        let _ = play.read_to_string(&mut response);
        if let Some((headers, body)) = response.split_once("\r\n\r\n") {
            let headers: Vec<&str> = headers
                .lines()
                .filter(|line| !line.starts_with("Content-Length"))
                .collect();
            // The progress page of a build reloads itself, and needs no test script.
            let is_progress_page = body.contains("location.reload()</script></html>");
            let body = if is_progress_page {
                body.to_string()
            } else {
                let script = &self.script;
                body.replace("</html>", &format!("<script>{script}</script></html>"))
            };
            let _ = write!(browser, "{}\r\n\r\n{body}", headers.join("\r\n"));
        }
        let _ = browser.shutdown(Shutdown::Both);
    }
}
