//! What differs from the restore point and is not restored in place.

use super::SEEN_BY;
use super::in_place::{Change, InPlace, Scope};
use super::objects::{Location, ObjectId, SECRET_METADATA, object_of};
use crate::request::{Caller, ServiceContext};
use node_core::status::Refused;
use node_domain::State;
use node_domain::ids::SecretPath;
use node_domain::policy::vault_settings::is_setting;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Names that are listed for one kind of object.
const NAMES_MAX: usize = 20;

#[derive(Clone, Copy)]
enum Difference {
    Missing,
    Changed,
    Newer,
}

/// The differences that remain after `changes` are written, by kind of object.
pub(super) async fn report(
    door: &ServiceContext,
    caller: &Caller,
    wish: &InPlace,
    then: &State,
    changes: &[Change],
) -> Result<Vec<v1::NotRestored>, Refused> {
    let (view, caller, wish, then) = (door.view(), caller.clone(), wish.clone(), then.clone());
    let written: BTreeSet<SecretPath> = changes.iter().map(|change| change.path.clone()).collect();
    // An environment may have a million rows.
    let compared = raft::offload(move || -> Result<Vec<v1::NotRestored>, Refused> {
        let asking = caller.asking(&view, caller.token_of_answer(&view)?);
        let may_list = |id: &ObjectId| match &id.location {
            Location::Cluster(capability) => view.state.authorize(&asking, *capability, None, id.name.as_str()).is_ok(),
            Location::Path(environment) => SEEN_BY
                .iter()
                .any(|capability| view.state.authorize(&asking, *capability, Some(environment), id.name.as_str()).is_ok()),
            Location::Environment(environment, capability) => {
                view.state.authorize(&asking, *capability, Some(environment), id.name.as_str()).is_ok()
            }
        };
        let is_wide = is_wide(&then, &wish);
        let mut found = differences(&then, &view.state, &wish, is_wide);
        // The count for a chosen path would tell the caller whether something exists there.
        found.retain(|(id, _)| is_wide || may_list(id));
        found.extend(changed_metadata(&then, &view.state, &wish, &written).into_iter().filter(|(id, _)| may_list(id)));
        Ok(summarize(found, may_list))
    });
    compared.await.map_err(|error| Refused::fault("compare with the restore point", &error))?
}

/// Whether objects outside the scope's path matter: for a whole environment, and for a mount or role of the Vault API, which is only the
/// settings of objects elsewhere.
fn is_wide(then: &State, wish: &InPlace) -> bool {
    let mut paths = then.environment(&wish.environment).into_iter().flat_map(|environment| environment.secrets.keys());
    wish.scope.as_str().is_empty() || paths.any(|path| covers(wish, path.as_str()) && is_setting(&wish.environment, path))
}

fn covers(wish: &InPlace, path: &str) -> bool {
    match &wish.scope {
        Scope::One(one) => one.as_str() == path,
        Scope::Below(folder) => folder.holds(path),
    }
}

fn differences(then: &State, now: &State, wish: &InPlace, is_wide: bool) -> Vec<(ObjectId, Difference)> {
    let is_in_scope = |id: &ObjectId| match &id.location {
        Location::Cluster(_) => is_wide,
        Location::Environment(environment, _) => is_wide && *environment == wish.environment,
        Location::Path(environment) => *environment == wish.environment && (is_wide || covers(wish, &id.name)),
    };
    let fingerprints = |state: &State| {
        let mut objects = BTreeMap::new();
        for (id, row) in state.pieces().filter_map(|piece| object_of(&piece)).filter(|(id, _)| is_in_scope(id)) {
            let (_, sum) = objects.entry((id.kind, id.name.clone())).or_insert((id, 0_u64));
            *sum = sum.wrapping_add(row);
        }
        objects
    };
    let (mut current, mut found) = (fingerprints(now), Vec::new());
    for (key, (id, before)) in fingerprints(then) {
        match current.remove(&key) {
            None => found.push((id, Difference::Missing)),
            Some((_, after)) if after != before => found.push((id, Difference::Changed)),
            Some(_) => {}
        }
    }
    found.extend(current.into_values().filter(|_| wish.delete_newer).map(|(id, _)| (id, Difference::Newer)));
    found
}

/// Metadata comes back only together with a value.
fn changed_metadata(then: &State, now: &State, wish: &InPlace, written: &BTreeSet<SecretPath>) -> Vec<(ObjectId, Difference)> {
    let (Ok(then), Ok(now)) = (then.environment(&wish.environment), now.environment(&wish.environment)) else {
        return Vec::new();
    };
    let kept = then.secrets.values().filter(|old| covers(wish, old.path.as_str()) && !written.contains(&old.path));
    let changed = kept.filter(|old| now.secrets.get(&old.path).is_some_and(|new| *new.about != *old.about));
    let id = |path: &SecretPath| ObjectId {
        kind: SECRET_METADATA,
        location: Location::Path(wish.environment.clone()),
        name: path.to_string(),
    };
    changed.map(|old| (id(&old.path), Difference::Changed)).collect()
}

fn summarize(found: Vec<(ObjectId, Difference)>, may_list: impl Fn(&ObjectId) -> bool) -> Vec<v1::NotRestored> {
    let mut kinds = BTreeMap::new();
    for (id, difference) in found {
        let objects = kinds.entry(id.kind).or_insert_with(|| v1::NotRestored { kind: id.kind.to_owned(), ..Default::default() });
        match difference {
            Difference::Missing => objects.missing += 1,
            Difference::Changed => objects.changed += 1,
            Difference::Newer => objects.newer += 1,
        }
        if objects.names.len() < NAMES_MAX && may_list(&id) {
            objects.names.push(id.name);
        }
    }
    kinds.into_values().collect()
}
