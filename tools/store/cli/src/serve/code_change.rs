//! Finds out whether other code wrote the data, and tells the user how to go on.

use crate::supervisor::ClusterConfig;
use anyhow::Result;
use report::shell_quote;
use std::path::Path;
use store_server::data_dir;
use store_server::fingerprint::Fingerprint;

/// What `build` prints instead of restarting the servers with changed code.
pub const BUILD_ADVICE: &str = "\
    The store cannot tell whether your changed code can read the data.\n\
    The servers keep running your previous code.\n\
    If you changed Op, an RPC, the snapshot or Raft's persisted state, quit and run make serve.\n\
    If you changed none of them, type: build same-format";

/// A difference between the code that wrote the data and the code of the latest build.
pub struct CodeChange {
    writer: Fingerprint,
    reader: Fingerprint,
}

impl CodeChange {
    /// Returns the change, if there is one, unless most local servers can start in spite of it. A
    /// damaged log keeps its old fingerprint forever, and must not stop the others.
    pub fn find(config: &ClusterConfig) -> Result<Option<CodeChange>> {
        let reader = Fingerprint::from_binary(&config.server_binary)?;
        let servers = config.local_servers.clone();
        let (readable, others): (Vec<_>, Vec<_>) = servers
            .filter_map(|server| data_dir::read_fingerprint(&config.folder, server))
            .partition(|writer| reader.can_read(writer));
        if readable.len() > config.local_servers.len() / 2 {
            return Ok(None);
        }
        let writer = others.into_iter().next();
        Ok(writer.map(|writer| CodeChange { writer, reader }))
    }

    /// Returns the value of `SAME_FORMAT` that confirms this change. It confirms no other one, so
    /// repeating a command from the shell's history is safe.
    pub fn confirmation(&self) -> String {
        format!("{}-{}", self.writer, self.reader)
    }

    /// Explains why `make serve` stops. `settings` are the user's variables other than `DATA`.
    pub fn explain(&self, folder: &Path, settings: &[String]) -> String {
        let name = folder.components().as_path().display().to_string();
        let format_command = |folder: &str| {
            let data = format!("DATA={folder}");
            let words = [&data].into_iter().chain(settings);
            let words: Vec<String> = words.map(|word| shell_quote(word)).collect();
            format!("make serve {}", words.join(" "))
        };
        let new_folder = (2..)
            .map(|number| format!("{name}-{number}"))
            .find(|path| !Path::new(path).exists())
            .expect("some name is free");
        let evidence = if self.writer == Fingerprint::unknown() {
            "The data is from an earlier release, which did not record the code that wrote it."
        } else {
            "The code in raft/src or kvraft/src has changed since the data was written."
        };
        format!(
            "the store cannot tell whether your code can read the data in {name}.\n\
             {evidence}\n\
             A change of Op, the snapshot or Raft's persisted state can make it return wrong \
             values.\n\
             If you changed one of them, undo that, or leave the data there and start a new \
             store:\n    {}\n\
             If you changed none of them, open the data:\n    {} SAME_FORMAT={}",
            format_command(&new_folder),
            format_command(&name),
            shell_quote(&self.confirmation())
        )
    }
}
