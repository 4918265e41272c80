//! Selects the parts of a stored value that are indexed for scanners. Each part is indexed by one window: a substring of
//! `WINDOW_BYTES` bytes.

use super::token_formats;
use node_services::rotation::password_in;
use prost::Message;
use proto::v1;
use serde_json::Value;
use storage_crypto::scan_tags::WINDOW_BYTES;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::Zeroizing;

/// Scanners read their input in chunks, and a value must fit into the overlap of two.
const VALUE_BYTES_MAX: usize = 8 << 10;
/// Maximum index entries for one version.
const CANDIDATES_MAX: usize = 64;
/// Minimum distinct characters in a window that looks random. Only one in 30,000 random hexadecimal windows has fewer.
const DISTINCT_CHARACTERS_MIN: usize = 8;
/// Fields that are stored beside a credential, and that programs and their logs contain for good reasons.
const PUBLIC_FIELDS: [&str; 12] = [
    "ca",
    "certificate",
    "client_id",
    "database",
    "dbname",
    "endpoint",
    "host",
    "hostname",
    "public_key",
    "region",
    "user",
    "username",
];

/// What is known about the origin of a value.
#[derive(Clone, Copy, Default)]
pub(super) struct Origin<'a> {
    /// If the password was generated, the fixed prefix that precedes its random part.
    pub(super) generated_prefix: Option<&'a str>,
    /// Whether the owner allows indexing even if the value may be guessable.
    pub(super) has_consent: bool,
}

/// An indexable text (a value, a field, or a token inside either) and the offset of its window.
///
/// Only one window per text is ever exported. With overlapping windows, an attacker who knows one could recover the rest byte by
/// byte.
pub(super) struct Candidate {
    pub(super) text: Zeroizing<String>,
    pub(super) offset: usize,
}

impl Candidate {
    /// Places the window at the end of the longest run of printable characters, where tokens have their random part. Returns
    /// `None` for unsuitable text.
    fn new(text: &str) -> Option<Candidate> {
        // The public part of a key or certificate would cause false alerts, and a window across its edge would reveal private bytes.
        if text.len() > VALUE_BYTES_MAX || text.contains("-----BEGIN ") {
            return None;
        }
        let mut start = 0;
        let runs = text.as_bytes().split(|byte| !byte.is_ascii_graphic()).map(|run| {
            let end = start + run.len();
            start = end + 1;
            (run.len(), end)
        });
        let (_, end) = runs.max().filter(|(length, _)| *length >= WINDOW_BYTES)?;
        Some(Candidate { text: Zeroizing::new(text.to_owned()), offset: end - WINDOW_BYTES })
    }

    /// Moves the window over a short password in a connection string. The string's end alone is not secret, and would match
    /// sample configuration.
    fn cover_password(mut self, password: Option<&str>) -> Candidate {
        let end = password
            .filter(|password| !password.is_empty())
            .and_then(|password| Some(self.text.rfind(password)? + password.len()));
        let is_printable = |offset: &usize| self.text.as_bytes()[*offset..][..WINDOW_BYTES].iter().all(u8::is_ascii_graphic);
        self.offset = end.map(|end| end.saturating_sub(WINDOW_BYTES)).filter(is_printable).unwrap_or(self.offset);
        self
    }

    pub(super) fn window(&self) -> &[u8; WINDOW_BYTES] {
        self.text.as_bytes()[self.offset..].first_chunk().expect("the window was chosen inside the text")
    }

    /// A heuristic that rejects placeholders, and windows without a letter, since digits alone give fewer than 96 bits. Passing
    /// it does not prove randomness.
    fn may_be_random(&self) -> bool {
        let characters = self.window().iter().fold(0_u128, |seen, byte| seen | (1_u128 << *byte));
        characters.count_ones() as usize >= DISTINCT_CHARACTERS_MIN && self.window().iter().any(u8::is_ascii_alphabetic)
    }
}

/// The parts of a value that may be indexed.
pub(super) fn candidates(plaintext: &SecretBytes, structured: bool, origin: Origin<'_>) -> Vec<Candidate> {
    let texts = texts(plaintext, structured);
    let password = password_in(plaintext, structured);
    let password = password.as_ref().and_then(|password| std::str::from_utf8(password.expose()).ok()).map(str::trim);
    let generated =
        password.zip(origin.generated_prefix).filter(|(password, prefix)| password.len() >= prefix.len() + WINDOW_BYTES);
    let strong =
        generated.map(|(password, _)| password).into_iter().chain(texts.iter().flat_map(|text| token_formats::tokens(text)));
    let strong = strong.filter_map(Candidate::new).filter(Candidate::may_be_random);
    let consented = password.into_iter().chain(texts.iter().map(|text| text.trim())).filter(|_| origin.has_consent);
    let mut found: Vec<Candidate> = Vec::new();
    for candidate in strong.chain(consented.filter_map(Candidate::new).map(|whole| whole.cover_password(password))) {
        // Skip a text that contains an already indexed part: a scanner will match that part anyway.
        if !found.iter().any(|known| candidate.text.contains(known.text.as_str())) {
            found.push(candidate);
        }
        if found.len() == CANDIDATES_MAX {
            break;
        }
    }
    found
}

