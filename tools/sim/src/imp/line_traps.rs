//! Finds out which source lines run, by **rewriting the running program's machine code**.
//!
//! Like a debugger's breakpoint, a trap replaces the first instruction of a line with one that
//! raises SIGTRAP. The signal handler notes the address, puts the instruction back and resumes the
//! thread. The program therefore needs no instrumentation, and runs at full speed without traps.

use super::executable::{Executable, set_code_writable};
use super::thread::current_in_any_mode;
use super::{line_table, lock_owners};
use std::ffi::{c_int, c_void};
use std::path::Path;
use std::ptr::{with_exposed_provenance, with_exposed_provenance_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

#[cfg(target_arch = "x86_64")]
mod arch {
    /// The part of an instruction that a trap replaces.
    pub(super) type CodeUnit = u8;

    /// `int3`.
    pub(super) const TRAP: CodeUnit = 0xcc;

    /// Makes the interrupted thread resume at the trap that it ran into, and returns that address.
    pub(super) fn rewind_to_trap(context: &mut libc::ucontext_t) -> usize {
        let instruction_pointer = &mut context.uc_mcontext.gregs[libc::REG_RIP as usize];
        *instruction_pointer -= 1;
        *instruction_pointer as usize
    }

    /// Does nothing, because the processor notices changed code by itself.
    pub(super) fn flush_instruction_cache(_changed: *mut CodeUnit) {}
}

#[cfg(target_arch = "aarch64")]
mod arch {
    /// The part of an instruction that a trap replaces.
    pub(super) type CodeUnit = u32;

    /// `brk #0`.
    pub(super) const TRAP: CodeUnit = 0xd420_0000;

    unsafe extern "C" {
        fn __clear_cache(start: *mut CodeUnit, end: *mut CodeUnit);
    }

    /// Returns the address of the trap that the interrupted thread ran into. It will resume there.
    pub(super) fn rewind_to_trap(context: &mut libc::ucontext_t) -> usize {
        context.uc_mcontext.pc as usize
    }

    pub(super) fn flush_instruction_cache(changed: *mut CodeUnit) {
        // SAFETY: the instruction is mapped, and the call changes no memory.
        unsafe { __clear_cache(changed, changed.wrapping_add(1)) };
    }
}

static TRAPS: OnceLock<LineTraps> = OnceLock::new();

/// A trap for each line of some source files. Only the running thread may use them.
pub(super) struct LineTraps {
    /// The traps, sorted by address.
    traps: Vec<Trap>,
    /// The positions in `traps` of those that were hit since they were set, in order. A trap is
    /// removed when it is hit, so this has room for all.
    hits: Vec<AtomicUsize>,
    hit_count: AtomicUsize,
}

struct Trap {
    address: usize,
    original: arch::CodeUnit,
    /// Whether the thread held a lock when it last hit this trap.
    was_locked: AtomicBool,
}

/// A trap that a thread ran into.
pub(super) struct Hit {
    pub(super) address: usize,
    /// Whether the thread held a parking_lot lock.
    pub(super) is_locked: bool,
}

impl Trap {
    fn write(&self, code: arch::CodeUnit) {
        let place = with_exposed_provenance_mut::<arch::CodeUnit>(self.address);
        // SAFETY: `install` made the page writable. An instruction starts at this address, and it
        // is replaced either by itself or by a trap, which the signal handler undoes.
        unsafe { place.write_volatile(code) };
        arch::flush_instruction_cache(place);
    }
}

impl LineTraps {
    /// Prepares traps for the lines of the wanted files, but does not set them. Returns `None` if
    /// there are no such lines, or if the kernel does not allow writable code.
    ///
    /// A process may call this only once.
    pub(super) fn install(is_wanted: fn(&Path) -> bool) -> Option<&'static LineTraps> {
        let executable = Executable::locate();
        let addresses = line_table::find_line_starts(&executable, is_wanted)?;
        let last_end = addresses.last()? + size_of::<arch::CodeUnit>();
        if !set_code_writable(*addresses.first()?..last_end, true) {
            return None;
        }
        let new_trap = |&address: &usize| Trap {
            address,
            // SAFETY: the address is in the executable's code, which is readable.
            original: unsafe { with_exposed_provenance::<arch::CodeUnit>(address).read() },
            was_locked: AtomicBool::new(false),
        };
        let mut traps: Vec<Trap> = addresses.iter().map(new_trap).collect();
        // The handler could not get past a trap that is part of the program.
        traps.retain(|trap| trap.original != arch::TRAP);
        // SAFETY: an all-zero `sigaction` is valid, and the handler has the right signature.
        unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = handle_sigtrap as *const () as usize;
            action.sa_flags = libc::SA_SIGINFO;
            libc::sigaction(libc::SIGTRAP, &action, std::ptr::null_mut());
        }
        Some(TRAPS.get_or_init(|| LineTraps {
            hits: traps.iter().map(|_| AtomicUsize::new(0)).collect(),
            hit_count: AtomicUsize::new(0),
            traps,
        }))
    }

    /// Sets all traps. Call [`clear`](Self::clear) before setting them again.
    pub(super) fn set(&self) {
        for trap in &self.traps {
            trap.write(arch::TRAP);
        }
    }

    /// Removes all traps, and returns those that were hit, in order.
    pub(super) fn clear(&self) -> Vec<Hit> {
        for trap in &self.traps {
            trap.write(trap.original);
        }
        let mut hits = Vec::new();
        for position in &self.hits[..self.hit_count.swap(0, Relaxed)] {
            let trap = &self.traps[position.load(Relaxed)];
            hits.push(Hit {
                address: trap.address,
                is_locked: trap.was_locked.load(Relaxed),
            });
        }
        hits
    }
}

extern "C" fn handle_sigtrap(_signal: c_int, _info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: with SA_SIGINFO, the kernel passes the context of the interrupted thread.
    let address = arch::rewind_to_trap(unsafe { &mut *context.cast() });
    if let Some(all) = TRAPS.get()
        && let Ok(position) = all
            .traps
            .binary_search_by_key(&address, |trap| trap.address)
    {
        let trap = &all.traps[position];
        trap.write(trap.original);
        // SAFETY: the current thread is live.
        let holds_any_lock = |me| unsafe { lock_owners::holds_any_lock(me) };
        let is_locked = current_in_any_mode().is_some_and(holds_any_lock);
        trap.was_locked.store(is_locked, Relaxed);
        all.hits[all.hit_count.fetch_add(1, Relaxed)].store(position, Relaxed);
    } else {
        std::process::abort();
    }
}
