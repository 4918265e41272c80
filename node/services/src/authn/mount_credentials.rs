//! Raises alerts when an identity provider rejects an auth mount's own credential, such as an OIDC client secret or an LDAP bind
//! password. Most such credentials have no readable expiry date.
//!
//! The replicated alert is the only record of a rejection, so every node sees it.

use node_core::alert::NodeAlert;
use node_core::engine::Engine;
use node_domain::guard::{Alert, AlertKind, Severity};
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::{PROVIDER_SECRETS, VAULT_ENV};
use node_domain::vault_paths::to_vault;
use node_domain::{State, limits};
use proto_text::shell_word;

/// The mount whose credential is stored at `path`.
#[must_use]
pub fn mount_of(path: &str) -> String {
    format!("auth/{}", to_vault(path.strip_prefix(PROVIDER_SECRETS).unwrap_or(path)))
}

/// The command that replaces the credential at `path`, and keeps the mount's other settings.
#[must_use]
pub fn replace_command(path: &str) -> String {
    format!("holdfast put {} -e {VAULT_ENV} --patch password=-", shell_word(path))
}

/// The alert about a rejection of the current credential at `path`, unless it was acknowledged.
#[must_use]
pub fn open_alert<'a>(state: &'a State, path: &str) -> Option<&'a Alert> {
    newest_alert(state, path).filter(|alert| alert.acknowledged.is_none())
}

/// Raises an alert for a rejected credential, unless one is open or recent. `state` is the state from which the credential was
/// read.
pub(crate) async fn report_rejection(engine: &Engine, state: &State, path: &str, why: &str) {
    let is_reported = newest_alert(state, path)
        .is_some_and(|alert| alert.acknowledged.is_none() || state.stamp() < alert.first.plus_ms(limits::ALERT_REPEAT_MS));
    let Some(subject) = subject(state, path).filter(|_| !is_reported) else { return };
    let text = format!("logins at {} fail: {why}. `{}` stores a new credential", mount_of(path), replace_command(path));
    let node_alert =
        NodeAlert { kind: AlertKind::Expiry, severity: Severity::Critical, subject, text, manual: "posture.md#deadlines" };
    Box::pin(node_alert.raise(engine, "login")).await;
}

fn newest_alert<'a>(state: &'a State, path: &str) -> Option<&'a Alert> {
    let subject = subject(state, path)?;
    state.guard().outbox.alerts().rfind(|alert| alert.kind == AlertKind::Expiry && alert.subject == subject).map(|alert| &**alert)
}

/// Returns the alert's subject. It includes the credential's version, so that a replaced credential gets a separate alert.
fn subject(state: &State, path: &str) -> Option<String> {
    let version = state.environment(&EnvironmentName::parse(VAULT_ENV).ok()?).ok()?.secrets.get(path)?.live()?.number;
    Some(limits::truncate(format!("credential v{version} of {}", mount_of(path)), limits::ALERT_SUBJECT_BYTES_MAX))
}
