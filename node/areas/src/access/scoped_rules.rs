//! Reduces a parent token's rules to what the scope of a read-only, names-only or use-only token leaves of them.

use super::rules::with_text;
use super::strings;
use node_domain::areas::proxies::{FOLDER, proxy_path};
use node_domain::policy::acl::AclCapability;
use node_domain::policy::{Capabilities, Capability, PathPattern, TokenScope};
use proto::v1;

/// The rules as they apply within `scope`. Deny rules stay as they are.
pub(super) fn narrow(scope: &TokenScope, rules: Vec<v1::AccessRule>) -> Vec<v1::AccessRule> {
    let mut narrowed = Vec::new();
    for rule in rules {
        if rule.deny {
            narrowed.push(rule);
        } else if rule.environment.is_empty() {
            narrowed.extend(narrow_vault(scope, rule));
        } else {
            narrowed.extend(narrow_native(scope, &rule));
        }
    }
    narrowed
}

fn narrow_native(scope: &TokenScope, rule: &v1::AccessRule) -> Vec<v1::AccessRule> {
    let granted = Capabilities::parse(rule.capabilities.iter().map(String::as_str)).unwrap_or_default().effective();
    let all = [Capability::Read, Capability::List, Capability::Use];
    let included = all.into_iter().filter(|capability| scope.has(*capability) && granted.has(*capability));
    let capabilities = strings(included.map(Capability::word));
    if capabilities.is_empty() {
        return Vec::new();
    }
    let mut paths: Vec<String> = match scope {
        TokenScope::Secrets { folders, .. } if folders.is_empty() => vec![rule.path.clone()],
        TokenScope::Secrets { folders, .. } => folders.iter().filter_map(|folder| within(&rule.path, folder.as_str())).collect(),
        TokenScope::Proxies(names) if names.is_empty() => within(&rule.path, FOLDER).into_iter().collect(),
        TokenScope::Proxies(names) => {
            let is_matched = |path: &String| PathPattern::parse(&rule.path).is_ok_and(|pattern| pattern.matches(path));
            names.iter().map(|name| proxy_path(name.as_str())).filter(is_matched).collect()
        }
    };
    paths.sort();
    paths.dedup();
    paths.into_iter().map(|path| with_text(v1::AccessRule { path, capabilities: capabilities.clone(), ..rule.clone() })).collect()
}

/// A Vault path does not show which secrets it leads to, so the rest of the scope becomes a condition.
fn narrow_vault(scope: &TokenScope, mut rule: v1::AccessRule) -> Option<v1::AccessRule> {
    let included = [AclCapability::Read, AclCapability::List, AclCapability::Scan].map(AclCapability::word);
    rule.capabilities.retain(|word| scope.has(Capability::List) && included.contains(&word.as_str()));
    let and = if rule.condition.is_empty() { "" } else { " and " };
    let condition = format!("{}{and}the token's scope includes the request ({scope})", rule.condition);
    (!rule.capabilities.is_empty()).then(|| with_text(v1::AccessRule { condition, ..rule }))
}

/// The pattern for the paths in `folder` that `pattern` matches, if there are any.
fn within(pattern: &str, folder: &str) -> Option<String> {
    let mut rest = pattern;
    for name in folder.split_terminator('/') {
        let Some((segment, below)) = rest.split_once('/') else {
            let start = rest.strip_suffix('*')?;
            return (start == "+" || name.starts_with(start)).then(|| format!("{folder}*"));
        };
        if segment != "+" && segment != name {
            return None;
        }
        rest = below;
    }
    Some(format!("{folder}{rest}"))
}

#[cfg(test)]
mod tests {
    use super::within;

    #[test]
    fn a_pattern_is_reduced_to_its_part_in_a_folder() {
        for (pattern, expected) in [
            ("*", Some("shop/api/*")),
            ("sh*", Some("shop/api/*")),
            ("shop/api*", Some("shop/api/*")),
            ("+/api/db/*", Some("shop/api/db/*")),
            ("shop/+/key", Some("shop/api/key")),
            ("shop/api", None),
            ("shop/+", None),
            ("shop/api-eu/*", None),
            ("web*", None),
        ] {
            assert_eq!(within(pattern, "shop/api/").as_deref(), expected, "{pattern}");
        }
    }
}
