//! What the name of a field says about its content, in any spelling: `DB_PASSWORD`, `clientSecret`, `api-key`.

/// Endings of names of fields that hold a credential, without separators and in lower case.
const SECRET_ENDINGS: [&str; 9] =
    ["password", "passwd", "passphrase", "pwd", "secret", "token", "apikey", "secretkey", "secretaccesskey"];
/// Also indicate a credential, but only as a whole last word, because they are suffixes of other words such as `bypass`.
const SECRET_WORDS: [&str; 2] = ["pass", "pw"];
const USER_ENDINGS: [&str; 2] = ["user", "username"];
/// Endings of names of fields that say where to log in.
const ADDRESS_ENDINGS: [&str; 11] =
    ["host", "hostname", "server", "address", "port", "database", "dbname", "db", "schema", "engine", "sslmode"];

/// Last words that indicate a credential, but not one that a rotation selects automatically.
const CREDENTIAL_WORDS: &str = "bindpass credential credentials passwords pin secrets tokens";
const KEY_WORDS: &str = "basic bearer hook key keys salt seed webhook";
/// Last words of names that hold something public.
const SETTING_WORDS: &str = "account addr address algorithm arn at audience bucket build ca cert certificate chain checksum comment \
    commit date dbname description digest dir dn domain driver email endpoint engine env environment file fingerprint format host hostname \
    hosts id identifier image ip issuer label level locale login mode name namespace note owner path pgdatabase pghost pgport pguser policy \
    port prefix project protocol region revision schema scope serial sha sid sslmode tag tenant timeout timezone ttl type tz user username \
    version zone";

/// What the name of a field or the path of a secret suggests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameKind {
    /// The field that a rotation replaces in preference to all others.
    Password,
    /// Another credential.
    Credential,
    /// A credential only if the value looks like one; the value of `partition_key` does not.
    Key,
    /// Only the value can tell.
    Unknown,
    /// A host, a user, an id or the like.
    Setting,
}

/// Classifies a name, mostly by its last word.
#[must_use]
pub fn classify(name: &str) -> NameKind {
    let trimmed = name.trim_end_matches(|character: char| !character.is_ascii_alphabetic());
    let starts_word =
        |pair: &[u8]| !pair[0].is_ascii_alphabetic() || (pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase());
    let last_word = &trimmed.as_bytes()[trimmed.as_bytes().windows(2).rposition(starts_word).map_or(0, |at| at + 1)..];
    let is_among = |words: &str| words.as_bytes().split(|byte| *byte == b' ').any(|word| word.eq_ignore_ascii_case(last_word));
    let mentions_password =
        name.rsplit('/').next().unwrap_or(name).split(['_', '-', '.']).any(|word| word.eq_ignore_ascii_case("password"));
    if name == "password" || ends_with(name, &["secretaccesskey"]) {
        NameKind::Password
    } else if is_secret(trimmed) || ends_with(trimmed, &["secretid", "privatekey", "hookurl"]) {
        NameKind::Credential
    } else if is_among(SETTING_WORDS) || ends_with(trimmed, &["publickey", "publishablekey"]) {
        if mentions_password { NameKind::Key } else { NameKind::Setting }
    } else if is_among(CREDENTIAL_WORDS) || mentions_password {
        NameKind::Credential
    } else if is_among(KEY_WORDS) {
        NameKind::Key
    } else {
        NameKind::Unknown
    }
}

/// Whether it holds a credential that a rotation may replace.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    let last_word = name.rsplit(|character: char| !character.is_alphanumeric()).next().unwrap_or_default();
    ends_with(name, &SECRET_ENDINGS) || SECRET_WORDS.iter().any(|word| last_word.eq_ignore_ascii_case(word))
}

/// Whether it names the user of a login.
#[must_use]
pub fn is_user(name: &str) -> bool {
    ends_with(name, &USER_ENDINGS)
}

/// Whether the field holds a user name or an address. Its value may equal a weak password, like `postgres`, without being a copy
/// of it.
#[must_use]
pub fn is_user_or_address(name: &str) -> bool {
    is_user(name) || ends_with(name, &ADDRESS_ENDINGS)
}

fn ends_with(name: &str, endings: &[&str]) -> bool {
    let backwards = || name.bytes().rev().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
    endings.iter().any(|ending| backwards().take(ending.len()).eq(ending.bytes().rev()))
}
