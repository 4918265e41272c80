//! The owner of a location: the leader that writes one cluster's backup there.
//!
//! ```text
//! continuous/owners/CLUSTER/NUMBER    a signed record for each renewal
//! timelines/CLUSTER/owner             the single object of an old location (see `stored`); it is only read
//! timelines/CLUSTER/owner.lock        in a directory only; the owner's process keeps it locked
//! ```
//!
//! Each record quotes the single object that its writer saw. If that object differs now, it is the newer of the two.

mod stored;

use self::stored::single_owner;
use crate::set::format_time;
use crate::signed;
use crate::store::{OwnerObjects, Store, StoreError};
use crate::succession::folder;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::fs::{File, TryLockError};
use std::time::Duration;
use storage_crypto::Signer;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

const RECORD_CONTEXT: &[u8] = b"holdfast/v1/backup owner record\n";
const POLL: Duration = Duration::from_millis(500);
/// Allows for a slow request or an election between two renewals.
const RENEWAL_SLACK: Duration = Duration::from_secs(2);

/// The owner object. Unknown fields are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The cluster, in hexadecimal.
    pub cluster: String,
    /// The owner's timeline.
    pub epoch: u32,
    /// The leader.
    pub node: u64,
    /// Random for each term of a leader, because a cloned machine has the same node id.
    pub writer: String,
    /// One more than the previous writer's generation. If two writers are running, the one with the lower generation keeps the
    /// location.
    pub generation: u64,
    /// The leader's newest record, which may not be saved yet.
    pub revision: u64,
    /// The journal's chain at that record, in hexadecimal.
    pub chain: String,
    /// Counts this writer's renewals.
    pub renewals: u64,
    /// The leader's clock at this renewal, in microseconds since 1970. It is never compared with another clock.
    pub renewed_us: u64,
    /// The time between renewals.
    pub renew_every_ms: u64,
    /// The leader has stopped cleanly.
    pub is_released: bool,
    /// The boot id of the machine on which the leader holds the lock file.
    pub locked_on: Option<String>,
    /// The public key that signs the cluster's snapshots.
    pub signer: String,
}

#[derive(Serialize, Deserialize)]
struct Record {
    owner: Owner,
    /// The owner in the single object at that time.
    #[serde(rename = "legacy")]
    single: Option<Owner>,
}

/// Whether a location is in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// Its owner is running.
    Alive(Owner),
    /// It has no owner, or this one has stopped.
    Gone(Option<Owner>),
}

/// The lock of a directory. The kernel releases it when the process ends.
#[derive(Debug)]
pub struct OwnerLock {
    /// For [`Owner::locked_on`].
    pub boot_id: String,
    _file: File,
}

impl Owner {
    /// The owner is considered stopped once it has not renewed for this long.
    #[must_use]
    pub fn lease(&self) -> Duration {
        Duration::from_millis(self.renew_every_ms.saturating_mul(3) / 2) + RENEWAL_SLACK
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "node {} of epoch {}, at record {} ({})", self.node, self.epoch, self.revision, format_time(self.renewed_us))
    }
}

