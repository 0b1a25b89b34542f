//! Both labs have the same build script.

#[path = "../raft/build.rs"]
mod script;

use script::main;
