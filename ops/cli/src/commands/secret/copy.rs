//! `holdfast copy` and `holdfast secret move`.

mod plan;
mod promotion;

use clap::Args;
use proto_client::{Client, v1};

use self::plan::{Plan, Verb};
use super::wrote;
use crate::{
    commands::{
        change::{Proposal, item},
        expectation, located,
        location::Location,
        permissions::may,
        with_environment,
    },
    exit::{Doing, Exit, Failure},
    numbers,
    secret_path::relative,
    settings::Session,
};

/// Copies newest versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast copy db/password db/password-old
  holdfast copy api/ worker/
  holdfast copy staging:api/ production:api/
  holdfast copy -r staging qa --skip-existing

A copy to another environment is a promotion. If it needs approval, the command requests it and
exits with 6. Run it again after the approval, or after an interruption.")]
pub(crate) struct Copy {
    #[command(flatten)]
    paths: Paths,
    /// Overwrite one secret in the same environment if this is its newest version.
    #[arg(long, value_name = "VERSION", value_parser = numbers::version)]
    #[arg(conflicts_with_all = ["recursive", "dry_run", "overwrite", "skip_existing"])]
    if_version: Option<u64>,
    /// Add a version where the target has a different value.
    #[arg(long, conflicts_with = "skip_existing")]
    overwrite: bool,
    /// Leave existing secrets unchanged.
    #[arg(long)]
    skip_existing: bool,
}

/// Moves secrets with all their versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret move db/password databases/main/password
  holdfast secret move api/ backend/

A folder moves one secret at a time: after an interruption, run the command again.
Policies, schedules and routes keep the paths that they name.")]
pub(crate) struct Move {
    #[command(flatten)]
    paths: Paths,
    /// Always refused, because a move never overwrites.
    #[arg(long, hide = true, value_name = "VERSION", value_parser = numbers::version)]
    if_version: Option<u64>,
}

#[derive(Args)]
struct Paths {
    /// A secret, or a folder with a trailing slash.
    from: String,
    /// The new path. Unless it names an environment, it is in that of FROM.
    to: String,
    /// FROM and TO are folders or environments, even without a trailing slash.
    #[arg(short, long, short_alias = 'R')]
    recursive: bool,
    /// Show what would be done, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    proposal: Proposal,
}

impl Copy {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (from, to) = self.paths.resolve(session, &client).await?;
        let is_promotion = from.environment != to.environment;
        let proposal = &self.paths.proposal;
        if is_promotion && proposal.propose {
            let why = "a copy to another environment is a promotion, which requests its approvals itself";
            return Err(Failure::usage("cannot use --propose", why, "omit it, or use `holdfast promote plan`"));
        }
        if !(from.is_folder() || is_promotion || self.overwrite || self.skip_existing || self.paths.dry_run) {
            let outcome = one(session, &client, Verb::Copy, (&from, &to), self.if_version, proposal).await;
            self.paths.warn_of_environment(session, &client, &from).await;
            return outcome;
        }
        if self.if_version.is_some() {
            let why = "it applies to one secret within one environment";
            return Err(Failure::usage("cannot use --if-version", why, "use --overwrite"));
        }
        let mut plan = Plan::new(&client, Verb::Copy, from, to).await?;
        plan.resolve_existing(session, &client, self.overwrite, self.skip_existing).await?;
        plan.check_permissions(&client).await?;
        if proposal.propose && !self.paths.dry_run && !plan.items.is_empty() {
            return plan.propose(session, &client, proposal).await;
        }
        if is_promotion && !self.paths.dry_run {
            promotion::apply_or_request(session, &client, &plan).await?;
        } else if !self.paths.dry_run {
            plan.apply(session, &client).await?;
        }
        plan.report(session, self.paths.dry_run)
    }
}

impl Move {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.if_version.is_some() {
            return Err(Failure::usage("cannot use --if-version", "a move never overwrites", "omit it, or use `holdfast copy`"));
        }
        let client = session.client().await?;
        let (from, to) = self.paths.resolve(session, &client).await?;
        if from.environment != to.environment {
            let why = format!("{} is in {}, and {} in {}", self.paths.from, from.environment, self.paths.to, to.environment);
            let next = "copy it with `holdfast copy` or `holdfast promote plan`, then delete the original";
            return Err(Failure::usage("a secret cannot be moved to another environment", why, next));
        }
        if !from.is_folder() && !self.paths.dry_run {
            let outcome = one(session, &client, Verb::Move, (&from, &to), None, &self.paths.proposal).await;
            self.paths.warn_of_environment(session, &client, &from).await;
            return outcome;
        }
        let plan = Plan::new(&client, Verb::Move, from, to).await?;
        plan.check_targets_are_free()?;
        plan.check_permissions(&client).await?;
        if self.paths.proposal.propose && !self.paths.dry_run {
            return plan.propose(session, &client, &self.paths.proposal).await;
        }
        if !self.paths.dry_run {
            plan.apply(session, &client).await?;
        }
        plan.report(session, self.paths.dry_run)
    }
}

