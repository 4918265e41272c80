//! The test cases of rules. They are templates, so that no file holds anything that looks like a live token.

use crate::{
    checksum::{BECH32_ALPHABET, Checksum},
    error::Error,
    origin::{FileType, Origin},
    report::Confidence,
    scanner::Scanner,
};

const ALPHANUMERIC: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const TEMPLATE_COUNT_MAX: usize = 8192;

/// Runs the test cases of the rules that were added from files, or of all rules, and returns what failed.
///
/// A rule must find each of its `finds`, and none of its `ignores`. `seed` chooses the random characters.
pub fn test_rules(scanner: &Scanner, include_builtin: bool, seed: u64) -> Vec<Error> {
    let mut failures = Vec::new();
    for (number, rule) in scanner.matcher.rules.iter().enumerate().filter(|(_, rule)| rule.is_custom || include_builtin) {
        for (list, cases, is_expected) in [("finds", &rule.finds, true), ("ignores", &rule.ignores, false)] {
            for (index, template) in cases.iter().enumerate() {
                let why = match expand(template, rule.check.checksum(), seed) {
                    Ok(text) if finds(scanner, number, &text) == is_expected => continue,
                    Ok(_) if is_expected => "is not found".to_owned(),
                    Ok(_) => "is found".to_owned(),
                    Err(error) => format!("is invalid: {error}"),
                };
                failures.push(Error(format!("rule {}: case {} of `{list}` {why}", rule.id, index + 1)));
            }
        }
    }
    failures
}

fn finds(scanner: &Scanner, number: usize, text: &[u8]) -> bool {
    let rule = &scanner.matcher.rules[number];
    let file_type = FileType { origin: Origin::default(), rules: Vec::from_iter((!rule.paths.is_empty()).then_some(number)) };
    scanner.matcher.find(text, &file_type).iter().any(|found| found.rule == rule.id && found.confidence > Confidence::Low)
}

/// Replaces each `<alphabet:count>` and `<uuid>` with characters that follow from the seed, and `<byte:N>` with that byte.
///
/// # Errors
/// If an alphabet is unknown, or a count is too large.
pub fn expand_template(template: &str, seed: u64) -> Result<Vec<u8>, Error> {
    expand(template, None, seed)
}

fn expand(template: &str, checksum: Option<Checksum>, seed: u64) -> Result<Vec<u8>, Error> {
    let mut random = blake3::Hasher::new().update(&seed.to_le_bytes()).update(template.as_bytes()).finalize_xof();
    let template = template.replace("<uuid>", "<hex:8>-<hex:4>-4<hex:3>-a<hex:3>-<hex:12>");
    let mut text = Vec::new();
    for (index, part) in template.split('<').enumerate() {
        let (field, rest) = part.split_once('>').filter(|_| index > 0).unwrap_or_default();
        let counted = field.split_once(':').and_then(|(name, count)| Some((name, count.parse::<usize>().ok()?)));
        match (counted, checksum) {
            (Some(("byte", byte @ ..256)), _) => text.push(byte as u8),
            (Some((name, count @ ..=TEMPLATE_COUNT_MAX)), _) => {
                let alphabet = alphabet(name)?;
                let mut bytes = vec![0; count];
                random.fill(&mut bytes);
                text.extend(bytes.iter().map(|byte| alphabet[usize::from(*byte) % alphabet.len()]));
            }
            (Some(_), _) => return Err(Error(format!("a count is at most {TEMPLATE_COUNT_MAX}"))),
            (None, Some(checksum)) if field == "checksum" => text.extend(checksum.of(&text)),
            (None, _) => {
                text.extend((index > 0).then_some(b'<').into_iter().chain(part.bytes()));
                continue;
            }
        }
        text.extend(rest.bytes());
    }
    Ok(text)
}

fn alphabet(name: &str) -> Result<Vec<u8>, Error> {
    Ok(match name {
        "alnum" => ALPHANUMERIC.into(),
        "alpha" => ALPHANUMERIC[..52].into(),
        "lower" => ALPHANUMERIC[26..].into(),
        "upper" => ALPHANUMERIC[26..].to_ascii_uppercase().into(),
        "digit" => ALPHANUMERIC[52..].into(),
        "hex" => "0123456789abcdef".into(),
        "HEX" => "0123456789ABCDEF".into(),
        "base32" => format!("{}234567", &ALPHANUMERIC[..26]).into(),
        "base64" => format!("{ALPHANUMERIC}+/").into(),
        "url" => format!("{ALPHANUMERIC}-_").into(),
        "base58" => ALPHANUMERIC.replace(['0', 'O', 'I', 'l'], "").into(),
        "bech32" => BECH32_ALPHABET.into(),
        _ => {
            return Err(Error(format!(
                "unknown alphabet `{name}`; use alnum, alpha, lower, upper, digit, hex, HEX, base32, base64 or url"
            )));
        }
    })
}