impl Store {
    /// The newest owner of a cluster, if there is an intact one by this signer.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn owner(&self, cluster: &str, signer: &str) -> Result<Option<Owner>, StoreError> {
        let mut seen = Box::pin(self.read_owner_objects(cluster)).await?;
        if seen.number > 1 && parse_record(&seen, cluster, signer).is_none() {
            // One damaged record must not hide a running owner.
            seen.record = self.read_owner_record(cluster, seen.number - 1).await?;
        }
        Ok(newest_owner(&seen, cluster, signer))
    }

    /// As [`owner`](Store::owner), for a caller that polls. It usually takes one request, and may lag behind a change of the owner.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn poll_owner(&self, cluster: &str, signer: &str) -> Result<Option<Owner>, StoreError> {
        let cursor = self.owner_cursor(cluster);
        let cached = newest_owner(&cursor.seen, cluster, signer);
        // The reader keeps up, and the single object is not in use.
        let is_steady = parse_record(&cursor.seen, cluster, signer).is_some_and(|record| {
            cached.as_ref() == Some(&record.owner) && cursor.current_at.is_some_and(|at| at.elapsed() < record.owner.lease())
        });
        if is_steady {
            let seen = Box::pin(self.poll_owner_objects(cluster)).await?;
            if let Some(owner) = newest_owner(&seen, cluster, signer) {
                return Ok(Some(owner));
            }
        }
        self.owner(cluster, signer).await
    }

    /// Adds an owner record. Call [`owner`](Store::owner) just before, which finds the next free name.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn put_owner(&self, owner: &Owner, signer: &Signer) -> Result<(), StoreError> {
        let single = single_owner(&self.owner_cursor(&owner.cluster).seen, &owner.cluster, &owner.signer);
        let record = Record { owner: owner.clone(), single };
        self.append_owner_record(&owner.cluster, signed::sign(&record, RECORD_CONTEXT, signer)).await
    }

    /// Finds out whether the owner runs. It compares no clocks, and so may have to watch the object for one [`Owner::lease`].
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn liveness(&self, cluster: &str, signer: &str) -> Result<Liveness, StoreError> {
        self.expire_owner_cursor(cluster);
        let Some(first) = self.owner(cluster, signer).await? else { return Ok(Liveness::Gone(None)) };
        if let Some(is_running) = self.is_running(&first).await {
            return Ok(if is_running { Liveness::Alive(first) } else { Liveness::Gone(Some(first)) });
        }
        let began = Instant::now();
        loop {
            sleep(POLL).await;
            let is_last = began.elapsed() >= first.lease();
            match self.owner(cluster, signer).await? {
                Some(owner) if owner.is_released => return Ok(Liveness::Gone(Some(owner))),
                Some(owner) if owner != first => return Ok(Liveness::Alive(owner)),
                owner if is_last => return Ok(Liveness::Gone(owner)),
                _ => {}
            }
        }
    }

    /// Whether this owner runs, if that is known without waiting.
    pub async fn is_running(&self, owner: &Owner) -> Option<bool> {
        if owner.is_released {
            return Some(false);
        }
        let path = self.local_path(&lock_path(&owner.cluster))?;
        let locked_on = owner.locked_on.clone()?;
        let probe = move || {
            // A network file system may not show one machine's locks to another.
            if boot_id()? != locked_on {
                return None;
            }
            match File::open(path).ok()?.try_lock_shared() {
                Ok(()) => Some(false),
                Err(TryLockError::WouldBlock) => Some(true),
                Err(TryLockError::Error(_)) => None,
            }
        };
        spawn_blocking(probe).await.ok().flatten()
    }

    /// Takes the lock. `None` in an object store, or if it is not available.
    pub async fn lock_as_owner(&self, cluster: &str) -> Option<OwnerLock> {
        let path = self.local_path(&lock_path(cluster))?;
        let lock = move || {
            std::fs::create_dir_all(path.parent()?).ok()?;
            let file = File::options().create(true).append(true).open(path).ok()?;
            file.try_lock().ok()?;
            Some(OwnerLock { boot_id: boot_id()?, _file: file })
        };
        spawn_blocking(lock).await.ok().flatten()
    }
}

fn newest_owner(seen: &OwnerObjects, cluster: &str, signer: &str) -> Option<Owner> {
    let single = single_owner(seen, cluster, signer);
    match parse_record(seen, cluster, signer) {
        Some(record) if single.is_none() || record.single == single => Some(record.owner),
        _ => single,
    }
}

fn parse_record(seen: &OwnerObjects, cluster: &str, signer: &str) -> Option<Record> {
    let record = signed::parse::<Record>(seen.record.as_deref()?, RECORD_CONTEXT, |record| record.owner.signer.as_str());
    record.filter(|record| record.owner.cluster == cluster && record.owner.signer == signer)
}

fn lock_path(cluster: &str) -> String {
    format!("{}/owner.lock", folder(cluster))
}

fn boot_id() -> Option<String> {
    Some(std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::Key;

    #[tokio::test]
    async fn an_owner_is_alive_while_it_holds_the_lock_or_renews_whatever_its_clock_says() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::directory(directory.path()).unwrap();
        let signer = Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", b"");
        let key = signer.public().to_string();
        let is_alive = async || matches!(store.liveness("07", &key).await.unwrap(), Liveness::Alive(_));
        assert!(!is_alive().await);

        let lock = store.lock_as_owner("07").await.unwrap();
        let mut owner = Owner { cluster: "07".into(), signer: key.clone(), locked_on: boot_id(), ..Owner::default() };
        store.put_owner(&owner, &signer).await.unwrap();
        assert!(is_alive().await);
        assert_eq!(store.owner("07", "another signer").await.unwrap(), None);
        drop(lock);
        assert!(!is_alive().await);

        owner.locked_on = Some("another machine".into());
        owner.renewed_us = u64::MAX;
        store.put_owner(&owner, &signer).await.unwrap();
        assert!(!is_alive().await);

        owner.renew_every_ms = 60_000;
        owner.renewed_us = 0;
        store.put_owner(&owner, &signer).await.unwrap();
        let renew = async {
            while store.put_owner(&owner, &signer).await.is_ok() {
                owner.renewals += 1;
                sleep(POLL).await;
            }
        };
        assert!(tokio::select! { alive = is_alive() => alive, () = renew => false });
    }
}
