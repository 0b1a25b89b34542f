//! The sandbox's system call filter. A forbidden call returns an error; it does not kill the
//! process.
//!
//! Safe Rust reaches the kernel only through libraries, and the submission rules forbid most of
//! those. This filter is the last line of defense against code that gets around both restrictions.

use super::{NEEDS_TKILL, ProcessKind, TcpAccess};
use SeccompCmpOp::{Eq, MaskedEq, Ne};
use anyhow::{Context, Result};
use libc::{
    BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, ENOSYS, EOPNOTSUPP, EPERM,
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

/// The system calls that no sandboxed program may make.
const FORBIDDEN_SYSCALLS: &[c_long] = libc_constants![
    // Truncating a file by its path, which Landlock does not restrict before Linux 6.2.
    SYS_truncate

    // Inspecting or controlling other processes.
    SYS_process_vm_readv SYS_process_vm_writev SYS_process_madvise SYS_pidfd_getfd SYS_kcmp

    // Shared memory, message queues and keys, which outlive the process or escape its limits.
    SYS_shmget SYS_shmat SYS_shmctl SYS_msgget SYS_msgsnd SYS_msgrcv SYS_msgctl SYS_semget SYS_semop
    SYS_semtimedop SYS_semctl SYS_mq_open SYS_mq_unlink SYS_memfd_create SYS_add_key SYS_request_key
    SYS_keyctl

    // Kernel features that are not needed here and have a history of vulnerabilities. Operations
    // submitted through io_uring would also bypass this filter.
    SYS_bpf SYS_perf_event_open SYS_userfaultfd SYS_io_uring_setup SYS_io_uring_enter
    SYS_io_uring_register SYS_fanotify_init SYS_open_by_handle_at SYS_name_to_handle_at

    // System administration, some of which would succeed if the grader runs as root.
    SYS_mount SYS_umount2 SYS_pivot_root SYS_chroot SYS_open_tree SYS_move_mount SYS_fsopen
    SYS_fsconfig SYS_fsmount SYS_fspick SYS_mount_setattr SYS_unshare SYS_setns SYS_kexec_load
    SYS_init_module SYS_finit_module SYS_delete_module SYS_swapon SYS_swapoff SYS_reboot
    SYS_sethostname SYS_setdomainname SYS_settimeofday SYS_clock_settime SYS_acct SYS_quotactl
];

/// The system calls of a server. The test harness inherits the only socket that it needs, as stdin.
const LISTEN_SYSCALLS: &[c_long] =
    libc_constants![SYS_socket SYS_bind SYS_listen SYS_accept SYS_accept4];

/// The system calls of a debugger. Landlock keeps it from tracing a process outside the sandbox.
const DEBUGGER_SYSCALLS: &[c_long] = libc_constants![SYS_ptrace SYS_personality];

/// The system calls that send a signal to the process whose ID is their first argument.
const SIGNAL_SYSCALLS: &[c_long] =
    libc_constants![SYS_kill SYS_tgkill SYS_rt_sigqueueinfo SYS_rt_tgsigqueueinfo];

/// The system calls that choose the process to which a file sends signals, each with its request.
/// `libc` does not define the last three, which are `F_SETOWN_EX`, `FIOSETOWN` and `SIOCSPGRP`.
const SET_OWNER_REQUESTS: &[(c_long, i32)] = &[
    (libc::SYS_fcntl, libc::F_SETOWN),
    (libc::SYS_fcntl, 15),
    (libc::SYS_ioctl, 0x8901),
    (libc::SYS_ioctl, 0x8902),
];

// Landlock does not restrict the calls in the next four lists, which change a file's metadata.

/// The system calls that change a file's mode, each with the index of that argument.
const CHMOD_SYSCALLS: &[(c_long, u8)] = &[
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_chmod, 1),
    (libc::SYS_fchmod, 1),
    (libc::SYS_fchmodat, 2),
    (SYS_FCHMODAT2, 2),
];

const CHOWN_SYSCALLS: &[c_long] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_chown,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_lchown,
    libc::SYS_fchown,
    libc::SYS_fchownat,
];

#[cfg(target_arch = "x86_64")]
const SET_TIME_SYSCALLS: &[c_long] =
    libc_constants![SYS_utimensat SYS_utime SYS_utimes SYS_futimesat];
