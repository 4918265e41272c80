//! Detects invisible and look-alike characters.

/// Finds an invisible character in `text`:
///
/// - Unicode spaces and format characters, as pasted from web pages, chats and word processors,
/// - a carriage return without a line feed, which `$(cat FILE)` leaves from a Windows file,
/// - other control characters, except tabs and line feeds,
/// - a leading or trailing space or tab, if the text is a single line.
#[must_use]
pub fn find_invisible(text: &str) -> Option<char> {
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let is_invisible = match character {
            '\n' | '\t' => false,
            '\r' => characters.peek() != Some(&'\n'),
            '\u{a0}'
            | '\u{ad}'
            | '\u{2000}'..='\u{200b}'
            | '\u{200e}'..='\u{200f}'
            | '\u{2028}'..='\u{202f}'
            | '\u{2060}'
            | '\u{2066}'..='\u{2069}'
            | '\u{feff}' => true,
            _ => character.is_control(),
        };
        if is_invisible {
            return Some(character);
        }
    }
    let ends = [text.chars().next(), text.chars().next_back()];
    ends.into_iter().flatten().find(|character| matches!(character, ' ' | '\t') && !text.contains('\n'))
}

/// Describes an invisible character by its code point and, for common ones, in words.
#[must_use]
pub fn describe_invisible(character: char) -> String {
    let name = match character {
        ' ' | '\t' => ", a leading or trailing space",
        '\r' => ", from a Windows line ending",
        '\u{a0}' => ", a no-break space",
        _ => "",
    };
    format!("U+{:04X}{name}", u32::from(character))
}

/// Whether this is a typographic quote. Word processors insert them, but parsers do not treat them as quotes.
#[must_use]
pub fn is_typographic_quote(character: char) -> bool {
    matches!(character, '“' | '”' | '„' | '‘' | '’')
}

/// Returns a hint if parsing failed at a typographic quote or an invisible non-ASCII character, as found in pasted text. `rest`
/// starts at the error position.
#[must_use]
pub fn character_hint(rest: &str) -> Option<&'static str> {
    let first = rest.chars().next().filter(|first| !first.is_ascii())?;
    if is_typographic_quote(first) {
        return Some("found a typographic quote: write ' or \" instead");
    }
    find_invisible(&rest[..first.len_utf8()]).map(|_| "found an invisible character, such as a no-break space: retype this line")
}
