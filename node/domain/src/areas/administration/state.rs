//! The terms of grants, the confirmed users and the admitted workloads.

use super::{AdministrationCommand, AdministrationEvent, AdministrationSystemCommand, Admission, Grantee, Workload};
use crate::areas::Area;
use crate::areas::entities::EntityId;
use crate::ids::{EnvironmentName, PolicyName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext, Set, Single, Table, variant};
use crate::schemas;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The state of the area.
#[derive(Clone, Debug, Default)]
pub struct Administration {
    grants: Set<GrantRows>,
    /// When each user was first confirmed. It does not apply to a later user of the same name.
    pub(crate) confirmed: Table<ConfirmedRows>,
    admissions: Table<AdmissionRows>,
    /// When the cluster began to need admissions. Set only if it had a protected folder then.
    pub(crate) upgraded_at: Single<UpgradedAtRow>,
}

/// The terms on which one policy was granted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GrantRecord {
    /// The grantee, as it was named then.
    pub to: Grantee,
    /// The id of an entity or group, which can be renamed.
    pub entry: Option<EntityId>,
    /// The policy.
    pub policy: PolicyName,
    /// Who granted or requested it.
    pub by: PrincipalName,
    /// The terms.
    pub term: GrantTerms,
}

/// The expiry and conditions of a grant. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum GrantTerms {
    /// The grantee loses the policy at this time.
    Temporary { expires: Stamp },
    /// The requester may grant the policy to the grantee until `expires`, unless the policy has changed since `written`.
    Delegated { expires: Stamp, written: Stamp },
    /// A login role got the policy by approval. The requester may be able to log in through it, so they may not edit the policy.
    Requested,
    /// Like `Temporary`, for a policy that was generated for a request for access. The policy is deleted when the grant ends.
    Access { expires: Stamp },
}

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AdministrationRow {
    Grant(GrantRecord),
    Confirmed(PrincipalName, Stamp),
    Admission(Workload, Arc<Admission>),
    UpgradedAt(Stamp),
}

schemas! {
    kind = Administration::ROWS;
    GrantRows = |record: &GrantRecord| variant(0, record);
    pub(crate) ConfirmedRows = |user: &PrincipalName, at: &Stamp| AdministrationRow::Confirmed(user.clone(), *at);
    AdmissionRows = |workload: &Workload, admission: &Arc<Admission>| AdministrationRow::Admission(workload.clone(), admission.clone());
    pub(crate) UpgradedAtRow = |at: &Stamp| AdministrationRow::UpgradedAt(*at);
}

impl GrantTerms {
    /// When it expires, if it does.
    #[must_use]
    pub fn expiry(self) -> Option<Stamp> {
        match self {
            GrantTerms::Temporary { expires } | GrantTerms::Access { expires } | GrantTerms::Delegated { expires, .. } => {
                Some(expires)
            }
            GrantTerms::Requested => None,
        }
    }

    /// Whether the grantee loses the policy at its expiry.
    #[must_use]
    pub fn is_temporary(self) -> bool {
        matches!(self, GrantTerms::Temporary { .. } | GrantTerms::Access { .. })
    }
}

impl Administration {
    /// All records, by grantee.
    pub fn grants(&self) -> impl Iterator<Item = &GrantRecord> {
        self.grants.iter()
    }

    pub(crate) fn admission(&self, workload: &Workload) -> Option<&Admission> {
        self.admissions.get(workload).map(|admission| &**admission)
    }

    pub(crate) fn admissions(&self) -> impl Iterator<Item = (&Workload, &Admission)> {
        self.admissions.iter().map(|(workload, admission)| (workload, &**admission))
    }

    pub(crate) fn temporary(&self) -> impl Iterator<Item = &GrantRecord> {
        self.grants().filter(|record| record.term.is_temporary())
    }
}

impl Area for Administration {
    type Command = AdministrationCommand;
    type SystemCommand = AdministrationSystemCommand;
    type Event = AdministrationEvent;
    type Row = AdministrationRow;

    const ROWS: u8 = 247;

    fn fold(&mut self, event: &AdministrationEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            AdministrationEvent::Granted { records, .. } => {
                for record in records {
                    self.grants.insert(record.clone(), digest);
                }
            }
            AdministrationEvent::Ended { record, .. } => {
                self.grants.remove(record, digest).ok_or("the grant does not exist")?;
            }
            AdministrationEvent::AdmissionSet { workload, admission, .. } => {
                self.admissions.set(workload.clone(), admission.clone(), digest);
            }
            AdministrationEvent::Upgraded => {
                self.upgraded_at.put(ctx.stamp, digest);
            }
            AdministrationEvent::Confirmed { user, deleted } => {
                for name in deleted {
                    self.confirmed.remove(name, digest).ok_or("the user was not confirmed")?;
                }
                if !self.confirmed.contains_key(user) {
                    self.confirmed.put(user.clone(), ctx.stamp, digest);
                }
            }
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = AdministrationRow> + '_ {
        let confirmed = self.confirmed.iter().map(|(user, at)| AdministrationRow::Confirmed(user.clone(), *at));
        let admissions = self.admissions.iter().map(|(workload, it)| AdministrationRow::Admission(workload.clone(), it.clone()));
        let upgraded = self.upgraded_at.map(AdministrationRow::UpgradedAt);
        self.grants.iter().cloned().map(AdministrationRow::Grant).chain(confirmed).chain(admissions).chain(upgraded)
    }

    fn load_row(&mut self, row: AdministrationRow) {
        match row {
            AdministrationRow::Grant(record) => self.grants.load(record),
            AdministrationRow::Confirmed(user, at) => self.confirmed.load(user, at),
            AdministrationRow::Admission(workload, admission) => self.admissions.load(workload, admission),
            AdministrationRow::UpgradedAt(at) => self.upgraded_at.load(at),
        }
    }

    fn new_names<'a>(&self, _event: &'a AdministrationEvent) -> Vec<&'a str> {
        // `Grantee::parse` refuses tokens.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
