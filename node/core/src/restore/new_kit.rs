//! The offline part of `holdfast install --restore`: a new kit whose only node has the lost cluster's state, settings and seal.

use super::locations::{Location, has_later_records, recency};
use super::plan::{Point, Wish};
use super::planner::Intent;
use super::unseal::{CURRENT_KEY, OperatorKeys};
use super::{Backup, Progress, RestoreReport, read_backup, write_node};
use crate::ambient::{Ambient, BootError, failed};
use crate::backups::SavedSettings;
use crate::config::{Config, SealConfig};
use crate::kit::{self, NodePlan};
use crate::ownership::give_to_owner;
use crate::seal::Unsealed;
use crate::seal::kms::Keeper;
use raft::timeline::read_position;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use storage::Disk;
use storage_backup::without_credentials;
use storage_crypto::hex;
use zeroize::Zeroizing;

/// The new id skips at least this many, because nodes may have joined after the restore point.
const IDS_SKIPPED: u64 = 9;
/// The last state of an abandoned history is below this folder of a location.
const ABANDONED: &str = "/abandoned/";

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
        let mut locations = self.reachable(&wish.from, kit_location, &mut keys, &mut notes).await?;
        let seals = keys.open(&locations).map_err(failed("unseal"))?;
        notes.extend(prefer_newest(&mut locations, &seals[0], &mut wish).await);
        let outdated = outdated_seal(&locations, &seals[0]);
        let explained = |error: BootError| BootError {
            cause: [error.cause].into_iter().chain(outdated.clone()).collect::<Vec<_>>().join("; "),
            ..error
        };
        let (used, backup) = read_with_any(&seals, ambient, &wish, progress).await.map_err(explained)?;
        let saved = locations.iter().map(|location| location.settings(&seals[0], Some(backup.chosen.restorable.epoch)));
        let saved = saved.reduce(|first, other| first.or_else(|why| other.map_err(|_| why))).transpose();
        let saved =
            saved.inspect_err(|why| notes.push(format!("{why}, so the node has the kit's settings: check them"))).ok().flatten();
        notes.extend(outdated.map(|why| format!("the node has an earlier seal: {why}")));
        notes.extend((used > 0).then(|| "the node has an earlier seal, which this snapshot needs: rotate its keys".to_owned()));
        let seal = seals.into_iter().nth(used).expect("the index of a seal");
        let old = read_position(&backup.chosen.position).map_err(failed("the position of the snapshot"))?.members;
        let id = backup.folded.standing.state.members().next_number() + IDS_SKIPPED;
        let config = self.create(&*ambient.disk, id, &seal, saved.as_ref(), wish.dry_run, &mut notes)?;
        if wish.intent == Intent::TakeOver {
            self.check_destination(&config, &seal, &backup, &wish).await.map_err(failed("the backup location"))?;
            let written = crate::fencing::write_predecessors(&*ambient.disk, &config.node.data, &old);
            written.map_err(failed("write the data directory"))?;
        }
        let members = BTreeMap::from([(id, config.member())]);
        Ok((write_node(&config, ambient, (seal, backup), members, &wish, progress).await?, notes))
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

    /// The named location first. It may be a copy, whose settings lead to the original.
    async fn reachable(
        &self,
        from: &str,
        kit_location: Option<String>,
        keys: &mut OperatorKeys,
        notes: &mut Vec<String>,
    ) -> Result<Vec<Location>, BootError> {
        let mut locations = vec![Location::open(from).await.map_err(failed("open the backup location"))?];
        let others = [from.rsplit_once(ABANDONED).map(|(whole, _)| whole), self.given_destination(), kit_location.as_deref()];
        for place in others.into_iter().flatten() {
            if locations.iter().all(|known| known.place != place) {
                locations.extend(Location::open_optional(place).await);
            }
        }
        let saved = keys.open(&locations).and_then(|seals| locations[0].settings(&seals[0], None)).ok();
        let original = saved.as_ref().and_then(|saved| saved.common.text("backup.to"));
        if let Some(place) = original.filter(|place| locations.iter().all(|known| known.place != *place)) {
            match Location::open_optional(place).await {
                Ok(location) => locations.push(location),
                Err(why) => notes.push(format!("the cluster's own backup location may have later records, but {why}")),
            }
        }
        Ok(locations)
    }

    fn create(
        &self,
        disk: &dyn Disk,
        id: u64,
        seal: &Unsealed,
        saved: Option<&SavedSettings>,
        dry_run: bool,
        notes: &mut Vec<String>,
    ) -> Result<Config, BootError> {
        const DOING: &str = "create the new kit";
        let like = kit::settings_there(&self.kit).filter(|_| self.kit.join("ca.key").exists()).map(|_| self.kit.as_path());
        if like.is_none() {
            notes.push(format!(
                "{} is not a whole kit, so there is a new CA: give every client the new ca.pem",
                self.kit.display()
            ));
        }
        let node = NodePlan { id, ..self.node.clone() };
        kit::create_restored(&self.out, &node, like, seal, saved.map(|saved| &saved.common)).map_err(failed(DOING))?;
        let placed =
            saved.filter(|_| !dry_run).map(|saved| self.place_files(disk, saved, notes)).transpose().map_err(failed(DOING))?;
        let overrides = [placed.unwrap_or_default(), self.overrides.clone()].concat();
        kit::apply_overrides(&self.out, &[id], &overrides).map_err(failed(DOING))?;
        kit::cover_public_url(&self.out, &[id]).map_err(failed(DOING))?;
        let path = kit::node_directory(&self.out, id).join("holdfast.toml");
        Config::load(&path, self.variables.iter().cloned(), &["node.data=data".to_owned()]).map_err(failed(DOING))
    }

    /// Writes the public files that this machine lacks, and returns their settings. It writes only below the settings directory.
    fn place_files(&self, disk: &dyn Disk, saved: &SavedSettings, notes: &mut Vec<String>) -> io::Result<Vec<String>> {
        let mut overrides = Vec::new();
        for (name, path) in saved.common.public_files() {
            let (original, contents) = (Path::new(path), saved.files.get(name).and_then(|text| hex::decode(text).ok()));
            let mut target = original.to_owned();
            if let Some(contents) = contents.filter(|_| !original.exists()) {
                if !original.starts_with(&self.settings_directory) || path.contains("..") {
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

/// Restores from the location with the newest history, and moves it to the front, unless the operator has chosen a history.
async fn prefer_newest(locations: &mut [Location], seal: &Unsealed, wish: &mut Wish) -> Option<String> {
    if locations.len() == 1 {
        return None;
    }
    let mut newest = (0, locations[0].newest(seal, None).await.ok()?);
    for (index, location) in locations.iter().enumerate().skip(1) {
        match location.newest(seal, None).await {
            Ok(history) if recency(&history) > recency(&newest.1) => newest = (index, history),
            _ => {}
        }
    }
    let (index, history) = Some(newest).filter(|(index, _)| *index > 0)?;
    locations.swap(0, index);
    if wish.at != Point::Newest || wish.name.is_some() || wish.epoch.is_some() || wish.from.contains(ABANDONED) {
        return Some(has_later_records(&locations[0].place, &history));
    }
    let named = without_credentials(&std::mem::replace(&mut wish.from, locations[0].place.clone()));
    Some(format!("the restore uses {}, which has later records than {named}", without_credentials(&wish.from)))
}

/// Says so if the backup has a later seal that the operator's keys do not open.
fn outdated_seal(locations: &[Location], seal: &Unsealed) -> Option<String> {
    let cluster = hex::encode(&seal.file.cluster());
    let (newest, _) = locations[0].records.iter().find(|(name, _)| name.cluster == cluster)?;
    (newest.generation > seal.file.generation())
        .then(|| format!("the given keys do not open the cluster's last seal. {CURRENT_KEY}"))
}

/// Returns which seal opened the snapshots, or the newest one's error.
async fn read_with_any(
    seals: &[Unsealed],
    ambient: &Ambient,
    wish: &Wish,
    progress: Progress<'_>,
) -> Result<(usize, Backup), BootError> {
    let error = match read_backup(&seals[0], ambient, wish, progress).await {
        Ok(backup) => return Ok((0, backup)),
        Err(error) => error,
    };
    for (index, seal) in seals.iter().enumerate().skip(1) {
        if let Ok(backup) = read_backup(seal, ambient, wish, progress).await {
            return Ok((index, backup));
        }
    }
    Err(error)
}
