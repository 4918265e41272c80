//! `install --restore`: `holdfastd restore-kit` builds a new kit from the backup, and its only node is installed here.
//!
//! Until the node has its settings file, a repeated run restores again. After that, the node may have served requests, so a
//! repeated run only completes the remaining steps.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use zeroize::Zeroizing;

use super::{
    absolute, audit_files,
    audit_log::AuditLog,
    backups, connect,
    first_server::FirstServer,
    io_error, is_empty,
    machine::Machine,
    node_directory::NodeDirectory,
    note_if_slow, remove_directory,
    restore_kit::{self, Receipt, RestoreInputs},
    restored_node::{self, RestoreMarker},
    wait_until_ready,
};
use crate::{
    exit::{Exit, Failure},
    secret_file::write_private,
    server,
    settings::Session,
};

/// The file in the new kit that stores the [`Receipt`].
const RECEIPT: &str = "restore.json";

#[derive(Args)]
pub(super) struct Restore {
    /// Restore a lost cluster with its settings from this backup location, using the keys in --kit.
    #[arg(long, value_name = "LOCATION", requires = "host")]
    #[arg(conflicts_with_all = ["ticket", "from", "admin", "public_url", "public_certificate", "public_certificate_key"])]
    pub(super) restore: Option<String>,
    /// Replace the old cluster, and fence it whenever it runs.
    #[arg(long)]
    take_over: bool,
    /// Restore a trial, which changes nothing outside itself.
    #[arg(long, conflicts_with = "take_over")]
    test_copy: bool,
    /// Where to create the new kit (default: ./kit-restored or ./kit-test-copy).
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    inputs: RestoreInputs,
    /// Do not reapply later revocations and destructions.
    #[arg(long)]
    no_reapply: bool,
    /// Only show what would be restored.
    #[arg(long)]
    pub(super) dry_run: bool,
}

/// One run of the command.
pub(super) struct RestoreRun<'a> {
    options: &'a Restore,
    machine: &'a Machine,
    session: &'a Session,
    /// The arguments for `holdfastd restore-kit`.
    arguments: Vec<String>,
    /// Shares or the passphrase, one on each line.
    keys: Zeroizing<String>,
    out: PathBuf,
    /// Whether the operator has said where the new backups go.
    names_backups: bool,
}

