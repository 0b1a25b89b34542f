//! Deprecated aliases for public items that were renamed.

#[doc(hidden)]
#[deprecated(note = "renamed to `has_safety_violation`")]
pub fn breaks_rule() -> bool {
    crate::has_safety_violation()
}
