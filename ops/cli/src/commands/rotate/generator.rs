//! The flags that control how a rotation generates new values.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

/// Settings for the values that a schedule generates. Without any, a generated value keeps its form, and others get the default of their type.
#[derive(Args)]
#[command(next_help_heading = "New values")]
pub(super) struct GeneratorFlags {
    /// Replace entered values too, with a random password, token (also for API keys), ssh-key or tls (default: by the secret's type).
    #[arg(long, value_name = "KIND", num_args = 0..=1, default_missing_value = "auto")]
    generate: Option<String>,
    /// Length of a password or token, without its prefix (default: 32).
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    length: Option<u32>,
    /// Character classes that a password must contain: lower, upper, digit, symbol (default: the first three).
    #[arg(long, value_delimiter = ',', value_name = "CLASS")]
    classes: Vec<String>,
    /// What a token starts with, such as `sk_live_`.
    #[arg(long = "value-prefix", value_name = "TEXT")]
    start: Option<String>,
    /// Alphabet of a token: letters (and digits), hex or url (letters, digits, - and _). The default is letters.
    #[arg(long)]
    alphabet: Option<String>,
    /// For tls: the secret with the CA's certificate and `private_key`, in the same environment.
    #[arg(long, value_name = "PATH")]
    pub(super) ca: Option<String>,
    /// For tls: a name or address in the certificate. For ssh-key: its comment. Repeat it for more.
    #[arg(long = "name", value_name = "NAME")]
    names: Vec<String>,
    /// For tls: how many days the certificate is valid (default: 90).
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    days: Option<u32>,
}

impl GeneratorFlags {
    /// Returns `None` if no flag is set. `ca` is the resolved path of the CA's secret.
    pub(super) fn into_proto(self, ca: String) -> Option<v1::ValueGenerator> {
        let generator = v1::ValueGenerator {
            kind: self.generate.unwrap_or_default(),
            length: self.length.unwrap_or(0),
            classes: self.classes,
            prefix: self.start.unwrap_or_default(),
            alphabet: self.alphabet.unwrap_or_default(),
            ca,
            names: self.names,
            valid_days: self.days.unwrap_or(0),
            keeps_form: false,
        };
        (generator != v1::ValueGenerator::default()).then_some(generator)
    }
}

pub(super) fn to_json(generator: &v1::ValueGenerator) -> Value {
    json!({
        "kind": generator.kind,
        "length": generator.length,
        "classes": generator.classes,
        "prefix": generator.prefix,
        "alphabet": generator.alphabet,
        "ca": generator.ca,
        "names": generator.names,
        "valid_days": generator.valid_days,
    })
}
