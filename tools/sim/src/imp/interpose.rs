//! The functions of the C library by which threads wait, wake each other, start, end, and ask for the time or for
//! random numbers. The executable defines these functions itself, so the linker uses these definitions for std,
//! parking_lot and crossbeam too. On a thread that is not simulated they call the C library's own functions.

use super::destructors::{self, Destructor};
use super::overflow::SignalStack;
use super::thread::{Thread, are_calls_simulated, beside, current, is_simulated, outside, this};
use super::threads::State;
use super::{baton, clock, heirs, real, scheduler};
use crate::options::ThreadInit;
use clock::SECOND;
use std::ffi::{CStr, c_char, c_int, c_long, c_void};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering, fence};

/// An interposed function.
pub(crate) struct Call {
    pub(crate) name: &'static str,
    /// Returns the address of the function in this file. This reference makes the linker include the function.
    pub(crate) address: fn() -> usize,
    pub(crate) is_simulated: bool,
    /// How many calls of the function were simulated.
    pub(crate) count: AtomicU64,
}

/// Defines the calls: a static for each, and the list of all. `true`: the function is simulated.
macro_rules! calls {
    ($($call:ident $function:ident $is_simulated:literal;)*) => {
        $(static $call: Call = Call {
            name: stringify!($function),
            address: || $function as *const () as usize,
            is_simulated: $is_simulated,
            count: AtomicU64::new(0),
        };)*

        pub(crate) static CALLS: [&Call; [$($is_simulated),*].len()] = [$(&$call),*];
    };
}

calls! {
    SYSCALL syscall true;
    CLOCK_GETTIME clock_gettime true;
    NANOSLEEP nanosleep true;
    CLOCK_NANOSLEEP clock_nanosleep true;
    SCHED_YIELD sched_yield true;
    GETRANDOM getrandom true;
    PTHREAD_CREATE pthread_create true;
    PTHREAD_JOIN pthread_join true;
    PTHREAD_DETACH pthread_detach true;
    PTHREAD_SETNAME_NP pthread_setname_np true;
    PTHREAD_GETATTR_NP pthread_getattr_np true;
    CXA_THREAD_ATEXIT_IMPL __cxa_thread_atexit_impl true;
    // The simulator notes the keys.
    PTHREAD_KEY_CREATE pthread_key_create false;
}

impl Call {
    /// The calling thread, if the call is simulated; counts the call.
    fn simulated(&self) -> Option<&'static Thread> {
        if self.is_simulated_now() {
            current()
        } else {
            None
        }
    }

    /// Whether the call is simulated; counts it.
    #[inline]
    fn is_simulated_now(&self) -> bool {
        let is_simulated = are_calls_simulated();
        if is_simulated {
            // Simulated threads run one at a time, so no increment is lost.
            self.count
                .store(self.count.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        }
        is_simulated
    }
}

/// Sets errno, and returns what a failed call returns.
fn fail(error: c_int) -> c_long {
    // SAFETY: the C library returns a valid pointer to the calling thread's errno.
    unsafe { *libc::__errno_location() = error };
    -1
}

/// The upper 16 bits of the handle of every simulated thread. The handle of a real thread is an address, and no address
/// has these bits.
const HANDLE: u64 = 0x51e0_0000_0000_0000;

fn handle(thread: &Thread) -> libc::pthread_t {
    HANDLE | thread.id as u64
}

/// The number of the simulated thread with this handle; None: the handle is a real thread's.
fn id(handle: libc::pthread_t) -> Option<usize> {
    (handle >> 48 == HANDLE >> 48).then_some((handle & 0xffff_ffff) as usize)
}

/// # Safety
/// `time` must be valid for reading.
unsafe fn nanoseconds(time: *const libc::timespec) -> u64 {
    // SAFETY: the caller vouches for it.
    let time = unsafe { &*time };
    (time.tv_sec.max(0) as u64)
        .saturating_mul(SECOND)
        .saturating_add(time.tv_nsec.max(0) as u64)
}

/// How many threads that are not simulated may wait for the futex at this address, or for some others.
fn outsiders(address: c_long) -> &'static AtomicU32 {
    static COUNTS: [AtomicU32; 256] = [const { AtomicU32::new(0) }; 256];
    &COUNTS[(address >> 2 ^ address >> 10) as usize % COUNTS.len()]
}

