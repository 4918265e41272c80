//! Parses a password policy, and generates passwords that satisfy it.

use node_services::vault_policy::syntax::parse_items;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use storage_crypto::entropy::{Entropy, random};
use zeroize::Zeroizing;

/// The limits of Vault.
const LENGTHS: RangeInclusive<usize> = 4..=100;
const CHARACTERS_MAX: usize = 256;
const TEXT_BYTES_MAX: usize = 16 << 10;

/// Invariant: the minimums of the rules add up to `length` at most, and no character set is empty.
pub(super) struct PasswordPolicy {
    length: usize,
    rules: Vec<Rule>,
    /// The characters of all rules, each once.
    characters: Vec<char>,
}

struct Rule {
    characters: Vec<char>,
    minimum: usize,
}

impl PasswordPolicy {
    /// Reads HCL or JSON.
    pub(super) fn parse(text: &str) -> Result<PasswordPolicy, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("it can have at most {TEXT_BYTES_MAX} bytes"));
        }
        let document = if text.trim_start().starts_with('{') {
            serde_json::from_str(text).map_err(|error| format!("line {}: invalid JSON", error.line()))?
        } else {
            Value::from(parse_items(text)?)
        };
        let mut length = 0;
        let mut rules = Vec::new();
        for (name, value) in fields(&document)? {
            match name {
                "length" => length = count(name, value)?,
                "rule" => {
                    for (kind, blocks) in fields(value)? {
                        if kind != "charset" {
                            return Err(format!("unknown rule {kind:?}: use \"charset\""));
                        }
                        rules.extend(list(blocks).iter().map(Rule::parse).collect::<Result<Vec<_>, _>>()?);
                    }
                }
                _ => return Err(format!("unknown setting {name:?}: use length and rule")),
            }
        }
        let characters = distinct(rules.iter().flat_map(|rule| rule.characters.iter().copied()));
        let required = rules.iter().fold(0_usize, |sum, rule| sum.saturating_add(rule.minimum));
        if !LENGTHS.contains(&length) {
            return Err(format!("length must be between {} and {}", LENGTHS.start(), LENGTHS.end()));
        }
        if required > length {
            return Err(format!("its rules require {required} characters, but length is {length}"));
        }
        if !(1..=CHARACTERS_MAX).contains(&characters.len()) {
            return Err(format!("its \"charset\" rules must contain between 1 and {CHARACTERS_MAX} different characters"));
        }
        Ok(PasswordPolicy { length, rules, characters })
    }

    /// Generates a password: picks each rule's minimum number of characters from its set, fills up from all sets, and shuffles
    /// the result.
    pub(super) fn generate(&self, entropy: &dyn Entropy) -> Zeroizing<String> {
        let required = self.rules.iter().flat_map(|rule| std::iter::repeat_n(&rule.characters, rule.minimum));
        let sets = required.chain(std::iter::repeat(&self.characters)).take(self.length);
        let mut picked = Zeroizing::new(sets.map(|set| set[random_below(set.len(), entropy)]).collect::<Vec<char>>());
        for at in 1..picked.len() {
            picked.swap(at, random_below(at + 1, entropy));
        }
        Zeroizing::new(picked.iter().collect())
    }
}

impl Rule {
    fn parse(block: &Value) -> Result<Rule, String> {
        let mut rule = Rule { characters: Vec::new(), minimum: 0 };
        for (name, value) in fields(block)? {
            match name {
                "charset" => rule.characters = distinct(value.as_str().unwrap_or_default().chars()),
                "min-chars" => rule.minimum = count(name, value)?,
                _ => return Err(format!("unknown setting {name:?} in a rule: use charset and min-chars")),
            }
        }
        if rule.characters.is_empty() || rule.characters.iter().any(|character| character.is_control()) {
            return Err("each rule needs a charset of printable characters".to_owned());
        }
        Ok(rule)
    }
}

/// HCL makes no difference between a block and a list of blocks.
fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn fields(blocks: &Value) -> Result<Vec<(&str, &Value)>, String> {
    let blocks: Option<Vec<_>> = list(blocks).iter().map(Value::as_object).collect();
    let blocks = blocks.ok_or("expected a block, such as rule \"charset\" { … }")?;
    Ok(blocks.into_iter().flatten().map(|(name, value)| (name.as_str(), value)).collect())
}

fn count(name: &str, value: &Value) -> Result<usize, String> {
    let number = value.as_str().map_or_else(|| value.to_string(), str::to_owned).parse();
    number.map_err(|_| format!("{name} must be a whole number"))
}

fn distinct(characters: impl Iterator<Item = char>) -> Vec<char> {
    characters.collect::<BTreeSet<_>>().into_iter().collect()
}

/// A random number below `end`, which is small: the bias is less than `end` in 2^64.
fn random_below(end: usize, entropy: &dyn Entropy) -> usize {
    usize::try_from(u64::from_le_bytes(random(entropy)) % end as u64).expect("it is less than a usize")
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::entropy::SeededEntropy;

    #[test]
    fn every_password_satisfies_its_policy() {
        let entropy = SeededEntropy::new(1);
        let sets = ["abc", "0123456789", "äß€", "!"];
        for _ in 0..500 {
            let minimums = sets.map(|_| random_below(4, &entropy));
            let length = minimums.iter().sum::<usize>().max(4) + random_below(3, &entropy);
            let rule = |(set, minimum)| format!("rule \"charset\" {{ charset = \"{set}\"\n min-chars = {minimum} }}\n");
            let text = format!("length = {length}\n{}", sets.into_iter().zip(minimums).map(rule).collect::<String>());
            let password = PasswordPolicy::parse(&text).unwrap().generate(&entropy);
            let counts = sets.map(|set| password.chars().filter(|character| set.contains(*character)).count());
            assert_eq!((password.chars().count(), counts.iter().sum::<usize>()), (length, length), "{text}");
            assert!(counts.iter().zip(minimums).all(|(count, minimum)| *count >= minimum), "{text}");
        }
    }

    #[test]
    fn a_required_character_can_be_at_every_position() {
        let text = r#"{"length": 4, "rule": {"charset": [{"charset": "a", "min-chars": 3}, {"charset": "1", "min-chars": 1}]}}"#;
        let policy = PasswordPolicy::parse(text).unwrap();
        let entropy = SeededEntropy::new(2);
        let passwords: BTreeSet<String> = (0..100).map(|_| policy.generate(&entropy).to_string()).collect();
        assert_eq!(Vec::from_iter(passwords), ["1aaa", "a1aa", "aa1a", "aaa1"]);
    }

    #[test]
    fn a_policy_that_cannot_be_satisfied_or_is_misspelt_is_refused() {
        for (text, why) in [
            ("length = 20", "between 1 and 256"),
            ("length = 101 rule \"charset\" { charset = \"a\" }", "between 4 and 100"),
            ("length = 4 rule \"charset\" { charset = \"a\" min-chars = 5 }", "require 5 characters"),
            ("length = 4 rule \"charset\" { charset = \"a\" min_chars = 1 }", "min_chars"),
            ("length = 4 rule \"charset\" { charset = \"\" min-chars = 1 }", "printable"),
            ("length = 4 rule \"words\" { }", "unknown rule"),
            ("length = -4", "whole number"),
        ] {
            assert!(PasswordPolicy::parse(text).err().is_some_and(|error| error.contains(why)), "{text}");
        }
    }
}
