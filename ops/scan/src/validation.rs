//! Decides whether text that matches a rule's expression is a secret.

use serde::Deserialize;
use serde_json::Value;

use crate::{
    checksum::Checksum,
    credential, decode,
    names::Kind,
    randomness::{has_placeholder_word, is_placeholder, is_random, is_wordy},
    report::Confidence,
};

/// What follows `hf_` in Holdfast tokens that have a checksum.
const HOLDFAST_MARKER: &[u8] = b"401dfa57";

/// The `check` of a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Check {
    /// Neither words nor a placeholder.
    #[default]
    Random,
    /// Every match is reported.
    None,
    /// A token whose format is no provider's own.
    Token,
    Password,
    /// Words that were chosen at random.
    Phrase,
    /// Base64 of `user:password`.
    Basic,
    Jwt,
    /// The expression matches the `BEGIN` line.
    PrivateKey,
    Github,
    Gitlab,
    Grafana,
    Holdfast,
    Bech32,
}

impl Check {
    pub(crate) fn checksum(self) -> Option<Checksum> {
        match self {
            Check::Github => Some(Checksum::Base62),
            Check::Gitlab => Some(Checksum::Base36),
            Check::Grafana => Some(Checksum::LittleEndianHex),
            Check::Holdfast => Some(Checksum::Hex),
            Check::Bech32 => Some(Checksum::Bech32),
            _ => None,
        }
    }

    /// Whether a provider's rule for the same text says more.
    pub(crate) fn is_generic(self) -> bool {
        matches!(self, Check::Token | Check::Password | Check::Basic)
    }

    pub(crate) fn evaluate(self, value: &[u8]) -> Option<Confidence> {
        let body = without_prefix(value);
        let is_old_token = self == Check::Holdfast && !body.starts_with(HOLDFAST_MARKER);
        if let Some(checksum) = self.checksum().filter(|_| !is_old_token) {
            let confidence = if checksum.is_valid(value) { Confidence::High } else { Confidence::Low };
            return (!is_placeholder(body) && (confidence == Confidence::High || !is_wordy(body))).then_some(confidence);
        }
        match self {
            Check::None => Some(Confidence::High),
            Check::Token => credential::evaluate(Kind::Token, value),
            Check::Password => credential::evaluate(Kind::Password, value),
            Check::Phrase => (!is_placeholder(value)).then_some(Confidence::Medium),
            Check::Basic => basic(value),
            Check::Jwt => jwt(value),
            _ => (is_random(body) && !has_placeholder_word(value)).then_some(Confidence::High),
        }
    }
}

/// The token without leading words, such as `sk_live_`.
fn without_prefix(mut value: &[u8]) -> &[u8] {
    while let Some(end) = value.iter().take(12).position(|byte| !byte.is_ascii_alphabetic())
        && b"_-.".contains(&value[end])
        && value.len() - end > 16
    {
        value = &value[end + 1..];
    }
    value
}

fn basic(value: &[u8]) -> Option<Confidence> {
    let decoded = decode::base64(value);
    let (user, password) = decoded.split_at(decoded.iter().position(|byte| *byte == b':')?);
    credential::evaluate(Kind::Password, &password[1..]).max(credential::evaluate(Kind::Token, user))
}

fn jwt(value: &[u8]) -> Option<Confidence> {
    let mut parts = value.split(|byte| *byte == b'.');
    let mut document = || serde_json::from_slice::<Value>(&decode::base64(parts.next()?)).ok();
    let header = document()?;
    let claims = document()?;
    let is_signed = !header["alg"].as_str()?.eq_ignore_ascii_case("none") && is_random(parts.next()?);
    // The examples of jwt.io and RFC 7519, and the key that Supabase means to be public.
    let is_public =
        claims["sub"] == "1234567890" && claims["name"] == "John Doe" || claims["iss"] == "joe" || claims["role"] == "anon";
    (is_signed && !is_public && claims["iss"] != "supabase-demo").then_some(Confidence::High)
}
