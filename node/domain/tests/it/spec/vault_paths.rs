//! What the path of a Vault setting implies: the extra permission it needs, whom it grants access, and which mount a rule applies to.

use super::vault_settings::VAULT;
use super::*;
use node_domain::policy::Capability::{
    Delete, Destroy, Environments, Governance, Identities, List, Metadata, Policies, Promote, Read, Update,
};
use node_domain::policy::vault_settings::{FOLDER, add_writer, targets_mount, writers};
use node_domain::policy::{Capabilities, Conditions, PathPattern, Rule};
use node_domain::testing::{affected_grant, extra_permission, extra_permissions_below, has_own_folder};
use std::collections::BTreeMap;

#[test]
fn reading_all_secrets_does_not_include_database_admin_credentials() {
    let production = environment("production");
    let extra_permission_for = |capability, path| extra_permission(capability, &production, path);
    for capability in [Read, Update, Destroy, Promote] {
        assert_eq!(extra_permission_for(capability, "~connections/orders-db"), Some((&[Governance][..], "orders-db".to_owned())));
    }
    assert_eq!(
        (extra_permission_for(Read, "connections/orders-db"), extra_permission_for(List, "~connections/orders-db")),
        (None, None)
    );
}

#[test]
fn a_mount_has_a_folder_of_its_own_name() {
    for (path, engine, folder, is_own) in [
        ("team/app", "", "kv/team/app/", true),
        ("team/app", "", "kv/team/app~2/", true),
        ("team/app", "", "kv/team~2Fapp/", true),
        ("team/app", "pki", "pki/team~2Fapp/", true),
        ("team/app", "pki", "pki/team/app/", false),
        ("team/app", "database", "database/team/app/", true),
        ("team/app", "database", "database/team~2Fapp/", false),
        ("team", "", "kv/team/app/", false),
        ("team", "", "kv/teams/", false),
        ("team", "transit", "kv/team/", false),
        ("policies", "policies", "policies/policies/", false),
    ] {
        let metadata = [("type", engine), (FOLDER, folder)].map(|(name, text)| (name.to_owned(), text.to_owned())).into();
        assert_eq!(has_own_folder(&metadata, path), is_own, "{path} at {folder}");
    }
    assert!(!has_own_folder(&BTreeMap::new(), "team"), "without a folder it would be everything");
}

#[test]
fn a_rule_targets_a_mount_by_its_name_or_by_a_parent_folder() {
    let is_about = |path: &str, (engine, folder): (&str, &str)| {
        let environment = Some(environment(VAULT));
        let path = PathPattern::parse(path).unwrap();
        let capabilities = Capabilities::EVERY;
        let conditions = Conditions::default();
        let metadata = [("type", engine), (FOLDER, folder)].map(|(name, text)| (name.to_owned(), text.to_owned()));
        targets_mount(&Rule { environment, path, capabilities, deny: false, conditions }, &metadata.into())
    };
    let secrets = ("", "kv/team/hr/");
    let flat = ("", "kv/team~2Fhr/");
    for path in ["kv/team/hr/*", "kv/team/hr/pay/ceo", "kv/team/*", "kv/team/+/ceo"] {
        assert!(is_about(path, secrets) && !is_about(path, flat), "{path}");
    }
    for path in ["*", "kv/*", "kv/+/pay", "kv/team", "kv/team/h/*", "kv/teams/*", "transit/keys/team/hr/*"] {
        assert!(!is_about(path, secrets), "{path}");
    }
    for (engine, folder, about, others) in [
        ("transit", "transit/team/hr/", "transit/decrypt/team/*", "transit/keys/*"),
        ("transit", "transit/team/hr/", "transit/export/signing-key/team/hr/cards", "transit/export/+/*"),
        ("ssh", "ssh/team/hr/", "ssh/sign/team/hr/web", "ssh/*"),
        ("pki", "pki/team~2Fhr/", "pki/team~2Fhr/issue/web", "pki/+/all"),
        ("database", "database/team/hr/", "creds/team.*", "creds/*"),
        ("database", "database/team/hr/", "~databases/config/team.hr.orders", "~databases/config/team.hrs.orders"),
    ] {
        assert!(is_about(about, (engine, folder)) && !is_about(others, (engine, folder)), "{about}, {others}");
    }
}

#[test]
fn earlier_writers_stay_recorded_when_others_write() {
    let mut metadata = BTreeMap::new();
    let mut pass = |writer: &str| {
        add_writer(&mut metadata, &principal(writer));
        writers(&metadata).map(str::to_owned).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(["root", "eve", "machine/ci", "eve"].map(&mut pass), ["", "eve", "eve machine/ci", "eve machine/ci"]);
    (0..100).for_each(|number| drop(pass(&format!("token-{number}"))));
    assert!(pass("ana").contains('?'), "writers beyond the limit are recorded as unknown");
}

#[test]
fn writing_a_stored_setting_requires_permission_on_the_object_it_configures() {
    let vault_environment = environment(VAULT);
    let extra_permission_for =
        |path: &str| extra_permission(Update, &vault_environment, path).map(|(any_of, subject)| (any_of[0], subject));
    for (path, capability, subject) in [
        ("roles-elsewhere/jwt/deploy", Identities, "deploy"),
        ("roles-elsewhere/team/ci/deploy", Identities, "team.ci.deploy"),
        ("approles/web", Identities, "web"),
        ("users/ana", Identities, "ana"),
        ("~directories/team/ldap", Identities, "team.ldap"),
        ("policies/app", Policies, "app"),
        ("quotas/rate-limit/all", Environments, "rate-limit/all"),
        ("oidc/roles/ci", Identities, "entity/oidc/roles/ci"),
        ("config/production", Metadata, "~"),
        ("config/vault/kv/team", Metadata, "kv/team/~"),
        ("transit/sign/identity/ci/RS256", Identities, "entity/oidc/keys/ci/RS256"),
        ("transit/export/signing-key/identity/ci/RS256", Identities, "entity/oidc/keys/ci/RS256"),
    ] {
        assert_eq!(extra_permission_for(path), Some((capability, subject.to_owned())), "{path}");
    }
    assert_eq!(
        (extra_permission_for("kv/policies/app"), extra_permission_for("policiesx"), extra_permission_for("transit/sign/ci")),
        (None, None, None)
    );
    assert_eq!(
        affected_grant(Delete, &vault_environment, "roles-elsewhere/team/ci/web").as_deref(),
        Some(r#"Role("team/ci/web")"#)
    );
    assert_eq!(affected_grant(Update, &vault_environment, "logins-elsewhere/team/ci").as_deref(), Some(r#"Roles("team/ci")"#));
    assert_eq!(affected_grant(Update, &vault_environment, "users/ana").as_deref(), Some(r#"User("ana")"#));
    assert_eq!(
        (affected_grant(Read, &vault_environment, "policies/app"), affected_grant(Update, &vault_environment, "audits/siem")),
        (None, None)
    );
    let is_concerned = |prefix: &str| !extra_permissions_below(Update, &vault_environment, prefix).is_empty();
    assert!(is_concerned("") && is_concerned("roles-elsewhere/jwt/") && is_concerned("config/") && !is_concerned("kv/team/"));
    assert_eq!(extra_permission(Read, &vault_environment, "policies/app"), None);
    assert!(
        extra_permission(Read, &vault_environment, "~directories/ldap").is_some()
            && extra_permission(List, &vault_environment, "~directories/ldap").is_none()
    );
    assert_eq!(extra_permission(Update, &environment("production"), "policies/app"), None);
}
