//! Context switching on x86-64, where the thread pointer is the base of the `fs` segment.

use super::Context;
use std::arch::{asm, naked_asm};
use std::ffi::c_void;

/// Returns whether user code can set the thread pointer. This requires the `wrfsbase` instruction,
/// which Linux enables since version 5.9. Without it, each simulated thread needs a kernel thread.
pub(crate) fn can_set_thread_pointer() -> bool {
    /// The hardware capability bit for `wrfsbase`, from the kernel's headers.
    const HWCAP2_FSGSBASE: libc::c_ulong = 1 << 1;
    // SAFETY: `getauxval` accepts any value.
    unsafe { libc::getauxval(libc::AT_HWCAP2) & HWCAP2_FSGSBASE != 0 }
}

/// Returns the calling thread's thread pointer.
pub(crate) fn thread_pointer() -> usize {
    let pointer;
    // SAFETY: the ABI requires the word at the thread pointer to hold the thread pointer itself.
    unsafe {
        asm!("mov {}, fs:[0]", out(reg) pointer, options(nostack, preserves_flags, readonly))
    };
    pointer
}

/// Saves the callee-saved registers on the current stack, swaps the stack pointer and the thread
/// pointer, and restores the registers of `to` from its stack.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn switch(from: *const Context, to: *const Context) {
    naked_asm!(
        "push rbp",
        "push rbx",
        "push r12",
        "push r13",
        "push r14",
        "push r15",
        "mov [rdi], rsp",
        "mov rsp, [rsi]",
        "mov rax, [rsi + 8]",
        "wrfsbase rax",
        "pop r15",
        "pop r14",
        "pop r13",
        "pop r12",
        "pop rbx",
        "pop rbp",
        "ret",
    )
}

/// Writes the frame that the first [`switch`] to a new thread restores, and returns the thread's
/// initial stack pointer. The frame passes `entry` to [`entry_trampoline`] in rbx, and `argument`
/// in r12.
///
/// # Safety
/// See [`Context::initialize`].
pub(super) unsafe fn write_initial_frame(
    stack_top: usize,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
) -> usize {
    let frame = [
        0,                                      // r15
        0,                                      // r14
        0,                                      // r13
        argument as usize,                      // r12
        entry as usize,                         // rbx
        0,                                      // rbp
        entry_trampoline as *const () as usize, // return address
    ];
    let stack_pointer = stack_top - size_of_val(&frame);
    // SAFETY: the caller guarantees that the memory below `stack_top` is an unused stack.
    unsafe { (stack_pointer as *mut [usize; 7]).write(frame) };
    stack_pointer
}

/// The first code that runs on a simulator stack. It calls the thread's entry function. If that
/// function returns, it switches back to the original stack and returns from [`call_on_stack`].
#[unsafe(naked)]
unsafe extern "C" fn entry_trampoline() {
    naked_asm!(
        "mov rdi, r12",
        "call rbx",
        "mov rsp, rbp",
        "pop r12",
        "pop rbx",
        "pop rbp",
        "ret"
    )
}

/// Calls `entry(argument)` on another stack, at the same addresses as a fiber would use.
///
/// # Safety
/// The memory below `stack_top` must be an unused stack, and `stack_top` must be a multiple of 16.
#[unsafe(naked)]
pub(crate) unsafe extern "C" fn call_on_stack(
    stack_top: usize,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
) {
    naked_asm!(
        "push rbp",
        "push rbx",
        "push r12",
        "mov rbp, rsp",
        "mov rsp, rdi",
        "mov rbx, rsi",
        "mov r12, rdx",
        "jmp {entry_trampoline}",
        entry_trampoline = sym entry_trampoline,
    )
}

/// Makes the system calls `set_tid_address(is_running)` and `exit(0)`. The kernel sets
/// `is_running` to 0 once the thread no longer uses its stack.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn exit_kernel_thread(is_running: *mut u32) -> ! {
    naked_asm!(
        "mov eax, {set_tid_address}",
        "syscall",
        "xor edi, edi",
        "mov eax, {exit}",
        "syscall",
        "ud2",
        set_tid_address = const libc::SYS_set_tid_address,
        exit = const libc::SYS_exit,
    )
}
