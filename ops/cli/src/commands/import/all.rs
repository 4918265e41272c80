//! `holdfast import --all`. Each item is compared with the cluster before it is written, so a second run completes an interrupted one.

mod secret;
mod version_map;

use std::collections::BTreeMap;

use futures::{StreamExt, stream};
use proto_client::{Client, ClientError, v1};
use serde_json::json;
use tonic::Code;

use super::{FileImport, vault, writer};
use crate::{
    commands::{
        archive::{Archive, Environment, NEVER_INCLUDED, Policy, Role, VAULT_ENVIRONMENT},
        bulk, expectation,
        location::environments,
    },
    exit::{ErrorContext, Exit, Failure},
    input,
    output::mask::sanitize,
    settings::Session,
    transfer::{join_truncated, looks_unusable},
};

enum Outcome {
    Written,
    Unchanged,
    /// Skipped for the given reason.
    Skipped(&'static str),
}

struct Importer<'a> {
    session: &'a Session,
    client: Client,
    options: &'a FileImport,
}

/// The outcome of each item, labelled with the item's description.
#[derive(Default)]
struct Report {
    outcomes: Vec<(String, Result<Outcome, Failure>)>,
    renumbered: BTreeMap<String, String>,
}

pub(super) async fn run(session: &Session, options: &FileImport) -> Result<(), Failure> {
    let archive = Archive::parse(&input::read_text(&options.file)?)?;
    let importer = Importer { session, client: session.client().await?, options };
    let existing = environments(&importer.client).await?;
    let mut report = Report::default();
    for environment in &archive.environments {
        let name = &environment.name;
        let current = existing.iter().find(|env| env.name == *name);
        let outcome = importer.import_environment(environment, current).await;
        let is_usable = name != VAULT_ENVIRONMENT && (current.is_some() || outcome.is_ok());
        report.add(format!("environment {name}{}", if is_usable { "" } else { " and its secrets" }), outcome)?;
        if is_usable {
            let versions = environment.secrets.iter().flat_map(|secret| &secret.versions);
            let in_flight = writer::concurrency(versions.filter_map(|version| version.value.as_ref()));
            let mut outcomes =
                stream::iter(&environment.secrets).map(|secret| importer.import_secret(name, secret)).buffered(in_flight);
            let mut secrets = environment.secrets.iter();
            while let Some(((outcome, renumbered), secret)) = outcomes.next().await.zip(secrets.next()) {
                let item = format!("{name}:{}", secret.path);
                report.renumbered.extend(renumbered.map(|mapping| (item.clone(), mapping)));
                report.add(item, outcome)?;
            }
        }
    }
    for policy in &archive.policies {
        report.add(format!("policy {}", policy.name), importer.import_policy(policy).await)?;
    }
    for role in &archive.roles {
        report.add(format!("role {}", role.name), importer.import_role(role).await)?;
    }
    report_omissions(session, &archive);
    report.show(session, options.dry_run)?;
    check_protected_folders(&importer.client, &archive).await
}

/// Fails if a folder that needed approvals at the source needs none here. A rule cannot be imported first: it would block the writes.
async fn check_protected_folders(client: &Client, archive: &Archive) -> Result<(), Failure> {
    if archive.protected_folders.is_empty() {
        return Ok(());
    }
    let response = client.changes().list_rules(v1::ListChangeRulesRequest::default()).await;
    let rules = response.context(|| "check the protected folders".to_owned())?.rules;
    let missing = archive.protected_folders.iter().filter(|folder| !rules.iter().any(|rule| folder.is_covered_by(rule)));
    let lines: Vec<String> = missing.map(|folder| format!("not imported: {}", sanitize(&folder.describe()))).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let failure = Failure::new(Exit::Partial, "the import leaves folders unprotected", lines.join("\n       "));
    Err(failure.hint("set each rule once its secrets are imported; until then, changes there need no approval"))
}

