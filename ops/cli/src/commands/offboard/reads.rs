//! The secrets that a person has read, and those that they have only used through a proxy.

use std::collections::BTreeSet;

use proto_client::{Client, v1};

use crate::{
    exit::{ErrorContext, Exit},
    output::display_names::Names,
};

/// A person's reads, according to the audit log.
#[derive(Default)]
pub(super) struct Reads {
    /// Each secret with the principal that read it.
    pub(super) secrets: Vec<(String, v1::SeenSecret)>,
    /// The same for uses through a proxy. They revealed no value, so they need no rotation.
    pub(super) used: Vec<(String, v1::SeenSecret)>,
    pub(super) names: Names,
    /// Reads before this time are no longer indexed; 0 if all are.
    pub(super) counted_from_ms: u64,
    /// What the list covers.
    pub(super) coverage: Option<v1::Coverage>,
    /// Why the list is incomplete. A caller without `audit` can still revoke.
    pub(super) error: Option<String>,
}

impl Reads {
    pub(super) async fn fetch(client: &Client, principals: &[String]) -> Reads {
        let mut reads = Reads::default();
        let mut queried = BTreeSet::<String>::new();
        // A name without a slash selects all logins of the person.
        let (logins, people): (Vec<&String>, Vec<&String>) = principals.iter().partition(|principal| principal.contains('/'));
        for principal in people.into_iter().chain(logins) {
            if queried.contains(principal) {
                continue;
            }
            let request = v1::SeenRequest { principal: principal.clone(), from_ms: 0 };
            match client.audit().seen(request).await.context(|| format!("list what {principal} has read")) {
                Ok(mut seen) => {
                    seen.secrets.retain(|secret| !queried.contains(&secret.principal));
                    seen.used.retain(|secret| !queried.contains(&secret.principal));
                    queried.extend(std::mem::take(&mut seen.principals));
                    reads.merge(seen);
                }
                // The principal has never made a request.
                Err(failure) if failure.exit == Exit::NotFound => {}
                Err(failure) => return Reads { error: Some(failure.why().to_owned()), ..reads },
            }
        }
        reads
    }

    fn merge(&mut self, seen: v1::SeenResponse) {
        self.counted_from_ms = self.counted_from_ms.max(seen.counted_from_ms);
        self.names.extend(seen.display_names);
        match (&mut self.coverage, seen.coverage) {
            // Gaps are the same for all of a person's logins, except those of kind `duplicate`, so only those are merged.
            (Some(all), Some(next)) => {
                let new: Vec<_> = next
                    .gaps
                    .into_iter()
                    .filter(|gap| gap.kind() == Some(v1::GapKind::Duplicate) && !all.gaps.contains(gap))
                    .collect();
                all.complete &= new.is_empty();
                all.gaps.extend(new);
            }
            (all, next) => *all = next,
        }
        self.secrets.extend(seen.secrets.into_iter().map(|secret| (secret.principal.clone(), secret)));
        self.used.extend(seen.used.into_iter().map(|secret| (secret.principal.clone(), secret)));
    }
}

/// The name under which the audit log records what was read through this item.
pub(super) fn principal_of(item: &v1::OffboardingItem) -> Option<String> {
    match item.id.split_once(':')? {
        ("store", store) => Some(format!("store/{}", store.split_once(':')?.1)),
        ("pipeline", name) => Some(format!("pipeline/{name}")),
        _ => None,
    }
}
