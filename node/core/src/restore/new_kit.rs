//! The offline part of `holdfast install --restore`: a new kit whose only node has the lost cluster's state, settings and seal.
//! `holdfast drill` runs it too.

mod drill;

pub use drill::Drill;

use super::audit_history::ExpectedAudit;
use super::locations::{Location, recency};
use super::options::RestoreOptions;
use super::planner::Intent;
use super::unseal::{CURRENT_KEY_HINT, OperatorKeys, SealFailure};
use super::{Backup, Progress, RestoreReport, search, write_node};
use crate::archive::backup::RESTORED_FROM;
use crate::backups::{SavedSettings, SettingsRecord};
use crate::config::{Config, SealConfig};
use crate::kit::{self, NodePlan};
use crate::ownership::chown_to_owner;
use crate::platform::{BootError, Platform, boot_error};
use crate::seal::Unsealed;
use crate::seal::kms::SealKms;
use raft::timeline::read_position;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use storage::Disk;
use storage_backup::{Liveness, without_credentials};
use storage_crypto::hex;
use zeroize::Zeroizing;

/// The restored node's id skips this many ids, because nodes may have joined after the restore point.
const IDS_SKIPPED: u64 = 9;
const KMS_SETTINGS_NOTE: &str = "a KMS key opened the seal, with this machine's settings. A restore needs them in the kit, or as \
    --set seal.KEY=VALUE. Other seals were not tested";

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
    /// Set if the node is a drill's.
    pub drill: Option<Drill>,
}

/// The result of [`NewKit::restore`].
pub struct RestoredKit {
    /// What was restored.
    pub report: RestoreReport,
    /// Warnings for the operator.
    pub notes: Vec<String>,
    /// The audit records that the node has to get back once it runs.
    pub audit: ExpectedAudit,
}

