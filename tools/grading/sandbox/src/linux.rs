//! Applies a [`SandboxPolicy`] on Linux, using resource limits, Landlock, capabilities and seccomp.

use super::{
    MAX_WRITTEN_FILE_BYTES, NEEDS_TKILL, ProcessKind, READABLE_SYSTEM_PATHS, SandboxPolicy,
    TcpAccess,
};
use anyhow::{Context, Result};
use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetStatus,
    Scope, path_beneath_rules,
};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, getuid, setrlimit, umask};
use rustix::thread::{
    CapabilitySet, CapabilitySets, remove_capability_from_bounding_set, set_capabilities,
};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The Landlock version to request. An older kernel enforces the features that it has.
const LANDLOCK_ABI: ABI = ABI::V6;

/// Restricts the calling process according to `policy`. This does not switch to the policy's user,
/// which is left to the caller.
pub(super) fn apply_policy(policy: &SandboxPolicy) -> Result<()> {
    // Make the OOM killer choose this process first. Some containers lack this file.
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    if let Some(bytes) = policy.max_data_bytes {
        lower_rlimit(Resource::Data, bytes)?;
    }
    lower_rlimit(Resource::Nproc, policy.max_processes)?;
    lower_rlimit(Resource::Core, 0)?;
    lower_rlimit(Resource::Fsize, MAX_WRITTEN_FILE_BYTES)?;
    if policy.kind == ProcessKind::Test {
        // A test that a signal ends gets no score, but an endless log file is the test's own fault.
        sim::os::ignore_file_size_signal();
    }
    if policy.kind == ProcessKind::Workspace {
        // A linker then asks for the one mode that the seccomp filter lets it set.
        umask(Mode::RWXG | Mode::RWXO);
    }
    sim::os::close_inherited_fds().context("cannot list the open file descriptors")?;
    apply_landlock(&policy.readable, &policy.writable, policy.tcp)
        .context("cannot apply Landlock")?;
    // Switching to another user drops all capabilities anyway.
    if getuid().is_root() && policy.user.is_none() {
        drop_capabilities().context("cannot drop root's capabilities")?;
    }
    // Grading continues if the kernel lacks seccomp. `missing_protections` warns about it.
    let _ = apply_seccomp(policy.kind, policy.tcp);
    Ok(())
}

/// Installs the seccomp filter for the calling thread and its future children.
fn apply_seccomp(kind: ProcessKind, tcp: TcpAccess) -> Result<()> {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    return super::seccomp::install_filters(kind, tcp);
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    anyhow::bail!("this architecture has no seccomp filter for a {kind:?} with {tcp:?}");
}

/// Drops all capabilities, in a way that `exec` cannot restore.
fn drop_capabilities() -> rustix::io::Result<()> {
    for capability in CapabilitySet::all().iter() {
        // This fails if the kernel does not know the capability or the process lacks it.
        let _ = remove_capability_from_bounding_set(capability);
    }
    let no_capabilities = CapabilitySets {
        effective: CapabilitySet::empty(),
        permitted: CapabilitySet::empty(),
        inheritable: CapabilitySet::empty(),
    };
    set_capabilities(None, no_capabilities)
}

/// Restricts the calling thread and its future children to the system paths and the given paths.
/// Paths that do not exist are skipped.
fn apply_landlock(
    readable: &[PathBuf],
    writable: &[PathBuf],
    tcp: TcpAccess,
) -> Result<RulesetStatus> {
    let full_access = AccessFs::from_all(LANDLOCK_ABI);
    let read_access = AccessFs::from_read(LANDLOCK_ABI);
    let file_access = AccessFs::from_file(LANDLOCK_ABI);
    let ruleset = Ruleset::default().handle_access(full_access)?;
    let ruleset = match tcp {
        TcpAccess::None => ruleset.handle_access(AccessNet::from_all(LANDLOCK_ABI))?,
        TcpAccess::Listen => ruleset.handle_access(AccessNet::ConnectTcp)?,
        TcpAccess::Connect => ruleset,
    };
    let status = ruleset
        .scope(Scope::from_all(LANDLOCK_ABI))?
        .create()?
        .add_rules(path_beneath_rules(READABLE_SYSTEM_PATHS, read_access))?
        .add_rules(path_beneath_rules(readable, read_access))?
        .add_rules(path_beneath_rules(writable, full_access))?
        .add_rules(path_beneath_rules(["/dev/null"], file_access))?
        .restrict_self()?;
    Ok(status.ruleset)
}

/// Lowers the soft and hard limits for `resource` to `value`. A limit that is already lower is left
/// unchanged.
fn lower_rlimit(resource: Resource, value: u64) -> Result<()> {
    let old = getrlimit(resource);
    let lower = |limit: Option<u64>| Some(limit.map_or(value, |limit| limit.min(value)));
    let new = Rlimit {
        current: lower(old.current),
        maximum: lower(old.maximum),
    };
    Ok(setrlimit(resource, new)?)
}

/// Returns whether Landlock keeps a thread that may read `dir` from opening `path`.
pub(super) fn is_denied_despite_rule(dir: &Path, path: &Path) -> bool {
    let probe = || {
        File::open(path).is_ok()
            && apply_landlock(&[dir.to_path_buf()], &[], TcpAccess::None).is_ok()
            && File::open(path).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
    };
    probe_on_new_thread(probe).unwrap_or(false)
}

/// Runs `probe` on a throwaway thread, because its restrictions cannot be undone.
fn probe_on_new_thread<T: Send>(probe: impl FnOnce() -> T + Send) -> Option<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, probe);
        thread.ok()?.join().ok()
    })
}

/// Returns how much of Landlock this kernel enforces.
pub(super) fn landlock_status() -> RulesetStatus {
    match probe_on_new_thread(|| apply_landlock(&[], &[], TcpAccess::None)) {
        Some(Ok(status)) => status,
        _ => RulesetStatus::NotEnforced,
    }
}

/// Returns whether Landlock lets a thread that may write in `scratch` move a file within it.
pub(super) fn can_rename_between_dirs(scratch: &Path) -> bool {
    let probe = || -> Result<()> {
        apply_landlock(&[], &[scratch.to_path_buf()], TcpAccess::None)?;
        let dir = scratch.join("rename-probe");
        let file = dir.with_extension("file");
        fs::create_dir(&dir)?;
        File::create(&file)?;
        Ok(fs::rename(file, dir.join("file"))?)
    };
    matches!(probe_on_new_thread(probe), Some(Ok(())))
}

/// Returns a warning for each gap that this kernel's Landlock and seccomp leave for this `kind`.
pub(super) fn missing_protections(kind: ProcessKind) -> Vec<&'static str> {
    let probe = || apply_seccomp(kind, TcpAccess::None).is_ok();
    let has_seccomp = probe_on_new_thread(probe) == Some(true);
    let filters_signals = has_seccomp && kind == ProcessKind::Test && !NEEDS_TKILL;
    let mut warnings = Vec::new();
    match landlock_status() {
        RulesetStatus::FullyEnforced => {}
        // The seccomp filter stands in for the rest of what later versions of Landlock add.
        RulesetStatus::PartiallyEnforced if filters_signals => {}
        RulesetStatus::PartiallyEnforced => warnings.push(
            "this kernel is older than Linux 6.12. Student code can signal this user's processes.",
        ),
        RulesetStatus::NotEnforced => warnings.push(
            "this kernel lacks Landlock. Student code will have this user's access to files.",
        ),
    }
    if !has_seccomp {
        warnings.push(
            "this kernel lacks seccomp. Student code can open sockets, change file metadata and \
             type into the terminal.",
        );
    }
    warnings
}
