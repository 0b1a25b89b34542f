//! Context switching on aarch64, where the thread pointer is the `tpidr_el0` register.

use super::Context;
use std::arch::{asm, naked_asm};
use std::ffi::c_void;

/// Returns true, because user code can always set the thread pointer on aarch64.
pub(crate) fn can_set_thread_pointer() -> bool {
    true
}

/// Returns the calling thread's thread pointer.
pub(crate) fn thread_pointer() -> usize {
    let pointer;
    // SAFETY: the instruction only reads the register.
    unsafe {
        asm!("mrs {}, tpidr_el0", out(reg) pointer, options(nostack, preserves_flags, nomem))
    };
    pointer
}

/// Saves the callee-saved registers on the current stack, swaps the stack pointer and the thread
/// pointer, and restores the registers of `to` from its stack.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn switch(from: *const Context, to: *const Context) {
    naked_asm!(
        "sub sp, sp, #160",
        "stp x19, x20, [sp]",
        "stp x21, x22, [sp, #16]",
        "stp x23, x24, [sp, #32]",
        "stp x25, x26, [sp, #48]",
        "stp x27, x28, [sp, #64]",
        "stp x29, x30, [sp, #80]",
        "stp d8, d9, [sp, #96]",
        "stp d10, d11, [sp, #112]",
        "stp d12, d13, [sp, #128]",
        "stp d14, d15, [sp, #144]",
        "mov x9, sp",
        "str x9, [x0]",
        "ldr x9, [x1]",
        "mov sp, x9",
        "ldr x9, [x1, #8]",
        "msr tpidr_el0, x9",
        "ldp x19, x20, [sp]",
        "ldp x21, x22, [sp, #16]",
        "ldp x23, x24, [sp, #32]",
        "ldp x25, x26, [sp, #48]",
        "ldp x27, x28, [sp, #64]",
        "ldp x29, x30, [sp, #80]",
        "ldp d8, d9, [sp, #96]",
        "ldp d10, d11, [sp, #112]",
        "ldp d12, d13, [sp, #128]",
        "ldp d14, d15, [sp, #144]",
        "add sp, sp, #160",
        "ret",
    )
}

/// Writes the frame that the first [`switch`] to a new thread restores, and returns the thread's
/// initial stack pointer. The frame passes `entry` to [`entry_trampoline`] in x19, and `argument`
/// in x20.
///
/// # Safety
/// See [`Context::initialize`].
pub(super) unsafe fn write_initial_frame(
    stack_top: usize,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
) -> usize {
    let mut frame = [0; 20];
    frame[0] = entry as usize; // x19
    frame[1] = argument as usize; // x20
    frame[11] = entry_trampoline as *const () as usize; // x30, the return address
    let stack_pointer = stack_top - size_of_val(&frame);
    // SAFETY: the caller guarantees that the memory below `stack_top` is an unused stack.
    unsafe { (stack_pointer as *mut [usize; 20]).write(frame) };
    stack_pointer
}

/// The first code that runs on a simulator stack. It calls the thread's entry function. If that
/// function returns, it switches back to the original stack and returns from [`call_on_stack`].
#[unsafe(naked)]
unsafe extern "C" fn entry_trampoline() {
    naked_asm!(
        "mov x0, x20",
        "blr x19",
        "mov sp, x29",
        "ldp x19, x20, [sp, #16]",
        "ldp x29, x30, [sp], #32",
        "ret",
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
        "stp x29, x30, [sp, #-32]!",
        "stp x19, x20, [sp, #16]",
        "mov x29, sp",
        "mov sp, x0",
        "mov x19, x1",
        "mov x20, x2",
        "b {entry_trampoline}",
        entry_trampoline = sym entry_trampoline,
    )
}

/// Makes the system calls `set_tid_address(is_running)` and `exit(0)`. The kernel sets
/// `is_running` to 0 once the thread no longer uses its stack.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn exit_kernel_thread(is_running: *mut u32) -> ! {
    naked_asm!(
        "mov x8, #{set_tid_address}",
        "svc #0",
        "mov x0, #0",
        "mov x8, #{exit}",
        "svc #0",
        "brk #1",
        set_tid_address = const libc::SYS_set_tid_address,
        exit = const libc::SYS_exit,
    )
}
