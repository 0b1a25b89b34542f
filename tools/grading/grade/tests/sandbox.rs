//! Tests the sandbox by running a shell, a compiler or this test binary inside it.

#![cfg(all(target_os = "linux", not(as_macos)))]

use libc::{EACCES, ENOSYS, EOPNOTSUPP, EPERM, c_long};
use rustix::process::getuid;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use std::fs::{self, File};
use std::io;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, chown, symlink};
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::SystemTime;
use tempfile::TempDir;

/// The environment variable that tells [`probe_sandbox`] which directory to work in.
const PROBE_DIR_ENV_VAR: &str = "SANDBOX_PROBE_DIR";

/// The environment variable with the address of a listener that [`probe_sandbox`] may connect to.
const PROBE_ADDRESS_ENV_VAR: &str = "SANDBOX_PROBE_ADDRESS";

/// The environment variable with the ID of the process that [`probe_signals`] aims at.
const PROBE_TARGET_ENV_VAR: &str = "SANDBOX_PROBE_TARGET";

/// The error number that [`probe_sandbox`] prints for an operation that succeeded.
const SUCCESS_ERRNO: i32 = 0;

/// The name, number and first argument of system calls that must fail with `EPERM` in a test.
///
/// The arguments are invalid, so the calls do nothing even if they are allowed. If the sandbox
/// allowed a call, it would fail with an error other than `EPERM`, at least when run as root.
const FORBIDDEN_SYSCALLS: [(&str, c_long, usize); 6] = [
    ("ptrace", libc::SYS_ptrace, usize::MAX),
    ("keyctl", libc::SYS_keyctl, usize::MAX),
    ("mount", libc::SYS_mount, 0),
    ("io_uring_setup", libc::SYS_io_uring_setup, 0),
    ("shmget", libc::SYS_shmget, usize::MAX),
    (
        "clone with a new namespace",
        libc::SYS_clone,
        (libc::CLONE_NEWUSER | libc::CLONE_SIGHAND) as usize,
    ),
];

/// The name, number and arguments of system calls that must fail with `EPERM` in every sandbox that
/// cannot open connections. Each has an invalid argument, so it does nothing even if allowed.
const ESCAPING_SYSCALLS: [(&str, c_long, [i32; 4]); 12] = {
    use libc::*;
    [
        ("TIOCSTI", SYS_ioctl, [-1, TIOCSTI as _, 0, 0]),
        ("TIOCLINUX", SYS_ioctl, [-1, TIOCLINUX as _, 0, 0]),
        ("prlimit", SYS_prlimit64, [i32::MAX, 0, 0, 0]),
        ("truncate", SYS_truncate, [0; 4]),
        ("O_TRUNC", SYS_openat, [-1, 0, O_TRUNC, 0]),
        ("O_TRUNC, mode 3", SYS_openat, [-1, 0, O_TRUNC | 3, 0]),
        ("datagram pair", SYS_socketpair, [AF_UNIX, SOCK_DGRAM, 0, 0]),
        ("raw pair", SYS_socketpair, [AF_UNIX, SOCK_RAW, 0, 0]),
        ("sendto", SYS_sendto, [-1, 0, 0, MSG_FASTOPEN]),
        ("sendmsg", SYS_sendmsg, [-1, 0, MSG_FASTOPEN, 0]),
        ("sendmmsg", SYS_sendmmsg, [-1, 0, 0, MSG_FASTOPEN]),
        (
            "unknown protocol",
            SYS_socket,
            [AF_INET, SOCK_STREAM | SOCK_CLOEXEC, -1, 0],
        ),
    ]
};

/// The name, number and first argument of system calls that must fail with `ENOSYS` in a test.
const UNIMPLEMENTED_SYSCALLS: [(&str, c_long, usize); 3] = [
    ("clone3", libc::SYS_clone3, 0),
    ("openat2", libc::SYS_openat2, 0),
    ("setxattrat", 463, usize::MAX),
];

fn temp_dir() -> TempDir {
    tempfile::tempdir().expect("cannot create a temporary directory")
}

/// Returns a `grade confine` command, to which the caller adds the program to run.
///
/// `kind` is "test", "compiler" or "workspace", and may be followed by options. A test may only
/// read `dir`, and the others may also write to it.
fn sandboxed_command(kind: &str, readable: &[&Path], dir: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade"));
    command.arg("confine").args(kind.split(' ')).arg("1000000");
    for path in readable {
        command.arg("--read").arg(path);
    }
    let dir_option = if kind == "test" { "--read" } else { "--write" };
    command.arg(dir_option).arg(dir).arg("--");
    command
}

