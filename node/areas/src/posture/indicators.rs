//! The health indicators that summarize findings. At worst they warn. Their details are visible to any valid token, so they never
//! name a secret or token.

use super::findings::{Finding, Kind};
use node_domain::guard::Severity;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) const ROOT_TOKEN: &str = "root-token";
pub(super) const ROLE_IDS: &str = "role-ids";
const ROLES_NAMED_MAX: usize = 10;
const EXPOSURES: &str = "exposures";
/// How long the search for exposures may run before health warns. A normal search, after an offboarding or an upgrade, finishes
/// sooner.
const SEARCH_GRACE: Duration = Duration::from_secs(45);

/// `gap` says why exposures may be missing, and how long the search for them has lasted.
pub(super) fn from_findings(findings: &[Finding], gap: Option<(&str, Duration)>) -> Vec<Indicator> {
    let names: BTreeSet<_> = Kind::all().filter_map(Kind::indicator).collect();
    let indicator = |name: &'static str| {
        let open: Vec<_> =
            findings.iter().filter(|found| found.indicator == Some(name) && found.severity > Severity::Note).collect();
        match name {
            ROOT_TOKEN => Some(root_token(open.len())),
            ROLE_IDS => (!open.is_empty()).then(|| role_ids(&open)),
            EXPOSURES if open.is_empty() && gap.is_some() => gap.map(|(why, lasted)| incomplete_search(why, lasted)),
            _ => Some(summary(name, &open)),
        }
    };
    names.into_iter().filter_map(indicator).collect()
}

fn summary(name: &'static str, open: &[&Finding]) -> Indicator {
    if open.is_empty() {
        return pass(name, "nothing needs attention".to_owned()).with_value(0.0, "findings");
    }
    let kinds: BTreeSet<_> = open.iter().map(|found| found.kind.word()).collect();
    let why = format!("holdfast posture --kind {} shows what to do", Vec::from_iter(kinds).join(","));
    warn(name, "something needs attention".to_owned()).with_details(why).with_value(open.len() as f64, "findings")
}

fn incomplete_search(why: &str, lasted: Duration) -> Indicator {
    let text = "the search for exposures is incomplete".to_owned();
    let indicator =
        if lasted < SEARCH_GRACE { pass(EXPOSURES, text) } else { warn(EXPOSURES, text).with_details(why.to_owned()) };
    indicator.with_value(0.0, "findings")
}

/// Does not reveal to unauthenticated clients that there is a root token.
fn root_token(count: usize) -> Indicator {
    if count == 0 {
        return pass(ROOT_TOKEN, "no root token is overdue to be revoked".to_owned());
    }
    let why = "a root token that never expires is still active; revoke it once users are set up (holdfast token revoke --self); any \
               child tokens will be revoked with it; holdfast operator root generates a new one when needed";
    warn(ROOT_TOKEN, "a credential from the initial setup should be revoked".to_owned())
        .with_details(why.to_owned())
        .with_value(count as f64, "tokens")
}

fn role_ids(open: &[&Finding]) -> Indicator {
    let names: Vec<&str> = open.iter().take(ROLES_NAMED_MAX).map(|found| found.subject.as_str()).collect();
    let why = format!(
        "these AppRole roles log in by a role id that old journal records contain: {}. Delete and recreate each with a new role id, or \
         set bind_secret_id=true",
        names.join(", ")
    );
    warn(ROLE_IDS, "some credentials should be replaced".to_owned()).with_details(why).with_value(open.len() as f64, "roles")
}

#[cfg(test)]
mod tests {
    use super::{Duration, SEARCH_GRACE, from_findings, pass};

    #[test]
    fn an_incomplete_search_warns_only_when_it_lasts() {
        let passing = pass("any", String::new()).status;
        let is_quiet =
            |lasted| from_findings(&[], Some(("unreadable", lasted))).iter().all(|indicator| indicator.status == passing);
        assert_eq!([Duration::ZERO, SEARCH_GRACE].map(is_quiet), [true, false]);
    }
}
