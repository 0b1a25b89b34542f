//! The atomic operations of instrumented code. The compiler replaces each of them by a call of a function here (LLVM's pass `tsan`).
//!
//! Taking a free lock needs no system call: it is one atomic operation. In safe Rust, threads learn of each other only by such operations
//! and by calls that the simulator knows anyway. So another thread need run only at these, and all else that can happen happens there.

use super::{baton, scheduler, sites};
use std::arch::naked_asm;
use std::ffi::c_int;
use std::ptr::from_ref;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU16, AtomicU32, AtomicU64};

/// True if this program has such code.
static ARE_CALLS: AtomicBool = AtomicBool::new(false);

/// True if the program was built so that a thread can lose the processor at any atomic operation (`make sim-races`).
pub fn are_calls() -> bool {
    ARE_CALLS.load(SeqCst)
}

/// Each instrumented part of the program calls this before `main`.
#[unsafe(no_mangle)]
extern "C" fn __tsan_init() {
    ARE_CALLS.store(true, SeqCst);
}

/// Defines a function with this name that adds the address to which it returns as the sixth argument, and goes on in another function.
macro_rules! pass_caller {
    ($name:expr, $to:ident) => {
        #[unsafe(naked)]
        #[unsafe(export_name = $name)]
        extern "C" fn call() {
            #[cfg(target_arch = "x86_64")]
            naked_asm!("mov r9, [rsp]", "jmp {}", sym $to);
            #[cfg(target_arch = "aarch64")]
            naked_asm!("mov x5, x30", "b {}", sym $to);
        }
    };
}

/// Defines the function `__tsan_atomicBITS_NAME`. It lets other threads run, and does the operation. `takes`: whether the thread takes a lock or a
/// place in a channel, if that is free, or gives one back; None: neither. Before the first, and after the second, it may pause for long. At other
/// operations, a pause is as good as one before the next step, and others would wait for it in loops. The last argument is the address to which
/// the function returns; compilers pass up to five arguments.
macro_rules! operation {
    (($bits:literal $atomic:ident $int:ident) $name:literal |$word:ident, $a:ident, $b:ident| $takes:expr, $result:expr) => {
        const _: () = {
            extern "C" fn operate(
                $word: &$atomic,
                $a: $int,
                $b: $int,
                _: c_int,
                _: c_int,
                caller: usize,
            ) -> $int {
                let site = |word| {
                    sites::reached(caller.wrapping_sub(__tsan_init as *const () as usize), word)
                };
                match $takes {
                    Some(true) => scheduler::at_site(site(Some(from_ref($word).addr()))),
                    Some(false) => {}
                    None => scheduler::at_operation(),
                }
                let result = $result;
                if $takes == Some(false) {
                    scheduler::at_site(site(None));
                }
                result
            }

            pass_caller!(concat!("__tsan_atomic", $bits, "_", $name), operate);
        };
    };
}

/// Replaces the value of a word, and returns the old one.
macro_rules! replace {
    ($word:ident, |$old:ident| $new:expr) => {
        if baton::on_shared_kernel_thread() {
            // No other thread runs between the two steps, so they need not be atomic for the processor, which would take longer.
            let $old = $word.load(Relaxed);
            $word.store($new, Relaxed);
            $old
        } else {
            $word.fetch_update(SeqCst, SeqCst, |$old| Some($new)).unwrap_or_else(|old| old)
        }
    };
}

/// Defines all operations on words of a kind: the bits, the atomic type and the number's.
macro_rules! operations {
    ($kind:tt) => {
        operation!($kind "load" |word, _a, _b| None, word.load(SeqCst));
        operation!($kind "store" |word, new, _b| None, replace!(word, |_old| new));
        operation!($kind "exchange" |word, new, _b| Some(new != 0), replace!(word, |_old| new));
        operation!($kind "compare_exchange_val" |word, expected, new| Some(new != 0),
            replace!(word, |old| if old == expected { new } else { old }));
        operation!($kind "fetch_add" |word, by, _b| None, replace!(word, |old| old.wrapping_add(by)));
        operation!($kind "fetch_sub" |word, by, _b| None, replace!(word, |old| old.wrapping_sub(by)));
        operation!($kind "fetch_and" |word, by, _b| None, replace!(word, |old| old & by));
        operation!($kind "fetch_or" |word, by, _b| None, replace!(word, |old| old | by));
        operation!($kind "fetch_xor" |word, by, _b| None, replace!(word, |old| old ^ by));
        operation!($kind "fetch_nand" |word, by, _b| None, replace!(word, |old| !(old & by)));
    };
}

operations!(("8" AtomicU8 u8));
operations!(("16" AtomicU16 u16));
operations!(("32" AtomicU32 u32));
operations!(("64" AtomicU64 u64));

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_thread_fence(_: c_int) {
    std::sync::atomic::fence(SeqCst);
}

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_signal_fence(_: c_int) {}
