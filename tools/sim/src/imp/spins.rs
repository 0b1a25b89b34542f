//! Shortens the loops in which threads spin before they wait.
//!
//! A receiver of crossbeam's makes up to 127 `pause` instructions before it waits, and one who waits for a lock of std's makes 100: another
//! thread may send something meanwhile, or give the lock back. In a simulation no other thread runs meanwhile, and a `pause` can take as long
//! as a hundred other instructions. So the simulator replaces it in the program's code by an instruction of the same length that does nothing.

use std::ffi::{c_int, c_void};
use std::ops::Range;

/// The first byte of `pause`, the second one, and the first byte of the instruction that does nothing. Their second bytes are the same.
const PAUSE: u8 = 0xf3;
const SECOND: u8 = 0x90;
const NOTHING: u8 = 0x66;

/// How much of the code before and behind a `pause` tells whether it belongs to a loop that only waits.
const BEFORE: usize = 6;
const BEHIND: usize = 24;

/// The smallest size of a page.
const PAGE: usize = 4096;

/// Replaces the `pause` instructions of long loops in this program. Where the kernel lets no program change its code, all stays as it is.
pub(crate) fn shorten() {
    if cfg!(target_arch = "x86_64") {
        let mut code = 0..0;
        // SAFETY: `read` takes this argument.
        unsafe { libc::dl_iterate_phdr(Some(read), (&raw mut code).cast()) };
        shorten_in(code);
    }
}

/// Finds the code of the program, which is the first object.
unsafe extern "C" fn read(
    object: *mut libc::dl_phdr_info,
    _size: libc::size_t,
    code: *mut c_void,
) -> c_int {
    // SAFETY: the C library passes a valid object and the argument of the caller, who waits. The object's headers are in memory.
    let (object, code) = unsafe { (&*object, &mut *code.cast::<Range<usize>>()) };
    let headers =
        unsafe { std::slice::from_raw_parts(object.dlpi_phdr, usize::from(object.dlpi_phnum)) };
    let is_code = |header: &&libc::Elf64_Phdr| {
        header.p_type == libc::PT_LOAD && header.p_flags & libc::PF_X != 0
    };
    if let Some(header) = headers.iter().find(is_code) {
        let begin = (object.dlpi_addr + header.p_vaddr) as usize;
        *code = begin..begin + header.p_memsz as usize;
    }
    1
}

fn shorten_in(code: Range<usize>) {
    // Few pages have such instructions. The access to the pages between them stays as it is.
    for near in pauses(&code).chunk_by(|one, next| next / PAGE <= one / PAGE + 1) {
        let (pages, last) = (near[0] / PAGE * PAGE, near[near.len() - 1]);
        let protect = |access| {
            let access = libc::PROT_READ | libc::PROT_EXEC | access;
            // SAFETY: the pages can be read and run all the time, by other threads too.
            unsafe { libc::mprotect(pages as *mut c_void, last + 1 - pages, access) == 0 }
        };
        if protect(libc::PROT_WRITE) {
            for pause in near {
                // SAFETY: the page can be written now. A thread that runs this code finds one of the two instructions, whole.
                unsafe {
                    std::ptr::with_exposed_provenance_mut::<u8>(*pause).write_volatile(NOTHING)
                };
            }
            protect(0);
        }
    }
}

/// The addresses of the `pause` instructions in loops that only wait.
fn pauses(code: &Range<usize>) -> Vec<usize> {
    // SAFETY: the code is mapped, and nobody changes it before this function returns.
    let bytes = unsafe {
        std::slice::from_raw_parts(
            std::ptr::with_exposed_provenance::<u8>(code.start),
            code.len(),
        )
    };
    let (mut found, mut at) = (Vec::new(), BEFORE);
    while at + BEHIND < bytes.len() {
        let rest = &bytes[at..bytes.len() - BEHIND];
        // SAFETY: these bytes are the slice's. The C library finds them ten times as fast as a loop.
        let next = unsafe { libc::memchr(rest.as_ptr().cast(), PAUSE.into(), rest.len()) };
        if next.is_null() {
            break;
        }
        at = next as usize - code.start;
        if spins(&bytes[at - BEFORE..at + BEHIND]) {
            found.push(next as usize);
        }
        at += 1;
    }
    found
}

