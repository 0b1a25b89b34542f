//! Reads the git history of a student's repository.
//!
//! The repository's configuration is untrusted, and could make git start other programs. Git
//! therefore runs in an empty temporary repository, which uses only the student's objects and refs.

use anyhow::{Context, Result, bail, ensure};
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

/// The settings under `extensions` that say how a repository stores its objects and its refs.
const FORMAT_EXTENSIONS: [&str; 2] = ["objectformat", "refstorage"];

/// The paths in a student's `.git` that hold its refs, in either of git's formats, and the commits
/// at which a shallow history ends.
const LINKED_PATHS: [&str; 6] = [
    "refs/heads",
    "refs/remotes",
    "refs/tags",
    "packed-refs",
    "reftable",
    "shallow",
];

/// The file mode with which a tree lists a submodule.
const SUBMODULE_MODE: &str = "160000";

/// A commit that changes a file which may be graded.
#[derive(Clone, Debug)]
pub struct Commit {
    pub repository: Repository,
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
    /// oldest first.
    pub fn list(clone: &Path) -> Result<Vec<Commit>> {
        let repository = Repository::open(clone)?;
        let format = "--format=%H%x09%ct%x09%at%x09%P%x09%an <%ae>";
        let included = SOLUTION_FILE_PATTERNS.map(|pattern| format!(":(icase){pattern}"));
        let read_log = |options: &[&str]| -> Result<String> {
            let mut args = vec!["log", "--topo-order", "--reverse", "--parents", format];
            args.extend(options);
            // By default, git hides a branch whose changes a merge discarded.
            args.extend(["--full-history", "--simplify-merges", "HEAD", "--"]);
            args.extend(included.iter().map(String::as_str));
            Ok(String::from_utf8_lossy(&repository.run_on_graded_files(&args)?).into_owned())
        };
        let current_log = read_log(&[])?;
        let full_log = read_log(&["--branches", "--remotes=origin", "--tags"]);
        let shallow = fs::read_to_string(repository.git_dir.join("shallow")).unwrap_or_default();
        let mut commits: Vec<Commit> = Vec::new();
        for line in full_log.as_ref().unwrap_or(&current_log).lines() {
            let fields: Vec<&str> = line.splitn(5, '\t').collect();
            let [hash, seconds, author_seconds, parents, author] = fields[..] else {
                bail!("a commit is malformed");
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
            let parse_time = |seconds: &str| {
                let time = seconds.parse().ok().map(Timestamp::from_second);
                let time = time.and_then(Result::ok);
                time.with_context(|| format!("commit {hash} has an invalid time"))
            };
            commits.push(Commit {
                repository: repository.clone(),
                hash: hash.to_string(),
                time: parse_time(seconds)?,
                author_time: parse_time(author_seconds)?,
                author: author.to_string(),
                ancestor_flags,
                is_shallow_boundary: shallow.contains(hash),
                is_checked_out: false,
                is_on_other_branch: !current_log.contains(hash),
                parent_authors,
            });
        }
        Ok(commits)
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
        let git_dir = self.repository.git_dir.display();
        let archive = self.repository.run_on_graded_files(&args);
        archive.with_context(|| format!("cannot read {} in {git_dir}", self.hash))
    }
}

/// A student's repository.
#[derive(Clone, Debug)]
pub struct Repository {
    git_dir: PathBuf,
    /// The configuration of the temporary repository, which has only the [`FORMAT_EXTENSIONS`].
    config: String,
}

impl Repository {
    pub fn open(clone: &Path) -> Result<Repository> {
        let git_dir = clone.join(".git").canonicalize()?;
        let mut config = "[core]\nrepositoryformatversion = 1\n[extensions]\n".to_string();
        for name in FORMAT_EXTENSIONS {
            // With `--file`, git reads the student's configuration as data, and obeys none of it.
            let mut git = git_command(Path::new("/dev/null"));
            git.args(["config", "--default=", "--file"]);
            git.arg(git_dir.join("config"));
            git.args(["--get", &format!("extensions.{name}")]);
            let value = String::from_utf8(read_output(git)?)?;
            let value = value.trim();
            ensure!(
                value.chars().all(|c| c.is_ascii_alphanumeric()),
                "its setting extensions.{name} is invalid"
            );
            if !value.is_empty() {
                config += &format!("{name} = {value}\n");
            }
        }
        Ok(Repository { git_dir, config })
    }

    /// Lists the folders of the submodules in a `revision`. That includes a repository that was
    /// committed inside this one by mistake, which `.gitmodules` does not name.
    pub fn list_submodules(&self, revision: &str) -> Result<Vec<PathBuf>> {
        let tree = self.run(&["ls-tree", "-r", "-z", revision])?;
        let mut folders = Vec::new();
        for entry in String::from_utf8_lossy(&tree).split('\0') {
            if let Some((details, path)) = entry.split_once('\t')
                && details.starts_with(SUBMODULE_MODE)
            {
                folders.push(PathBuf::from(path));
            }
        }
        Ok(folders)
    }

    /// Like [`Repository::run`], but appends the paths to exclude, so `args` must include `--`.
    fn run_on_graded_files(&self, args: &[&str]) -> Result<Vec<u8>> {
        let excluded = UNGRADED_DIRS.map(|path| format!(":(exclude){path}"));
        let mut args = args.to_vec();
        args.extend(excluded.iter().map(String::as_str));
        self.run(&args)
    }

    /// Runs git with `args`, and returns its output.
    fn run(&self, args: &[&str]) -> Result<Vec<u8>> {
        let temporary = tempfile::tempdir()?;
        let own_dir = temporary.path();
        fs::create_dir(own_dir.join("refs"))?;
        for name in LINKED_PATHS {
            symlink(self.git_dir.join(name), own_dir.join(name))?;
        }
        // Git does not follow a link in place of this file.
        fs::copy(self.git_dir.join("HEAD"), own_dir.join("HEAD")).context("it has no HEAD")?;
        fs::write(own_dir.join("config"), &self.config)?;
        write_atomically(&own_dir.join("info/attributes"), VERBATIM_EXPORT_ATTRIBUTES)?;
        let mut git = git_command(own_dir);
        git.args(["--bare", "--no-replace-objects"])
            .args(args)
            .env("GIT_OBJECT_DIRECTORY", self.git_dir.join("objects"))
            .current_dir(own_dir);
        read_output(git)
    }
}

/// Returns a git command for the repository `git_dir`, which ignores this machine's configuration.
fn git_command(git_dir: &Path) -> Command {
    let mut git = Command::new("git");
    git.env("GIT_DIR", git_dir)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1");
    git
}

fn read_output(mut git: Command) -> Result<Vec<u8>> {
    let output = git.output().context("cannot run git")?;
    let message = String::from_utf8_lossy(&output.stderr);
    let words = Vec::from_iter(message.split_whitespace());
    ensure!(output.status.success(), "git failed: {}", words.join(" "));
    Ok(output.stdout)
}
