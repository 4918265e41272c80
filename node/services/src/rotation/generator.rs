//! Generates the new value of a rotation: a password, token, SSH key or certificate.

use super::credential::{Credential, NewValue};
use node_adapters::generate::{self, Class, Password, PasswordPolicy, Token};
use node_adapters::{ssh, tls};
use node_domain::guard::{CharacterClasses, ValueRule};
use node_domain::rotation::{Alphabet, Generator, GeneratorKind};
use node_domain::secret::SecretType;
use storage_crypto::entropy::Entropy;
use storage_crypto::secret_bytes::SecretBytes;

/// Default length in characters, which gives 190 bits with letters and digits.
const LENGTH_DEFAULT: u32 = 32;
/// Default validity of a certificate.
const DAYS_DEFAULT: u32 = 90;

/// A schedule's generator settings, adjusted to satisfy the value rules.
pub(super) struct ValueGenerator {
    length: u32,
    classes: CharacterClasses,
    kind: GeneratorKind,
    generator: Generator,
    /// The target's password policy. It replaces the classes, and may raise the length.
    pub(super) policy: Option<PasswordPolicy>,
}

impl ValueGenerator {
    /// Combines a schedule's generator with the value rules that apply to the secret.
    pub(super) fn new<'a>(generator: &Generator, kind: SecretType, rules: impl Iterator<Item = &'a ValueRule>) -> ValueGenerator {
        let length = if generator.length == 0 { LENGTH_DEFAULT } else { generator.length };
        let kind = generator.kind.unwrap_or_else(|| GeneratorKind::for_type(kind));
        let mut adjusted =
            ValueGenerator { length, classes: generator.classes, kind, generator: generator.clone(), policy: None };
        if adjusted.classes == CharacterClasses::default() {
            adjusted.classes = CharacterClasses { lower: true, upper: true, digit: true, symbol: false };
        }
        rules.for_each(|rule| adjusted.apply_rule(rule));
        adjusted
    }

    fn apply_rule(&mut self, rule: &ValueRule) {
        let is_token = self.kind == GeneratorKind::Token;
        let prefix = if is_token { u32::try_from(self.generator.prefix.len()).unwrap_or(u32::MAX) } else { 0 };
        self.length = self.length.max(rule.length_min.saturating_sub(prefix));
        if rule.length_max > 0 {
            self.length = self.length.min(rule.length_max.saturating_sub(prefix));
        }
        let classes = &mut self.classes;
        let wanted = rule.classes;
        classes.lower |= wanted.lower;
        classes.upper |= wanted.upper;
        classes.digit |= wanted.digit;
        classes.symbol |= wanted.symbol;
    }

    /// Whether the schedule leaves the password format to the target's policy.
    pub(super) fn uses_target_policy(&self) -> bool {
        let all = CharacterClasses { lower: true, upper: true, digit: true, symbol: true };
        self.kind == GeneratorKind::Password
            && self.generator.length == 0
            && [CharacterClasses::default(), all].contains(&self.generator.classes)
    }

    /// Whether it generates only letters and digits, and fewer of them than the default.
    pub(super) fn is_shortened_default(&self) -> bool {
        self.length < LENGTH_DEFAULT
            && self.classes == CharacterClasses { lower: true, upper: true, digit: true, symbol: false }
            && matches!(self.generator.alphabet, Alphabet::Letters | Alphabet::ExplicitLetters)
    }

    /// Whether it generates a password or token, which a target can accept as a login.
    pub(super) fn is_password(&self) -> bool {
        matches!(self.kind, GeneratorKind::Password | GeneratorKind::Token)
    }

    /// Builds the value that replaces `current`. `authority` is the CA that signs certificates.
    ///
    /// # Errors
    /// If generation fails, or `current` has no location for the result.
    pub(super) fn renew(
        &self,
        current: &Credential,
        user: Option<&str>,
        authority: Option<&Credential>,
        entropy: &dyn Entropy,
        from_unix: u64,
        now_unix: u64,
    ) -> Result<NewValue, String> {
        let names = &self.generator.names;
        match self.kind {
            GeneratorKind::Password | GeneratorKind::Token => current.with_password(user, &self.generate_password(entropy)?),
            GeneratorKind::SshKey => {
                let pair = ssh::key_pair(names.first().map_or("", String::as_str), entropy)?;
                current.with_fields(&[("private_key", text(&pair.private_key)?), ("public_key", &pair.public_key)])
            }
            GeneratorKind::Tls => {
                let missing = "a generated certificate needs a CA secret with the fields certificate and private_key";
                let field = |name| authority.and_then(|authority| authority.field(name)).ok_or(missing);
                let certificate = field("certificate")?;
                let key = field("private_key")?;
                let signer = tls::Authority { certificate_pem: certificate.to_string(), key_pem: key.as_bytes().to_vec().into() };
                let days = if self.generator.valid_days == 0 { DAYS_DEFAULT } else { self.generator.valid_days };
                let issued = tls::issue_certificate(&signer, names, days, from_unix, now_unix)?;
                let key = text(&issued.private_key)?;
                current.with_fields(&[("private_key", key), ("certificate", &issued.certificate), ("ca", &issued.ca)])
            }
        }
    }

    fn generate_password(&self, entropy: &dyn Entropy) -> Result<SecretBytes, String> {
        let length = self.length as usize;
        if self.kind == GeneratorKind::Token {
            let alphabet = match self.generator.alphabet {
                Alphabet::Letters | Alphabet::ExplicitLetters => generate::Alphabet::Letters,
                Alphabet::Hex => generate::Alphabet::Hex,
                Alphabet::Url => generate::Alphabet::Url,
            };
            return Token { prefix: self.generator.prefix.clone(), length, alphabet }.generate(entropy);
        }
        if let Some(policy) = self.policy {
            return PasswordPolicy { length_min: policy.length_min.max(length), ..policy }.generate(entropy);
        }
        let CharacterClasses { lower, upper, digit, symbol } = self.classes;
        let all = [(lower, Class::Lower), (upper, Class::Upper), (digit, Class::Digits), (symbol, Class::Symbols)];
        let classes = all.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, class)| class).collect();
        Password { length, classes, look_alikes: true }.generate(entropy)
    }
}

