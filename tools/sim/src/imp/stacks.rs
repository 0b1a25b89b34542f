//! Allocates the stacks of simulated threads at reproducible addresses.

use super::address_space::{IS_ADDRESS_SPACE_LIMITED, MAX_PAGE_BYTES, STACKS_RANGE, map_stack};
use super::real_libc::{self, StartRoutine};
use super::tls::TlsSegment;
use crate::lock;
use std::collections::BTreeSet;
use std::ffi::{c_int, c_void};
use std::ops::Range;
use std::sync::{LazyLock, Mutex};

/// The default stack size. Messages take virtual time, so a thread that retries by recursion goes
/// less deep than in real time. If address space is scarce, the size is std's.
static DEFAULT_STACK_BYTES: LazyLock<usize> = LazyLock::new(|| {
    let is_scarce = cfg!(target_arch = "aarch64") || *IS_ADDRESS_SPACE_LIMITED;
    if is_scarce { 2 << 20 } else { 64 << 20 }
});

/// The distance from the start of one default-size stack to the start of the next. The gap between
/// two stacks is never mapped, so a stack overflow faults just as it does without simulation.
const DEFAULT_STACK_STRIDE_BYTES: usize = if cfg!(target_arch = "aarch64") {
    4 << 20
} else {
    65 << 20
};
/// The number of stack size classes. Each class is twice as large as the previous one.
const STACK_SIZE_CLASS_COUNT: usize = 10;
/// Each size class has one share of the address space, except that the default size has this many.
const DEFAULT_SIZE_SHARES: usize = 4;
const BYTES_PER_SHARE: usize =
    (STACKS_RANGE.end - STACKS_RANGE.start) / (DEFAULT_SIZE_SHARES + STACK_SIZE_CLASS_COUNT - 1);

// A correct solution that starts a thread for each RPC can have thousands of threads.
const _: () = assert!(DEFAULT_SIZE_SHARES * BYTES_PER_SHARE / DEFAULT_STACK_STRIDE_BYTES >= 8_000);

/// How many stacks a process may map. By default, Linux allows it 65,530 mappings
/// (`vm.max_map_count`), and some must be left for the heap and for reporting a failure.
const MAX_MAPPED_STACKS: usize = 60_000;

/// The addresses of all stacks that this process has mapped. They stay mapped when a simulation
/// ends, and the next simulation reuses them.
static MAPPED_STACKS: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());

/// The mapped memory of one thread's stack.
#[derive(Clone, Copy)]
pub(crate) struct Stack {
    /// The lowest address of the mapping.
    pub(crate) address: usize,
    pub(crate) size: usize,
    size_class: usize,
}

/// Why a stack could not be allocated.
#[derive(Clone, Copy)]
pub(crate) enum StackError {
    /// Thousands of threads are alive, so there is no room even for a stack of the default size.
    TooManyThreads,
    /// The simulator's own room for larger stacks of this size is used up.
    NoRoom,
    /// The system refused to map the stack.
    NoMemory,
}

impl Stack {
    /// Returns a thread's initial stack pointer, just below the part that is reserved for libc.
    /// Starting there gives the thread's local variables the same addresses in every run.
    pub(crate) fn top(self) -> usize {
        self.address + self.size - bytes_reserved_for_libc()
    }

    /// Starts a kernel thread that calls `routine(argument)` on this stack.
    ///
    /// # Errors
    /// Returns the error number if `pthread_create` fails.
    pub(crate) fn spawn_kernel_thread(
        self,
        routine: StartRoutine,
        argument: *mut c_void,
    ) -> Result<libc::pthread_t, c_int> {
        let mut handle: libc::pthread_t = 0;
        // SAFETY: the attributes are initialized before use and destroyed afterward. The stack is
        // mapped, and the caller has reserved it for the new thread.
        let error = unsafe {
            let mut attributes: libc::pthread_attr_t = std::mem::zeroed();
            libc::pthread_attr_init(&mut attributes);
            libc::pthread_attr_setstack(&mut attributes, self.address as *mut c_void, self.size);
            let error = real_libc::pthread_create()(&mut handle, &attributes, routine, argument);
            libc::pthread_attr_destroy(&mut attributes);
            error
        };
        if error == 0 { Ok(handle) } else { Err(error) }
    }
}

/// Returns the size of the region at the top of each stack where libc keeps the thread's TLS and
/// calls its entry function. The size depends on the program's thread-local variables.
fn bytes_reserved_for_libc() -> usize {
    /// Enough for libc's thread descriptor, its spare TLS for libraries that are loaded later, and
    /// its own stack frames.
    const LIBC_OVERHEAD_BYTES: usize = 48 << 10;
    (LIBC_OVERHEAD_BYTES + TlsSegment::max_total_size()).next_multiple_of(MAX_PAGE_BYTES)
}

/// Returns the addresses that are reserved for the stacks of a size class.
fn size_class_range(size_class: usize) -> Range<usize> {
    let end = STACKS_RANGE.start + (DEFAULT_SIZE_SHARES + size_class) * BYTES_PER_SHARE;
    match size_class {
        0 => STACKS_RANGE.start..end,
        _ => end - BYTES_PER_SHARE..end,
    }
}

/// Allocates and recycles the stacks of one simulation.
#[derive(Default)]
pub(crate) struct StackAllocator {
    /// One pool for each size class.
    pools: [StackPool; STACK_SIZE_CLASS_COUNT],
}

/// The stacks of one size class.
#[derive(Default)]
struct StackPool {
    /// The addresses of the stacks whose threads have exited.
    free_addresses: Vec<usize>,
    /// The number of distinct stacks that have been handed out.
    created_count: usize,
}

impl StackAllocator {
    /// Allocates a stack with at least `requested_size` usable bytes.
    pub(crate) fn allocate(&mut self, requested_size: usize) -> Result<Stack, StackError> {
        let size_class = requested_size
            .div_ceil(*DEFAULT_STACK_BYTES)
            .max(1)
            .next_power_of_two()
            .trailing_zeros() as usize;
        if size_class >= STACK_SIZE_CLASS_COUNT {
            return Err(StackError::NoRoom);
        }
        let size = (*DEFAULT_STACK_BYTES << size_class) + bytes_reserved_for_libc();
        let stride = DEFAULT_STACK_STRIDE_BYTES << size_class;
        let pool = &mut self.pools[size_class];
        if let Some(address) = pool.free_addresses.pop() {
            return Ok(Stack {
                address,
                size,
                size_class,
            });
        }
        let range = size_class_range(size_class);
        let address = range.start + pool.created_count * stride;
        let mut mapped = lock(&MAPPED_STACKS);
        if !mapped.contains(&address) {
            if address + stride > range.end || mapped.len() >= MAX_MAPPED_STACKS {
                return Err(match size_class {
                    0 => StackError::TooManyThreads,
                    _ => StackError::NoRoom,
                });
            }
            if !map_stack(address, size) {
                return Err(StackError::NoMemory);
            }
            mapped.insert(address);
        }
        pool.created_count += 1;
        Ok(Stack {
            address,
            size,
            size_class,
        })
    }

    /// Makes the stack of an exited thread available for reuse.
    pub(crate) fn free(&mut self, stack: Stack) {
        self.pools[stack.size_class]
            .free_addresses
            .push(stack.address);
    }
}
