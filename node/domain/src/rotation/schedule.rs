//! Rotation schedules: which secrets are rotated, when and how.

use crate::folder::Folder;
use crate::guard::CharacterClasses;
use crate::ids::{ConnectionName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings::ADMINISTRATORS;
use crate::rejection::Rejection;
use crate::secret::SecretType;
use crate::words::words;
use serde::{Deserialize, Serialize};

/// What a schedule applies to. The most specific wins: a secret, then its deepest folder, then its type. Database administrators
/// configured through the Vault API use only a schedule for their own secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Target {
    /// One secret.
    Secret(SecretPath),
    /// Everything below a folder: its name and a `/`.
    Folder(String),
    /// Every secret of a type.
    Kind(SecretType),
}

impl Target {
    /// Everything below a folder.
    ///
    /// # Errors
    /// When that is the whole environment.
    pub fn folder(folder: Folder) -> Result<Target, Rejection> {
        let name = String::from(folder);
        if name.is_empty() {
            return Err(Rejection::invalid(
                "a rotation schedule applies to one secret, a folder or a type, not to a whole environment",
            ));
        }
        Ok(Target::Folder(name))
    }

    /// The common prefix of all paths that it can apply to.
    #[must_use]
    pub fn prefix(&self) -> &str {
        match self {
            Target::Secret(path) => path.as_str(),
            Target::Folder(folder) => folder,
            Target::Kind(_) => "",
        }
    }
}

impl std::fmt::Display for Target {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Target::Secret(path) => formatter.write_str(path.as_str()),
            Target::Folder(folder) => formatter.write_str(folder),
            Target::Kind(kind) => write!(formatter, "type {}", kind.word()),
        }
    }
}

/// When a secret is due, counted from its newest version. The leader evaluates calendars and time zones; the domain does not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// Only on request.
    Never,
    /// After this many milliseconds.
    Every(u64),
    /// A month later, at the same hour.
    Monthly,
    /// At the next time that matches the expression.
    Cron(String),
    /// This many days before the version expires, or is due because of its type.
    BeforeExpiry(u32),
    /// This many milliseconds after its first read.
    AfterRead(u64),
}

/// Days and hours at which rotations begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// One bit for each day, Monday first. A window over midnight belongs to the day on which it begins.
    pub days: u8,
    /// The start, as a minute of the day.
    pub from: u16,
    /// The end, as a minute of the day. Equal to `from` for a whole day.
    pub to: u16,
}

words! {
    /// What becomes of the old value.
    Strategy, "the strategy of a schedule" {
        /// It is revoked at once.
        Immediate "immediate",
        /// It stays valid during the grace period.
        Graceful "graceful",
        /// Two users of the target alternate, and the old one stays valid during the grace period.
        TwoUsers "two-users",
    }
}

words! {
    /// The kind of value to generate.
    GeneratorKind, "the kind of value to generate" {
        /// Characters of several classes.
        Password "password",
        /// A prefix and characters of an alphabet.
        Token "token",
        /// A pair of keys for SSH.
        SshKey "ssh-key",
        /// A key with a certificate.
        Tls "tls",
    }
}

/// The characters of a generated token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Alphabet {
    /// Letters and digits. It is the default.
    Letters,
    /// `0` to `9` and `a` to `f`.
    Hex,
    /// Letters, digits, `-` and `_`.
    Url,
    /// Letters and digits, as the only option that a schedule names. Unlike the default, it overrides the form of the value.
    ExplicitLetters,
}

impl Alphabet {
    /// The user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Alphabet::Letters | Alphabet::ExplicitLetters => "letters",
            Alphabet::Hex => "hex",
            Alphabet::Url => "url",
        }
    }

    /// Parses a name.
    ///
    /// # Errors
    /// If the name is unknown.
    pub fn parse(word: &str) -> Result<Alphabet, Rejection> {
        let found = [Alphabet::Letters, Alphabet::Hex, Alphabet::Url].into_iter().find(|known| known.word() == word);
        found.ok_or_else(|| Rejection::invalid("an alphabet must be one of letters, hex, url"))
    }
}

impl GeneratorKind {
    /// Returns the default for secrets of this type.
    #[must_use]
    pub fn for_type(kind: SecretType) -> GeneratorKind {
        match kind {
            SecretType::Generic | SecretType::Password | SecretType::Database => GeneratorKind::Password,
            SecretType::ApiKey | SecretType::Token => GeneratorKind::Token,
            SecretType::SshKey => GeneratorKind::SshKey,
            SecretType::Tls => GeneratorKind::Tls,
        }
    }

