//! Infers from an audit record which permissions its request required.

use crate::areas::AreaEvent;
use crate::areas::leases::creds_prefix;
use crate::areas::proxies::{ProxiesEvent, SHOWING, proxy_path};
use crate::event::{Cause, Event};
use crate::guard::GuardEvent;
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::policy::{AccessContext, Capability, Verdict};
use crate::state::State;

/// The permissions that a request required.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// No permission.
    Nothing,
    /// All of these.
    All(Vec<Permission>),
    /// They cannot be inferred from the record.
    Unknown,
}

/// One required permission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permission {
    /// Any one of these is enough.
    pub any_of: &'static [Capability],
    /// The environment; `None` for the system.
    pub environment: Option<EnvironmentName>,
    /// The path or name of the resource.
    pub subject: String,
    /// Whether `subject` is a prefix, so that a permission for anything below it is enough.
    pub is_prefix: bool,
    /// Whether `subject` is a connection, which rules can refer to by two names.
    pub is_connection: bool,
}

impl Permission {
    fn new(any_of: &'static [Capability], environment: Option<&EnvironmentName>, subject: impl ToString) -> Permission {
        Permission {
            any_of,
            environment: environment.cloned(),
            subject: subject.to_string(),
            is_prefix: false,
            is_connection: false,
        }
    }

    /// Sets whether the recorded `subject` of this operation is a prefix or a connection.
    fn with_subject_kind(self, operation: Operation, subject: &str) -> Permission {
        // Listing the contents of one CA requires a permission on that exact path, not on something below it.
        let is_single_ca = operation == Operation::PkiList && !subject.ends_with('/');
        let is_prefix = operation.has_prefix_subject() && !is_single_ca;
        let is_connection =
            matches!(operation, Operation::ConnectionPut | Operation::ConnectionCheck | Operation::ConnectionDelete);
        Permission { is_prefix, is_connection, ..self }
    }

    /// Whether the token has this permission.
    #[must_use]
    pub fn is_held(&self, state: &State, access: &AccessContext<'_>) -> bool {
        let evaluate = |capability: &Capability| match &self.environment {
            Some(environment) if self.is_prefix => state.evaluate_under(access, *capability, environment, &self.subject),
            Some(environment) if self.is_connection => state.evaluate_connection(access, environment, &self.subject),
            environment => state.evaluate(access, *capability, environment.as_ref(), &self.subject),
        };
        self.any_of.iter().map(evaluate).any(|verdict: Verdict| verdict.is_allowed())
    }
}

impl Requirement {
    /// Infers the permissions that the request behind this event required.
    #[must_use]
    pub fn from_event(event: &Event) -> Requirement {
        let require = |environment: &EnvironmentName, path: &dyn ToString, any_of| {
            Requirement::All(vec![Permission::new(any_of, Some(environment), path.to_string())])
        };
        match event {
            Event::SecretVersionAdded { environment, path, cause, version, about: patch, .. } => match cause {
                Cause::Promotion { .. } => Requirement::Unknown,
                Cause::Patch | Cause::Rollback { .. } => require(environment, path, &[Capability::Update]),
                _ if *version > 1 => {
                    // The record contains metadata only if the write changed it.
                    let metadata = (!patch.is_empty()).then_some(&[Capability::Metadata][..]);
                    let needed = std::iter::once(&[Capability::Update][..]).chain(metadata);
                    Requirement::All(needed.map(|any_of| Permission::new(any_of, Some(environment), path)).collect())
                }
                _ => require(environment, path, &[Capability::Create]),
            },
            Event::SecretMoved { environment, from, to, .. } | Event::SecretRenamed { environment, from, to, .. } => {
                Requirement::All(vec![
                    Permission::new(&[Capability::Delete], Some(environment), from),
                    Permission::new(&[Capability::Read], Some(environment), from),
                    Permission::new(&[Capability::Create], Some(environment), to),
                ])
            }
            // The record's subject is the secret, but policies refer to the proxy.
            Event::Area(AreaEvent::Proxies(ProxiesEvent::SecretUsed(used))) => {
                require(&used.environment, &proxy_path(used.proxy.as_str()), &[Capability::Use])
            }
            // A transaction's check item, the only read-only part that gets its own record.
            Event::Observed { operation: Operation::SecretTransact, environment: Some(environment), subject } => {
                require(environment, subject, &[Capability::List])
            }
            // The record names the tested environment and path, not the system permission that the test required.
            Event::Observed { operation: Operation::PolicyTest, .. } => Requirement::Unknown,
            // A login needs no permission. The recorded token is its result.
            event if event.is_login() => Requirement::Nothing,
            // Policies refer to alerts by id.
            Event::Guard(GuardEvent::AlertAcknowledged { alert }) => {
                Requirement::from_operation(Operation::AlertAcknowledge, "", &format!("alert-{alert}"))
            }
            Event::Refused { operation, environment, subject, .. }
            | Event::AnsweredAgain { operation, environment, subject, .. } => {
                Requirement::from_operation(*operation, environment, subject)
            }
            event => {
                let target = event.audit_target();
                Requirement::from_operation(event.operation(), target.environment, target.subject)
            }
        }
    }

