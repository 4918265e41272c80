//! `holdfast import vault`: what a running Vault or OpenBao has, by its API, into the same places of Vault's API here.
//!
//! Everything is looked at twice: to tell what would be done, and to do it. Names are walked through, never gathered, and nothing is kept
//! of what was written: the two sides are compared each time, so an import can be repeated, and goes on where another one ended.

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
    api::{Name, Server, Trouble},
    auth_objects::{Documents, Kind},
    mounts::{Area, Content, Found},
    report::{Fate, Ledger},
    secrets::{Outlook, Secrets},
    source::{Origin, Source},
    target::Target,
};
use crate::{
    commands::confirm,
    exit::{Exit, Failure},
    settings::Session,
    transfer::several,
};

/// Secrets and folders that are asked for at the same time.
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
    origin: Origin,
    /// Show what would be done, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Replace what differs here with what Vault has (a value becomes a new version), instead of skipping and reporting it.
    #[arg(long)]
    overwrite: bool,
}

/// The two sides.
struct Way {
    source: Source,
    target: Target,
    overwrite: bool,
    /// Policies that deny something, and that Holdfast refuses.
    untaken: RefCell<BTreeSet<String>>,
    renumbered: RefCell<BTreeSet<String>>,
}

impl Vault {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let source = self.origin.open(&|name| std::env::var(name).ok())?;
        if source.is_open {
            session.out.warn(&format!(
                "the connection to {} does not use TLS, so anyone on the network path can read the secrets",
                source.address
            ));
        }
        check_source(&source).await?;
        let target = Target::of(session).await?;
        let Found { mut areas, lacking, environment } =
            mounts::find(&source, &target, session.without_project().environment().ok()).await?;
        let target = target.within(environment.as_deref());
        let way = Way { target, source, overwrite: self.overwrite, untaken: RefCell::default(), renumbered: RefCell::default() };

        let outlook = Ledger::new(&session.out, session.out.progress(0, "looking"));
        lacking.iter().try_for_each(|(what, why)| outlook.lacks(what, why))?;
        for area in &areas {
            outlook.begin(area.name());
            way.each(area, &outlook, async |name: &Name| way.look(area, name, &outlook).await).await?;
        }
        outlook.show("would")?;
        if self.dry_run {
            return Ok(());
        }
        if outlook.written() > 0 || self.overwrite {
            confirm(session, &format!("Import this from {} into {}?", way.source.address, session.addresses.join(", ")))?;
        }

        let done = Ledger::new(&session.out, session.out.progress(0, "importing"));
        areas = way.make_mounts(areas, &done).await?;
        let newcomers = RefCell::default();
        for area in &areas {
            done.begin(area.name());
            way.each(area, &done, async |name: &Name| way.bring(area, name, &done, &newcomers).await).await?;
        }
        way.target.take_warnings().iter().try_for_each(|(what, why)| done.lacks(what, why))?;
        done.show("done")?;
        for path in way.renumbered.take() {
            session.out.warn(&format!("the version numbers of {path} differ from Vault's: update clients that pin a version"));
        }
        tell_newcomers(session, &newcomers.into_inner());
        if done.left() == 0 && outlook.differences() + done.differences() == 0 {
            return Ok(());
        }
        let what = match done.left() {
            0 => "some things were not taken, or mean something else here".to_owned(),
            left => format!("{left} of {} were not taken, or not whole", done.all()),
        };
        let next = "fix what you can, and import again: what is already imported is not written again";
        Err(Failure::new(Exit::Partial, what, "each is listed above with its reason").next(next))
    }
}

/// Vault is there, open, and not the cluster that everything is to go to.
async fn check_source(source: &Source) -> Result<(), Failure> {
    let wrong = |why: &str, next: &str| Failure::usage(format!("cannot import from {}", source.address), why, next);
    let address = "give the address of Vault with --vault-addr or VAULT_ADDR";
    match source.read("sys/seal-status").await {
        Ok(Some(told)) if told["version"].as_str().is_some_and(|version| version.ends_with("holdfast")) => {
            Err(wrong("that is Holdfast itself", address))
        }
        Ok(Some(told)) if told["sealed"] == false => Ok(()),
        Ok(Some(told)) if told["sealed"] == true => Err(wrong("it is sealed", "unseal it first")),
        Ok(_) | Err(Trouble::Refused(_)) => Err(wrong("the server at that address is not Vault", address)),
        Err(Trouble::Over(failure)) => Err(failure.next(address)),
    }
}

impl Way {
    /// Has every name of an area visited, several at once.
    async fn each(
        &self,
        area: &Area,
        ledger: &Ledger<'_>,
        visit: impl AsyncFn(&Name) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut waiting = vec![Name { text: String::new(), is_here: area.is_here() }];
        let mut under_way = FuturesUnordered::new();
        let one = async |name: Name| {
            if !name.text.is_empty() && !name.text.ends_with('/') {
                return visit(&name).await.map(|()| Vec::new());
            }
            match self.below(area, &name).await {
                Ok(names) => {
                    ledger.expect(names.iter().filter(|name| !name.text.ends_with('/')).count());
                    Ok(names)
                }
                Err(Trouble::Refused(why)) => ledger.note(&name.text, Fate::Left(why)).map(|()| Vec::new()),
                Err(Trouble::Over(failure)) => Err(failure),
            }
        };
        loop {
            // The newest names first: a folder is walked through before the next one is listed.
            while under_way.len() < IN_FLIGHT
                && let Some(name) = waiting.pop()
            {
                under_way.push(one(name));
            }
            match under_way.next().await {
                Some(found) => waiting.extend(found?),
                None => return Ok(()),
            }
        }
    }

