//! `holdfast snapshot`.

mod keys;
mod list;
mod names;
mod prune;
pub(super) mod restorable;
mod restore;
mod save;
mod verify;

use std::path::{Path, PathBuf};

use clap::Subcommand;
use storage_backup::{BackupSet, Store, StoreError};

use crate::{
    exit::{Exit, Failure},
    output::time::parse_duration,
    settings::Session,
};

/// Snapshots.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Save a snapshot to a location that you give, or to the nodes' backup.to.
    #[command(after_help = "Examples:
  holdfast snapshot save --to ./backups
  holdfast snapshot save --to ./backups --incremental
  holdfast snapshot save --to s3://bucket/holdfast
  holdfast snapshot save --incremental
  holdfast snapshot save --name before-migration

Back up the seal file (seal.json) and its unseal keys separately from the snapshots: a restore needs both.")]
    Save {
        /// Save only the changes since the newest snapshot there; falls back to a full snapshot and says why.
        #[arg(long)]
        incremental: bool,
        /// A directory, or an s3://, gs:// or az:// URL (default: the responding node's backup.to).
        #[arg(long, value_name = "LOCATION")]
        to: Option<String>,
        /// Give the snapshot a name. A named snapshot is never pruned.
        #[arg(long, value_parser = names::parse, conflicts_with = "incremental")]
        name: Option<String>,
    },
    /// Name a full snapshot, so that it is never pruned and can be restored by its name.
    #[command(after_help = "Examples:\n  holdfast snapshot pin year-end-2026 000001-00000000000000000420-5f0c2a91.full")]
    Pin {
        /// The new name.
        #[arg(value_parser = names::parse)]
        name: String,
        /// The snapshot's file, as `snapshot list` shows it.
        file: String,
        /// A directory, or an s3://, gs:// or az:// URL (default: the responding node's backup.to).
        #[arg(long, value_name = "LOCATION")]
        from: Option<String>,
    },
    /// Remove a snapshot's name. The snapshot stays until it is pruned.
    #[command(after_help = "Examples:\n  holdfast snapshot unpin before-migration")]
    Unpin {
        /// The name.
        name: String,
        /// A directory, or an s3://, gs:// or az:// URL (default: the responding node's backup.to).
        #[arg(long, value_name = "LOCATION")]
        from: Option<String>,
    },
    /// Describe and check one snapshot file; no key is needed.
    #[command(after_help = "Examples:\n  holdfast snapshot get ./backups/000001-00000000000000000420-5f0c2a91.full")]
    Get {
        /// The snapshot file.
        file: PathBuf,
    },
    /// Check that all snapshots in a location are intact, signed and without gaps; exits 8 if not, and 9 if something was not checked.
    #[command(after_help = "Examples:
  holdfast snapshot verify ./backups --seal-file seal.json
  holdfast snapshot verify s3://bucket/holdfast --seal-file seal.json --seal-key-file seal.key

It decrypts the files, follows the audit log, and has holdfastd load the newest state as a restore would. Without a seal it
only checks that nothing changed since it was signed, and exits with 9. `holdfast snapshot list` prints the signer to compare with.
A location without the audit log also exits with 9. For snapshots from `snapshot save --to`, which never have it, --yes accepts that.")]
    Verify {
        /// A directory, an s3://, gs:// or az:// URL, or a file saved by `vault operator raft snapshot save`.
        #[arg(value_name = "LOCATION")]
        place: String,
        /// Report on the timeline of this epoch (default: the live one).
        #[arg(long)]
        epoch: Option<u32>,
        /// The signing key that every file must be signed with: 64 hexadecimal digits.
        #[arg(long, value_name = "KEY")]
        signer: Option<String>,
        /// The cluster's seal file, to decrypt and check the contents (default: that of the kit whose client.toml is in use).
        #[arg(long, value_name = "FILE")]
        seal_file: Option<PathBuf>,
        /// The key file that unseals that seal file (default: seal.key beside it).
        #[arg(long, value_name = "FILE", requires = "seal_file", conflicts_with_all = ["unseal_stdin", "server_config"])]
        seal_key_file: Option<PathBuf>,
        #[command(flatten)]
        unseal: super::seal_copy::UnsealOptions,
    },
    /// List snapshots with their date, kind, record, number of secrets and size.
    #[command(after_help = "Examples:\n  holdfast snapshot list\n  holdfast snapshot list --from ./backups -o json")]
    List {
        /// A directory, or an s3://, gs:// or az:// URL (default: the responding node's backup.to).
        #[arg(long, value_name = "LOCATION")]
        from: Option<String>,
    },
    /// Restore an environment's secrets from the nodes' backup.to; old values are written as new versions.
    #[command(after_help = "Examples:
  holdfast snapshot restore -e production --dry-run
  holdfast snapshot restore -e production --secret db/password --at 2h
  holdfast snapshot restore -e production --prefix app/ --at-seq 4711

