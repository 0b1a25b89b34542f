//! The runtime for instrumented code. LLVM's ThreadSanitizer pass (`tsan`) replaces each atomic
//! operation with a call to a function in this file.
//!
//! Taking an uncontended lock is a single atomic operation and makes no system call, so the
//! simulator would not otherwise see it. In safe Rust, threads communicate only through atomic
//! operations and through calls that the simulator already intercepts. Switching threads at these
//! operations is therefore enough to produce every observable interleaving.

use super::preemption_points::{Access, visit_point};
use super::scheduler::preemption;
use super::switcher;
use std::arch::naked_asm;
use std::ffi::c_int;
use std::ptr::from_ref;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU16, AtomicU32, AtomicU64};

/// Whether this program contains instrumented code.
static IS_INSTRUMENTED: AtomicBool = AtomicBool::new(false);

/// Returns whether the program was built so that threads can be preempted at any atomic operation,
/// as `make sim-races` does.
pub fn is_instrumented() -> bool {
    IS_INSTRUMENTED.load(SeqCst)
}

/// Called before `main` by each instrumented compilation unit.
#[unsafe(no_mangle)]
extern "C" fn __tsan_init() {
    IS_INSTRUMENTED.store(true, SeqCst);
}

/// A guess at whether an atomic operation acquires a lock or channel slot, releases one, or does
/// neither.
///
/// A thread may be paused for a long time before an `Acquire` or after a `Release`. Pausing at any
/// other operation is no more useful than pausing at the next preemption point, and would make
/// other threads spin while they wait for the operation.
enum AtomicRole {
    /// Tries to acquire a lock or a slot in a channel.
    Acquire,
    /// Releases a lock or a slot in a channel.
    Release,
    Other,
}

impl AtomicRole {
    /// Classifies a swap or compare-and-swap by the value that it stores. Storing zero counts as a
    /// release, because zero marks a lock as free. Storing any other value counts as an
    /// acquisition.
    #[inline]
    fn from_stored_value(value: u64) -> AtomicRole {
        if value == 0 {
            AtomicRole::Release
        } else {
            AtomicRole::Acquire
        }
    }
}

/// Exports a function called `$name` that jumps to `$target`, passing its own return address as the
/// sixth argument. The compiler passes at most five arguments itself.
macro_rules! export_with_return_address {
    ($name:expr, $target:ident) => {
        #[unsafe(naked)]
        #[unsafe(export_name = $name)]
        extern "C" fn trampoline() {
            #[cfg(target_arch = "x86_64")]
            naked_asm!("mov r9, [rsp]", "jmp {}", sym $target);
            #[cfg(target_arch = "aarch64")]
            naked_asm!("mov x5, x30", "b {}", sym $target);
        }
    };
}

/// Defines the function `__tsan_atomic{$bits}_{$name}`, which evaluates `$operation` and gives the
/// scheduler a chance to preempt the calling thread.
///
/// `$word` names the atomic variable, and `$a` and `$b` name the operands. `$role` is the
/// operation's [`AtomicRole`].
macro_rules! define_operation {
    (
        ($bits:literal $atomic:ident $int:ident)
        $name:literal |$word:ident, $a:ident, $b:ident| $role:expr, $operation:expr
    ) => {
        const _: () = {
            extern "C" fn run_operation(
                $word: &$atomic,
                $a: $int,
                $b: $int,
                _: c_int,
                _: c_int,
                return_address: usize,
            ) -> $int {
                // Unlike the address, this offset does not depend on where the program is loaded.
                let code_offset = return_address.wrapping_sub(__tsan_init as *const () as usize);
                let resource = from_ref($word).addr();
                let role = $role;
                match role {
                    AtomicRole::Acquire => {
                        let point = visit_point(code_offset, resource, Access::Acquire);
                        preemption::at_preemption_point(point);
                    }
                    AtomicRole::Release => {}
                    AtomicRole::Other => preemption::at_atomic_operation(),
                }
                let result = $operation;
                if let AtomicRole::Release = role {
                    let point = visit_point(code_offset, resource, Access::Release);
                    preemption::at_preemption_point(point);
                }
                result
            }

            export_with_return_address!(concat!("__tsan_atomic", $bits, "_", $name), run_operation);
        };
    };
}

/// Replaces the value of the atomic variable `$word` with `$new`, and returns the old value.
macro_rules! read_modify_write {
    ($word:ident, |$old:ident| $new:expr) => {
        if switcher::is_on_fiber() {
            // No other fiber can run between the load and the store, so there is no need for a
            // slower atomic instruction.
            let $old = $word.load(Relaxed);
            $word.store($new, Relaxed);
            $old
        } else {
            // Rust 1.99 deprecates `fetch_update`, and Rust 1.88 lacks its replacement.
            loop {
                let $old = $word.load(SeqCst);
                if $word.compare_exchange($old, $new, SeqCst, SeqCst).is_ok() {
                    break $old;
                }
            }
        }
    };
}

/// Defines every atomic operation for one integer width. `$width` consists of the number of bits,
/// the atomic type and the integer type.
macro_rules! define_all_operations {
    ($width:tt) => {
        define_operation!($width "load" |word, _a, _b| AtomicRole::Other, word.load(SeqCst));
        define_operation!($width "store" |word, new, _b| AtomicRole::Other,
            read_modify_write!(word, |_old| new));
        define_operation!($width "exchange" |word, new, _b|
            AtomicRole::from_stored_value(new.into()),
            read_modify_write!(word, |_old| new));
        define_operation!($width "compare_exchange_val" |word, expected, new|
            AtomicRole::from_stored_value(new.into()),
            read_modify_write!(word, |old| if old == expected { new } else { old }));
        define_operation!($width "fetch_add" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| old.wrapping_add(operand)));
        define_operation!($width "fetch_sub" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| old.wrapping_sub(operand)));
        define_operation!($width "fetch_and" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| old & operand));
        define_operation!($width "fetch_or" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| old | operand));
        define_operation!($width "fetch_xor" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| old ^ operand));
        define_operation!($width "fetch_nand" |word, operand, _b| AtomicRole::Other,
            read_modify_write!(word, |old| !(old & operand)));
    };
}

define_all_operations!(("8" AtomicU8 u8));
define_all_operations!(("16" AtomicU16 u16));
define_all_operations!(("32" AtomicU32 u32));
define_all_operations!(("64" AtomicU64 u64));

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_thread_fence(_: c_int) {
    std::sync::atomic::fence(SeqCst);
}

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_signal_fence(_: c_int) {}
