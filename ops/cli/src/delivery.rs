//! What `run`, `template`, `agent` and `session` share: reading secrets for a program, and noticing when they change.
//!
//! A [`Reader`] reads from the cluster or from an offline cache. It notes what was asked for (its [`Interest`], which a [`Watcher`]
//! follows) and what it got (its [`Snapshot`], which a development session caches).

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
