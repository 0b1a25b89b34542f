//! The placeholder for the target `config` in Cargo.toml.

fn main() {}
