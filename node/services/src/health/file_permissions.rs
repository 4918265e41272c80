//! Detects whether the node's seal, keys or data are world-readable.

use node_core::config::Config;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Returns the paths that only the node's own user should be able to access.
pub fn private_paths(config: &Config) -> Vec<PathBuf> {
    let seal = &config.seal;
    let tls = &config.tls;
    let paths = [&config.node.data, &seal.file, &seal.key_file, &tls.peer_key, &tls.client_key];
    paths.into_iter().cloned().chain(tls.public_files().map(|[_, key]| key)).collect()
}

/// Whether every local user can read the file or enter the directory. Group permissions are left to the operator.
pub fn is_world_readable(path: &Path) -> bool {
    // A missing file exposes nothing.
    let Ok(path) = path.canonicalize() else { return false };
    let allows = |path: &Path, bit: u32| path.metadata().is_ok_and(|found| found.permissions().mode() & bit != 0);
    let enter = 0o001;
    let read = 0o004;
    allows(&path, if path.is_dir() { enter } else { read }) && path.ancestors().skip(1).all(|ancestor| allows(ancestor, enter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_open_to_all_where_everybody_may_read_it_and_enter_every_directory_above() {
        let top = tempfile::tempdir().unwrap();
        let home = top.path().join("home");
        let file = top.path().join("home/seal.json");
        std::fs::create_dir(&home).unwrap();
        std::fs::write(&file, "x").unwrap();
        let is_open = |modes: [u32; 3]| {
            for (path, mode) in [top.path(), &home, &file].into_iter().zip(modes) {
                std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
            }
            (is_world_readable(&file), is_world_readable(&home))
        };
        assert_eq!(is_open([0o755, 0o755, 0o644]), (true, true));
        assert_eq!(is_open([0o755, 0o755, 0o640]), (false, true));
        assert_eq!(is_open([0o755, 0o750, 0o644]), (false, false));
        assert_eq!(is_open([0o700, 0o755, 0o644]), (false, false));
        assert!(!is_world_readable(&home.join("none")));
    }
}
