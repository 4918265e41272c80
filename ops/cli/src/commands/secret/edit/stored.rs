//! Loads the stored values and versions of the secrets being edited.

use std::collections::BTreeMap;

use proto_client::{Client, Reason, v1};

use crate::{
    commands::{
        bulk,
        location::Location,
        permissions::{has_permission, test_permissions},
    },
    exit::{ErrorContext, Exit, Failure},
    numbers::split_version,
    settings::Session,
    value::Plain,
};

/// The expected version of each secret, for check-and-set. A secret without an entry is expected not to exist.
pub(super) type Versions = BTreeMap<String, u64>;

/// Reads the versions and values at `location`. An expired secret gets a version but no value, so that the user can replace it.
pub(super) async fn load(
    session: &Session,
    client: &Client,
    location: &Location,
) -> Result<(Versions, BTreeMap<String, Plain>), Failure> {
    let mut found = Vec::new();
    if location.is_folder() {
        let listing = location.list(client, false).await?;
        let items = listing.values().map(bulk::listed_version).collect();
        let values = bulk::read_permitted(session, client, &location.environment, items).await?;
        for ((name, secret), value) in listing.into_iter().zip(values) {
            found.push((name, value.map(|value| (secret.newest_version, value))));
        }
    } else {
        match read(client, location).await {
            Err(failure) if failure.exit == Exit::NotFound => check_not_a_version(client, location).await?,
            result => found.push((String::new(), result)),
        }
    }
    let mut versions = Versions::new();
    let mut values = BTreeMap::new();
    let mut failed = Vec::new();
    for (name, result) in found {
        match result {
            Ok((version, value)) => {
                versions.insert(name.clone(), version);
                values.insert(name, value);
            }
            Err(failure) => match failure.reason() {
                Some(&Reason::VersionExpired { version, .. }) => {
                    session
                        .out
                        .note(&format!("{} has expired and is not shown; enter a value to replace it", location.join(&name)));
                    versions.insert(name, version);
                }
                _ => failed.push(failure),
            },
        }
    }
    if versions.is_empty() && !failed.is_empty() {
        return Err(failed.swap_remove(0));
    }
    failed.iter().for_each(|failure| session.out.note(&format!("{failure:#}; it is left as it is")));
    Ok((versions, values))
}

/// Rejects a path such as `KEY@v1` that refers to an existing version. Editing it would create a secret with that literal name,
/// which would shadow the version in `get`.
async fn check_not_a_version(client: &Client, location: &Location) -> Result<(), Failure> {
    let Some((path, version)) = split_version(&location.path) else { return Ok(()) };
    let secret = Location { environment: location.environment.clone(), path: path.to_owned() };
    let current = current_versions(client, &secret).await.unwrap_or_default();
    if current.get("").is_none_or(|newest| *newest < version) {
        return Ok(());
    }
    let next =
        format!("run `holdfast edit {secret}`; to start from v{version}, first run `holdfast rollback {secret} {version}`");
    Err(Failure::usage(format!("cannot edit {location}"), "a version cannot be changed", next))
}

/// Returns the newest version of each live secret. Without list permission on a single secret, reads its value to learn the
/// version.
pub(super) async fn current_versions(client: &Client, location: &Location) -> Result<Versions, Failure> {
    if location.is_folder() || has_permission(client, &location.environment, &location.path, "list").await? {
        let listing = location.list(client, false).await?;
        return Ok(listing.into_iter().map(|(name, secret)| (name, secret.newest_version)).collect());
    }
    let version = match read(client, location).await {
        Ok((version, _)) => version,
        Err(failure) if failure.exit == Exit::NotFound => return Ok(Versions::new()),
        Err(failure) => match failure.reason() {
            Some(Reason::VersionDeleted { .. } | Reason::VersionDestroyed { .. }) => return Ok(Versions::new()),
            Some(Reason::VersionExpired { version, .. }) => *version,
            _ => return Err(failure),
        },
    };
    Ok(Versions::from([(String::new(), version)]))
}

/// Whether the caller may change any of these secrets, or add one. Adding is tested with a placeholder name, so a rule that
/// allows only specific new names is missed.
pub(super) async fn is_writable(
    client: &Client,
    location: &Location,
    versions: &Versions,
    proposes: bool,
) -> Result<bool, Failure> {
    let paths: Vec<String> = versions.keys().map(|name| location.join(name)).collect();
    let new = location.join(if location.is_folder() { "NAME" } else { "" });
    let mut checks: Vec<(&str, &str)> = paths.iter().map(|path| (path.as_str(), "update")).collect();
    if location.is_folder() || paths.is_empty() {
        checks.push((new.as_str(), "create"));
    }
    for (capability, applies) in [("delete", location.is_folder()), ("promote", proposes)] {
        if applies {
            checks.push((paths.first().unwrap_or(&new).as_str(), capability));
        }
    }
    // The first check usually suffices, and each one is recorded in the audit log.
    let (path, capability) = checks.remove(0);
    Ok(has_permission(client, &location.environment, path, capability).await?
        || test_permissions(client, &location.environment, checks).await?.contains(&true))
}

async fn read(client: &Client, location: &Location) -> Result<(u64, Plain), Failure> {
    let request = v1::GetRequest { environment: location.environment.clone(), path: location.path.clone(), version: 0 };
    let response = client.secrets().get(request).await.context(|| format!("read {location}"))?;
    Ok((response.version.unwrap_or_default().version, Plain::from(response.value)))
}
