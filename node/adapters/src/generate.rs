//! Generates passwords, API keys and tokens, uniformly among the values that the rules allow.

use storage_crypto::entropy::random;
use storage_crypto::{Entropy, SecretBytes};
use zeroize::Zeroizing;

/// The allowed lengths of a generated value.
const LENGTHS: std::ops::RangeInclusive<usize> = 8..=4096;
/// Characters that are easily confused in many fonts.
const LOOK_ALIKES: &str = "0O1lI";
/// Symbols that need no escaping in URLs, configuration files or quoted shell strings.
const SYMBOLS: &str = "*+,-.=_~";
const LOWER: &str = "abcdefghijklmnopqrstuvwxyz";
const UPPER: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const DIGITS: &str = "0123456789";

/// A character class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// `a` to `z`.
    Lower,
    /// `A` to `Z`.
    Upper,
    /// `0` to `9`.
    Digits,
    /// Punctuation that needs no escape in a URL or between a shell's quotes.
    Symbols,
}

impl Class {
    fn characters(self) -> &'static str {
        match self {
            Class::Lower => LOWER,
            Class::Upper => UPPER,
            Class::Digits => DIGITS,
            Class::Symbols => SYMBOLS,
        }
    }
}

/// Rules for generating a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Password {
    /// The number of characters.
    pub length: usize,
    /// The classes to use. Each appears at least once.
    pub classes: Vec<Class>,
    /// Whether to allow `0`, `O`, `1`, `l` and `I`, which are easy to misread.
    pub look_alikes: bool,
}

impl Default for Password {
    /// 32 letters and digits: 190 bits.
    fn default() -> Password {
        Password { length: 32, classes: vec![Class::Lower, Class::Upper, Class::Digits], look_alikes: true }
    }
}

impl Password {
    /// Generates a password.
    ///
    /// # Errors
    /// If the length is out of bounds, or there are no classes.
    pub fn generate(&self, entropy: &dyn Entropy) -> Result<SecretBytes, String> {
        self.generate_with_min(1, entropy)
    }

    /// A password with at least `count` characters of each class.
    fn generate_with_min(&self, count: usize, entropy: &dyn Entropy) -> Result<SecretBytes, String> {
        check_length(self.length)?;
        let usable = |class: &Class| -> String {
            class.characters().chars().filter(|character| self.look_alikes || !LOOK_ALIKES.contains(*character)).collect()
        };
        let classes: Vec<String> = self.classes.iter().map(usable).collect();
        let alphabet: Vec<u8> = build_alphabet(&classes)?;
        // Rejection sampling: inserting the required characters instead would bias the distribution.
        loop {
            let password = random_chars(&alphabet, self.length, entropy);
            if classes.iter().all(|class| password.iter().filter(|byte| class.as_bytes().contains(byte)).count() >= count) {
                return Ok(SecretBytes::from(password.to_vec()));
            }
        }
    }
}

/// What a server's password validation requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PasswordPolicy {
    /// Minimum length.
    pub length_min: usize,
    /// The highest minimum that it sets for any one class of characters.
    pub per_class_min: usize,
}

impl PasswordPolicy {
    /// The password length per required character of a class. Symbols, the smallest class, are about one in nine characters, so
    /// rejection sampling needs few tries.
    const LENGTH_PER_REQUIRED: usize = 10;

    /// A new password that the policy accepts, with all classes and at least the default length.
    ///
    /// # Errors
    /// When that would be longer than any password that Holdfast generates.
    pub fn generate(self, entropy: &dyn Entropy) -> Result<SecretBytes, String> {
        let default = Password::default();
        let length = default.length.max(self.length_min).max(self.per_class_min.saturating_mul(Self::LENGTH_PER_REQUIRED));
        let classes = vec![Class::Lower, Class::Upper, Class::Digits, Class::Symbols];
        Password { length, classes, ..default }.generate_with_min(self.per_class_min.max(1), entropy)
    }
}

/// The character set of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alphabet {
    /// `0` to `9` and `a` to `f`.
    Hex,
    /// Letters and digits.
    Letters,
    /// Letters, digits, `-` and `_`.
    Url,
}

/// Rules for generating an API key or a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// A fixed prefix, by which people and scanners recognize the token.
    pub prefix: String,
    /// The number of random characters after the prefix.
    pub length: usize,
    /// The character set.
    pub alphabet: Alphabet,
}

impl Default for Token {
    /// 43 characters without a prefix: 256 bits.
    fn default() -> Token {
        Token { prefix: String::new(), length: 43, alphabet: Alphabet::Letters }
    }
}