    /// Builds the error for an option that only the `others` support.
    #[must_use]
    pub fn unsupported_option(self, option: &str, others: &[GeneratorKind]) -> Rejection {
        let others: Vec<&str> = others.iter().map(|kind| kind.word()).collect();
        Rejection::invalid(format!(
            "a generated {} has no {option}: omit that option, or generate {}",
            self.word(),
            others.join(" or ")
        ))
    }
}

/// How new values are generated. Zero or empty fields use the generator's defaults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generator {
    /// The kind of value; `None` derives it from the secret's type.
    pub kind: Option<GeneratorKind>,
    /// The length in characters, without the prefix.
    pub length: u32,
    /// Character classes, each of which must occur.
    pub classes: CharacterClasses,
    /// What a token starts with.
    pub prefix: String,
    /// The alphabet of a token.
    pub alphabet: Alphabet,
    /// The secret that holds the CA that signs certificates.
    pub authority: Option<SecretPath>,
    /// Names in a certificate, or the comment of a key.
    pub names: Vec<String>,
    /// How long a certificate is valid.
    pub valid_days: u32,
}

/// The rotation target in which a schedule sets new values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetBinding {
    /// The connection to the target.
    pub connection: ConnectionName,
    /// The user that gets the new password. If empty, it is taken from the value.
    pub user: String,
    /// The second of two alternating users. If empty, it is named after the first.
    pub second_user: String,
}

/// Which secrets are rotated, when and how.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The secrets that it applies to.
    pub target: Target,
    /// When they are due.
    pub when: When,
    /// The time zone of `when` and `window`; empty for UTC.
    pub time_zone: String,
    /// When rotations may begin.
    pub window: Option<Window>,
    /// What becomes of the old value.
    pub strategy: Strategy,
    /// The minimum grace period, in milliseconds.
    pub grace_ms_min: u64,
    /// The maximum grace period, in milliseconds.
    pub grace_ms_max: u64,
    /// The external system in which new values are set.
    pub outside: Option<TargetBinding>,
    /// How new values are generated.
    pub generator: Generator,
    /// Counts changes, from 1.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Who changed it last.
    pub updated_by: PrincipalName,
}

impl Schedule {
    /// Whether it names one secret, and no folder or type.
    pub(crate) fn is_single_secret(&self) -> bool {
        matches!(self.target, Target::Secret(_))
    }

    /// The kind of value generated, if it is the same for all of its secrets.
    #[must_use]
    pub fn generator_kind(&self) -> Option<GeneratorKind> {
        let type_default = if let Target::Kind(kind) = self.target { Some(GeneratorKind::for_type(kind)) } else { None };
        self.generator.kind.or(type_default)
    }

    /// Validates the schedule. `secret_type` is the type of its secret, if it names a single one.
    pub(crate) fn check(&self, secret_type: Option<SecretType>) -> Result<(), Rejection> {
        self.check_times()?;
        self.generator.check()?;
        if matches!(&self.target, Target::Folder(folder) if folder.starts_with(ADMINISTRATORS)) {
            return Err(Rejection::invalid("each database administrator needs its own schedule: name one secret"));
        }
        if let Some(kind) = self.generator_kind().or(secret_type.map(GeneratorKind::for_type)) {
            self.generator.check_options(kind)?;
        }
        let Some(binding) = &self.outside else {
            if self.strategy == Strategy::TwoUsers {
                return Err(Rejection::invalid("the two-user strategy needs a rotation target: name its connection"));
            }
            return Ok(());
        };
        let users = [&binding.user, &binding.second_user];
        if users.iter().any(|user| user.len() > limits::USER_BYTES_MAX || user.contains(char::is_control)) {
            return Err(Rejection::invalid(format!(
                "the user name in a rotation target can have at most {} bytes",
                limits::USER_BYTES_MAX
            )));
        }
        if !binding.user.is_empty() && binding.user == binding.second_user {
            return Err(Rejection::invalid("the two-user strategy needs two different users"));
        }
        let covers_many = !self.is_single_secret();
        if covers_many && users.iter().any(|user| !user.is_empty()) {
            return Err(Rejection::invalid(
                "several secrets with the same user would lock each other out: omit the user, so that each value names its own",
            ));
        }
        Ok(())
    }

