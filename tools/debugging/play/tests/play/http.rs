//! Tests which requests the web server accepts.

use crate::play_process::PlayProcess;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

fn connect_to_play(port: u16) -> TcpStream {
    TcpStream::connect(("127.0.0.1", port)).unwrap()
}

/// Sends a request, and returns the whole response. Each header must end with CRLF.
fn send_request(port: u16, method_and_path: &str, headers: &str) -> String {
    let mut stream = connect_to_play(port);
    // Send it in one write, because the server closes the connection as soon as it sees an error.
    let request = format!("{method_and_path} HTTP/1.1\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

fn host_header(port: u16) -> String {
    format!("Host: 127.0.0.1:{port}\r\n")
}

#[track_caller]
fn assert_rejected(port: u16, method_and_path: &str, headers: &str, reason: &str) {
    let response = send_request(port, method_and_path, headers);
    assert!(
        response.starts_with("HTTP/1.1 400") && response.contains(reason),
        "{method_and_path:.80} {headers}: {response}"
    );
}

/// The web server serves the URL that `play` printed, and rejects unauthorized, invalid and slow
/// requests. All the checks share one server, because starting a server runs cargo.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn server_accepts_only_authorized_and_valid_requests() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_play"));
    // The page ignores this variable, so the replay command must not have it.
    command.env("LAB_STRICT", "1");
    let play = PlayProcess::start(command, &["--steps", "1 crash 1", "--servers", "3"]);
    let get = format!("GET {}", play.path);
    check_printed_url_is_served(play.port, &get);
    check_other_origins_are_rejected(play.port, &get);
    check_invalid_requests_are_rejected(play.port, &play.path);
    check_oversized_request_is_rejected(play.port, &get);
    check_idle_and_slow_connections_are_closed(play.port, &get);
}

fn check_printed_url_is_served(port: u16, get: &str) {
    let host = host_header(port);
    let page = send_request(port, get, &host);
    assert!(
        page.starts_with("HTTP/1.1 200 OK")
            && page.contains(r#""steps":["0 servers 3","1 crash 1"]"#),
        "{page:.600}"
    );
    assert!(page.contains("LAB_STEPS='0 servers 3; 1 crash 1 with "));
    assert!(
        page.contains(
            "' LAB_SIM=1 LAB_SEED=7 cargo test -p hunt-raft --test play -- --exact play_2"
        )
    );
    let link_headers = format!("{host}Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document\r\n");
    assert!(
        send_request(port, get, &link_headers).starts_with("HTTP/1.1 200"),
        "a link from another page should work"
    );
}

fn check_other_origins_are_rejected(port: u16, get: &str) {
    for wrong_host in ["", &format!("Host: example.org:{port}\r\n")] {
        assert_rejected(port, get, wrong_host, "this server is at 127.0.0.1");
    }
    for origin_headers in [
        "Origin: http://example.org",
        "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: iframe",
        // This is a page from another web server on the same machine.
        "Sec-Fetch-Site: same-site\r\nSec-Fetch-Dest: empty",
    ] {
        let headers = format!("{}{origin_headers}\r\n", host_header(port));
        assert_rejected(port, get, &headers, "requests from other web pages");
    }
}

fn check_invalid_requests_are_rejected(port: u16, path: &str) {
    let get = format!("GET {path}");
    for (request, reason) in [
        ("GET /?seed=7&steps=".to_string(), "wrong URL"),
        (format!("GET /{}", &path[2..]), "wrong URL"),
        (format!("POST {path}"), "POST is not supported"),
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
            format!("{get};{}+wait", lab::DEFAULT_TIME_LIMIT.as_secs() - 1),
            "is not possible: the latest time is",
        ),
        (get.replace("seed=7", "seed=x"), "invalid seed \"x\""),
        ("nonsense".to_string(), "invalid HTTP request"),
    ] {
        assert_rejected(port, &request, &host_header(port), reason);
    }
}

fn check_oversized_request_is_rejected(port: u16, get: &str) {
    let steps = "1+heal;".repeat(20_000);
    let mut stream = connect_to_play(port);
    // The server stops reading early, so either call may fail with a connection reset.
    let _ = write!(
        stream,
        "{get};{steps} HTTP/1.1\r\n{}\r\n",
        host_header(port)
    );
    let mut response = String::new();
    let _ = stream.read_to_string(&mut response);
    assert!(!response.starts_with("HTTP/1.1 200"), "{response:.300}");
}

fn check_idle_and_slow_connections_are_closed(port: u16, get: &str) {
    let mut idle = connect_to_play(port);
    let mut slow = connect_to_play(port);
    slow.set_read_timeout(Some(Duration::from_millis(500)))
        .unwrap();

    // Neither connection blocks other requests.
    assert!(send_request(port, get, &host_header(port)).starts_with("HTTP/1.1 200 OK"));

    // A client that sends one byte every 500 ms eventually times out.
    let mut is_closed = false;
    for _ in 0..240 {
        is_closed = slow.write_all(b"G").is_err() || slow.read(&mut [0]).is_ok();
        if is_closed {
            break;
        }
    }
    assert!(is_closed, "the slow request should time out");

    // A connection that a browser opened in advance is closed without a response.
    let mut response = String::new();
    idle.read_to_string(&mut response).unwrap();
    assert_eq!(response, "");
}
