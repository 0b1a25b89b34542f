//! The places in instrumented code where a thread takes a lock, a place in a channel or the like, or gives it back.

use super::progress;
use super::thread::current;
use crate::strategy::chooser::Site;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU64, AtomicUsize, Ordering::Relaxed};

/// How many sites are told from each other. A program has some hundreds.
const SITES: usize = 1 << 13;

/// For each site, who must be asked when a thread comes there: bits of [`Asked`].
static ASKED: [AtomicU8; SITES] = [const { AtomicU8::new(0) }; SITES];

/// For each site, the time since the simulation began before which the strategy need not be asked.
static RESTS_UNTIL: [AtomicU64; SITES] = [const { AtomicU64::new(0) }; SITES];

/// The addresses of the last two things that the running thread has taken since it got the processor, the last one first.
pub(super) static TAKEN: [AtomicU64; 2] = [const { AtomicU64::new(0) }; 2];

/// The numbers of the sites that the run reaches, in their order, as the file of [`Options::sites`](crate::Options::sites) holds them. A number
/// is odd there; 0: the site has not been reached yet.
static REACHED: OnceLock<&'static [AtomicU16]> = OnceLock::new();

/// How many sites the run has reached.
static COUNT: AtomicUsize = AtomicUsize::new(0);

/// How many sites the file has room for. A run of the hunt reaches some hundred thousands.
const MOST_REACHED: usize = 1 << 26;

/// Who must be asked at a site.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Asked {
    Strategy = 1,
    Trap = 2,
}

/// The site that the running thread has reached: it calls from `caller`, an address in the program, to take what is at `word`. None: it has given
/// something back.
#[inline]
pub(super) fn reached(caller: usize, word: Option<usize>) -> Site {
    let mut is_again = false;
    if let Some(word) = word.map(|word| word as u64) {
        let [last, before_last] = TAKEN.each_ref().map(|taken| taken.load(Relaxed));
        is_again = [last, before_last].contains(&word);
        if last != word {
            TAKEN[0].store(word, Relaxed);
            TAKEN[1].store(last, Relaxed);
        }
    }
    let own = ((caller as u32).wrapping_mul(0x9e37_79b1) >> 20 << 1) as u16;
    let number = REACHED.get().map_or(own, |reached| next_kept(reached, own));
    Site {
        number: usize::from(number) | usize::from(is_again),
        is_again,
    }
}

#[cold]
fn next_kept(reached: &[AtomicU16], own: u16) -> u16 {
    let place = current().and_then(|_| reached.get(COUNT.fetch_add(1, Relaxed)));
    place.map_or(own, |place| kept(place, own))
}

/// The number at a place of the file. If there is none, this program's `own` goes there.
fn kept(place: &AtomicU16, own: u16) -> u16 {
    match place.load(Relaxed) {
        0 => {
            place.store(own | 1, Relaxed);
            own
        }
        number => number & !1,
    }
}

/// Uses this file, which stays complete however the process ends.
pub(super) fn keep(file: &File) -> std::io::Result<()> {
    let size = MOST_REACHED * size_of::<AtomicU16>();
    file.set_len(size as u64)?;
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED);
    // SAFETY: the kernel chooses an address where nothing is.
    let address = unsafe {
        libc::mmap(
            std::ptr::null_mut(),
            size,
            access,
            flags,
            file.as_raw_fd(),
            0,
        )
    };
    if address == libc::MAP_FAILED {
        return Err(std::io::Error::last_os_error());
    }
    // SAFETY: the memory has this size, is never unmapped, and is used only here. All its values are valid.
    let reached = unsafe { std::slice::from_raw_parts(address.cast(), MOST_REACHED) };
    // Ignore the error: a process simulates once.
    let _ = REACHED.set(reached);
    Ok(())
}

/// Whether anybody must be asked when a thread comes to this site.
#[inline]
pub(super) fn matters(site: Site) -> bool {
    match ASKED[site.number].load(Relaxed) {
        0 => false,
        asked if asked == Asked::Strategy as u8 => {
            RESTS_UNTIL[site.number].load(Relaxed) <= progress::elapsed().unwrap_or(0)
        }
        _ => true,
    }
}

/// The strategy need not be asked at this site before this time.
pub(super) fn rest(site: Site, until: u64) {
    RESTS_UNTIL[site.number].store(until, Relaxed);
}

/// The strategy must be asked again wherever it did not say `Never`.
pub(super) fn end_rests() {
    // In a copy of a process, to write to a page takes long.
    RESTS_UNTIL
        .iter()
        .filter(|until| until.load(Relaxed) != 0)
        .for_each(|until| until.store(0, Relaxed));
}

pub(super) fn asks(site: Site, whom: Asked) -> bool {
    ASKED[site.number].load(Relaxed) & whom as u8 != 0
}

/// From now on, this one is not asked at this site.
pub(super) fn forget(site: Site, whom: Asked) {
    let asked = &ASKED[site.number];
    asked.store(asked.load(Relaxed) & !(whom as u8), Relaxed);
}

/// From now on, this one is asked at all sites.
pub(super) fn ask_everywhere(whom: Asked) {
    for asked in &ASKED {
        asked.store(asked.load(Relaxed) | whom as u8, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_program_decides_the_number_of_a_site() {
        let place = AtomicU16::new(0);
        assert_eq!([kept(&place, 0), kept(&place, 8)], [0, 0]);
    }
}
