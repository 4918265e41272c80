//! Installs the first server of a new cluster: creates the kit (the bootstrap bundle of certificates, settings and keys), saves
//! the first snapshot, and invites the administrators.

use std::{
    fs,
    net::ToSocketAddrs,
    path::{Path, PathBuf},
};

use clap::Args;
use proto_text::shell_word;
use serde_json::json;

use super::{
    absolute,
    administrators::{self, Invitation},
    backups, connect, io_error, is_empty,
    machine::Machine,
    node_directory::NodeDirectory,
    remove_directory, wait_until_ready,
};
use crate::{
    commands::new_node::{NewNode, run_kit},
    exit::{Exit, Failure},
    secret_file::write_private,
    settings::Session,
};

#[derive(Args)]
pub(super) struct FirstServer {
    #[command(flatten)]
    pub(super) node: NewNode,
    /// The user name of a first administrator. Repeat it for people who can approve each other's requests.
    #[arg(long, value_name = "NAME", required_unless_present_any = ["ticket", "from", "restore"])]
    admin: Vec<String>,
    /// The backup location: a directory, or an s3://, gs:// or az:// URL (default: /var/backups/holdfast, if other storage is mounted there).
    #[arg(long, value_name = "LOCATION")]
    pub(super) backup_to: Option<String>,
    /// The URL that people use, such as a load balancer's (default: the node's own address).
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,
    /// A certificate for that URL from a CA that browsers trust, with its chain (PEM).
    #[arg(long, value_name = "FILE", requires = "public_certificate_key")]
    public_certificate: Option<PathBuf>,
    /// The private key of that certificate (PEM).
    #[arg(long, value_name = "FILE", requires = "public_certificate")]
    public_certificate_key: Option<PathBuf>,
    /// The kit to create or to restore with, which has the CA and the seal (default: ./kit).
    #[arg(long, value_name = "DIR")]
    kit: Option<PathBuf>,
}

impl FirstServer {
    pub(super) async fn install(&self, machine: &Machine, session: &Session) -> Result<(), Failure> {
        let kit = self.kit_path()?;
        self.prepare_kit(machine, &kit, session)?;
        let node = NodeDirectory::read(&kit.join("node1"))?;
        machine.install(&node)?;
        let client = connect(&node, "", session).await?;
        wait_until_ready(&client, &node, true, session).await?;
        let saved = machine.progress_path("invitations");
        let invitations = administrators::bootstrap(&client, &kit.join("root-token"), &self.admin, &saved).await?;
        self.show(&kit, &invitations, session)
    }

    /// Whether the operator has said where the backups go.
    pub(super) fn names_backups(&self) -> bool {
        self.backup_to.is_some() || self.node.sets("backup.to")
    }

    pub(super) fn kit_path(&self) -> Result<PathBuf, Failure> {
        absolute(self.kit.as_deref().unwrap_or(Path::new("kit")))
    }

    /// Creates the kit, or applies the options that were corrected since an unfinished run.
    fn prepare_kit(&self, machine: &Machine, kit: &Path, session: &Session) -> Result<(), Failure> {
        let source = format!("the node {} and --kit {}", self.node.node_argument(1)?, kit.display());
        let resumes = machine.check_resume(&source)?;
        let options = self.kit_options(machine)?;
        let applied = machine.progress_path("options");
        let wanted = options.join("\n");
        let conflict = |why: &str| Failure::new(Exit::Conflict, "nothing was changed", format!("{} {why}", kit.display()));
        if is_empty(kit)? {
            if machine.has_node() {
                return Err(conflict("is missing").hint("bring the kit back, and run this command again"));
            }
            let partial = kit.with_added_extension("installing");
            remove_directory(&partial)?;
            self.create_kit(&partial, &options, session).inspect_err(|_| drop(fs::remove_dir_all(&partial)))?;
            machine.begin(&source)?;
            fs::rename(&partial, kit).map_err(io_error("create", kit))?;
        } else if !resumes {
            return Err(conflict("is not empty").hint("name a new directory with --kit, or install one of its nodes with --from"));
        } else if fs::read_to_string(&applied).unwrap_or_default() != wanted {
            run_kit(kit, &["--renew", "--id=1"], &options, session)?;
            if machine.has_node() {
                machine.reconfigure(&NodeDirectory::read(&kit.join("node1"))?)?;
            }
        }
        write_private(&applied, wanted.as_bytes())
    }

    fn create_kit(&self, kit: &Path, options: &[String], session: &Session) -> Result<(), Failure> {
        run_kit(kit, &["--node", &self.node.node_argument(1)?], options, session)?;
        if let Err(error) = self.node.client_address().to_socket_addrs() {
            return Err(Failure::usage("cannot resolve --host", error.to_string(), "give this machine's DNS name or IP address"));
        }
        NodeDirectory::read(&kit.join("node1"))?.check()
    }

    fn kit_options(&self, machine: &Machine) -> Result<Vec<String>, Failure> {
        let backups = match &self.backup_to {
            Some(given) => backups::location(given)?,
            None => machine.default_backups.display().to_string(),
        };
        let url = self.public_url.clone().unwrap_or_else(|| self.address());
        let mut options = vec![format!("--set=backup.to={backups}"), format!("--set=http.public_url={url}")];
        options.push("--set=journal.archive_on_low_space=true".to_owned());
        options.extend(self.node.set_flags());
        if let (Some(certificate), Some(key)) = (&self.public_certificate, &self.public_certificate_key) {
            options.push(format!("--public-certificate={}", certificate.display()));
            options.push(format!("--public-certificate-key={}", key.display()));
        }
        Ok(options)
    }

    fn address(&self) -> String {
        format!("https://{}", self.node.client_address())
    }

    fn show(&self, kit: &Path, invitations: &[Invitation], session: &Session) -> Result<(), Failure> {
        let address = self.address();
        let ca_file = kit.join("ca.pem").display().to_string();
        let document = json!({ "node_id": 1, "address": address, "kit": kit, "ca_file": ca_file, "invitations": invitations });
        session.out.for_secret()?.show(&document, |out| {
            writeln!(out, "Holdfast is running at {address}. The first snapshot is saved, and the root token is revoked.")?;
            for Invitation { name, url, expires } in invitations {
                writeln!(out, "\nOne-time invitation for {name}, valid until {expires}:\n{url}")?;
            }
            writeln!(out, "\nOpen the link in a browser, or paste it into:")?;
            writeln!(out, "  holdfast user accept --addr {address} --ca-file {}", shell_word(&ca_file))?;
            writeln!(out, "\nMove {} off this machine, and keep it apart from the backups.", kit.display())?;
            writeln!(out, "It has the cluster's keys: you need it to restore a backup and to add nodes.")
        })
    }
}