/// # Safety
/// The same as for the C library's function: the arguments must be those that the system call with this number takes.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a1: c_long,
    a2: c_long,
    a3: c_long,
    a4: c_long,
    a5: c_long,
    a6: c_long,
) -> c_long {
    if number == libc::SYS_futex
        && let Some(me) = SYSCALL.simulated().or_else(beside)
    {
        let operation = a2 as c_int & !libc::FUTEX_PRIVATE_FLAG & !libc::FUTEX_CLOCK_REALTIME;
        let by_wall = a2 as c_int & libc::FUTEX_CLOCK_REALTIME != 0;
        match operation {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                let deadline = (a4 != 0).then(|| {
                    // SAFETY: the caller of futex passes null or a valid time, and it is not null.
                    let time = unsafe { nanoseconds(a4 as *const libc::timespec) };
                    match (operation, by_wall) {
                        (libc::FUTEX_WAIT, _) => scheduler::after(time),
                        (_, true) => clock::from_wall(time),
                        (_, false) => time,
                    }
                });
                // SAFETY: the caller of futex passes the address of an aligned word that it may read.
                let word = unsafe { &*(a1 as *const AtomicU32) };
                if word.load(Ordering::SeqCst) != a3 as u32 {
                    return fail(libc::EAGAIN);
                }
                return if scheduler::block(me, State::Futex(a1 as usize), deadline) {
                    fail(libc::ETIMEDOUT)
                } else {
                    0
                };
            }
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                let woken = scheduler::wake(me, a1 as usize, a3.max(0) as usize);
                // The wake-up may be meant for a thread that is not simulated.
                fence(Ordering::SeqCst);
                if woken > 0 || outsiders(a1).load(Ordering::SeqCst) == 0 {
                    return woken as c_long;
                }
            }
            _ => {}
        }
    } else if number == libc::SYS_futex {
        outsiders(a1).fetch_add(1, Ordering::SeqCst);
        // SAFETY: the caller vouches for the arguments.
        let result = unsafe { real::syscall()(number, a1, a2, a3, a4, a5, a6) };
        outsiders(a1).fetch_sub(1, Ordering::SeqCst);
        return result;
    }
    // SAFETY: the caller vouches for the arguments. Those that the call does not take are ignored.
    unsafe { real::syscall()(number, a1, a2, a3, a4, a5, a6) }
}

/// # Safety
/// `time` must be valid for writing.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    // Nearly all calls are such ones.
    if clock == libc::CLOCK_MONOTONIC && CLOCK_GETTIME.is_simulated_now() {
        // SAFETY: the caller vouches for the pointer.
        unsafe { time.write(timespec(scheduler::read_clock())) };
        return 0;
    }
    // SAFETY: the caller vouches for the arguments.
    unsafe { read_clock(clock, time) }
}

fn timespec(time: u64) -> libc::timespec {
    libc::timespec {
        tv_sec: (time / SECOND) as i64,
        tv_nsec: (time % SECOND) as i64,
    }
}

/// # Safety
/// `time` must be valid for writing.
#[cold]
unsafe fn read_clock(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    let wall = match clock {
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_BOOTTIME => false,
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => true,
        // SAFETY: the caller vouches for the arguments.
        _ => return unsafe { real::clock_gettime()(clock, time) },
    };
    let now = match (CLOCK_GETTIME.is_simulated_now(), beside()) {
        (true, _) => scheduler::read_clock(),
        (false, Some(_)) => scheduler::after(0),
        // SAFETY: the caller vouches for the arguments.
        (false, None) => return unsafe { real::clock_gettime()(clock, time) },
    };
    // SAFETY: the caller vouches for the pointer.
    unsafe { time.write(timespec(if wall { clock::to_wall(now) } else { now })) };
    0
}

/// # Safety
/// `wait` must be valid for reading, `rest` for writing or null.
#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(wait: *const libc::timespec, rest: *mut libc::timespec) -> c_int {
    let Some(me) = NANOSLEEP.simulated() else {
        // SAFETY: the caller vouches for the arguments.
        return unsafe { real::nanosleep()(wait, rest) };
    };
    // SAFETY: the caller vouches for the pointer.
    let until = scheduler::after(unsafe { nanoseconds(wait) });
    scheduler::block(me, State::Sleep, Some(until));
    0
}

