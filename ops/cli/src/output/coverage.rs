//! Reports what an answer covers, and derives the exit code from that: an incomplete answer exits with 9.

use proto_client::v1;
use serde_json::{Value, json};

use super::{Format, Output, time};
use crate::exit::{Exit, Failure};

/// Fails if an answer that has been printed has gaps. Each gap says what is missing. `--quiet` hides none.
pub(crate) fn require_complete(gaps: impl IntoIterator<Item: Into<String>>) -> Result<(), Failure> {
    let gaps: Vec<String> = gaps.into_iter().map(|gap| super::mask::sanitize(&gap.into())).collect();
    if gaps.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Partial, "the answer is incomplete", gaps.join("\n       "))) }
}

/// The most entries that a list shows.
#[derive(Clone, Copy)]
pub(crate) struct Limit {
    pub(crate) count: u32,
    is_chosen: bool,
}

impl Limit {
    /// `chosen` is the value of `--limit`. Without it, only a table on a terminal stops at `on_terminal`.
    pub(crate) fn new(out: &Output, chosen: Option<u32>, on_terminal: u32) -> Limit {
        let is_for_person = out.is_terminal && out.format() == Format::Table;
        Limit { count: chosen.unwrap_or(if is_for_person { on_terminal } else { u32::MAX }), is_chosen: chosen.is_some() }
    }

    /// Returns the gap of a list that `is_cut` by the limit. Reaching a limit that the user chose is not a gap.
    pub(crate) fn gap(self, out: &Output, is_cut: bool, entries: &str) -> Option<String> {
        let text = is_cut.then(|| format!("more {entries} match; raise --limit to see them"));
        if self.is_chosen {
            text.iter().for_each(|text| out.note(text));
            return None;
        }
        text
    }
}

pub(crate) fn to_json(coverage: Option<&v1::Coverage>) -> Value {
    let Some(coverage) = coverage else { return Value::Null };
    let gap = |gap: &v1::CoverageGap| json!({ "kind": gap.kind, "from": time::utc(gap.from_ms), "to": time::utc(gap.to_ms), "seq": gap.seq, "text": gap.text });
    json!({
        "complete": coverage.complete,
        "from": time::utc(coverage.from_ms),
        "to": time::utc(coverage.to_ms),
        "gaps": coverage.gaps.iter().map(gap).collect::<Vec<_>>(),
        "notes": coverage.notes,
    })
}

/// Writes the period and the notes of an answer to standard error, and returns its gaps.
pub(crate) fn describe(out: &Output, coverage: Option<&v1::Coverage>) -> Vec<String> {
    let Some(coverage) = coverage else { return vec!["the server did not state what its answer covers".to_owned()] };
    if out.format() == Format::Table {
        let from = if coverage.from_ms == 0 { "the creation of the cluster".to_owned() } else { time::local(coverage.from_ms) };
        let extent = if coverage.complete { "without gaps" } else { "with gaps" };
        out.note(&format!("covers the time from {from} to {}, {extent}", time::local(coverage.to_ms)));
    }
    coverage.notes.iter().for_each(|note| out.note(note));
    coverage.gaps.iter().map(|gap| gap.text.clone()).collect()
}

/// Ends a command that has printed an answer with this coverage.
pub(crate) fn finish(out: &Output, coverage: Option<&v1::Coverage>) -> Result<(), Failure> {
    require_complete(describe(out, coverage))
}

/// As [`finish`], for a search of the audit log.
pub(crate) fn finish_search(out: &Output, coverage: &v1::Coverage, limit: Limit) -> Result<(), Failure> {
    let (limits, gaps): (Vec<_>, Vec<_>) = coverage.gaps.iter().cloned().partition(|gap| gap.kind() == Some(v1::GapKind::Limit));
    if limits.is_empty() || !limit.is_chosen {
        return finish(out, Some(coverage));
    }
    limit.gap(out, true, "records");
    if gaps.is_empty() {
        coverage.notes.iter().for_each(|note| out.note(note));
        return Ok(());
    }
    finish(out, Some(&v1::Coverage { gaps, ..coverage.clone() }))
}
