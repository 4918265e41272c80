//! Resolves accessors: the non-secret identifiers of tokens and secret ids.

use proto_client::{Client, v1};

use crate::exit::{ErrorContext, Exit, Failure};

/// What tokens, secret ids and wrapping tokens start with.
const PREFIXES: [&str; 3] = ["hf_", "hfs_", "hfw_"];

/// Rejects a credential given instead of its accessor, so that it is not sent.
///
/// # Errors
/// If `text` has the prefix of a token, a secret id or a wrapping token. The error does not quote it.
fn reject_credential(text: &str) -> Result<&str, Failure> {
    if !PREFIXES.iter().any(|prefix| text.starts_with(prefix)) {
        return Ok(text);
    }
    Err(Failure::usage(
        "cannot use that argument",
        "it is a token itself, not its accessor, and would be recorded in the journal",
        "use the accessor that `holdfast token list` or `holdfast machine secret-id list` shows; for the token in use, `holdfast whoami`",
    ))
}

const LIST_HINT: &str = "`holdfast token list` shows each token's accessor";

/// Hexadecimal digits of a whole accessor.
const DIGITS: usize = 24;
/// The shortest accepted prefix.
const DIGITS_MIN: usize = 4;

/// Expands a prefix to a token's full accessor.
///
/// # Errors
/// If `text` is a token or is malformed, or if a prefix matches no accessor or several.
pub(crate) async fn resolve_token(client: &Client, text: &str) -> Result<String, Failure> {
    reject_credential(text)?;
    if !text.is_empty() && text.len() != DIGITS && !is_prefix(text) {
        return Err(not_an_accessor(client, text).await);
    }
    if !is_prefix(text) {
        return Ok(text.to_owned());
    }
    let tokens = client.tokens().list(v1::ListTokensRequest {}).await.context(|| format!("look for the token {text}"))?.tokens;
    unique_match(text, tokens.into_iter().map(|token| token.accessor))
        .map_err(|failure| failure.or_hint(Some(LIST_HINT.to_owned())))
}

/// Like `resolve_token`, for a machine's secret id.
///
/// # Errors
/// If `text` is a secret id, or if a prefix matches no accessor or several.
pub(crate) async fn resolve_secret_id(client: &Client, machine: &str, text: &str) -> Result<String, Failure> {
    reject_credential(text)?;
    if !is_prefix(text) {
        return Ok(text.to_owned());
    }
    let found = client.machines().list_secret_ids(v1::MachineRequest { name: machine.to_owned() }).await;
    let found = found.context(|| format!("look for the secret id {text} of {machine}"))?;
    unique_match(text, found.secret_ids.into_iter().map(|secret_id| secret_id.accessor))
}

/// Suggests the accessor if `text` is a token's name. Any other text may be a secret, and is not quoted.
async fn not_an_accessor(client: &Client, text: &str) -> Failure {
    let tokens = client.tokens().list(v1::ListTokensRequest {}).await.map(|list| list.tokens).unwrap_or_default();
    let named: Vec<&str> = tokens.iter().filter(|token| token.principal == text).map(|token| token.accessor.as_str()).collect();
    let next = match named.as_slice() {
        [only] => format!("use {only}, the accessor of the token of {text}"),
        _ => LIST_HINT.to_owned(),
    };
    let why = format!("a token is identified by its accessor: {DIGITS} hexadecimal digits, or at least the first {DIGITS_MIN}");
    Failure::usage("cannot use that argument", why, next)
}

fn is_prefix(text: &str) -> bool {
    (DIGITS_MIN..DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn unique_match(text: &str, accessors: impl Iterator<Item = String>) -> Result<String, Failure> {
    let mut matching: Vec<_> = accessors.filter(|accessor| accessor.starts_with(&text.to_ascii_lowercase())).collect();
    match matching.len() {
        1 => Ok(matching.remove(0)),
        0 => Err(Failure::new(Exit::NotFound, format!("there is no accessor {text}"), "no accessor starts with these digits")),
        _ => Err(Failure::usage(
            format!("{text} is ambiguous"),
            format!("it matches {}", matching.join(" and ")),
            "give more digits",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_in_the_place_of_its_accessor_is_refused_and_not_quoted() {
        for text in ["hf_0123456789", "hfs_0123456789", "hfw_0123456789"] {
            let failure = reject_credential(text).err().unwrap();
            assert!(!failure.to_string().contains("0123456789"), "{failure}");
        }
        assert_eq!(reject_credential("0198f2c1").ok(), Some("0198f2c1"));
    }

    #[test]
    fn the_first_digits_are_enough_where_they_are_clear() {
        let known = || ["0198f2c17d1f700080000123", "0198aaaa7d1f700080000123"].map(str::to_owned).into_iter();
        assert_eq!(unique_match("0198F2C1", known()).unwrap(), "0198f2c17d1f700080000123");
        assert_eq!(unique_match("0198", known()).unwrap_err().exit, Exit::Usage);
        assert_eq!(unique_match("ffff", known()).unwrap_err().exit, Exit::NotFound);
        assert!(is_prefix("0198") && !is_prefix("019") && !is_prefix("0198f2c17d1f700080000123") && !is_prefix("ana-0198"));
    }
}
