//! Tells people from workloads, and computes the definition of a workload that an admission covers.

use super::is_root;
use crate::areas::administration::{Admission, Workload};
use crate::areas::entities::Alias;
use crate::decide::eligibility::ADMINISTRATION;
use crate::identity::{Issuer, certificate_principals, jwt_principals, machine_principal};
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, RoleName, SecretPath, Stamp};
use crate::policy::vault_settings::VAULT_ENV;
use crate::policy::{Capability, Rule};
use crate::state::State;
use crate::token::{Login, Token};
use proto_record::codec::{self, Kind};
use serde::Serialize;
use std::collections::BTreeSet;

/// All that decides who can approve as a workload, and what. Lifetimes and other permissions are not part of it.
pub(super) struct Definition {
    pub(super) login: LoginTerms,
    /// The rules that allow an approver's capabilities, each with the login or group that has it, or "" if all tokens do. Empty if
    /// none allows approving.
    pub(super) rules: Vec<(String, Rule)>,
}

/// Who can log in as a workload, and the rules that deny approving.
pub(super) struct LoginTerms {
    settings: [u8; 32],
    denials: Vec<Rule>,
}

impl LoginTerms {
    /// See [`Admission::login`].
    pub(super) fn digest(&self) -> [u8; 32] {
        digest(&(self.settings, self.denials.iter().map(digest).collect::<BTreeSet<_>>()))
    }

    /// Whether the same callers can log in as under `old`, and are denied at least as much.
    pub(super) fn is_within(&self, old: &LoginTerms) -> bool {
        self.settings == old.settings && old.denials.iter().all(|old| self.denials.iter().any(|new| covers_scope(new, old)))
    }
}

impl Definition {
    /// The permissions that only narrow, or repeat, one of `old` that is among the `admitted`.
    pub(super) fn permissions_within(&self, old: &Definition, admitted: &BTreeSet<[u8; 32]>) -> BTreeSet<[u8; 32]> {
        let mut within = BTreeSet::new();
        for (holder, rule) in &self.rules {
            let wider = old.rules.iter().filter(|(old_holder, old)| old_holder == holder && covers_scope(old, rule));
            for (_, wide) in wider {
                let is_admitted = |capability: &Capability| admitted.contains(&permission(holder, wide, *capability));
                within.extend(allowed(rule).filter(is_admitted).map(|capability| permission(holder, rule, capability)));
            }
        }
        within
    }

    /// Whether the workload has changed so that the admission no longer covers it.
    pub(super) fn exceeds(&self, admission: &Admission) -> bool {
        admission.has_lapsed || self.login.digest() != admission.login || !self.permissions().is_subset(&admission.permissions)
    }

    pub(super) fn permissions(&self) -> BTreeSet<[u8; 32]> {
        self.rules.iter().flat_map(|(holder, rule)| permissions(holder, rule)).collect()
    }
}

impl State {
    /// The login from which a token derives, or else its first ancestor with the same name.
    pub(super) fn origin<'a>(&'a self, token: &'a Token) -> &'a Token {
        self.lineage(token).take_while(|ancestor| ancestor.principal == token.principal).last().unwrap_or(token)
    }

    /// The workload that a token belongs to. `None` if it derives from a person's login in the same name, or the root token
    /// created it.
    pub(super) fn workload_of(&self, token: &Token) -> Option<Workload> {
        let origin = self.origin(token);
        let name = &origin.principal;
        if !origin.login.is_auth_method() {
            let is_trusted = origin.login == Login::Founding || is_root(&origin.created_by);
            return (!is_trusted).then_some(Workload::Token(origin.accessor));
        }
        // A job's token stays one after its role was turned into a role for people. Only people have profiles.
        let is_older_than_role = |role: &&Issuer| {
            self.areas.people.profile(name).is_none()
                && self.areas.people.role(&role.name).is_some_and(|history| origin.created < history.updated)
        };
        let former = self.issuer_of(name).filter(is_older_than_role);
        self.workload_named(name).or_else(|| former.map(|role| Workload::Issuer(role.name.clone())))
    }

    /// Whether the root token issued this token, and limited it to policies that others can edit.
    pub(super) fn is_root_issued(&self, token: &Token) -> bool {
        !token.login.is_auth_method() && is_root(&token.created_by) && !self.has_root(token)
    }

    /// The workload whose logins have this name.
    pub(super) fn workload_named(&self, name: &PrincipalName) -> Option<Workload> {
        Workload::from_principal(name).filter(|_| !self.issuer_of(name).is_some_and(Issuer::is_interactive))
    }

