//! Reads what earlier releases stored. That data never changes, and so neither does the meaning of this code.

pub(crate) mod alert_texts;
pub(crate) mod levels;
pub(crate) mod rejections;
