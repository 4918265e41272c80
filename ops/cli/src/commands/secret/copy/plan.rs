//! The secrets that a copy or a move covers. Conflicts and permissions are checked before the first change.

use futures::{StreamExt, stream};
use proto_client::{Client, v1};
use serde_json::json;

use crate::{
    commands::{bulk, change::Proposal, expectation, location::Location, permissions::may_each, secret::partial, secrets},
    exit::{Exit, Failure},
    output::table,
    settings::Session,
    transfer::several,
};

const IN_FLIGHT: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Copy,
    Move,
}

pub(super) struct Plan {
    verb: Verb,
    pub(super) from: Location,
    pub(super) to: Location,
    pub(super) items: Vec<Item>,
    /// Targets that are equal already, or are skipped.
    unchanged: usize,
}

pub(super) struct Item {
    pub(super) source: v1::SecretSummary,
    pub(super) to: String,
    /// What is at the new path now. It may be deleted.
    existing: Option<v1::SecretSummary>,
}

impl Item {
    /// 0 if there is nothing at the new path.
    pub(super) fn target_version(&self) -> u64 {
        self.existing.as_ref().map_or(0, |secret| secret.newest_version)
    }
}

impl Plan {
    /// A move takes deleted secrets along, so that they can be restored in the new folder.
    pub(super) async fn new(client: &Client, verb: Verb, from: Location, to: Location) -> Result<Plan, Failure> {
        let (sources, mut targets) = (from.list(client, verb == Verb::Move).await?, to.list(client, true).await?);
        let items =
            sources.into_iter().map(|(name, source)| Item { source, to: to.join(&name), existing: targets.remove(&name) });
        let plan = Plan { verb, items: items.collect(), from, to, unchanged: 0 };
        let Plan { from, to, items, .. } = &plan;
        if items.is_empty() {
            let next = if from.is_folder() { "`holdfast ls` shows what exists" } else { "add -r if it is a folder" };
            return Err(plan.refusal(Exit::NotFound, format!("there is no secret at {from}")).next(next));
        }
        // A second run would take the results of the first for sources.
        if from.is_folder() && from.environment == to.environment && items.iter().any(|item| item.to.starts_with(&from.path)) {
            return Err(plan.refusal(Exit::Usage, format!("the new paths are inside {from}")).next("choose a target outside it"));
        }
        Ok(plan)
    }

    pub(super) fn check_targets_are_free(&self) -> Result<(), Failure> {
        let taken: Vec<_> = self.items.iter().filter(|item| item.existing.is_some()).map(|item| &item.to).collect();
        if taken.is_empty() {
            return Ok(());
        }
        let next = format!("move those elsewhere first; `holdfast ls -r --deleted {}` also shows deleted ones", self.to);
        Err(self.refusal(Exit::Conflict, format!("the target already has {}", several(&taken))).next(next))
    }

    /// Leaves out the targets that need no copy, and refuses to replace a value unasked.
    pub(super) async fn resolve_existing(
        &mut self,
        session: &Session,
        client: &Client,
        overwrite: bool,
        skip: bool,
    ) -> Result<(), Failure> {
        let is_live = |item: &mut Item| item.existing.as_ref().is_some_and(|secret| !secret.deleted);
        let mut existing: Vec<Item> = self.items.extract_if(.., is_live).collect();
        self.unchanged = existing.len();
        if skip {
            return Ok(());
        }
        let sources = existing.iter().map(|item| bulk::listed_version(&item.source)).collect();
        let targets = existing.iter().flat_map(|item| &item.existing).map(bulk::listed_version).collect();
        let sources = bulk::read_permitted(session, client, &self.from.environment, sources).await?;
        let mut values = sources.into_iter().zip(bulk::read_permitted(session, client, &self.to.environment, targets).await?);
        existing.retain(|_| !matches!(values.next(), Some((Ok(source), Ok(target))) if source.is_equivalent(&target)));
        if !overwrite && !existing.is_empty() {
            let paths = several(&Vec::from_iter(existing.iter().map(|item| &item.to)));
            let why = format!("the target already has {paths}, with a value that differs or that you cannot read");
            return Err(self.refusal(Exit::Conflict, why).next("add --overwrite or --skip-existing"));
        }
        self.unchanged -= existing.len();
        self.items.extend(existing);
        Ok(())
    }