/// # Safety
/// `time` must be valid for reading, `rest` for writing or null.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: libc::clockid_t,
    flags: c_int,
    time: *const libc::timespec,
    rest: *mut libc::timespec,
) -> c_int {
    let Some(me) = CLOCK_NANOSLEEP.simulated() else {
        // SAFETY: the caller vouches for the arguments.
        return unsafe { real::clock_nanosleep()(clock, flags, time, rest) };
    };
    // SAFETY: the caller vouches for the pointer.
    let time = unsafe { nanoseconds(time) };
    let until = match (flags & libc::TIMER_ABSTIME != 0, clock) {
        (false, _) => scheduler::after(time),
        (true, libc::CLOCK_REALTIME) => clock::from_wall(time),
        (true, _) => time,
    };
    scheduler::block(me, State::Sleep, Some(until));
    0
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    match SCHED_YIELD.simulated() {
        Some(me) => {
            scheduler::yield_now(me);
            0
        }
        // SAFETY: the function takes no arguments.
        None => unsafe { real::sched_yield()() },
    }
}

/// # Safety
/// `bytes` must be valid for writing `count` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(bytes: *mut c_void, count: usize, flags: u32) -> isize {
    // std asks for 0 bytes to find out whether the kernel has this call.
    if count == 0 || GETRANDOM.simulated().is_none() {
        // SAFETY: the caller vouches for the arguments.
        return unsafe { real::getrandom()(bytes, count, flags) };
    }
    // SAFETY: the caller vouches for the buffer, and nobody else uses it during the call.
    scheduler::fill_random(unsafe { std::slice::from_raw_parts_mut(bytes.cast::<u8>(), count) });
    count as isize
}

/// What a new thread needs to begin.
struct Start<T> {
    /// The simulated thread that it becomes.
    thread: T,
    begin: Option<ThreadInit>,
    routine: extern "C" fn(*mut c_void) -> *mut c_void,
    argument: *mut c_void,
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    created: *mut libc::pthread_t,
    attributes: *const libc::pthread_attr_t,
    routine: extern "C" fn(*mut c_void) -> *mut c_void,
    argument: *mut c_void,
) -> c_int {
    let begin = heirs::heir();
    let Some(me) = PTHREAD_CREATE.simulated() else {
        let start = Box::into_raw(Box::new(Start {
            thread: (),
            begin,
            routine,
            argument,
        }));
        // SAFETY: the caller vouches for the arguments. `begin` takes this box.
        let error =
            unsafe { real::pthread_create()(created, attributes, self::begin, start.cast()) };
        if error != 0 {
            // SAFETY: no thread was started, so nobody else has the box.
            drop(unsafe { Box::from_raw(start) });
        }
        return error;
    };
    let mut stack_size = 0;
    if !attributes.is_null() {
        // SAFETY: the caller vouches for the attributes.
        unsafe { libc::pthread_attr_getstacksize(attributes, &mut stack_size) };
    }
    let (thread, stack) = scheduler::new_thread(me, stack_size);
    let started = outside(|| {
        let start = Box::into_raw(Box::new(Start {
            thread,
            begin,
            routine,
            argument,
        }));
        // SAFETY: `run` takes this box, and ends with the end of the thread. The stack is the new thread's.
        let started = unsafe { baton::start(thread, stack, run, start.cast()) };
        if started.is_err() {
            // SAFETY: no thread was started, so nobody else has the box.
            drop(unsafe { Box::from_raw(start) });
        }
        started
    });
    match started {
        Ok(kernel_thread) => {
            // SAFETY: the caller vouches for the pointer.
            unsafe { created.write(handle(thread)) };
            scheduler::started(me, thread, kernel_thread);
            0
        }
        Err(error) => {
            scheduler::not_started(thread);
            error
        }
    }
}

/// The first function of a thread that is not simulated.
extern "C" fn begin(start: *mut c_void) -> *mut c_void {
    // SAFETY: this is the box that `pthread_create` made for this thread, and nobody else has it.
    let Start {
        begin,
        routine,
        argument,
        ..
    } = *unsafe { Box::from_raw(start.cast::<Start<()>>()) };
    // SAFETY: gettid takes no argument and always succeeds.
    let id = unsafe { libc::gettid() } as usize;
    begin.into_iter().for_each(|begin| begin(id));
    let _stack = SignalStack::new();
    routine(argument)
}

