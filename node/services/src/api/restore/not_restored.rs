//! Reports the objects that differ from the restore point, but that an in-place restore does not restore.

use super::VISIBLE_WITH;
use super::in_place::{Change, RestoreSpec, Scope};
use super::objects::{Location, ObjectId, SECRET_METADATA, classify};
use crate::request::{Caller, ServiceContext};
use node_core::status::Refused;
use node_domain::State;
use node_domain::ids::SecretPath;
use node_domain::policy::vault_settings::is_setting;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of names listed for one kind of object.
const NAMES_MAX: usize = 20;

#[derive(Clone, Copy)]
enum Difference {
    Missing,
    Changed,
    Newer,
}

/// The differences that remain after `changes` are written, by kind of object.
pub(super) async fn report(
    services: &ServiceContext,
    caller: &Caller,
    spec: &RestoreSpec,
    past: &State,
    changes: &[Change],
) -> Result<Vec<v1::NotRestored>, Refused> {
    let view = services.view();
    let caller = caller.clone();
    let spec = spec.clone();
    let past = past.clone();
    let written: BTreeSet<SecretPath> = changes.iter().map(|change| change.path.clone()).collect();
    // An environment may have a million rows, so compare off the async worker threads.
    let compared = raft::offload(move || -> Result<Vec<v1::NotRestored>, Refused> {
        let access = caller.access(&view, caller.token_for_reply(&view)?);
        let may_list = |id: &ObjectId| match &id.location {
            Location::Cluster(capability) => view.state.authorize(&access, *capability, None, id.name.as_str()).is_ok(),
            Location::Path(environment) => VISIBLE_WITH
                .iter()
                .any(|capability| view.state.authorize(&access, *capability, Some(environment), id.name.as_str()).is_ok()),
            Location::Environment(environment, capability) => {
                view.state.authorize(&access, *capability, Some(environment), id.name.as_str()).is_ok()
            }
        };
        let is_wide = is_wide(&past, &spec);
        let mut found = differences(&past, &view.state, &spec, is_wide);
        // For a narrow scope, even a count would reveal whether something exists at a path that the caller chose.
        found.retain(|(id, _)| is_wide || may_list(id));
        found.extend(changed_metadata(&past, &view.state, &spec, &written).into_iter().filter(|(id, _)| may_list(id)));
        Ok(summarize(found, may_list))
    });
    compared.await.map_err(|error| Refused::fault("compare with the restore point", &error))?
}

/// Whether objects outside the scope's path matter: for a whole environment, and for a mount or role of the Vault API, which
/// holds only the settings of other objects.
fn is_wide(past: &State, spec: &RestoreSpec) -> bool {
    let mut paths = past.environment(&spec.environment).into_iter().flat_map(|environment| environment.secrets.keys());
    spec.scope.as_str().is_empty() || paths.any(|path| covers(spec, path.as_str()) && is_setting(&spec.environment, path))
}

fn covers(spec: &RestoreSpec, path: &str) -> bool {
    match &spec.scope {
        Scope::Secret(exact) => exact.as_str() == path,
        Scope::Folder(folder) => folder.contains(path),
    }
}

fn differences(past: &State, live: &State, spec: &RestoreSpec, is_wide: bool) -> Vec<(ObjectId, Difference)> {
    let is_in_scope = |id: &ObjectId| match &id.location {
        Location::Cluster(_) => is_wide,
        Location::Environment(environment, _) => is_wide && *environment == spec.environment,
        Location::Path(environment) => *environment == spec.environment && (is_wide || covers(spec, &id.name)),
    };
    let fingerprints = |state: &State| {
        let mut objects = BTreeMap::new();
        for (id, row) in state.rows().filter_map(|state_row| classify(&state_row)).filter(|(id, _)| is_in_scope(id)) {
            let (_, sum) = objects.entry((id.kind, id.name.clone())).or_insert((id, 0_u64));
            *sum = sum.wrapping_add(row);
        }
        objects
    };
    let mut current = fingerprints(live);
    let mut found = Vec::new();
    for (key, (id, before)) in fingerprints(past) {
        match current.remove(&key) {
            None => found.push((id, Difference::Missing)),
            Some((_, after)) if after != before => found.push((id, Difference::Changed)),
            Some(_) => {}
        }
    }
    found.extend(current.into_values().filter(|_| spec.delete_newer).map(|(id, _)| (id, Difference::Newer)));
    found
}

/// Finds the secrets that differ only in their metadata, which is restored only together with a value.
fn changed_metadata(
    past: &State,
    live: &State,
    spec: &RestoreSpec,
    written: &BTreeSet<SecretPath>,
) -> Vec<(ObjectId, Difference)> {
    let (Ok(past), Ok(live)) = (past.environment(&spec.environment), live.environment(&spec.environment)) else {
        return Vec::new();
    };
    let unwritten = past.secrets.values().filter(|old| covers(spec, old.path.as_str()) && !written.contains(&old.path));
    let changed = unwritten.filter(|old| live.secrets.get(&old.path).is_some_and(|new| *new.about != *old.about));
    let id = |path: &SecretPath| ObjectId {
        kind: SECRET_METADATA,
        location: Location::Path(spec.environment.clone()),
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
