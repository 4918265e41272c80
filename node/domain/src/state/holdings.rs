//! Records who holds machine logins and leases, as the records that issue them are applied. Nothing here fails.
//! `requesters.rs` does the same for what depends on the token of a request.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::exposures::Departure;
use crate::areas::leases::{LeaseSpec, LeasesEvent};
use crate::areas::offboarding::{
    Holding, IssuedCredential, IssuedCredentials, ItemId, ItemKind, MachineAccess, NEVER, OffboardingEvent,
};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginSource, user_principal};
use crate::ids::{EnvironmentName, IdentityName, LeaseName, PrincipalName, Stamp};
use crate::members::MembersEvent;
use crate::policy::{ROOT, SYSTEM_PRINCIPAL};
use crate::record::RecordContext;
use crate::stored::levels;
use std::collections::BTreeSet;

impl State {
    /// Updates the holdings for a record. Runs before the record itself is folded.
    pub(super) fn fold_holdings(&mut self, event: &Event, ctx: &RecordContext<'_>) {
        if !levels::tracks_departures(ctx.level) {
            if matches!(event, Event::Members(MembersEvent::LevelRaised { level }) if levels::tracks_departures(*level)) {
                self.adopt_holdings(ctx);
            }
            return;
        }
        match event {
            Event::Area(AreaEvent::Leases(event)) => self.follow_lease(event, ctx),
            Event::Area(AreaEvent::Offboarding(event)) => self.follow_offboarding(event, ctx),
            Event::Identity(IdentityEvent::SecretIdUsed { machine, accessor, .. }) => {
                if let Some(issuer) =
                    self.identity.secret_id_by_accessor(machine, *accessor).map(|secret| secret.created_by.clone())
                {
                    self.track_machine_login(machine, &issuer, ctx.stamp, ctx);
                }
            }
            // The name is in use again.
            Event::Identity(IdentityEvent::UserCreated { user }) => {
                self.areas.offboarding.unmark_left(&user_principal(&user.name), &mut self.digest);
            }
            event => {
                if let Some(token) = event.new_token() {
                    self.areas.offboarding.unmark_left(&token.principal, &mut self.digest);
                }
            }
        }
    }

    /// Whether a principal has the larger share of the holdings.
    pub(super) fn is_known_person(&self, name: &PrincipalName) -> bool {
        matches!(self.identity.login_source(name), Some(LoginSource::User(_))) || self.areas.people.profile(name).is_some()
    }

    /// Ends the access of `issuer` to each machine of which they have neither a secret id nor a token.
    pub(super) fn end_unused_machine_access(&mut self, issuer: &PrincipalName, ctx: &RecordContext<'_>) {
        let unused = self.machine_access(issuer).filter(|(item, access)| {
            !self.has_secret_id(issuer, item, ctx.stamp) && self.machine_tokens(item, *access, ctx.stamp).next().is_none()
        });
        for item in unused.map(|(item, _)| item.clone()).collect::<Vec<_>>() {
            self.end_machine_access(issuer, &item, ctx);
        }
    }

    /// Takes over what an earlier release has issued, as far as the state names its holders.
    fn adopt_holdings(&mut self, ctx: &RecordContext<'_>) {
        let secret_ids = self.identity.machines().flat_map(|machine| self.identity.secret_ids_of(&machine.name));
        let issuers: BTreeSet<_> = secret_ids.map(|secret| (secret.machine.clone(), secret.created_by.clone())).collect();
        for (machine, issuer) in issuers {
            self.track_machine_login(&machine, &issuer, Stamp(0), ctx);
        }
        for lease in self.areas.leases.all().cloned().collect::<Vec<_>>() {
            self.track_lease(&ItemId::within(ItemKind::Lease, &lease.environment, &lease.name), &lease.beginning, ctx);
        }
        self.adopt_child_names(ctx);
        for leaver in self.disabled_and_deleted_logins() {
            self.areas.offboarding.mark_left(&leaver, ctx.stamp, &mut self.digest);
        }
    }

    fn follow_lease(&mut self, event: &LeasesEvent, ctx: &RecordContext<'_>) {
        match event {
            LeasesEvent::Begun { environment, lease, beginning: spec } => {
                self.track_lease(&ItemId::within(ItemKind::Lease, environment, lease), spec, ctx);
            }
            LeasesEvent::Ended { environment, lease } => {
                self.release(&ItemId::within(ItemKind::Lease, environment, lease));
            }
            LeasesEvent::Forgotten { environment, leases, .. } => {
                leases.iter().for_each(|lease| self.track_forgotten_lease(environment, lease, ctx));
            }
            _ => {}
        }
    }

    fn follow_offboarding(&mut self, event: &OffboardingEvent, ctx: &RecordContext<'_>) {
        match event {
            OffboardingEvent::LoginsRevoked { principal } => {
                let Some(item) = self.machine_item_id(principal) else { return };
                for issuer in self.areas.offboarding.holdings.holders_of(&item) {
                    if !self.has_secret_id(&issuer, &item, ctx.stamp) {
                        self.end_machine_access(&issuer, &item, ctx);
                    }
                }
            }
            OffboardingEvent::SignedOff { item, holders, .. } if item.kind == ItemKind::Machine => {
                holders.iter().for_each(|holder| self.end_machine_access(holder, item, ctx));
            }
            OffboardingEvent::SignedOff { item, holders, .. } => {
                holders.iter().for_each(|holder| self.areas.offboarding.holdings.remove(holder, item, &mut self.digest));
            }
            OffboardingEvent::AccessEnded { principal } => self.end_unused_machine_access(principal, ctx),
            OffboardingEvent::TokensRevoked { .. } | OffboardingEvent::Paused { .. } | OffboardingEvent::Transferred { .. } => {}
        }
    }

