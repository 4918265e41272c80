//! Appends a reference to the manual to an alert's text. It is not a separate field, because the encoding of stored alerts is
//! fixed.

const PREFIX: &str = " (manual: ";

/// `text` with a reference to a section of the manual, such as `operate/alerts.md#a-disk-fills-up`.
#[must_use]
pub fn with_manual(text: &str, section: &str) -> String {
    format!("{text}{PREFIX}{section})")
}

/// The section that [`with_manual`] added to a text.
#[must_use]
pub fn manual_section(text: &str) -> Option<&str> {
    text.rsplit_once(PREFIX)?.1.strip_suffix(')')
}
