//! Reports the time range and gaps of an audit query's result. The coverage is `None` if the node's release does not state it.

use proto_client::v1;
use serde_json::{Value, json};

use super::{Format, Output, time};

/// Whether the result has no gaps, so that an empty result is conclusive.
pub(crate) fn is_complete(coverage: Option<&v1::Coverage>) -> bool {
    coverage.is_some_and(|coverage| coverage.complete)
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

/// Writes the coverage to standard error. `--quiet` does not hide a gap.
pub(crate) fn note(out: &Output, coverage: Option<&v1::Coverage>) {
    let Some(coverage) = coverage else {
        return out.note("the server's release does not state whether this answer is complete");
    };
    if out.format() == Format::Table {
        let from = if coverage.from_ms == 0 { "the creation of the cluster".to_owned() } else { time::local(coverage.from_ms) };
        let extent = if coverage.complete { "without gaps" } else { "with gaps" };
        out.note(&format!("covers the time from {from} to {}, {extent}", time::local(coverage.to_ms)));
    }
    coverage.gaps.iter().for_each(|gap| out.warn(&format!("incomplete: {}", gap.text)));
    coverage.notes.iter().for_each(|note| out.note(note));
}

/// As [`note`], for a search that returned `count` records. Reaching a limit that the user chose is not a gap.
pub(crate) fn note_search(out: &Output, coverage: Option<&v1::Coverage>, count: usize, chosen_limit: Option<u32>) {
    let is_at_limit = chosen_limit.is_some_and(|limit| limit as usize == count);
    let Some(coverage) = coverage.filter(|coverage| is_at_limit && !coverage.complete) else { return note(out, coverage) };
    let (limits, gaps): (Vec<_>, Vec<_>) = coverage.gaps.iter().cloned().partition(|gap| gap.kind() == Some(v1::GapKind::Limit));
    if gaps.is_empty() {
        coverage.notes.iter().for_each(|note| out.note(note));
    } else {
        note(out, Some(&v1::Coverage { gaps, ..coverage.clone() }));
    }
    if !limits.is_empty() {
        out.note("more records match; raise --limit to see them");
    }
}
