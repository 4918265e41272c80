//! Judges values that have no format of their own: passwords, and keys without a prefix.

use crate::{
    decode,
    names::{self, Kind},
    randomness::{has_word, is_placeholder, is_wordy},
    report::Confidence,
};

/// How references, hashes, ciphertext and public keys begin.
#[rustfmt::skip]
const HARMLESS_PREFIXES: &[&str] = &[
    // References and templates.
    "${", "$(", "{{", "{%", "<%", "#{", "%(", "%{", "((", "(0,", "[[", "@{", "!Ref", "!Sub", "!vault", "arn:", "urn:", "env:", "ENV[", "env(", "ref+", "file:",
    "vault:", "secret:", "secrets.", "ssm:", "projects/", "alias/", "process.env", "os.environ", "var.", "local.", "data.", "data:", "@Microsoft.",
    "classpath:", "~/", "./", "../", "--", "\\\\",
    // Hashes.
    "$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$7$", "$y$", "$P$", "$S$", "$argon2", "$apr1$", "$scrypt", "$pbkdf2", "pbkdf2", "scrypt:", "argon2",
    "bcrypt", "SCRAM-SHA", "{SHA", "{SSHA", "{MD5", "{CRYPT", "{bcrypt", "sha1:", "sha1-", "sha256:", "sha256-", "sha256=", "SHA256:", "sha384-",
    "sha512-", "sha512:", "md5:", "h1:",
    // Ciphertext: SOPS, Jasypt, Ansible, Spring, dotenvx, EJSON, OpenSSL, Fernet, AWS KMS, Jenkins, Maven.
    "ENC[", "ENC(", "$ANSIBLE_VAULT", "{cipher}", "encrypted:", "enc:", "EJ[", "U2FsdGVk", "gAAAAA", "AQICAH", "AQECAH", "{AQAA", "CiQA", "hQ",
    // Public keys and identifiers. JWTs and armored keys have rules of their own.
    "ssh-", "ecdsa-", "AAAAB3Nza", "AAAAC3Nza", "AAAAE2Vj", "MII", "MFkwEw", "MCowBQ", "MIGfMA", "age1", "pk_live_", "pk_test_", "pk.eyJ", "phc_",
    "sb_publishable_", "rzp_live_", "rzp_test_", "pub-", "pubkey-", "public_", "eyJ", "LS0tLS1", "nodekey:",
    // The ids of Stripe's objects.
    "pm_", "pi_", "card_", "cus_", "price_", "acct_",
];

/// Parts of passwords that are defaults or typed for a test, in lower case.
#[rustfmt::skip]
const WEAK_PARTS: &[&str] = &[
    "password", "passwd", "passw0rd", "p@ssw", "p4ssw", "pa$$w", "pa55w", "passphrase", "hunter2", "letmein", "12345", "abc123", "admin123", "asdf",
    "correct-horse", "correcthorse", "tr0ub4dor", "secret123", "admin@123", "test@123", "ch4ngem", "kennwort",
];

/// Words of names, labels and defaults. A value that is made of words, and has one of these, is no password.
#[rustfmt::skip]
const TECHNICAL_WORDS: &[&str] = &[
    "secret", "secrets", "pass", "pwd", "key", "token", "db", "database", "user", "username", "credential", "credentials", "creds", "env", "name", "file",
    "required", "optional", "default", "admin", "root", "postgres", "mysql", "redis", "local", "localhost", "dev", "test", "demo", "auth", "config", "value",
    "string", "type", "field", "input", "none", "null", "true", "false", "my", "the", "some", "not", "set", "use", "api", "id", "ref", "login", "error", "tls",
    "sha", "md", "utf", "base", "aes", "rsa", "guest", "change", "me", "enter", "new", "old", "from", "vault", "app", "v", "foo", "bar", "psk",
];

/// Judges a value by what its name announces.
pub(crate) fn evaluate(kind: Kind, value: &[u8]) -> Option<Confidence> {
    if value.len() < 6 || value.len() > 1024 || is_harmless(value) || is_placeholder(value) {
        return None;
    }
    let plain = decode::unescaped(value);
    // In a generated password, `%` may precede two hex digits by chance. The result is then rarely text.
    let is_text = || std::str::from_utf8(&plain).is_ok_and(|text| !text.contains(|sign| sign < ' ' && !"\r\n\t".contains(sign)));
    let is_escaped = plain != value && (value.contains(&b'\\') || is_text());
    if is_escaped && (is_harmless(&plain) || is_placeholder(&plain)) {
        return None;
    }
    // Kubernetes Secrets and `auth` fields hold base64.
    if let Some(decoded) = base64_text(value) {
        if HARMLESS_PREFIXES.iter().any(|prefix| prefix.len() > 3 && decoded.starts_with(prefix.as_bytes())) {
            return None;
        }
        let password = decoded.splitn(2, |byte| *byte == b':').last().unwrap_or_default();
        return evaluate(if password.len() < decoded.len() { Kind::Password } else { kind }, password);
    }
    match kind {
        Kind::Password => password(value),
        Kind::Secret => token(value).or_else(|| password(value).filter(|_| classes(value) >= 3 && value.len() >= 12)),
        Kind::Token => token(value),
        Kind::NamedKey | Kind::BareKey => token(value).filter(|_| value.len() >= 20),
    }
}