    fn from_operation(operation: Operation, environment: &str, subject: &str) -> Requirement {
        let named = EnvironmentName::parse(environment).ok();
        if named.is_none() && !environment.is_empty() {
            return Requirement::Unknown;
        }
        let permission = |any_of| Permission::new(any_of, named.as_ref(), policy_path(operation, subject));
        let in_system = |name: &str| match operation.capability() {
            None => Requirement::Nothing,
            Some(capability) => Requirement::All(vec![Permission::new(capability.singleton(), None, name)]),
        };
        match operation {
            // Operations on a whole environment require a system permission on its name.
            Operation::EnvironmentCreate
            | Operation::EnvironmentDelete
            | Operation::EnvironmentSet
            | Operation::EnvironmentSeal
            | Operation::EnvironmentUnseal
            | Operation::KeyRotate
            | Operation::RuleCheck => in_system(environment),
            Operation::PersonList | Operation::PolicyGrantList => {
                Requirement::All(vec![Permission::new(&[Capability::Identities, Capability::Audit], None, "")])
            }
            operation if let Some(any_of) = open_to_auditors(operation) => Requirement::All(vec![permission(any_of)]),
            // The recorded subject is the query, not a path.
            operation if operation.is_journal_query() => in_system(""),
            Operation::AuditProve | Operation::AuditReport => in_system(""),
            Operation::KeyRotateSystem => in_system("system"),
            Operation::AlertTest => in_system("test"),
            // The recorded subject is the person or machine.
            Operation::AccessReviewDecide => in_system(crate::areas::reviews::PATH),
            // One record for many secrets, or for many leases.
            Operation::PromotionPlan
            | Operation::ChangeRuleSet
            | Operation::ChangePropose
            | Operation::ChangeApprove
            | Operation::ChangeReject
            | Operation::ChangeReveal
            | Operation::PromotionApprove
            | Operation::PromotionReject
            | Operation::PromotionApply
            | Operation::RotationApprove
            | Operation::RotationReject
            | Operation::ScanConsent
            | Operation::ScanWithdraw
            | Operation::LeaseForget => Requirement::Unknown,
            // Callers need no permission for their own objects, and the record does not show the owner.
            Operation::TokenRenew
            | Operation::TokenLookup
            | Operation::UserRead
            | Operation::UserPassword
            | Operation::UserTotpEnrol
            | Operation::UserTotpConfirm
            | Operation::PersonSignOut
            | Operation::PipelineEnd
            | Operation::PipelineRelease
            | Operation::LeaseRenew
            | Operation::LeaseRevoke
            | Operation::SshPasswordRevoke => Requirement::Unknown,
            Operation::ProxyRead | Operation::ProxyList => {
                Requirement::All(vec![permission(&SHOWING).with_subject_kind(operation, subject)])
            }
            Operation::SecretWatch if !is_folder(subject) => Requirement::All(vec![permission(&[Capability::Read])]),
            // A refused write does not record whether the secret existed. A refused copy, move or transaction does not record its
            // other paths.
            Operation::SecretPut => Requirement::All(vec![permission(&[Capability::Create, Capability::Update])]),
            Operation::SecretCopy | Operation::SecretMove | Operation::SecretTransact | Operation::PolicySimulate => {
                Requirement::Unknown
            }
            operation => match operation.capability() {
                None => Requirement::Nothing,
                Some(capability) => {
                    Requirement::All(vec![permission(capability.singleton()).with_subject_kind(operation, subject)])
                }
            },
        }
    }
}

fn is_folder(subject: &str) -> bool {
    subject.is_empty() || subject.ends_with('/')
}

/// The capabilities of which one is enough, if the operation is a read that `audit` allows too.
fn open_to_auditors(operation: Operation) -> Option<&'static [Capability]> {
    use Operation as O;
    match operation {
        O::PolicyRead | O::PolicyList | O::RoleRead | O::RoleList => Some(&[Capability::Policies, Capability::Audit]),
        O::OffboardRead | O::ScimStatus | O::PersonDuplicates => Some(&[Capability::Identities, Capability::Audit]),
        O::AlertList => Some(&[Capability::Alerts, Capability::Audit]),
        _ => None,
    }
}

/// Converts a record's subject to the path that policies use.
fn policy_path(operation: Operation, subject: &str) -> String {
    let role_path = || creds_prefix(subject.split('/').next().unwrap_or_default());
    match operation {
        // Credentials have a path for each role. Records name the role, or a lease of it.
        Operation::CredsCreate | Operation::CredsRolePut | Operation::CredsRoleDelete => role_path(),
        Operation::CredsRoleList | Operation::LeaseList if !subject.starts_with(&creds_prefix("")) => role_path(),
        _ => subject.to_owned(),
    }
}
