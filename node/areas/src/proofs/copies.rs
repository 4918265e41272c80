//! Counts the copies of secrets in other stores, for reports.

use node_domain::State;
use proto::v1;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Counts copies by environment, store, route and state. No filtering is needed, because an auditor sees all of these names in
/// the journal.
pub(super) fn count(state: &State) -> Vec<v1::StoreCopyCount> {
    let mut counts = BTreeMap::<[&str; 4], u64>::new();
    for (environment, stores) in state.areas().stores.environments() {
        let secrets = state.environment(environment).ok().map(|env| &env.secrets);
        for copy in stores.all_copies() {
            let secret = secrets.and_then(|secrets| secrets.get(&copy.path)).map(Arc::as_ref);
            let key = [environment.as_str(), copy.store.as_str(), copy.route.as_str(), stores.state_of(copy, secret).word()];
            *counts.entry(key).or_default() += 1;
        }
    }
    let to_proto = |(key, count): ([&str; 4], u64)| {
        let [environment, store, route, state] = key.map(str::to_owned);
        v1::StoreCopyCount { environment, store, route, state, count }
    };
    counts.into_iter().map(to_proto).collect()
}