    fn check_times(&self) -> Result<(), Rejection> {
        let is_in_range = match &self.when {
            When::Every(ms) => (limits::ROTATION_MS_MIN..=limits::ROTATION_MS_MAX).contains(ms),
            When::AfterRead(ms) => *ms <= limits::ROTATION_MS_MAX,
            When::BeforeExpiry(days) => (1..=3653).contains(days),
            When::Never | When::Monthly | When::Cron(_) => true,
        };
        if !is_in_range {
            return Err(Rejection::invalid("the rotation interval must be between one minute and ten years"));
        }
        let cron = if let When::Cron(text) = &self.when { text.as_str() } else { "" };
        if cron.len().max(self.time_zone.len()) > limits::CRON_BYTES_MAX {
            return Err(Rejection::invalid(format!(
                "a cron expression, or the name of a time zone, has at most {} bytes",
                limits::CRON_BYTES_MAX
            )));
        }
        const MINUTES: u16 = 24 * 60;
        if self.window.is_some_and(|window| window.days == 0 || window.days > 0x7F || window.from.max(window.to) >= MINUTES) {
            return Err(Rejection::invalid(
                "a rotation window needs at least one day of the week, and a valid start and end time",
            ));
        }
        if self.strategy == Strategy::Immediate && self.grace_ms_max > 0 {
            return Err(Rejection::invalid(
                "a strategy that revokes the old value at once has no grace period: omit it, or use the strategy graceful",
            ));
        }
        if self.grace_ms_min > self.grace_ms_max || self.grace_ms_max > limits::ROTATION_MS_MAX {
            return Err(Rejection::invalid(
                "the minimum grace period must not exceed the maximum, which is limited to ten years",
            ));
        }
        Ok(())
    }

    pub(crate) fn size_hint(&self) -> usize {
        let generator = &self.generator;
        let names = generator.names.iter().map(|name| name.len() + 4).sum::<usize>();
        let binding = self.outside.as_ref().map_or(0, |binding| binding.user.len() + binding.second_user.len());
        let cron = if let When::Cron(text) = &self.when { text.len() } else { 0 };
        names + binding + cron + self.time_zone.len() + generator.prefix.len() + 2 * limits::PATH_BYTES_MAX
    }
}

impl Default for Generator {
    fn default() -> Generator {
        Generator {
            kind: None,
            length: 0,
            classes: CharacterClasses::default(),
            prefix: String::new(),
            alphabet: Alphabet::Letters,
            authority: None,
            names: Vec::new(),
            valid_days: 0,
        }
    }
}

impl Generator {
    /// Whether it differs from the default. Naming the default alphabet makes no difference here.
    pub(crate) fn has_options(&self) -> bool {
        !self.is_equivalent(&Generator::default())
    }

    /// Whether both have the same options, named or by default.
    pub(crate) fn is_equivalent(&self, other: &Generator) -> bool {
        self.alphabet.word() == other.alphabet.word() && *self == Generator { alphabet: self.alphabet, ..other.clone() }
    }

    /// Rejects options that have no effect for `kind`.
    fn check_options(&self, kind: GeneratorKind) -> Result<(), Rejection> {
        use GeneratorKind::{Password, SshKey, Tls, Token};
        let options: [(bool, &str, &[GeneratorKind]); 7] = [
            (self.length > 0, "length", &[Password, Token]),
            (self.classes != CharacterClasses::default(), "classes", &[Password]),
            (!self.prefix.is_empty(), "prefix", &[Token]),
            (matches!(self.alphabet, Alphabet::Hex | Alphabet::Url), "alphabet", &[Token]),
            (self.authority.is_some(), "ca", &[Tls]),
            (!self.names.is_empty(), "name", &[SshKey, Tls]),
            (self.valid_days > 0, "days", &[Tls]),
        ];
        match options.iter().find(|(is_set, _, kinds)| *is_set && !kinds.contains(&kind)) {
            None => Ok(()),
            Some((_, option, kinds)) => Err(kind.unsupported_option(option, kinds)),
        }
    }

    fn check(&self) -> Result<(), Rejection> {
        let min = limits::GENERATED_CHARS_MIN;
        let max = limits::GENERATED_CHARS_MAX;
        if self.length != 0 && !(min..=max).contains(&self.length) {
            return Err(Rejection::invalid(format!("a generated value must have {min} to {max} characters")));
        }
        if self.prefix.len() > limits::USER_BYTES_MAX || !self.prefix.chars().all(|character| character.is_ascii_graphic()) {
            return Err(Rejection::invalid(format!(
                "a prefix can have at most {} printable ASCII characters",
                limits::USER_BYTES_MAX
            )));
        }
        let is_invalid = |name: &String| name.is_empty() || name.len() > limits::CERTIFICATE_NAME_BYTES_MAX;
        if self.names.len() > limits::GENERATED_NAMES_MAX || self.names.iter().any(is_invalid) {
            return Err(Rejection::invalid(format!(
                "at most {} names of 1 to {} bytes",
                limits::GENERATED_NAMES_MAX,
                limits::CERTIFICATE_NAME_BYTES_MAX
            )));
        }
        if self.kind == Some(GeneratorKind::Tls) && (self.authority.is_none() || self.names.is_empty()) {
            return Err(Rejection::invalid("a generated certificate needs a name and the secret that holds its CA (ca)"));
        }
        if self.valid_days > 3653 {
            return Err(Rejection::invalid("a certificate is valid for ten years at most"));
        }
        Ok(())
    }
}