/// The first function of each simulated thread.
unsafe extern "C" fn run(start: *mut c_void) {
    // SAFETY: this is the box that `pthread_create` made for this thread, and nobody else has it.
    let start = *unsafe { Box::from_raw(start.cast::<Start<&'static Thread>>()) };
    let Start {
        thread,
        begin,
        routine,
        argument,
    } = start;
    let _stack = baton::on_kernel_threads().then(SignalStack::new);
    scheduler::enter(thread);
    outside(|| begin.into_iter().for_each(|begin| begin(thread.id)));
    routine(argument);
    destructors::run();
    scheduler::exit(thread);
}

/// # Safety
/// The same as for the C library's function, which compilers use for the destructors of thread-local values.
#[unsafe(no_mangle)]
unsafe extern "C" fn __cxa_thread_atexit_impl(
    destructor: Destructor,
    value: *mut c_void,
    library: *mut c_void,
) -> c_int {
    CXA_THREAD_ATEXIT_IMPL.simulated();
    // A simulated thread's values are destroyed when that thread ends, even those that it first uses inside `outside`.
    if is_simulated() {
        destructors::register(destructor, value);
        return 0;
    }
    // SAFETY: the caller vouches for the arguments.
    unsafe { real::__cxa_thread_atexit_impl()(destructor, value, library) }
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_key_create(
    key: *mut libc::pthread_key_t,
    destructor: Option<Destructor>,
) -> c_int {
    // SAFETY: the caller vouches for the arguments.
    let error = unsafe { real::pthread_key_create()(key, destructor) };
    if error == 0 {
        // SAFETY: the call above has written the key.
        destructors::add_key(unsafe { *key }, destructor);
    }
    error
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(thread: libc::pthread_t, result: *mut *mut c_void) -> c_int {
    match (PTHREAD_JOIN.simulated(), id(thread)) {
        (Some(me), Some(id)) => {
            scheduler::join(me, id);
            if !result.is_null() {
                // SAFETY: the caller vouches for the pointer.
                unsafe { result.write(std::ptr::null_mut()) };
            }
            0
        }
        (None, Some(_)) => libc::ESRCH,
        // SAFETY: the caller vouches for the arguments.
        (_, None) => unsafe { real::pthread_join()(thread, result) },
    }
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_detach(thread: libc::pthread_t) -> c_int {
    if id(thread).is_some() {
        PTHREAD_DETACH.simulated();
        return 0;
    }
    // SAFETY: the caller vouches for the argument.
    unsafe { real::pthread_detach()(thread) }
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_setname_np(thread: libc::pthread_t, name: *const c_char) -> c_int {
    // SAFETY: the function takes no arguments.
    let own = unsafe { libc::pthread_self() } == thread;
    if let Some(me) = PTHREAD_SETNAME_NP.simulated().filter(|_| own) {
        // SAFETY: the caller vouches for the C string.
        let name = unsafe { CStr::from_ptr(name) };
        outside(|| scheduler::set_name(me.id, &name.to_string_lossy()));
        if !baton::on_kernel_threads() {
            return 0;
        }
    }
    // SAFETY: the caller vouches for the arguments.
    unsafe { real::pthread_setname_np()(thread, name) }
}

/// # Safety
/// The same as for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_getattr_np(
    thread: libc::pthread_t,
    attributes: *mut libc::pthread_attr_t,
) -> c_int {
    // SAFETY: the function takes no arguments.
    let own = unsafe { libc::pthread_self() } == thread;
    let simulated = PTHREAD_GETATTR_NP.simulated();
    // The C library cannot answer for a thread without a kernel thread, so this holds inside `outside` too.
    let id = if own {
        this().map(|me| me.id)
    } else {
        simulated.and(id(thread))
    };
    let Some(stack) = id.and_then(scheduler::stack) else {
        // SAFETY: the caller vouches for the arguments.
        return unsafe { real::pthread_getattr_np()(thread, attributes) };
    };
    // std reports a fault in the guard page, which is below the stack, as a stack overflow. New attributes have such a page.
    // SAFETY: the caller vouches for the pointer. The attributes are initialised before they are used.
    unsafe {
        libc::pthread_attr_init(attributes);
        libc::pthread_attr_setstack(attributes, stack.address as *mut c_void, stack.size)
    }
}