/// Why no kit was created.
#[derive(Debug, thiserror::Error)]
pub enum NewKitError {
    /// The cluster's seal did not open.
    #[error("unseal: {0}")]
    Seal(#[from] SealFailure),
    /// Any other reason.
    #[error(transparent)]
    Restore(#[from] BootError),
}

/// The backup locations, newest first, and the keys for them.
struct Opened {
    locations: Vec<Location>,
    /// Newest first; at least one.
    seals: Vec<Unsealed>,
    newer: Option<search::NewerLocation>,
    /// Why a seal that is newer than all of `seals` did not open.
    seal_failure: Option<SealFailure>,
}

impl NewKit {
    /// Restores the node.
    ///
    /// # Errors
    /// If no key opens the backup, it does not reach the restore point, or a live node could not continue it.
    pub async fn restore(
        &self,
        platform: &Platform,
        inputs: Vec<Zeroizing<String>>,
        mut options: RestoreOptions,
        progress: Progress<'_>,
    ) -> Result<RestoredKit, NewKitError> {
        let mut notes = Vec::new();
        let Opened { locations, mut seals, newer, seal_failure } = self.open(platform, inputs, &options, &mut notes).await?;
        let read = search::read_newest(newer, &seals, platform, &mut options, &mut notes, progress).await;
        let (used, backup) = read.map_err(|error| match seal_failure {
            Some(failure) => BootError { cause: format!("{}. A newer seal did not open: {failure}", error.cause), ..error },
            None => error,
        })?;
        notes.extend((used > 0).then(|| "the node has an earlier seal, which this snapshot needs: rotate its keys".to_owned()));
        let saved = locations.iter().map(|location| location.settings(&seals, backup.selection.restorable.epoch));
        let saved = saved.reduce(|first, other| first.or_else(|why| other.map_err(|_| why))).transpose();
        let saved =
            saved.inspect_err(|why| notes.push(format!("{why}, so the node has the kit's settings: check them"))).ok().flatten();
        let seal = seals.swap_remove(used);
        let seal = self.reseal(&seal, platform)?.unwrap_or(seal);
        let old = read_position(&backup.selection.position).map_err(boot_error("the position of the snapshot"))?.members;
        let id = backup.folded.applied.state.members().next_id() + IDS_SKIPPED;
        let config = self.create(&*platform.disk, id, &seal, saved.as_ref(), &options, &mut notes)?;
        let missing = saved.iter().flat_map(|saved| &saved.endpoints).filter(|(name, _)| !config.endpoints().contains_key(*name));
        let missing = missing.filter(|_| self.drill.is_none());
        notes.extend(missing.map(|(name, value)| format!("the old leader had {name} = {value}, which this node lacks")));
        if options.intent == Intent::TakeOver && options.dry_run {
            notes.extend(running_owner(&locations[0], &seal).await);
        }
        if options.intent == Intent::TakeOver {
            self.check_destination(&config, &seal, &backup, &options).await.map_err(boot_error("the backup location"))?;
            let written = crate::fencing::write_predecessors(&*platform.disk, &config.node.data, &old);
            written.map_err(boot_error("write the data directory"))?;
        }
        let members = BTreeMap::from([(id, config.member())]);
        let parts = (seal.file.clone(), seal.key.duplicate(), seal.keyring.duplicate());
        let is_copied = saved.is_some() && config.journal.copy_every_ms > 0;
        let audit = ExpectedAudit::find(&backup.selection, &backup.folded.applied.state, is_copied).await;
        let audit = audit.map_err(boot_error("list the audit backup"))?;
        let report = write_node(&config, platform, seal, backup, members, &options, progress).await?;
        if report.audit.is_none() && !options.dry_run {
            // Without this file, the node's health would not report the missing records.
            let marker = config.node.data.join(RESTORED_FROM);
            let written = storage::disk::replace(&*platform.disk, &marker, audit.location.as_bytes());
            written.map_err(boot_error("write the data directory"))?;
        }
        let former = saved.as_ref().and_then(|saved| saved.common.text("backup.to"));
        let former = former.filter(|former| {
            config.backup.to.as_deref() != Some(former) && options.intent == Intent::TakeOver && !options.dry_run
        });
        if let Some(Location { store, .. }) = locations.iter().find(|location| Some(location.url.as_str()) == former) {
            let (file, key, keyring) = &parts;
            let record = SettingsRecord::new(file, key, keyring, &SavedSettings::from_config(&config), &*platform.entropy);
            let failure = record.append(store, report.epoch, file.generation()).await.err();
            notes.extend(failure.map(|error| format!("a restore from the former location will not find the new one: {error}")));
        }
        Ok(RestoredKit { report, notes, audit })
    }

    /// Opens the backup locations, and the newest seal for which the operator has a key.
    async fn open(
        &self,
        platform: &Platform,
        inputs: Vec<Zeroizing<String>>,
        options: &RestoreOptions,
        notes: &mut Vec<String>,
    ) -> Result<Opened, NewKitError> {
        let (kms, kit_location) = self.kit_settings()?;
        let mut copies = kit::SealCopies::read(&self.kit);
        if self.drill.as_ref().is_some_and(|drill| drill.ignores_key_files) {
            copies.keys.clear();
        }
        let mut keys = OperatorKeys::gather(copies, inputs, kms.map(|kms| SealKms::new(platform, &kms))).await;
        let mut locations = if let Some(drill) = &self.drill {
            if keys.used_kms && drill.server_config.is_some() {
                notes.push(KMS_SETTINGS_NOTE.to_owned());
            }
            if let Ok(seals) = keys.open(&[]) {
                self.reseal(&seals[0], platform)?;
            }
            // Another location would hide what this one lacks.
            vec![Location::open(&options.from).await.map_err(boot_error("open the backup location"))?]
        } else {
            search::open_reachable(&options.from, &[self.given_destination(), kit_location.as_deref()], &mut keys, notes).await?
        };
        let seals = keys.open(&locations)?;
        self.reseal(&seals[0], platform)?;
        if self.drill.is_some() {
            // A takeover reads the owner before it saves its first snapshot, which a test copy never does.
            let cluster = seals[0].file.cluster();
            let signer = seals[0].keyring.snapshot_signer(&cluster).public().to_string();
            let owner = locations[0].store.owner(&hex::encode(&cluster), &signer).await;
            owner.map_err(boot_error("read the owner of the backup location"))?;
        }
        let newer = search::sort_newest_first(&mut locations, &seals[0]).await;
        let seal_failure = keys.failure_after(&seals[0]);
        if has_later_seal(&locations[0], &seals[0]) {
            if !self.allow_earlier_seal {
                let why = format!("the given keys open only a retired seal. {CURRENT_KEY_HINT}");
                let retired = boot_error("unseal")(format!("{why}. If the current keys are lost, add --allow-earlier-seal"));
                return Err(seal_failure.map_or(NewKitError::Restore(retired), NewKitError::Seal));
            }
            notes.push("the node has a retired seal: run `holdfast operator rekey`".to_owned());
        }
        Ok(Opened { locations, seals, newer, seal_failure })
    }

    /// Returns the temporary seal that replaces `seal`, if this is a drill.
    fn reseal(&self, seal: &Unsealed, platform: &Platform) -> Result<Option<Unsealed>, BootError> {
        self.drill.as_ref().map(|drill| drill.reseal(seal, &*platform.entropy)).transpose()
    }

    /// Returns the KMS settings and the kit's `backup.to`. The KMS settings cannot come from the backup, which is not
    /// authenticated until the seal is open.
    fn kit_settings(&self) -> Result<(Result<SealConfig, String>, Option<String>), BootError> {
        std::fs::read_dir(&self.kit).map_err(boot_error(format!("read the kit {}", self.kit.display())))?;
        let given = self.overrides.iter().filter_map(|pair| pair.strip_prefix("seal.")?.split_once('='));
        let given = given.map(|(key, value)| (format!("HOLDFAST_SEAL_{}", key.to_ascii_uppercase()), value.to_owned()));
        let variables = self.variables.iter().cloned().chain(given);
        if let Some(kms) = self.drill.as_ref().and_then(|drill| drill.kms_settings(variables.clone())) {
            return Ok((kms, None));
        }
        let loaded = match kit::first_settings(&self.kit) {
            Some(first) => Config::load(&kit::node_directory(&self.kit, first.node.id).join("holdfast.toml"), variables, &[])
                .map(|config| (Ok(config.seal), config.backup.to)),
            None => SealConfig::from_variables(variables).map(|seal| (Ok(seal), None)),
        };
        loaded.map_err(boot_error("read the kit"))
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
        options: &RestoreOptions,
        notes: &mut Vec<String>,
    ) -> Result<Config, BootError> {
        const ACTION: &str = "create the new kit";
        let template = kit::first_settings(&self.kit).filter(|_| self.kit.join("ca.key").exists()).map(|_| self.kit.as_path());
        if template.is_none() && self.drill.is_none() {
            notes.push(format!(
                "{} is not a whole kit, so there is a new CA: give every client the new ca.pem. Old nodes are fenced only through a shared backup.to",
                self.kit.display()
            ));
        }
        let node = NodePlan { id, ..self.node.clone() };
        let like = template.filter(|_| self.drill.is_none());
        let files = kit::create_restored(&self.out, &node, like, saved.map(|saved| &saved.common)).map_err(boot_error(ACTION))?;
        let placed = saved
            .filter(|_| !options.dry_run)
            .map(|saved| self.place_files(disk, saved, options.intent, notes))
            .transpose()
            .map_err(boot_error(ACTION))?;
        let overrides = [placed.unwrap_or_default(), self.overrides.clone()].concat();
        kit::apply_overrides(&self.out, &[id], &overrides).map_err(boot_error(ACTION))?;
        kit::cover_public_url(&self.out, &[id]).map_err(boot_error(ACTION))?;
        let finished = match self.drill {
            Some(_) => files.finish_for_drill(template, &seal.file, &options.from),
            None => files.finish(seal),
        };
        finished.map_err(boot_error(ACTION))?;
        let path = kit::node_directory(&self.out, id).join("holdfast.toml");
        // A drill's variables only reach the KMS.
        let variables = self.variables.iter().filter(|_| self.drill.is_none()).cloned();
        Config::load(&path, variables, &["node.data=data".to_owned()]).map_err(boot_error(ACTION))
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
            let original = Path::new(path);
            let contents = saved.files.get(name).and_then(|text| hex::decode(text).ok());
            let mut target = original.to_owned();
            if std::fs::read(original).is_ok_and(|found| contents.as_ref().is_some_and(|saved| *saved != found)) {
                notes.push(format!("{path} differs from the backup's copy, and was kept: check that it is current"));
            }
            if let Some(contents) = contents.filter(|_| !original.exists()) {
                // A later takeover must not mistake a test copy's file for the operator's own.
                if intent == Intent::TestCopy || !original.starts_with(&self.settings_directory) || path.contains("..") {
                    target = self.settings_directory.join(name).join(original.file_name().unwrap_or_default());
                    notes.push(format!("{path} is missing here, so {name} names the backup's copy, {}", target.display()));
                }
                target.parent().map_or(Ok(()), std::fs::create_dir_all)?;
                storage::disk::replace(disk, &target, &contents)?;
            }
            overrides.push(format!("{name}={}", target.display()));
        }
        chown_to_owner(&self.settings_directory)?;
        Ok(overrides)
    }

    /// Checks that `backup.to` holds the newest backup, unless the operator named it or restores from it. A missing mount or an
    /// outdated setting would put the next backups on this machine's own disk.
    async fn check_destination(
        &self,
        config: &Config,
        seal: &Unsealed,
        backup: &Backup,
        options: &RestoreOptions,
    ) -> Result<(), String> {
        let url = config.backup.to.as_deref().ok_or("backup.to is not set: name a location with --backup-to")?;
        if self.given_destination().is_some() || url == options.from {
            return Ok(());
        }
        let why = match async { Location::open_optional(url).await?.newest(seal, options.epoch).await }.await {
            Ok(history) if recency(&history) >= recency(&backup.selection.restorable) => return Ok(()),
            Ok(_) => "it lacks the cluster's newest backup".to_owned(),
            Err(why) => why,
        };
        Err(format!(
            "backup.to is {} ({why}). Make it available here, or name another with --backup-to",
            without_credentials(url)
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
    match location.store.liveness(&hex::encode(&cluster), &seal.keyring.snapshot_signer(&cluster).public().to_string()).await {
        Ok(Liveness::Alive(owner)) => Some(format!("the old cluster is running, and a takeover would fence it: {owner}")),
        _ => None,
    }
}
