//! Bringing back what an environment held, into the running cluster: old values come as new versions, by the caller's own rights.
//!
//! History stays whole: nothing is rewound, every value that comes back is a write on the journal. What is the same already is left alone,
//! so a restore that was cut short goes on when it is asked for again.

use crate::api::rotation::warnings;
use crate::api::write::Holding;
use crate::request::{Caller, ServiceContext};
use node_core::engine::values::ValueKey;
use node_core::restore::Folded;
use node_core::status::Refused;
use node_domain::command::{Expectation, TransactChange, TransactItem};
use node_domain::decide::Purpose;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::{is_mount, is_signed, pass_on};
use node_domain::sealed::Payload;
use node_domain::secret::{About, AboutChange, Secret, Version};
use node_domain::{Command, Rejection, State, limits};
use proto::v1;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Values read ahead of those that are written.
const QUEUE_MAX: usize = 64;

/// What is to come back.
#[derive(Clone, Debug)]
pub(crate) struct InPlace {
    pub(crate) environment: EnvironmentName,
    /// One secret, or all below a folder.
    pub(crate) scope: Scope,
    /// Whether what is newer than the point is deleted, so that exactly what was there is there.
    pub(crate) delete_newer: bool,
    /// Whether values that were destroyed after the point come back too.
    pub(crate) include_destroyed: bool,
}

/// Which secrets of an environment.
#[derive(Clone, Debug)]
pub(crate) enum Scope {
    One(SecretPath),
    Below(Folder),
}

impl Scope {
    /// As records name it.
    pub(crate) fn as_str(&self) -> &str {
        match self {
            Scope::One(path) => path.as_str(),
            Scope::Below(folder) => folder.as_str(),
        }
    }
}

/// How one path differs.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) path: SecretPath,
    pub(crate) kind: ChangeKind,
    /// Newest version now, 0 where there was never one.
    now: u64,
    /// The version that comes back, and which secret's it was; none where something newer is looked at.
    then: Option<(ValueKey, Version, About)>,
    now_bytes: u32,
    /// Whether the value of the point was destroyed afterwards.
    pub(crate) is_destroyed: bool,
}

/// In which way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    /// It is gone, and comes back.
    ComesBack,
    /// It has another value, and changes back.
    ChangesBack,
    /// It was not there then.
    Newer,
}

impl Change {
    /// The value that it had at the point.
    pub(crate) fn value(&self) -> Option<ValueKey> {
        self.then.as_ref().map(|(key, ..)| *key)
    }

    /// As the caller is shown it: nothing of a value.
    pub(crate) fn show(&self, now: &State, wish: &InPlace) -> v1::RestoreDifference {
        let (then_version, then_bytes) =
            self.then.as_ref().map_or((0, 0), |((_, version), then, _)| (*version, then.seal.size_bytes));
        let kind = match self.kind {
            ChangeKind::ComesBack => v1::RestoreDifferenceKind::ComesBack,
            ChangeKind::ChangesBack => v1::RestoreDifferenceKind::ChangesBack,
            ChangeKind::Newer => v1::RestoreDifferenceKind::Newer,
        };
        let warn = if self.kind == ChangeKind::Newer { warnings::of_removal } else { warnings::of_write };
        v1::RestoreDifference {
            path: self.path.to_string(),
            kind: kind.into(),
            now_version: self.now,
            then_version,
            now_bytes: self.now_bytes,
            then_bytes,
            destroyed: self.is_destroyed,
            warning: if wish.acts_on(self) {
                warn(now, &wish.environment, self.path.as_str())
            } else {
                self.is_destroyed.then(|| {
                    format!("{} v{then_version} was destroyed, and is restored only with --include-destroyed", self.path)
                })
            },
        }
    }
}

