//! Creates and reuses fibers, in which simulated threads run without their own kernel threads.
//!
//! A fiber is a stack together with thread-local storage (TLS), and only libc can initialize TLS
//! correctly. To create a fiber, the simulator has libc start a kernel thread on one of the
//! simulator's stacks. That donor thread exits immediately with a raw system call, so libc never
//! cleans it up, and its stack and TLS remain usable.
//!
//! When a simulated thread exits, another one can reuse its fiber. The executable's TLS segment is
//! reset to its initial contents first.

use super::context::{self, Context};
use super::stacks::{Stack, StackAllocator};
use super::tls::TlsSegment;
use super::{real_libc, thread_signals};
use crate::lock;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::{c_int, c_void};
use std::ptr::null;
use std::sync::Mutex;
use std::sync::atomic::{AtomicI32, AtomicU32, AtomicUsize, Ordering};

/// The thread pointer of each fiber, keyed by the address of its stack. Fibers outlive the
/// simulation that created them.
static FIBER_THREAD_POINTERS: Mutex<BTreeMap<usize, usize>> = Mutex::new(BTreeMap::new());

/// Sets up `context` to call `entry(argument)` in the fiber that owns `stack`. Creates the fiber if
/// it does not exist yet.
///
/// # Errors
/// Returns the error number if `pthread_create` fails.
///
/// # Safety
/// The stack must not be in use, and `entry` must not return.
pub(crate) unsafe fn prepare_fiber(
    context: &Context,
    stack: Stack,
    entry: unsafe extern "C" fn(*mut c_void),
    argument: *mut c_void,
) -> Result<(), c_int> {
    let mut fibers = lock(&FIBER_THREAD_POINTERS);
    let thread_pointer = match fibers.get(&stack.address) {
        Some(&thread_pointer) => {
            // SAFETY: the thread that last used the fiber has exited.
            unsafe { TlsSegment::for_executable().reset(thread_pointer) };
            thread_pointer
        }
        None => {
            let thread_pointer = create_fiber(stack)?;
            fibers.insert(stack.address, thread_pointer);
            thread_pointer
        }
    };
    // SAFETY: the caller guarantees that the stack is unused and that `entry` does not return. The
    // thread that last used the fiber has exited.
    unsafe { context.initialize(stack.top(), thread_pointer, entry, argument) };
    Ok(())
}

/// Creates fibers with stacks of the default size until there are `count` of them. Errors are
/// ignored, because a missing fiber is created on demand.
pub(crate) fn preallocate_up_to(count: usize) {
    let mut fibers = lock(&FIBER_THREAD_POINTERS);
    let mut stacks = StackAllocator::default();
    for _ in 0..count {
        let Ok(stack) = stacks.allocate(0) else {
            return;
        };
        if let Entry::Vacant(entry) = fibers.entry(stack.address)
            && let Ok(thread_pointer) = create_fiber(stack)
        {
            entry.insert(thread_pointer);
        }
    }
}

/// The values that a donor thread reports to the thread that is creating a fiber. A donor thread is
/// a short-lived kernel thread whose stack and thread-local storage become the fiber's.
struct DonorThreadInfo {
    thread_pointer: AtomicUsize,
    kernel_id: AtomicI32,
    /// Initially 1. The kernel sets it to 0 once the donor thread no longer uses its stack.
    is_running: AtomicU32,
}

/// Creates a fiber on `stack`, and returns the fiber's thread pointer. This starts a kernel thread
/// (the donor) so that libc initializes thread-local storage, and waits until that thread is gone.
fn create_fiber(stack: Stack) -> Result<usize, c_int> {
    let donor = DonorThreadInfo {
        thread_pointer: AtomicUsize::new(0),
        kernel_id: AtomicI32::new(0),
        is_running: AtomicU32::new(1),
    };
    stack.spawn_kernel_thread(donor_thread_main, (&raw const donor).cast_mut().cast())?;
    while donor.is_running.load(Ordering::Acquire) != 0 {
        // The kernel wakes this word as a shared futex, so FUTEX_PRIVATE_FLAG must not be set.
        // SAFETY: the word outlives the call.
        unsafe {
            real_libc::syscall()(
                libc::SYS_futex,
                donor.is_running.as_ptr(),
                libc::FUTEX_WAIT,
                1,
                null::<libc::timespec>(),
            )
        };
    }
    // The thread counts toward the user's process limit until the kernel has reaped it.
    let kernel_id = donor.kernel_id.load(Ordering::Relaxed);
    // Signal 0 only checks whether the thread exists.
    while thread_signals::send_signal(kernel_id, 0) {
        // SAFETY: the function takes no arguments.
        unsafe { real_libc::sched_yield()() };
    }
    Ok(donor.thread_pointer.load(Ordering::Relaxed))
}

/// The entry point of a donor thread, which reports its thread pointer and exits, leaving its stack
/// and TLS behind for a fiber.
extern "C" fn donor_thread_main(info: *mut c_void) -> *mut c_void {
    // SAFETY: `create_fiber` passes a `DonorThreadInfo`, and keeps it alive until the kernel has
    // set `is_running` to 0.
    let info = unsafe { &*info.cast::<DonorThreadInfo>() };
    info.thread_pointer
        .store(context::thread_pointer(), Ordering::Relaxed);
    // SAFETY: `gettid` takes no arguments. `is_running` stays alive long enough, as explained
    // above.
    unsafe {
        info.kernel_id.store(libc::gettid(), Ordering::Relaxed);
        context::exit_kernel_thread(&info.is_running)
    }
}
