//! A node's own disk: ext4 on a loop device, which can lose power, freeze and fill up.

use std::{
    ffi::OsStr,
    fs::File,
    io::{self, Write},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
    time::Duration,
};

use super::host;
use crate::{error::RunError, shell};

/// `EXT4_IOC_SHUTDOWN`, which is `_IOR('X', 125, __u32)`.
const EXT4_IOC_SHUTDOWN: libc::c_ulong = 0x8004_587d;
/// Flushes neither the data nor the ext4 journal, so unsynced writes are lost.
const NO_LOG_FLUSH: u32 = 2;
/// Unmounting is retried until killed processes have closed their files.
const UNMOUNT_ATTEMPTS: u32 = 150;
/// The last part of the free space is filled by small writes instead of `fallocate`.
const INCREMENTAL_FILL_KIB: u64 = 2_048;
const UNMOUNT_RETRY_INTERVAL: Duration = Duration::from_millis(20);
const REMEDY: &str =
    "Check the kernel log (dmesg), the free loop devices (losetup --find) and the space in the --out directory, and run again.";

/// One loop-mounted ext4.
#[derive(Clone, Debug)]
pub(crate) struct LoopDisk {
    image: PathBuf,
    mount: PathBuf,
}

impl LoopDisk {
    /// Describes the disk `name` in `directory`, without creating it.
    pub(crate) fn new(directory: &Path, name: &str) -> LoopDisk {
        LoopDisk { image: directory.join(format!("{name}.img")), mount: directory.join(name) }
    }

    /// Creates the image, formats it and mounts it.
    pub(crate) async fn create(&self, mebibytes: u64) -> Result<(), RunError> {
        File::create(&self.image)
            .and_then(|image| image.set_len(mebibytes << 20))
            .and_then(|()| std::fs::create_dir_all(&self.mount))
            .map_err(RunError::io("create", &self.image))
            .map_err(RunError::harness(host::SPACE_REMEDY))?;
        // Reserve no blocks for root, because nodes may run as root and must still be able to run out of space.
        run_tool("mkfs.ext4", &["-q".as_ref(), "-F".as_ref(), "-m".as_ref(), "0".as_ref(), self.image.as_os_str()]).await?;
        self.mount().await
    }

    /// The mount point.
    pub(crate) fn path(&self) -> &Path {
        &self.mount
    }

    /// Mounts the disk and tests it.
    pub(crate) async fn mount(&self) -> Result<(), RunError> {
        run_tool("mount", &["-o".as_ref(), "loop".as_ref(), self.image.as_os_str(), self.mount.as_os_str()]).await?;
        self.remove_filler()?;
        self.self_test()
    }

    /// Checks that a file can be written, synced and read back. No fault may be active on the disk.
    pub(crate) fn self_test(&self) -> Result<(), RunError> {
        self.require_mounted()?;
        let path = self.mount.join("self-test");
        write_and_read_back(&path).map_err(RunError::io("write, sync and read back", &path)).map_err(RunError::harness(REMEDY))
    }