    /// The names in a folder. Both sides are asked once for all of them: what is not here needs no look of its own.
    async fn below(&self, area: &Area, folder: &Name) -> Result<Vec<Name>, Trouble> {
        let part = if area.content == Content::Versioned { "metadata/" } else { "" };
        let at = format!("{}{part}{}", area.at, folder.text);
        let names = self.source.list(&at).await?;
        let here: HashSet<String> =
            if folder.is_here { self.target.list(&at).await?.into_iter().collect() } else { HashSet::new() };
        let name = |name: String| Name { is_here: here.contains(&name), text: format!("{}{name}", folder.text) };
        Ok(names.into_iter().map(name).collect())
    }

    fn secrets<'a>(&'a self, area: &'a Area) -> Secrets<'a> {
        Secrets {
            source: &self.source,
            target: &self.target,
            mount: &area.at,
            overwrite: self.overwrite,
            renumbered: &self.renumbered,
        }
    }

    fn documents<'a>(&'a self, area: &'a Area, kind: Kind) -> Documents<'a> {
        let Way { source, target, overwrite, untaken, .. } = self;
        Documents { source, target, kind, at: &area.at, overwrite: *overwrite, untaken }
    }

    /// Tells what would become of one thing.
    async fn look(&self, area: &Area, name: &Name, ledger: &Ledger<'_>) -> Result<(), Failure> {
        let looked = match area.content {
            Content::Versioned => self.secrets(area).look(name).await,
            Content::Plain => self.secrets(area).look_plain(name).await,
            Content::Documents(kind) => {
                let documents = self.documents(area, kind);
                let lacks = documents.difference(name).await;
                documents.look(name).await.map(|fate| Outlook { fate, lacks })
            }
        };
        let Outlook { fate, lacks } = settled(looked, |why| Outlook { fate: Fate::Left(why), lacks: None })?;
        if let Some(lacks) = lacks {
            ledger.lacks(&format!("{}{}", area.at, name.text), &lacks)?;
        }
        ledger.note(&name.text, fate)
    }

    /// Brings one thing. `newcomers` are those who cannot log in yet.
    async fn bring(
        &self,
        area: &Area,
        name: &Name,
        ledger: &Ledger<'_>,
        newcomers: &RefCell<Vec<(Kind, String)>>,
    ) -> Result<(), Failure> {
        let brought = match area.content {
            Content::Versioned => self.secrets(area).bring(name).await,
            Content::Plain => self.secrets(area).bring_plain(name).await,
            Content::Documents(kind) => self.documents(area, kind).bring(name).await,
        };
        let fate = settled(brought, Fate::Left)?;
        if let (Content::Documents(kind @ (Kind::Roles | Kind::Users)), Fate::New) = (area.content, &fate) {
            newcomers.borrow_mut().push((kind, format!("{}{}", area.at, name.text)));
        }
        ledger.note(&name.text, fate)
    }

    /// Makes the mounts that are missing. What would be in one that cannot be made is not taken.
    async fn make_mounts(&self, areas: Vec<Area>, ledger: &Ledger<'_>) -> Result<Vec<Area>, Failure> {
        let mut made = Vec::with_capacity(areas.len());
        for area in areas {
            match mounts::make(&self.source, &self.target, &area).await {
                Ok(()) => made.push(area),
                Err(Trouble::Over(failure)) => return Err(failure),
                Err(Trouble::Refused(why)) => {
                    ledger.begin(area.name());
                    ledger.note("", Fate::Left(why))?;
                }
            }
        }
        Ok(made)
    }
}

/// A refusal is what becomes of one thing; all else ends the import.
fn settled<T>(answer: Result<T, Trouble>, refused: impl FnOnce(String) -> T) -> Result<T, Failure> {
    match answer {
        Ok(answer) => Ok(answer),
        Err(Trouble::Refused(why)) => Ok(refused(why)),
        Err(Trouble::Over(failure)) => Err(failure),
    }
}

/// Writes a policy in Vault's language, which only the Vault API accepts.
pub(super) async fn write_policy(session: &Session, name: &str, text: &str) -> Result<(), Failure> {
    let refused = |why: String| Err(Failure::new(Exit::Usage, format!("cannot write the policy {name}"), why));
    // Outside its namespace, its paths would mean other secrets.
    if name.contains('/') {
        return refused("it may belong to a Vault namespace: write its vault_text there with `bao policy write`".to_owned());
    }
    let target = Target::of(session).await?;
    let written = target.write(&format!("sys/policies/acl/{name}"), &serde_json::json!({ "policy": text })).await;
    target.take_warnings().iter().for_each(|(_, warning)| session.out.warn(&format!("policy {name}: {warning}")));
    settled(written.map(Ok), refused)?
}

/// Says who needs something before he can log in.
fn tell_newcomers(session: &Session, newcomers: &[(Kind, String)]) {
    for (kind, next) in [
        (Kind::Roles, "role ids are the same, and new secret ids are needed (vault write -f ROLE/secret-id)"),
        (Kind::Users, "new passwords are needed (vault write USER password=-)"),
    ] {
        let names: Vec<&str> = newcomers.iter().filter(|(known, _)| *known == kind).map(|(_, name)| name.as_str()).collect();
        if !names.is_empty() {
            session.out.note(&format!("{next}: {}", several(&names)));
        }
    }
}