impl Paths {
    /// For one secret, a bare name is a path, as in earlier releases. Asked last, because a token may have only one use.
    async fn warn_of_environment(&self, session: &Session, client: &Client, from: &Location) {
        if matches!(Location::of_environment(client, &self.to).await, Ok(Some(_)))
            && matches!(Location::of_environment(client, &from.path).await, Ok(None))
        {
            let (to, Location { environment, path }) = (&self.to, from);
            session.out.warn(&format!("{to} was used as a path in {environment}; for the environment, write {to}:{path}"));
        }
    }

    /// Either both are folders, or neither is.
    async fn resolve(&self, session: &Session, client: &Client) -> Result<(Location, Location), Failure> {
        let from = if self.recursive || matches!(self.from.as_str(), "" | "/") {
            Location::parse(session, client, &self.from).await?.to_folder()
        } else {
            let (environment, path) = located(session, client, &self.from).await?;
            Location { environment, path }
        };
        if from.path.is_empty() && !self.recursive {
            let why = "that is the whole environment, and may come from an unset variable";
            return Err(Failure::usage(format!("{} has no path", self.from), why, "add -r if you mean all of it"));
        }
        if (from.is_folder() || self.to.is_empty())
            && let Some(whole) = Location::of_environment(client, &self.to).await?
        {
            return Ok((from.clone(), Location { path: from.path, ..whole }));
        }
        let named = with_environment(client, &self.to).await?;
        if named.is_none() && from.is_folder() && self.to.split('/').next().is_some_and(|first| first.contains(':')) {
            let why = format!("{} does not start with the name of an environment", self.to);
            return Err(Failure::new(Exit::NotFound, "cannot find the target", why).next("`holdfast env list` shows them"));
        }
        let (environment, path) = named.unwrap_or_else(|| (from.environment.clone(), relative(&self.to).to_owned()));
        let mut to = Location { environment, path };
        if to.path.is_empty() {
            to.path.clone_from(&from.path);
        } else if from.is_folder() {
            to = to.to_folder();
        } else if to.is_folder() {
            to.path = to.join(from.path.rsplit('/').next().unwrap_or_default());
        }
        Ok((from, to))
    }
}

/// One secret in one call, which needs no list permission.
async fn one(
    session: &Session,
    client: &Client,
    verb: Verb,
    (from, to): (&Location, &Location),
    if_version: Option<u64>,
    proposal: &Proposal,
) -> Result<(), Failure> {
    if proposal.propose {
        let items = vec![proposed(verb, &from.path, &to.path, if_version)];
        return proposal.submit_items(session, client, &from.environment, items).await;
    }
    let (environment, expect) = (from.environment.clone(), expectation(if_version));
    let failure =
        match send(client, verb, v1::CopyRequest { environment, from: from.path.clone(), to: to.path.clone(), expect }).await {
            Ok(answer) => return wrote(session, &to.path, &to.environment, &answer),
            Err(failure) => failure,
        };
    if !matches!(failure.exit, Exit::NotFound | Exit::Denied) {
        return Err(failure);
    }
    if verb == Verb::Copy && matches!(Location::of_environment(client, &from.path).await, Ok(Some(_))) {
        return Err(failure.next(format!("{} is an environment: add -r", from.path)));
    }
    let is_folder = may(client, &from.environment, &from.join("/any"), "list").await.unwrap_or(false)
        && from.means_folder(client).await.unwrap_or(false);
    Err(if is_folder { failure.next(format!("{} is a folder: add -r", from.path)) } else { failure })
}

fn proposed(verb: Verb, from: &str, to: &str, target_version: Option<u64>) -> v1::ProposedItem {
    match verb {
        Verb::Copy => item(to, expectation(target_version), v1::proposed_item::Change::CopyFrom(from.to_owned())),
        Verb::Move => item(from, None, v1::proposed_item::Change::MoveTo(to.to_owned())),
    }
}

async fn send(client: &Client, verb: Verb, request: v1::CopyRequest) -> Result<v1::PutResponse, Failure> {
    let paths = format!("{} to {}", request.from, request.to);
    match verb {
        Verb::Copy => client.secrets().copy(request).await.doing(|| format!("copy {paths}")),
        Verb::Move => client.secrets().r#move(request).await.doing(|| format!("move {paths}")),
    }
}
