//! Which rights a recorded request needed, as far as its record tells.

use crate::areas::leases::path_under;
use crate::event::{Cause, Event};
use crate::guard::GuardEvent;
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::policy::{Asking, Capability, Verdict};
use crate::state::State;

/// What a request needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Asked {
    /// Nothing but a token, or not even that.
    Nothing,
    /// All of these.
    All(Vec<Right>),
    /// The record does not tell.
    Unknown,
}

/// One right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Right {
    /// Any one of these is enough.
    pub any_of: &'static [Capability],
    /// Where; `None` for the system.
    pub environment: Option<EnvironmentName>,
    /// On what.
    pub subject: String,
    /// Whether `subject` is a prefix, and the right to anything at all below it is enough.
    pub below: bool,
    /// Whether `subject` is a connection, which rules know by two names.
    pub is_connection: bool,
}

impl Right {
    fn new(any_of: &'static [Capability], environment: Option<&EnvironmentName>, subject: impl ToString) -> Right {
        Right { any_of, environment: environment.cloned(), subject: subject.to_string(), below: false, is_connection: false }
    }

    /// Whether the token has it.
    #[must_use]
    pub fn is_held(&self, state: &State, asking: &Asking<'_>) -> bool {
        let judge = |capability: &Capability| match &self.environment {
            Some(environment) if self.below => state.judge_under(asking, *capability, environment, &self.subject),
            Some(environment) if self.is_connection => state.judge_connection(asking, environment, &self.subject),
            environment => state.judge(asking, *capability, environment.as_ref(), &self.subject),
        };
        self.any_of.iter().map(judge).any(|verdict: Verdict| verdict.is_allowed())
    }
}

impl Asked {
    /// What the request of this record needed.
    #[must_use]
    pub fn of(event: &Event) -> Asked {
        let place = |environment: &EnvironmentName, path: &dyn ToString, any_of| {
            Asked::All(vec![Right::new(any_of, Some(environment), path.to_string())])
        };
        match event {
            Event::SecretVersionAdded { environment, path, cause, version, about, .. } => match cause {
                Cause::Promotion { .. } => Asked::Unknown,
                Cause::Patch | Cause::Rollback { .. } => place(environment, path, &[Capability::Update]),
                _ if *version > 1 => {
                    // What is said of a secret stands in the record where it changes.
                    let described = (!about.is_empty()).then_some(&[Capability::Metadata][..]);
                    let needed = std::iter::once(&[Capability::Update][..]).chain(described);
                    Asked::All(needed.map(|any_of| Right::new(any_of, Some(environment), path)).collect())
                }
                _ => place(environment, path, &[Capability::Create]),
            },
            Event::SecretMoved { environment, from, to, .. } | Event::SecretRenamed { environment, from, to, .. } => {
                Asked::All(vec![
                    Right::new(&[Capability::Delete], Some(environment), from),
                    Right::new(&[Capability::Read], Some(environment), from),
                    Right::new(&[Capability::Create], Some(environment), to),
                ])
            }
            // The check of a transaction: the one look of it that is a record of its own.
            Event::Observed { operation: Operation::SecretTransact, environment: Some(environment), subject } => {
                place(environment, subject, &[Capability::List])
            }
            // Its record names the environment and path that were asked about, not what was asked of the system.
            Event::Observed { operation: Operation::PolicyTest, .. } => Asked::Unknown,
            // A login needs no right: its token is the answer.
            event if event.is_login() => Asked::Nothing,
            // Alerts are asked about under their numbers.
            Event::Guard(GuardEvent::AlertAcknowledged { alert }) => {
                Asked::of_operation(Operation::AlertAcknowledge, "", &format!("alert-{alert}"))
            }
            Event::Refused { operation, environment, subject, .. }
            | Event::AnsweredAgain { operation, environment, subject, .. } => {
                Asked::of_operation(*operation, environment, subject)
            }
            event => {
                let what = event.about_what();
                Asked::of_operation(event.operation(), what.environment, what.subject)
            }
        }
    }

    fn of_operation(operation: Operation, environment: &str, subject: &str) -> Asked {
        let named = EnvironmentName::parse(environment).ok();
        if named.is_none() && !environment.is_empty() {
            return Asked::Unknown;
        }
        let right = |any_of| Right::new(any_of, named.as_ref(), place_of(operation, subject));
        let in_system = |name: &str| match operation.capability() {
            None => Asked::Nothing,
            Some(capability) => Asked::All(vec![Right::new(capability.alone(), None, name)]),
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
            operation if operation.is_of_journal() => in_system(""),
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
            | Operation::LeaseForget => Asked::Unknown,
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
            | Operation::SshPasswordRevoke => Asked::Unknown,
            Operation::SecretWatch if !is_folder(subject) => Asked::All(vec![right(&[Capability::Read])]),
            // A refused write does not say whether something stood there; a refused copy, move or transaction not what else it named.
            Operation::SecretPut => Asked::All(vec![right(&[Capability::Create, Capability::Update])]),
            Operation::SecretCopy | Operation::SecretMove | Operation::SecretTransact | Operation::PolicySimulate => {
                Asked::Unknown
            }
            operation => match operation.capability() {
                None => Asked::Nothing,
                Some(capability) => {
                    // A list of what one authority has needs the right to the path of that list, not to something below it.
                    let is_of_one = operation == Operation::PkiList && !subject.ends_with('/');
                    let below = operation.is_asked_below() && !is_of_one;
                    let is_connection =
                        matches!(operation, Operation::ConnectionPut | Operation::ConnectionCheck | Operation::ConnectionDelete);
                    Asked::All(vec![Right { below, is_connection, ..right(capability.alone()) }])
                }
            },
        }
    }
}

fn is_folder(subject: &str) -> bool {
    subject.is_empty() || subject.ends_with('/')
}

/// The path by which rules know what a record names.
fn place_of(operation: Operation, subject: &str) -> String {
    let of_role = || path_under(subject.split('/').next().unwrap_or_default());
    match operation {
        // Credentials have a path for each role. Records name the role, or a lease of it.
        Operation::CredsCreate | Operation::CredsRolePut | Operation::CredsRoleDelete => of_role(),
        Operation::CredsRoleList | Operation::LeaseList if !subject.starts_with(&path_under("")) => of_role(),
        _ => subject.to_owned(),
    }
}
