//! End-to-end tests that run the logview binary on a file or on a live pipe.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in test functions, but not in the functions that they call"
)]

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

const SAMPLE_LOG: &str = "\
# Test: sample (passes)
     1.000 S0  F0   RequestVote    votes for 1
     2.000 S1  L1   AppendEntries  appends
     3.000 S4  F1   AppendEntries  accepts
";

fn logview_command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_logview"));
    command
        .args(arguments)
        .args(["--width", "200"])
        .env_remove("NO_COLOR");
    command
}

/// Runs logview on a file that contains [`SAMPLE_LOG`], and returns its output.
#[track_caller]
fn view_sample_log(arguments: &[&str]) -> String {
    view_log_file(SAMPLE_LOG.as_bytes(), arguments)
}

/// Runs logview on a file with the given contents, and returns its output.
#[track_caller]
fn view_log_file(contents: &[u8], arguments: &[&str]) -> String {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(contents).unwrap();
    let output = logview_command(arguments)
        .arg(file.path())
        .output()
        .unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_saved_log_gets_one_column_per_server() {
    let text = view_sample_log(&[]);
    assert!(text.starts_with("# Test: sample (passes)\n"), "{text}");
    assert!(
        text.contains("server 0") && text.contains("server 4"),
        "{text}"
    );
    assert!(!text.contains("server 5"), "{text}");
    assert!(text.contains("L1 AppendEntries: appends"), "{text}");
    assert!(
        !text.contains('\x1b'),
        "piped output must not be colored: {text}"
    );
}

#[test]
fn lines_can_be_filtered_by_topic_and_server() {
    let text = view_sample_log(&["--topics", "vote"]);
    assert!(
        text.contains("votes for 1") && !text.contains("AppendEntries"),
        "{text}"
    );
    let text = view_sample_log(&["--without", "vote,heartbeat"]);
    assert!(
        text.contains("appends") && !text.contains("votes for 1"),
        "{text}"
    );
    assert_eq!(
        view_sample_log(&["--list"]),
        "       2 AppendEntries\n       1 RequestVote\n"
    );
    let text = view_sample_log(&["--color", "--servers", "1"]);
    assert!(
        text.contains("\x1b[33mL1 AppendEntries") && !text.contains("accepts"),
        "{text}"
    );
}

/// A log in UTF-16 is displayed just like the same log in UTF-8. PowerShell's `>` operator writes
/// UTF-16.
#[test]
fn utf16_logs_are_decoded() {
    // In UTF-16, one of the two bytes of 'Ċ' (U+010A) has the same value as a newline.
    let log = format!("\u{feff}# Ċ\n{SAMPLE_LOG}");
    let expected = format!("# Ċ\n{}", view_sample_log(&[]));
    for unit_to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let utf16: Vec<u8> = log.encode_utf16().flat_map(unit_to_bytes).collect();
        assert_eq!(view_log_file(&utf16, &[]), expected);
    }
    assert_eq!(view_log_file(log.as_bytes(), &[]), expected);
}

#[test]
fn a_carriage_return_ends_a_line() {
    for newline in ["\r", "\r\n"] {
        let log = SAMPLE_LOG.replace('\n', newline);
        assert_eq!(view_log_file(log.as_bytes(), &[]), view_sample_log(&[]));
    }
}

#[test]
fn lines_can_be_filtered_by_time() {
    let text = view_sample_log(&["--from", "2", "--to", "2.5"]);
    assert!(text.contains("appends"), "{text}");
    assert!(
        !text.contains("votes for 1") && !text.contains("accepts"),
        "{text}"
    );
}

#[test]
fn piped_lines_are_shown_as_they_arrive() {
    let mut child = logview_command(&[])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    writeln!(input, "     1.000 S0  F0   ticker         wakes").unwrap();
    assert!(output.next().unwrap().contains("server 2"));
    assert!(output.next().unwrap().contains("F0 ticker: wakes"));
    writeln!(input, "  ... Passed --   0.0  3    12    1").unwrap();
    assert!(output.next().unwrap().contains("... Passed"));
    drop(input);
    assert!(child.wait().unwrap().success());
}

#[test]
fn the_error_for_a_missing_file_includes_its_path() {
    let output = logview_command(&["no/such.log"]).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        stderr.starts_with("logview: no/such.log: No such file"),
        "{stderr}"
    );
}

#[test]
fn the_error_for_empty_stdin_explains_how_to_view_a_file() {
    let output = logview_command(&[]).stdin(Stdio::null()).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("make logview LOG="));
}