impl<'a> RestoreRun<'a> {
    pub(super) fn new(
        options: &'a Restore,
        server: &FirstServer,
        machine: &'a Machine,
        session: &'a Session,
    ) -> Result<Self, Failure> {
        let values = [
            ("from", options.restore.as_deref().map(backups::location).transpose()?),
            ("kit", Some(server.kit_path()?.display().to_string())),
            ("node", Some(server.node.node_argument(1)?)),
            ("settings-directory", Some(machine.settings.display().to_string())),
            ("set=backup.to", server.backup_to.as_deref().map(backups::location).transpose()?),
        ];
        let switches =
            [("--take-over", options.take_over), ("--test-copy", options.test_copy), ("--no-reapply", options.no_reapply)];
        let mut arguments: Vec<String> =
            values.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value?))).collect();
        arguments.extend(options.inputs.arguments(&switches));
        arguments.extend(server.node.set_flags());
        let keys = options.inputs.read_keys()?;
        let default = Path::new(if options.take_over { "kit-restored" } else { "kit-test-copy" });
        let out = absolute(options.out.as_deref().unwrap_or(default))?;
        Ok(RestoreRun { options, machine, session, arguments, keys, out, names_backups: server.names_backups() })
    }

    pub(super) fn preview(&self) -> Result<(), Failure> {
        let Receipt { report, summary, notes, .. } = self.in_work_directory(|work| self.restore_into(work))?;
        notes.iter().for_each(|note| self.session.out.warn(note));
        self.session
            .out
            .show(&json!({ "role": report["role"], "report": report, "notes": notes }), |out| writeln!(out, "{summary}"))
    }

    /// Returns which audit records are missing, if any are.
    pub(super) async fn install(&self) -> Result<Option<String>, Failure> {
        let RestoreRun { machine, session, out, .. } = self;
        let receipt = match self.previous_receipt()? {
            Some(receipt) => receipt,
            None => self.create_kit()?,
        };
        receipt.notes.iter().for_each(|note| session.out.warn(note));
        let mut node = NodeDirectory::read(&out.join(format!("node{}", receipt.node_id)))?;
        node.backup_directory.take_if(|_| self.options.test_copy);
        let is_unfinished = machine.is_unfinished(&self.source());
        if is_unfinished {
            backups::take_ownership(machine, &node, receipt.report["cluster"].as_str().unwrap_or_default())?;
            machine.install(&node)?;
        } else {
            session.out.warn("this restore has finished before, so the backup was not read again");
        }
        let client = connect(&node, "", session).await?;
        tokio::select! {
            failure = restored_node::submit_unseal_keys(&client, receipt.node_id, &self.keys), if !node.has_key_file() => return Err(failure),
            ready = wait_until_ready(&client, &node, true, session) => ready?,
        }
        if is_unfinished && self.options.take_over {
            restored_node::save_snapshot(restored_node::as_root(&client, out)?, session).await?;
        }
        let audit = match self.restore_audit_log(&client, &receipt).await {
            // The operator may have revoked the root token since.
            Err(failure) if !is_unfinished => {
                session.out.warn(&format!("the audit log was not checked: {failure:#}"));
                None
            }
            audit => audit?,
        };
        self.show(&node, &receipt, audit.as_ref(), !is_unfinished)?;
        Ok(audit.and_then(|log| log.missing).map(|missing| missing.to_string()))
    }

    /// Waits for the audit log. The node already serves without it.
    async fn restore_audit_log(&self, client: &Client, receipt: &Receipt) -> Result<Option<AuditLog>, Failure> {
        let Some(expected) = &receipt.audit else { return Ok(None) };
        let session = self.session;
        let root = restored_node::as_root(client, &self.out)?;
        let cluster = receipt.report["cluster"].as_str().unwrap_or_default();
        let restored = audit_files::restore_audit_log(&root, self.machine, cluster, expected, session);
        let log = note_if_slow(session, "the node serves requests; waiting for its audit log", restored).await?;
        log.earlier_gap().iter().for_each(|warning| session.out.warn(warning));
        Ok(Some(log))
    }

    fn source(&self) -> String {
        format!("--restore and --out {}", self.out.display())
    }

    fn digest(&self) -> String {
        blake3::hash(self.arguments.join("\n").as_bytes()).to_hex().to_string()
    }

    fn read_receipt(&self) -> Option<Receipt> {
        serde_json::from_slice(&fs::read(self.out.join(RECEIPT)).ok()?).ok()
    }

    fn replaces_test_copy(&self) -> bool {
        self.options.take_over && RestoreMarker::read(&self.machine.data).is_some_and(|marker| marker.is_restored_test_copy())
    }

    /// Returns the receipt of an earlier run, if that run installed this machine's node. Fails if it used other options.
    fn previous_receipt(&self) -> Result<Option<Receipt>, Failure> {
        let marker = RestoreMarker::read(&self.machine.data).filter(|_| self.machine.has_node() && !self.replaces_test_copy());
        match self.read_receipt().filter(|receipt| marker.is_some_and(|marker| receipt.report["epoch"] == marker.epoch)) {
            Some(receipt) if receipt.arguments != self.digest() => {
                let settings = self.machine.settings.display();
                let data = self.machine.data.display();
                Err(Failure::new(Exit::Conflict, "nothing was changed", "this machine was restored with other options").hint(format!(
                    "correct the settings in {settings}, and repeat the first command; or stop the node, and move the contents of \
                     {settings} and {data} aside"
                )))
            }
            receipt => Ok(receipt),
        }
    }

    fn create_kit(&self) -> Result<Receipt, Failure> {
        let RestoreRun { machine, out, .. } = self;
        let source = self.source();
        let conflict = |why: String| Failure::new(Exit::Conflict, "nothing was restored", why);
        if self.replaces_test_copy() {
            if super::is_in_use(&machine.data) {
                return Err(conflict("a test copy is running here".into())
                    .hint("stop it (`systemctl stop holdfast`), and run this again"));
            }
        } else if machine.check_resume(&source)? && (machine.has_node() || machine.data.join("journal").exists()) {
            return Err(
                conflict(format!("this machine has a node, but {} lacks its kit", out.display())).hint("bring the kit back")
            );
        }
        if !(is_empty(out)? || (machine.is_unfinished(&source) && self.read_receipt().is_some())) {
            return Err(conflict(format!("{} is not empty", out.display())).hint("name a new directory with --out"));
        }
        self.in_work_directory(|work| {
            let receipt = self.restore_into(work)?;
            let kit = work.join("kit");
            let earlier = work.join("earlier");
            if self.options.take_over && receipt.report["role"] != v1::TimelineRole::Live.as_str() {
                return Err(
                    conflict("the snapshot is from a test copy".into()).hint("name the backup location of the real cluster")
                );
            }
            let node = NodeDirectory::read(&kit.join(format!("node{}", receipt.node_id)))?;
            if self.options.take_over && !self.names_backups && node.backup_directory.as_ref() == Some(&machine.default_backups) {
                backups::check_default(&machine.root)?;
            }
            node.check()?;
            write_private(&kit.join(RECEIPT), &serde_json::to_vec(&receipt).expect("strings always serialize"))?;
            if !machine.is_unfinished(&source) {
                machine.begin(&source)?;
            }
            machine.remove_node()?;
            if out.exists() {
                remove_directory(&earlier)?;
                fs::rename(out, earlier).map_err(io_error("replace", out))?;
            }
            fs::rename(kit, out).map_err(io_error("create", out))?;
            Ok(receipt)
        })
    }

    fn in_work_directory(&self, work: impl FnOnce(&Path) -> Result<Receipt, Failure>) -> Result<Receipt, Failure> {
        let directory = self.out.with_added_extension("installing");
        fs::create_dir_all(&directory).map_err(io_error("create", &directory))?;
        let result = work(&directory);
        remove_directory(&directory).and(result)
    }

    fn restore_into(&self, work: &Path) -> Result<Receipt, Failure> {
        let program = server::program(None)?;
        let mut command = Command::new(&program);
        restore_kit::add_arguments(&mut command, work, &self.arguments);
        command.args(self.options.dry_run.then_some("--dry-run")).envs(self.machine.service_env()?);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.map_err(io_error("run", &program))?;
        // If the child exits without reading, its own error explains why.
        let _ = child.stdin.take().map(|mut stdin| stdin.write_all(self.keys.as_bytes()));
        let stdout =
            server::check_output(&command, child.wait_with_output().map_err(io_error("run", &program))?, Exit::Unexpected)
                .map_err(|failure| Failure::new(Exit::Unexpected, "nothing was restored", failure.why()))?;
        Ok(Receipt { arguments: self.digest(), ..Receipt::parse(&stdout)? })
    }

    fn show(
        &self,
        node: &NodeDirectory,
        Receipt { node_id, report, summary, notes, .. }: &Receipt,
        audit: Option<&AuditLog>,
        is_repeated: bool,
    ) -> Result<(), Failure> {
        let address = format!("https://{}", node.member.client_address);
        let kit = self.out.display();
        let document = json!({
            "node_id": node_id, "address": address, "kit": self.out, "token_file": self.out.join("root-token"),
            "role": report["role"], "report": report, "notes": notes, "repeated": is_repeated, "audit": audit,
        });
        self.session.out.show(&document, |out| {
            let state = if self.options.take_over { "and has saved a backup" } else { "as a test copy" };
            writeln!(out, "{summary}\n\nNode {node_id} is running at {address}, {state}.")?;
            match audit {
                Some(AuditLog { missing: Some(missing), .. }) => writeln!(out, "The audit log is incomplete: {missing}.")?,
                Some(AuditLog { first, last, .. }) => writeln!(out, "Audit records {first} to {last} are back.")?,
                None => {}
            }
            writeln!(out, "To use its root token, set HOLDFAST_CONFIG={kit}/client.toml")?;
            let next = if self.options.take_over {
                "Then revoke the token, and move this kit to the safe"
            } else {
                "Afterwards stop the node, and delete its settings, its data and this kit"
            };
            writeln!(out, "{next}: {kit}")
        })
    }
}
