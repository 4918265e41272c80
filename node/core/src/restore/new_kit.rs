//! The offline part of `holdfast install --restore`: a new kit whose only node has the lost cluster's state, settings and seal.

use super::locations::{Location, recency};
use super::options::Wish;
use super::planner::Intent;
use super::unseal::{CURRENT_KEY, OperatorKeys};
use super::{Backup, Progress, RestoreReport, search, write_node};
use crate::backups::{SavedSettings, SettingsRecord};
use crate::config::{Config, SealConfig};
use crate::kit::{self, NodePlan};
use crate::ownership::give_to_owner;
use crate::platform::{Ambient, BootError, failed};
use crate::seal::Unsealed;
use crate::seal::kms::Keeper;
use raft::timeline::read_position;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use storage::Disk;
use storage_backup::{Liveness, without_credentials};
use storage_crypto::hex;
use zeroize::Zeroizing;

/// The new id skips at least this many, because nodes may have joined after the restore point.
const IDS_SKIPPED: u64 = 9;

pub struct NewKit {
    /// The earlier kit, or a directory with only its seal. It is not changed.
    pub kit: PathBuf,
    pub out: PathBuf,
    /// Its id is replaced.
    pub node: NodePlan,
    /// `table.key=value`.
    pub overrides: Vec<String>,
    pub variables: Vec<(String, String)>,
    /// Where the service keeps its settings. Public files that this machine lacks are written there.
    pub settings_directory: PathBuf,
    /// Accept a seal that the cluster has replaced since.
    pub allow_earlier_seal: bool,
}

impl NewKit {
    /// Returns the report, and what the operator must know about the choices that were made.
    ///
    /// # Errors
    /// When no key opens the backup, it does not reach the restore point, or a live node could not continue it.
    pub async fn restore(
        &self,
        ambient: &Ambient,
        texts: Vec<Zeroizing<String>>,
        mut wish: Wish,
        progress: Progress<'_>,
    ) -> Result<(RestoreReport, Vec<String>), BootError> {
        let (kms, kit_location) = self.kit_settings()?;
        let mut keys = OperatorKeys::gather(&self.kit, texts, &Keeper::new(ambient, &kms)).await;
        let mut notes = Vec::new();
        let others = [self.given_destination(), kit_location.as_deref()];
        let mut locations = search::reachable(&wish.from, &others, &mut keys, &mut notes).await?;
        let mut seals = keys.open(&locations).map_err(failed("unseal"))?;
        let newer = search::sort_newest_first(&mut locations, &seals[0]).await;
        if has_later_seal(&locations[0], &seals[0]) {
            let why = format!("the given keys open only a retired seal. {CURRENT_KEY}");
            if !self.allow_earlier_seal {
                return Err(failed("unseal")(format!("{why}. If the current keys are lost, add --allow-earlier-seal")));
            }
            notes.push("the node has a retired seal: run `holdfast operator rekey`".to_owned());
        }
        let (used, backup) = search::read_newest(newer, &seals, ambient, &mut wish, &mut notes, progress).await?;
        notes.extend((used > 0).then(|| "the node has an earlier seal, which this snapshot needs: rotate its keys".to_owned()));
        let saved = locations.iter().map(|location| location.settings(&seals, backup.chosen.restorable.epoch));
        let saved = saved.reduce(|first, other| first.or_else(|why| other.map_err(|_| why))).transpose();
        let saved =
            saved.inspect_err(|why| notes.push(format!("{why}, so the node has the kit's settings: check them"))).ok().flatten();
        let seal = seals.swap_remove(used);
        let old = read_position(&backup.chosen.position).map_err(failed("the position of the snapshot"))?.members;
        let id = backup.folded.standing.state.members().next_number() + IDS_SKIPPED;
        let config = self.create(&*ambient.disk, id, &seal, saved.as_ref(), &wish, &mut notes)?;
        let lacking = saved.iter().flat_map(|saved| &saved.endpoints).filter(|(name, _)| !config.endpoints().contains_key(*name));
        notes.extend(lacking.map(|(name, value)| format!("the old leader had {name} = {value}, which this node lacks")));
        if wish.intent == Intent::TakeOver && wish.dry_run {
            notes.extend(running_owner(&locations[0], &seal).await);
        }
        if wish.intent == Intent::TakeOver {
            self.check_destination(&config, &seal, &backup, &wish).await.map_err(failed("the backup location"))?;
            let written = crate::fencing::write_predecessors(&*ambient.disk, &config.node.data, &old);
            written.map_err(failed("write the data directory"))?;
        }
        let members = BTreeMap::from([(id, config.member())]);
        let parts = (seal.file.clone(), seal.key.duplicate(), seal.ring.duplicate());
        let report = write_node(&config, ambient, (seal, backup), members, &wish, progress).await?;
        let former = saved.as_ref().and_then(|saved| saved.common.text("backup.to"));
        let former = former
            .filter(|former| config.backup.to.as_deref() != Some(former) && wish.intent == Intent::TakeOver && !wish.dry_run);
        if let Some(Location { store, .. }) = locations.iter().find(|location| Some(location.place.as_str()) == former) {
            let record = SettingsRecord::new(&parts, &SavedSettings::of(&config), &*ambient.entropy);
            let failure = record.append(store, report.epoch, parts.0.generation()).await.err();
            notes.extend(failure.map(|error| format!("a restore from the former location will not find the new one: {error}")));
        }
        Ok((report, notes))
    }

