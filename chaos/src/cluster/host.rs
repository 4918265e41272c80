//! The machine that the runner runs on: isolation from its other processes.

use std::{ffi::CStr, io, os::unix::process::CommandExt, process::Command, ptr};

use rustix::process::{Signal, set_parent_process_death_signal};

use crate::error::RunError;

/// Where `ip netns` keeps a bind mount for each network namespace.
const NETNS_DIRECTORY: &CStr = c"/var/run/netns";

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
