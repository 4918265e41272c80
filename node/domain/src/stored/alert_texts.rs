//! Facts that alerts and findings carry in their text, because their stored encoding cannot gain a field.

/// Begins the text of a finding whose threshold is exceeded only by all of a client's replicas together.
pub(crate) const WITH_REPLICAS: &str = "counting every replica, ";
/// Precedes the reference to the manual at the end of an alert's text.
const BEFORE_SECTION: &str = " (manual: ";

/// Whether a finding's text begins with [`WITH_REPLICAS`].
pub(crate) fn counts_replicas(text: &str) -> bool {
    text.starts_with(WITH_REPLICAS)
}

/// `text` with a reference to a section of the manual, such as `operate/alerts.md#a-disk-fills-up`.
#[must_use]
pub fn with_manual(text: &str, section: &str) -> String {
    format!("{text}{BEFORE_SECTION}{section})")
}

/// The section that [`with_manual`] added to a text.
#[must_use]
pub fn manual_section(text: &str) -> Option<&str> {
    text.rsplit_once(BEFORE_SECTION)?.1.strip_suffix(')')
}
