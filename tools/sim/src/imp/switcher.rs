//! Transfers control from one simulated thread to another.
//!
//! There are two mechanisms (see [`Switcher`]). Either the threads are fibers that share one kernel
//! thread, or each has its own kernel thread and all but one of those are asleep. This module hides
//! the difference from the scheduler, so a seed gives the same run with both.

use super::inbox::Wakeup;
use super::stacks::Stack;
use super::thread::{InterceptMode, Thread, is_simulated};
use super::{context, fiber_pool};
use crate::options::Switcher;
use std::ffi::{c_int, c_void};
use std::sync::atomic::{AtomicBool, Ordering};

static USES_KERNEL_THREADS: AtomicBool = AtomicBool::new(false);

/// Selects the switching mechanism. Call this before the simulation starts.
pub(crate) fn select(switcher: Switcher) {
    let uses_kernel_threads = switcher == Switcher::Kernel || !context::can_set_thread_pointer();
    USES_KERNEL_THREADS.store(uses_kernel_threads, Ordering::Relaxed);
}

/// Returns whether each simulated thread has its own kernel thread.
#[inline]
pub(crate) fn uses_kernel_threads() -> bool {
    USES_KERNEL_THREADS.load(Ordering::Relaxed)
}

/// Returns whether the calling thread is simulated and shares its kernel thread with all other
/// simulated threads.
#[inline]
pub(crate) fn is_on_fiber() -> bool {
    !uses_kernel_threads() && is_simulated()
}

/// Resumes the suspended thread `next` with `wakeup`, and suspends the calling thread, `me`.
/// Returns the message with which `me` is later resumed.
#[inline]
pub(crate) fn switch_to(me: &Thread, next: &Thread, wakeup: Wakeup) -> Wakeup {
    let mode = InterceptMode::load();
    transfer_control(me, next, wakeup);
    let wakeup = wait_for_wakeup(me);
    mode.store();
    wakeup
}

/// Resumes the suspended thread `next` with `wakeup`. This is the first half of [`switch_to`], and
/// the last action of a thread that exits.
///
/// If `me` has its own kernel thread, this returns immediately. If `me` is a fiber, it returns when
/// another thread resumes `me`, which never happens after `me` has exited.
#[inline]
pub(crate) fn transfer_control(me: &Thread, next: &Thread, wakeup: Wakeup) {
    next.wakeup_slot.put(wakeup);
    if uses_kernel_threads() {
        next.wakeup_slot.wake_receiver();
    } else {
        // SAFETY: `next` is suspended. Either it is also in this function, or it has not started.
        unsafe { context::switch(&me.context, &next.context) };
    }
}

/// Waits until another thread resumes the calling thread, `me`, and returns that thread's message.
#[inline]
pub(crate) fn wait_for_wakeup(me: &Thread) -> Wakeup {
    if uses_kernel_threads() {
        me.wakeup_slot.wait_until_filled();
    }
    me.wakeup_slot.take()
}

/// Creates the fiber or kernel thread on which `thread` will call `entry(argument)`, using `stack`.
/// Returns the kernel thread if one was created.
///
/// `entry` should begin by calling [`wait_for_wakeup`].
///
/// # Errors
/// Returns the error number if `pthread_create` fails.
///
/// # Safety
/// `entry` must end by calling [`transfer_control`], and `argument` must be valid for `entry`.
/// The stack must not be in use.
pub(crate) unsafe fn spawn_thread(
    thread: &Thread,
    stack: Stack,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
) -> Result<Option<libc::pthread_t>, c_int> {
    if !uses_kernel_threads() {
        // SAFETY: the caller guarantees that the stack is unused and that `entry` ends in
        // `transfer_control`, which does not return on an exited fiber. All simulated threads,
        // including the calling one, share one kernel thread.
        unsafe { fiber_pool::prepare_fiber(&thread.context, stack, entry, argument)? };
        return Ok(None);
    }
    let args = Box::into_raw(Box::new(KernelThreadArgs {
        stack_top: stack.top(),
        entry,
        argument,
    }));
    match stack.spawn_kernel_thread(kernel_thread_main, args.cast()) {
        Ok(kernel_thread) => Ok(Some(kernel_thread)),
        Err(error) => {
            // SAFETY: no thread was started, so this function still owns the box.
            drop(unsafe { Box::from_raw(args) });
            Err(error)
        }
    }
}

/// The arguments of [`kernel_thread_main`].
struct KernelThreadArgs {
    stack_top: usize,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
}

/// The entry point of a simulated thread's own kernel thread. It moves the stack pointer to the
/// address at which a fiber would start, so that stack addresses are the same with both mechanisms.
extern "C" fn kernel_thread_main(args: *mut c_void) -> *mut c_void {
    // SAFETY: `spawn_thread` created this box for this thread, which is its only owner.
    let KernelThreadArgs {
        stack_top,
        entry,
        argument,
    } = *unsafe { Box::from_raw(args.cast::<KernelThreadArgs>()) };
    // SAFETY: the caller of `spawn_thread` guarantees that no other thread uses the stack, and this
    // thread has so far used only the part above `stack_top`.
    unsafe { context::call_on_stack(stack_top, entry, argument) };
    std::ptr::null_mut()
}
