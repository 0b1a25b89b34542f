//! Prints and parses the text form of a scenario: `SETTING, ...: FAULT, ...; STEP; ...`.

use crate::fault::Fault;
use crate::scenario::Scenario;
use cluster::InvalidStep;
use harness::Strategy;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

const EXPECTED_SETTINGS_MESSAGE: &str = "expected settings before the colon, such as \"3 servers, \
                                         2 clients, 1500 ms, uniform, snapshots at 500 bytes\". A \
                                         scenario may have 2 to 15 servers, 0 to 20 clients and 1 \
                                         to 60000 ms. The strategies are uniform, priorities, \
                                         pauses and slow-places";

/// The error for text that is not a valid scenario. Its message quotes the invalid part and says
/// which values are allowed there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseScenarioError(String);

impl ParseScenarioError {
    fn new(invalid_part: &str, explanation: &str) -> ParseScenarioError {
        ParseScenarioError(format!(
            "{invalid_part:?} is not valid in a scenario: {explanation}"
        ))
    }
}

impl fmt::Display for ParseScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ParseScenarioError {}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.clients == 1 { "" } else { "s" };
        let strategy = Strategy::ALL
            .iter()
            .find(|(_, strategy)| *strategy == self.strategy)
            .map_or("", |(name, _)| name);
        write!(
            f,
            "{} servers, {} client{plural}, {} ms, {strategy}",
            self.servers, self.clients, self.millis
        )?;
        if let Some(size) = self.snapshots_at {
            write!(f, ", snapshots at {size} bytes")?;
        }
        let fault_names: Vec<&str> = self.faults.iter().map(|fault| fault.name()).collect();
        let mut separator = ':';
        for section in [fault_names.join(", "), self.steps.to_string()] {
            if !section.is_empty() {
                write!(f, "{separator} {section}")?;
                separator = ';';
            }
        }
        Ok(())
    }
}

impl FromStr for Scenario {
    type Err = ParseScenarioError;

    fn from_str(text: &str) -> Result<Scenario, ParseScenarioError> {
        let (settings, rest) = text.split_once(':').unwrap_or((text, ""));
        let mut faults = BTreeSet::new();
        let mut step_texts = Vec::new();
        for section in rest.split(';') {
            // A step starts with its time, whereas a list of faults starts with a name.
            if section.trim().starts_with(|c: char| c.is_ascii_digit()) {
                step_texts.push(section);
            } else {
                for name in split_list(section) {
                    faults.insert(parse_fault(name)?);
                }
            }
        }

        let steps = step_texts.join(";");
        let invalid_steps =
            |error: InvalidStep| ParseScenarioError::new(steps.trim(), &error.to_string());
        let mut scenario = Scenario {
            faults,
            steps: steps.parse().map_err(invalid_steps)?,
            ..Scenario::default()
        };
        scenario.steps.check_count().map_err(invalid_steps)?;
        for setting in split_list(settings) {
            scenario.apply_setting(setting)?;
        }
        scenario
            .steps
            .check_server_numbers(scenario.servers)
            .map_err(invalid_steps)?;
        if scenario.clients == 0 && !scenario.faults.is_empty() {
            return Err(ParseScenarioError::new(
                "0 clients",
                "faults require at least one client",
            ));
        }
        Ok(scenario)
    }
}

impl Scenario {
    /// Parses one of the settings before the colon, such as "5 servers", and applies it.
    fn apply_setting(&mut self, setting: &str) -> Result<(), ParseScenarioError> {
        if let Ok(strategy) = setting.parse() {
            self.strategy = strategy;
            return Ok(());
        }
        let invalid = || ParseScenarioError::new(setting, EXPECTED_SETTINGS_MESSAGE);
        let parse_number = |text: &str, range: RangeInclusive<usize>| match text.parse() {
            Ok(number) if range.contains(&number) => Ok(number),
            _ => Err(invalid()),
        };
        let words: Vec<&str> = setting.split(' ').collect();
        match words[..] {
            [count, "servers"] => self.servers = parse_number(count, 2..=15)?,
            [count, "client" | "clients"] => self.clients = parse_number(count, 0..=20)?,
            [millis, "ms"] => self.millis = parse_number(millis, 1..=60_000)? as u64,
            ["snapshots", "at", size, "bytes"] => {
                self.snapshots_at = Some(parse_number(size, 1..=1_000_000)?);
            }
            _ => return Err(invalid()),
        }
        Ok(())
    }
}

/// Splits a comma-separated list into trimmed, non-empty items.
fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

/// Looks up a fault by name. The error lists all valid names.
fn parse_fault(name: &str) -> Result<Fault, ParseScenarioError> {
    if let Some(fault) = Fault::ALL.into_iter().find(|fault| fault.name() == name) {
        return Ok(fault);
    }
    let names = Fault::ALL.map(Fault::name).join(", ");
    Err(ParseScenarioError::new(
        name,
        &format!("the faults are {names}"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_scenarios_can_be_parsed_back() {
        for seed in 1..500 {
            for snapshots in [false, true] {
                let scenario = Scenario::generate(seed, snapshots);
                assert_eq!(scenario.to_string().parse(), Ok(scenario.clone()));
                assert!(snapshots || scenario.snapshots_at.is_none());
            }
        }
        for text in ["loss; 0.25 crash 1; 0.5 split 0 1 | 2", "0.25 crash 1"] {
            let text = format!("3 servers, 1 client, 900 ms, uniform: {text}");
            assert_eq!(text.parse::<Scenario>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn omitted_settings_get_their_defaults() {
        let scenario: Scenario = "900 ms: crash after a save".parse().unwrap();
        assert_eq!(
            scenario.to_string(),
            "3 servers, 1 client, 900 ms, uniform: crash after a save"
        );
    }

    #[test]
    fn parse_error_quotes_the_invalid_part() {
        for (text, quoted) in [
            ("3 servers: crash, rain", "\"rain\""),
            ("3 server", "\"3 server\""),
            ("1 servers", "\"1 servers\""),
            ("x ms", "\"x ms\""),
            ("3 servers, luck", "\"luck\""),
            ("3 servers, 0 clients: crash", "\"0 clients\""),
            ("3 servers: 0.5 jump", "\"0.5 jump\""),
            ("3 servers: 0.5 crash 3", "\"0.5 crash 3\""),
        ] {
            let message = text.parse::<Scenario>().unwrap_err().to_string();
            assert!(message.starts_with(quoted), "{message}");
        }
    }
}
