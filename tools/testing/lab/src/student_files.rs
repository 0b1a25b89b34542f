//! The source files that students write and submit.

/// A source file that students write and submit.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct StudentFile {
    /// The file's name in a submission, such as `raft.rs`.
    pub name: &'static str,
    /// The file's path in the workspace, such as `raft/src/raft.rs`.
    pub path: &'static str,
}

/// The four files that students write. Lab 2 needs only the first.
///
/// Scripts read the same list from `tools/grading/handin/files`, and a test keeps the two equal.
/// Do not use `include_str!` on that file here: cargo would then rebuild this crate, and every
/// crate that depends on it, in each of the grader's work directories.
pub static STUDENT_FILES: &[StudentFile; 4] = &[
    StudentFile {
        name: "raft.rs",
        path: "raft/src/raft.rs",
    },
    StudentFile {
        name: "server.rs",
        path: "kvraft/src/server.rs",
    },
    StudentFile {
        name: "client.rs",
        path: "kvraft/src/client.rs",
    },
    StudentFile {
        name: "common.rs",
        path: "kvraft/src/common.rs",
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn student_files_match_the_list_that_scripts_read() {
        for file in STUDENT_FILES {
            let suffix = format!("/src/{}", file.name);
            assert!(file.path.ends_with(&suffix), "{file:?}");
        }
        let listed = include_str!("../../../grading/handin/files").lines();
        assert!(listed.eq(STUDENT_FILES.iter().map(|file| file.path)));
    }
}
