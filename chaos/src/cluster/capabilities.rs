//! Detects what this machine supports. Faults with unmet requirements are reported and skipped.

use std::{
    fs::File,
    path::{Path, PathBuf},
    process::Stdio,
};

use serde::{Deserialize, Serialize};

use super::throttle::Throttle;
use crate::shell;

/// The environment variable from which a debug build of the server reads a clock offset, in milliseconds.
pub(crate) const CLOCK_OFFSET_VARIABLE: &str = "HOLDFAST_CLOCK_OFFSET_MS";

/// Something that a fault needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Requirement {
    /// Nodes that the runner can stop and start, directly or through `--exec-stop` and `--exec-start`.
    Processes,
    /// Nodes that are child processes of the runner, which controls their environment and signals.
    OwnProcesses,
    /// A network namespace and a tap for each node.
    Network,
    /// A loop-mounted disk for each node.
    Disks,
    /// A cgroup that throttles disk I/O.
    Throttle,
    /// strace, to make system calls fail.
    Strace,
    /// A server build that accepts a clock offset.
    ClockOffset,
    /// The `holdfast` CLI, in the server's directory.
    Cli,
}

impl Requirement {
    /// Describes the requirement for the user.
    pub(crate) fn about(self) -> &'static str {
        match self {
            Requirement::Processes => "nodes to stop and start",
            Requirement::OwnProcesses => "nodes that this program started",
            Requirement::Network => "root, ip and /dev/net/tun",
            Requirement::Disks => "root, loop devices and mkfs.ext4",
            Requirement::Throttle => "the cgroup v1 blkio controller",
            Requirement::Strace => "root and strace",
            Requirement::ClockOffset => "a debug build of the server",
            Requirement::Cli => "the program holdfast beside the server",
        }
    }
}

/// The requirements that this machine, or an attached cluster, meets.
#[derive(Clone, Debug)]
pub(crate) struct Capabilities {
    /// The unmet requirements, each with the reason.
    missing: Vec<(Requirement, String)>,
}

impl Capabilities {
    pub(crate) fn of_this_machine() -> Capabilities {
        let mut missing = Vec::new();
        let privilege_error = missing_privileges();
        let mut require = |requirement: Requirement, met: bool, reason: &str| {
            if privilege_error.is_some() || !met {
                missing.push((requirement, privilege_error.unwrap_or(reason).to_owned()));
            }
        };
        let tun = File::options().read(true).write(true).open("/dev/net/tun").is_ok();
        require(
            Requirement::Network,
            tun && has_program("ip") && has_program("nsenter"),
            "there is no /dev/net/tun, no ip or no nsenter",
        );
        require(Requirement::Network, succeeds("unshare", &["--net", "true"]), "this machine allows no network namespaces");
        let tools = ["mkfs.ext4", "mount", "umount", "mountpoint", "fsfreeze", "fallocate", "df"];
        let disks = Path::new("/dev/loop-control").exists() && tools.iter().all(|tool| has_program(tool));
        require(Requirement::Disks, disks, "there are no loop devices, or no mkfs.ext4");
        // The test mount is in a temporary mount namespace, so nothing is left behind.
        let mounts =
            succeeds("unshare", &["--mount", "mount", "-t", "tmpfs", "none", "/tmp"]) && succeeds("losetup", &["--find"]);
        require(Requirement::Disks, mounts, "this machine allows no mounts, or no loop devices");
        require(Requirement::Throttle, disks && mounts && Throttle::is_possible(), "there is no usable blkio controller");
        require(Requirement::Strace, has_program("strace"), "there is no strace");
        Capabilities { missing }
    }

    /// The capabilities with `--attach`. `hooks` is whether both the stop and the start command were given.
    pub(crate) fn of_attached_cluster(hooks: bool) -> Capabilities {
        use Requirement::{Cli, ClockOffset, Disks, Network, OwnProcesses, Strace, Throttle};
        let local_only = [OwnProcesses, Network, Disks, Throttle, Strace, ClockOffset, Cli];
        let mut missing: Vec<(Requirement, String)> =
            local_only.map(|requirement| (requirement, "this run did not start the cluster".to_owned())).into();
        if !hooks {
            missing.push((Requirement::Processes, "no --exec-stop and --exec-start were given".to_owned()));
        }
        Capabilities { missing }
    }

    /// Adds the requirements that depend on the binaries. A release build does not contain the name of the clock offset variable.
    pub(crate) async fn with_server(self, binary: &Path) -> Capabilities {
        let has_offset = shell::run("grep", ["-qF".as_ref(), CLOCK_OFFSET_VARIABLE.as_ref(), binary.as_os_str()]).await.is_ok();
        let capabilities = if has_offset {
            self
        } else {
            self.without(Requirement::ClockOffset, "this build of the server accepts no clock offset")
        };
        let has_cli = cli_path(binary).exists();
        if has_cli { capabilities } else { capabilities.without(Requirement::Cli, "the CLI was not found") }
    }

    /// Returns `None` if the requirement is met.
    pub(crate) fn unmet_reason(&self, requirement: Requirement) -> Option<&str> {
        self.missing.iter().find(|(missing, _)| *missing == requirement).map(|(_, reason)| reason.as_str())
    }

    pub(crate) fn meets(&self, requirement: Requirement) -> bool {
        self.unmet_reason(requirement).is_none()
    }

    /// Marks a requirement as unmet.
    pub(crate) fn without(mut self, requirement: Requirement, reason: &str) -> Capabilities {
        self.missing.push((requirement, reason.to_owned()));
        self
    }
}

/// NET_ADMIN for namespaces and taps, SYS_ADMIN for mounts, and SYS_PTRACE for making a server's system calls fail.
const REQUIRED_CAPABILITIES: u64 = 1 << 12 | 1 << 21 | 1 << 19;

/// Returns the reason if this process lacks the privileges for network, disk and strace faults.
fn missing_privileges() -> Option<&'static str> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    if !rustix::process::geteuid().is_root() {
        return Some("this needs root");
    }
    (!has_capabilities(&status)).then_some("root lacks one of the capabilities NET_ADMIN, SYS_ADMIN and SYS_PTRACE")
}

fn has_capabilities(status: &str) -> bool {
    let effective = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("CapEff:")?.trim(), 16).ok());
    effective.is_some_and(|effective| effective & REQUIRED_CAPABILITIES == REQUIRED_CAPABILITIES)
}

/// The path of the CLI that was built together with the server `binary`.
pub(crate) fn cli_path(binary: &Path) -> PathBuf {
    binary.with_file_name("holdfast")
}

/// Runs a harmless probe. In a container, root may have a capability and still be denied the operation.
fn succeeds(program: &str, arguments: &[&str]) -> bool {
    let mut command = std::process::Command::new(program);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

fn has_program(name: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|directory| directory.join(name).is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_in_a_container_lacks_the_required_capabilities() {
        assert!(has_capabilities("Name:\tx\nCapEff:\t000001ffffffffff\n"));
        assert!(!has_capabilities("Name:\tx\nCapEff:\t00000000a80425fb\n"), "Docker's default set");
        assert!(!has_capabilities(""));
    }
}
