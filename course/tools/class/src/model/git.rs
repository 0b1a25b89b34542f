//! Reads the git history of a student's repository.
//!
//! The repository's configuration is untrusted, and could make git start other programs. Git
//! therefore runs in an empty temporary repository, which uses only the student's objects and refs.

use anyhow::{Context, Result, ensure};
use grade::lab::Lab;
use grade::{FoundSolution, Rejection, WorkspaceRule};
use handin::write_atomically;
use jiff::Timestamp;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The patterns of the file names that can be part of a solution. Commits that change no such file
/// are ignored.
const SOLUTION_FILE_PATTERNS: [&str; 6] =
    ["*.rs", "*.rs.txt", "*.tar", "*.tar.gz", "*.tgz", "*.zip"];

/// The folders of a workspace that are never graded.
const UNGRADED_DIRS: [&str; 7] = [
    "target",
    "tools",
    "labrpc",
    "labgob",
    "linearizability",
    "raft/tests",
    "kvraft/tests",
];

/// Git attributes that override the student's `.gitattributes`, so that `git archive` exports every
/// file exactly as it was committed.
const VERBATIM_EXPORT_ATTRIBUTES: &str = "* -export-ignore -export-subst -text -ident -filter\n";

const SHA256_HEX_DIGITS: usize = 64;

/// A commit that changes a file which may be graded.
#[derive(Clone, Debug)]
pub struct Commit {
    git_dir: PathBuf,
    pub hash: String,
    /// When it was committed, according to the committer's machine.
    pub time: Timestamp,
    /// When it was first committed. Rebasing or amending a commit changes only `time`.
    pub author_time: Timestamp,
    /// The author's name and email address.
    pub author: String,
    /// Which commits are ancestors of this one. Element `i` describes commit `i` in the result of
    /// [`Commit::list`], and there is one element for each commit that precedes this one.
    ancestor_flags: Vec<bool>,
    /// Whether this commit's parents are missing, because the repository was cloned without its
    /// full history.
    pub is_shallow_boundary: bool,
    /// Whether the files in the working tree contain the same solution as this commit.
    pub is_checked_out: bool,
    /// Whether the commit is missing from the history of the clone's current branch.
    pub is_on_other_branch: bool,
    pub parent_authors: Vec<String>,
}

impl Commit {
    /// Lists the commits on all of a clone's branches that change a file which may be graded,
    /// oldest first. Returns `None` if the folder has no history that git can read.
    pub fn list(clone: &Path) -> Option<Vec<Commit>> {
        let git_dir = clone.join(".git").canonicalize().ok()?;
        let head = resolve_head(&git_dir)?;
        let format = "--format=%H%x09%ct%x09%at%x09%P%x09%an <%ae>";
        let included = SOLUTION_FILE_PATTERNS.map(|pattern| format!(":(icase){pattern}"));
        let read_log = |options: &[&str]| {
            let mut args = vec!["log", "--topo-order", "--reverse", "--parents", format];
            args.extend(options);
            // By default, git hides a branch whose changes a merge discarded.
            args.extend(["--full-history", "--simplify-merges", head.as_str(), "--"]);
            args.extend(included.iter().map(String::as_str));
            let output = run_git(&git_dir, &head, &args).ok()?;
            Some(String::from_utf8_lossy(&output).into_owned())
        };
        let current_log = read_log(&[])?;
        let full_log = read_log(&["--branches", "--remotes=origin", "--tags"]);
        let shallow = fs::read_to_string(git_dir.join("shallow")).unwrap_or_default();
        let mut commits: Vec<Commit> = Vec::new();
        for line in full_log.as_ref().unwrap_or(&current_log).lines() {
            let fields: Vec<&str> = line.splitn(5, '\t').collect();
            let [hash, seconds, author_seconds, parents, author] = fields[..] else {
                return None;
            };
            let mut ancestor_flags = vec![false; commits.len()];
            let mut parent_authors = Vec::new();
            for parent in commits.iter().filter(|one| parents.contains(&one.hash)) {
                parent_authors.push(parent.author.clone());
                ancestor_flags[parent.index_in_list()] = true;
                for (own, inherited) in ancestor_flags.iter_mut().zip(&parent.ancestor_flags) {
                    *own |= inherited;
                }
            }
            let time = Timestamp::from_second(seconds.parse().ok()?).ok()?;
            let is_on_other_branch = !current_log.contains(hash);
            commits.push(Commit {
                git_dir: git_dir.clone(),
                hash: hash.to_string(),
                time,
                author_time: Timestamp::from_second(author_seconds.parse().ok()?).ok()?,
                author: author.to_string(),
                ancestor_flags,
                is_shallow_boundary: shallow.contains(hash),
                is_checked_out: false,
                is_on_other_branch,
                parent_authors,
            });
        }
        Some(commits)
    }

