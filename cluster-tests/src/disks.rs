//! A disk for simulating power cuts: ext4 on a loop device, which an ioctl shuts down without flushing anything.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// `EXT4_IOC_SHUTDOWN`, which is `_IOR('X', 125, __u32)`.
const EXT4_IOC_SHUTDOWN: libc::c_ulong = 0x8004_587d;
/// `EXT4_GOING_FLAGS_NOLOGFLUSH`: flushes neither data nor the file system's journal, so unsynced writes are lost.
const NO_LOG_FLUSH: u32 = 2;

/// One loop-mounted ext4. Unmounted when dropped.
pub struct LoopDisk {
    image: PathBuf,
    mount: PathBuf,
}

impl LoopDisk {
    /// Creates and mounts a disk of `mebibytes` under `directory`.
    ///
    /// # Errors
    /// When root privileges, loop devices or `mkfs.ext4` are unavailable.
    pub fn create(directory: &Path, name: &str, mebibytes: u64) -> Result<LoopDisk, String> {
        let image = directory.join(format!("{name}.img"));
        let mount = directory.join(name);
        let file = std::fs::File::create(&image).map_err(|error| error.to_string())?;
        file.set_len(mebibytes << 20).map_err(|error| error.to_string())?;
        std::fs::create_dir_all(&mount).map_err(|error| error.to_string())?;
        run("mkfs.ext4", &["-q".as_ref(), "-F".as_ref(), image.as_os_str()])?;
        let disk = LoopDisk { image, mount };
        disk.mount()?;
        Ok(disk)
    }

    /// Where it is mounted.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.mount
    }

    /// The backing image file. It contains everything that was written, including freed blocks.
    #[must_use]
    pub fn image(&self) -> &Path {
        &self.image
    }

    /// Mounts the disk again after a power cut.
    ///
    /// # Errors
    /// When mounting fails.
    pub fn mount(&self) -> Result<(), String> {
        run("mount", &["-o".as_ref(), "loop".as_ref(), self.image.as_os_str(), self.mount.as_os_str()])
    }

    /// Unmounts the disk. Processes that used it must have exited.
    ///
    /// # Errors
    /// When the mount stays busy.
    pub fn unmount(&self) -> Result<(), String> {
        let mut last_error = String::new();
        for _ in 0..100 {
            match run("umount", &[self.mount.as_os_str()]) {
                Ok(()) => return Ok(()),
                Err(error) => last_error = error,
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Err(last_error)
    }

    /// Blocks all writes to the disk until the returned guard is dropped.
    ///
    /// # Errors
    /// When `fsfreeze` fails.
    pub fn freeze(&self) -> Result<Frozen, String> {
        run("fsfreeze", &["-f".as_ref(), self.mount.as_os_str()])?;
        Ok(Frozen { mount: self.mount.clone() })
    }

    /// Simulates a power cut: every further operation fails, and unsynced writes are gone after the next mount.
    ///
    /// # Errors
    /// When the ioctl is refused.
    #[allow(unsafe_code)]
    pub fn cut_power(&self) -> Result<(), String> {
        use std::os::fd::AsRawFd;
        let root = std::fs::File::open(&self.mount).map_err(|error| error.to_string())?;
        let flags = NO_LOG_FLUSH;
        // SAFETY: the descriptor is open for the length of the call, and the kernel reads one u32 from the pointer.
        let result = unsafe { libc::ioctl(root.as_raw_fd(), EXT4_IOC_SHUTDOWN, &raw const flags) };
        if result == 0 { Ok(()) } else { Err(std::io::Error::last_os_error().to_string()) }
    }
}

/// Keeps a disk frozen until it is dropped.
pub struct Frozen {
    mount: PathBuf,
}

impl Drop for Frozen {
    fn drop(&mut self) {
        // If this fails, the disk stays frozen and the test hangs, so the failure is still noticed.
        drop(run("fsfreeze", &["-u".as_ref(), self.mount.as_os_str()]));
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Best effort: a test that failed halfway may have left it unmounted already.
        drop(self.unmount());
    }
}

fn run(program: &str, arguments: &[&std::ffi::OsStr]) -> Result<(), String> {
    let output = Command::new(program).args(arguments).output().map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() { Ok(()) } else { Err(format!("{program}: {}", String::from_utf8_lossy(&output.stderr))) }
}
