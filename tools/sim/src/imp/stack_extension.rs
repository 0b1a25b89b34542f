//! Gives real threads room for deep recursion, which does not count toward a limit on data.
//!
//! Such a limit counts a whole stack, but not its guard area. So each thread gets a huge one, and
//! replaces most of it with a mapping that grows down, which Linux does not count either.

use super::address_space::{IS_ADDRESS_SPACE_LIMITED, MAX_PAGE_BYTES};
use super::real_libc;
use crate::os::DEEP_STACK_BYTES;

/// Returns the attributes for a thread that will call [`extend_own_stack`].
pub(crate) fn reserve(mut attributes: libc::pthread_attr_t) -> Option<libc::pthread_attr_t> {
    // SAFETY: the call only stores the size in the attributes.
    unsafe { libc::pthread_attr_setguardsize(&mut attributes, DEEP_STACK_BYTES + MAX_PAGE_BYTES) };
    (!*IS_ADDRESS_SPACE_LIMITED).then_some(attributes)
}

/// Turns the calling thread's guard area into stack. libc unmaps both when the thread is gone.
///
/// # Safety
/// The thread must have been started with attributes from [`reserve`].
pub(crate) unsafe fn extend_own_stack() {
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED | libc::MAP_GROWSDOWN;
    // SAFETY: the attributes are initialized before use. The mapping replaces only the guard area.
    unsafe {
        let mut attributes = std::mem::zeroed();
        if real_libc::pthread_getattr_np()(libc::pthread_self(), &mut attributes) == 0 {
            let mut bottom = std::ptr::null_mut();
            libc::pthread_attr_getstack(&attributes, &mut bottom, &mut 0);
            libc::pthread_attr_destroy(&mut attributes);
            let start = bottom.wrapping_byte_sub(DEEP_STACK_BYTES);
            libc::mmap(start, DEEP_STACK_BYTES, protection, flags, -1, 0);
        }
    }
}
