//! Describes the state of the servers.

use crate::supervisor::{ProcessState, ServerView, Supervisor};
use store_server::control::LinkState;

/// What to do about a slow disk.
pub const SLOW_DISK_ADVICE: &str = "Set DATA to a folder on a local disk that is not busy.";

/// Formats the table that `status` prints.
pub fn format_table(addresses: &[String], views: &[ServerView]) -> String {
    let header = [
        "server",
        "address",
        "state",
        "role",
        "term",
        "persisted",
        "links to",
    ];
    let mut rows = vec![header.map(String::from)];
    for (server, view) in views.iter().enumerate() {
        rows.push(format_row(server, &addresses[server], view));
    }
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let mut text = String::new();
    for row in &rows {
        let cells = row.iter().enumerate();
        let line: String = cells
            .map(|(column, cell)| format!("{cell:<0$}  ", width(column)))
            .collect();
        text += line.trim_end();
        text.push('\n');
    }
    text
}

fn format_row(server: usize, address: &str, view: &ServerView) -> [String; 7] {
    let state = match view.state {
        ProcessState::Remote => "remote",
        ProcessState::Starting => "starting",
        ProcessState::Running => "running",
        ProcessState::Paused => "paused",
        ProcessState::Down => "down",
        ProcessState::Exited => "exited",
    };
    let [role, term, persisted] = match view.status {
        Some(status) => [
            // `Raft::get_state` does not distinguish followers from candidates.
            if status.is_leader {
                "leader"
            } else {
                "not leader"
            }
            .to_string(),
            status.term.to_string(),
            format_bytes(status.raft_state_bytes + status.snapshot_bytes),
        ],
        None => ["-"; 3].map(String::from),
    };
    let links = match view.state {
        ProcessState::Remote => "-".to_string(),
        _ => format_links(server, &view.links),
    };
    [
        server.to_string(),
        address.into(),
        state.into(),
        role,
        term,
        persisted,
        links,
    ]
}

fn format_links(server: usize, links: &[LinkState]) -> String {
    let mut targets = Vec::new();
    for (target, link) in links.iter().enumerate() {
        if target != server && !link.is_cut {
            let note = if link.max_delay.is_zero() {
                ""
            } else {
                " (slow)"
            };
            targets.push(format!("{target}{note}"));
        }
    }
    if targets.is_empty() {
        return "none".to_string();
    }
    targets.join(", ")
}

/// Formats a size, such as "312 bytes" or "1.5 MiB".
pub fn format_bytes(bytes: usize) -> String {
    match bytes {
        0..1024 => format!("{bytes} bytes"),
        1024..0x10_0000 => format!("{:.1} KiB", bytes as f64 / 1024.0),
        _ => format!("{:.1} MiB", bytes as f64 / 1024.0 / 1024.0),
    }
}

/// Returns the most likely reason why the store does not answer. It suspects the student's code
/// only if the supervisor can rule out the other causes.
pub fn explain_no_answer(supervisor: &Supervisor) -> String {
    let views = supervisor.views();
    let count = |state| views.iter().filter(|view| view.state == state).count();
    let running = count(ProcessState::Running);
    let mut links = views.iter().flat_map(|view| &view.links);
    let has_faulty_link = links.any(|link| link.is_faulty());
    let mut statuses = views.iter().filter_map(|view| view.status);
    let advice = "Check your code with make lab3a. RUST_LOG=debug make serve shows its log.";
    let has_remote_servers = count(ProcessState::Remote) > 0;
    let other_cause = if has_remote_servers && count(ProcessState::Starting) > 0 {
        Some("Start all machines in PEERS, and check that they reach each other.".into())
    } else if has_remote_servers {
        Some(
            "Start a majority of the machines in PEERS, and check that they reach each other."
                .into(),
        )
    } else if running <= views.len() / 2 {
        let total = views.len();
        Some(format!(
            "The store needs a majority, but {running} of {total} servers are running."
        ))
    } else if has_faulty_link {
        Some("Some links are cut or slow. Type status to see them.".into())
    } else {
        None
    };
    match (supervisor.slow_disk(), other_cause) {
        (Some(slow_disk), Some(cause)) => format!("{cause}\n{slow_disk}\n{SLOW_DISK_ADVICE}"),
        (Some(slow_disk), None) => format!("{slow_disk}\n{SLOW_DISK_ADVICE}"),
        (None, Some(cause)) => cause,
        (None, None) if statuses.any(|status| status.is_leader) => {
            format!("There is a leader, but the operation has not completed.\n{advice}")
        }
        (None, None) => {
            format!("A majority of the servers is running, but none is the leader.\n{advice}")
        }
    }
}