fn text(secret: &SecretBytes) -> Result<&str, String> {
    std::str::from_utf8(secret.expose()).map_err(|_| "the generated value is not text".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::guard::Reuse;
    use node_domain::ids::{RuleName, Stamp};
    use prost::Message;
    use proto::v1;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, PublicKeyData as _};
    use storage_crypto::entropy::SeededEntropy;
    use x509_parser::pem::parse_x509_pem;

    /// 2026-01-01.
    const NOW: u64 = 1_767_225_600;

    fn fields(pairs: &[(&str, &str)]) -> Credential {
        let json = pairs.iter().map(|(name, text)| ((*name).to_owned(), serde_json::to_string(text).unwrap())).collect();
        Credential::parse(v1::Fields { json }.encode_to_vec().into(), true).unwrap()
    }

    fn renewed_fields(recipe: &ValueGenerator, current: &Credential, authority: Option<&Credential>) -> Credential {
        let (bytes, structured) = recipe.renew(current, None, authority, &SeededEntropy::new(1), NOW, NOW).unwrap();
        Credential::parse(bytes.to_vec().into(), structured).unwrap()
    }

    fn field(credential: &Credential, name: &str) -> String {
        credential.field(name).unwrap().to_string()
    }

    fn renewed(recipe: &ValueGenerator, seed: u64) -> String {
        let current = Credential::parse("old".to_owned().into(), false).unwrap();
        let (bytes, _) = recipe.renew(&current, None, None, &SeededEntropy::new(seed), 0, 0).unwrap();
        String::from_utf8(bytes.to_vec()).unwrap()
    }

    #[test]
    fn a_password_has_what_the_rules_for_values_want() {
        let rule = ValueRule {
            name: RuleName::parse("strong").unwrap(),
            kind: None,
            environment: None,
            path: None,
            length_min: 40,
            length_max: 60,
            classes: CharacterClasses { symbol: true, ..CharacterClasses::default() },
            regex: None,
            json_schema: None,
            reuse: Reuse::Allow,
            ttl_ms_max: None,
            version: 1,
            updated: Stamp(0),
        };
        let recipe = ValueGenerator::new(&Generator::default(), SecretType::Password, [rule].iter());
        for seed in 0..20 {
            let password = renewed(&recipe, seed);
            assert!(password.len() == 40 && password.contains(|sign: char| !sign.is_ascii_alphanumeric()), "{password}");
        }
    }

    #[test]
    fn a_token_begins_with_its_prefix() {
        let generator = Generator { prefix: "shop_".into(), length: 20, alphabet: Alphabet::Hex, ..Generator::default() };
        let token = renewed(&ValueGenerator::new(&generator, SecretType::ApiKey, std::iter::empty()), 1);
        let rest = token.strip_prefix("shop_").unwrap();
        assert!(rest.len() == 20 && rest.bytes().all(|byte| byte.is_ascii_hexdigit()), "{token}");
    }

    #[test]
    fn a_renewed_ssh_key_has_matching_halves_and_keeps_other_fields() {
        let generator = Generator { names: vec!["deploy@shop".to_owned()], ..Generator::default() };
        let recipe = ValueGenerator::new(&generator, SecretType::SshKey, std::iter::empty());
        let current = fields(&[("private_key", "old"), ("public_key", "old"), ("host", "shop")]);
        let next = renewed_fields(&recipe, &current, None);
        let public_key = field(&next, "public_key");
        assert!(public_key.starts_with("ssh-ed25519 AAAA") && public_key.ends_with(" deploy@shop"), "{public_key}");
        let private_key = ssh_key::PrivateKey::from_openssh(field(&next, "private_key").as_bytes()).unwrap();
        assert_eq!(private_key.public_key().to_openssh().unwrap(), public_key);
        assert_eq!(field(&next, "host"), "shop");
    }

    #[test]
    fn a_renewed_certificate_matches_its_key_and_is_signed_by_the_authority() {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer =
            CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
        let ca_pem = issuer.pem();
        let ca_key = issuer.key().serialize_pem();
        let authority = fields(&[("certificate", ca_pem.as_str()), ("private_key", ca_key.as_str())]);
        let generator = Generator { names: vec!["db.example.com".to_owned()], valid_days: 30, ..Generator::default() };
        let recipe = ValueGenerator::new(&generator, SecretType::Tls, std::iter::empty());
        let next = renewed_fields(&recipe, &fields(&[("private_key", "old"), ("certificate", "old")]), Some(&authority));
        assert_eq!(field(&next, "ca"), ca_pem);
        let issued = field(&next, "certificate");
        let (_, pem) = parse_x509_pem(issued.as_bytes()).unwrap();
        let (_, ca) = parse_x509_pem(ca_pem.as_bytes()).unwrap();
        let certificate = pem.parse_x509().unwrap();
        let ca = ca.parse_x509().unwrap();
        certificate.verify_signature(Some(ca.public_key())).unwrap();
        assert_eq!(certificate.subject().to_string(), "CN=db.example.com");
        assert_eq!(certificate.validity().not_after.timestamp(), i64::try_from(NOW + 30 * 24 * 60 * 60).unwrap());
        let key = KeyPair::from_pem(&field(&next, "private_key")).unwrap();
        assert_eq!(certificate.public_key().raw.to_vec(), key.subject_public_key_info());
    }

    #[test]
    fn a_key_pair_needs_a_value_with_fields() {
        let recipe = ValueGenerator::new(&Generator::default(), SecretType::SshKey, std::iter::empty());
        let current = Credential::parse("old".to_owned().into(), false).unwrap();
        let refused = recipe.renew(&current, None, None, &SeededEntropy::new(1), 0, 0).err().unwrap();
        assert!(refused.ends_with("private_key, public_key"), "{refused}");
    }
}
