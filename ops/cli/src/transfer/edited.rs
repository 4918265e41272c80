//! Reads the text of `holdfast edit` with the checks of an import. What is stored already always passes them.

use std::collections::BTreeMap;

use super::{Contents, check_brackets, entry, make_relative, mapping, sentence, sentences, unwrapped, values};
use crate::{
    documents::{Flaw, Remark, Remarks, node::Member, yaml},
    value::Plain,
};

/// The top-level entries of a YAML text, which may be empty.
pub(crate) fn members(text: &str) -> Result<Vec<Member>, Flaw> {
    if text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#')) {
        return Ok(Vec::new());
    }
    values::check_document(text)?;
    let (node, remarks) = yaml::read(text)?;
    // An import only notes this, because its file still exists afterwards.
    if let Some((_, line)) = remarks.iter().find(|(remark, _)| *remark == Remark::Comment) {
        return Err(Flaw::new(*line, 0, "` #` starts a comment, which would be lost: put the value in quotes, or remove it"));
    }
    let members = mapping(node)?;
    members.iter().try_for_each(check_brackets)?;
    Ok(members)
}

/// The secrets of a folder. Only added entries can be a pasted document of another program.
pub(crate) fn folder(text: &str, stored: &BTreeMap<String, Plain>) -> Result<Contents, Flaw> {
    let (mut all, added): (Vec<Member>, Vec<Member>) =
        members(text)?.into_iter().partition(|member| stored.contains_key(&member.name));
    let mut remarks = Remarks::new();
    let line = added.first().map_or(0, |member| member.line);
    all.extend(unwrapped(added, line, &mut remarks)?);
    let mut entries = all.into_iter().map(|member| entry(member, &mut remarks)).collect::<Result<Vec<_>, _>>()?;
    make_relative(&mut entries)?;
    Ok(Contents { entries, remarks: sentences(remarks) })
}

/// Checks a changed value, and returns notes on the likely mistakes that the old value did not have.
pub(crate) fn review(path: &str, old: Option<&Plain>, new: &Plain) -> Result<Vec<String>, Flaw> {
    if old.is_none_or(|old| values::check(old, 0).is_ok()) {
        values::check(new, 0).map_err(|flaw| Flaw::new(0, 0, format!("{path}: {flaw}")))?;
    }
    let known = old.map(|old| values::remarks_with_references(old, 0)).unwrap_or_default();
    let found = values::remarks_with_references(new, 0).into_iter().filter(|remark| !known.contains(remark));
    let mut notes: Vec<String> = found.map(|(remark, _)| sentence(remark, "in", path)).collect();
    notes.dedup();
    if notes.is_empty() {
        notes.extend(side_effect(old, new).map(|what| format!("the value in {path} {what}")));
    }
    Ok(notes)
}

/// A change that is easy to overlook in an editor.
fn side_effect(old: Option<&Plain>, new: &Plain) -> Option<&'static str> {
    let trailing = |bytes: &[u8]| bytes.len() - bytes.trim_ascii_end().len();
    let (old, new) = (old.map(Plain::raw), new.raw());
    // A new key or certificate usually ends with one newline.
    let expected = old.as_ref().map_or(usize::from(new.ends_with(b"\n")), |old| trailing(old.as_slice()));
    if new.is_empty() && old.is_some() {
        Some("is now empty; `holdfast secret rollback` restores it")
    } else if new.contains(&b'\r') && old.is_none_or(|old| !old.contains(&b'\r')) {
        Some("has Windows line endings, which are kept")
    } else {
        (trailing(new.as_slice()) > expected).then_some("ends with blank lines or spaces, which are kept")
    }
}
