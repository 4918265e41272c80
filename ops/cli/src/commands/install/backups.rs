//! The backup directory of a node that is being installed.

use std::{
    fs,
    os::unix::fs::{MetadataExt, chown},
    path::Path,
    process::Command,
};

use proto_text::expand_home;

use super::{
    absolute, io_error, is_empty,
    machine::{self, Machine},
    node_directory::NodeDirectory,
};
use crate::{
    exit::{Exit, Failure},
    server,
};

/// Normalizes a backup location to a URL or an absolute path.
pub(in crate::commands) fn location(given: &str) -> Result<String, Failure> {
    Ok(if given.contains("://") { given.to_owned() } else { absolute(&expand_home(Path::new(given)))?.display().to_string() })
}

/// Refuses the default backup directory below `root` if no other storage is mounted there. Creates nothing.
pub(super) fn check_default(root: &Path) -> Result<(), Failure> {
    let directory = root.join(machine::DEFAULT_BACKUPS);
    let device = |path: &Path| path.ancestors().find_map(|path| path.metadata().ok()).map(|found| found.dev());
    if device(&directory) != device(&root.join(machine::DATA)) {
        return Ok(());
    }
    Err(Failure::usage(
        "nothing was installed",
        format!("{} is on the same disk as the data, so the backups would be lost with it", directory.display()),
        "mount storage that outlives this machine there, or name the backup location with --backup-to",
    ))
}

/// Refuses a node from a kit that would save no backups.
pub(super) fn check_configured(machine: &Machine, node: &NodeDirectory) -> Result<(), Failure> {
    const VARIABLE: &str = "HOLDFAST_BACKUP_TO";
    if node.has_backups || std::env::var_os(VARIABLE).is_some() || machine.service_env()?.iter().any(|(name, _)| name == VARIABLE)
    {
        return Ok(());
    }
    Err(Failure::usage(
        "nothing was installed",
        "the node has no backup location",
        format!("add `to = \"LOCATION\"` below [backup] in {}/holdfast.toml, and on the other nodes", node.path.display()),
    ))
}

/// Changes the owner of the backups to the service user, whose id may differ from the lost machine's. Does nothing if another
/// cluster shares the directory.
pub(super) fn take_ownership(machine: &Machine, node: &NodeDirectory, cluster: &str) -> Result<(), Failure> {
    let (Some(directory), (user, group)) = (&node.backup_directory, machine.owner) else { return Ok(()) };
    let timelines = directory.join("timelines");
    let clusters: Vec<_> = timelines.read_dir().into_iter().flatten().flatten().map(|entry| entry.file_name()).collect();
    let is_unwritable = |path: &Path| path.metadata().is_ok_and(|found| found.uid() != user && found.mode() & 0o022 == 0);
    if clusters != [cluster] || !(is_unwritable(directory) || is_unwritable(&timelines)) {
        return Ok(());
    }
    // Only the previous service user's files, because the directory may contain other files too.
    let old_uid = timelines.metadata().map_err(io_error("read", &timelines))?.uid();
    let mut command = Command::new("chown");
    command.args(["-RPh", &format!("--from={old_uid}"), &format!("{user}:{group}")]).arg(directory.join("."));
    server::run(&mut command, Exit::Usage)?;
    chown(directory, Some(user), Some(group)).map_err(io_error("change the owner of", directory))
}

/// Rejects an empty backup directory, because the directory that the nodes share already contains backups. Any voter may later
/// write backups, so an unshared directory would scatter them across machines.
pub(super) fn check_shared(node: &NodeDirectory) -> Result<(), Failure> {
    match &node.backup_directory {
        Some(directory) if is_empty(directory)? => Err(Failure::usage(
            format!("cannot install node {}", node.member.node_id),
            format!("{} does not contain the cluster's backups", directory.display()),
            "mount the directory that all nodes share there, and run this command again with the same ticket",
        )),
        _ => Ok(()),
    }
}

/// Creates the backup directory, and makes the service user its owner if needed. A non-empty one keeps its owner, which other
/// nodes or programs may need.
pub(super) fn prepare(machine: &Machine, node: &NodeDirectory) -> Result<(), Failure> {
    let Some(directory) = &node.backup_directory else { return Ok(()) };
    let (user, group) = machine.owner;
    let dir = directory.display();
    fs::create_dir_all(directory).map_err(io_error("create", directory))?;
    let found = directory.metadata().map_err(io_error("read", directory))?;
    if found.uid() != user && found.mode() & 0o022 == 0 {
        if !is_empty(directory)? {
            return Err(Failure::usage(
                format!("the node could not write backups to {dir}"),
                format!("it belongs to user {}, and the service runs as user {user}", found.uid()),
                "give the user holdfast the same id on all nodes, and make it the owner of the backups; then run this command again",
            ));
        }
        chown(directory, Some(user), Some(group)).map_err(io_error("change the owner of", directory))?;
    }
    Ok(())
}
