//! Warns when a pattern for secrets also grants access to keys or database credentials, which are stored in the same environment.
//! A denial cannot prevent this, because it would also override the holder's other policies.

use node_domain::policy::PathPattern;
use proto::v1;
use std::collections::BTreeSet;

/// Folders that hold something other than ordinary secrets, each with a description and the capabilities that grant access.
const FOLDERS: [(&str, &str, &[&str]); 7] = [
    ("connections/", "database admin passwords", &["read"]),
    ("creds/", "creating and revoking dynamic database credentials", &["read", "delete"]),
    ("static-creds/", "database user passwords", &["read"]),
    ("transit/", "transit keys", &["read", "create", "update", "destroy"]),
    ("pki/", "certificates", &["update", "delete", "destroy"]),
    ("ssh/", "SSH credentials", &["update", "delete", "destroy"]),
    ("~databases/config/", "database connections", &["read"]),
];

/// Returns one warning for each rule in `secrets` that also matches such folders. `explicit` are the policy's own rules for those
/// folders.
pub(super) fn warnings(secrets: &[v1::Rule], explicit: &[v1::Rule]) -> Vec<String> {
    let grants = secrets.iter().filter(|rule| !rule.deny);
    let messages = grants.filter_map(|rule| {
        let reached =
            FOLDERS.into_iter().filter(|(folder, _, granted_by)| is_reached(secrets, explicit, rule, folder, granted_by));
        let reached: Vec<String> = reached.map(|(folder, description, _)| format!("{description} ({folder})")).collect();
        let path = &rule.path;
        let environment = &rule.environment;
        let remedy = "use folders that contain only secrets, such as \"secret/data/app/*\"";
        (!reached.is_empty()).then(|| format!("{path:?} in {environment} also reaches {}: {remedy}", reached.join(", ")))
    });
    // One environment can have several mounts.
    messages.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Whether the rule grants something in the folder that the policy does not explicitly grant or deny there.
fn is_reached(secrets: &[v1::Rule], explicit: &[v1::Rule], rule: &v1::Rule, folder: &str, granted_by: &[&str]) -> bool {
    let folder_glob = format!("{folder}*");
    let parse = |path: &str| PathPattern::parse(path).ok();
    if !parse(&rule.path).zip(parse(&folder_glob)).is_some_and(|(left, right)| left.overlaps(&right)) {
        return false;
    }
    let is_relevant =
        |other: &&v1::Rule| other.environment == rule.environment && (other.path == folder_glob || other.path == rule.path);
    let covered = secrets.iter().filter(|other| other.deny).chain(explicit).filter(is_relevant);
    let covered: BTreeSet<&str> = covered.flat_map(|other| &other.capabilities).map(String::as_str).collect();
    rule.capabilities.iter().any(|cap| granted_by.contains(&cap.as_str()) && !covered.contains(cap.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(path: &str, words: &str, deny: bool) -> v1::Rule {
        let capabilities = words.split(',').map(str::to_owned).collect();
        v1::Rule { environment: "production".into(), path: path.into(), capabilities, deny, conditions: None }
    }

    /// The folders that the warnings name.
    fn reached(secrets: &[v1::Rule], named: &[v1::Rule]) -> Vec<&'static str> {
        let text = warnings(secrets, named).join("\n");
        FOLDERS.iter().map(|(folder, ..)| *folder).filter(|folder| text.contains(&format!("({folder})"))).collect()
    }

    #[test]
    fn a_pattern_that_reaches_credentials_and_keys_causes_a_warning() {
        let everything = || rule("*", "read", false);
        assert_eq!(reached(&[everything()], &[]), ["connections/", "creds/", "static-creds/", "transit/", "~databases/config/"]);
        assert_eq!(reached(&[rule("*", "update", false)], &[]), ["transit/", "pki/", "ssh/"]);
        assert_eq!(reached(&[rule("*", "delete", false)], &[]), ["creds/", "pki/", "ssh/"]);
        assert_eq!(reached(&[rule("creds/app", "read", false)], &[]), ["creds/"], "it may be a folder of secrets to him");
        assert_eq!(
            reached(&[everything(), rule("connections/*", "read", true)], &[]),
            ["creds/", "static-creds/", "transit/", "~databases/config/"]
        );
        let named = [rule("creds/*", "read", false), rule("static-creds/*", "read", false)];
        assert_eq!(reached(&[everything()], &named), ["connections/", "transit/", "~databases/config/"]);
        for quiet in [rule("app/*", "read,create", false), rule("*", "list", false)] {
            assert_eq!(warnings(&[quiet], &[]), Vec::<String>::new());
        }
    }
}
