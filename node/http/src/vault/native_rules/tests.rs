//! Tests of the translation into native rules.

use super::*;

fn mounts() -> BTreeMap<String, Mount> {
    let mount = |path: &str, environment: &str, folder: &str, is_versioned| {
        let place = Location { environment: environment.to_owned(), folder: folder.to_owned() };
        (path.to_owned(), Mount { path: path.to_owned(), location: place, is_versioned, entry: Default::default() })
    };
    [mount("secret/", "production", "", true), mount("old/", VAULT_ENV, "kv/old/", false)].into()
}

fn translated(text: &str) -> Result<Vec<String>, String> {
    let rules = translate(&parse(text)?, &mounts(), true)?;
    let show = |rule: &v1::Rule| {
        let verdict = if rule.deny { "deny" } else { "allow" };
        format!("{verdict} {}:{}:{}", rule.environment, rule.path, rule.capabilities.join(","))
    };
    Ok(rules.iter().map(show).collect())
}

pub(super) fn parse(text: &str) -> Result<AclPaths, String> {
    node_services::vault_policy::parse(text).map(|rules| from_rules(&rules))
}

fn path(pattern: &str, words: &str) -> String {
    let words: Vec<String> = words.split(' ').map(|word| format!("{word:?}")).collect();
    format!("path {pattern:?} {{ capabilities = [{}] }}\n", words.join(", "))
}

#[test]
fn a_policy_for_an_application_becomes_rules_for_its_folder() {
    let text = path("secret/data/app/*", "create read update") + &path("secret/metadata/app/*", "read list");
    assert_eq!(translated(&text).unwrap(), ["allow production:app/*:create,list,read,update"]);
    assert_eq!(translated(&path("old/app/a b", "read")).unwrap(), ["allow vault:kv/old/app/a~20b:read"]);
    assert_eq!(translated(&path("secret/data/+/db", "read")).unwrap(), ["allow production:+/db:read"]);
}

#[test]
fn what_takes_away_from_a_wider_pattern_is_a_denial() {
    let text = path("secret/data/*", "read") + &path("secret/data/root/*", "deny");
    let rules = translated(&text).unwrap();
    assert_eq!(rules[0], "allow production:*:read");
    assert!(rules[1].starts_with("deny production:root/*:") && rules[1].contains("read") && rules.len() == 2, "{rules:?}");
    let text = path("secret/data/*", "read create") + &path("secret/data/app/*", "read");
    assert_eq!(
        translated(&text).unwrap(),
        ["allow production:*:create,read", "allow production:app/*:read", "deny production:app/*:create"]
    );
}

#[test]
fn what_could_only_be_an_exception_from_a_denial_is_refused() {
    for (text, named) in [
        (path("secret/data/*", "deny") + &path("secret/data/app/*", "read"), "a denial always wins"),
        ((0..257).map(|number| path(&format!("secret/data/{number}"), "read")).collect(), "at most 256 paths"),
    ] {
        let refused = translated(&text).unwrap_err();
        assert!(refused.contains(named), "{text}: {refused}");
    }
}

#[test]
fn a_partial_permission_is_summarized_as_the_full_permission() {
    for (text, rule) in [
        (path("secret/metadata/app/*", "list"), "allow production:app/*:list"),
        (path("secret/data/app/*", "create delete"), "allow production:app/*:create,delete"),
        (path("secret/metadata/app/", "list"), "allow production:app/+:list"),
        (path("secret/metadata/app/*", "read"), "allow production:app/*:list"),
        (path("secret/metadata/app/db", "delete"), "allow production:app/db:destroy,metadata"),
        (path("secret/metadata", "list"), "allow production:+:list"),
    ] {
        assert_eq!(translated(&text).unwrap(), [rule]);
    }
    assert_eq!(translated(&path("secret/undelete/*", "update")).unwrap(), Vec::<String>::new());
}

#[test]
fn what_either_of_two_patterns_may_decide_both_have_to_allow() {
    let more = path("secret/data/*", "delete") + &path("secret/delete/*", "update");
    let text = more + "path \"secret/data/a/*\" { capabilities = [] }\npath \"secret/delete/+/x\" { capabilities = [] }";
    assert!(translated(&text).unwrap_err().contains("overlap"));
    assert_eq!(translated(&path("secret/metadata", "deny")).unwrap(), ["deny production:+:list"]);
}

#[test]
fn a_path_without_an_equivalent_has_no_rule() {
    for text in [
        path("auth/approle/role/ci", "read"),
        path("sys/mounts/*", "create update"),
        path("identity/entity/id/*", "read list"),
        path("sys/policies/acl/*", "deny"),
        path("secret/config", "deny"),
        path("new/*", "read"),
    ] {
        assert_eq!(translated(&text).unwrap(), Vec::<String>::new(), "{text}");
    }
}

