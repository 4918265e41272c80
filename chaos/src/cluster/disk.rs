//! A node's own disk: ext4 on a loop device, which can lose power, freeze and fill up.

use std::{
    fs::File,
    io::Write,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
    time::Duration,
};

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
        let file = File::create(&self.image).map_err(RunError::io("create", &self.image))?;
        file.set_len(mebibytes << 20).map_err(RunError::io("resize", &self.image))?;
        std::fs::create_dir_all(&self.mount).map_err(RunError::io("create", &self.mount))?;
        // Reserve no blocks for root, because nodes may run as root and must still be able to run out of space.
        shell::run("mkfs.ext4", ["-q".as_ref(), "-F".as_ref(), "-m".as_ref(), "0".as_ref(), self.image.as_os_str()]).await?;
        self.mount().await
    }

    /// The mount point.
    pub(crate) fn path(&self) -> &Path {
        &self.mount
    }

    pub(crate) async fn mount(&self) -> Result<(), RunError> {
        shell::run("mount", ["-o".as_ref(), "loop".as_ref(), self.image.as_os_str(), self.mount.as_os_str()]).await?;
        Ok(())
    }

    /// Unmounts the disk. Processes that used it must have been killed.
    pub(crate) async fn unmount(&self) -> Result<(), RunError> {
        for _ in 1..UNMOUNT_ATTEMPTS {
            if shell::run("umount", [self.mount.as_os_str()]).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(UNMOUNT_RETRY_INTERVAL).await;
        }
        shell::run("umount", [self.mount.as_os_str()]).await.map(drop)
    }

    /// Simulates a power cut: every operation fails until the disk is mounted again, and unsynced data is lost.
    #[allow(unsafe_code)]
    pub(crate) fn cut_power(&self) -> Result<(), RunError> {
        let root = File::open(&self.mount).map_err(RunError::io("open", &self.mount))?;
        let flags = NO_LOG_FLUSH;
        // SAFETY: the descriptor is open for the length of the call, and the kernel reads one u32 from the pointer.
        let done = unsafe { libc::ioctl(root.as_raw_fd(), EXT4_IOC_SHUTDOWN, &raw const flags) };
        let failed = || RunError::io("cut the power of", &self.mount)(std::io::Error::last_os_error());
        if done == 0 { Ok(()) } else { Err(failed()) }
    }

    /// Probes the disk with a write, which fails after a power cut.
    pub(crate) fn rejects_writes(&self) -> bool {
        let probe = self.mount.join("pulse");
        std::fs::write(&probe, b"pulse").and_then(|()| std::fs::remove_file(&probe)).is_err()
    }

    /// Blocks every write until `thaw`. A process that is blocked in a write cannot even be killed.
    pub(crate) async fn freeze(&self) -> Result<(), RunError> {
        shell::run("fsfreeze", ["-f".as_ref(), self.mount.as_os_str()]).await.map(drop)
    }

    pub(crate) async fn thaw(&self) -> Result<(), RunError> {
        shell::run("fsfreeze", ["-u".as_ref(), self.mount.as_os_str()]).await.map(drop)
    }

    /// Fills the disk until `spare_kib` are free, and returns how many KiB that took.
    pub(crate) async fn fill(&self, spare_kib: u64) -> Result<u64, RunError> {
        let free = self.free_kib().await?;
        let size = format!("{}KiB", free.saturating_sub(spare_kib.max(INCREMENTAL_FILL_KIB)));
        shell::run("fallocate", ["-l".as_ref(), size.as_ref(), self.filler().as_os_str()]).await?;
        // The file system needs some of the last blocks for metadata, so they are filled by small writes.
        let mut file = File::options().append(true).open(self.filler()).map_err(RunError::io("open", &self.filler()))?;
        while self.free_kib().await? > spare_kib && file.write_all(&[0; 64 << 10]).is_ok() {}
        Ok(free - self.free_kib().await?)
    }

    /// Frees the space that `fill` took.
    pub(crate) fn remove_filler(&self) -> Result<(), RunError> {
        match std::fs::remove_file(self.filler()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(RunError::io("remove", &self.filler())(error)),
            _ => Ok(()),
        }
    }

    pub(crate) async fn free_kib(&self) -> Result<u64, RunError> {
        let output = shell::run("df", ["-k".as_ref(), "--output=avail".as_ref(), self.mount.as_os_str()]).await?;
        let free = output.lines().last().and_then(|line| line.trim().parse().ok());
        free.ok_or_else(|| RunError::invalid("df", format!("unexpected output {output:?}")))
    }

    /// `major:minor` of the loop device.
    pub(crate) async fn device(&self) -> Result<String, RunError> {
        let output = shell::run("mountpoint", ["-d".as_ref(), self.mount.as_os_str()]).await?;
        Ok(output.trim().to_owned())
    }

    fn filler(&self) -> PathBuf {
        self.mount.join("filler")
    }
}
