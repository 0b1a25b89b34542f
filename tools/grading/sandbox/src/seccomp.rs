//! The sandbox's system call filter. A forbidden call returns an error; it does not kill the
//! process.
//!
//! Safe Rust reaches the kernel only through libraries, and the submission rules forbid most of
//! those. This filter is the last line of defense against code that gets around both restrictions.

use super::ProcessKind;
use anyhow::{Context, Result};
use libc::{
    BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, ENOSYS, EPERM,
    SECCOMP_RET_ALLOW, SECCOMP_RET_ERRNO, c_long,
};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, apply_filter, sock_filter,
};
use std::collections::BTreeMap;

/// Expands to a slice of the named constants from `libc`.
macro_rules! libc_constants {
    ($($name:ident)*) => { &[$(libc::$name),*] };
}

/// The system calls that neither a compiler nor a test may make.
const FORBIDDEN_SYSCALLS: &[c_long] = libc_constants![
    // Sockets of every kind. The test harness inherits the only socket that it needs, as stdin.
    SYS_socket SYS_bind SYS_connect SYS_listen SYS_accept SYS_accept4

    // Inspecting or controlling other processes.
    SYS_ptrace SYS_process_vm_readv SYS_process_vm_writev SYS_process_madvise SYS_pidfd_getfd
    SYS_kcmp

    // Shared memory, message queues and keys, which outlive the process or escape its limits.
    SYS_shmget SYS_shmat SYS_shmctl SYS_msgget SYS_msgsnd SYS_msgrcv SYS_msgctl SYS_semget SYS_semop
    SYS_semtimedop SYS_semctl SYS_mq_open SYS_mq_unlink SYS_memfd_create SYS_add_key SYS_request_key
    SYS_keyctl

    // Kernel features that are not needed here and have a history of vulnerabilities. Operations
    // submitted through io_uring would also bypass this filter.
    SYS_bpf SYS_perf_event_open SYS_userfaultfd SYS_io_uring_setup SYS_io_uring_enter
    SYS_io_uring_register SYS_fanotify_init SYS_open_by_handle_at SYS_name_to_handle_at
    SYS_personality

    // System administration, some of which would succeed if the grader runs as root.
    SYS_mount SYS_umount2 SYS_pivot_root SYS_chroot SYS_open_tree SYS_move_mount SYS_fsopen
    SYS_fsconfig SYS_fsmount SYS_fspick SYS_mount_setattr SYS_unshare SYS_setns SYS_kexec_load
    SYS_init_module SYS_finit_module SYS_delete_module SYS_swapon SYS_swapoff SYS_reboot
    SYS_sethostname SYS_setdomainname SYS_settimeofday SYS_clock_settime SYS_acct SYS_quotactl
];

/// The system calls that a compiler may make but a test may not.
const COMPILER_ONLY_SYSCALLS: &[c_long] = libc_constants![
    // The standard library uses a socket pair to spawn some processes, and cargo relies on that.
    SYS_socketpair

    // Changing a file's mode, owner, times or attributes, which Landlock does not restrict.
    SYS_fchmod SYS_fchmodat SYS_fchown SYS_fchownat SYS_utimensat SYS_setxattr SYS_lsetxattr
    SYS_fsetxattr SYS_removexattr SYS_fremovexattr
];

/// Older system calls that change a file's mode, owner or times, and exist only on x86-64. Like
/// [`COMPILER_ONLY_SYSCALLS`], they are allowed for a compiler but not for a test.
#[cfg(target_arch = "x86_64")]
const LEGACY_COMPILER_ONLY_SYSCALLS: &[c_long] =
    libc_constants![SYS_chmod SYS_chown SYS_lchown SYS_utime SYS_utimes SYS_futimesat];
#[cfg(not(target_arch = "x86_64"))]
const LEGACY_COMPILER_ONLY_SYSCALLS: &[c_long] = &[];

