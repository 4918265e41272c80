//! Generates random values.

use proto_client::v1;
use storage_crypto::{Entropy, OsEntropy};
use zeroize::Zeroizing;

use crate::value::Plain;

/// The parsed argument of `--generate LENGTH[,ALPHABET]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GenerateSpec {
    length: usize,
    alphabet: &'static str,
}

const ALNUM: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const ALPHABETS: [(&str, &str); 4] = [
    ("alnum", ALNUM),
    ("hex", "0123456789abcdef"),
    ("digits", "0123456789"),
    ("symbols", "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&()*+,-./:;<=>?@[]^_{|}~"),
];

impl GenerateSpec {
    pub(crate) fn parse(text: &str) -> Result<GenerateSpec, String> {
        let (length, name) = text.split_once(',').unwrap_or((text, "alnum"));
        let length = length.trim().parse().ok().filter(|length| (8..=4096).contains(length));
        let length = length.ok_or("the length must be a number from 8 to 4096")?;
        let alphabet = ALPHABETS.iter().find(|(known, _)| *known == name.trim());
        let (_, alphabet) = alphabet.ok_or("the alphabet must be alnum, hex, digits or symbols")?;
        Ok(GenerateSpec { length, alphabet })
    }

    /// Generates a value of uniformly distributed characters, from the operating system's random number generator.
    pub(crate) fn generate(self) -> Plain {
        Plain::Bytes(self.random_characters(&OsEntropy))
    }

    /// Returns the equivalent server-side generator: the same length, and the same alphabet or a subset of it.
    pub(crate) fn generator(self) -> v1::ValueGenerator {
        let length = u32::try_from(self.length).unwrap_or(u32::MAX);
        let classes: &[&str] = match ALPHABETS.iter().find(|(_, alphabet)| *alphabet == self.alphabet) {
            Some(("hex", _)) => {
                return v1::ValueGenerator { kind: "token".into(), alphabet: "hex".into(), length, ..Default::default() };
            }
            Some(("digits", _)) => &["digit"],
            Some(("symbols", _)) => &["lower", "upper", "digit", "symbol"],
            _ => &[],
        };
        let classes = classes.iter().map(|class| (*class).to_owned()).collect();
        v1::ValueGenerator { kind: "password".into(), classes, length, ..Default::default() }
    }

    fn random_characters(self, entropy: &dyn Entropy) -> Zeroizing<Vec<u8>> {
        let alphabet = self.alphabet.as_bytes();
        // Rejection sampling: bytes above the last whole multiple of the alphabet size would favour the first characters.
        let limit = 256 / alphabet.len() * alphabet.len();
        let mut chosen = Zeroizing::new(Vec::with_capacity(self.length));
        let mut random = Zeroizing::new([0u8; 64]);
        while chosen.len() < self.length {
            entropy.fill(&mut *random);
            let accepted = random.iter().filter(|byte| usize::from(**byte) < limit);
            let characters = accepted.map(|byte| alphabet[usize::from(*byte) % alphabet.len()]);
            let missing = self.length - chosen.len();
            chosen.extend(characters.take(missing));
        }
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::SeededEntropy;

    #[test]
    fn generated_values_have_the_length_and_every_character_of_the_alphabet() {
        let characters = GenerateSpec::parse("4096,hex").unwrap().random_characters(&SeededEntropy::new(1));
        assert_eq!(characters.len(), 4096);
        let counts = "0123456789abcdef".bytes().map(|sign| characters.iter().filter(|byte| **byte == sign).count());
        assert!(counts.into_iter().all(|count| (180..340).contains(&count)));
        assert_eq!(GenerateSpec::parse("40, hex").map(|generate| generate.length), Ok(40));
        assert!(
            GenerateSpec::parse("7").is_err() && GenerateSpec::parse("32,words").is_err() && GenerateSpec::parse("x").is_err()
        );
    }
}