/// The value itself, or the strings in its fields.
fn texts(plaintext: &SecretBytes, structured: bool) -> Vec<Zeroizing<String>> {
    let mut pending: Vec<Value> = if structured {
        let fields = v1::Fields::decode(plaintext.expose()).unwrap_or_default().json.into_iter();
        let fields = fields.filter_map(|(name, json)| Some((name, serde_json::from_str::<Value>(&Zeroizing::new(json)).ok()?)));
        vec![Value::Object(fields.collect())]
    } else {
        std::str::from_utf8(plaintext.expose()).map(Value::from).into_iter().collect()
    };
    let mut texts = Vec::new();
    while let Some(value) = pending.pop() {
        match value {
            Value::String(text) => texts.push(Zeroizing::new(text)),
            Value::Array(items) => pending.extend(items),
            Value::Object(members) => {
                let is_public = |name: &str| PUBLIC_FIELDS.iter().any(|public| public.eq_ignore_ascii_case(name));
                pending.extend(members.into_iter().filter(|(name, _)| !is_public(name)).map(|(_, value)| value));
            }
            _ => {}
        }
    }
    texts
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::SeededEntropy;
    use storage_crypto::entropy::random;

    const GENERATED: Origin<'_> = Origin { generated_prefix: Some(""), has_consent: false };
    const CONSENTED: Origin<'_> = Origin { generated_prefix: None, has_consent: true };

    fn digits(seed: u64) -> String {
        storage_crypto::hex::encode(&random::<18>(&SeededEntropy::new(seed)))
    }

    fn indexed(value: &str, origin: Origin<'_>) -> Vec<String> {
        candidates(&value.to_owned().into(), false, origin).iter().map(|found| found.text.to_string()).collect()
    }

    fn indexed_fields(pairs: &[(&str, &str)], origin: Origin<'_>) -> Vec<String> {
        let json = pairs.iter().map(|(name, text)| ((*name).to_owned(), Value::from(*text).to_string())).collect();
        candidates(&v1::Fields { json }.encode_to_vec().into(), true, origin).iter().map(|found| found.text.to_string()).collect()
    }

    #[test]
    fn a_chosen_value_is_indexed_only_with_consent_however_random_it_looks() {
        for value in [digits(1), "correct-horse-battery-staple".to_owned()] {
            assert!(indexed(&value, Origin::default()).is_empty());
            assert_eq!(indexed(&format!("{value}\n"), CONSENTED), [value]);
        }
    }

    #[test]
    fn of_a_generated_value_only_the_password_is_indexed() {
        let password = digits(1);
        let chosen = digits(2);
        assert_eq!(indexed(&format!("postgres://app:{password}@db/orders"), GENERATED), [password.as_str()]);
        assert_eq!(indexed_fields(&[("password", &password), ("note", &chosen)], GENERATED), [password]);
        assert!(indexed_fields(&[("password", &chosen), ("private_key", "rotated")], GENERATED).is_empty());
    }

    #[test]
    fn a_generated_value_needs_a_window_with_96_random_bits() {
        let prefixed = Origin { generated_prefix: Some("shop_production_"), has_consent: false };
        assert!(indexed(&format!("shop_production_{}", &digits(1)[..23]), prefixed).is_empty());
        assert_eq!(indexed(&format!("shop_production_{}", &digits(1)[..24]), prefixed).len(), 1);
        assert!(indexed(&"1234567890".repeat(4), GENERATED).is_empty());
    }

    #[test]
    fn tokens_of_known_formats_are_indexed_once_and_placeholders_are_not() {
        let token = format!("npm_{}", digits(1));
        assert_eq!(indexed(&format!("A=1\nTOKEN={token}\n"), Origin::default()), [token.as_str()]);
        assert_eq!(indexed(&format!("Bearer {token}"), CONSENTED), [token]);
        assert!(indexed(&format!("npm_{}", "x".repeat(36)), Origin::default()).is_empty());
    }

    #[test]
    fn the_window_of_a_connection_string_covers_its_short_password() {
        let text = format!("postgres://orders:{}@db.shop.internal:5432/orders?sslmode=require", &digits(1)[..10]);
        let found = candidates(&text.into(), false, CONSENTED);
        assert!(found.len() == 1 && found[0].window().ends_with(&digits(1).as_bytes()[..10]));
    }

    #[test]
    fn consent_does_not_index_hosts_pem_blocks_or_values_without_a_window() {
        assert!(indexed_fields(&[("host", "orders.eu-west-1.db.shop.internal")], CONSENTED).is_empty());
        let pem = format!("-----BEGIN CERTIFICATE-----\n{}", digits(1));
        for value in ["short", "a sentence that has only short words in it", &pem, &"a".repeat(VALUE_BYTES_MAX + 1)] {
            assert!(indexed(value, CONSENTED).is_empty());
        }
        let candidate = Candidate::new(&format!("größer {} als", digits(1))).unwrap();
        assert_eq!(candidate.window().as_slice(), &digits(1).as_bytes()[12..]);
    }
}