    pub(crate) fn is_workload(&self, name: &PrincipalName) -> bool {
        self.workload_named(name).is_some()
    }

    /// All machines, roles and pipelines.
    pub(super) fn workloads(&self) -> impl Iterator<Item = Workload> {
        let machines = self.identity.machines().map(|machine| Workload::Machine(machine.name.clone()));
        let issuers = self.identity.issuers().map(|issuer| Workload::Issuer(issuer.name.clone()));
        let certificates = self.identity.cert_roles().map(|role| Workload::CertRole(role.name.clone()));
        let pipelines = self.areas.pipelines.all().map(|pipeline| Workload::Pipeline(pipeline.name.clone()));
        machines.chain(issuers).chain(certificates).chain(pipelines)
    }

    /// Whether the same callers can log in as when the workload was admitted, and always could.
    pub(super) fn is_current(&self, workload: &Workload, admission: &Admission) -> bool {
        !admission.has_lapsed && self.login_and_rules(workload).is_some_and(|(login, _)| login.digest() == admission.login)
    }

    /// Whether the admission covers every permission that the token could use for approving.
    pub(super) fn has_only_admitted_permissions(&self, token: &Token, admission: &Admission) -> bool {
        let entities = &self.areas.entities;
        let mut holders = vec![String::new(), token.principal.to_string()];
        // The issuer chooses the members of its groups. With a second alias, the membership may be another login's.
        let entity = entities.entity_for(&token.principal).map(|(entry, _)| entry.id);
        if let Some(entity) = entity.filter(|id| entities.aliases_of(*id).count() == 1) {
            let groups = entities.groups_of(entity).flat_map(|(group, _)| entities.aliases_of(group.id));
            holders.extend(groups.map(|(_, alias)| group_holder(alias)));
        }
        let is_admitted = |rule: &Rule, capability: Capability| {
            holders.iter().any(|holder| admission.permissions.contains(&permission(holder, rule, capability)))
        };
        self.rules_of_token(token).iter().all(|rule| allowed(rule).all(|capability| is_admitted(rule, capability)))
    }

    /// The permissions of a token as an admission stores them. Empty if it cannot approve.
    pub(super) fn token_permissions(&self, token: &Token) -> BTreeSet<[u8; 32]> {
        let rules = self.rules_of_token(token);
        let can_approve = rules.iter().any(approves);
        rules.iter().filter(|_| can_approve).flat_map(|rule| permissions(token.principal.as_str(), rule)).collect()
    }

    /// `None` if there is no such workload.
    pub(super) fn definition(&self, workload: &Workload) -> Option<Definition> {
        let (login, own) = self.login_and_rules(workload)?;
        let mut rules: Vec<_> = own.into_iter().map(|rule| (String::new(), rule)).collect();
        for (holder, policies) in self.entity_policies_of_workload(workload) {
            let inherited = self.approver_rules(&Vec::from_iter(policies), &[]);
            rules.extend(inherited.into_iter().map(|rule| (holder.clone(), rule)));
        }
        let can_approve = rules.iter().any(|(_, rule)| approves(rule));
        rules.retain(|(_, rule)| can_approve && !rule.deny);
        Some(Definition { login, rules })
    }

    /// Who can log in, and the rules that every token gets.
    fn login_and_rules(&self, workload: &Workload) -> Option<(LoginTerms, Vec<Rule>)> {
        let of_role = |settings: [u8; 32], grants: &crate::identity::Grants| {
            (digest(&(settings, &grants.networks, &grants.environments)), self.approver_rules(&grants.policies, &grants.roles))
        };
        let (settings, rules) = match workload {
            Workload::Machine(name) => {
                let machine = self.identity.machine(name)?;
                of_role(digest(&(machine.role_id, machine.created, self.mount_writes(Login::Machine, name))), &machine.grants)
            }
            Workload::Issuer(name) => {
                let role = self.identity.issuer(name).filter(|issuer| !issuer.is_interactive())?;
                let claims = (&role.bound_claims, self.identity.groups_claim(name));
                of_role(
                    digest(&(&role.url, &role.audience, &role.keys, claims, self.mount_writes(Login::Jwt, name))),
                    &role.grants,
                )
            }
            Workload::CertRole(name) => {
                let role = self.identity.cert_role(name)?;
                of_role(digest(&(role.provider_fingerprint(), self.mount_writes(Login::Certificate, name))), &role.grants)
            }
            Workload::Pipeline(name) => {
                let it = self.areas.pipelines.get(name)?;
                let issuer = (&it.provider, &it.url, &it.keys, &it.audiences);
                (
                    digest(&(issuer, &it.bound_claims, it.allow_pull_requests, &it.networks)),
                    self.approver_rules(&it.policies, &[]),
                )
            }
            Workload::Token(accessor) => {
                let token = self.token_by_accessor(accessor)?;
                (digest(&(&token.principal, token.created)), self.rules_of_token(token))
            }
        };
        let denials = rules.iter().filter(|rule| rule.deny && rule.capabilities.has(Capability::Approve));
        Some((LoginTerms { settings, denials: denials.cloned().collect() }, rules))
    }