    /// How to reach the KMS, and the kit's `backup.to`. The backup cannot supply the former, because nothing has authenticated it yet.
    fn kit_settings(&self) -> Result<(SealConfig, Option<String>), BootError> {
        std::fs::read_dir(&self.kit).map_err(failed(format!("read the kit {}", self.kit.display())))?;
        let given = self.overrides.iter().filter_map(|pair| pair.strip_prefix("seal.")?.split_once('='));
        let given = given.map(|(key, value)| (format!("HOLDFAST_SEAL_{}", key.to_ascii_uppercase()), value.to_owned()));
        let variables = self.variables.iter().cloned().chain(given);
        let loaded = match kit::settings_there(&self.kit) {
            Some(first) => Config::load(&kit::node_directory(&self.kit, first.node.id).join("holdfast.toml"), variables, &[])
                .map(|config| (config.seal, config.backup.to)),
            None => SealConfig::from_variables(variables).map(|seal| (seal, None)),
        };
        loaded.map_err(failed("read the kit"))
    }

    fn given_destination(&self) -> Option<&str> {
        self.overrides.iter().rev().find_map(|pair| pair.strip_prefix("backup.to="))
    }

    fn create(
        &self,
        disk: &dyn Disk,
        id: u64,
        seal: &Unsealed,
        saved: Option<&SavedSettings>,
        wish: &Wish,
        notes: &mut Vec<String>,
    ) -> Result<Config, BootError> {
        const DOING: &str = "create the new kit";
        let like = kit::settings_there(&self.kit).filter(|_| self.kit.join("ca.key").exists()).map(|_| self.kit.as_path());
        if like.is_none() {
            notes.push(format!(
                "{} is not a whole kit, so there is a new CA: give every client the new ca.pem. Old nodes are fenced only through a shared backup.to",
                self.kit.display()
            ));
        }
        let node = NodePlan { id, ..self.node.clone() };
        kit::create_restored(&self.out, &node, like, seal, saved.map(|saved| &saved.common)).map_err(failed(DOING))?;
        let placed = saved
            .filter(|_| !wish.dry_run)
            .map(|saved| self.place_files(disk, saved, wish.intent, notes))
            .transpose()
            .map_err(failed(DOING))?;
        let overrides = [placed.unwrap_or_default(), self.overrides.clone()].concat();
        kit::apply_overrides(&self.out, &[id], &overrides).map_err(failed(DOING))?;
        kit::cover_public_url(&self.out, &[id]).map_err(failed(DOING))?;
        let path = kit::node_directory(&self.out, id).join("holdfast.toml");
        Config::load(&path, self.variables.iter().cloned(), &["node.data=data".to_owned()]).map_err(failed(DOING))
    }

    /// Writes the public files that this machine lacks, and returns their settings. It writes only below the settings directory.
    fn place_files(
        &self,
        disk: &dyn Disk,
        saved: &SavedSettings,
        intent: Intent,
        notes: &mut Vec<String>,
    ) -> io::Result<Vec<String>> {
        let mut overrides = Vec::new();
        for (name, path) in saved.common.public_files() {
            let (original, contents) = (Path::new(path), saved.files.get(name).and_then(|text| hex::decode(text).ok()));
            let mut target = original.to_owned();
            if std::fs::read(original).is_ok_and(|found| contents.as_ref().is_some_and(|saved| *saved != found)) {
                notes.push(format!("{path} differs from the backup's copy, and was kept: check that it is current"));
            }
            if let Some(contents) = contents.filter(|_| !original.exists()) {
                // A later takeover must not take the file of a trial for the operator's own.
                if intent == Intent::TestCopy || !original.starts_with(&self.settings_directory) || path.contains("..") {
                    target = self.settings_directory.join(name).join(original.file_name().unwrap_or_default());
                    notes.push(format!("{path} is missing here, so {name} names the backup's copy, {}", target.display()));
                }
                target.parent().map_or(Ok(()), std::fs::create_dir_all)?;
                storage::disk::replace(disk, &target, &contents)?;
            }
            overrides.push(format!("{name}={}", target.display()));
        }
        give_to_owner(&self.settings_directory)?;
        Ok(overrides)
    }

    /// A missing mount or an outdated setting would put the next backups on this machine's own disk.
    async fn check_destination(&self, config: &Config, seal: &Unsealed, backup: &Backup, wish: &Wish) -> Result<(), String> {
        let place = config.backup.to.as_deref().ok_or("backup.to is not set: name a location with --backup-to")?;
        if self.given_destination().is_some() || place == wish.from {
            return Ok(());
        }
        let why = match async { Location::open_optional(place).await?.newest(seal, wish.epoch).await }.await {
            Ok(history) if recency(&history) >= recency(&backup.chosen.restorable) => return Ok(()),
            Ok(_) => "it lacks the cluster's newest backup".to_owned(),
            Err(why) => why,
        };
        Err(format!(
            "backup.to is {} ({why}). Make it available here, or name another with --backup-to",
            without_credentials(place)
        ))
    }
}

/// Whether the backup has a later seal, which the operator's keys do not open.
fn has_later_seal(location: &Location, seal: &Unsealed) -> bool {
    let cluster = hex::encode(&seal.file.cluster());
    let newest = location.records.iter().find(|(name, _)| name.cluster == cluster);
    newest.is_some_and(|(name, _)| name.generation > seal.file.generation())
}

async fn running_owner(location: &Location, seal: &Unsealed) -> Option<String> {
    let cluster = seal.file.cluster();
    match location.store.liveness(&hex::encode(&cluster), &seal.ring.snapshot_signer(&cluster).public().to_string()).await {
        Ok(Liveness::Alive(owner)) => Some(format!("the old cluster is running, and a takeover would fence it: {owner}")),
        _ => None,
    }
}
