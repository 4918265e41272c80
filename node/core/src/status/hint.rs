//! Advice for rejections: what to do next, and the likely cause of a denial.

use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::rejection::{Access, SYSTEM};
use node_domain::state::State;
use node_domain::{ObjectKind, Reason, Rejection};

/// The kinds of objects that requests refer to, each with the CLI command that lists them.
const LIST_COMMANDS: [(ObjectKind, &str); 6] = [
    (ObjectKind::Environment, "env"),
    (ObjectKind::Policy, "policy"),
    (ObjectKind::Role, "role"),
    (ObjectKind::User, "user"),
    (ObjectKind::Machine, "machine"),
    (ObjectKind::Connection, "connection"),
];

/// Suggests how to fix a failure, if a fix is known.
pub(super) fn of(reason: &Reason) -> Option<String> {
    match reason {
        Reason::Missing { kind, .. } => {
            let (_, command) = LIST_COMMANDS.iter().find(|(listed, _)| listed == kind)?;
            Some(format!("run `holdfast {command} list` to see what exists"))
        }
        // A detail has its own advice, and the rule alone may not help.
        Reason::NoRule { access, detail } if detail.is_empty() => Some(missing_rule(access)),
        Reason::UnacceptedRisk { kinds, .. } => {
            Some(format!("if this is intended, send the header `{}: {kinds}`", proto::v1::ACCEPT_RISKS_METADATA))
        }
        _ => None,
    }
}

fn missing_rule(access: &Access) -> String {
    let (environment, path) = match (access.environment.as_str(), access.subject.as_str()) {
        (SYSTEM, _) => ("*", "*".to_owned()),
        (environment, subject) if subject.is_empty() || subject.ends_with('/') => (environment, format!("{subject}*")),
        (environment, subject) => (environment, subject.to_owned()),
    };
    let capabilities = if access.capability == "write" { "create,update" } else { &access.capability };
    let rule = format!("{environment}:{path}:{capabilities}");
    format!("ask for a policy that allows '{rule}'; `holdfast token get` shows this token's policies")
}

/// Names the cause of a denial in an environment that does not exist. Every token may list environments, so this reveals nothing.
pub fn name_missing_environment(rejection: Rejection, state: &State) -> Rejection {
    if let Some(access) = rejection.denied_access()
        && !matches!(rejection.reason(), Some(Reason::Suspended { .. } | Reason::ReadLimit { .. }))
        // These are authorized before their environment is created.
        && access.capability != "environments"
        && access.environment != VAULT_ENV
        && EnvironmentName::parse(&access.environment).is_ok_and(|name| state.environment(&name).is_err())
    {
        return Reason::UnknownEnvironment { access, detail: String::new() }.into();
    }
    rejection
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::policy::Capability;

    fn hint(rejection: &Rejection) -> Option<String> {
        of(&rejection.reason()?)
    }

    fn denied(capability: &str, subject: &str, environment: &str) -> Rejection {
        Rejection::no_rule(Access {
            principal: "ana".to_owned(),
            capability: capability.to_owned(),
            subject: subject.to_owned(),
            environment: environment.to_owned(),
        })
    }

    #[test]
    fn every_denial_reads_as_a_sentence_and_names_the_rule_that_would_help() {
        for (_, word) in Capability::ALL {
            for (subject, environment) in [("", SYSTEM), ("ci/deploy", SYSTEM), ("", "production"), ("db/a", "production")] {
                let rejection = denied(word, subject, environment);
                let message = rejection.to_string();
                assert!(!message.contains("  ") && !message.contains(&format!("may not {word}s ")), "{message}");
                assert!(hint(&rejection).unwrap().contains(&format!(":{word}'")));
            }
        }
        assert_eq!(denied("tokens", "", SYSTEM).to_string(), "ana may not see or change tokens: no rule allows it");
        assert_eq!(denied("read", "db/a", "production").to_string(), "ana may not read db/a in production: no rule allows it");
        assert!(hint(&denied("list", "db/", "production")).unwrap().contains("'production:db/*:list'"));
    }

    #[test]
    fn a_missing_thing_comes_with_the_command_that_lists_its_kind() {
        assert!(hint(&Rejection::not_found("environment", "prod")).unwrap().contains("`holdfast env list`"));
        assert!(hint(&Rejection::not_found("policy", "x")).unwrap().contains("`holdfast policy list`"));
        assert_eq!(hint(&Rejection::not_found("secret", "a")), None);
        assert_eq!(hint(&Rejection::not_found("role for credentials", "a")), None);
    }
}
