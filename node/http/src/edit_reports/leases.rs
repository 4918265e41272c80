//! The leases that an edit revokes together with their tokens.

use node_domain::areas::leases::creds_prefix;
use node_domain::policy::Capability;
use node_domain::quantity;
use node_services::request::Transition;

/// Maximum number of leases that a report names. Further leases, and those that the caller may not list, are only counted.
const NAMED_MAX: usize = 10;

pub(super) fn risk(transition: &Transition) -> Option<String> {
    let before = transition.before();
    let after = transition.after();
    let now = after.stamp();
    let active = before.areas().leases.all().filter(|lease| before.revocation_reason(lease, now).is_none());
    let revoked: Vec<_> = active.filter(|lease| after.revocation_reason(lease, now).is_some()).collect();
    if revoked.is_empty() {
        return None;
    }
    let visible = revoked.iter().filter(|lease| {
        let role = lease.name.as_str().split('/').next().unwrap_or_default();
        transition.caller_may_in(Capability::List, Some(&lease.environment), &creds_prefix(role))
    });
    let mut names: Vec<String> = visible.take(NAMED_MAX).map(|lease| format!("{}:{}", lease.environment, lease.name)).collect();
    let unnamed = revoked.len() - names.len();
    names.extend((unnamed > 0).then(|| format!("{unnamed} not shown")));
    let count = quantity::count(revoked.len(), "lease", "leases");
    Some(format!("running programs lose their database users, because this revokes {count}: {}", names.join(", ")))
}
