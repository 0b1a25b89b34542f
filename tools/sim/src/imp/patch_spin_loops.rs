//! Speeds up spin loops on x86-64 by **rewriting the running program's machine code**.
//!
//! Before it blocks, a crossbeam receiver executes up to 127 `pause` instructions, and a thread
//! that waits for a std mutex executes 100, in the hope that another thread will send a message or
//! unlock in the meantime. In a simulation, no other thread runs in the meantime, and one `pause`
//! can take as long as a hundred other instructions. This module replaces those `pause`
//! instructions with a `nop` of the same length.
//!
//! That saved 19% of the time for simulating 3A at commit c48ba3b0, and it changes no run.

use super::executable::{locate_code, set_code_writable};
use std::ops::Range;
use std::ptr::{with_exposed_provenance, with_exposed_provenance_mut};

/// The encoding of the `pause` instruction.
const PAUSE_INSTRUCTION: [u8; 2] = [0xf3, 0x90];

/// The first byte of the two-byte `nop` instruction. Its second byte is the same as that of
/// `pause`, so a patch changes only one byte.
const NOP_FIRST_BYTE: u8 = 0x66;

/// The number of bytes before a `pause` that are examined to recognize a spin loop.
const BYTES_BEFORE_PAUSE: usize = 6;

/// The number of bytes, starting at a `pause`, that are examined to recognize a spin loop.
const LOOKAHEAD_BYTES: usize = 24;

/// The page size on x86-64.
const PAGE_BYTES: usize = 4096;

/// Replaces the `pause` instructions in the executable's spin loops. Does nothing on other
/// architectures, or if the kernel does not allow writable code.
pub(crate) fn patch_executable() {
    if cfg!(target_arch = "x86_64") {
        patch_code_range(locate_code());
    }
}

fn patch_code_range(code: Range<usize>) {
    // Few pages need a patch. Handle each run of adjacent pages separately, so that the protection
    // of the pages in between does not change.
    let pauses = find_spin_loop_pauses(&code);
    for group in pauses.chunk_by(|a, b| b / PAGE_BYTES <= a / PAGE_BYTES + 1) {
        let patched = group[0]..group[group.len() - 1] + 1;
        if set_code_writable(patched.clone(), true) {
            for address in group {
                // SAFETY: the page is now writable. Only one byte changes, so a thread that is
                // executing this code sees either the whole old or the whole new instruction.
                unsafe {
                    with_exposed_provenance_mut::<u8>(*address).write_volatile(NOP_FIRST_BYTE)
                };
            }
            set_code_writable(patched, false);
        }
    }
}

/// Returns the addresses of the `pause` instructions in `code` that belong to spin loops.
fn find_spin_loop_pauses(code: &Range<usize>) -> Vec<usize> {
    // SAFETY: the code is mapped, and is not modified until this function has returned.
    let bytes = unsafe {
        std::slice::from_raw_parts(with_exposed_provenance::<u8>(code.start), code.len())
    };
    let mut addresses = Vec::new();
    let mut offset = BYTES_BEFORE_PAUSE;
    while offset + LOOKAHEAD_BYTES < bytes.len() {
        let rest = &bytes[offset..bytes.len() - LOOKAHEAD_BYTES];
        // `memchr` is ten times as fast as a plain loop.
        // SAFETY: the pointer and the length come from a valid slice.
        let candidate = unsafe {
            libc::memchr(
                rest.as_ptr().cast(),
                PAUSE_INSTRUCTION[0].into(),
                rest.len(),
            )
        };
        if candidate.is_null() {
            break;
        }
        offset = candidate as usize - code.start;
        if is_spin_loop_pause(&bytes[offset - BYTES_BEFORE_PAUSE..offset + LOOKAHEAD_BYTES]) {
            addresses.push(candidate as usize);
        }
        offset += 1;
    }
    addresses
}