    pub fn is_merge(&self) -> bool {
        self.parent_authors.len() > 1
    }

    fn index_in_list(&self) -> usize {
        self.ancestor_flags.len()
    }

    /// Returns whether `other` is an ancestor of this commit. Both must come from the same call to
    /// [`Commit::list`].
    pub fn descends_from(&self, other: &Commit) -> bool {
        self.ancestor_flags.get(other.index_in_list()) == Some(&true)
    }

    /// Returns the commit's files as a tar archive.
    pub fn to_archive(&self) -> Result<Vec<u8>> {
        let args = ["archive", "--format=tar", &self.hash, "--"];
        run_git(&self.git_dir, &self.hash, &args)
            .with_context(|| format!("cannot read {} in {}", self.hash, self.git_dir.display()))
    }

    /// Reads the source code. The inner error says why the grader would reject it.
    pub fn read_submission(
        &self,
        lab: Lab,
        rule: &WorkspaceRule,
    ) -> Result<Result<FoundSolution, Rejection>> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("commit.tar");
        fs::write(&path, self.to_archive()?)?;
        rule.read_submission(&[path], lab)
    }
}

/// Runs git with `args` on the objects in `git_dir`, and returns its output.
///
/// `hash` can be the hash of any commit. Its length shows whether the repository uses SHA-1 or
/// SHA-256. This function appends the paths to exclude, so `args` must include `--`.
fn run_git(git_dir: &Path, hash: &str, args: &[&str]) -> Result<Vec<u8>> {
    let repository = tempfile::tempdir()?;
    let own_dir = repository.path();
    fs::create_dir(own_dir.join("refs"))?;
    for name in ["refs/heads", "refs/remotes", "refs/tags", "packed-refs"] {
        symlink(git_dir.join(name), own_dir.join(name))?;
    }
    fs::write(own_dir.join("HEAD"), "ref: refs/heads/none\n")?;
    write_atomically(&own_dir.join("info/attributes"), VERBATIM_EXPORT_ATTRIBUTES)?;
    if hash.len() == SHA256_HEX_DIGITS {
        let config = "[core]\nrepositoryformatversion = 1\n[extensions]\nobjectformat = sha256\n";
        fs::write(own_dir.join("config"), config)?;
    }
    if let Ok(boundary) = fs::read(git_dir.join("shallow")) {
        fs::write(own_dir.join("shallow"), boundary)?;
    }
    let output = Command::new("git")
        .args(["--bare", "--no-replace-objects"])
        .args(args)
        .args(UNGRADED_DIRS.map(|path| format!(":(exclude){path}")))
        .env("GIT_DIR", own_dir)
        .env("GIT_OBJECT_DIRECTORY", git_dir.join("objects"))
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .current_dir(own_dir)
        .output()
        .context("cannot run git")?;
    let message = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "git failed: {}", message.trim());
    Ok(output.stdout)
}

/// Returns the hash of the commit that `HEAD` points to.
fn resolve_head(git_dir: &Path) -> Option<String> {
    let read = |name: &str| fs::read_to_string(git_dir.join(name)).ok();
    let head = read("HEAD")?;
    let reference = head.trim().trim_start_matches("ref: ");
    let read_packed = || {
        let packed = read("packed-refs")?;
        let hash = packed.lines().find_map(|line| line.strip_suffix(reference));
        hash.map(str::to_string)
    };
    let target = read(reference).or_else(read_packed);
    let hash = target.as_deref().unwrap_or(reference).trim();
    let is_hash = !hash.is_empty() && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| hash.to_string())
}