    pub(crate) fn is_mounted(&self) -> bool {
        match std::fs::metadata(&self.mount) {
            Ok(root) => {
                self.mount.parent().and_then(|parent| parent.metadata().ok()).is_some_and(|parent| parent.dev() != root.dev())
            }
            // After a power cut, even `stat` may fail.
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }

    /// Without this check, a fault on a disk that is not mounted would hit the host's file system.
    fn require_mounted(&self) -> Result<(), RunError> {
        if self.is_mounted() {
            Ok(())
        } else {
            Err(RunError::harness(REMEDY)(format!("{} is not mounted", self.mount.display())))
        }
    }

    /// Unmounts the disk. Processes that used it must have been killed.
    pub(crate) async fn unmount(&self) -> Result<(), RunError> {
        for _ in 1..UNMOUNT_ATTEMPTS {
            if run_tool("umount", &[self.mount.as_os_str()]).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(UNMOUNT_RETRY_INTERVAL).await;
        }
        run_tool("umount", &[self.mount.as_os_str()]).await.map(drop)
    }

    /// Unmounts the disk, and deletes its image and mount point.
    pub(crate) async fn delete(&self) -> Result<(), RunError> {
        self.unmount().await?;
        let deleted = std::fs::remove_file(&self.image).and_then(|()| std::fs::remove_dir(&self.mount));
        deleted.map_err(RunError::io("delete", &self.image)).map_err(RunError::harness(REMEDY))
    }

    /// Simulates a power cut: every operation fails until the disk is mounted again, and unsynced data is lost.
    #[allow(unsafe_code)]
    pub(crate) fn cut_power(&self) -> Result<(), RunError> {
        self.require_mounted()?;
        let root = File::open(&self.mount).map_err(RunError::io("open", &self.mount)).map_err(RunError::harness(REMEDY))?;
        let flags = NO_LOG_FLUSH;
        // SAFETY: the descriptor is open for the length of the call, and the kernel reads one u32 from the pointer.
        let done = unsafe { libc::ioctl(root.as_raw_fd(), EXT4_IOC_SHUTDOWN, &raw const flags) };
        let failed = || RunError::io("cut the power of", &self.mount)(io::Error::last_os_error());
        if done == 0 { Ok(()) } else { Err(RunError::harness(REMEDY)(failed())) }
    }

    /// Probes the disk with a write, which fails after a power cut.
    pub(crate) fn rejects_writes(&self) -> bool {
        let probe = self.mount.join("pulse");
        std::fs::write(&probe, b"pulse").and_then(|()| std::fs::remove_file(&probe)).is_err()
    }

    /// Blocks every write until `thaw`. A process that is blocked in a write cannot even be killed.
    pub(crate) async fn freeze(&self) -> Result<(), RunError> {
        self.require_mounted()?;
        run_tool("fsfreeze", &["-f".as_ref(), self.mount.as_os_str()]).await.map(drop)
    }

    pub(crate) async fn thaw(&self) -> Result<(), RunError> {
        self.require_mounted()?;
        run_tool("fsfreeze", &["-u".as_ref(), self.mount.as_os_str()]).await.map(drop)
    }

    /// Fills the disk until `spare_kib` are free, and returns how many KiB that took.
    pub(crate) async fn fill(&self, spare_kib: u64) -> Result<u64, RunError> {
        self.require_mounted()?;
        let free = self.free_kib()?;
        let size = format!("{}KiB", free.saturating_sub(spare_kib.max(INCREMENTAL_FILL_KIB)));
        // The node may take the space first, so a failure is only a miss.
        shell::run("fallocate", ["-l".as_ref(), size.as_ref(), self.filler().as_os_str()]).await?;
        // The file system needs some of the last blocks for metadata, so they are filled by small writes.
        let mut file = File::options().append(true).open(self.filler()).map_err(RunError::io("open", &self.filler()))?;
        while self.free_kib()? > spare_kib && file.write_all(&[0; 64 << 10]).is_ok() {}
        Ok(free.saturating_sub(self.free_kib()?))
    }

    /// Frees the space that `fill` took.
    pub(crate) fn remove_filler(&self) -> Result<(), RunError> {
        match std::fs::remove_file(self.filler()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(RunError::harness(REMEDY)(RunError::io("remove", &self.filler())(error)))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn free_kib(&self) -> Result<u64, RunError> {
        host::free_kib(&self.mount).map_err(RunError::harness(REMEDY))
    }

    /// `major:minor` of the loop device.
    pub(crate) async fn device(&self) -> Result<String, RunError> {
        let output = run_tool("mountpoint", &["-d".as_ref(), self.mount.as_os_str()]).await?;
        Ok(output.trim().to_owned())
    }

    fn filler(&self) -> PathBuf {
        self.mount.join("filler")
    }
}

/// Runs a program that manages disks. Its failure is a failure of the harness.
async fn run_tool(program: &str, arguments: &[&OsStr]) -> Result<String, RunError> {
    shell::run(program, arguments).await.map_err(RunError::harness(REMEDY))
}

fn write_and_read_back(path: &Path) -> io::Result<()> {
    let written = uuid::Uuid::new_v4().into_bytes();
    let mut file = File::create(path)?;
    file.write_all(&written)?;
    file.sync_all()?;
    if std::fs::read(path)? != written {
        return Err(io::Error::other("the data that was read differs from the data that was written"));
    }
    std::fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_directory_fails_the_self_test_as_a_harness_failure() {
        let directory = tempfile::tempdir().unwrap();
        let disk = LoopDisk::new(directory.path(), "disk");
        std::fs::create_dir(disk.path()).unwrap();
        assert!(disk.self_test().unwrap_err().is_harness_failure());
    }
}
