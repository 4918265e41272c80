//! The warnings of one call. A handler adds them with `Caller::warn`, and they are sent in the metadata of a successful response.

use node_domain::limits;
use parking_lot::Mutex;
use std::sync::Arc;

/// In base64 this fits the 4 KiB that nginx allows for the headers of a response.
const ALL_BYTES_MAX: usize = 2000;
const ONE_BYTES_MAX: usize = 1000;

/// A call's list of warnings, shared by its clones.
#[derive(Clone, Debug, Default)]
pub struct Warnings(Arc<Mutex<Vec<String>>>);

impl Warnings {
    pub(super) fn add(&self, text: String) {
        let mut all = self.0.lock();
        let text = limits::truncate(text, ONE_BYTES_MAX);
        if !all.contains(&text) {
            all.push(text);
        }
    }

    /// Passes each warning to `append`. Those beyond the size limit are replaced by a final warning with their count.
    pub(super) fn for_each(&self, mut append: impl FnMut(&str)) {
        let all = self.0.lock();
        let mut bytes = 0;
        for (at, text) in all.iter().enumerate() {
            bytes += text.len();
            if bytes > ALL_BYTES_MAX {
                append(&format!("further warnings that are not shown: {}", all.len() - at));
                break;
            }
            append(text);
        }
    }
}