    pub(super) async fn check_permissions(&self, client: &Client) -> Result<(), Failure> {
        let is_promotion = self.from.environment != self.to.environment;
        let (mut at_source, mut at_target) = (Vec::new(), Vec::new());
        for Item { source, to, existing } in &self.items {
            let (of_source, of_target): (&[&str], _) = match self.verb {
                Verb::Move => (&["read", "delete"], "create"),
                Verb::Copy if is_promotion => (&["read", "promote"], "promote"),
                Verb::Copy => (&["read"], if existing.is_some() { "update" } else { "create" }),
            };
            at_source.extend(of_source.iter().map(|capability| (source.path.as_str(), *capability)));
            at_target.push((to.as_str(), of_target));
        }
        let mut missing = Vec::new();
        for (environment, questions) in [(&self.from.environment, at_source), (&self.to.environment, at_target)] {
            let answers = may_each(client, environment, questions.clone()).await?;
            let denied = questions.into_iter().zip(answers).filter(|(_, is_allowed)| !is_allowed);
            missing.extend(denied.map(|((path, capability), _)| format!("{environment}:{path}:{capability}")));
        }
        if missing.is_empty() {
            return Ok(());
        }
        let why = format!("your policies do not allow {}", several(&missing));
        Err(self.refusal(Exit::Denied, why).next("ask an administrator for these permissions"))
    }

    /// Within one environment. Each secret is one atomic call.
    pub(super) async fn apply(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let calls = stream::iter(&self.items).map(|item| async move {
            let request = v1::CopyRequest {
                environment: self.from.environment.clone(),
                from: item.source.path.clone(),
                to: item.to.clone(),
                expect: expectation(item.existing.as_ref().map(|secret| secret.newest_version)),
            };
            super::send(client, self.verb, request).await.map(|answer| answer.warning_text(&item.to))
        });
        let mut answers = calls.buffered(IN_FLIGHT);
        let (mut done, mut failed) = (0, Vec::new());
        while !failed.last().is_some_and(bulk::is_fatal)
            && let Some(answer) = answers.next().await
        {
            match answer {
                Ok(warning) => {
                    warning.iter().for_each(|warning| session.out.warn(warning));
                    done += 1;
                }
                Err(failure) => failed.push(failure),
            }
        }
        failed.iter().skip(1).for_each(|failure| session.out.warn(&format!("{failure:#}")));
        partial(self.participle(), done, self.items.len(), failed)
            .map_err(|failure| failure.next("fix that, and run the same command again for the remaining secrets"))
    }

    /// One request for all of it.
    pub(super) async fn propose(&self, session: &Session, client: &Client, proposal: &Proposal) -> Result<(), Failure> {
        let mut items = Vec::new();
        for Item { source, to, existing } in &self.items {
            items.push(super::proposed(self.verb, &source.path, to, existing.as_ref().map(|secret| secret.newest_version)));
        }
        proposal.submit_items(session, client, &self.from.environment, items).await
    }

    pub(super) fn report(&self, session: &Session, dry_run: bool) -> Result<(), Failure> {
        let Plan { from, to, items, unchanged, .. } = self;
        let document = json!({
            "from": from.to_string(),
            "to": to.to_string(),
            "dry_run": dry_run,
            "secrets": Vec::from_iter(items.iter().map(|item| json!({ "from": item.source.path, "to": item.to }))),
            "unchanged": unchanged,
        });
        let rest = if *unchanged > 0 { format!("; {unchanged} unchanged") } else { String::new() };
        let sentence = format!("{} {} from {from} to {to}{rest}", self.participle(), secrets(items.len()));
        if !dry_run {
            return session.out.done(&document, &sentence);
        }
        session.out.show(&document, |out| {
            table::rows(out, &["FROM", "TO"], items.iter().map(|item| [item.source.path.clone(), item.to.clone()]))?;
            writeln!(out, "would have {sentence}")
        })
    }

    fn participle(&self) -> &'static str {
        if self.verb == Verb::Copy { "copied" } else { "moved" }
    }

    fn refusal(&self, exit: Exit, why: String) -> Failure {
        Failure::new(exit, format!("nothing was {}", self.participle()), why)
    }
}
