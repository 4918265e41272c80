//! A node's directory in a kit (bootstrap bundle), from which the node is installed.

use std::{
    ops::Range,
    path::{Path, PathBuf},
    process::Command,
};

use proto_client::v1;
use serde::Deserialize;

use super::{io_error, is_in_use};
use crate::{
    commands::cluster::invite,
    exit::{Exit, Failure},
    input,
    node_files::SETTINGS,
    server,
};

pub(in crate::commands) struct NodeDirectory {
    pub(in crate::commands) path: PathBuf,
    /// The node's id and addresses.
    pub(super) member: v1::AddLearnerRequest,
    /// `backup.to`, unless that is an object store.
    pub(super) backup_directory: Option<PathBuf>,
    /// Whether `backup.to` is set.
    pub(super) has_backups: bool,
    settings: String,
    /// Where the value of `node.data` is in `settings`.
    data_span: Range<usize>,
}

#[derive(Deserialize)]
struct Settings {
    node: Node,
    backup: Option<Backup>,
}

#[derive(Deserialize)]
struct Node {
    data: toml::Spanned<String>,
}

#[derive(Deserialize)]
struct Backup {
    to: Option<String>,
}

impl NodeDirectory {
    pub(in crate::commands) fn read(path: &Path) -> Result<NodeDirectory, Failure> {
        let unusable = |why: String| Failure::new(Exit::Usage, format!("cannot install the node in {}", path.display()), why);
        let settings = input::read_text_file(&path.join(SETTINGS))?.to_string();
        let member = invite::learner_request(settings.as_bytes()).map_err(unusable)?;
        let parsed: Settings = toml::from_str(&settings).map_err(|error| unusable(format!("{SETTINGS}: {}", error.message())))?;
        let location = parsed.backup.and_then(|backup| backup.to).unwrap_or_default();
        let location = location.strip_prefix("file://").unwrap_or(&location);
        let backup_directory = (!location.is_empty() && !location.contains("://")).then(|| PathBuf::from(location));
        if backup_directory.as_ref().is_some_and(|directory| directory.is_relative()) {
            return Err(unusable(format!("backup.to must be an absolute path or a URL, not {location:?}")));
        }
        let has_backups = !location.is_empty();
        Ok(NodeDirectory {
            path: path.to_owned(),
            member,
            backup_directory,
            has_backups,
            data_span: parsed.node.data.span(),
            settings,
        })
    }

    pub(super) fn data(&self) -> PathBuf {
        self.path.join("data")
    }

    /// Whether the node has no usable state, and would not bootstrap a cluster either.
    pub(super) fn is_empty(&self) -> bool {
        let has = |name: &&str| self.data().join(name).exists();
        self.data().is_dir() && (has(&"restoring") || !["bootstrap.sealed", "plan.json", "snapshots", "wal"].iter().any(has))
    }

    /// Whether the kit has no other node from which this one could replicate the state.
    pub(super) fn is_alone_in_kit(&self) -> bool {
        let only_address = format!("addr = [\"https://{}\"]", self.member.client_address);
        let entries = self.path.parent().and_then(|kit| kit.read_dir().ok()).into_iter().flatten().flatten();
        std::fs::read_to_string(self.path.with_file_name("client.toml")).is_ok_and(|profile| profile.contains(&only_address))
            && entries.filter(|entry| entry.path().join(SETTINGS).exists()).count() == 1
    }

    pub(super) fn has_key_file(&self) -> bool {
        self.path.join("seal.key").exists()
    }

    /// Returns the settings text with only `node.data` replaced.
    pub(super) fn settings_with_data(&self, data: &Path) -> String {
        let mut settings = self.settings.clone();
        settings.replace_range(self.data_span.clone(), &toml::Value::String(data.display().to_string()).to_string());
        settings
    }

    /// Fails if the node could not start on this machine.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let id = self.member.node_id;
        let data = self.data();
        let refused = |exit: Exit, why: String| Failure::new(exit, format!("cannot install node {id} on this machine"), why);
        if !data.is_dir() {
            let why = format!("{} is missing, so the node was installed before", data.display());
            return Err(refused(Exit::Conflict, why).hint("a node that lost its data needs a new id: `holdfast cluster invite`"));
        }
        if is_in_use(&data) {
            return Err(refused(Exit::Conflict, format!("a running node is using {}", data.display())).hint("stop it first"));
        }
        // A node without keys has no identity yet, which the full check reports as lost data.
        let check = if self.has_key_file() { ["check", "--offline"] } else { ["server", "--check"] };
        let program = server::program(None)?;
        let mut command = Command::new(&program);
        command.args(check).arg("--config").arg(self.path.join(SETTINGS)).arg("--set=node.data=data");
        let output = command.output().map_err(io_error("run", &program))?;
        let findings = String::from_utf8_lossy(&output.stdout).into_owned();
        let problems = findings.lines().filter_map(|line| line.strip_prefix("WRONG"));
        let problems: Vec<String> = problems.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        if problems.is_empty() {
            return server::check_output(&command, output, Exit::Usage).map(drop);
        }
        Err(refused(Exit::Usage, problems.join("; ")).hint("correct that, and run this command again"))
    }
}
