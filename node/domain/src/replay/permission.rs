//! Which rights a recorded request needed, as far as its record tells.

use crate::areas::leases::creds_prefix;
use crate::event::{Cause, Event};
use crate::guard::GuardEvent;
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::policy::{AccessContext, Capability, Verdict};
use crate::state::State;

/// What a request needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// Nothing but a token, or not even that.
    Nothing,
    /// All of these.
    All(Vec<Permission>),
    /// The record does not tell.
    Unknown,
}

/// One right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permission {
    /// Any one of these is enough.
    pub any_of: &'static [Capability],
    /// Where; `None` for the system.
    pub environment: Option<EnvironmentName>,
    /// On what.
    pub subject: String,
    /// Whether `subject` is a prefix, and the right to anything at all below it is enough.
    pub is_prefix: bool,
    /// Whether `subject` is a connection, which rules know by two names.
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

    /// Whether the token has it.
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
    /// What the request of this record needed.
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
                    // What is said of a secret stands in the record where it changes.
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
            // The check of a transaction: the one look of it that is a record of its own.
            Event::Observed { operation: Operation::SecretTransact, environment: Some(environment), subject } => {
                require(environment, subject, &[Capability::List])
            }
            // Its record names the environment and path that were asked about, not what was asked of the system.
            Event::Observed { operation: Operation::PolicyTest, .. } => Requirement::Unknown,
            // A login needs no right: its token is the answer.
            event if event.is_login() => Requirement::Nothing,
            // Alerts are asked about under their numbers.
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
            // What is done to an environment as a whole is asked of the system, under its name.
            Operation::EnvironmentCreate
            | Operation::EnvironmentDelete
            | Operation::EnvironmentSet
            | Operation::EnvironmentSeal
            | Operation::EnvironmentUnseal
            | Operation::KeyRotate
            | Operation::RuleCheck => in_system(environment),
            // The record says what was asked, which is no path.
            operation if operation.is_journal_query() => in_system(""),
            Operation::AuditProve | Operation::AuditReport => in_system(""),
            Operation::KeyRotateSystem => in_system("system"),
            Operation::AlertTest => in_system("test"),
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
            // Callers need no right to what is their own. The record does not say whether it was.
            Operation::TokenRenew
            | Operation::TokenLookup
            | Operation::UserRead
            | Operation::UserPassword
            | Operation::UserTotpEnrol
            | Operation::UserTotpConfirm
            | Operation::PipelineEnd
            | Operation::PipelineRelease
            | Operation::LeaseRenew
            | Operation::LeaseRevoke
            | Operation::SshPasswordRevoke => Requirement::Unknown,
            Operation::SecretWatch if !is_folder(subject) => Requirement::All(vec![permission(&[Capability::Read])]),
            // A refused write does not say whether something stood there; a refused copy, move or transaction not what else it named.
            Operation::SecretPut => Requirement::All(vec![permission(&[Capability::Create, Capability::Update])]),
            Operation::SecretCopy | Operation::SecretMove | Operation::SecretTransact | Operation::PolicySimulate => {
                Requirement::Unknown
            }
            operation => match operation.capability() {
                None => Requirement::Nothing,
                Some(capability) => {
                    // A list of what one authority has needs the right to the path of that list, not to something below it.
                    let is_single_ca = operation == Operation::PkiList && !subject.ends_with('/');
                    let is_prefix = operation.has_prefix_subject() && !is_single_ca;
                    let is_connection =
                        matches!(operation, Operation::ConnectionPut | Operation::ConnectionCheck | Operation::ConnectionDelete);
                    Requirement::All(vec![Permission { is_prefix, is_connection, ..permission(capability.singleton()) }])
                }
            },
        }
    }
}

fn is_folder(subject: &str) -> bool {
    subject.is_empty() || subject.ends_with('/')
}

/// The path by which rules know what a record names.
fn policy_path(operation: Operation, subject: &str) -> String {
    let role_path = || creds_prefix(subject.split('/').next().unwrap_or_default());
    match operation {
        // Credentials have a path for each role. Records name the role, or a lease of it.
        Operation::CredsCreate | Operation::CredsRolePut | Operation::CredsRoleDelete => role_path(),
        Operation::CredsRoleList | Operation::LeaseList if !subject.starts_with(&creds_prefix("")) => role_path(),
        _ => subject.to_owned(),
    }
}
