//! Actions that only the Vault API has are recorded as what the user did.

use super::matrix::samples::Sample;
use super::matrix::ways::DisclosurePath;
use super::vault_settings::{VAULT, set_custom_metadata};
use super::*;
use node_domain::Command;
use node_domain::command::Selection;
use node_domain::identity::{LoginCommand, LoginFailure};
use node_domain::ids::IdentityName;
use node_domain::operation::Operation;

const ENTRIES: [(&str, &str); 9] = [
    ("mount", "mounts/a"),
    ("auth-method", "logins/a"),
    ("login-settings", "users/a"),
    ("token-role", "token-roles/a"),
    ("audit-device", "audits/a"),
    ("quota", "quotas/a"),
    ("password-policy", "password-policies/a"),
    ("identity-token", "oidc/a"),
    ("namespace", "namespaces/a"),
];

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let (world, request) = if operation == Operation::LoginLdap {
        (with_vault(), failed_login())
    } else {
        let (kind, verb) = operation.word().split_once('.').filter(|_| operation.is_vault_setting())?;
        let (_, at) = ENTRIES.into_iter().find(|(known, _)| *known == kind)?;
        (
            with_vault().and(added_in(VAULT, at, 1)),
            if verb == "put" { set_custom_metadata(at, [("description", "x")]) } else { remove(at) },
        )
    };
    Some((Sample::SideEffectOf(Box::new(world), request), Vec::new()))
}

fn with_vault() -> World {
    given([done(create_environment(VAULT))])
}

fn remove(secret_path: &'static str) -> Request {
    Box::new(move |_| Command::Delete { environment: environment(VAULT), path: path(secret_path), versions: Selection::Newest })
}

fn failed_login() -> Request {
    Box::new(|_| {
        let issuer = IdentityName::parse("ldap.people").unwrap();
        Command::Login(Box::new(LoginCommand::DirectoryRefused {
            issuer,
            version: 0,
            cause: LoginFailure::Secret,
            name: "ana".into(),
        }))
    })
}

#[test]
fn a_setting_gets_its_own_record() {
    let lines = with_vault().when("root", put_in(VAULT, "token-roles/ci")).lines();
    assert!(lines.contains(&"token-role.put - ci done".to_owned()), "{lines:?}");
}

#[test]
fn a_secret_with_the_path_of_a_setting_is_no_setting_in_another_environment() {
    let lines = with_vault().when("root", put("token-roles/ci")).lines();
    assert!(lines[0].ends_with("done") && !lines.iter().any(|line| line.starts_with("token-role.")), "{lines:?}");
}