/// How `then` differs from `now`, in the order of paths. Values that were written twice are the same only to who `may_read` them: others
/// could find out by it what a value was.
///
/// # Errors
/// When the environment was not there then.
pub(crate) fn changes(
    then: &State,
    now: &State,
    wish: &InPlace,
    may_read: impl Fn(&SecretPath) -> bool,
) -> Result<Vec<Change>, Rejection> {
    let (then, now) = (then.environment(&wish.environment)?, now.environment(&wish.environment)?);
    if then.about.id != now.about.id {
        return Err(Rejection::not_found("environment", format!("{} at that time", wish.environment)));
    }
    let mut found = Vec::new();
    for old in then.secrets.values().filter(|old| wish.covers(&old.path)) {
        let Ok(version) = old.readable(None) else { continue };
        found.extend(change(old, version, now.secrets.get(&old.path).map(|now| &**now), may_read(&old.path)));
    }
    for fresh in now.secrets.values().filter(|fresh| wish.covers(&fresh.path)) {
        let was_there = then.secrets.get(&fresh.path).is_some_and(|old| old.readable(None).is_ok());
        let Some(live) = fresh.readable(None).ok().filter(|_| !was_there) else { continue };
        let (path, kind) = (fresh.path.clone(), ChangeKind::Newer);
        found.push(Change { path, kind, now: fresh.newest, then: None, now_bytes: live.seal.size_bytes, is_destroyed: false });
    }
    found.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

fn change(old: &Secret, version: &Version, now: Option<&Secret>, may_read: bool) -> Option<Change> {
    let live = now.and_then(|now| now.readable(None).ok());
    let same_value =
        |live: &Version| live.seal.value_id == version.seal.value_id || (may_read && live.reuse.is_same_value(&version.reuse));
    let kind = match live {
        None => ChangeKind::ComesBack,
        Some(live) if same_value(live) => return None,
        Some(_) => ChangeKind::ChangesBack,
    };
    Some(Change {
        path: old.path.clone(),
        kind,
        now: now.map_or(0, |now| now.newest),
        then: Some(((old.id, version.number), version.clone(), About::clone(&old.about))),
        now_bytes: live.map_or(0, |live| live.seal.size_bytes),
        is_destroyed: false,
    })
}

impl InPlace {
    fn covers(&self, path: &SecretPath) -> bool {
        match &self.scope {
            Scope::One(one) => one == path,
            Scope::Below(folder) => folder.holds(path.as_str()),
        }
    }

    /// Those of the differences that are acted on.
    pub(crate) fn acts_on(&self, change: &Change) -> bool {
        (change.kind != ChangeKind::Newer || self.delete_newer) && (!change.is_destroyed || self.include_destroyed)
    }
}

/// Writes what comes back, in as few transactions as hold it. `wrote` is told how many paths are done.
///
/// # Errors
/// When the caller may not write something, or it changed since it was compared: what was written before stays.
pub(crate) async fn bring_back(
    door: &Arc<ServiceContext>,
    caller: &Caller,
    wish: &InPlace,
    folded: Folded,
    changes: Vec<Change>,
    wrote: mpsc::Sender<u64>,
) -> Result<u64, Refused> {
    let then = folded.standing.state.clone();
    let wanted: HashMap<ValueKey, Change> = changes
        .iter()
        .filter(|change| wish.acts_on(change))
        .filter_map(|change| change.then.as_ref().map(|(key, ..)| (*key, change.clone())))
        .collect();
    check_moved(door, caller, wish, &changes).await?;
    let mut batch = Batch::new(door, caller, wish);
    for change in changes.iter().filter(|change| change.kind == ChangeKind::Newer && wish.acts_on(change)) {
        let expect = Some(Expectation::Version(change.now));
        batch.add(TransactItem { path: change.path.clone(), expect, change: TransactChange::Delete }, &wrote).await?;
    }
    let (sender, mut values) = mpsc::channel(QUEUE_MAX);
    let keys: std::collections::HashSet<ValueKey> = wanted.keys().copied().collect();
    let reading = tokio::task::spawn_blocking(move || {
        folded.each_value(
            |key| keys.contains(key),
            |key, payload| {
                // The writer task has ended, so stop reading.
                sender.blocking_send((key, payload)).is_ok()
            },
        )
    });
    while let Some((key, payload)) = values.recv().await {
        let Some(change) = wanted.get(&key) else { continue };
        match item(door, caller, wish, &then, change, &payload) {
            Ok(item) => batch.add(item, &wrote).await?,
            Err(rejection) => return Err(batch.refused(change, rejection).await),
        }
    }
    let read = reading.await.map_err(|error| Refused::fault("read a snapshot", &error))?;
    read.map_err(|error| Refused::fault("read a snapshot", &error))?;
    batch.flush(&wrote).await?;
    Ok(batch.done)
}

/// What was moved is guarded where it stands now: whoever brings it back at its old path reads it there.
async fn check_moved(door: &Arc<ServiceContext>, caller: &Caller, wish: &InPlace, changes: &[Change]) -> Result<(), Refused> {
    let view = door.view();
    let now = view.state.environment(&wish.environment)?;
    let moved = changes.iter().filter(|change| wish.acts_on(change)).filter_map(|change| {
        let ((id, _), ..) = change.then.as_ref()?;
        let stands = now.secret_by_id(*id).filter(|secret| secret.path != change.path)?;
        Some(stands.path.clone())
    });
    let moved: Vec<_> = moved.collect();
    let Err(refused) = door.account_for(caller, &wish.environment, &moved).await? else { return Ok(()) };
    tracing::debug!(%refused, "a restore was refused because it would have read secrets that were moved");
    // Where it stands now is not said: he may not know.
    Err(Refused::permission_denied(
        "some of the secrets were moved to paths that you may not read: ask someone who may, or restore the others separately",
    ))
}

/// One value, opened with the keys of its time and sealed with those of now.
fn item(
    door: &ServiceContext,
    caller: &Caller,
    wish: &InPlace,
    then: &State,
    change: &Change,
    payload: &Payload,
) -> Result<TransactItem, Rejection> {
    let Some((_, version, about)) = &change.then else {
        return Err(Rejection::invalid("a secret that was created after the restore point cannot be restored"));
    };
    let view = door.view();
    // A rule that looks into a value tells of it: so may only somebody who may read it.
    let mut rules = view.state.guard().rules.about(&wish.environment, &change.path, about.kind);
    if rules.any(|rule| rule.looks_into_values()) {
        let asking = caller.asking(&view, caller.token(&view)?);
        view.state.authorize(&asking, Capability::Read, Some(&wish.environment), change.path.clone())?;
    }
    let home = then.environment(&wish.environment)?;
    let opened = door.sealing.open_once(&home.about, Purpose::Rewrite.clearance(&version.seal), payload);
    let opened = opened.map_err(|error| Rejection::NodeFault(format!("{}: {error}", change.path)))?;
    let about_now = view.state.environment(&wish.environment)?.about.clone();
    let holding =
        Holding { environment: &wish.environment, path: &change.path, kind: about.kind, structured: version.seal.structured };
    let mut sealed = door.seal_checked(&view, &about_now, &holding, opened.expose())?;
    let origin = then.origin_from((&wish.environment, home.secret(&change.path)?, version), &sealed.reuse);
    sealed.reuse = sealed.reuse.with_origin(Some(origin));
    let expect = Some(if change.kind == ChangeKind::ComesBack { Expectation::Absent } else { Expectation::Version(change.now) });
    let said = said_again(&wish.environment, &change.path, &version.created_by, about);
    let put = TransactChange::Put { sealed: Box::new(sealed), about: Box::new(said) };
    Ok(TransactItem { path: change.path.clone(), expect, change: put })
}

/// The metadata of a secret that comes back, which the caller now writes in his own name. Some secrets count in the name of their writer
/// ([`is_signed`]). These keep a note of who wrote them before.
fn said_again(environment: &EnvironmentName, path: &SecretPath, writer: &PrincipalName, about: &About) -> AboutChange {
    let mut said = AboutChange::all_of(about);
    if let Some(custom) = said.custom.as_mut().filter(|_| is_signed(environment, path.as_str())) {
        pass_on(custom, writer);
    }
    said
}

/// Items that go together.
struct Batch {
    door: Arc<ServiceContext>,
    caller: Caller,
    environment: EnvironmentName,
    items: Vec<TransactItem>,
    bytes: usize,
    done: u64,
}

impl Batch {
    fn new(door: &Arc<ServiceContext>, caller: &Caller, wish: &InPlace) -> Batch {
        let (door, caller, environment) = (door.clone(), caller.clone(), wish.environment.clone());
        Batch { door, caller, environment, items: Vec::new(), bytes: 0, done: 0 }
    }

    async fn add(&mut self, item: TransactItem, wrote: &mpsc::Sender<u64>) -> Result<(), Refused> {
        let full = self.items.len() >= limits::TRANSACTION_ITEMS_MAX;
        if full || is_mount(&self.environment, item.path.as_str()) || self.bytes + item.bytes() > limits::TRANSACTION_BYTES_MAX {
            self.flush(wrote).await?;
        }
        self.bytes += item.bytes();
        self.items.push(item);
        Ok(())
    }

    /// Has what cannot be written recorded.
    async fn refused(&self, change: &Change, rejection: Rejection) -> Refused {
        let environment = self.environment.to_string();
        let item = v1::TransactItem { path: change.path.to_string(), ..v1::TransactItem::default() };
        let asked = v1::TransactRequest { environment, items: vec![item] };
        let told = rejection.clone();
        let recorded = self.door.submit(&self.caller.again().doing(Operation::SecretTransact), &asked, Err(rejection)).await;
        recorded.err().unwrap_or_else(|| told.into())
    }

    async fn flush(&mut self, wrote: &mpsc::Sender<u64>) -> Result<(), Refused> {
        if self.items.is_empty() {
            return Ok(());
        }
        let items = std::mem::take(&mut self.items);
        (self.bytes, self.done) = (0, self.done + items.len() as u64);
        let environment = self.environment.clone();
        let asked = v1::TransactRequest { environment: environment.to_string(), ..v1::TransactRequest::default() };
        let command = Command::Transact { environment, items };
        self.door.submit(&self.caller.again().doing(Operation::SecretTransact), &asked, Ok(command)).await?;
        // Whoever watches may have gone.
        let _ = wrote.send(self.done).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::policy::vault_settings::WRITERS;

    #[test]
    fn what_somebody_wrote_for_later_does_not_come_back_as_the_word_of_whoever_restores_it() {
        let eve = PrincipalName::parse("eve").unwrap();
        let writers = |environment: &str, path: &str| {
            let (environment, path) = (EnvironmentName::parse(environment).unwrap(), SecretPath::parse(path).unwrap());
            said_again(&environment, &path, &eve, &About::default()).custom.unwrap().remove(WRITERS)
        };
        assert_eq!(writers("vault", "roles-elsewhere/jwt/ci").as_deref(), Some("eve"));
        assert_eq!((writers("vault", "kv/ci"), writers("production", "policies/ci")), (None, None));
    }
}