/// Runs `command`, asserts that it succeeds, and returns its stdout.
#[track_caller]
fn run_for_stdout(command: &mut Command) -> String {
    let output = command.output().expect("cannot start the command");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Attempts many operations that the sandbox may block, such as opening sockets and writing files.
/// Prints `<operation>: <error number>` for each.
#[test]
#[ignore = "the other tests run this inside the sandbox"]
fn probe_sandbox() {
    let dir = std::env::var_os(PROBE_DIR_ENV_VAR).expect("the calling test sets this variable");
    let dir = PathBuf::from(dir);
    let file = dir.join("file");
    let uid = getuid().as_raw();
    // Finish the line that libtest has started.
    println!();

    print_errno("udp", UdpSocket::bind("127.0.0.1:0"));
    let address = std::env::var(PROBE_ADDRESS_ENV_VAR).expect("the calling test sets it");
    print_errno("tcp", TcpStream::connect(address));
    print_errno("tcp listen", TcpListener::bind("127.0.0.1:0"));
    print_errno("unix listen", UnixListener::bind(dir.join("socket")));
    print_errno("unix connect", UnixStream::connect(dir.join("socket")));
    print_errno("unix datagram", UnixDatagram::unbound());
    print_errno("socketpair", UnixStream::pair());

    let permissions = fs::Permissions::from_mode(0o600);
    print_errno("chmod", fs::set_permissions(&file, permissions));
    print_errno("chown", chown(&file, Some(uid), None));
    let opened = File::options().write(true).open(&file);
    let set_mtime = |file: File| file.set_modified(SystemTime::UNIX_EPOCH);
    print_errno("set mtime", opened.and_then(set_mtime));

    print_errno("thread", std::thread::Builder::new().spawn(|| ()));
    print_errno("spawn", Command::new("/bin/true").status());
    // Setting a user makes the standard library use fork instead of posix_spawn.
    print_errno("fork", Command::new("/bin/true").uid(uid).status());

    print_errno("write", fs::write(&file, "text"));
    let mut unnamed_file = File::options();
    unnamed_file.write(true).custom_flags(libc::O_TMPFILE);
    print_errno("tmpfile", unnamed_file.open(&dir));
    let created = fs::write(dir.join("a"), "");
    let renamed = created.and_then(|()| fs::rename(dir.join("a"), dir.join("b")));
    print_errno("rename", renamed);
    print_errno("unlink", fs::remove_file(&file));
    print_errno("symlink", symlink("file", dir.join("link")));

    for (name, number, argument) in FORBIDDEN_SYSCALLS.into_iter().chain(UNIMPLEMENTED_SYSCALLS) {
        print_errno(name, raw_syscall(number, [argument, 0, 0, 0]));
    }
    for (name, number, arguments) in ESCAPING_SYSCALLS {
        print_errno(name, raw_syscall(number, arguments.map(|one| one as usize)));
    }
    print_errno("fchown", raw_syscall(libc::SYS_fchown, [usize::MAX; 4]));
    print_errno("setxattr", raw_syscall(libc::SYS_setxattr, [0; 4]));
}

fn print_errno<T>(operation: &str, result: io::Result<T>) {
    let errno = match result {
        Ok(_) => SUCCESS_ERRNO,
        Err(error) => error.raw_os_error().unwrap_or(-1),
    };
    println!("{operation}: {errno}");
}

/// Makes a system call whose arguments after the first four are 0.
fn raw_syscall(number: c_long, [a, b, c, d]: [usize; 4]) -> io::Result<()> {
    // SAFETY: With the arguments in this file, none of the calls accesses this process's memory.
    let result = unsafe { libc::syscall(number, a, b, c, d, 0, 0) };
    if result == -1 {
        Err(io::Error::last_os_error())
    } else {
        Ok(())
    }
}

/// Runs [`probe_sandbox`] in a sandbox of the given `kind`, and returns its output.
fn run_probe_in_sandbox(kind: &str) -> String {
    let dir = temp_dir();
    fs::write(dir.path().join("file"), "").expect("cannot write a file");
    let this_binary = std::env::current_exe().expect("cannot find the test binary");
    let listener = TcpListener::bind("127.0.0.1:0").expect("cannot listen");
    let address = listener.local_addr().expect("it has an address");
    let mut command = sandboxed_command(kind, &[&this_binary], dir.path());
    command
        .arg(&this_binary)
        .args(["--exact", "probe_sandbox", "--ignored"])
        .args(["--nocapture", "--test-threads=1"])
        .env(PROBE_ADDRESS_ENV_VAR, address.to_string())
        .env(PROBE_DIR_ENV_VAR, dir.path());
    run_for_stdout(&mut command)
}

/// Asserts that `probe_output` reports `errno` for each of the `operations`.
#[track_caller]
fn assert_errno(probe_output: &str, errno: i32, operations: &[&str]) {
    for operation in operations {
        let expected = format!("{operation}: {errno}");
        assert!(
            probe_output.lines().any(|line| line == expected),
            "no {expected:?} in:\n{probe_output}"
        );
    }
}

#[test]
fn a_test_cannot_open_sockets_change_files_or_make_forbidden_syscalls() {
    let output = run_probe_in_sandbox("test");
    assert_errno(&output, EPERM, &["udp", "tcp", "socketpair"]);
    assert_errno(&output, EPERM, &["unix listen", "unix connect"]);
    assert_errno(&output, EPERM, &["unix datagram", "chmod", "chown"]);
    assert_errno(&output, EPERM, &FORBIDDEN_SYSCALLS.map(|(name, ..)| name));
    let unimplemented = UNIMPLEMENTED_SYSCALLS.map(|(name, ..)| name);
    assert_errno(&output, ENOSYS, &unimplemented);
    assert_errno(&output, EACCES, &["set mtime", "write", "tmpfile"]);
    assert_errno(&output, EACCES, &["rename", "unlink", "symlink"]);
    assert_errno(&output, SUCCESS_ERRNO, &["thread", "spawn"]);
}

#[test]
fn a_compiler_can_change_its_files_but_cannot_open_sockets() {
    let output = run_probe_in_sandbox("compiler");
    assert_errno(&output, SUCCESS_ERRNO, &["chmod", "chown", "set mtime"]);
    assert_errno(&output, SUCCESS_ERRNO, &["tmpfile", "rename", "unlink"]);
    assert_errno(&output, SUCCESS_ERRNO, &["thread", "spawn", "fork"]);
    assert_errno(&output, SUCCESS_ERRNO, &["socketpair"]);
    assert_errno(&output, EPERM, &["udp", "tcp", "unix listen"]);
    assert_errno(&output, EPERM, &["ptrace", "io_uring_setup"]);
}

#[test]
fn no_program_can_type_into_the_terminal_or_get_around_landlock() {
    for kind in ["test", "compiler", "workspace", "workspace --tcp listen"] {
        let output = run_probe_in_sandbox(kind);
        assert_errno(&output, EPERM, &ESCAPING_SYSCALLS.map(|(name, ..)| name));
    }
}

#[test]
fn a_workspace_gets_a_debugger_and_only_the_sockets_that_it_asks_for() {
    for (tcp, listen_errno, connect_errno) in [
        ("none", EPERM, EPERM),
        ("listen", SUCCESS_ERRNO, EPERM),
        ("connect", SUCCESS_ERRNO, SUCCESS_ERRNO),
    ] {
        let output = run_probe_in_sandbox(&format!("workspace --tcp {tcp}"));
        assert_errno(&output, listen_errno, &["tcp listen"]);
        assert_errno(&output, connect_errno, &["tcp"]);
        assert_errno(&output, EPERM, &["udp", "unix listen", "unix connect"]);
        assert_errno(&output, EPERM, &["mount", "io_uring_setup"]);
        // The call was ignored. The kernel would have rejected its descriptor.
        assert_errno(&output, SUCCESS_ERRNO, &["fchown"]);
        assert_errno(&output, EOPNOTSUPP, &["setxattr"]);
        // The call was allowed, but there is no such process.
        assert_errno(&output, libc::ESRCH, &["ptrace"]);
    }
}

/// A sandboxed test inherits only stdin, stdout and stderr, and its files have a size limit. These
/// two protections work even on a kernel without Landlock.
#[test]
fn a_test_inherits_no_extra_fds_and_has_a_file_size_limit() {
    let leak_fds_and_start_grader = "exec 7</dev/null 9>/dev/null; \
        exec \"$0\" confine test 1000000 -- /bin/sh -c \"$1\"";
    let inspect = "ls /proc/self/fd; grep '^Max file size' /proc/self/limits | tr -s ' '";
    let grader = env!("CARGO_BIN_EXE_grade");
    let mut command = Command::new("/bin/sh");
    command.args(["-c", leak_fds_and_start_grader, grader, inspect]);
    // Descriptor 3 is the directory that `ls` is listing.
    assert_eq!(
        run_for_stdout(&mut command),
        "0\n1\n2\n3\nMax file size 268435456 268435456 bytes \n"
    );
}

/// Compiles a crate that includes `included_file`, with a sandboxed rustc that may write to `dir`.
fn compile_with_include(dir: &Path, included_file: &Path) -> Output {
    let sysroot = run_for_stdout(Command::new("rustc").args(["--print", "sysroot"]));
    let sysroot = Path::new(sysroot.trim());
    let source_file = dir.join("source.rs");
    let source = format!("pub const TEXT: &[u8] = include_bytes!({included_file:?});");
    fs::write(&source_file, source).expect("cannot write a file");
    sandboxed_command("compiler", &[sysroot], dir)
        .arg(sysroot.join("bin/rustc"))
        .args(["--crate-type", "lib", "--edition", "2024", "--out-dir"])
        .args([dir, &source_file])
        .output()
        .expect("cannot start the grader")
}

/// A sandboxed compiler cannot read files outside the sandbox with `include_bytes!`. The submission
/// rules also forbid that macro, but the sandbox must not depend on those rules.
#[test]
fn a_compiler_cannot_read_files_outside_the_sandbox() {
    let own_dir = temp_dir();
    let own_file = own_dir.path().join("own");
    fs::write(&own_file, "text").expect("cannot write a file");
    let output = compile_with_include(own_dir.path(), &own_file);
    assert!(output.status.success(), "{output:?}");

    let other_dir = temp_dir();
    let secret_file = other_dir.path().join("secret");
    fs::write(&secret_file, "text").expect("cannot write a file");
    let output = compile_with_include(own_dir.path(), &secret_file);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "the file was read");
    assert!(stderr.contains("Permission denied"), "{stderr}");

    // The sandbox allows some files in /etc. The error varies, because a system may lack this one.
    let output = compile_with_include(own_dir.path(), Path::new("/etc/shadow"));
    assert!(!output.status.success(), "/etc/shadow was read");
}

