//! Runs the real runner on small repositories, to show that each directive can pass and can fail.
//!
//! Scripts stand in for cargo and make, so that nothing is compiled.

mod patches;
mod repository;
mod scripts;
mod selection;
