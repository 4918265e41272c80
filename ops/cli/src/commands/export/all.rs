//! `holdfast export --all`: collects everything that the caller can read, and lists what was left out.

use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use proto_client::{Client, v1};

use crate::{
    commands::{
        all_below,
        archive::{
            Archive, Environment, FORMAT_VERSION, NEVER_INCLUDED, Policy, ProtectedFolder, Role, Secret, VAULT_ENVIRONMENT,
            Version,
        },
        bulk, count_secrets,
        location::Location,
        permissions::{has_permission, listable_environments},
        secret::{parse_state, state},
    },
    exit::{ErrorContext, Exit, Failure},
    output::time,
    settings::Session,
};

const GAPS_SHOWN_MAX: usize = 10;

#[derive(Default)]
pub(super) struct FullExport {
    pub(super) archive: Archive,
    /// Omissions that another caller, or a later run, could have included.
    gaps: Vec<String>,
    /// The number of deleted and expired versions, which cannot be read.
    unreadable: usize,
}

impl FullExport {
    /// Reads everything or, with `only`, just the secrets of that folder.
    pub(super) async fn read(session: &Session, client: &Client, only: Option<Location>) -> Result<FullExport, Failure> {
        let mut all = FullExport::default();
        all.archive.holdfast_export = FORMAT_VERSION;
        all.archive.not_included.push(NEVER_INCLUDED.to_owned());
        for (environment, is_listable) in listable_environments(client).await? {
            let name = environment.name.clone();
            match &only {
                Some(only) if only.environment == name => all.add_environment(session, client, environment, &only.path).await?,
                Some(_) => {}
                None if is_listable => {
                    let prefix = if name == VAULT_ENVIRONMENT { "kv/" } else { "" };
                    let added = all.add_environment(session, client, environment, prefix).await;
                    all.or_record_gap(&format!("the environment {name}"), added)?;
                }
                None => all.gaps.push(format!("the environment {name}: no list permission")),
            }
        }
        all.note_protected_folders(client).await?;
        match only {
            Some(only) if all.secret_count() == 0 => {
                let failure = Failure::new(Exit::NotFound, "nothing was exported", format!("{only} has no secrets"));
                return Err(failure.hint("`holdfast ls` shows what exists"));
            }
            Some(only) => {
                all.archive.not_included.push(format!("policies, roles, and secrets outside {only} or hidden from you"))
            }
            None if has_permission(client, "", "", "policies").await? => {
                let added = all.add_policies_and_roles(client).await;
                all.or_record_gap("policies and roles", added)?;
            }
            None => all.gaps.push("policies and roles: no policies permission".to_owned()),
        }
        all.archive.not_included.extend(all.gaps.clone());
        Ok(all)
    }

    pub(super) fn report(&self, session: &Session) -> Result<(), Failure> {
        let Archive { environments, policies, roles, .. } = &self.archive;
        let others = format!("environments: {}, policies: {}, roles: {}", environments.len(), policies.len(), roles.len());
        session.out.note(&format!("exported {}, unencrypted ({others})", count_secrets(self.secret_count())));
        session.out.note(&format!("not included: {NEVER_INCLUDED}"));
        if self.unreadable > 0 {
            session.out.note(&format!("not included: the values of deleted or expired versions ({})", self.unreadable));
        }
        self.gaps.iter().take(GAPS_SHOWN_MAX).for_each(|gap| session.out.warn(&format!("not included: {gap}")));
        if self.gaps.is_empty() {
            return Ok(());
        }
        let failure = Failure::new(Exit::Partial, "the export is incomplete", "it lacks what is listed in it under not_included");
        Err(failure.hint("export with those permissions, or only your own folder with --prefix"))
    }

    fn secret_count(&self) -> usize {
        self.archive.environments.iter().map(|environment| environment.secrets.len()).sum()
    }