/// The system call number of `fchmodat2`, which `libc` does not define for every architecture.
/// Recent system calls have the same number on all architectures.
const SYS_FCHMODAT2: c_long = 452;

/// The number of the first system call (`setxattrat`) that is newer than this filter.
///
/// Every call from this number up fails with `ENOSYS`. That includes the whole x32 ABI on x86-64,
/// whose numbers are much larger.
const FIRST_UNKNOWN_SYSCALL: u32 = 463;

/// The `clone` flags that create a namespace, inside which a process could become root.
const CLONE_NAMESPACE_FLAGS: &[i32] = libc_constants![
    CLONE_NEWNS CLONE_NEWCGROUP CLONE_NEWUTS CLONE_NEWIPC CLONE_NEWUSER CLONE_NEWPID CLONE_NEWNET
];

/// Installs the filters for the calling thread and its future children.
pub(super) fn install_filters(kind: ProcessKind) -> Result<()> {
    for filter in [build_eperm_filter(kind)?, build_enosys_filter()] {
        apply_filter(&filter)?;
    }
    Ok(())
}

/// Builds the filter that makes the forbidden system calls fail with `EPERM`.
fn build_eperm_filter(kind: ProcessKind) -> Result<BpfProgram> {
    let mut forbidden = FORBIDDEN_SYSCALLS.to_vec();
    if kind == ProcessKind::Test {
        forbidden.extend(COMPILER_ONLY_SYSCALLS);
        forbidden.extend(LEGACY_COMPILER_ONLY_SYSCALLS);
        forbidden.push(SYS_FCHMODAT2);
    }
    // An empty list of rules matches a call whatever its arguments are.
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> = forbidden
        .into_iter()
        .map(|syscall| (syscall, Vec::new()))
        .collect();
    let mut clone_rules = Vec::new();
    for flag in CLONE_NAMESPACE_FLAGS {
        clone_rules.push(rule_matching_flag_in_first_arg(*flag)?);
    }
    rules.insert(libc::SYS_clone, clone_rules);

    let default_action = SeccompAction::Allow;
    let match_action = SeccompAction::Errno(EPERM as u32);
    let architecture = std::env::consts::ARCH.try_into()?;
    SeccompFilter::new(rules, default_action, match_action, architecture)?
        .try_into()
        .context("cannot compile the seccomp filter")
}

/// Returns a rule that matches a system call if `flag` is set in its first argument.
fn rule_matching_flag_in_first_arg(flag: i32) -> Result<SeccompRule, seccompiler::BackendError> {
    let flag = flag as u64;
    let comparison = SeccompCmpOp::MaskedEq(flag);
    let condition = SeccompCondition::new(0, SeccompCmpArgLen::Dword, comparison, flag)?;
    SeccompRule::new(vec![condition])
}

/// Builds the filter that makes unknown system calls fail with `ENOSYS`, as on an older kernel.
///
/// `clone3` and `openat2` fail with `ENOSYS` too, because their arguments are behind a pointer,
/// where a filter cannot inspect them. The C library then falls back to older calls.
fn build_enosys_filter() -> BpfProgram {
    let statement = |code: u32, operand: u32| sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k: operand,
    };
    let skip_if = |comparison: u32, operand: u32, skipped_instructions: u8| sock_filter {
        jt: skipped_instructions,
        ..statement(BPF_JMP | comparison | BPF_K, operand)
    };
    vec![
        // Load the system call number, which is the first word of the filter's input.
        statement(BPF_LD | BPF_W | BPF_ABS, 0),
        // Each of these jumps goes to the last instruction.
        skip_if(BPF_JEQ, libc::SYS_clone3 as u32, 3),
        skip_if(BPF_JEQ, libc::SYS_openat2 as u32, 2),
        skip_if(BPF_JGE, FIRST_UNKNOWN_SYSCALL, 1),
        statement(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        statement(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS as u32),
    ]
}