/// Reports what was not imported, and values that look unusable. Other imports reject such values, but an export is an exact
/// copy.
fn report_omissions(session: &Session, archive: &Archive) {
    let mut unusable = Vec::new();
    for environment in &archive.environments {
        for secret in &environment.secrets {
            if secret.versions.last().and_then(|version| version.value.as_ref()).is_some_and(looks_unusable) {
                unusable.push(format!("{}:{}", environment.name, secret.path));
            }
        }
    }
    if !unusable.is_empty() {
        session.out.note(&format!("these values look encrypted, masked or damaged in the file: {}", join_truncated(&unusable)));
    }
    session.out.note(&format!("not imported: {NEVER_INCLUDED}"));
}

impl Importer<'_> {
    /// Decides the outcome for an item that exists and differs. `None` means that it should be overwritten.
    fn resolve_conflict(&self, why: &str) -> Option<Result<Outcome, Failure>> {
        if self.options.skip_existing {
            return Some(Ok(Outcome::Skipped("it exists")));
        }
        (!self.options.overwrite).then(|| Err(Failure::new(Exit::Conflict, "cannot import it", why)))
    }

    async fn import_environment(&self, wanted: &Environment, current: Option<&v1::Environment>) -> Result<Outcome, Failure> {
        let name = &wanted.name;
        if name == VAULT_ENVIRONMENT {
            let why = "they belong to mounts of the Vault API: copy those from the running cluster with `holdfast import vault`";
            return Err(Failure::new(Exit::Usage, "cannot import it", why));
        }
        let is_same =
            |env: &v1::Environment| (env.approvals, env.emergency_approvals) == (wanted.approvals, wanted.emergency_approvals);
        if current.is_some_and(is_same) {
            return Ok(Outcome::Unchanged);
        }
        // An empty environment is assumed to be a default one, or left by an interrupted run. It is no conflict, unless its
        // approvals were raised.
        let is_stricter = |env: &v1::Environment| {
            env.approvals > wanted.approvals.max(1) || env.emergency_approvals > wanted.emergency_approvals
        };
        if let Some(result) = current
            .filter(|env| env.secrets > 0 || is_stricter(env) || self.options.skip_existing)
            .and_then(|_| self.resolve_conflict("its required approvals differ"))
        {
            return result;
        }
        if self.options.dry_run {
            return Ok(Outcome::Written);
        }
        if current.is_none() {
            let request = v1::CreateEnvironmentRequest { name: name.clone(), description: wanted.description.clone() };
            if is_same(&self.client.environments().create(request).await.context(|| format!("create {name}"))?) {
                return Ok(Outcome::Written);
            }
        }
        let approvals = Some(wanted.approvals);
        let emergency_approvals = Some(wanted.emergency_approvals);
        let request = v1::SetEnvironmentRequest { name: name.clone(), approvals, emergency_approvals };
        // The approvals are still the default, or the user has chosen to overwrite them.
        let client = self.client.accepting_risks(&[v1::RiskKind::Restriction]);
        client.environments().set(request).await.context(|| format!("set the approvals of {name}"))?;
        Ok(Outcome::Written)
    }

    async fn import_policy(&self, Policy { name, rules, vault_text }: &Policy) -> Result<Outcome, Failure> {
        let action = || format!("import the policy {name}");
        let current = optional(self.client.policies().get(v1::GetPolicyRequest { name: name.clone() }).await).context(action)?;
        if let Some(current) = &current {
            if current.vault_text == *vault_text && (!vault_text.is_empty() || current.rules == *rules) {
                return Ok(Outcome::Unchanged);
            }
            if let Some(result) = self.resolve_conflict("it exists with other rules") {
                return result;
            }
        }
        if self.options.dry_run {
            return Ok(Outcome::Written);
        }
        if vault_text.is_empty() {
            let policy = Some(v1::Policy { name: name.clone(), rules: rules.clone(), ..Default::default() });
            let expect = expectation(Some(current.map_or(0, |policy| policy.version)));
            self.client.policies().put(v1::PutPolicyRequest { policy, expect }).await.context(action)?;
        } else {
            vault::write_policy(self.session, name, vault_text).await?;
        }
        Ok(Outcome::Written)
    }

    async fn import_role(&self, Role { name, description, policies }: &Role) -> Result<Outcome, Failure> {
        let action = || format!("import the role {name}");
        let current = optional(self.client.roles().get(v1::GetRoleRequest { name: name.clone() }).await).context(action)?;
        if let Some(current) = &current {
            if (&current.description, &current.policies) == (description, policies) {
                return Ok(Outcome::Unchanged);
            }
            if let Some(result) = self.resolve_conflict("it exists with other policies or another description") {
                return result;
            }
        }
        if !self.options.dry_run {
            let name = name.clone();
            let description = description.clone();
            let policies = policies.clone();
            let expect = expectation(Some(current.map_or(0, |role| role.version)));
            self.client.roles().put(v1::PutRoleRequest { name, description, policies, expect }).await.context(action)?;
        }
        Ok(Outcome::Written)
    }
}

