//! Finds and masks tokens in text.

/// What the texts of tokens, wrapping tokens and secret ids start with.
const PREFIXES: [&str; 3] = ["hf_", "hfs_", "hfw_"];
/// The minimum number of hex digits after a prefix that distinguishes a token from an ordinary word.
const DIGITS_MIN: usize = 16;
/// The replacement for a masked token.
const MASK: &str = "[a token]";

/// Whether any part of `text` looks like a token, a wrapping token or a secret id.
#[must_use]
pub fn contains_token(text: &str) -> bool {
    find_token(text).is_some()
}

/// Masks everything in `text` that looks like a token.
#[must_use]
pub fn mask_tokens(text: String) -> String {
    let Some(first) = find_token(&text) else { return text };
    let mut clean = String::with_capacity(text.len());
    let mut rest = text.as_str();
    let mut next = Some(first);
    while let Some((start, end)) = next {
        clean.push_str(&rest[..start]);
        clean.push_str(MASK);
        rest = &rest[end..];
        next = find_token(rest);
    }
    clean.push_str(rest);
    clean
}

/// Where the first token starts and ends.
fn find_token(text: &str) -> Option<(usize, usize)> {
    let mut starts = text.match_indices("hf").map(|(start, _)| start);
    starts.find_map(|start| {
        let rest = &text[start..];
        let prefix = PREFIXES.iter().find(|prefix| rest.starts_with(**prefix))?;
        let digits = rest[prefix.len()..].bytes().take_while(u8::is_ascii_hexdigit).count();
        (digits >= DIGITS_MIN).then_some((start, start + prefix.len() + digits))
    })
}
