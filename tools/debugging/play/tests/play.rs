//! `make play` as its users meet it: over HTTP, by the command that a page shows, and in a browser.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows it in tests; this is for their helpers"
)]

use harness::{LeftThreads, SimulatedRun, TestRun, Trust};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::Sender;
use std::time::Duration;

/// A server that `make play` has started.
struct Playing {
    process: Child,
    port: u16,
    /// What is behind the host in its address: `/SECRET/?seed=7&steps=`.
    path: String,
}

impl Playing {
    fn new(arguments: &[&str]) -> Playing {
        let mut command = Command::new(env!("CARGO_BIN_EXE_play"));
        command
            .args(["--seed", "7", "--port", "0"])
            .args(arguments)
            .env_remove("DISPLAY")
            .env_remove("WAYLAND_DISPLAY");
        let mut process = command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap())
            .lines()
            .map(Result::unwrap);
        let address = lines
            .find_map(|line| Some(line.trim().strip_prefix("http://127.0.0.1:")?.to_string()))
            .unwrap();
        let (port, path) = address.split_once('/').unwrap();
        Playing {
            process,
            port: port.parse().unwrap(),
            path: format!("/{path}"),
        }
    }
}

/// What the server at this port answers to a request with this first line and these other headers.
fn answer(port: u16, request: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    // At once: the server does not wait for the rest of what is wrong.
    stream
        .write_all(format!("{request} HTTP/1.1\r\n{headers}\r\n").as_bytes())
        .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

fn page(port: u16, path: &str) -> String {
    answer(
        port,
        &format!("GET {path}"),
        &format!("Host: 127.0.0.1:{port}\r\n"),
    )
}

impl Drop for Playing {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn only_who_knows_the_address_gets_a_run_and_only_for_steps() {
    let playing = Playing::new(&["--steps", "1 crash 1", "--servers", "3"]);
    let (port, path) = (playing.port, playing.path.as_str());
    let own = format!("Host: 127.0.0.1:{port}\r\n");
    let first = page(port, path);
    assert!(
        first.starts_with("HTTP/1.1 200 OK")
            && first.contains(r#""steps":["0 servers 3","1 crash 1"]"#),
        "{first:.600}"
    );
    assert!(first.contains("LAB_STEPS='0 servers 3; 1 crash 1' LAB_SIM=1 LAB_SEED=7 cargo test -p hunt-raft --test play -- --exact play_2"));
    let link = format!("{own}Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document\r\n");
    assert!(
        answer(port, &format!("GET {path}"), &link).starts_with("HTTP/1.1 200"),
        "a link in another page"
    );

    let refuses = |request: &str, headers: &str, why: &str| {
        let answer = answer(port, request, headers);
        let is_refused = answer.starts_with("HTTP/1.1 400") && answer.contains(why);
        assert!(is_refused, "{request:.80} {headers}: {answer}");
    };
    let get = format!("GET {path}");
    refuses(&get, "", "this server is at 127.0.0.1");
    refuses(
        &get,
        &format!("Host: example.org:{port}\r\n"),
        "this server is at 127.0.0.1",
    );
    for other in [
        "Origin: http://example.org",
        "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: iframe",
        // A page of another server on this machine.
        "Sec-Fetch-Site: same-site\r\nSec-Fetch-Dest: empty",
    ] {
        refuses(&get, &format!("{own}{other}\r\n"), "another page has asked");
    }
    for (request, why) in [
        (
            "GET /?seed=7&steps=".to_string(),
            "the address is not the one",
        ),
        (format!("GET /{}", &path[2..]), "the address is not the one"),
        (format!("POST {path}"), "POST: runs are only looked at"),
        (
            format!("{get};2+jump+1"),
            "the step \"2 jump 1\" is not possible: ",
        ),
        (
            format!("{get}%3B2%20put%200%20x%20%3Cb%3E"),
            "the step \"2 put 0 x &lt;b>\" is not possible: ",
        ),
        (
            format!("{get};{}", "1+heal;".repeat(200)),
            "a run has at most 200 steps",
        ),
        (
            get.replace("seed=7", "seed=x"),
            "the seed \"x\" is not possible",
        ),
        ("nonsense".to_string(), "this is no request"),
    ] {
        refuses(&request, &own, why);
    }
    // The server reads no more than it needs; the rest of the request may break the connection.
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let _ = write!(
        stream,
        "{get};{} HTTP/1.1\r\n{own}\r\n",
        "1+heal;".repeat(20_000)
    );
    let mut answer = String::new();
    let _ = stream.read_to_string(&mut answer);
    assert!(!answer.starts_with("HTTP/1.1 200"), "{answer:.300}");
    // An idle connection, which a browser opens for a click that may come, is closed without a word.
    let mut idle = TcpStream::connect(("127.0.0.1", port)).unwrap();
    // One that sends a little now and then does not keep others waiting, and is given up.
    let mut slow = TcpStream::connect(("127.0.0.1", port)).unwrap();
    slow.set_read_timeout(Some(Duration::from_millis(500)))
        .unwrap();
    assert!(page(port, path).starts_with("HTTP/1.1 200 OK"));
    assert!((0..40).any(|_| slow.write_all(b"G").is_err() || slow.read(&mut [0]).is_ok()));
    let mut said = Vec::new();
    assert_eq!(
        idle.read_to_end(&mut said).unwrap(),
        0,
        "{}",
        String::from_utf8_lossy(&said)
    );
}

/// The test program that `make play` has built.
fn program(package: &str, binary: &str) -> PathBuf {
    let arguments = format!(
        "test -q -p {package} --test {binary} --no-run --message-format=json-render-diagnostics"
    );
    let output = Command::new(env!("CARGO"))
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    // The package may have other programs.
    let name = format!("\"name\":\"{binary}\"");
    let program = output
        .lines()
        .rfind(|line| line.contains(&name) && line.contains("\"executable\":\""))
        .unwrap();
    PathBuf::from(
        program
            .split("\"executable\":\"")
            .nth(1)
            .unwrap()
            .split('"')
            .next()
            .unwrap(),
    )
}

/// Runs a test with these steps, and returns its output and its trace.
fn traced(program: &Path, test: &str, steps: &str) -> (Output, String) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(program);
    command
        .args(["--exact", test])
        .env("LAB_STEPS", steps)
        .env("LAB_TRACE", folder.path());
    let output = command
        .envs([("LAB_SIM", "1"), ("LAB_SEED", "7"), ("LAB_PICTURE", "0")])
        .output()
        .unwrap();
    (
        output,
        std::fs::read_to_string(folder.path().join(format!("{test}-7"))).unwrap(),
    )
}

#[test]
fn before_the_first_changed_step_a_run_stays_the_same() {
    for (package, binary, test, others) in [
        (
            "hunt-raft",
            "play",
            "play_2",
            "1.6 start 0 5; 1.6 start 1 6; 1.7 start 2 1234567890123; 1.7 start 3 0; 1.7 start 4 0",
        ),
        (
            "hunt-kvraft",
            "play",
            "play_3b",
            "1.6 put 0 x a; 1.6 append 1 a-long-key a-long-value; 1.7 get 0 x",
        ),
        (
            "raft",
            "test_test",
            "test_backup_2b",
            "1.6 start 0 -5; 1.7 wait",
        ),
    ] {
        let program = program(package, binary);
        // What happened before a time, in nanoseconds.
        let before = |trace: &str, seconds: f64| -> String {
            let is_before = |line: &&str| {
                line.split_whitespace()
                    .next()
                    .is_some_and(|at| at.parse::<f64>().unwrap() < seconds)
            };
            trace
                .lines()
                .take_while(is_before)
                .collect::<Vec<_>>()
                .join("\n")
        };
        let mut all = String::new();
        let (_, mut last) = traced(&program, test, &all);
        let network = "1.5 lose 0 1; 1.5 lose 1 0; 1.5 hold 2 0 0.25; 1.51 cut 0; 1.52 split 0 1 | 2; 1.53 heal; 1.54 join 0";
        for step in format!("{network}; 1.55 crash 1; 1.58 restart 1; {others}").split("; ") {
            all = format!("{all}; {step}");
            let (output, trace) = traced(&program, test, &all);
            assert!(
                !String::from_utf8_lossy(&output.stdout).contains("not possible"),
                "{all}: {output:?}"
            );
            let at = step.split(' ').next().unwrap().parse().unwrap();
            let (one, other) = (before(&last, at), before(&trace, at));
            assert!(
                one.lines().count() > 30 && one == other,
                "{test}: {step:?} changes what happened before it"
            );
            last = trace;
        }
        assert_ne!(
            last,
            traced(&program, test, "").1,
            "the steps change the run"
        );
    }
}

#[test]
fn the_command_of_a_page_exits_with_1_if_its_run_fails_and_with_2_if_a_step_is_wrong() {
    let program = program("hunt-raft", "play");
    let code = |steps: &str| {
        Command::new(&program)
            .envs([
                ("LAB_SIM", "1"),
                ("LAB_SEED", "7"),
                ("LAB_STEPS", steps),
                ("RUST_LOG", "play=info"),
            ])
            .output()
            .unwrap()
    };
    assert_eq!(code("1.5 crash 1").status.code(), Some(0));
    // A leader without new entries has nothing to save.
    for steps in [
        "0 elect 1; 1 crash 1 before a save",
        "0 elect 1; 1 crash 1 before a save; 2 restart 1",
    ] {
        let output = format!("{:?}", code(steps));
        assert!(
            output.contains("did not crash before a save: there was none"),
            "{steps}: {output}"
        );
    }
    let missing = code("1.5 crash 7");
    assert_eq!(missing.status.code(), Some(1), "{missing:?}");
    let wrong = code("1.5 crsh 1");
    assert_eq!(wrong.status.code(), Some(2), "{wrong:?}");
    let said = String::from_utf8(wrong.stderr).unwrap();
    assert!(
        said.starts_with("LAB_STEPS: the step \"1.5 crsh 1\" is not possible: ")
            && said.lines().count() == 1,
        "{said}"
    );
}

#[test]
fn in_the_exercises_those_lead_who_should() {
    let program = program("hunt-raft", "play");
    let exercises = include_str!("../../../../docs/play.md")
        .lines()
        .filter_map(|line| {
            line.trim()
                .strip_prefix("make play LAB_SEED=7 STEPS='")?
                .strip_suffix('\'')
        });
    for (steps, seed) in
        exercises.flat_map(|steps| (1..=10).map(move |seed| (steps, seed.to_string())))
    {
        let variables = [
            ("LAB_SIM", "1"),
            ("LAB_SEED", &seed),
            ("LAB_STEPS", steps),
            ("RUST_LOG", "info"),
        ];
        let output = Command::new(&program).envs(variables).output().unwrap();
        let said =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        let is_as_told = !said.contains("was not elected") && !said.contains("does not lead");
        assert!(
            output.status.success() && is_as_told,
            "seed {seed}, {steps}: {said}"
        );
    }
}

#[test]
fn a_graded_run_takes_no_steps() {
    let program = program("hunt-raft", "play");
    // There is no server 9: a run with this step fails.
    let step = "1 crash 9";
    for (steps, passes) in [("", true), (step, false)] {
        let mut command = Command::new(&program);
        command.envs([("LAB_STEPS", step), ("LAB_SIM", "1")]);
        let run = TestRun {
            launch: command.into(),
            test: "play_2",
            limit: Duration::from_secs(60),
            trust: Trust::Foreign,
            workspace: None,
            simulation: Some(SimulatedRun {
                seed: 7,
                steps: steps.parse().unwrap(),
                ..SimulatedRun::default()
            }),
            left_threads: LeftThreads::Ignore,
        };
        let result = harness::run_test(run, &mut |_| ());
        assert_eq!(result.is_ok(), passes, "{steps:?}: {result:?}");
    }
}

#[test]
#[ignore = "needs chromium; make page-check runs it"]
fn all_kinds_of_steps_are_clicked_in_a_browser() {
    for (lab, clicks) in [
        ("2", include_str!("clicks_2.js")),
        ("3A", include_str!("clicks_3.js")),
    ] {
        let playing = Playing::new(&["--lab", lab]);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}{}", listener.local_addr().unwrap(), playing.path);
        let (tell, results) = std::sync::mpsc::channel();
        let scripts = format!(
            "<script>{}{clicks}</script></html>",
            include_str!("clicks.js")
        );
        let port = playing.port;
        std::thread::spawn(move || stand_between(&listener, port, &scripts, &tell));
        let folder = tempfile::tempdir().unwrap();
        let mut browser = Command::new("chromium");
        // Chromium's own sandbox does not work for root. Only our pages are opened.
        browser.args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
        ]);
        browser.args([
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
        ]);
        browser.arg("--window-size=1280,800");
        browser
            .arg(format!("--user-data-dir={}", folder.path().display()))
            .arg(address);
        let mut browser = browser
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let results = results.recv_timeout(Duration::from_secs(120));
        browser.kill().unwrap();
        browser.wait().unwrap();
        // Ignore the error: the browser's helpers may outlive it for a moment, and write there.
        let _ = folder.close();
        let results = results.expect("the clicks end");
        println!("{results}");
        assert!(
            results.ends_with("\nend") && !results.contains("FAILED"),
            "{results}"
        );
    }
}