    /// Records a non-fatal error as a gap. An outage or a rate limit aborts the export, so that it does not overwrite a more
    /// complete file.
    fn or_record_gap<T>(&mut self, what: &str, result: Result<T, Failure>) -> Result<Option<T>, Failure> {
        match result {
            Err(failure) if !bulk::is_fatal(&failure) && failure.exit != Exit::OverLimit => {
                self.gaps.push(format!("{what}: {}", failure.why()));
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    async fn add_environment(
        &mut self,
        session: &Session,
        client: &Client,
        environment: v1::Environment,
        prefix: &str,
    ) -> Result<(), Failure> {
        let v1::Environment { name, description, approvals, emergency_approvals, secrets: total, .. } = environment;
        let listed = all_below(client, &name, prefix, true).await?;
        let hidden = (total as usize).saturating_sub(listed.len());
        if prefix.is_empty() && hidden > 0 {
            self.gaps.push(format!("{} of {name}: no list permission", count_secrets(hidden)));
        }
        let histories = stream::iter(listed).map(|secret| fetch_history(client, &name, secret));
        let mut secrets: Vec<Secret> = histories.buffered(bulk::CALLS_IN_FLIGHT).try_collect().await?;
        let mut wanted = Vec::new();
        for Secret { path, versions, .. } in &mut secrets {
            for version in versions {
                match parse_state(&version.state) {
                    Some(v1::VersionState::Live) => wanted.push((path.as_str(), version)),
                    Some(v1::VersionState::Destroyed) => {}
                    _ => self.add_unreadable(format!("{name}:{path} v{}: {}", version.version, version.state)),
                }
            }
        }
        let items = wanted.iter().map(|(path, version)| v1::GetManyItem { path: (*path).to_owned(), version: version.version });
        let values = bulk::read_permitted(session, client, &name, items.collect()).await?;
        for ((path, version), value) in wanted.into_iter().zip(values) {
            let what = format!("{name}:{path} v{}", version.version);
            if value.is_err() && version.expires.is_some_and(|end| time::has_passed(end.as_millisecond().unsigned_abs())) {
                self.add_unreadable(format!("{what}: expired"));
            } else {
                version.value = self.or_record_gap(&what, value)?;
            }
        }
        if name != VAULT_ENVIRONMENT || !secrets.is_empty() {
            self.archive.environments.push(Environment { name, description, approvals, emergency_approvals, secrets });
        }
        Ok(())
    }

    /// Lists the approval rules that cover exported secrets, so that an import can report that they are missing.
    async fn note_protected_folders(&mut self, client: &Client) -> Result<(), Failure> {
        let response = client.changes().list_rules(v1::ListChangeRulesRequest::default()).await;
        let rules = match response.context(|| "list the protected folders".to_owned()) {
            Err(failure) if !bulk::is_fatal(&failure) => return Ok(()),
            response => response?.rules,
        };
        for v1::ChangeRule { environment, folder, approvals, exceptions, auto_apply, .. } in rules {
            let exported = self.archive.environments.iter().find(|exported| exported.name == environment);
            if exported.is_some_and(|exported| exported.secrets.iter().any(|secret| secret.path.starts_with(&folder))) {
                let protected = ProtectedFolder { environment, folder, approvals, exceptions, auto_apply };
                self.archive.not_included.push(protected.describe());
                self.archive.protected_folders.push(protected);
            }
        }
        Ok(())
    }

    fn add_unreadable(&mut self, note: String) {
        self.unreadable += 1;
        self.archive.not_included.push(note);
    }

    async fn add_policies_and_roles(&mut self, client: &Client) -> Result<(), Failure> {
        let policies =
            client.policies().list(v1::ListPoliciesRequest {}).await.context(|| "list the policies".to_owned())?.policies;
        let policies = policies.into_iter().map(|v1::Policy { name, rules, vault_text, .. }| Policy { name, rules, vault_text });
        self.archive.policies = policies.filter(|policy| policy.name != "root").collect();
        let roles = client.roles().list(v1::ListRolesRequest {}).await.context(|| "list the roles".to_owned())?.roles;
        let role = |v1::Role { name, description, policies, .. }| Role { name, description, policies };
        self.archive.roles = roles.into_iter().map(role).collect();
        Ok(())
    }
}

async fn fetch_history(client: &Client, environment: &str, secret: v1::SecretSummary) -> Result<Secret, Failure> {
    let path = secret.path.clone();
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.clone() };
    let mut history = client.secrets().history(request).await.context(|| format!("read the history of {path}"))?.versions;
    history.sort_by_key(|version| version.version);
    let timestamp = |ms: u64| Timestamp::from_millisecond(ms.cast_signed()).unwrap_or(Timestamp::MAX);
    let versions = history.into_iter().map(|version| Version {
        version: version.version,
        state: state(&version).to_owned(),
        created: timestamp(version.created_at_ms),
        expires: (version.expires_at_ms > 0).then(|| timestamp(version.expires_at_ms)),
        created_by: version.created_by,
        value: None,
    });
    Ok(Secret { path, metadata: secret.into(), versions: versions.collect() })
}
