//! Characters that must not appear as they are in text that other people read.

/// Control characters, line separators, zero-width spaces and bidirectional overrides. The joiners and direction marks that Persian
/// and Hebrew need are not among them.
pub(crate) fn is_hidden(character: char) -> bool {
    character.is_control() || matches!(character, '\u{200b}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}
