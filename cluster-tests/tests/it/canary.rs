//! Searches files for canaries, which are secret values that a test has stored, in every encoding in which they could leak.

use aho_corasick::AhoCorasick;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::path::PathBuf;

/// A value that must not be found, in each of its encodings.
pub(crate) struct Canary {
    pub(crate) what: &'static str,
    pub(crate) forms: Vec<Vec<u8>>,
}

impl Canary {
    pub(crate) fn new(what: &'static str, text: &str) -> Canary {
        let mut planted = Canary::of_bytes(what, text.as_bytes());
        planted.forms.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        planted
    }

    pub(crate) fn of_bytes(what: &'static str, bytes: &[u8]) -> Canary {
        let hex: String = storage_crypto::hex::encode(bytes);
        let mut forms = vec![bytes.to_vec(), hex.clone().into_bytes(), hex.to_uppercase().into_bytes()];
        forms.push(bytes.iter().rev().copied().collect());
        // Base64 at each of the three alignments, keeping only the part that does not depend on the surrounding bytes.
        forms.extend((0..3).map(|offset| base64_core(bytes, offset)));
        Canary { what, forms }
    }
}

fn base64_core(bytes: &[u8], offset: usize) -> Vec<u8> {
    let rest = &bytes[(3 - offset) % 3..];
    BASE64_STANDARD.encode(&rest[..rest.len() / 3 * 3]).into_bytes()
}

/// Describes every occurrence of a planted value in these files.
pub(crate) fn hits(files: &[PathBuf], planted: &[Canary]) -> Vec<String> {
    let forms =
        planted.iter().flat_map(|planted| planted.forms.iter().enumerate().map(|(form, needle)| (planted.what, form, needle)));
    let forms: Vec<_> = forms.collect();
    let search = AhoCorasick::new(forms.iter().map(|(_, _, needle)| needle)).unwrap();
    let mut hits = Vec::new();
    for file in files {
        let bytes = std::fs::read(file).unwrap();
        for hit in search.find_overlapping_iter(&bytes) {
            let (what, form, _) = forms[hit.pattern().as_usize()];
            hits.push(format!("{what} (form {form}) in {} at {}", file.display(), hit.start()));
        }
    }
    hits
}

pub(crate) fn random_text(prefix: &str) -> String {
    format!("{prefix}{}", uuid::Uuid::new_v4().simple())
}