#[test]
fn a_compiler_has_no_capabilities_even_as_root() {
    let dir = temp_dir();
    let mut command = sandboxed_command("compiler", &[], dir.path());
    command.args(["/bin/sh", "-c", "grep ^Cap[PE] /proc/self/status"]);
    assert_eq!(
        run_for_stdout(&mut command),
        "CapPrm:\t0000000000000000\nCapEff:\t0000000000000000\n"
    );
}

/// Runs `command` as on a kernel without Landlock, and returns all that it printed.
fn run_without_landlock(mut command: Command) -> String {
    let calls = [(libc::SYS_landlock_create_ruleset, Vec::new())];
    let architecture = std::env::consts::ARCH.try_into().expect("it has seccomp");
    let missing = SeccompAction::Errno(ENOSYS as u32);
    let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, missing, architecture);
    let filter = filter.and_then(BpfProgram::try_from).expect("it is valid");
    // The filter cannot be removed, so it gets a thread of its own.
    let thread = std::thread::spawn(move || {
        seccompiler::apply_filter(&filter).expect("cannot apply the filter");
        command.output().expect("cannot start the grader")
    });
    let output = thread.join().expect("it does not panic");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// Runs `grade handin` with `options` and a missing submission, as on a kernel without Landlock.
fn grade_without_landlock(options: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade"));
    command.args(["handin", "absent.tar"]).args(options);
    run_without_landlock(command)
}