#[cfg(not(target_arch = "x86_64"))]
const SET_TIME_SYSCALLS: &[c_long] = libc_constants![SYS_utimensat];

const SET_ATTRIBUTE_SYSCALLS: &[c_long] = libc_constants![
    SYS_setxattr SYS_lsetxattr SYS_fsetxattr SYS_removexattr SYS_lremovexattr SYS_fremovexattr
];

/// The system calls that open a file, each with the index of its flags.
const OPEN_SYSCALLS: &[(c_long, u8)] = &[
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_open, 1),
    (libc::SYS_openat, 2),
];

/// The system calls that send to an address, each with the index of its flags.
const SEND_SYSCALLS: &[(c_long, u8)] = &[
    (libc::SYS_sendto, 3),
    (libc::SYS_sendmsg, 2),
    (libc::SYS_sendmmsg, 3),
];

/// The bits of a socket's type that are not flags.
const SOCKET_TYPE_MASK: u64 = 0xf;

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

/// A set of system calls, in which a call may be limited to certain arguments.
#[derive(Default)]
struct Calls(BTreeMap<i64, Vec<SeccompRule>>);

impl Calls {
    /// Adds the `syscalls` whatever their arguments are.
    fn add(&mut self, syscalls: &[c_long]) {
        for syscall in syscalls {
            self.0.insert(*syscall, Vec::new());
        }
    }

    /// Adds the calls of `syscall` that meet all `conditions`. Each compares the low 32 bits of the
    /// argument at an index with a value.
    fn add_if(&mut self, syscall: c_long, conditions: &[(u8, SeccompCmpOp, i32)]) -> Result<()> {
        let mut rule = Vec::new();
        for (index, comparison, value) in conditions.iter().cloned() {
            let size = SeccompCmpArgLen::Dword;
            rule.push(SeccompCondition::new(
                index,
                size,
                comparison,
                value as u64,
            )?);
        }
        self.0
            .entry(syscall)
            .or_default()
            .push(SeccompRule::new(rule)?);
        Ok(())
    }

    /// Makes these calls return `errno` without doing anything.
    fn block(self, errno: i32) -> Result<()> {
        let action = SeccompAction::Errno(errno as u32);
        let architecture = std::env::consts::ARCH.try_into()?;
        let filter = SeccompFilter::new(self.0, SeccompAction::Allow, action, architecture)?;
        let program = BpfProgram::try_from(filter).context("cannot compile the seccomp filter")?;
        Ok(apply_filter(&program)?)
    }
}

/// Installs the filters for the calling thread and its future children.
pub(super) fn install_filters(kind: ProcessKind, tcp: TcpAccess) -> Result<()> {
    let mut forbidden = list_always_forbidden_calls()?;
    forbid_sockets(&mut forbidden, tcp)?;
    match kind {
        ProcessKind::Compiler => forbidden.add(DEBUGGER_SYSCALLS),
        ProcessKind::Test => {
            forbidden.add(DEBUGGER_SYSCALLS);
            // The others need a socket pair, because std uses one to spawn some processes.
            forbidden.add(&[libc::SYS_socketpair]);
            for (syscall, _) in CHMOD_SYSCALLS {
                forbidden.add(&[*syscall]);
            }
            forbidden.add(CHOWN_SYSCALLS);
            forbidden.add(SET_TIME_SYSCALLS);
            forbidden.add(SET_ATTRIBUTE_SYSCALLS);
            forbid_signals_to_others(&mut forbidden)?;
        }
        ProcessKind::Workspace => restrict_metadata()?,
    }
    forbidden.block(EPERM)?;
    Ok(apply_filter(&build_enosys_filter())?)
}

