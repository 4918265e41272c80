//! Splits JSON one level deep, keeping each value as its original text so that numbers lose no precision.

use serde::de::{DeserializeOwned, IgnoredAny};

/// Returns the members of an object, or `None` if the text is not an object.
pub(super) fn members(text: &str) -> Option<Vec<(String, &str)>> {
    split_items(text, ['{', '}'], |text| {
        let (name, rest) = parse_first::<String>(text)?;
        let (value, rest) = split_value(rest.trim_start().strip_prefix(':')?)?;
        Some(((name, value), rest))
    })
}

/// Returns the elements of an array, or `None` if the text is not an array.
pub(super) fn elements(text: &str) -> Option<Vec<&str>> {
    split_items(text, ['[', ']'], split_value)
}

/// Removes whitespace outside strings.
pub(super) fn compact(text: &str) -> String {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let keep = |character: &char| {
        let was_quoted = is_quoted;
        is_quoted ^= *character == '"' && !is_escaped;
        is_escaped = was_quoted && *character == '\\' && !is_escaped;
        was_quoted || !character.is_ascii_whitespace()
    };
    text.chars().filter(keep).collect()
}

/// Whether valid JSON contains an unpaired surrogate escape such as `\ud800`, which UTF-8 cannot represent.
pub(super) fn has_lone_surrogate(json: &str) -> bool {
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let mut rest = json;
    while let Some(at) = rest.find('\\') {
        rest = &rest[at..];
        let length = match unit(rest) {
            Some(0xd800..=0xdbff) if matches!(rest.get(6..).and_then(unit), Some(0xdc00..=0xdfff)) => 12,
            Some(0xd800..=0xdfff) => return true,
            Some(_) => 6,
            None => 2,
        };
        rest = rest.get(length..).unwrap_or_default();
    }
    false
}

fn split_items<'a, T>(
    text: &'a str,
    [open, close]: [char; 2],
    parse_item: impl Fn(&'a str) -> Option<(T, &'a str)>,
) -> Option<Vec<T>> {
    let mut rest = text.trim_start().strip_prefix(open)?.trim_start();
    let mut items = Vec::new();
    while !rest.starts_with(close) {
        let (item, after) = parse_item(rest)?;
        items.push(item);
        let after = after.trim_start();
        rest = after.strip_prefix(',').unwrap_or(after).trim_start();
    }
    Some(items)
}

/// Returns the text of the first value, and the remaining input.
fn split_value(text: &str) -> Option<(&str, &str)> {
    let (_, rest) = parse_first::<IgnoredAny>(text)?;
    Some((text[..text.len() - rest.len()].trim(), rest))
}

fn parse_first<T: DeserializeOwned>(text: &str) -> Option<(T, &str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<T>();
    let value = values.next()?.ok()?;
    Some((value, &text[values.byte_offset()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_the_text_that_they_were() {
        let text = r#" { "rate" : 1.10 , "n":123456789012345678901234567890,"a": [ 1, {"b": "}\"," } ] ,"none":null } "#;
        let members = members(text).unwrap();
        let read: Vec<(&str, &str)> = members.iter().map(|(name, text)| (name.as_str(), *text)).collect();
        let list = r#"[ 1, {"b": "}\"," } ]"#;
        assert_eq!(read, [("rate", "1.10"), ("n", "123456789012345678901234567890"), ("a", list), ("none", "null")]);
        assert_eq!(elements(list).unwrap(), ["1", r#"{"b": "}\"," }"#]);
        assert_eq!(compact(list), r#"[1,{"b":"}\","}]"#);
        assert_eq!(compact(r#""a \\" "#), r#""a \\""#);
        for (text, is_half) in
            [(r#""\ud83d\ude00""#, false), (r#""\udcff""#, true), (r#""\ud800x""#, true), (r#""\\ud800 \n""#, false)]
        {
            assert_eq!(has_lone_surrogate(text), is_half, "{text}");
        }
        assert_eq!((super::members("[]"), super::members("{}"), elements("1")), (None, Some(vec![]), None));
    }
}
