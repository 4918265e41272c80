//! The placeholder for hidden values, and sanitizing of text for terminals.

/// Replaces a value of any length, so that the length is not revealed either.
pub(crate) const MASK: &str = "••••••••";

/// Escapes control and bidirectional characters, so that untrusted text cannot move the cursor or set the window title.
pub(crate) fn sanitize(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for ch in text.chars() {
        if ch.is_control() || is_bidirectional(ch) { safe.extend(ch.escape_default()) } else { safe.push(ch) }
    }
    safe
}

/// Like [`sanitize`], but preserves newlines and tabs.
pub(crate) fn sanitize_lines(text: &str) -> String {
    let piece = |piece: &str| {
        let words = piece.trim_end_matches(['\n', '\t']);
        sanitize(words) + &piece[words.len()..]
    };
    text.split_inclusive(['\n', '\t']).map(piece).collect()
}

/// Whether the character is a Unicode control that changes the display order of text.
fn is_bidirectional(ch: char) -> bool {
    matches!(ch, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_written_out() {
        assert_eq!(sanitize("a\u{1b}[2Jb\n"), "a\\u{1b}[2Jb\\n");
        assert_eq!(sanitize("grün 🔑"), "grün 🔑");
        assert_eq!(sanitize("a\u{202e}b"), "a\\u{202e}b");
        assert_eq!(sanitize_lines("a\n\tb\u{1b}[2J\r\n"), "a\n\tb\\u{1b}[2J\\r\n");
    }
}
