//! Shared by `run`, `template`, `agent` and `session`: reads secrets for a program, and detects when they change.
//!
//! A [`Reader`] reads from the cluster or from an offline cache. It records the requested secrets (its [`ReadSet`], which a
//! [`Watcher`] watches) and the results (its [`Snapshot`], which a development session caches).

mod leases;
mod reader;
mod reference;
mod selection;
mod snapshot;
mod token_source;
mod watch;

pub(crate) use crate::secret_file::{Destination, FileId, FileRecord, FolderContents, StagedFile, write_private};
pub(crate) use leases::Leases;
pub(crate) use reader::Reader;
pub(crate) use reference::Reference;
pub(crate) use selection::{SelectedVariables, Selection, empty_folder_message, is_protected};
pub(crate) use snapshot::{Entry, Folder, Listing, ReadSet, SecretId, Snapshot};
pub(crate) use token_source::{Method, TokenSource};
pub(crate) use watch::{RETRY, Watcher};
