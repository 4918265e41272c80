//! Whether a profile would work while an identity provider is down. An emergency may well be that outage.

use super::groups;
use super::readiness::{can_request, check_threshold_among, requesters};
use crate::areas::break_glass::{Profile, Requester};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::state::State;
use std::collections::BTreeSet;

impl State {
    /// The identity providers without which nobody could request and get enough approvals, once their logins have expired.
    #[must_use]
    pub fn break_glass_providers_needed(&self, profile: &Profile) -> Vec<String> {
        let named: Vec<PrincipalName> =
            requesters(self, profile).into_iter().filter(|name| can_request(self, profile, name)).collect();
        let gives_role =
            |issuer: &&Issuer| issuer.grants.roles.iter().any(|role| profile.requesters.contains(&Requester::Role(role.clone())));
        let by_role: BTreeSet<String> =
            self.identity.issuers().filter(gives_role).map(|issuer| self.provider_path_of(issuer)).collect();
        let approvers = groups::approvers(self, profile);
        let people = named.iter().chain(approvers.iter().map(|approver| &approver.name));
        let used: BTreeSet<String> = people.filter_map(|name| self.provider_path(name)).chain(by_role.iter().cloned()).collect();
        let works_without = |down: &String| {
            let is_up = |name: &PrincipalName| self.provider_path(name).as_ref() != Some(down);
            let mut rest = approvers.clone();
            rest.retain(|approver| is_up(&approver.name));
            let by_name = named.iter().filter(|name| is_up(name)).map(Some);
            let mut possible = by_name.chain(by_role.iter().any(|provider| provider != down).then_some(None));
            possible.any(|requester| check_threshold_among(self, profile, &rest, requester).is_ok())
        };
        used.into_iter().filter(|provider| !works_without(provider)).collect()
    }
}
