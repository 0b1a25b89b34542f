//! `make backup` and `make restore`.

use crate::supervisor::ClusterConfig;
use anyhow::{Result, ensure};
use std::path::Path;
use store_server::backup;
use store_server::data_dir;
use store_server::peers::Peers;

/// Writes a backup of the store that another process serves.
pub fn take(config: &ClusterConfig, file: &Path) -> Result<()> {
    ensure!(
        config.folder.join("secret").exists(),
        "cannot take a backup, because no store has run in {}.\n\
         Give make backup the same DATA as make serve.",
        config.folder.display()
    );
    data_dir::check_cluster_size(&config.folder, config.addresses.len())?;
    let secret = data_dir::load_secret(&config.folder)?;
    backup::take(&Peers::new(config.addresses.clone(), secret), file)?;
    println!(
        "Wrote {}. It has every write that was acknowledged before this command.",
        file.display()
    );
    Ok(())
}

/// Creates the data of this machine's servers from a backup.
pub fn restore(config: &ClusterConfig, file: &Path) -> Result<()> {
    let backup = backup::read(file, config.addresses.len())?;
    let _lock = data_dir::lock(&config.folder)?;
    data_dir::restore(&config.folder, config.local_servers.clone(), &backup)?;
    let name = file.display();
    println!(
        "Restored {name} to {} as a new cluster.",
        config.folder.display()
    );
    if !backup.is_backup {
        println!("Warning: {name} is one server's file, so acknowledged writes may be missing.");
    }
    if config.local_servers.len() < config.addresses.len() {
        println!("Restore the same file on every machine, and give them all one secret.");
    }
    println!("To start it, run make serve with the same settings.");
    Ok(())
}