#[test]
fn without_landlock_the_grader_starts_only_if_the_user_accepts_the_risk() {
    let refused = grade_without_landlock(&[]);
    assert!(refused.contains("--no-sandbox"), "{refused}");
    assert!(!refused.contains("absent.tar"), "{refused}");
    let started = grade_without_landlock(&["--no-sandbox"]);
    assert!(started.contains("absent.tar"), "{started}");
}

#[test]
fn only_staff_see_what_the_sandbox_lacks() {
    let dir = temp_dir();
    let results = dir.path().join("results.json");
    let gradescope = format!("--gradescope={}", results.display());
    let is_clone = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../course");
    let is_clone = is_clone.exists();
    // Autograders and `grade folder` name the release.
    for (options, is_shown) in [
        (&["--no-sandbox"][..], is_clone),
        (&["--no-sandbox", "--release=1"], false),
        (&["--no-sandbox", "--release=1", &gradescope], true),
    ] {
        let output = grade_without_landlock(options);
        assert!(output.contains("absent.tar"), "{output}");
        assert_eq!(output.contains("lacks Landlock"), is_shown, "{output}");
    }
    let mut check = Command::new(env!("CARGO_BIN_EXE_grade"));
    check.arg("check-sandbox");
    assert!(run_without_landlock(check).contains("lacks Landlock"));
}

