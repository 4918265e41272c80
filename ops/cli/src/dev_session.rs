//! Development sessions: a short-lived token for one repository, the files that it provisions, and an encrypted cache for offline work.
//!
//! ```text
//! $XDG_STATE_HOME/holdfast/sessions/ID/              an active session; ID is a hash of the repository's path
//!     session.json, token, offline-reads/
//! $XDG_STATE_HOME/holdfast/sessions/ended-ACCESSOR/  an ended one, until the cluster knows of its offline reads and its end
//! $XDG_STATE_HOME/holdfast/projects/ID/              empty; says that the repository has had a session
//! $XDG_STATE_HOME/holdfast/warnings/ACCESSOR         files that an expiry left behind, until the user is warned
//! $XDG_CACHE_HOME/holdfast/sessions/ACCESSOR         the cache, encrypted with a key derived from the token
//! ```

mod access;
mod cache;
mod files;
mod lifecycle;
mod project;
mod reports;
mod store;

pub(crate) use access::{SecretAccess, SessionFlags};
pub(crate) use cache::load as load_cache;
pub(crate) use files::{locate as locate_files, show_deferred_warnings};
pub(crate) use lifecycle::{begin, finalize, finalize_all, monitor, wipe_expired};
pub(crate) use project::{Project, parse_ttl};
pub(crate) use reports::{offline_at_ms, pending as pending_reports, record as record_offline_reads};
pub(crate) use store::DevSession;
