//! Schedules: which secrets change, when and how.

use crate::folder::Folder;
use crate::guard::CharacterClasses;
use crate::ids::{ConnectionName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings::ADMINISTRATORS;
use crate::rejection::Rejection;
use crate::secret::SecretType;
use crate::words::words;
use serde::{Deserialize, Serialize};

/// What a schedule is about. Of several the most specific counts: a secret, then its longest folder, then its type. For administrators of
/// databases that clients of Vault have named, only the first does.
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

    /// The start of every path that it can be about.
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

/// When a secret is due, counted from its newest version. The node that leads knows calendars and time zones; the domain knows none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// Only when somebody asks.
    Never,
    /// After so many milliseconds.
    Every(u64),
    /// A month later, at the same hour.
    Monthly,
    /// At the next time that fits the expression.
    Cron(String),
    /// So many days before the version ends, or before its type wants a new one.
    BeforeExpiry(u32),
    /// So many milliseconds after it was read for the first time.
    AfterRead(u64),
}

/// Days and hours at which rotations begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// One bit for each day, Monday first. A window over midnight belongs to the day on which it begins.
    pub days: u8,
    /// Minute of the day at which it begins …
    pub from: u16,
    /// … and at which it ends; the same one: a whole day.
    pub to: u16,
}

words! {
    /// What becomes of the old value.
    Strategy, "the strategy of a schedule" {
        /// It ends at once.
        Immediate "immediate",
        /// It goes on until its grace has ended.
        Graceful "graceful",
        /// So does the old user of the outside system: two of them take turns.
        TwoUsers "two-users",
    }
}

words! {
    /// What is drawn.
    GeneratorKind, "the kind of value to generate" {
        /// Characters of several kinds.
        Password "password",
        /// A prefix and characters of an alphabet.
        Token "token",
        /// A pair of keys for SSH.
        SshKey "ssh-key",
        /// A key with a certificate.
        Tls "tls",
    }
}

words! {
    /// What a token is drawn from.
    Alphabet, "an alphabet" {
        /// Letters and digits.
        Letters "letters",
        /// `0` to `9` and `a` to `f`.
        Hex "hex",
        /// Letters, digits, `-` and `_`.
        Url "url",
    }
}

impl GeneratorKind {
    /// What is drawn for secrets of this type where nobody says it.
    #[must_use]
    pub fn for_type(kind: SecretType) -> GeneratorKind {
        match kind {
            SecretType::Generic | SecretType::Password | SecretType::Database => GeneratorKind::Password,
            SecretType::ApiKey | SecretType::Token => GeneratorKind::Token,
            SecretType::SshKey => GeneratorKind::SshKey,
            SecretType::Tls => GeneratorKind::Tls,
        }
    }

    /// The refusal of something that only others of these have.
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

/// How new values are drawn. What is 0 or empty is chosen by whoever draws.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generator {
    /// What; `None`: by the type of the secret.
    pub kind: Option<GeneratorKind>,
    /// Characters without the prefix.
    pub length: u32,
    /// Kinds of characters, each of them there.
    pub classes: CharacterClasses,
    /// What a token starts with.
    pub prefix: String,
    /// What a token is drawn from.
    pub alphabet: Alphabet,
    /// The secret of the authority that signs certificates.
    pub authority: Option<SecretPath>,
    /// Names in a certificate, or the comment of a key.
    pub names: Vec<String>,
    /// How long a certificate is valid.
    pub valid_days: u32,
}

/// The outside system that has to accept new values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetBinding {
    /// Which one.
    pub connection: ConnectionName,
    /// Whose password changes there; empty: the value says it.
    pub user: String,
    /// The other of two users; empty: named after the first.
    pub second_user: String,
}

/// Which secrets change, when and how.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Which.
    pub target: Target,
    /// When.
    pub when: When,
    /// Of `when` and of the window; empty: UTC.
    pub time_zone: String,
    /// When rotations may begin.
    pub window: Option<Window>,
    /// What becomes of the old value.
    pub strategy: Strategy,
    /// How long it goes on at least, in milliseconds.
    pub grace_ms_min: u64,
    /// How long it goes on at most, in milliseconds.
    pub grace_ms_max: u64,
    /// Who has to accept new values.
    pub outside: Option<TargetBinding>,
    /// How they are drawn.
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

    /// What is drawn, where that is the same for all of its secrets.
    #[must_use]
    pub fn generator_kind(&self) -> Option<GeneratorKind> {
        let type_default = if let Target::Kind(kind) = self.target { Some(GeneratorKind::for_type(kind)) } else { None };
        self.generator.kind.or(type_default)
    }

    /// `known` is the type of the one secret that it is about.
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
    /// Refuses what would have no effect.
    fn check_options(&self, kind: GeneratorKind) -> Result<(), Rejection> {
        use GeneratorKind::{Password, SshKey, Tls, Token};
        let options: [(bool, &str, &[GeneratorKind]); 7] = [
            (self.length > 0, "length", &[Password, Token]),
            (self.classes != CharacterClasses::default(), "classes", &[Password]),
            (!self.prefix.is_empty(), "prefix", &[Token]),
            (self.alphabet != Alphabet::Letters, "alphabet", &[Token]),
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
        let (min, max) = (limits::GENERATED_CHARS_MIN, limits::GENERATED_CHARS_MAX);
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
