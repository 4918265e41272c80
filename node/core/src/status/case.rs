//! The metadata `holdfast-case`, which command lines up to 0.5.0 read: a word, and after a space the id or name that their advice needs.

use node_domain::{ObjectKind, Reason, Rejection};

/// The case that those releases know for a failure, if any.
pub(super) fn of(rejection: Option<&Rejection>, reason: Option<&Reason>) -> Option<String> {
    let slug = |what: &str| what.to_ascii_lowercase().replace(' ', "-");
    match (rejection, reason) {
        (_, Some(Reason::Missing { kind: ObjectKind::Environment, name })) => Some(format!("missing-environment {name}")),
        (Some(Rejection::NotFound { what, .. }), _) => Some(format!("missing-{}", slug(what))),
        (Some(Rejection::Exists { what, .. }), _) => Some(format!("existing-{}", slug(what))),
        _ => of_reason(reason?),
    }
}

fn of_reason(reason: &Reason) -> Option<String> {
    Some(match reason {
        Reason::UnknownEnvironment { access, .. } => format!("missing-environment {}", access.environment),
        Reason::Suspended { .. } | Reason::ReadLimit { .. } => "restricted".to_owned(),
        Reason::SamePerson { promotion, .. } => format!("same-person {promotion}"),
        Reason::UnapprovedPromotion { id, .. } => format!("unapproved {id}"),
        Reason::SealedEnvironment { environment } => format!("sealed-environment {environment}"),
        Reason::StaleValue { .. } => "stale".to_owned(),
        Reason::SecretVersion { found: 1.., .. }
        | Reason::PulledSecret { .. }
        | Reason::PulledFolder { .. }
        | Reason::NoPolicy { .. }
        | Reason::ProtectiveSeal { .. }
        | Reason::RepeatedShare { .. }
        | Reason::ExternalSystem { .. } => reason.code().to_owned(),
        _ => return None,
    })
}