    /// When the Vault API's settings of a role and of its mount were last written. Their values are encrypted, so every write
    /// counts as a change.
    fn mount_writes(&self, login: Login, role: &IdentityName) -> Option<(Stamp, Option<Stamp>)> {
        let mount = self.auth_mount(login, role.as_str())?;
        let settings = self.environment(&EnvironmentName::parse(VAULT_ENV).ok()?).ok()?;
        let written = |entry: &str| Some(settings.secret(&SecretPath::parse(entry).ok()?).ok()?.updated);
        Some((written(&mount.role_entry)?, written(&mount.config_entry())))
    }

    /// The policies that single logins of a workload get from their entities, and that the groups of its issuer have.
    fn entity_policies_of_workload(&self, workload: &Workload) -> Vec<(String, BTreeSet<PolicyName>)> {
        let entities = &self.areas.entities;
        let below =
            |prefix: Option<PrincipalName>| prefix.map(|prefix| entities.principals_with_prefix(&prefix)).unwrap_or_default();
        let logins = match workload {
            Workload::Machine(name) => vec![machine_principal(name)],
            Workload::Issuer(name) => below(jwt_principals(name)),
            Workload::CertRole(name) => below(certificate_principals(name)),
            Workload::Pipeline(name) => Vec::from_iter(self.areas.pipelines.get(name).map(|pipeline| pipeline.principal())),
            Workload::Token(_) => Vec::new(),
        };
        let mut inherited: Vec<_> = logins.iter().map(|login| (login.to_string(), entities.login_policies(login))).collect();
        if let Workload::Issuer(name) = workload
            && let Some(issuer) = self.identity.issuer(name).filter(|_| entities.has_group_aliases())
        {
            for provider in self.group_providers(issuer) {
                inherited.extend(
                    entities.group_aliases_at(&provider).map(|alias| (group_holder(alias), entities.policies_of(alias.of))),
                );
            }
        }
        inherited
    }

    fn rules_of_token(&self, token: &Token) -> Vec<Rule> {
        self.approver_rules(&[self.own_policies(token).into_owned(), self.policies_by_entity(token)].concat(), &token.roles)
    }

    /// The rules that allow or deny a capability that some kind of approval needs.
    fn approver_rules(&self, policies: &[PolicyName], roles: &[RoleName]) -> Vec<Rule> {
        let rules = self.policies_of(policies, roles).flat_map(|policy| &policy.for_display().rules);
        rules.filter(|rule| ADMINISTRATION.iter().any(|capability| rule.capabilities.has(*capability))).cloned().collect()
    }
}

pub(super) fn approves(rule: &Rule) -> bool {
    !rule.deny && rule.capabilities.has(Capability::Approve)
}

pub(super) fn digest<T: Serialize>(value: &T) -> [u8; 32] {
    *blake3::hash(&codec::encode(Kind::StateRow, value)).as_bytes()
}

/// Whether `wide` applies to every request that `narrow` does, whatever their capabilities.
fn covers_scope(wide: &Rule, narrow: &Rule) -> bool {
    wide.covers(&Rule { capabilities: wide.capabilities, ..narrow.clone() })
}

fn allowed(rule: &Rule) -> impl Iterator<Item = Capability> {
    ADMINISTRATION.into_iter().filter(move |capability| !rule.deny && rule.capabilities.has(*capability))
}

fn permissions(holder: &str, rule: &Rule) -> impl Iterator<Item = [u8; 32]> {
    allowed(rule).map(move |capability| permission(holder, rule, capability))
}

/// Leaves out the rule's other capabilities, so that editing them keeps the admission.
fn permission(holder: &str, rule: &Rule, capability: Capability) -> [u8; 32] {
    digest(&(holder, capability.word(), &rule.environment, &rule.path, &rule.conditions))
}

/// No principal contains a space, so none has this name.
fn group_holder(alias: &Alias) -> String {
    format!("the group {} at {}", alias.name, alias.mount)
}