impl Token {
    /// A new token.
    ///
    /// # Errors
    /// When the length is out of bounds.
    pub fn generate(&self, entropy: &dyn Entropy) -> Result<SecretBytes, String> {
        check_length(self.length)?;
        let classes: &[&str] = match self.alphabet {
            Alphabet::Hex => &["0123456789abcdef"],
            Alphabet::Letters => &[LOWER, UPPER, DIGITS],
            Alphabet::Url => &[LOWER, UPPER, DIGITS, "-_"],
        };
        let token = random_chars(classes.concat().as_bytes(), self.length, entropy);
        Ok(SecretBytes::from([self.prefix.as_bytes(), &token].concat()))
    }
}

fn check_length(length: usize) -> Result<(), String> {
    if LENGTHS.contains(&length) {
        return Ok(());
    }
    Err(format!("cannot generate a password of {length} characters: use a length of {} to {}", LENGTHS.start(), LENGTHS.end()))
}

/// All characters of the classes, each once.
fn build_alphabet(classes: &[String]) -> Result<Vec<u8>, String> {
    let mut alphabet = classes.concat().into_bytes();
    alphabet.sort_unstable();
    alphabet.dedup();
    if alphabet.is_empty() { Err("a password needs at least one class of characters".to_owned()) } else { Ok(alphabet) }
}

/// Returns `length` uniformly random characters from `alphabet`.
fn random_chars(alphabet: &[u8], length: usize, entropy: &dyn Entropy) -> Zeroizing<Vec<u8>> {
    // Discard bytes from the largest multiple of the alphabet's size upwards, to avoid modulo bias.
    let unbiased = 256 - 256 % alphabet.len();
    let mut output = Zeroizing::new(Vec::with_capacity(length));
    while output.len() < length {
        let bytes = Zeroizing::new(random::<64>(entropy));
        let missing = length - output.len();
        let unbiased = bytes.iter().map(|byte| usize::from(*byte)).filter(|byte| *byte < unbiased);
        output.extend(unbiased.map(|byte| alphabet[byte % alphabet.len()]).take(missing));
    }
    output
}

#[cfg(test)]
mod tests {
    use storage_crypto::SeededEntropy;

    use super::*;

    fn made(rules: &Password, entropy: &SeededEntropy) -> String {
        String::from_utf8(rules.generate(entropy).unwrap().expose().to_vec()).unwrap()
    }

    #[test]
    fn a_password_has_each_class_and_nothing_else() {
        let entropy = SeededEntropy::new(1);
        let rules = Password { length: 8, classes: vec![Class::Digits, Class::Symbols], look_alikes: false };
        for _ in 0..500 {
            let password = made(&rules, &entropy);
            assert_eq!(password.len(), 8);
            assert!(password.chars().all(|one| "23456789".contains(one) || SYMBOLS.contains(one)), "{password}");
            assert!(
                password.contains(|one: char| one.is_ascii_digit()) && password.contains(|one| SYMBOLS.contains(one)),
                "{password}"
            );
        }
    }

    #[test]
    fn no_character_is_likelier_than_another() {
        let entropy = SeededEntropy::new(2);
        let mut counts = [0_u32; 256];
        for _ in 0..200 {
            random_chars(b"0123456789", 4000, &entropy).iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        }
        // 80,000 of each are expected, and one in a million runs is 1,300 away. A remainder of 256 by 10 would put six of them 3,000 too high.
        assert!((b'0'..=b'9').all(|digit| counts[usize::from(digit)].abs_diff(80_000) < 1_400), "{:?}", &counts[48..58]);
    }

    #[test]
    fn a_token_is_known_by_its_beginning() {
        let token = Token { prefix: "shop_".to_owned(), length: 20, alphabet: Alphabet::Hex };
        let token = token.generate(&SeededEntropy::new(3)).unwrap();
        let text = std::str::from_utf8(token.expose()).unwrap();
        assert!(
            text.strip_prefix("shop_").is_some_and(|rest| rest.len() == 20 && rest.bytes().all(|byte| byte.is_ascii_hexdigit()))
        );
    }

    #[test]
    fn rules_that_allow_nothing_are_refused() {
        let entropy = SeededEntropy::new(4);
        assert!(Password { classes: Vec::new(), ..Password::default() }.generate(&entropy).is_err());
        assert_eq!(
            Password { length: 3, ..Password::default() }.generate(&entropy).unwrap_err(),
            "cannot generate a password of 3 characters: use a length of 8 to 4096"
        );
        assert!(Token { length: 1 << 20, ..Token::default() }.generate(&entropy).is_err());
    }
}
