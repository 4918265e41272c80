//! Tells generated values from words and placeholders.

/// For each letter, the letters that commonly follow it in English words and identifiers: about 40 % of all pairs.
#[rustfmt::skip]
const FOLLOWERS: [&str; 26] = [
    "bcdfgiklmnprstuvwxy", "aeijlorsuy", "acehiklortuy", "abdegilmorsuy", "abcdefgilmnpqrstvwxy", "aefilortuy", "aeghilnorsu",
    "aeimortuy", "abcdefglmnoprstvxz", "aeosu", "aeis", "adefilostuy", "abeimopsuy", "acdefgiknostuvy", "abcdfgiklmnoprstuvwxy",
    "aehiloprstuy", "lu", "acdegiklmnorstuvy", "acehiklmopqstuwy", "acehilmoprstuy", "abcdegilmnprst", "aeio", "aehinors",
    "aceipt", "elmnopst", "aeio",
];

/// Words that mark a value as an example.
#[rustfmt::skip]
const PLACEHOLDER_WORDS: &[&str] = &[
    "example", "exampl3", "sample", "placeholder", "redacted", "dummy", "fake", "your", "changeme", "change_me", "change-me",
    "changeit", "changethis", "replace", "insert", "removed", "notreal", "notareal", "not-a-real", "not_a_real", "invalid", "foobar",
    "mock", "todo", "fixme", "goeshere", "_here", "-here", "deadbeef", "qwerty", "lorem", "hidden", "masked", "xxxx", "****", "...", "…",
    "••", "testtest", "testkey", "testtoken", "testing", "abc123", "generate",
    // Published by their makers: Azure's storage and Cosmos DB emulators, Stripe's manual, and the TOTP example.
    "eby8vdm02xno", "c2y6ydjf5/r+", "4ec39hqlyjwd", "bqokikjovbii", "jbswy3dpehpk",
    // The examples of OAuth 2.0 (RFC 6749 and 6750).
    "2yotnfzfejr1", "tgzv3jokf0xg", "gx1fbat3bv", "7fjfp0zbr1kt", "vf9dft4qmt",
];

/// Whether the value reads as words or an identifier. Random text scores 0.2 to 0.4, and identifiers about 0.8.
pub(crate) fn is_wordy(value: &[u8]) -> bool {
    let mut pairs = 0_usize;
    let mut common = 0_usize;
    for (index, pair) in value.windows(2).enumerate() {
        let first = pair[0];
        let second = pair[1];
        if !first.is_ascii_alphanumeric() || !second.is_ascii_alphanumeric() || first.is_ascii_digit() && second.is_ascii_digit()
        {
            continue;
        }
        let next = value.get(index + 2..index + 4).unwrap_or_default();
        let starts_word = second.is_ascii_uppercase() && !next.is_empty() && next.iter().all(u8::is_ascii_lowercase);
        if starts_word && is_common_pair(second, next[0]) && is_common_pair(next[0], next[1]) {
            continue;
        }
        pairs += 1;
        // A capital is part of a word at its start, or among capitals.
        let is_case_plausible = match (first.is_ascii_uppercase(), second.is_ascii_uppercase()) {
            (false, true) => false,
            (true, true) => !value.get(index + 2).is_some_and(u8::is_ascii_lowercase),
            (true, false) => index == 0 || !value[index - 1].is_ascii_uppercase(),
            (false, false) => true,
        };
        common += usize::from(is_case_plausible && is_common_pair(first, second));
    }
    pairs > 0 && common * 100 >= pairs * 66
}

/// Whether the value has five letters in a row that read as part of a word.
pub(crate) fn has_word(value: &[u8]) -> bool {
    value.windows(5).any(|part| part.windows(2).all(|pair| pair[1].is_ascii_lowercase() && is_common_pair(pair[0], pair[1])))
}

fn is_common_pair(first: u8, second: u8) -> bool {
    first.is_ascii_alphabetic()
        && FOLLOWERS[usize::from(first.to_ascii_lowercase() - b'a')].as_bytes().contains(&second.to_ascii_lowercase())
}

/// Whether the value was typed to stand for a secret: it has a telltale word, a run, a sequence or a repeated part.
pub(crate) fn is_placeholder(value: &[u8]) -> bool {
    has_placeholder_word(value) || has_progression(value) || is_repetitive(value)
}

pub(crate) fn has_placeholder_word(value: &[u8]) -> bool {
    let lower = String::from_utf8_lossy(value).to_ascii_lowercase();
    let original = String::from_utf8_lossy(value);
    PLACEHOLDER_WORDS.iter().any(|word| {
        // A short word occurs in random text by chance, but rarely in one case.
        lower.contains(word)
            && lower.match_indices(word).any(|(at, _)| {
                let rest = &original.as_bytes()[at + 1..at + word.len()];
                word.len() > 5 || !rest.iter().any(u8::is_ascii_uppercase) || !rest.iter().any(u8::is_ascii_lowercase)
            })
    })
}

/// `aaaaaaa`, `1234567`, `aBcDeFg`, `9876543`, `a1b2c3d4e5f6` and `000102030405`.
fn has_progression(value: &[u8]) -> bool {
    let needed = if value.len() < 16 { 5 } else { 6 };
    [(1, 0..=0, needed), (1, 1..=1, needed), (1, -1..=-1, needed), (2, 0..=1, 10)].into_iter().any(|(stride, steps, needed)| {
        let mut run = 0;
        value.iter().zip(value.iter().skip(stride)).any(|(first, second)| {
            let difference = i16::from(second.to_ascii_lowercase()) - i16::from(first.to_ascii_lowercase());
            // Base64 writes zero bytes as `A`, and long tokens have fields that are zero.
            let is_padding = difference == 0 && *first == b'A' && value.len() > 80;
            run = if steps.contains(&difference) && !is_padding { run + 1 } else { 0 };
            run >= needed
        })
    })
}

/// Whether fewer than half of the value's triples of characters are distinct.
fn is_repetitive(value: &[u8]) -> bool {
    let mut triples: Vec<&[u8]> = value[..value.len().min(128)].windows(3).collect();
    let count = triples.len();
    triples.sort_unstable();
    triples.dedup();
    triples.len() * 2 <= count
}

/// Whether the value may have come from a random number generator.
pub(crate) fn is_random(value: &[u8]) -> bool {
    !is_wordy(value) && !is_placeholder(value)
}
