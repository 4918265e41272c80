//! Namespaces of the Vault API. Each is an environment, whose description has the namespace's path if the Vault API created it.

use super::{Environment, State};
use crate::ids::EnvironmentName;

/// How the description of such an environment begins. The path follows.
const DESCRIPTION: &str = "Vault namespace ";

/// The description of the environment for a new namespace.
#[must_use]
pub fn description(path: &str) -> String {
    format!("{DESCRIPTION}{path}")
}

/// The name of the environment for the namespace at `path`: `team--app` for `team/app`. A path that gives no valid name is shortened and
/// gets a hash.
#[must_use]
pub fn environment_name(path: &str) -> String {
    let joined = path.replace('/', "--");
    if EnvironmentName::parse(&joined).is_ok() {
        return joined;
    }
    let letters =
        joined.chars().map(|character| if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '-' });
    let stem: String = letters.take(12).collect();
    format!("ns-{stem}-{}", &blake3::hash(path.as_bytes()).to_hex()[..8])
}

impl Environment {
    /// The path of the namespace, if the Vault API created this environment.
    #[must_use]
    pub fn namespace_path(&self) -> Option<&str> {
        self.metadata.description.strip_prefix(DESCRIPTION).filter(|path| environment_name(path) == self.metadata.name.as_str())
    }
}

impl State {
    /// The path at which Vault clients find an environment as a namespace.
    #[must_use]
    pub fn namespace_path<'a>(&'a self, environment: &'a str) -> &'a str {
        self.environments.get(environment).and_then(|found| found.namespace_path()).unwrap_or(environment)
    }
}