#[test]
fn a_denial_counts_where_something_else_is_allowed() {
    let text = path("secret/metadata/*", "read list") + &path("secret/data/root/*", "deny");
    assert_eq!(
        translated(&text).unwrap(),
        ["allow production:*:list", "allow production:root/*:list", "deny production:root/*:create,delete,read,update"]
    );
    let everything = "create read update delete list sudo";
    for text in [
        path("secret/metadata/*", "read list") + &path("secret/metadata/private/", "deny"),
        path("sys/*", everything) + "path \"sys/policies/acl/app\" { capabilities = [] }",
        path("*", everything) + &path("+/policies/acl/x", "deny"),
        path("identity/*", everything) + &path("identity/oidc/role/*", "deny"),
    ] {
        let refused = translated(&text).unwrap_err();
        assert!(refused.contains("is not supported by Holdfast"), "{text}: {refused}");
    }
}

#[test]
fn a_denial_counts_by_whichever_name_its_path_has() {
    let text = path("secret/data/*", "read")
        + &path("production/secret/data/root/*", "deny")
        + &path("production/transit/decrypt/*", "deny")
        + &path("production/transit/keys", "deny")
        + &path("production/ssh/sign/web", "update");
    let rules = [
        "allow production:*:read",
        "deny production:root/*:create,delete,read,update",
        "deny production:transit/decrypt/*:read",
        "deny production:transit/keys/*:list",
    ];
    assert_eq!(translated(&text).unwrap(), rules);
}

#[test]
fn a_denial_counts_for_databases_and_a_pattern_for_all_paths_gives_none() {
    let mut known = mounts();
    let place = Location { environment: "staging".to_owned(), folder: String::new() };
    let staging = Mount { path: "staging/".to_owned(), location: place, is_versioned: true, entry: Default::default() };
    known.extend([staging, Mount::for_databases("production")].map(|mount| (mount.path.clone(), mount)));
    let rules = |text: &str, deny: bool| {
        let rules = translate(&parse(text).unwrap(), &known, true)
            .unwrap()
            .into_iter()
            .filter(|rule| rule.deny == deny && rule.environment != VAULT_ENV);
        let shown = rules.map(|rule| format!("{}:{}:{}", rule.environment, rule.path, rule.capabilities.join(",")));
        shown.collect::<Vec<_>>().join(" ")
    };
    for (pattern, denied) in [
        (
            "+/config/pay",
            "production:~connections/pay:create,governance,read,update \
                 production:~databases/config/pay:create,delete,governance,list,read,update",
        ),
        (
            "staging/database/config/pay",
            "staging:~connections/pay:create,governance,read,update \
                 staging:~databases/config/pay:create,delete,governance,list,read,update",
        ),
        ("database/config", "production:~databases/config/*:list"),
        ("database/rotate-root/pay", "production:~connections/pay:update"),
        ("staging/*", "staging:*:create,delete,destroy,list,metadata,read,update staging:*:governance"),
        // This mount does not exist yet.
        ("later/data/pay/*", "later:pay/*:create,delete,read,update"),
        ("later/transit/decrypt/pay", "later:transit/decrypt/pay:read"),
    ] {
        assert_eq!(rules(&path(pattern, "deny"), true), denied, "{pattern}");
    }
    assert_eq!(rules(&(path("+/config/*", "update") + &path("+/config/pay", "deny")), false), "");
    // Secrets are an exception from what is denied there, keys and logins are none.
    let secrets = path("staging/*", "deny") + &path("staging/data/*", "read");
    for folder in ["creds", "pki", "ssh", "static-creds", "transit", "~connections", "~databases/config"] {
        assert!(rules(&secrets, true).contains(&format!("staging:{folder}/*:read,create,")), "{folder}");
    }
    assert_eq!(rules(&secrets, false), "staging:*:read");
    let denied = rules(&(secrets + &path("staging/transit/encrypt/*", "update")), true);
    assert!(denied.contains("transit/decrypt/*:read") && !denied.contains("transit/encrypt/"), "{denied}");
    let names = |pattern: &str, word: &str| mentions_databases(&parse(&path(pattern, word)).unwrap());
    assert!(names("data*", "deny") && !names("*", "read"));
}

#[test]
fn access_to_sys_and_auth_does_not_allow_reading_mounted_secrets() {
    for area in ["sys/*", "auth/*"] {
        let rules = translated(&path(area, "create read update delete list sudo")).unwrap();
        let is_of_mounts = |rule: &&String| rule.starts_with("allow vault:*") || rule.starts_with("allow vault:kv/");
        assert!(rules.iter().filter(is_of_mounts).all(|rule| !rule.contains("read")), "{rules:?}");
        assert!(rules.iter().any(|rule| rule.starts_with("allow vault:logins/*:read")), "{rules:?}");
    }
}

#[test]
fn a_policy_of_a_namespace_gives_nothing_in_the_system() {
    let text = path("*", "create read update delete list sudo");
    let rules = translate(&parse(&text).unwrap(), &mounts(), false).unwrap();
    let places: BTreeSet<_> = rules.iter().map(|rule| format!("{}:{}", rule.environment, rule.path)).collect();
    let own = ["production:*", "vault:kv/old/*"];
    let tokens = ["vault:token/create", "vault:token/create-orphan"];
    assert_eq!(places, own.into_iter().chain(tokens).map(str::to_owned).collect());
}

