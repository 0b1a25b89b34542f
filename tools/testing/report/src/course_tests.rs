//! The tests that would give away a solution. In the handout, this file is empty.

#[path = "../../../../course/maintainers/checks/model-tests/mod.rs"]
mod model_tests;
