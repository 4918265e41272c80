//! `holdfast import vault`: copies data from a running Vault or OpenBao to the same paths in Holdfast's Vault-compatible API.
//!
//! It makes two passes: a preview, then the import. Folders are traversed incrementally, without collecting all names. No
//! progress is stored: source and target are compared each time, so an import can be repeated, and resumes where an earlier one
//! stopped.

mod api;
mod auth_objects;
mod differences;
mod metadata;
mod mounts;
mod report;
mod secrets;
mod source;
mod target;

use std::{
    cell::RefCell,
    collections::{BTreeSet, HashSet},
};

use clap::Args;
use futures::stream::{FuturesUnordered, StreamExt};

use self::{
    api::{ApiError, ListedItem, VaultApi},
    auth_objects::{AuthObjects, Kind},
    mounts::{Content, ImportPlan, Section},
    report::{Outcome, Report},
    secrets::{KvImporter, Preview},
    source::{Source, SourceArgs},
    target::Target,
};
use crate::{
    exit::{Exit, Failure},
    risk::{self, Risk},
    settings::Session,
    transfer::join_truncated,
};

/// Maximum number of items and folders that are processed concurrently.
const IN_FLIGHT: usize = 32;

const EXAMPLES: &str = "\
Examples:
  holdfast import vault --dry-run                          reads VAULT_ADDR and VAULT_TOKEN
  holdfast import vault --vault-addr https://vault.example.org:8200 --vault-token-file token
  holdfast import vault --yes                              a second run skips what is imported
  holdfast import vault -e staging --vault-namespace staging

It imports the secrets of all kv mounts with their versions and metadata, policies, AppRole roles and userpass users, at the paths
where Vault clients expect them. Roles need new secret ids, and users new passwords, because Vault does not reveal them.
With -e the secrets of secret/ go into that environment. Anything that is not imported is listed with the reason.";

/// Import from a running Vault or OpenBao.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Vault {
    #[command(flatten)]
    origin: SourceArgs,
    /// Show what would be done, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Replace what differs here with what Vault has (a value becomes a new version), instead of skipping and reporting it.
    #[arg(long)]
    overwrite: bool,
    /// Allow plain HTTP to an address other than loopback. The token and all values then travel unencrypted.
    #[arg(long)]
    allow_http: bool,
}

/// The source, target and shared state of one import.
struct Importer {
    source: Source,
    target: Target,
    overwrite: bool,
    /// Policies with deny rules that Holdfast rejected.
    rejected: RefCell<BTreeSet<String>>,
    renumbered: RefCell<BTreeSet<String>>,
}

impl Vault {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let source = self.origin.into_source(&|name| std::env::var(name).ok())?;
        if source.is_insecure && !self.allow_http {
            return Err(Failure::usage(
                format!("cannot import from {}", source.address),
                "it does not use TLS, so anyone on the network path could read the token and the secrets",
                "use an https:// address, or give --allow-http if you trust the network",
            ));
        }
        check_source(&source).await?;
        let target = Target::connect(session).await?;
        let ImportPlan { mut sections, omissions, environment } =
            mounts::discover(&source, &target, session.without_project().environment().ok()).await?;
        let target = target.with_environment(environment.as_deref());
        let importer =
            Importer { target, source, overwrite: self.overwrite, rejected: RefCell::default(), renumbered: RefCell::default() };

        let preview = Report::new(&session.out, session.out.progress(0, "looking"));
        omissions.iter().try_for_each(|(what, why)| preview.omit(what, why))?;
        for section in &sections {
            preview.begin(section.name());
            importer.walk(section, &preview, async |name: &ListedItem| importer.preview(section, name, &preview).await).await?;
        }
        preview.show("would")?;
        if self.dry_run {
            return Ok(());
        }
        if preview.written() > 0 || self.overwrite {
            risk::confirm(
                session,
                &Risk::Unverified(format!("Import this from {} into {}?", importer.source.address, session.addresses.join(", "))),
            )?;
        }

