//! Shared by `run`, `template`, `agent` and `session`: reads secrets for a program, and detects when they change.
//!
//! A [`Reader`] reads from the cluster or from an offline cache. It records the requested secrets (its [`ReadSet`], which a
//! [`Watcher`] watches) and the results (its [`Snapshot`], which a development session caches).

mod assignment;
mod composition;
mod empty_folders;
mod leases;
mod listed_folder;
mod problem;
mod protected;
mod proxied;
mod reader;
mod reference;
mod resolution;
mod selected;
mod selection;
mod snapshot;
mod source;
mod token_source;
mod watch;

pub(crate) use crate::secret_file::{Destination, FileId, FileRecord, FolderContents, StagedFile, write_private};
pub(crate) use assignment::{Assignment, PlainValues};
pub(crate) use composition::Order;
pub(crate) use empty_folders::{check_among, empty_folder};
pub(crate) use leases::Leases;
pub(crate) use listed_folder::{ListedFolder, owner_names};
pub(crate) use problem::Problem;
pub(crate) use protected::{is_client_setting, is_protected};
pub(crate) use proxied::ProxiedSecrets;
pub(crate) use reader::Reader;
pub(crate) use reference::Reference;
pub(crate) use selected::SelectedVariables;
pub(crate) use selection::{Selection, VariableValue, is_same_folder};
pub(crate) use snapshot::{Entry, Folder, Listing, ReadSet, SecretId, Snapshot};
pub(crate) use source::Source;
pub(crate) use token_source::{Method, TokenSource};
pub(crate) use watch::{RETRY, Watcher};
