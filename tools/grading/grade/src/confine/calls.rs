//! A filter of system calls (seccomp). The kernel refuses what the filter forbids, and the program goes on.
//!
//! Safe Rust reaches the kernel only through libraries, and the rules for hand-ins leave few of these. The filter is what still
//! holds if code gets past both.

use anyhow::{Context, Result};
use libc::{EPERM, c_long};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, apply_filter, sock_filter,
};
use std::collections::BTreeMap;

/// A list of things by their names in libc.
macro_rules! libc {
    ($($name:ident)*) => { &[$(libc::$name),*] };
}

/// What neither a compiler nor a test may call.
const ALWAYS: &[c_long] = libc![
    // Sockets of every kind. The test's harness has the one that it needs already, as standard input.
    SYS_socket SYS_bind SYS_connect SYS_listen SYS_accept SYS_accept4

    // Looking into other processes, or running more of them than meet the eye.
    SYS_ptrace SYS_process_vm_readv SYS_process_vm_writev SYS_process_madvise SYS_pidfd_getfd SYS_kcmp

    // Memory, messages and keys that outlive the process or that the limits do not count.
    SYS_shmget SYS_shmat SYS_shmctl SYS_msgget SYS_msgsnd SYS_msgrcv SYS_msgctl SYS_semget SYS_semop SYS_semtimedop SYS_semctl
    SYS_mq_open SYS_mq_unlink SYS_memfd_create SYS_add_key SYS_request_key SYS_keyctl

    // Parts of the kernel that no program here needs, and that have had more than their share of faults. The operations that are
    // handed to io_uring pass by every filter.
    SYS_bpf SYS_perf_event_open SYS_userfaultfd SYS_io_uring_setup SYS_io_uring_enter SYS_io_uring_register
    SYS_fanotify_init SYS_open_by_handle_at SYS_name_to_handle_at SYS_personality

    // What only the machine's owner does. A grader that runs as root could do some of it.
    SYS_mount SYS_umount2 SYS_pivot_root SYS_chroot SYS_open_tree SYS_move_mount SYS_fsopen SYS_fsconfig SYS_fsmount SYS_fspick
    SYS_mount_setattr SYS_unshare SYS_setns SYS_kexec_load SYS_init_module SYS_finit_module SYS_delete_module SYS_swapon
    SYS_swapoff SYS_reboot SYS_sethostname SYS_setdomainname SYS_settimeofday SYS_clock_settime SYS_acct SYS_quotactl
];

/// What only a compiler may call.
const IN_COMPILERS: &[c_long] = libc![
    // A pair of sockets that know only each other. The standard library starts some programs with one, and cargo is among its users.
    SYS_socketpair

    // Mode, owner, times and other attributes of files, which Landlock does not restrict.
    SYS_fchmod SYS_fchmodat SYS_fchown SYS_fchownat SYS_utimensat SYS_setxattr SYS_lsetxattr SYS_fsetxattr SYS_removexattr
    SYS_fremovexattr
];

/// Older names of the same, which newer architectures do not have.
const OLD_IN_COMPILERS: &[c_long] = {
    #[cfg(target_arch = "x86_64")]
    let calls = libc![SYS_chmod SYS_chown SYS_lchown SYS_utime SYS_utimes SYS_futimesat];
    #[cfg(not(target_arch = "x86_64"))]
    let calls = &[];
    calls
};

/// `fchmodat2`, which libc does not name everywhere; new calls have one number on all architectures.
const FCHMODAT2: c_long = 452;

/// The first call (`setxattrat`) that came after this filter. Those from here on do not exist for the program. Neither do the
/// calls of x86-64's second, 32-bit interface, whose numbers are far larger.
const FIRST_UNKNOWN: u32 = 463;

/// The bits of `clone` that make namespaces: in one of its own, a process is root.
const NAMESPACES: &[i32] = libc![
    CLONE_NEWNS CLONE_NEWCGROUP CLONE_NEWUTS CLONE_NEWIPC CLONE_NEWUSER CLONE_NEWPID CLONE_NEWNET
];

/// Puts this thread, and all that it starts, under the filter: a test, or a compiler.
pub(super) fn restrict(is_test: bool) -> Result<()> {
    for program in [forbidden(is_test)?, unknown()] {
        apply_filter(&program)?;
    }
    Ok(())
}

/// Refuses calls with EPERM.
fn forbidden(is_test: bool) -> Result<BpfProgram> {
    let of_tests = [IN_COMPILERS, OLD_IN_COMPILERS, &[FCHMODAT2]].concat();
    let calls = ALWAYS.iter().chain(of_tests.iter().filter(|_| is_test));
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> =
        calls.map(|call| (*call, Vec::new())).collect();
    rules.insert(
        libc::SYS_clone,
        NAMESPACES
            .iter()
            .map(|bit| has_bit(*bit))
            .collect::<Result<_, _>>()?,
    );
    let here = std::env::consts::ARCH.try_into()?;
    let filter = SeccompFilter::new(
        rules,
        SeccompAction::Allow,
        SeccompAction::Errno(EPERM as u32),
        here,
    )?;
    filter
        .try_into()
        .context("the filter of system calls is no program for this kernel")
}

/// The calls whose first argument has this bit.
fn has_bit(bit: i32) -> Result<SeccompRule, seccompiler::BackendError> {
    let is_set = SeccompCmpOp::MaskedEq(bit as u64);
    SeccompRule::new(vec![SeccompCondition::new(
        0,
        SeccompCmpArgLen::Dword,
        is_set,
        bit as u64,
    )?])
}

/// Says ENOSYS, as an older kernel would, of calls that came after this filter, and of `clone3` and `openat2`: their arguments lie in
/// memory, which a filter cannot read. The C library then does with older calls.
fn unknown() -> BpfProgram {
    let instruction = |code: u32, jt, jf, k| sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    };
    vec![
        // The number of the call is the first word of what a filter is given.
        instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0, 0),
        instruction(
            libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K,
            3,
            0,
            libc::SYS_clone3 as u32,
        ),
        instruction(
            libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K,
            2,
            0,
            libc::SYS_openat2 as u32,
        ),
        instruction(
            libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K,
            1,
            0,
            FIRST_UNKNOWN,
        ),
        instruction(libc::BPF_RET | libc::BPF_K, 0, 0, libc::SECCOMP_RET_ALLOW),
        instruction(
            libc::BPF_RET | libc::BPF_K,
            0,
            0,
            libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32,
        ),
    ]
}
