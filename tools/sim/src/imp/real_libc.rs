//! Access to the original libc functions, which the definitions in `interpose` hide from all other
//! code.

use libc::{clockid_t, pthread_attr_t, pthread_key_t, pthread_t, timespec};
use std::ffi::{CStr, c_char, c_int, c_long, c_void};
use std::sync::atomic::{AtomicPtr, AtomicU32, Ordering};

/// Defines a function `$name` that returns a pointer to the libc function of the same name. The
/// symbol is looked up on the first call and then cached.
macro_rules! real_function {
    ($name:ident: $type:ty) => {
        pub(crate) fn $name() -> $type {
            static CACHED_ADDRESS: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
            const SYMBOL_NAME: &CStr =
                match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
                    Ok(name) => name,
                    Err(_) => unreachable!(),
                };
            let mut address = CACHED_ADDRESS.load(Ordering::Relaxed);
            if address.is_null() {
                address = look_up_libc_symbol(SYMBOL_NAME);
                CACHED_ADDRESS.store(address, Ordering::Relaxed);
            }
            // SAFETY: the pointer is not null, and libc documents the symbol as a function of this
            // type.
            unsafe { std::mem::transmute::<*mut c_void, $type>(address) }
        }
    };
}

/// Returns the function that `name` would refer to if the executable did not define it.
#[cold]
fn look_up_libc_symbol(name: &CStr) -> *mut c_void {
    // SAFETY: `name` is a valid C string.
    let address = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
    if address.is_null() {
        // Even a panic would need these functions.
        std::process::abort();
    }
    address
}

/// The entry function that is passed to `pthread_create`.
pub(crate) type StartRoutine = extern "C" fn(*mut c_void) -> *mut c_void;
/// The destructor of a thread-local variable or of a key's value.
pub(crate) type Destructor = unsafe extern "C" fn(*mut c_void);

real_function!(syscall: unsafe extern "C" fn(c_long, ...) -> c_long);
real_function!(clock_gettime: unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int);
real_function!(nanosleep: unsafe extern "C" fn(*const timespec, *mut timespec) -> c_int);
real_function!(clock_nanosleep:
    unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int);
real_function!(sched_yield: unsafe extern "C" fn() -> c_int);
real_function!(getrandom: unsafe extern "C" fn(*mut c_void, usize, u32) -> isize);
real_function!(pthread_create:
    unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, StartRoutine, *mut c_void)
        -> c_int);
real_function!(pthread_join: unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> c_int);
real_function!(pthread_detach: unsafe extern "C" fn(pthread_t) -> c_int);
real_function!(pthread_setname_np: unsafe extern "C" fn(pthread_t, *const c_char) -> c_int);
real_function!(__cxa_thread_atexit_impl:
    unsafe extern "C" fn(Destructor, *mut c_void, *mut c_void) -> c_int);
real_function!(pthread_key_create:
    unsafe extern "C" fn(*mut pthread_key_t, Option<Destructor>) -> c_int);
real_function!(pthread_getattr_np: unsafe extern "C" fn(pthread_t, *mut pthread_attr_t) -> c_int);

/// Blocks in the kernel until another thread wakes the futex `word`. Returns immediately if `word`
/// does not hold `expected`, and may also return spuriously.
pub(crate) fn futex_wait(word: &AtomicU32, expected: u32) {
    let operation = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG;
    let no_timeout = std::ptr::null::<timespec>();
    // SAFETY: `word` outlives the call. The result does not matter, because callers check the word
    // again.
    unsafe {
        syscall()(
            libc::SYS_futex,
            word.as_ptr(),
            operation,
            expected,
            no_timeout,
        )
    };
}

/// Wakes all kernel threads that are blocked on the futex `word`.
pub(crate) fn futex_wake(word: &AtomicU32) {
    let operation = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: the kernel uses the address only as a key, and does not read or write it.
    unsafe { syscall()(libc::SYS_futex, word.as_ptr(), operation, i32::MAX) };
}
