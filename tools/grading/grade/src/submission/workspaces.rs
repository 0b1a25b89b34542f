//! Chooses among several copies of the lab in one submission, such as `lab2/` and `lab3/`.

use super::entries::Entry;
use super::file_names::case_insensitive_key;
use super::rejection::{Rejection, RejectionKind};
use crate::starter::detect_handed_out_code;
use handin::{Solution, handout};
use lab::{Lab, LabPart, StudentFile};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The settings that decide which workspace of a submission is graded.
#[derive(Clone, Debug, Default)]
pub struct WorkspaceRule {
    /// The folder that the instructor named.
    pub folder: Option<String>,
    /// The graded part. The default is the whole lab.
    pub(crate) part: Option<LabPart>,
    /// The workspace that has the starter code. The default is the one that contains this program.
    pub(crate) lab_workspace: Option<PathBuf>,
}

/// One copy of the lab in a submission.
pub(super) struct Workspace {
    pub root: PathBuf,
    /// `None` if the copy is incomplete or unreadable.
    pub solution: Option<Solution>,
    /// Whether it has a Raft (for Lab 2) or a service (for Lab 3) that was not handed out.
    pub has_own_work: bool,
}

impl Workspace {
    /// Returns the folder's name for messages and for `--solution-folder`.
    pub fn name(&self) -> String {
        describe_root(&self.root)
    }

    fn depth(&self) -> usize {
        self.root.iter().count()
    }

    /// Returns whether this seems to be a backup of `other`, as `lab3/old` and `old/lab3` do of
    /// `lab3`.
    fn is_backup_of(&self, other: &Workspace) -> bool {
        self.root != other.root
            && (self.root.starts_with(&other.root) || self.root.ends_with(&other.root))
    }
}

/// Returns the name of the workspace at `root`.
pub(super) fn describe_root(root: &Path) -> String {
    if root.as_os_str().is_empty() {
        ".".to_string()
    } else {
        root.display().to_string()
    }
}

/// Returns the top folder of each copy of the lab among `entries`, except for build output. If any
/// file has its usual path, such as `raft/src/raft.rs`, only such files count.
pub(super) fn find_roots(entries: &[&Entry], lab: Lab) -> BTreeSet<PathBuf> {
    let mut usual = BTreeSet::new();
    let mut flattened = BTreeSet::new();
    for entry in entries {
        let Some(file) = lab.files().iter().find(|file| entry.is_named_like(file)) else {
            continue;
        };
        if entry.path.iter().any(|part| part == "target") {
            continue;
        }
        if entry.path.ends_with(file.path) {
            usual.insert(root_of(entry, file));
        } else {
            flattened.insert(root_of(entry, file));
        }
    }
    if usual.is_empty() { flattened } else { usual }
}

/// Returns the folder of `entry`, without those folders of the usual path of `file` that it has.
pub(super) fn root_of(entry: &Entry, file: &StudentFile) -> PathBuf {
    let mut root = entry.path.clone();
    root.pop();
    for folder in Path::new(file.path).iter().rev().skip(1) {
        if root.ends_with(folder) {
            root.pop();
        }
    }
    root
}

impl WorkspaceRule {
    fn graded_part(&self, lab: Lab) -> LabPart {
        match (self.part, lab) {
            (Some(part), _) if part.lab() == lab => part,
            (_, Lab::Two) => LabPart::Lab2,
            (_, Lab::Three) => LabPart::Lab3,
        }
    }

    /// Returns whether the graded lab's own files are still as the course handed them out.
    pub(super) fn is_handed_out(&self, solution: &Solution) -> bool {
        let lab = solution.lab;
        let find_default = || lab::workspace_root().unwrap_or_default();
        let workspace = self.lab_workspace.clone().unwrap_or_else(find_default);
        if detect_handed_out_code(solution, self.graded_part(lab), &workspace).is_some() {
            return true;
        }
        // A handout has the starter code only in its archive.
        let unchanged = handout::starter_files(&workspace, solution).unwrap_or_default();
        let mut files = lab.files().iter();
        files.all(|file| !file.path.starts_with(lab.package()) || unchanged.contains(&file))
    }

