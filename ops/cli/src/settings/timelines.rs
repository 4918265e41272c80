//! Remembers the timelines that this user's commands have seen, so that a later command does not use a replaced one. A timeline
//! is a branch of a cluster's history; a restore or recovery starts a new one.
//!
//! Each is an empty file in `$XDG_STATE_HOME/holdfast/timelines/CA/`, so concurrent commands need no lock. CA is a hash of the
//! trusted certificates: it stays the same with any `--addr`, and differs for a trial restore, even one without `--test-copy`.
//! With the system's trust store, which all clusters share, it is a hash of the addresses.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs, io,
    os::unix::fs::DirBuilderExt,
    path::Path,
    sync::{Mutex, PoisonError},
};

use proto_client::{KnownTimelines, Timeline};

const FILES_MAX: usize = 64;

/// Loads the known timelines of a cluster, which `cluster` identifies by its CA certificates or its addresses. All clients of
/// that cluster in this process share the result.
pub(super) fn load_known(state_home: Option<&Path>, cluster: &[u8]) -> KnownTimelines {
    static LOADED: Mutex<BTreeMap<String, KnownTimelines>> = Mutex::new(BTreeMap::new());
    let name = blake3::hash(cluster.trim_ascii()).to_hex()[..32].to_owned();
    let load = |name: &String| {
        let Some(folder) = state_home.map(|home| home.join("timelines").join(name)) else { return KnownTimelines::default() };
        KnownTimelines::new(read_saved(&folder), move |timeline| {
            // Many containers have no writable home. There the timeline is known for as long as the process runs.
            let _ = save(&folder, timeline);
        })
    };
    LOADED.lock().unwrap_or_else(PoisonError::into_inner).entry(name).or_insert_with_key(load).clone()
}

fn read_saved(folder: &Path) -> Vec<Timeline> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    files.filter_map(|file| Timeline::parse(file.file_name().to_str()?)).collect()
}

fn save(folder: &Path, timeline: Timeline) -> io::Result<()> {
    let mut earlier = read_saved(folder);
    fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    fs::File::create(folder.join(timeline.to_string()))?;
    fs::File::open(folder)?.sync_all()?;
    earlier.sort_by_key(|saved| Reverse(saved.epoch));
    earlier.iter().skip(FILES_MAX - 1).try_for_each(|old| fs::remove_file(folder.join(old.to_string())))
}