fn list_always_forbidden_calls() -> Result<Calls> {
    let mut calls = Calls::default();
    calls.add(FORBIDDEN_SYSCALLS);
    for &flag in CLONE_NAMESPACE_FLAGS {
        calls.add_if(libc::SYS_clone, &[(0, MaskedEq(flag as u64), flag)])?;
    }
    // These requests type into the terminal, where the user's shell would run the text.
    for request in [libc::TIOCSTI, libc::TIOCLINUX] {
        // Their type differs between glibc and musl.
        calls.add_if(libc::SYS_ioctl, &[(1, Eq, request as _)])?;
    }
    // Lowering another process's limit on CPU time would kill it.
    calls.add_if(libc::SYS_prlimit64, &[(0, Ne, 0)])?;
    // Before Linux 6.2, Landlock lets a file be truncated if it is not opened for writing.
    let mask = (libc::O_TRUNC | libc::O_WRONLY | libc::O_RDWR) as u64;
    for &(syscall, index) in OPEN_SYSCALLS {
        for mode in [libc::O_RDONLY, libc::O_WRONLY | libc::O_RDWR] {
            calls.add_if(syscall, &[(index, MaskedEq(mask), libc::O_TRUNC | mode)])?;
        }
    }
    // One of a pair of datagram sockets can send to any other address. Raw means the same here.
    for socket_type in [libc::SOCK_DGRAM, libc::SOCK_RAW] {
        let condition = (1, MaskedEq(SOCKET_TYPE_MASK), socket_type);
        calls.add_if(libc::SYS_socketpair, &[condition])?;
    }
    Ok(calls)
}

/// Adds every way to signal another process than this one to the `forbidden` calls. Landlock does
/// that only from Linux 6.12.
///
/// This suits only a test, which is one process and keeps this ID after `exec`. A filter cannot
/// tell a program's children from other processes.
fn forbid_signals_to_others(forbidden: &mut Calls) -> Result<()> {
    let own_id = rustix::process::getpid().as_raw_nonzero().get();
    for &syscall in SIGNAL_SYSCALLS {
        forbidden.add_if(syscall, &[(0, Ne, own_id)])?;
    }
    for &(syscall, request) in SET_OWNER_REQUESTS {
        forbidden.add_if(syscall, &[(1, Eq, request)])?;
    }
    // A filter cannot see which process a descriptor or a thread belongs to.
    forbidden.add(&[libc::SYS_pidfd_send_signal]);
    if !NEEDS_TKILL {
        forbidden.add(&[libc::SYS_tkill]);
    }
    // A member of another process's group can make the kernel signal that whole group.
    forbidden.add(&[libc::SYS_setpgid]);
    Ok(())
}

/// Adds every use of a socket that `tcp` does not allow to the `forbidden` calls.
fn forbid_sockets(forbidden: &mut Calls, tcp: TcpAccess) -> Result<()> {
    if tcp != TcpAccess::Connect {
        forbidden.add(&[libc::SYS_connect]);
        // With this flag, sending opens a connection.
        let flag = libc::MSG_FASTOPEN;
        for &(syscall, index) in SEND_SYSCALLS {
            forbidden.add_if(syscall, &[(index, MaskedEq(flag as u64), flag)])?;
        }
    }
    if tcp == TcpAccess::None {
        forbidden.add(LISTEN_SYSCALLS);
        return Ok(());
    }
    let other_family = [(0, Ne, libc::AF_INET), (0, Ne, libc::AF_INET6)];
    // std always sets this flag.
    let stream = libc::SOCK_STREAM | libc::SOCK_CLOEXEC;
    let other_type = [(1, Ne, stream), (1, Ne, stream | libc::SOCK_NONBLOCK)];
    let other_protocol = [(2, Ne, 0), (2, Ne, libc::IPPROTO_TCP)];
    for conditions in [other_family, other_type, other_protocol] {
        forbidden.add_if(libc::SYS_socket, &conditions)?;
    }
    Ok(())
}

/// Keeps a program from exposing the user's files, and from hiding a workspace's settings from
/// cargo. A linker can still make its output executable.
fn restrict_metadata() -> Result<()> {
    let mut ignored = Calls::default();
    ignored.add(CHOWN_SYSCALLS);
    for &(syscall, index) in CHMOD_SYSCALLS {
        ignored.add_if(syscall, &[(index, Ne, 0o700)])?;
    }
    // These calls appear to succeed, because `fs::copy`, and root's `tar`, would otherwise fail.
    ignored.block(0)?;
    // An attribute can hold a mode. After this error, `cp` and `install` do without attributes.
    let mut attributes = Calls::default();
    attributes.add(SET_ATTRIBUTE_SYSCALLS);
    attributes.block(EOPNOTSUPP)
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