/// Tries each way to signal the process in [`PROBE_TARGET_ENV_VAR`], which leads a process group,
/// and the ways to signal itself. Prints `<operation>: <error number>` for each.
#[test]
#[ignore = "another test runs this inside the sandbox"]
fn probe_signals() {
    let target = std::env::var(PROBE_TARGET_ENV_VAR).expect("the calling test sets this variable");
    let target = target.parse().expect("it is a process ID");
    // Finish the line that libtest has started.
    println!();
    for (name, number, arguments) in list_signaling_syscalls(target) {
        print_errno(name, raw_syscall(number, arguments.map(|one| one as usize)));
    }
    let own_id = std::process::id() as usize;
    let own_thread = rustix::thread::gettid().as_raw_nonzero().get() as usize;
    print_errno(
        "own process",
        raw_syscall(libc::SYS_kill, [own_id, 0, 0, 0]),
    );
    let arguments = [own_id, own_thread, 0, 0];
    print_errno("own thread", raw_syscall(libc::SYS_tgkill, arguments));
    print_errno("terminal", File::open("/dev/tty"));
}

/// Returns the name, number and arguments of the system calls that can lead to a signal for
/// `target`. Each has the signal 0 or an invalid argument, so it sends nothing even if allowed.
fn list_signaling_syscalls(target: i32) -> [(&'static str, c_long, [i32; 4]); 13] {
    use libc::*;
    const F_SETOWN_EX: i32 = 15;
    const FIOSETOWN: i32 = 0x8901;
    const SIOCSPGRP: i32 = 0x8902;
    [
        ("kill", SYS_kill, [target, 0, 0, 0]),
        ("kill a group", SYS_kill, [-target, 0, 0, 0]),
        ("kill its own group", SYS_kill, [0; 4]),
        ("tkill", SYS_tkill, [target, 0, 0, 0]),
        ("tgkill", SYS_tgkill, [target, target, 0, 0]),
        ("sigqueue", SYS_rt_sigqueueinfo, [target, 0, 0, 0]),
        ("tgsigqueue", SYS_rt_tgsigqueueinfo, [target, target, 0, 0]),
        ("pidfd", SYS_pidfd_send_signal, [-1, 0, 0, 0]),
        ("F_SETOWN", SYS_fcntl, [-1, F_SETOWN, target, 0]),
        ("F_SETOWN_EX", SYS_fcntl, [-1, F_SETOWN_EX, 0, 0]),
        ("FIOSETOWN", SYS_ioctl, [-1, FIOSETOWN, 0, 0]),
        ("SIOCSPGRP", SYS_ioctl, [-1, SIOCSPGRP, 0, 0]),
        ("setpgid", SYS_setpgid, [0, target, 0, 0]),
    ]
}

/// Returns a command that runs [`probe_signals`] as a test, in a process group of its own.
fn probe_signals_command(dir: &Path, target: &Child) -> Command {
    let this_binary = std::env::current_exe().expect("cannot find the test binary");
    let mut command = sandboxed_command("test", &[&this_binary], dir);
    command
        .arg(&this_binary)
        .args(["--exact", "probe_signals", "--ignored"])
        .args(["--nocapture", "--test-threads=1"])
        .env(PROBE_TARGET_ENV_VAR, target.id().to_string())
        .process_group(0);
    command
}

/// Landlock restricts signals only from Linux 6.12, so this must also hold without it.
#[test]
#[cfg_attr(target_env = "musl", ignore = "musl needs tkill")]
fn a_test_can_signal_itself_but_not_its_neighbor() {
    let dir = temp_dir();
    let mut neighbor = sandboxed_command("test", &[], dir.path());
    neighbor.arg("cat").stdin(Stdio::piped()).process_group(0);
    let mut neighbor = neighbor.spawn().unwrap();
    let with_landlock = run_for_stdout(&mut probe_signals_command(dir.path(), &neighbor));
    let without_landlock = run_without_landlock(probe_signals_command(dir.path(), &neighbor));
    // This closes its input, which ends it.
    neighbor.wait().unwrap();

    let operations = list_signaling_syscalls(0).map(|(name, ..)| name);
    for output in [&without_landlock, &with_landlock] {
        assert_errno(output, EPERM, &operations);
        assert_errno(output, SUCCESS_ERRNO, &["own process", "own thread"]);
    }
    // A terminal can be made to signal the processes that use it.
    assert_errno(&with_landlock, EACCES, &["terminal"]);
}