fn base64_text(value: &[u8]) -> Option<Vec<u8>> {
    let is_encoded = value.len().is_multiple_of(4) && value.iter().all(|byte| decode::is_base64(*byte) || *byte == b'=');
    let decoded = is_encoded.then(|| decode::base64(value))?;
    let is_likely = value.len() >= 12 || value.ends_with(b"=") || decoded.iter().all(u8::is_ascii_alphanumeric);
    (is_likely && decoded.iter().all(|byte| decode::is_printable(*byte))).then(|| decoded.trim_ascii().to_vec())
}

fn token(value: &[u8]) -> Option<Confidence> {
    let alphanumeric = value.iter().filter(|byte| byte.is_ascii_alphanumeric()).count();
    let longest = value.split(|byte| !byte.is_ascii_alphanumeric()).max_by_key(|part| part.len()).unwrap_or_default();
    let is_mixed = classes(longest) >= 2 || longest.len() >= 20 && longest[0].is_ascii_alphabetic();
    let is_generated = (longest.len() >= 10 || classes(value) == 4 || classes(value) == 3 && value.len() >= 48)
        && is_mixed
        && !is_wordy(longest)
        && !is_wordy_throughout(value);
    // An Ethereum address: contracts are called tokens.
    let is_address = value.len() == 42 && value.starts_with(b"0x");
    (value.len() >= 16 && alphanumeric * 10 >= value.len() * 6 && (is_generated || is_uuid(value)) && !is_address)
        .then_some(Confidence::Medium)
}

/// Words with at most a short random suffix, such as the name of a Kubernetes resource.
fn is_wordy_throughout(value: &[u8]) -> bool {
    is_wordy(value) && !value.split(|byte| !byte.is_ascii_alphanumeric()).any(|part| part.len() >= 16 && !is_wordy(part))
}

pub(crate) fn is_uuid(value: &[u8]) -> bool {
    value.split(|byte| *byte == b'-').map(<[u8]>::len).eq([8, 4, 4, 4, 12])
        && value.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-')
        // The examples of RFC 4122 and of most manuals, and the constant of WebSocket.
        && !["123e4567", "550e8400", "f81d4fae", "f47ac10b", "6ba7b81", "3fa85f64", "258EAFA5"].iter().any(|known| value.starts_with(known.as_bytes()))
}

fn password(value: &[u8]) -> Option<Confidence> {
    let lower = String::from_utf8_lossy(value).to_ascii_lowercase();
    let letters = value.iter().filter(|byte| byte.is_ascii_alphabetic()).count();
    let has_digit = value.iter().any(u8::is_ascii_digit);
    if letters < 3 {
        return None;
    }
    if value.len() < 8 || WEAK_PARTS.iter().any(|part| lower.contains(part)) {
        return has_digit.then_some(Confidence::Low);
    }
    let words = names::words(value);
    let is_technical = words.iter().any(|word| TECHNICAL_WORDS.contains(&word.as_str()) && (word.len() > 2 || is_wordy(value)))
        || is_wordy(value) && ["pass", "secret", "test", "user"].iter().any(|part| lower.contains(part));
    let has_symbol = value.iter().any(|byte| b"!#$%&*+?@^~".contains(byte));
    let is_strong = if is_wordy(value) || is_technical && value.len() < 16 {
        let is_passphrase = words.len() >= 4 && words.iter().all(|word| word.len() >= 3) && lower.matches('-').count() >= 3;
        let is_constant = !value.iter().any(u8::is_ascii_lowercase);
        let is_chosen = has_digit && !is_constant && (classes(value) >= 3 || value.len() >= 12);
        if is_technical {
            has_digit && has_symbol && classes(value) == 4 && !lower.contains("test")
        } else {
            is_chosen || is_passphrase
        }
    } else {
        has_digit
            || classes(value) >= 2 && value.len() >= 10 && !value.contains(&b'_')
            || classes(value) >= 3 && has_symbol
            || letters >= 16
    };
    if is_strong { Some(Confidence::Medium) } else { has_digit.then_some(Confidence::Low) }
}

/// How many of lower case, upper case, digits and others the value has.
fn classes(value: &[u8]) -> usize {
    let tests: [fn(&u8) -> bool; 4] =
        [u8::is_ascii_lowercase, u8::is_ascii_uppercase, u8::is_ascii_digit, |byte| !byte.is_ascii_alphanumeric()];
    tests.into_iter().filter(|test| value.iter().any(test)).count()
}