/// A mount `pay/` of this engine, and what becomes of a policy about it.
fn of_engine(kind: &str, text: &str) -> (Mount, Vec<String>) {
    let about = [("type".to_owned(), kind.to_owned())].into();
    let place = Location { environment: VAULT_ENV.to_owned(), folder: format!("{kind}/pay/") };
    let mount = Mount { path: "pay/".to_owned(), location: place, is_versioned: false, entry: about };
    let rules = translate(&parse(text).unwrap(), &[("pay/".to_owned(), mount.clone())].into(), true).unwrap();
    let shown = rules.iter().map(|rule| format!("{} {}", rule.path, rule.capabilities.join(","))).collect();
    (mount, shown)
}

#[test]
fn identity_paths_grant_only_identity_permissions() {
    assert_eq!(translated(&path("identity/oidc/token/ci", "read")).unwrap(), ["allow vault:oidc/roles/ci:read"]);
    let rules = translated(&path("identity/*", "create read update delete list")).unwrap();
    assert!(rules.contains(&"allow *:entity/*:identities".to_owned()), "{rules:?}");
    assert!(rules.iter().all(|rule| !rule.starts_with("allow *:*")), "{rules:?}");
}

#[test]
fn each_use_of_a_key_is_allowed_by_itself() {
    let text = path("pay/encrypt/cards", "update") + &path("pay/decrypt/cards", "update") + &path("pay/keys", "list");
    let (mount, rules) = of_engine("transit", &text);
    assert_eq!(rules, ["transit/decrypt/pay/cards read", "transit/encrypt/pay/cards update", "transit/keys/pay/* list"]);
    assert_eq!(permissions(&mount, "decrypt/cards"), [("update", "read", "transit/decrypt/pay/cards".to_owned())]);
    let (_, rules) = of_engine("transit", &(path("pay/k*", "list") + &path("pay/keys", "read")));
    assert_eq!(rules, ["transit/keys/pay/* list"; 2], "allowed by one, and denied by the other");
}

#[test]
fn paths_of_an_authority_are_those_of_vault() {
    let text = path("pay/issue/server", "create update") + &path("pay/certs/", "list") + &path("pay/roles/*", "read");
    let (_, rules) = of_engine("pki", &text);
    assert_eq!(rules, ["pki/pay/certs list", "pki/pay/issue/server update", "pki/pay/roles/* read"]);
}

#[test]
fn database_config_and_role_paths_grant_only_governance_of_those_objects() {
    let text = path("pay/config/*", "read update") + &path("pay/static-roles", "list") + &path("pay/roles/web", "update");
    let (_, rules) = of_engine("database", &text);
    assert_eq!(
        rules,
        [
            "creds/pay.web governance,list",
            "static-creds/pay.* list",
            "~connections/pay.* create,governance,read,update",
            "~databases/config/pay.* create,governance,read,update",
        ]
    );
    let (_, rules) = of_engine("database", &path("pay/creds/+", "deny"));
    assert_eq!(rules, ["creds/pay.* create,delete,destroy,list,metadata,read,update"]);
}

#[test]
fn permission_to_sign_ssh_keys_does_not_allow_changing_the_role() {
    let text = path("pay/sign/web", "update") + &path("pay/roles", "list") + &path("pay/roles/mail", "update");
    let (mount, rules) = of_engine("ssh", &text);
    assert_eq!(rules, ["ssh/roles/pay/* list", "ssh/roles/pay/mail governance", "ssh/sign/pay/web update"]);
    assert_eq!(permissions(&mount, "sign/web"), [("update", "update", "ssh/sign/pay/web".to_owned())]);
}

#[test]
fn a_policy_that_allows_everything_applies_to_all_environments() {
    let rules = translated(&path("*", "create read update delete list sudo")).unwrap();
    assert!(rules[0].starts_with("allow *:*:read,create") && rules[1] == "allow *:creds/*:governance", "{rules:?}");
    assert_eq!(translated(&path("sys/health", "read sudo")).unwrap(), Vec::<String>::new());
    assert_eq!(translated(&path("auth/token/create", "create update")).unwrap(), ["allow vault:token/create:tokens"]);
    assert_eq!(translated(&path("sys/policies/acl", "list")).unwrap(), ["allow vault:policies/*:list"]);
    assert_eq!(
        translated(&path("auth/token/create", "update sudo")).unwrap(),
        ["allow vault:token/create:tokens", "allow vault:token/create-orphan:identities"]
    );
    assert_eq!(
        translated(&(path("auth/token/create-orphan", "update sudo") + &path("auth/token/create", "update"))).unwrap(),
        ["allow vault:token/create:tokens", "allow vault:token/orphan:identities"],
        "nobody asks for `no_parent` by it"
    );
    assert_eq!(
        translated("path \"sys\" { policy = \"deny\" }\npath \"secret\" { policy = \"write\" }").unwrap(),
        Vec::<String>::new()
    );
}
