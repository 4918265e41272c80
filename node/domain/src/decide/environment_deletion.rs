//! Deleting an environment. It destroys no value, and is refused while anything depends on the environment.

use super::{CommandReply, DecideResult, RequestContext};
use crate::areas::{
    AreaRow, break_glass::BreakGlassRow, changes::ChangesRow, leases::LeaseRow, pipelines::PipelinesRow, pki::PkiRow,
    protection::ProtectionRow, proxies::ProxiesRow, ssh::SshRow, stores::StoresRow, transit::TransitRow,
};
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::keys::KeysEvent;
use crate::limits;
use crate::policy::Capability;
use crate::policy::vault_settings::{AUTH_MOUNTS, MOUNTS, VAULT_ENV};
use crate::rejection::{Reason, Rejection};
use crate::secret::VersionState;
use crate::state::Environment;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// How many dependents of one kind a refusal names.
const NAMED_MAX: usize = 3;

impl RequestContext<'_> {
    pub(super) fn delete_environment(&self, name: &EnvironmentName) -> DecideResult {
        let state = self.state;
        self.permit_system(Capability::Environments, name.as_str())?;
        let environment = state.environment(name)?;
        if name.as_str() == VAULT_ENV {
            return Err(Rejection::invalid(format!("{VAULT_ENV} stores the settings of the Vault API and cannot be deleted")));
        }
        self.gate().check_unsealed(name, "")?;
        if state.guard.settings.get(name).approvals > limits::APPROVALS_DEFAULT || state.rotation.environment(name).approvals > 0
        {
            self.permit_system(Capability::Governance, name.as_str())
                .map_err(|denial| denial.with_detail("; deleting the environment would remove the approvals that it requires"))?;
        }
        Dependents { ctx: self, environment, by_kind: BTreeMap::new() }.check()?;
        let events = vec![Event::Keys(KeysEvent::EnvironmentDeleted { environment: name.clone() })];
        let after = state.after_events(&events, self.context.stamp, &self.token.principal)?;
        let [old, new] = [state, &after].map(|state| state.default_environment().map(|env| &env.metadata.name));
        if let Some(new) = new.filter(|_| new != old) {
            self.permit_system(Capability::Environments, new.as_str()).map_err(|denial| {
                denial.with_detail(&format!("; without {name}, secret/ in the Vault API would lead to {new}"))
            })?;
        }
        Ok((events, CommandReply::Done))
    }
}

const LIVE_SECRETS: &str = "secrets";
const DELETED_SECRETS: &str = "deleted secrets that are not destroyed";