        let done = Report::new(&session.out, session.out.progress(0, "importing"));
        sections = importer.create_mounts(sections, &done).await?;
        let new_logins = RefCell::default();
        for section in &sections {
            done.begin(section.name());
            importer
                .walk(section, &done, async |name: &ListedItem| importer.import(section, name, &done, &new_logins).await)
                .await?;
        }
        importer.target.take_warnings().iter().try_for_each(|(what, why)| done.omit(what, why))?;
        done.show("done")?;
        for path in importer.renumbered.take() {
            session.out.warn(&format!("the version numbers of {path} differ from Vault's: update clients that pin a version"));
        }
        note_new_logins(session, &new_logins.into_inner());
        if done.skipped() == 0 && preview.omissions() + done.omissions() == 0 {
            return Ok(());
        }
        let what = match done.skipped() {
            0 => "some things were not taken, or mean something else here".to_owned(),
            skipped => format!("{skipped} of {} were not taken, or not whole", done.total()),
        };
        let hint = "fix what you can, and import again: what is already imported is not written again";
        Err(Failure::new(Exit::Partial, what, "each is listed above with its reason").hint(hint))
    }
}

/// Checks that the source is a reachable, unsealed Vault, and not Holdfast itself.
async fn check_source(source: &Source) -> Result<(), Failure> {
    let invalid = |why: &str, hint: &str| Failure::usage(format!("cannot import from {}", source.address), why, hint);
    let address_hint = "give the address of Vault with --vault-addr or VAULT_ADDR";
    match source.read("sys/seal-status").await {
        Ok(Some(status)) if status["version"].as_str().is_some_and(|version| version.ends_with("holdfast")) => {
            Err(invalid("that is Holdfast itself", address_hint))
        }
        Ok(Some(status)) if status["sealed"] == false => Ok(()),
        Ok(Some(status)) if status["sealed"] == true => Err(invalid("it is sealed", "unseal it first")),
        Ok(_) | Err(ApiError::Refused(_)) => Err(invalid("the server at that address is not Vault", address_hint)),
        Err(ApiError::Fatal(failure)) => Err(failure.hint(address_hint)),
    }
}

impl Importer {
    /// Walks a section's folders, and calls `visit` concurrently for each item.
    async fn walk(
        &self,
        section: &Section,
        report: &Report<'_>,
        visit: impl AsyncFn(&ListedItem) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut pending = vec![ListedItem { path: String::new(), in_target: section.in_target() }];
        let mut in_flight = FuturesUnordered::new();
        let process = async |name: ListedItem| {
            if !name.path.is_empty() && !name.path.ends_with('/') {
                return visit(&name).await.map(|()| Vec::new());
            }
            match self.list_folder(section, &name).await {
                Ok(names) => {
                    report.add_pending(names.iter().filter(|name| !name.path.ends_with('/')).count());
                    Ok(names)
                }
                Err(ApiError::Refused(why)) => report.record(&name.path, Outcome::Skipped(why)).map(|()| Vec::new()),
                Err(ApiError::Fatal(failure)) => Err(failure),
            }
        };
        loop {
            // Depth first: the most recently listed names are processed next.
            while in_flight.len() < IN_FLIGHT
                && let Some(name) = pending.pop()
            {
                in_flight.push(process(name));
            }
            match in_flight.next().await {
                Some(found) => pending.extend(found?),
                None => return Ok(()),
            }
        }
    }

    /// Lists a folder in Vault, and marks the names that also exist in Holdfast, so that missing items need no lookup of their
    /// own.
    async fn list_folder(&self, section: &Section, folder: &ListedItem) -> Result<Vec<ListedItem>, ApiError> {
        let part = if section.content == Content::KvV2 { "metadata/" } else { "" };
        let path = format!("{}{part}{}", section.path, folder.path);
        let names = self.source.list(&path).await?;
        let existing: HashSet<String> =
            if folder.in_target { self.target.list(&path).await?.into_iter().collect() } else { HashSet::new() };
        let name = |name: String| ListedItem { in_target: existing.contains(&name), path: format!("{}{name}", folder.path) };
        Ok(names.into_iter().map(name).collect())
    }

    fn secrets<'a>(&'a self, section: &'a Section) -> KvImporter<'a> {
        KvImporter {
            source: &self.source,
            target: &self.target,
            mount: &section.path,
            overwrite: self.overwrite,
            renumbered: &self.renumbered,
        }
    }

    fn auth_objects<'a>(&'a self, section: &'a Section, kind: Kind) -> AuthObjects<'a> {
        let Importer { source, target, overwrite, rejected, .. } = self;
        AuthObjects { source, target, kind, path: &section.path, overwrite: *overwrite, rejected }
    }

