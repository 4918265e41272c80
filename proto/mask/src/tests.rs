//! No value passes, and no other byte is lost. Encodings come from libraries, not from the code under test.

use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

use super::{masker::REPLACEMENT, *};

/// Masks `text`, cut into chunks of these sizes in turn.
fn mask(patterns: &Patterns, mut text: &[u8], sizes: &[usize]) -> Vec<u8> {
    let mut masker = Masker::default();
    let mut out = Vec::new();
    for size in sizes.iter().cycle() {
        if text.is_empty() {
            break;
        }
        let (chunk, rest) = text.split_at(text.len().min(*size));
        masker.push(patterns, chunk, &mut out);
        text = rest;
    }
    masker.finish(patterns, &mut out);
    out
}

fn masked(value: &str, text: &str) -> String {
    String::from_utf8(mask(&Patterns::new([value]), text.as_bytes(), &[1])).unwrap()
}

fn sizes() -> impl Strategy<Value = Vec<usize>> {
    vec(prop_oneof![1..4_usize, 1..300_usize], 1..6)
}

/// Bytes that are in no text, and in no encoding of one.
fn noise() -> impl Strategy<Value = Vec<u8>> {
    vec(0xf8..=0xff_u8, 0..40)
}

fn encoded(value: &str) -> Vec<String> {
    let json = serde_json::to_string(value).unwrap();
    let url = NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    vec![
        value.to_owned(),
        STANDARD.encode(value),
        STANDARD.encode(format!("{value}\n")),
        URL_SAFE_NO_PAD.encode(value),
        utf8_percent_encode(value, Box::leak(Box::new(url))).to_string(),
        json[1..json.len() - 1].to_owned(),
        value.bytes().map(|byte| format!("{byte:02x}")).collect(),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(37), ..ProptestConfig::default() })]

    #[test]
    fn every_encoding_becomes_one_mask_and_its_surroundings_stay(
        value in "[ -~äß€🔑\t\u{1}]{4,150}", before in noise(), after in noise(), sizes in sizes(),
    ) {
        let patterns = Patterns::new([&value]);
        for form in encoded(&value) {
            let out = mask(&patterns, &[&before, form.as_bytes(), &after].concat(), &sizes);
            prop_assert_eq!(out, [&before, REPLACEMENT, &after].concat(), "{}", form);
        }
    }

    #[test]
    fn a_value_inside_wrapped_base64_is_hidden_and_the_rest_stays(
        value in vec(any::<u8>(), 8..200), before in vec(any::<u8>(), 0..120), after in vec(any::<u8>(), 0..120),
        width in prop::sample::select(vec![60, 64, 76]), end in prop::sample::select(vec!["\n", "\r\n"]), sizes in sizes(),
    ) {
        let text = STANDARD.encode([&before[..], &value, &after].concat());
        let wrapped = text.as_bytes().chunks(width).collect::<Vec<_>>().join(end.as_bytes());
        let out = String::from_utf8(mask(&Patterns::new([&value]), &wrapped, &sizes)).unwrap();
        prop_assert_eq!(out.matches(end).count(), (text.len() - 1) / width);
        let joined = out.replace(end, "");
        let head = joined.split('*').next().unwrap();
        let tail = joined.rsplit('*').next().unwrap();
        // The characters at both ends hold bits of the neighbours, and may go either way; so may a newline and padding.
        let start = (before.len() * 8).div_ceil(6);
        let stop = (before.len() + value.len()) * 8 / 6;
        prop_assert!(text.starts_with(head) && head.len() == start, "{}", out);
        prop_assert!(text[stop..].ends_with(tail) && tail.len() + 6 >= text.len() - stop, "{}", out);
        prop_assert_eq!(joined.replace('*', ""), format!("{head}{tail}"));
    }

    #[test]
    fn each_line_of_a_value_is_hidden_behind_a_loggers_prefix(lines in vec("[a-zA-Z0-9+/]{4,70}", 2..8), sizes in sizes()) {
        let patterns = Patterns::new([lines.join("\n")]);
        let logged: String = lines.iter().map(|line| format!("[·] {line}\r\n")).collect();
        prop_assert_eq!(mask(&patterns, logged.as_bytes(), &sizes), "[·] ***\r\n".repeat(lines.len()).into_bytes());
        for whole in encoded(&lines.join("\n")) {
            let out = mask(&patterns, whole.as_bytes(), &sizes);
            prop_assert!(out.iter().all(|byte| b"*\n".contains(byte)), "{}", whole);
        }
    }

    #[test]
    fn text_without_a_value_passes_unchanged(parts in vec("[a-f]{55,80}|\r|\n|\r\n|hunter|aHVudG|\\PC{0,2}", 0..40), sizes in sizes()) {
        let text = parts.concat();
        prop_assert_eq!(mask(&Patterns::new(["hunter-2-of-9"]), text.as_bytes(), &sizes), text.into_bytes());
    }

    #[test]
    fn overlapping_values_are_hidden_as_a_naive_search_hides_them(values in vec("[xy]{4,9}", 1..5), text in "[xy ]{0,20}[xy]{0,200}", sizes in sizes()) {
        let is_hidden = |at: usize| values.iter().any(|value| {
            (at.saturating_sub(value.len() - 1)..=at).any(|start| text[start..].starts_with(value))
        });
        let shown = |(at, sign): (usize, char)| match (is_hidden(at), at > 0 && is_hidden(at - 1)) {
            (false, _) => sign.to_string(),
            (true, false) => "***".to_owned(),
            (true, true) => String::new(),
        };
        let expected: String = text.char_indices().map(shown).collect();
        prop_assert_eq!(mask(&Patterns::new(&values), text.as_bytes(), &sizes), expected.into_bytes());
    }
}

#[test]
fn the_encoders_of_other_languages_are_known() {
    let value = "a b/ü<'~*";
    for form in [
        r"a b/\u00fc<'~*",
        r"a b\/\u00fc<'~*",
        r"a b/ü\u003c'~*",
        "a%20b/%C3%BC%3C%27~%2A",
        "a%20b%2F%C3%BC%3C'~*",
        "a+b%2F%C3%BC%3C%27%7E*",
        r"a b/ü<'\''~*",
    ] {
        assert_eq!(masked(value, &format!("[{form}]")), "[***]", "{form}");
    }
}

#[test]
fn only_the_possible_start_of_a_value_is_held_back() {
    let patterns = Patterns::new(["hunter2"]);
    let mut masker = Masker::default();
    let mut out = Vec::new();
    masker.push(&patterns, b"done\nPassword: ", &mut out);
    assert_eq!(out, b"done\nPassword: ");
    masker.push(&patterns, b"hunt", &mut out);
    assert_eq!(out, b"done\nPassword: ");
    masker.finish(&patterns, &mut out);
    assert_eq!(out, b"done\nPassword: hunt");
}

#[test]
fn a_short_value_is_not_masked() {
    assert_eq!(masked("1", "exit 1, MQ=="), "exit 1, MQ==");
}
