//! Environment isolation: a denied request in an environment where the caller has no permissions is a violation.

use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::{AccessContext, Capability};
use crate::rejection::{Access, Reason, Rejection, RejectionKind};
use crate::state::State;
use crate::token::Token;

/// What a rule can allow on secrets, rather than on the system.
const SECRET_CAPABILITIES: [Capability; 11] = [
    Capability::Read,
    Capability::Create,
    Capability::Update,
    Capability::List,
    Capability::Metadata,
    Capability::Delete,
    Capability::Destroy,
    Capability::Promote,
    Capability::Approve,
    Capability::Scan,
    Capability::Use,
];

/// Turns a denial into a violation if the token has no permissions in `environment`, but has some in another.
///
/// A denial in an environment that does not exist stays a denial.
pub(crate) fn classify_denial(
    state: &State,
    access: &AccessContext<'_>,
    environment: &EnvironmentName,
    subject: &str,
    rejection: Rejection,
) -> Rejection {
    let is_violation = rejection.kind() == RejectionKind::Denied
        && state.environments.contains_key(environment)
        && !state.has_any_access(access.token, environment)
        && (access.is_out_of_scope(Some(environment)) || !state.acl_reaches(access.token, environment))
        && state.environments.keys().any(|other| other != environment && state.has_any_access(access.token, other));
    if !is_violation {
        let lacks_rule = matches!(rejection.reason(), Some(Reason::NoRule { detail, .. }) if detail.is_empty());
        if lacks_rule
            && rejection.denied_access().is_some_and(|denied| denied.capability == Capability::Read.word())
            && is_stray_access(state, access.token, &rejection)
            && let Some(own) = readable_in(state, access, environment, subject)
        {
            return rejection.with_detail(&format!(". Did you mean {own}:{subject}?"));
        }
        return rejection;
    }
    Rejection::from(Reason::NoAccess {
        principal: access.token.principal.to_string(),
        subject: subject.to_owned(),
        environment: environment.to_string(),
        readable_in: readable_in(state, access, environment, subject).map(|own| own.to_string()).unwrap_or_default(),
    })
}

/// Whether this denies access to a value in an environment where the token may neither do that to any value nor read one, although
/// it may do that in another environment.
///
/// A developer who lists and approves in production is an example. That stays a denial, so no detection rule counts it as a violation.
pub(super) fn is_stray_access(state: &State, token: &Token, rejection: &Rejection) -> bool {
    let Some(Access { capability, environment, .. }) = rejection.denied_access() else { return false };
    let Ok(requested) = EnvironmentName::parse(&environment) else { return false };
    let on_values = [Capability::Read, Capability::Create, Capability::Update, Capability::Delete, Capability::Destroy];
    // `write` stands for both `create` and `update`.
    let word = if capability == "write" { Capability::Update.word() } else { capability.as_str() };
    let Some(denied) = on_values.into_iter().find(|known| known.word() == word) else { return false };
    let has = |name: &EnvironmentName, wanted: Capability| state.grants_of(token).estimate_in(name).has(wanted);
    state.environments.contains_key(&requested)
        && !has(&requested, Capability::Read)
        && !has(&requested, denied)
        && !state.acl_reaches(token, &requested)
        && state.environments.keys().any(|other| has(other, denied))
}

impl State {
    /// Whether the token has any capability on secrets in this environment, at some time of day or from some address.
    #[must_use]
    pub fn has_any_access(&self, token: &Token, environment: &EnvironmentName) -> bool {
        let bound = &token.terms.environments;
        if !bound.is_empty() && !bound.contains(environment) {
            return false;
        }
        let allowed = self.grants_of(token).estimate_in(environment);
        SECRET_CAPABILITIES.iter().any(|capability| allowed.has(*capability))
    }
}

/// Finds another environment where the caller may read this path. It reveals nothing about the requested environment.
fn readable_in(state: &State, access: &AccessContext<'_>, requested: &EnvironmentName, subject: &str) -> Option<EnvironmentName> {
    let path = SecretPath::parse(subject).ok()?;
    let own = state.environments.iter().find(|(name, env)| {
        *name != requested
            && env.secrets.contains_key(&path)
            && state.has_any_access(access.token, name)
            && state.keys.check_unsealed(name).is_ok()
            && state.authorize(access, Capability::Read, Some(name), subject.to_owned()).is_ok()
    });
    own.map(|(name, _)| name.clone())
}