    /// A lease names its own principal. This adds those who could use its token.
    fn track_lease(&mut self, item: &ItemId, spec: &LeaseSpec, ctx: &RecordContext<'_>) {
        let Some(token) = self.token_by_accessor(&spec.token) else { return };
        let mut holders: BTreeSet<PrincipalName> = self.lineage_principals(token).into_iter().cloned().collect();
        for login in self.lineage(token).filter(|token| token.login.is_auth_method()) {
            holders.extend(self.secret_id_issuers(&login.principal, |access| access.covers(login.created)));
        }
        holders.remove(&token.principal);
        let user = IssuedCredential { name: spec.user.clone(), expires: NEVER };
        holders.iter().for_each(|holder| self.track_issued(holder, item, &user, spec.latest, ctx));
    }

    /// Forgetting a lease leaves its database user behind.
    fn track_forgotten_lease(&mut self, environment: &EnvironmentName, name: &LeaseName, ctx: &RecordContext<'_>) {
        let Some(lease) = self.areas.leases.lease(environment, name).cloned() else { return };
        let mut holders = self.release(&ItemId::within(ItemKind::Lease, environment, name));
        holders.push(lease.principal.clone());
        let item = ItemId::within(ItemKind::ForgottenLease, environment, name);
        let user = IssuedCredential { name: lease.beginning.user.clone(), expires: NEVER };
        holders.iter().for_each(|holder| self.track_issued(holder, &item, &user, lease.beginning.latest, ctx));
    }

    pub(super) fn track_issued(
        &mut self,
        holder: &PrincipalName,
        item: &ItemId,
        new: &IssuedCredential,
        until: Stamp,
        ctx: &RecordContext<'_>,
    ) {
        let issued = match self.areas.offboarding.holdings.get(holder, item) {
            Some(Holding::Issued(earlier)) => earlier.clone(),
            _ => IssuedCredentials::default(),
        };
        self.hold(holder, item, Holding::Issued(issued.with(new.clone(), ctx.stamp)), until, ctx);
    }

    fn track_machine_login(&mut self, machine: &IdentityName, issuer: &PrincipalName, since: Stamp, ctx: &RecordContext<'_>) {
        let item = ItemId::global(ItemKind::Machine, machine);
        let first_login = match self.areas.offboarding.holdings.get(issuer, &item) {
            Some(Holding::Machine(earlier)) if earlier.ended.is_none() => earlier.first_login,
            _ => since,
        };
        self.hold(issuer, &item, Holding::Machine(MachineAccess { first_login, last_login: ctx.stamp, ended: None }), NEVER, ctx);
    }

    /// Stores a holding. If there is no capacity for it, offboardings report a gap up to `until`.
    fn hold(&mut self, holder: &PrincipalName, item: &ItemId, holding: Holding, until: Stamp, ctx: &RecordContext<'_>) {
        if [ROOT, SYSTEM_PRINCIPAL].contains(&holder.as_str()) {
            return;
        }
        let is_person = self.is_known_person(holder);
        let holdings = &mut self.areas.offboarding.holdings;
        if holdings.get(holder, item).is_some() || holdings.reserve_capacity(is_person, ctx.stamp, &mut self.digest) {
            holdings.put(holder, item, holding, &mut self.digest);
        } else {
            holdings.mark_untracked(is_person, until, &mut self.digest);
        }
    }

    /// Removes all holdings of an item, and returns their holders.
    fn release(&mut self, item: &ItemId) -> Vec<PrincipalName> {
        let holders = self.areas.offboarding.holdings.holders_of(item);
        holders.iter().for_each(|holder| self.areas.offboarding.holdings.remove(holder, item, &mut self.digest));
        holders
    }

    fn end_machine_access(&mut self, issuer: &PrincipalName, item: &ItemId, ctx: &RecordContext<'_>) {
        let Some(Holding::Machine(access)) = self.areas.offboarding.holdings.get(issuer, item).cloned() else { return };
        if access.ended.is_some() {
            return;
        }
        let ended = Holding::Machine(MachineAccess { ended: Some(ctx.stamp), ..access });
        self.areas.offboarding.holdings.put(issuer, item, ended, &mut self.digest);
        // The machine may have read more since the audit log was searched for this leaver.
        if self.areas.offboarding.left(issuer).is_some() {
            self.areas.exposures.set_departure(issuer, Some(Departure { record: ctx.seq, is_searched: false }), &mut self.digest);
        }
    }

    /// If `principal` is a machine, those whose secret ids it has logged in with.
    pub(super) fn secret_id_issuers(
        &self,
        principal: &PrincipalName,
        is_wanted: impl Fn(&MachineAccess) -> bool,
    ) -> Vec<PrincipalName> {
        let Some(item) = self.machine_item_id(principal) else { return Vec::new() };
        let holdings = &self.areas.offboarding.holdings;
        let mut issuers = holdings.holders_of(&item);
        issuers.retain(|issuer| matches!(holdings.get(issuer, &item), Some(Holding::Machine(access)) if is_wanted(access)));
        issuers
    }

    fn machine_item_id(&self, principal: &PrincipalName) -> Option<ItemId> {
        let LoginSource::Machine(machine) = self.identity.login_source(principal)? else { return None };
        Some(ItemId::global(ItemKind::Machine, &machine.name))
    }
}