/// Whether the value is a reference, a path, prose, a hash, ciphertext or a public key.
fn is_harmless(value: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(value) else { return true };
    let is_foreign_word = !text.is_ascii() && !text.contains(|sign: char| sign.is_ascii_digit());
    let is_enclosed = [('<', '>'), ('{', '}'), ('[', ']'), ('%', '%'), ('@', '@'), ('(', ')'), ('_', '_'), ('^', '$')]
        .iter()
        .any(|(open, close)| text.starts_with(*open) && text.ends_with(*close));
    let is_name = |name: &str| {
        name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.:-".contains(&byte))
            && (is_wordy(name.as_bytes()) || !name.contains(char::is_lowercase))
    };
    let has_variable = text.split('$').skip(1).any(|rest| rest.starts_with('{') && rest.contains('}'))
        || text.contains("{{")
        || text.contains("{}")
        || text.contains("()}")
        || text.ends_with("()");
    let is_variable = text
        .strip_prefix(['$', '*', '&', ':', '@'])
        .is_some_and(|name| is_name(name) && (!name.contains(char::is_numeric) || name.contains('_')));
    // A Sealed Secret starts with the length of its RSA block. A MySQL hash is a star and 40 hex digits.
    let is_sealed = text.starts_with("Ag") && text.len() > 150 || text.starts_with('*') && text.len() == 41;
    let is_postgres_hash = text.len() == 35 && text.starts_with("md5");
    let has_prefix =
        HARMLESS_PREFIXES.iter().any(|prefix| text.starts_with(prefix) && (!is_short_word(prefix) || text.len() > 48));
    text.contains(|sign: char| sign.is_whitespace() || sign.is_control())
        || is_foreign_word
        || is_enclosed
        || has_variable
        || is_variable
        || is_sealed
        || is_postgres_hash
        || text.ends_with("/aws4_request")
        || is_name(text)
            && text.contains('_')
            && !text.contains(char::is_lowercase)
            && text.split('_').all(|word| word.len() < 14)
        || has_prefix
        || is_location(text)
        || is_code(text)
        || ["[a-z", "[A-Z", "[0-9", "(?", "\\d", "\\w", "::"]
            .iter()
            .any(|part| text.contains(part) && (part.len() > 2 || is_wordy(value) || text.contains("(?=")))
}

/// Words among brackets and operators, or a field to fill in, such as `<name>`.
fn is_code(text: &str) -> bool {
    let text = text.trim_end_matches('=');
    let has_field = text.split('<').skip(1).filter_map(|rest| rest.split_once('>')).any(|(field, _)| {
        let is_uniform = !field.contains(char::is_lowercase) || !field.contains(char::is_uppercase);
        field.len() >= 3 && is_uniform && field.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-:".contains(&byte))
    });
    let has_syntax = text.contains(['(', ')', '[', ']', '{', '}', '<', '>', ',', ';', '=', '|', ':', '"'])
        || text.contains('/') && text.contains(['.', '-', '_']);
    let has_long_random_part =
        text.split(|sign: char| !sign.is_ascii_alphanumeric()).any(|part| part.len() >= 20 && !is_wordy(part.as_bytes()));
    // Generators of passwords use these symbols, and code rarely has two kinds of them without a blank between.
    let has_symbols = "@#%^*$".chars().filter(|symbol| text.contains(*symbol)).count() >= 2;
    has_field || text.contains("&#x") || has_syntax && !has_symbols && has_word(text.as_bytes()) && !has_long_random_part
}

/// A random value may start with such a prefix by chance.
fn is_short_word(prefix: &str) -> bool {
    prefix != "eyJ" && prefix.len() <= 3 && prefix.bytes().all(|byte| byte.is_ascii_alphabetic())
}

/// A URL, path, file name, host name, mail address or dotted identifier.
fn is_location(text: &str) -> bool {
    let parts = || text.split(['/', '\\', '.', '@']).filter(|part| !part.is_empty());
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/\\.@_-:".contains(&byte));
    let words = parts()
        .filter(|part| part.len() >= 3 && is_wordy(part.as_bytes()) && !part.chars().skip(1).any(char::is_uppercase))
        .count();
    let has_extension = text.rsplit_once('.').is_some_and(|(_, end)| {
        [
            "pem", "key", "json", "txt", "crt", "p12", "pfx", "jks", "yaml", "yml", "png", "jpg", "js", "css", "svg", "html",
            "gpg", "com", "org", "net", "io",
        ]
        .contains(&end)
    });
    let is_dotted = text.contains(['/', '\\', '.'])
        && parts().count() >= 2
        && (words * 2 > parts().count() || is_wordy_throughout(text.as_bytes()));
    let ends_in_number =
        !text.contains(['/', '\\']) && text.ends_with(|sign: char| sign.is_ascii_digit()) && text.starts_with(char::is_uppercase);
    text.contains("://") || is_plain && (has_extension || is_dotted && !ends_in_number)
}
