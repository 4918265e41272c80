//! Masks for a CI runner, which replaces fixed strings in one line of its log at a time.

use std::collections::BTreeSet;

use base64::{Engine, engine::general_purpose::STANDARD};
use proto_mask::{VALUE_BYTES_MIN, encodings};
use zeroize::Zeroizing;

/// Where `base64` and `openssl` wrap their output.
const BASE64_COLUMNS: [usize; 2] = [76, 64];
/// The shortest piece of base64 that is masked. The last line may be little more than padding.
const BASE64_LINE_MIN: usize = 8;
/// Encoders wrap between groups of this many characters.
const BASE64_GROUP: usize = 4;
/// Values up to this size get one mask per byte. Longer ones get fewer, because a runner compares every line with every mask.
const FINE_BYTES_MAX: usize = 256;
const COARSE_PIECE: usize = 16;

/// Returns the single-line encodings of `values`, in the order in which to replace them. Multi-line forms are omitted, because
/// the runner would mask each of their lines, even a lone `{`.
pub(crate) fn line_masks(values: &[Zeroizing<Vec<u8>>]) -> Vec<String> {
    let mut masks = whole_forms(values);
    let mut seen = BTreeSet::new();
    masks.extend(values.iter().flat_map(|value| base64_pieces(value)));
    masks.retain(|mask| seen.insert(mask.clone()));
    masks
}

fn whole_forms(values: &[Zeroizing<Vec<u8>>]) -> Vec<String> {
    let mut forms = BTreeSet::new();
    for value in values.iter().filter(|value| value.len() >= VALUE_BYTES_MIN) {
        forms.extend(encodings::all(value).into_iter().filter_map(|form| String::from_utf8(form).ok()));
        for encoded in [STANDARD.encode(value), STANDARD.encode([value.as_slice(), b"\n"].concat())] {
            let lines = BASE64_COLUMNS.into_iter().flat_map(|columns| encoded.as_bytes().chunks(columns));
            forms.extend(
                lines.filter(|line| line.len() >= BASE64_LINE_MIN).map(|line| String::from_utf8_lossy(line).into_owned()),
            );
        }
    }
    // A runner may decode an escaped %0A twice, and then never match the whole form. So mask the pieces between encoded line
    // breaks too.
    let escaped_lines = |form: &String| ["%0D", "%0d", "%0a"].iter().fold(form.clone(), |form, end| form.replace(end, "%0A"));
    let pieces = forms.iter().map(escaped_lines).flat_map(|form| form.split("%0A").map(str::to_owned).collect::<Vec<_>>());
    // Ignore URL-encoded spaces when measuring a piece, so that mere indentation is not masked.
    forms.extend(pieces.filter(|piece| piece.replace("%20", "").trim_matches('+').len() >= VALUE_BYTES_MIN).collect::<Vec<_>>());
    let mut forms: Vec<_> =
        forms.into_iter().filter(|form| form.trim().len() >= VALUE_BYTES_MIN && !form.contains(['\n', '\r'])).collect();
    // Longest first: if a runner replaced a short form inside a long one, the long one would no longer match.
    forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
    forms
}

/// After a prefix of unknown length, the base64 of a value may be wrapped between any two groups. Pieces of it still match.
fn base64_pieces(value: &[u8]) -> Vec<String> {
    let (length, step) =
        if value.len() <= FINE_BYTES_MAX { (BASE64_LINE_MIN, BASE64_GROUP) } else { (COARSE_PIECE, COARSE_PIECE) };
    let mut pieces = Vec::new();
    for (encoded, range) in encodings::embedded_base64(value).into_iter().filter(|(_, range)| range.len() >= length) {
        let starts = (0..range.end).step_by(step).map(|start| start.clamp(range.start, range.end - length));
        pieces.extend(starts.map(|start| encoded[start..start + length].to_owned()));
    }
    pieces
}
