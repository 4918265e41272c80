//! Resolves the options of a schedule whose default depends on its secret or connection.

use super::schedules::generator_to_proto;
use crate::request::Caller;
use node_core::engine::View;
use node_domain::Rejection;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use node_domain::rotation::{GeneratorKind, SystemKind};
use node_domain::secret::SecretType;
use proto::v1;

/// The generator kind that stands for the one that suits the secret or type.
const AUTO: &str = "auto";

/// Whether [`resolve`] needs a current view for this schedule.
pub(super) fn reads_state(message: &v1::Schedule) -> bool {
    (!message.connection.is_empty() && message.strategy.is_empty())
        || message.generator.as_ref().is_some_and(|generator| generator.kind == AUTO)
}

/// Returns the schedule with the generator kind `auto` resolved.
///
/// # Errors
/// If an option has no safe default.
pub(super) fn resolve(view: &View, caller: &Caller, message: &v1::Schedule) -> Result<v1::Schedule, Rejection> {
    let environment = EnvironmentName::parse(&message.environment)?;
    let rotation = view.state.rotation().environment(&environment);
    // The errors below reveal stored settings. The leader refuses any other caller.
    let may_govern = caller.token(view).is_ok_and(|token| {
        let subject = format!("{}{}", message.path, message.folder);
        view.state.authorize(&caller.access(view, token), Capability::Governance, Some(&environment), &subject).is_ok()
    });
    let connection = rotation.connections.get(message.connection.as_str()).filter(|_| may_govern);
    // No application logs in with the administrator's password.
    let ends_logins = connection.is_some_and(|connection| {
        matches!(connection.kind, SystemKind::Postgres | SystemKind::Mysql | SystemKind::Redis)
            && connection.admin.as_ref().is_none_or(|admin| admin.as_str() != message.path)
    });
    if ends_logins && message.strategy.is_empty() {
        return Err(Rejection::invalid(
            "this database keeps one password per user, so the old password cannot stay valid during a grace period: add \
             `--strategy two-users` to keep applications working, or `--strategy immediate` if they read the new password at once",
        ));
    }
    let Some(given) = message.generator.as_ref().filter(|generator| generator.kind == AUTO) else { return Ok(message.clone()) };
    if !message.folder.is_empty() {
        return Err(Rejection::invalid("a folder can hold several kinds of values: name one, as in `--generate password`"));
    }
    let env = view.state.environment(&environment).ok().filter(|_| may_govern);
    let secret = env.and_then(|env| env.secrets.get(message.path.as_str()));
    let kind = match secret {
        Some(secret) => secret.about.kind,
        None if message.r#type.is_empty() => SecretType::Generic,
        None => SecretType::parse(&message.r#type)?,
    };
    let is_bare = *given == v1::ValueGenerator { kind: AUTO.to_owned(), ..Default::default() };
    let current = secret.and_then(|secret| rotation.generator_of(secret)).filter(|_| is_bare);
    let generator = match current {
        Some(current) => generator_to_proto(current),
        None => v1::ValueGenerator { kind: GeneratorKind::for_type(kind).word().to_owned(), ..given.clone() },
    };
    Ok(v1::Schedule { generator: Some(generator), ..message.clone() })
}