impl Report {
    fn add(&mut self, item: String, outcome: Result<Outcome, Failure>) -> Result<(), Failure> {
        match outcome {
            Err(failure) if bulk::is_fatal(&failure) => {
                Err(failure.hint("run the same command again; until it finishes, some secrets may have an older value"))
            }
            outcome => {
                self.outcomes.push((item, outcome));
                Ok(())
            }
        }
    }

    fn show(&self, session: &Session, dry_run: bool) -> Result<(), Failure> {
        let mut counts = BTreeMap::<&str, usize>::new();
        let mut items = Vec::new();
        let mut lines = Vec::new();
        for (item, outcome) in &self.outcomes {
            let (status, reason) = match outcome {
                Ok(Outcome::Written) => ("written", None),
                Ok(Outcome::Unchanged) => ("unchanged", None),
                Ok(Outcome::Skipped(why)) => ("skipped", Some(*why)),
                Err(failure) => ("failed", Some(failure.why())),
            };
            *counts.entry(status).or_default() += 1;
            let renumbered = self.renumbered.get(item);
            items.push(json!({ "item": item, "done": status, "reason": reason, "renumbered": renumbered }));
            lines.extend(reason.map(|why| format!("{status}: {item}: {why}")));
            lines.extend((dry_run && status == "written").then(|| format!("would write {item}")));
            lines.extend(renumbered.map(|mapping| format!("renumbered: {item}: {mapping}")));
        }
        let [written, unchanged, skipped, failed] =
            ["written", "unchanged", "skipped", "failed"].map(|status| counts.remove(status).unwrap_or(0));
        let start = if dry_run { "dry run: " } else { "" };
        lines.push(format!("{start}{written} written, {unchanged} unchanged, {skipped} skipped, {failed} failed"));
        let document =
            json!({ "dry_run": dry_run, "written": written, "unchanged": unchanged, "skipped": skipped, "items": items });
        session.out.show(&document, |out| lines.iter().try_for_each(|line| writeln!(out, "{}", sanitize(line))))?;
        if !self.renumbered.is_empty() {
            let names = join_truncated(&Vec::from_iter(self.renumbered.keys()));
            session
                .out
                .warn(&format!("the version numbers of {names} differ from the file's: update references that use ?version="));
        }
        if failed == 0 {
            return Ok(());
        }
        let failure =
            Failure::new(Exit::Partial, "the import is incomplete", format!("{failed} of {} items failed", self.outcomes.len()));
        Err(failure.hint("fix the causes and run it again; for items that exist, add --overwrite or --skip-existing"))
    }
}

fn optional<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    result.map(Some).or_else(|error| if error.code == Code::NotFound { Ok(None) } else { Err(error) })
}