    /// Returns whether the instructor named a folder, and the workspace at `root` is not in it.
    pub fn is_outside_named_folder(&self, root: &Path) -> bool {
        self.folder.as_ref().is_some_and(|folder| {
            let folder = case_insensitive_key(Path::new(folder));
            let root = case_insensitive_key(root);
            !format!("/{root}/").contains(&format!("/{folder}/"))
        })
    }

    /// Chooses the workspace to grade. `outermost` is the solution that consists of the least
    /// deeply nested version of each file, if there is only one such version.
    pub(super) fn choose<'a>(
        &self,
        workspaces: &'a [Workspace],
        outermost: Option<&Solution>,
        lab: Lab,
    ) -> Result<&'a Workspace, Rejection> {
        let mut candidates = Vec::from_iter(workspaces);
        prefer(&mut candidates, |one| Some(one.name()) == self.folder);
        prefer(&mut candidates, |one| {
            !self.is_outside_named_folder(&one.root)
        });
        prefer(&mut candidates, |one| one.has_own_work);
        if let Some(outermost) = outermost {
            prefer_outermost(&mut candidates, outermost);
        }
        prefer_named(&mut candidates, self.graded_part(lab));
        let others = candidates.clone();
        candidates.retain(|one| !others.iter().any(|other| one.is_backup_of(other)));

        let first = candidates[0];
        let is_rival = |one: &&&Workspace| one.has_own_work && one.solution != first.solution;
        let Some(rival) = candidates.iter().find(is_rival) else {
            return Ok(first);
        };
        Err(Rejection {
            message: format!(
                "The submission has two different versions of the solution, in {:?} and {:?}.",
                first.name(),
                rival.name()
            ),
            kind: RejectionKind::SeveralWorkspaces(
                candidates.iter().map(|one| one.name()).collect(),
            ),
        })
    }
}

/// Keeps only the preferred `candidates`, unless there are none.
fn prefer(candidates: &mut Vec<&Workspace>, is_preferred: impl Fn(&Workspace) -> bool) {
    if candidates.iter().any(|one| is_preferred(one)) {
        candidates.retain(|one| is_preferred(one));
    }
}

/// Prefers the complete workspaces at the depth of the one with the `outermost` solution. Those can
/// differ only in their modules.
fn prefer_outermost(candidates: &mut Vec<&Workspace>, outermost: &Solution) {
    let same = candidates
        .iter()
        .filter(|one| one.solution.as_ref() == Some(outermost));
    let depth = same.map(|one| one.depth()).min();
    prefer(candidates, |one| {
        Some(one.depth()) == depth && one.solution.is_some()
    });
}

/// Prefers a folder that is named after `part`, and then one that is named after its lab.
fn prefer_named(candidates: &mut Vec<&Workspace>, part: LabPart) {
    // A folder that encloses every candidate says nothing about any of them.
    let is_shared = |folder: &&Path| candidates.iter().all(|one| one.root.starts_with(folder));
    let shared = candidates[0].root.ancestors().find(is_shared);
    let shared_depth = shared.map_or(0, |folder| folder.iter().count());
    let names = |one: &Workspace| -> Vec<String> {
        let folders = one.root.iter().skip(shared_depth);
        folders
            .map(|name| simplify_name(&name.to_string_lossy()))
            .collect()
    };
    let lab = part.lab();
    for suffix in [part.as_str(), lab.number()] {
        let name = simplify_name(&format!("lab{suffix}"));
        prefer(candidates, |one| names(one).contains(&name));
    }
    // A longer name may be `lab3-kv` or `lab3-old`, so it wins only against the other lab's name.
    let mentions = |one: &Workspace, lab: Lab| {
        let word = format!("lab{}", lab.number());
        names(one).iter().any(|name| name.contains(&word))
    };
    if candidates.iter().any(|one| mentions(one, lab)) {
        candidates.retain(|one| mentions(one, lab) || !mentions(one, lab.other()));
    }
}

/// Turns a name such as `Lab 3` or `lab-03` into `lab3`.
fn simplify_name(name: &str) -> String {
    let name = name.replace(|c: char| !c.is_alphanumeric(), "");
    name.to_lowercase().replace("lab0", "lab")
}
