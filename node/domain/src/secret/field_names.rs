//! What the name of a field says about its content, in any spelling: `DB_PASSWORD`, `clientSecret`, `api-key`.

/// Endings of names of fields that hold a credential, without separators and in lower case.
const SECRET_ENDINGS: [&str; 9] =
    ["password", "passwd", "passphrase", "pwd", "secret", "token", "apikey", "secretkey", "secretaccesskey"];
/// Last words that mean the same, but also end other words, such as `bypass`.
const SECRET_WORDS: [&str; 2] = ["pass", "pw"];
const USER_ENDINGS: [&str; 2] = ["user", "username"];
/// Endings of names of fields that say where to log in.
const ADDRESS_ENDINGS: [&str; 11] =
    ["host", "hostname", "server", "address", "port", "database", "dbname", "db", "schema", "engine", "sslmode"];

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

/// Such a field may equal a weak password, like `postgres`, without being a copy of it.
#[must_use]
pub fn is_user_or_address(name: &str) -> bool {
    is_user(name) || ends_with(name, &ADDRESS_ENDINGS)
}

fn ends_with(name: &str, endings: &[&str]) -> bool {
    let plain: String =
        name.chars().filter(char::is_ascii_alphanumeric).map(|character| character.to_ascii_lowercase()).collect();
    endings.iter().any(|ending| plain.ends_with(ending))
}
