//! The metadata `holdfast-case`, which command lines up to 0.5.0 read: a word, and after a space the id or name that their advice needs.

use node_domain::Reason;

/// The case that those releases know for a reason, if any.
pub(super) fn of(reason: &Reason) -> Option<String> {
    Some(match reason {
        Reason::Missing { kind, name } if kind == "environment" => format!("missing-environment {name}"),
        Reason::UnknownEnvironment { access, .. } => format!("missing-environment {}", access.environment),
        Reason::Missing { kind, .. } => format!("missing-{kind}"),
        Reason::Existing { kind, .. } => format!("existing-{kind}"),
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
