//! Parses the lines that the user types, and formats the confirmation of each action.

use anyhow::{Context, Result, bail};
use harness::record::actions::{Action, Steps};
use store_server::clerk_process::Operation;

pub const HELP_TEXT: &str = "  \
  put KEY VALUE, append KEY VALUE, get KEY     Run an operation. `set` means `put`.
  status                                       Show the state of each server.
  demo, demo stop                              Keep appending, and check the result after faults.
  crash N, restart N, pause N SECONDS          N is a server's number, or `leader`.
  crash N before a save, crash N after a save  Crash a server when it next persists its state.
  cut N, join N, split N N | N, heal           Cut or restore the links between servers.
  slow FROM TO SECONDS                         Delay the RPCs on one link.
  build                                        Rebuild your code, and restart the servers in turn.
  build same-format                            Do that for changed code that can read the old data.
  quit                                         Stop the servers. Their data is kept.";

/// A command that the user typed at the prompt.
#[derive(Debug, PartialEq)]
pub enum Command {
    EmptyLine,
    Help,
    Status,
    Build {
        /// Whether the user has confirmed that the new code can read the data.
        is_same_format: bool,
    },
    StartDemo,
    StopDemo,
    Quit,
    RunOperation(Operation),
    PerformActions(Vec<Action>),
}

/// Parses a line. Letter case and extra spaces matter only inside keys and values.
pub fn parse(line: &str, server_count: usize, leader: Option<usize>) -> Result<Command> {
    let line = line.trim_start_matches('\u{feff}');
    let lowercase = line.to_lowercase();
    let words: Vec<&str> = lowercase.split_whitespace().collect();
    let (_, arguments) = split_first_word(line);
    let (key, value) = split_first_word(arguments);
    let key = key.to_string();
    let value = value.to_string();
    Ok(match words[..] {
        [] => Command::EmptyLine,
        ["help" | "?"] => Command::Help,
        ["status"] => Command::Status,
        ["build"] => Command::Build {
            is_same_format: false,
        },
        ["build", "same-format"] => Command::Build {
            is_same_format: true,
        },
        ["demo"] => Command::StartDemo,
        ["demo", "stop"] => Command::StopDemo,
        ["quit" | "exit"] => Command::Quit,
        ["get", _] => Command::RunOperation(Operation::Get { key }),
        ["put" | "set", _, _, ..] => Command::RunOperation(Operation::Put { key, value }),
        ["append", _, _, ..] => Command::RunOperation(Operation::Append { key, value }),
        ["get", ..] => bail!("get needs exactly one key, as in: get x"),
        [name @ ("put" | "set" | "append"), ..] => {
            bail!("{name} needs a key and a value, as in: {name} x hello")
        }
        _ => Command::PerformActions(parse_actions(&words, server_count, leader)?),
    })
}

/// Returns the first word and the rest of the text, both without surrounding whitespace.
fn split_first_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

fn parse_actions(
    words: &[&str],
    server_count: usize,
    leader: Option<usize>,
) -> Result<Vec<Action>> {
    // The parser for `make play` expects each step to start with a time, so supply one.
    let mut text = "0".to_string();
    for word in words {
        text.push(' ');
        if *word == "leader" {
            let leader = leader.context("No server on this machine is the leader right now.")?;
            text.push_str(&leader.to_string());
        } else {
            text.push_str(word);
        }
    }
    let Ok(steps) = text.parse::<Steps>() else {
        bail!(
            "Unknown command {:?}. Use one of these:\n{HELP_TEXT}",
            words.join(" ")
        );
    };
    if steps.check_server_numbers(server_count).is_err() {
        bail!(
            "There is no such server. The servers are 0 to {}.",
            server_count - 1
        );
    }
    Ok(steps
        .as_slice()
        .iter()
        .map(|step| step.act.clone())
        .collect())
}

/// Returns the message that tells the user what `action` did. Call this before performing the
/// action, because the message depends on whether the server is up.
pub fn confirmation_for(action: &Action, is_up: impl Fn(usize) -> bool) -> String {
    match action {
        Action::Crash(server) | Action::CrashAt(server, _) | Action::Pause(server, _)
            if !is_up(*server) =>
        {
            format!("Nothing changed, because server {server} is down.")
        }
        Action::Crash(server) => format!("Crashed server {server}."),
        Action::CrashAt(server, point) => format!("Server {server} will crash {point}."),
        Action::Restart(server) => format!("Restarting server {server}."),
        Action::Pause(server, time) => {
            format!("Paused server {server} for {} s.", time.as_secs_f64())
        }
        Action::Cut(server) => format!("Cut server {server} off from the other servers."),
        Action::Join(server) => format!("Connected server {server} to all that are not cut off."),
        Action::Split(_) => "Split the network. Type status to see the links.".to_string(),
        Action::Heal => "Connected all servers.".to_string(),
        Action::Slow(from, to, delay) => format!(
            "RPCs from server {from} to server {to} are now delayed by up to {} s.",
            delay.as_secs_f64()
        ),
        _ => "OK".to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_spaces_matter_only_in_keys_and_values() {
        let expected = Operation::Put {
            key: "Key".to_string(),
            value: "Two  words".to_string(),
        };
        let command = parse("  SET  Key \t Two  words \r", 3, None).unwrap();
        assert_eq!(command, Command::RunOperation(expected));
    }

    #[test]
    fn leader_means_the_current_leader() {
        let command = parse("Cut  LEADER", 3, Some(2)).unwrap();
        assert_eq!(command, Command::PerformActions(vec![Action::Cut(2)]));
        assert!(parse("cut leader", 3, None).is_err());
        assert!(parse("cut 3", 3, None).is_err());
    }
}