/// Stands between the browser and the server: each connection of the browser is one to the server, for as long as both want, so that the
/// browser meets the server's own ways. Adds the clicks to each page, and hears their results.
fn stand_between(listener: &TcpListener, port: u16, scripts: &str, tell: &Sender<String>) {
    std::thread::scope(|scope| {
        for browser in listener.incoming() {
            let (browser, server) = (
                browser.unwrap(),
                TcpStream::connect(("127.0.0.1", port)).unwrap(),
            );
            let (requests, mut answers) =
                (browser.try_clone().unwrap(), server.try_clone().unwrap());
            // Errors mean that one of the two has gone.
            scope.spawn(move || {
                let _ = hand_on(requests, server, port, tell);
            });
            scope.spawn(move || {
                let mut answer = String::new();
                let _ = answers.read_to_string(&mut answer);
                if let Some((head, body)) = answer.split_once("\r\n\r\n") {
                    let head: Vec<&str> = head
                        .lines()
                        .filter(|line| !line.starts_with("Content-Length"))
                        .collect();
                    // The page that says that code is being built loads the run by itself.
                    let is_building = body.contains("location.reload()</script></html>");
                    let body = if is_building {
                        body.to_string()
                    } else {
                        body.replace("</html>", scripts)
                    };
                    let _ = write!(&browser, "{}\r\n\r\n{body}", head.join("\r\n"));
                }
                let _ = browser.shutdown(std::net::Shutdown::Both);
            });
        }
    });
}

/// Hands a request on to the server, whose port is another one than the browser knows, unless it holds results.
fn hand_on(
    browser: TcpStream,
    mut server: TcpStream,
    port: u16,
    tell: &Sender<String>,
) -> std::io::Result<()> {
    for line in BufReader::new(browser).lines() {
        let line = line?;
        let path = line.split(' ').nth(1).unwrap_or_default();
        // If the clicks do not end, the last line says where they stopped.
        if line.starts_with("GET ") {
            println!("{path}");
        }
        if let Some(results) = path.strip_prefix("/results/") {
            let _ = tell.send(results.replace("%20", " ").replace("%0A", "\n"));
        }
        let line = if line.starts_with("Host:") {
            format!("Host: 127.0.0.1:{port}")
        } else {
            line
        };
        write!(server, "{line}\r\n")?;
        if line.is_empty() {
            break;
        }
    }
    Ok(())
}
