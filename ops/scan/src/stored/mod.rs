//! Reads what earlier releases stored. That data never changes, and so neither does the meaning of this code.

mod cp437;

use crate::limits;

/// The paths that a baseline may have for this member of an archive. Releases up to 0.5.0 read a zip member's UTF-8 name as code
/// page 437 if the archive did not flag it, and stored that path.
pub(crate) fn misdecoded_paths(path: &str) -> impl Iterator<Item = String> {
    let starts_max = if path.is_ascii() { 0 } else { limits::MEMBER_STARTS };
    path.rmatch_indices('!').take(starts_max).map(|(at, _)| {
        let (archive, member) = path.split_at(at);
        format!("{archive}{}", cp437::decode(member.as_bytes()))
    })
}