Each restored value is a new write in your name, and history is kept. To restore a lost cluster, use holdfastd restore.")]
    Restore(restore::Restore),
    /// Delete old snapshots, except named ones and those that remaining ones depend on.
    #[command(after_help = "Examples:
  holdfast snapshot prune --keep 7 --dry-run
  holdfast snapshot prune --keep 7 --older-than 30d --from ./backups")]
    Prune {
        /// Number of newest full snapshots to keep, with their incremental ones; at least one is always kept.
        #[arg(long, value_name = "COUNT")]
        keep: u32,
        /// Delete only snapshots older than this.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "0s")]
        older_than: std::time::Duration,
        /// A directory, or an s3://, gs:// or az:// URL (default: the responding node's backup.to).
        #[arg(long, value_name = "LOCATION")]
        from: Option<String>,
        /// Only show what would be deleted.
        #[arg(long)]
        dry_run: bool,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Save { incremental, to: Some(location), name } => {
                save::to_location(session, &location, incremental, name.as_deref()).await
            }
            Command::Save { incremental, to: None, name } => save::on_node(session, incremental, name.as_deref()).await,
            Command::Pin { name, file, from } => names::name(session, from.as_deref(), &name, &file).await,
            Command::Unpin { name, from } => names::unname(session, from.as_deref(), &name).await,
            Command::Get { file } => verify::inspect(session, &file),
            Command::Verify { place: location, epoch, signer, seal_file, seal_key_file, unseal } => {
                let keys = keys::open(seal_file.as_deref(), seal_key_file.as_deref(), &unseal)?;
                verify::verify(session, &location, epoch, signer.as_deref(), keys).await
            }
            Command::List { from } => list::list(session, from.as_deref()).await,
            Command::Restore(restore) => restore.run(session).await,
            Command::Prune { keep, older_than, from, dry_run } => {
                prune::run(session, &prune::Prune { keep, older_than, from, dry_run }).await
            }
        }
    }
}

/// Opens a backup location from the command line. A directory must already exist.
fn open_existing(location: &str) -> Result<Store, Failure> {
    let location = &expand_home(location);
    if !location.contains("://") && !Path::new(location).is_dir() {
        return Err(Failure::usage(
            format!("cannot use {location}"),
            "it is not a directory",
            "name the directory that contains the snapshots",
        ));
    }
    Store::open(location).map_err(store_failure)
}

/// Like [`open_existing`], for commands that only read: the location may also be a snapshot archive.
pub(super) fn open_for_reading(location: &str) -> Result<Store, Failure> {
    let path = expand_home(location);
    if !Path::new(&path).is_file() {
        return open_existing(location);
    }
    Store::open_existing(&path)
        .map_err(|error| Failure::new(Exit::Integrity, format!("cannot use {location}"), error.to_string()))
}

/// Expands a leading `~`. URLs never start with one, so they are unchanged.
fn expand_home(location: &str) -> String {
    proto_text::expand_home(Path::new(location)).to_string_lossy().into_owned()
}

async fn load_set(store: &Store) -> Result<BackupSet, Failure> {
    store.set().await.map_err(store_failure)
}

pub(super) fn store_failure(error: StoreError) -> Failure {
    let exit = match &error {
        StoreError::InvalidLocation { .. } | StoreError::Missing(_) | StoreError::Unmounted(_) | StoreError::BuiltWithoutS3 => {
            Exit::Usage
        }
        StoreError::Store { .. } | StoreError::Unreadable { .. } => Exit::Unavailable,
        StoreError::Disk { cause, .. } => Exit::from_io(cause),
    };
    Failure::new(exit, "cannot use the snapshot location", error.to_string())
}
