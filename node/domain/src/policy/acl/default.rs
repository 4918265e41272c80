//! The built-in `default` policy, which applies until it is overwritten. It has the same rules as OpenBao's.

use super::rule::AclCapability::{self, Create, Delete, List, Read, Update};
use super::rule::{AclPolicy, AclRule};
use crate::ids::PolicyName;
use std::sync::{Arc, LazyLock};

/// The policy that Vault attaches to every token, unless the request opts out.
pub const DEFAULT_POLICY: &str = "default";

const RULES: [(&str, &[AclCapability]); 16] = [
    ("auth/token/lookup-self", &[Read]),
    ("auth/token/renew-self", &[Update]),
    ("auth/token/revoke-self", &[Update]),
    ("sys/capabilities-self", &[Update]),
    ("identity/entity/id/{{identity.entity.id}}", &[Read]),
    ("identity/entity/name/{{identity.entity.name}}", &[Read]),
    ("sys/internal/ui/resultant-acl", &[Read]),
    ("sys/leases/renew", &[Update]),
    ("sys/leases/lookup", &[Update]),
    ("cubbyhole/*", &[Create, Read, Update, Delete, List]),
    ("sys/wrapping/wrap", &[Update]),
    ("sys/wrapping/lookup", &[Update]),
    ("sys/wrapping/unwrap", &[Update]),
    ("sys/tools/hash", &[Update]),
    ("sys/tools/hash/*", &[Update]),
    ("identity/oidc/provider/+/authorize", &[Read, Update]),
];

pub(crate) static BUILT_IN: LazyLock<Arc<AclPolicy>> = LazyLock::new(|| {
    let block = |(pattern, capabilities): (&str, &[AclCapability])| {
        let words: Vec<String> = capabilities.iter().map(|capability| format!("{:?}", capability.word())).collect();
        format!("path {pattern:?} {{\n  capabilities = [{}]\n}}\n", words.join(", "))
    };
    Arc::new(AclPolicy {
        name: PolicyName::parse(DEFAULT_POLICY).expect("the name is valid"),
        namespace: None,
        rules: RULES.map(|(pattern, capabilities)| AclRule::new(pattern, capabilities)).into(),
        text: RULES.map(block).concat(),
    })
});

/// The built-in policy `default` as HCL.
#[must_use]
pub fn default_text() -> &'static str {
    &BUILT_IN.text
}

/// What the built-in policy `default` allows at a path, without its rules for the identity API.
#[must_use]
pub fn default_capabilities(path: &str) -> &'static [AclCapability] {
    let found = RULES.into_iter().find(|(pattern, _)| !pattern.starts_with("identity/") && crate::glob::is_match(pattern, path));
    found.map(|(_, capabilities)| capabilities).unwrap_or_default()
}
