//! This package contains only tests. They cover the reference solution, the persister and the
//! helpers in kvraft/tests.
#![forbid(unsafe_code)]