    /// Records the predicted outcome for one item.
    async fn preview(&self, section: &Section, name: &ListedItem, report: &Report<'_>) -> Result<(), Failure> {
        let result = match section.content {
            Content::KvV2 => self.secrets(section).preview(name).await,
            Content::KvV1 => self.secrets(section).preview_v1(name).await,
            Content::Auth(kind) => {
                let objects = self.auth_objects(section, kind);
                let omission = objects.ttl_warning(name).await;
                objects.preview(name).await.map(|outcome| Preview { outcome, omission })
            }
        };
        let Preview { outcome, omission } =
            recover_refusal(result, |why| Preview { outcome: Outcome::Skipped(why), omission: None })?;
        if let Some(omission) = omission {
            report.omit(&format!("{}{}", section.path, name.path), &omission)?;
        }
        report.record(&name.path, outcome)
    }

    /// Imports one item. Adds new roles and users to `new_logins`, because they still need credentials.
    async fn import(
        &self,
        section: &Section,
        name: &ListedItem,
        report: &Report<'_>,
        new_logins: &RefCell<Vec<(Kind, String)>>,
    ) -> Result<(), Failure> {
        let result = match section.content {
            Content::KvV2 => self.secrets(section).import(name).await,
            Content::KvV1 => self.secrets(section).import_v1(name).await,
            Content::Auth(kind) => self.auth_objects(section, kind).import(name).await,
        };
        let outcome = recover_refusal(result, Outcome::Skipped)?;
        if let (Content::Auth(kind @ (Kind::Roles | Kind::Users)), Outcome::New) = (section.content, &outcome) {
            new_logins.borrow_mut().push((kind, format!("{}{}", section.path, name.path)));
        }
        report.record(&name.path, outcome)
    }

    /// Creates the missing mounts. Sections for which that is refused are reported and left out of the result.
    async fn create_mounts(&self, sections: Vec<Section>, report: &Report<'_>) -> Result<Vec<Section>, Failure> {
        let mut ready = Vec::with_capacity(sections.len());
        for section in sections {
            match mounts::ensure_mount(&self.source, &self.target, &section).await {
                Ok(()) => ready.push(section),
                Err(ApiError::Fatal(failure)) => return Err(failure),
                Err(ApiError::Refused(why)) => {
                    report.begin(section.name());
                    report.record("", Outcome::Skipped(why))?;
                }
            }
        }
        Ok(ready)
    }
}

/// Converts a refused request into a per-item result with `refused`. A fatal error aborts the import.
fn recover_refusal<T>(result: Result<T, ApiError>, refused: impl FnOnce(String) -> T) -> Result<T, Failure> {
    match result {
        Ok(result) => Ok(result),
        Err(ApiError::Refused(why)) => Ok(refused(why)),
        Err(ApiError::Fatal(failure)) => Err(failure),
    }
}

/// Writes a policy in Vault's language, which only the Vault API accepts.
pub(super) async fn write_policy(session: &Session, name: &str, text: &str) -> Result<(), Failure> {
    let refused = |why: String| Err(Failure::new(Exit::Usage, format!("cannot write the policy {name}"), why));
    // A name with a slash may belong to a Vault namespace. Written outside that namespace, the policy's paths would refer to
    // other secrets.
    if name.contains('/') {
        return refused("it may belong to a Vault namespace: write its vault_text there with `bao policy write`".to_owned());
    }
    let target = Target::connect(session).await?;
    let written = target.write(&format!("sys/policies/acl/{name}"), &serde_json::json!({ "policy": text })).await;
    target.take_warnings().iter().for_each(|(_, warning)| session.out.warn(&format!("policy {name}: {warning}")));
    recover_refusal(written.map(Ok), refused)?
}

/// Lists the imported roles and users that need new secret ids or passwords before they can log in.
fn note_new_logins(session: &Session, new_logins: &[(Kind, String)]) {
    for (kind, hint) in [
        (Kind::Roles, "role ids are the same, and new secret ids are needed (vault write -f ROLE/secret-id)"),
        (Kind::Users, "new passwords are needed (vault write USER password=-)"),
    ] {
        let names: Vec<&str> =
            new_logins.iter().filter(|(login_kind, _)| *login_kind == kind).map(|(_, name)| name.as_str()).collect();
        if !names.is_empty() {
            session.out.note(&format!("{hint}: {}", join_truncated(&names)));
        }
    }
}
