//! Selects the tests to compare.

use anyhow::{Result, anyhow, bail, ensure};
use lab::LabPart;
use std::path::{Path, PathBuf};

/// A Go test and its Rust counterparts. `TestOnePartition3A` has three.
pub struct TestPair {
    pub go_name: String,
    pub rust_names: Vec<&'static str>,
}

/// The tests of one package.
pub struct Suite {
    pub package: &'static str,
    pub tests: Vec<TestPair>,
    /// A Go file that adds the tests to the package, if they are a benchmark and not part of the
    /// lab. Their Rust side is then in the package `bench`.
    pub workload: Option<PathBuf>,
}

impl Suite {
    /// Selects the tests of `part` whose Go name contains `only`.
    pub fn select(root: &Path, part: &str, only: &str) -> Result<Suite> {
        let mut suite = match Suite::from_benchmark(root, &part.to_lowercase()) {
            Some(suite) => suite,
            None => match part.parse().map_err(|e| anyhow!("PART={part}: {e}"))? {
                LabPart::Lab2D => bail!("PART={part}: the Go lab has no part 2D"),
                part => Suite::from_part(part),
            },
        };
        let names: Vec<&str> = suite.tests.iter().map(|test| &*test.go_name).collect();
        ensure!(
            names.iter().any(|name| name.contains(only)),
            "no test name in part {part} contains {only:?}. The tests are:\n  {}",
            names.join("\n  ")
        );
        suite.tests.retain(|test| test.go_name.contains(only));
        Ok(suite)
    }

    fn from_part(part: LabPart) -> Suite {
        let mut tests: Vec<TestPair> = Vec::new();
        for test in part.tests() {
            let go_name = lab::go_test_name(test.function);
            match tests.last_mut() {
                Some(last) if last.go_name == go_name => last.rust_names.push(test.function),
                _ => tests.push(TestPair {
                    go_name,
                    rust_names: vec![test.function],
                }),
            }
        }
        Suite {
            package: part.lab().package(),
            tests,
            workload: None,
        }
    }

    /// Returns the maintainers' benchmark with this name. The handout has none.
    fn from_benchmark(root: &Path, name: &str) -> Option<Suite> {
        let pair = |go_name: &str, rust_name| TestPair {
            go_name: go_name.to_string(),
            rust_names: vec![rust_name],
        };
        let (package, tests) = match name {
            "rpc" => (
                "labrpc",
                vec![
                    pair("TestCompareSequential", "rpc-sequential"),
                    pair("TestCompareTwentyCallers", "rpc-twenty-callers"),
                ],
            ),
            "ops" => ("kvraft", vec![pair("TestCompareOperations", "operations")]),
            _ => return None,
        };
        let file = root.join(format!("course/maintainers/benchmarks/{name}.go"));
        file.is_file().then_some(Suite {
            package,
            tests,
            workload: Some(file),
        })
    }
}
