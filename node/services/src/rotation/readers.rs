//! Uses the journal to find the readers that still have a secret's old value.

use super::calendar::Calendar;
use node_core::engine::{Engine, View};
use node_core::journal_index::{self, ReadBy};
use node_domain::areas::posture::ExpirySettings;
use node_domain::areas::stores::store_principal;
use node_domain::ids::{Accessor, EnvironmentName, PrincipalName, Stamp};
use node_domain::rotation::{CONNECTION_PRINCIPALS, EnvironmentRotations, Run};
use node_domain::secret::Secret;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the principals that have read the old version but not the new one. `None` if this node cannot tell.
pub(crate) async fn pending_readers(
    engine: &Engine,
    view: &Arc<View>,
    environment: &EnvironmentName,
    run: &Run,
    now: Stamp,
) -> Option<BTreeSet<PrincipalName>> {
    let secret = view.state.environment(environment).ok()?.secret_by_id(run.secret)?;
    // If the old version is gone, the search starts at the secret's creation.
    let since = secret.version(run.beginning.from).map_or(secret.created, |old| old.created);
    let snapshot = view.clone();
    let is_valid = move |token: &Accessor| snapshot.state.token_by_accessor(token).is_some_and(|token| token.is_valid_at(now));
    let reads = journal_index::reads_by_token(engine, run.secret, since, is_valid).await;
    let reads =
        reads.inspect_err(|why| tracing::debug!(%why, "the readers of a secret could not be looked up in the journal")).ok()?;
    let is_due = is_due(view.state.rotation().environment(environment), view.state.areas().posture.expiry(), secret, now);
    let mut waiting = stale_readers(&reads, run.beginning.from, run.version, is_due);
    // A webhook has had the new value before any reader.
    waiting.retain(|reader| !reader.as_str().starts_with(CONNECTION_PRINCIPALS));
    // A disabled reader never gets the new value, and must not keep the old one alive.
    waiting.retain(|reader| !view.state.is_principal_disabled(reader));
    // A store's read is recorded before the value is sent, so it does not show that the store has it.
    waiting.extend(view.state.areas().stores.of(environment).unsynced_stores(secret).map(store_principal));
    Some(waiting)
}

/// Returns the principals that have read `old` but not `new`.
///
/// Replicas of an application share a principal but have separate tokens, so each valid token must read the new version too. A
/// replica that reads rarely is indistinguishable from one that has exited, so tokens are ignored once the secret `is_due` again.
fn stale_readers(reads: &BTreeSet<ReadBy>, old: u64, new: u64, is_due: bool) -> BTreeSet<PrincipalName> {
    let reads_of = |wanted: u64| reads.iter().filter(move |(_, version, _)| *version == wanted);
    let principals: BTreeSet<&PrincipalName> = reads_of(new).map(|(principal, ..)| principal).collect();
    let tokens: BTreeSet<&Accessor> = reads_of(new).filter_map(|(.., token)| token.as_ref()).collect();
    let is_behind = |(principal, _, token): &&ReadBy| {
        !principals.contains(principal) || (!is_due && token.as_ref().is_some_and(|token| !tokens.contains(token)))
    };
    reads_of(old).filter(is_behind).map(|(principal, ..)| principal.clone()).collect()
}

/// Whether the next scheduled rotation is already due.
fn is_due(rotation: &EnvironmentRotations, expiry: &ExpirySettings, secret: &Secret, now: Stamp) -> bool {
    let calendar = rotation.schedule(secret).and_then(|schedule| Calendar::new(schedule).ok());
    calendar.is_some_and(|calendar| {
        calendar.next_due(rotation, expiry, secret).is_some_and(|due| calendar.earliest_start(due) <= now)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A program, the version that it has read, and the number of its token; 0: that has ended.
    fn behind_of<const N: usize>(reads: [(&str, u64, u8); N], is_due: bool) -> String {
        let token = |number: u8| (number > 0).then_some(Accessor([number; 12]));
        let read = |(program, version, number): (&str, u64, u8)| (PrincipalName::parse(program).unwrap(), version, token(number));
        let names = stale_readers(&reads.map(read).into(), 1, 2, is_due);
        names.iter().map(PrincipalName::as_str).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn an_old_value_goes_on_until_each_replica_of_a_program_has_read_the_new_one() {
        assert_eq!(behind_of([("shop", 1, 1), ("shop", 1, 2), ("shop", 2, 1)], false), "shop", "the second has not");
        assert_eq!(behind_of([("shop", 1, 1), ("shop", 1, 2), ("shop", 2, 1), ("shop", 2, 2)], false), "");
        assert_eq!(behind_of([("shop", 1, 0), ("shop", 2, 3)], false), "", "it has logged in again since");
        assert_eq!(behind_of([("shop", 1, 0), ("bill", 1, 1), ("bill", 2, 1)], false), "shop", "it has read nothing since");
    }

    #[test]
    fn a_token_that_was_left_behind_does_not_hold_up_the_next_change() {
        let reads = [("job", 1, 1), ("job", 1, 2), ("job", 2, 3), ("ana", 1, 4)];
        assert_eq!(behind_of(reads, false), "ana job");
        assert_eq!(behind_of(reads, true), "ana", "she has not read it at all");
    }
}
