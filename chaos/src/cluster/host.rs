//! The machine that the runner runs on: isolation from its other processes, and checks of its resources.

use std::{ffi::CStr, io, net::TcpListener, os::unix::process::CommandExt, path::Path, process::Command, ptr};

use rustix::process::{Signal, set_parent_process_death_signal};

use crate::{error::RunError, shell};

/// Where `ip netns` keeps a bind mount for each network namespace.
const NETNS_DIRECTORY: &CStr = c"/var/run/netns";
/// Disk images are sparse, so a node gets I/O errors when the host's file system fills up. Below this, that is imminent.
const FREE_KIB_MIN: u64 = 64 << 10;

pub(super) const SPACE_REMEDY: &str = "Free some space, or choose a writable directory on another file system with --out.";
pub(super) const NETWORK_REMEDY: &str =
    "Check that this machine allows network namespaces and tap devices, or use a plan without network faults.";
const PORT_REMEDY: &str = "Stop the other programs that use loopback ports from 12000 to 32000, and run again.";

/// Moves the runner into a private mount namespace. Call this before any thread starts, because it affects only the calling thread
/// and its future children.
///
/// Otherwise, any process on the host that creates a mount namespace, as every container does, would copy the runner's mounts.
/// That copy keeps a file system alive after its power was cut, and mounting the image again returns the dead file system. The
/// mounts of a private namespace also vanish with its last process, even after SIGKILL.
///
/// Does nothing without the privilege to mount, because `Capabilities` then rules out loop disks too.
#[allow(unsafe_code)]
pub(crate) fn enter_private_mount_namespace() -> Result<(), RunError> {
    // SAFETY: `unshare` takes no pointers.
    if unsafe { libc::unshare(libc::CLONE_NEWNS) } != 0 || mount(c"/", None, libc::MS_REC | libc::MS_PRIVATE).is_err() {
        return Ok(());
    }
    // With a directory of its own, the runner leaves no mount points of network namespaces on the host.
    std::fs::create_dir_all(&*NETNS_DIRECTORY.to_string_lossy())
        .and_then(|()| mount(NETNS_DIRECTORY, Some(c"tmpfs"), 0))
        .map_err(|error| format!("mount a tmpfs on /var/run/netns: {error}"))
        .map_err(RunError::harness("Make /var/run writable, or run as a user other than root to skip the faults that need it."))
}

/// Mounts a virtual `file_system` on `target`. Without one, only changes the `flags` of an existing mount.
#[allow(unsafe_code)]
fn mount(target: &CStr, file_system: Option<&CStr>, flags: libc::c_ulong) -> io::Result<()> {
    let file_system = file_system.map_or(ptr::null(), CStr::as_ptr);
    // SAFETY: each pointer is null where mount(2) allows that, or points to a C string that outlives the call.
    let result = unsafe { libc::mount(file_system, target.as_ptr(), file_system, flags, ptr::null()) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Makes the kernel kill the command's process if the runner dies without a teardown, for example by SIGKILL.
///
/// The kernel sends the signal when the spawning *thread* exits, so the runtime must keep all its threads alive.
#[allow(unsafe_code)]
pub(crate) fn kill_with_runner(command: &mut Command) {
    // SAFETY: the closure makes one system call and allocates nothing, which is safe between fork and exec.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?)) };
}

/// Runs `ip` with arguments that contain no spaces.
pub(super) async fn ip(arguments: &str) -> Result<(), RunError> {
    shell::words(&format!("ip {arguments}")).await.map(drop).map_err(RunError::harness(NETWORK_REMEDY))
}

/// The free space of the file system that contains `path`.
pub(super) fn free_kib(path: &Path) -> Result<u64, RunError> {
    let statistics = rustix::fs::statvfs(path).map_err(|error| RunError::io("measure the free space of", path)(error.into()))?;
    Ok(statistics.f_bavail * statistics.f_frsize / 1024)
}

/// Fails if the file system that contains `directory` is almost full.
pub(crate) fn require_free_space(directory: &Path) -> Result<(), RunError> {
    match free_kib(directory).map_err(RunError::harness(SPACE_REMEDY))? {
        FREE_KIB_MIN.. => Ok(()),
        free => Err(RunError::harness(SPACE_REMEDY)(format!("only {free} KiB are free in {}", directory.display()))),
    }
}

/// A free `address:port` on the loopback interface.
pub(crate) fn free_address() -> Result<String, RunError> {
    Ok(format!("127.0.0.1:{}", chaos_rig::ports::free().map_err(RunError::harness(PORT_REMEDY))?))
}

/// Fails if another program has taken the loopback address of a stopped node.
pub(super) fn require_unused(address: &str) -> Result<(), RunError> {
    TcpListener::bind(address).map(drop).map_err(|error| RunError::harness(PORT_REMEDY)(format!("listen on {address}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_another_program_took_is_a_harness_failure() {
        let address = free_address().unwrap();
        require_unused(&address).unwrap();
        let _other_program = TcpListener::bind(&address).unwrap();
        assert!(require_unused(&address).unwrap_err().is_harness_failure());
    }
}
