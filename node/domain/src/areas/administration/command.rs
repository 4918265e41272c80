//! Commands and events. New kinds are added at the end.

use super::{Admission, GrantRecord, Grantee, PolicyGrant, Workload};
use crate::areas::{Described, Recorded};
use crate::ids::{IdentityName, PolicyName, PrincipalName};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Client commands that need no approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AdministrationCommand {
    Grant(PolicyGrant),
    ListGrants,
    Confirm(IdentityName),
    /// Ends temporary grants early. Without a grantee, those to the caller's user or entity.
    EndGrant {
        grantee: Option<Grantee>,
        policies: Vec<PolicyName>,
    },
    Admit(Workload),
}

/// Commands that the leader issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdministrationSystemCommand {
    /// Removes a grant record that is due. For a temporary grant, also removes the policy from the grantee.
    Expire(Box<GrantRecord>),
}

/// Policy grant and login confirmation events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AdministrationEvent {
    /// Policies were granted or delegated. Any update of the grantee's own policy list is a separate event.
    Granted {
        subject: String,
        records: Vec<GrantRecord>,
    },
    Ended {
        subject: String,
        record: Box<GrantRecord>,
    },
    /// `deleted` are confirmed users who no longer exist.
    Confirmed {
        user: PrincipalName,
        deleted: Vec<PrincipalName>,
    },
    /// A workload's admission was made, changed or removed. It is automatic if it follows from another change.
    AdmissionSet {
        subject: String,
        workload: Workload,
        admission: Option<Arc<Admission>>,
        is_automatic: bool,
    },
    /// A cluster with a protected folder began to need admissions. Its existing users can approve what they could before.
    Upgraded,
}

impl Described for AdministrationCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            AdministrationCommand::Grant(grant) => (Operation::PolicyGrant, String::new(), grant.to.subject()),
            AdministrationCommand::ListGrants => (Operation::PolicyGrantList, String::new(), String::new()),
            AdministrationCommand::Confirm(user) => (Operation::UserConfirm, String::new(), user.to_string()),
            AdministrationCommand::EndGrant { grantee, .. } => {
                (Operation::PolicyGrantEnd, String::new(), grantee.as_ref().map(Grantee::subject).unwrap_or_default())
            }
            AdministrationCommand::Admit(workload) => (Operation::UserConfirm, String::new(), workload.subject()),
        }
    }
}

impl Described for AdministrationSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let AdministrationSystemCommand::Expire(record) = self;
        (Operation::PolicyGrantEnd, String::new(), record.to.subject())
    }
}

impl Recorded for AdministrationEvent {
    fn operation(&self) -> Operation {
        match self {
            AdministrationEvent::Granted { .. } => Operation::PolicyGrant,
            AdministrationEvent::Ended { .. } => Operation::PolicyGrantEnd,
            AdministrationEvent::Confirmed { .. } | AdministrationEvent::AdmissionSet { is_automatic: false, .. } => {
                Operation::UserConfirm
            }
            AdministrationEvent::AdmissionSet { is_automatic: true, .. } | AdministrationEvent::Upgraded => {
                Operation::IssuerHistory
            }
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            AdministrationEvent::Granted { subject, .. }
            | AdministrationEvent::Ended { subject, .. }
            | AdministrationEvent::AdmissionSet { subject, .. } => AuditTarget::system(subject),
            AdministrationEvent::Confirmed { user, .. } => AuditTarget::system(user.as_str()),
            AdministrationEvent::Upgraded => AuditTarget::system(""),
        }
    }

    fn is_side_effect(&self) -> bool {
        matches!(self, AdministrationEvent::AdmissionSet { is_automatic: true, .. } | AdministrationEvent::Upgraded)
    }

    fn varying_bytes(&self) -> usize {
        let bytes = |record: &GrantRecord| record.to.parts().1.len() + record.by.as_str().len() + limits::NAME_BYTES_MAX + 48;
        match self {
            AdministrationEvent::Granted { subject, records } => subject.len() + records.iter().map(bytes).sum::<usize>(),
            AdministrationEvent::Ended { subject, record } => subject.len() + bytes(record),
            AdministrationEvent::Confirmed { deleted, .. } => deleted.iter().map(|name| name.as_str().len() + 4).sum(),
            AdministrationEvent::AdmissionSet { .. } => codec::encoded_bytes(self),
            AdministrationEvent::Upgraded => 0,
        }
    }
}