/// What still needs an environment.
struct Dependents<'a> {
    ctx: &'a RequestContext<'a>,
    environment: &'a Environment,
    /// Up to one name more than is shown. Names that the caller may not see are left out.
    by_kind: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Dependents<'_> {
    fn check(mut self) -> Result<(), Rejection> {
        let state = self.ctx.state;
        self.add_built_in();
        state.areas.rows().for_each(|row| self.add_row(&row));
        if self.by_kind.is_empty() {
            return Ok(());
        }
        let kinds = self.by_kind.iter().map(|(kind, names)| {
            let shown = names.iter().take(NAMED_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
            let more = if names.len() > NAMED_MAX { " and more" } else { "" };
            if names.is_empty() { (*kind).to_owned() } else { format!("{kind} ({shown}{more})") }
        });
        Err(Rejection::from(Reason::EnvironmentInUse {
            environment: self.environment.metadata.name.to_string(),
            dependents: kinds.collect::<Vec<_>>().join(", "),
            only_secrets: self.by_kind.keys().all(|kind| [LIVE_SECRETS, DELETED_SECRETS].contains(kind)),
        }))
    }

    fn add_built_in(&mut self) {
        let state = self.ctx.state;
        let environment = self.environment;
        let name = &environment.metadata.name;
        let now = self.ctx.context.stamp;
        let rotation = state.rotation.environment(name);
        for secret in environment.secrets.values() {
            if secret.versions.iter().any(|version| version.state != VersionState::Destroyed) {
                let kind = if secret.live().is_some() { LIVE_SECRETS } else { DELETED_SECRETS };
                self.add_path(kind, secret.path.as_str());
            }
            if rotation.runs.contains_key(&secret.id) {
                self.add_path("unfinished rotations", secret.path.as_str());
            }
            if state.areas.protection.is_canary(secret.id) {
                // The permission to list a secret must not reveal that it is a canary.
                self.add_object("canaries", &secret.path);
            }
        }
        rotation.connections.keys().for_each(|connection| self.add_object("connections", connection));
        rotation.schedules.keys().for_each(|target| self.add_path("rotation schedules", &target.to_string()));
        for plan in state.guard.promotions.plans().filter(|plan| plan.is_open(now) && [&plan.from, &plan.to].contains(&name)) {
            self.add_object("open promotions", &plan.id);
        }
        let prefix = format!("{name}/");
        for (kind, folder) in [("Vault mounts", MOUNTS), ("Vault auth methods", AUTH_MOUNTS)] {
            for (path, _) in state.vault_mounts(folder).into_iter().filter(|(path, _)| path.starts_with(&prefix)) {
                self.add_object(kind, &path);
            }
        }
        let prefix = format!("{}/", state.namespace_path(name.as_str()));
        for child in state.environments().filter(|other| other.namespace_path().is_some_and(|path| path.starts_with(&prefix))) {
            self.add("environments of child namespaces", child.metadata.name.as_str(), || true);
        }
    }

    /// There is no wildcard for areas, so a new one does not compile until it is listed.
    fn add_row(&mut self, row: &AreaRow) {
        let own = &self.environment.metadata.name;
        let now = self.ctx.context.stamp;
        match row {
            AreaRow::Transit(TransitRow::Key(env, name, _)) if env == own => {
                self.add_path("transit keys", &format!("transit/keys/{name}"))
            }
            AreaRow::Pki(PkiRow(env, name, _)) if env == own => self.add_path("PKI authorities", &format!("pki/{name}")),
            AreaRow::Ssh(SshRow::Authority(env, name, _)) if env == own => {
                self.add_path("SSH authorities", &format!("ssh/config/{name}"))
            }
            AreaRow::Ssh(SshRow::Role(env, name, _)) if env == own => self.add_path("SSH roles", &format!("ssh/roles/{name}")),
            AreaRow::Ssh(SshRow::Password(otp)) if otp.environment == *own && otp.used.is_none() && now < otp.expires => {
                self.add_object("one-time SSH passwords", &otp.accessor);
            }
            AreaRow::Leases(LeaseRow::Role(env, role)) if env == own => {
                self.add_path("database roles", &format!("creds/{}", role.name))
            }
            AreaRow::Leases(LeaseRow::Lease(lease)) if lease.environment == *own => self.add_object("leases", &lease.name),
            AreaRow::Stores(StoresRow::Store(env, store)) if env == own => self.add_object("stores", &store.name),
            AreaRow::Stores(StoresRow::Route(env, route)) if env == own => self.add_object("routes", &route.name),
            AreaRow::Pipelines(PipelinesRow::Pipeline(pipeline)) if pipeline.environment == *own => {
                self.add_object("pipelines", &pipeline.name)
            }
            AreaRow::Pipelines(PipelinesRow::Run(run)) if run.environment == *own && run.end.is_none() => {
                self.add_object("open pipeline runs", &run.id)
            }
            AreaRow::BreakGlass(BreakGlassRow::Exposure(id, key, exposure))
                if key.environment == *own && !exposure.state.is_final() =>
            {
                self.add_object("break-glass requests that await review", id);
            }
            AreaRow::Protection(ProtectionRow::Measure(measure))
                if measure.environment.as_ref() == Some(own) && measure.closure.is_none() =>
            {
                self.add_object("protective measures", &measure.id);
            }
            AreaRow::Proxies(ProxiesRow::Proxy(proxy)) if proxy.environment == *own => self.add_object("proxies", &proxy.name),
            AreaRow::Changes(row) => self.add_change(row),
            // Parts of the objects above, history, and rows of other environments.
            AreaRow::Transit(_)
            | AreaRow::Pki(_)
            | AreaRow::Ssh(_)
            | AreaRow::Leases(_)
            | AreaRow::Stores(_)
            | AreaRow::Pipelines(_)
            | AreaRow::BreakGlass(_)
            | AreaRow::Protection(_)
            | AreaRow::Proxies(_)
            | AreaRow::Offboarding(_) => {}
            // Removed with the environment.
            AreaRow::Scan(_) | AreaRow::Posture(_) => {}
            // These belong to the cluster. Policies and the retention of audit records may name an environment that does not exist.
            AreaRow::Acl(_)
            | AreaRow::AuditStreams(_)
            | AreaRow::Archive(_)
            | AreaRow::Entities(_)
            | AreaRow::Proofs(_)
            | AreaRow::Reviews(_)
            | AreaRow::Administration(_)
            | AreaRow::Credentials(_)
            | AreaRow::Lifecycle(_)
            | AreaRow::Lockout(_)
            | AreaRow::Scim(_)
            | AreaRow::Exposures(_)
            | AreaRow::People(_) => {}
        }
    }

    fn add_change(&mut self, row: &ChangesRow) {
        let own = &self.environment.metadata.name;
        match row {
            ChangesRow::Rule(rule) if rule.environment == *own => self.add_object("protected folders", &rule.location()),
            ChangesRow::Request(request) if request.closure.is_none() && request.change.environment() == Some(own) => {
                self.add_object("open change requests", &request.id);
            }
            ChangesRow::Rule(_)
            | ChangesRow::Request(_)
            | ChangesRow::Value(..)
            | ChangesRow::ProtectedSince(_)
            | ChangesRow::Login(..)
            | ChangesRow::Viewers(..) => {}
        }
    }

    fn add_path(&mut self, kind: &'static str, path: &str) {
        let ctx = self.ctx;
        let environment = &self.environment.metadata.name;
        self.add(kind, path, || ctx.state.evaluate(&ctx.access(), Capability::List, Some(environment), path).is_allowed());
    }

    fn add_object(&mut self, kind: &'static str, name: &dyn Display) {
        let ctx = self.ctx;
        let environment = &self.environment.metadata.name;
        self.add(kind, &name.to_string(), || ctx.permit_system(Capability::Governance, environment.as_str()).is_ok());
    }

    fn add(&mut self, kind: &'static str, name: &str, is_visible: impl FnOnce() -> bool) {
        let names = self.by_kind.entry(kind).or_default();
        if names.len() <= NAMED_MAX && is_visible() {
            names.insert(name.to_owned());
        }
    }
}