/// Returns whether `window` has a spin loop's `pause` instruction at offset [`BYTES_BEFORE_PAUSE`].
///
/// The two bytes of `pause` can also occur inside other instructions, so this accepts only two
/// patterns that occur nowhere else:
///
/// - four `pause` instructions in a row, from a loop that the compiler has unrolled;
/// - a `pause`, followed by a `test` or `dec` of a register and a conditional jump back to the
///   `pause`.
fn is_spin_loop_pause(window: &[u8]) -> bool {
    const JZ_OPCODE: u8 = 0x74;
    const JNZ_OPCODE: u8 = 0x75;
    let is_pause =
        |at: usize| window[at] == PAUSE_INSTRUCTION[0] && window[at + 1] == PAUSE_INSTRUCTION[1];
    let is_register_test = |at: usize| window[at] == 0x85 && window[at + 1] >= 0xc0;
    let is_register_dec = |at: usize| window[at] == 0xff && window[at + 1] & 0xf8 == 0xc8;
    let starts_four_pauses = |first: usize| (0..4).all(|i| is_pause(first + 2 * i));
    let closes_loop = |jump: usize| {
        let displacement_to_pause = (BYTES_BEFORE_PAUSE as u8).wrapping_sub(jump as u8 + 2);
        let jumps_back = matches!(window[jump], JZ_OPCODE | JNZ_OPCODE)
            && window[jump + 1] == displacement_to_pause;
        // std's mutex updates its counter with a three-byte `lea` between the test and the jump.
        jumps_back
            && (is_register_test(jump - 2)
                || is_register_dec(jump - 2)
                || is_register_test(jump - 5))
    };
    if !is_pause(BYTES_BEFORE_PAUSE) {
        return false;
    }
    (0..=BYTES_BEFORE_PAUSE).step_by(2).any(starts_four_pauses)
        || (BYTES_BEFORE_PAUSE + 4..BYTES_BEFORE_PAUSE + LOOKAHEAD_BYTES - 1).any(closes_loop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::imp::address_space::{MAX_PAGE_BYTES, STACKS_RANGE, map_fixed};

    /// Copies `original` to a fresh page, patches that page, and returns the offsets of the bytes
    /// that changed. Each call must use a different `page_index`.
    fn patched_offsets(page_index: usize, original: &[u8]) -> Vec<usize> {
        // The simulator does not use the addresses between its two ranges.
        let page = STACKS_RANGE.end + (32 + page_index) * MAX_PAGE_BYTES;
        assert!(map_fixed(page, MAX_PAGE_BYTES));
        // SAFETY: the page was mapped for this call alone.
        let code =
            unsafe { std::slice::from_raw_parts_mut(with_exposed_provenance_mut::<u8>(page), 300) };
        code[..original.len()].copy_from_slice(original);
        patch_code_range(page..page + MAX_PAGE_BYTES);
        let changed: Vec<usize> = (0..original.len())
            .filter(|i| code[*i] != original[*i])
            .collect();
        assert!(changed.iter().all(|i| code[*i] == NOP_FIRST_BYTE));
        changed
    }

    #[test]
    fn only_pauses_in_spin_loops_are_patched() {
        const RET_OPCODE: u8 = 0xc3;
        let padding = [0x55; 9];
        let pause_then = |instructions: &[u8]| [&PAUSE_INSTRUCTION, instructions].concat();
        // These loops were taken from compiler output.
        let unrolled_loop = PAUSE_INSTRUCTION.repeat(20);
        let crossbeam_loop = pause_then(&[
            0x89, 0xc2, 0x89, 0xe9, 0xd3, 0xea, 0xff, 0xc0, 0x85, 0xd2, 0x74, 0xf2,
        ]);
        let mutex_loop = pause_then(&[
            0x8b, 3, 0x83, 0xf8, 1, 0x75, 7, 0x85, 0xc9, 0x8d, 0x49, 1, 0x75, 0xf0,
        ]);
        let channel_loop = pause_then(&[0xff, 0xc8, 0x75, 0xfa]);
        let not_spin_loops = [
            // There is no loop.
            pause_then(&[0x90; 30]),
            // The jump has a different target.
            pause_then(&[0xff, 0xc8, 0x75, 0xfb]),
            // The loop has no counter.
            pause_then(&[0x75, 0xfc]),
            // This could be a constant that merely looks like two `pause` instructions.
            PAUSE_INSTRUCTION.repeat(2),
        ];
        let mut code = padding.to_vec();
        let mut expected = Vec::new();
        for (snippet, patch_count) in [
            (&unrolled_loop, 20),
            (&crossbeam_loop, 1),
            (&mutex_loop, 1),
            (&channel_loop, 1),
            (&not_spin_loops.concat(), 0),
        ] {
            expected.extend((0..patch_count).map(|i| code.len() + 2 * i));
            code.extend(snippet);
            code.push(RET_OPCODE);
        }
        assert_eq!(patched_offsets(0, &code), expected);

        // A page with only one `pause` is patched too.
        let code = [&padding[..], &channel_loop, &[RET_OPCODE]].concat();
        assert_eq!(patched_offsets(1, &code), [padding.len()]);
    }
}
