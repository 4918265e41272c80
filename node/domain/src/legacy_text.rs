//! Recognizes text that released versions stored. It must never change.

pub(crate) mod stored;