/// Whether there is a `pause` behind the first [`BEFORE`] bytes, in a loop that only waits. Nothing else in a program has such bytes: four
/// `pause` in a row, because the compiler has unrolled the loop, or one, and a jump back to it behind a `test` or `dec` of a register.
fn spins(code: &[u8]) -> bool {
    let is_pause = |at: usize| code[at] == PAUSE && code[at + 1] == SECOND;
    let in_a_row = || {
        (0..=BEFORE)
            .step_by(2)
            .any(|first| (0..4).all(|i| is_pause(first + 2 * i)))
    };
    let loops = || {
        (BEFORE + 4..BEHIND + BEFORE - 1).any(|jump| {
            let is_back = matches!(code[jump], 0x74 | 0x75)
                && code[jump + 1] == (BEFORE as u8).wrapping_sub(jump as u8 + 2);
            let is_test = |at: usize| code[at] == 0x85 && code[at + 1] >= 0xc0;
            let is_dec = |at: usize| code[at] == 0xff && code[at + 1] & 0xf8 == 0xc8;
            // Between the test and the jump, std's lock counts with `lea`.
            is_back && (is_test(jump - 2) || is_dec(jump - 2) || is_test(jump - 5))
        })
    };
    is_pause(BEFORE) && (in_a_row() || loops())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::imp::memory;

    /// Where `shorten_in` changes this code, which lies in a page of its own. `number` must differ in each call.
    fn changed(number: usize, text: &[u8]) -> Vec<usize> {
        // The simulator does not use the addresses between its two ranges.
        let page = memory::STACKS.end + (32 + number) * memory::PAGE;
        assert!(memory::map(page, memory::PAGE));
        // SAFETY: the page was mapped for this call alone.
        let code = unsafe {
            std::slice::from_raw_parts_mut(std::ptr::with_exposed_provenance_mut::<u8>(page), 300)
        };
        code[..text.len()].copy_from_slice(text);
        shorten_in(page..page + memory::PAGE);
        let changed: Vec<usize> = (0..text.len()).filter(|i| code[*i] != text[*i]).collect();
        assert!(changed.iter().all(|i| code[*i] == NOTHING));
        changed
    }

    #[test]
    fn only_pauses_in_loops_that_wait_are_replaced() {
        let pause = [PAUSE, SECOND];
        let unrolled = pause.repeat(20);
        // Each with the instructions behind `pause`, as compilers write them.
        let crossbeam = [
            &pause[..],
            &[
                0x89, 0xc2, 0x89, 0xe9, 0xd3, 0xea, 0xff, 0xc0, 0x85, 0xd2, 0x74, 0xf2,
            ],
        ]
        .concat();
        let lock = [
            &pause[..],
            &[
                0x8b, 3, 0x83, 0xf8, 1, 0x75, 7, 0x85, 0xc9, 0x8d, 0x49, 1, 0x75, 0xf0,
            ],
        ]
        .concat();
        let channel = [&pause[..], &[0xff, 0xc8, 0x75, 0xfa]].concat();
        // No loop; a jump to another place; a jump that nothing counts for; and numbers that look like `pause`.
        let others = [
            &pause[..],
            &[0x90; 30],
            &pause,
            &[0xff, 0xc8, 0x75, 0xfb],
            &pause,
            &[0x75, 0xfc],
            &pause,
            &pause,
        ];
        let mut text = vec![0x55; 9];
        let mut expected = Vec::new();
        for (part, pauses) in [
            (unrolled, 20),
            (crossbeam, 1),
            (lock, 1),
            (channel, 1),
            (others.concat(), 0),
        ] {
            expected.extend((0..pauses).map(|i| text.len() + 2 * i));
            text.extend(part);
            text.push(0xc3);
        }
        assert_eq!(changed(0, &text), expected);
        // One alone is replaced too.
        assert_eq!(
            changed(
                1,
                &[&[0x55; 9], &pause[..], &[0xff, 0xc8, 0x75, 0xfa, 0xc3]].concat()
            ),
            [9]
        );
    }
}
