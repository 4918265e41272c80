//! Chooses the directory for temporary files. A snapshot is downloaded before it is checked, and may be larger than memory.

use std::path::Path;

/// Unlike `/tmp`, which is a tmpfs on many systems, this is on disk.
const DISK_TEMP_DIR: &str = "/var/tmp";

/// Puts this process's temporary files on disk, unless `TMPDIR` is set. Call it at startup.
pub fn use_disk_temp_dir() {
    if std::env::var_os("TMPDIR").is_none() && tempfile::tempfile_in(DISK_TEMP_DIR).is_ok() {
        // This fails only if the directory was overridden before, and that choice then stays.
        let _ = tempfile::env::override_temp_dir(Path::new(DISK_TEMP_DIR));
    }
}

/// Uses a folder in `directory` for temporary files if the default is not writable. Many services may write only to their data
/// directory.
pub fn set_fallback_temp_dir(directory: &Path) {
    if tempfile::tempfile().is_ok() {
        return;
    }
    let scratch = directory.join("scratch");
    if std::fs::create_dir_all(&scratch).is_ok() {
        // This fails only if the directory was overridden before.
        let _ = tempfile::env::override_temp_dir(&scratch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn downloads_are_stored_on_disk_unless_tmpdir_is_set() {
        use_disk_temp_dir();
        let expected = std::env::var_os("TMPDIR").unwrap_or_else(|| DISK_TEMP_DIR.into());
        assert_eq!(tempfile::env::temp_dir(), Path::new(&expected));
        assert!(tempfile::tempdir().unwrap().path().starts_with(expected));
    }

    /// Runs itself again as a process that has no other place for its files.
    #[test]
    fn where_only_the_data_can_be_written_it_lies_beside_them() {
        const DATA: &str = "HOLDFAST_TEST_DATA";
        if let Some(data) = std::env::var_os(DATA) {
            use_disk_temp_dir();
            set_fallback_temp_dir(Path::new(&data));
            assert!(tempfile::tempdir().unwrap().path().starts_with(Path::new(&data).join("scratch")));
            return;
        }
        let data = tempfile::tempdir().unwrap();
        let again = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "scratch::tests::where_only_the_data_can_be_written_it_lies_beside_them"])
            .env("TMPDIR", data.path().join("none"))
            .env(DATA, data.path())
            .output()
            .unwrap();
        let stdout = String::from_utf8_lossy(&again.stdout);
        assert!(again.status.success() && stdout.contains("1 passed"), "{stdout}");
    }
}
