//! Parses the text from `holdfast edit` with the checks of an import. Values that are already stored always pass.

use std::collections::BTreeMap;

use super::{
    Contents, check_brackets, convert_member, expect_mapping, format_warning, format_warnings, make_relative, unwrap_manifest,
    values,
};
use crate::{
    documents::{ParseError, Warning, Warnings, node::Member, yaml},
    value::Plain,
};

/// The top-level entries of a YAML text, which may be empty.
pub(crate) fn parse_members(text: &str) -> Result<Vec<Member>, ParseError> {
    if text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#')) {
        return Ok(Vec::new());
    }
    values::check_document(text)?;
    let (node, warnings) = yaml::read(text)?;
    // For an import this is only a warning, because the source file remains. Here the comment's text would be lost.
    if let Some((_, line)) = warnings.iter().find(|(warning, _)| *warning == Warning::Comment) {
        return Err(ParseError::new(
            *line,
            0,
            "` #` starts a comment, which would be lost: put the value in quotes, or remove it",
        ));
    }
    let members = expect_mapping(node)?;
    members.iter().try_for_each(check_brackets)?;
    Ok(members)
}

/// Parses the edited secrets of a folder. Only new entries are checked for being another program's document, such as a pasted
/// Kubernetes manifest.
pub(crate) fn parse_folder(text: &str, stored: &BTreeMap<String, Plain>) -> Result<Contents, ParseError> {
    let (mut all, added): (Vec<Member>, Vec<Member>) =
        parse_members(text)?.into_iter().partition(|member| stored.contains_key(&member.name));
    let mut warnings = Warnings::new();
    let line = added.first().map_or(0, |member| member.line);
    all.extend(unwrap_manifest(added, line, &mut warnings)?);
    let mut entries = all.into_iter().map(|member| convert_member(member, &mut warnings)).collect::<Result<Vec<_>, _>>()?;
    make_relative(&mut entries)?;
    Ok(Contents { entries, warnings: format_warnings(warnings), ..Contents::default() })
}

/// Checks a changed value, and returns notes on the likely mistakes that the old value did not have.
pub(crate) fn review(path: &str, old: Option<&Plain>, new: &Plain) -> Result<Vec<String>, ParseError> {
    if old.is_none_or(|old| values::check(old, 0).is_ok()) {
        values::check(new, 0).map_err(|error| ParseError::new(0, 0, format!("{path}: {error}")))?;
    }
    let known = old.map(|old| values::all_warnings(old, 0)).unwrap_or_default();
    let found = values::all_warnings(new, 0).into_iter().filter(|warning| !known.contains(warning));
    let mut notes: Vec<String> = found.map(|(warning, _)| format_warning(warning, "in", path)).collect();
    notes.dedup();
    if notes.is_empty() {
        notes.extend(side_effect(old, new).map(|what| format!("the value in {path} {what}")));
    }
    Ok(notes)
}

/// A change that is easy to overlook in an editor.
fn side_effect(old: Option<&Plain>, new: &Plain) -> Option<&'static str> {
    let trailing = |bytes: &[u8]| bytes.len() - bytes.trim_ascii_end().len();
    let old = old.map(Plain::raw);
    let new = new.raw();
    // A new key or certificate usually ends with one newline.
    let expected = old.as_ref().map_or(usize::from(new.ends_with(b"\n")), |old| trailing(old.as_slice()));
    if new.contains(&b'\r') && old.is_none_or(|old| !old.contains(&b'\r')) {
        Some("has Windows line endings, which are kept")
    } else {
        (trailing(new.as_slice()) > expected).then_some("ends with blank lines or spaces, which are kept")
    }
}
