//! Decides whether an approval counts. Every kind of request asks here.
//!
//! The approver must be independent of the other participants, and must be a person, the root token or an admitted workload.
//! Whether a policy allows the approval is a separate question, which each kind answers first.

use super::control::Party;
use super::table::{Link, Meeting, Purpose};
use super::ties::Tie;
use crate::areas::administration::{AdminRequest, AdmissionSource, Workload};
use crate::areas::changes::{Change, ChangeRequest};
use crate::decide::RequestContext;
use crate::decide::areas::administration::requests as admin;
use crate::ids::{PrincipalName, Stamp};
use crate::rejection::{Access, Rejection, RejectionKind, SYSTEM};
use crate::state::State;
use crate::token::Token;

/// A request that is to be approved.
pub(crate) struct ApprovalRequest<'a> {
    pub(crate) kind: ApprovalKind<'a>,
    pub(crate) requested_by: &'a PrincipalName,
    /// The creators of the token with which it was requested.
    pub(crate) creators: &'a [PrincipalName],
    pub(crate) created: Stamp,
    pub(crate) approved_by: &'a [PrincipalName],
}

#[derive(Clone, Copy)]
pub(crate) enum ApprovalKind<'a> {
    Change(&'a ChangeRequest),
    Promotion { is_protected: bool },
    EmergencyRotation,
    BreakGlass,
}

/// Which logins can approve a kind of request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Assurance {
    /// People and admitted workloads.
    Basic,
    /// Confirmed people and admitted workloads.
    Protected,
    /// Confirmed people.
    Confirmation,
    /// People, with the token of the login itself. They need no confirmation, so that a missing one cannot prolong an outage.
    BreakGlass,
}

/// Why an approval does not count.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApprovalRefusal {
    /// One person may control the approver and another participant.
    #[error("{0}")]
    Tied(String),
    #[error("the login that created this token has lost its policy for approving")]
    PolicyLost,
    #[error("your login must be confirmed, because {0}")]
    UnconfirmedProvider(String),
    #[error(
        "{0} was created or reset after the first folder was protected, and must be confirmed as a separate person: run \
         `holdfast user confirm {0} --propose`, and ask another approver"
    )]
    UnconfirmedUser(PrincipalName),
    #[error("this approval needs a person's own login: run `holdfast login`")]
    NotAPerson,
    #[error(
        "this approval needs a person's own login, or a workload that is admitted for it. Run `holdfast login`, or have two \
         people admit this one with `holdfast user confirm {0} --propose`"
    )]
    NotAdmitted(Workload),
    #[error(
        "{0} has changed since it was admitted as an approver. Two people can admit it again with \
         `holdfast user confirm {0} --propose`"
    )]
    AdmissionLapsed(Workload),
    #[error("this token is older than the admission of {0} as an approver: log in again")]
    LoginBeforeAdmission(Workload),
}

impl ApprovalKind<'_> {
    pub(super) fn noun(self) -> &'static str {
        match self {
            ApprovalKind::Change(_) => "a change",
            ApprovalKind::Promotion { .. } => "a promotion",
            ApprovalKind::EmergencyRotation => "an emergency",
            ApprovalKind::BreakGlass => "emergency access",
        }
    }

    fn assurance(self) -> Assurance {
        match self {
            ApprovalKind::Change(ChangeRequest { change: Change::Admin(change), .. }) => match change.request {
                AdminRequest::Grant(_) | AdminRequest::Delegate(_) | AdminRequest::Access(_) => Assurance::Basic,
                AdminRequest::Edit(_) | AdminRequest::Remove(_) => Assurance::Protected,
                AdminRequest::Confirm(_) | AdminRequest::ConfirmProvider { .. } | AdminRequest::Admit { .. } => {
                    Assurance::Confirmation
                }
            },
            ApprovalKind::Change(_) | ApprovalKind::Promotion { is_protected: true } => Assurance::Protected,
            ApprovalKind::Promotion { is_protected: false } | ApprovalKind::EmergencyRotation => Assurance::Basic,
            ApprovalKind::BreakGlass => Assurance::BreakGlass,
        }
    }
}

impl RequestContext<'_> {
    /// Checks that the caller's approval of a request counts.
    pub(crate) fn check_approval(&self, request: &ApprovalRequest<'_>) -> Result<(), ApprovalRefusal> {
        if self.state.has_outlived_approval(self.token) {
            return Err(ApprovalRefusal::PolicyLost);
        }
        if let Some(why) = self.why_not_independent(request) {
            return Err(ApprovalRefusal::Tied(why));
        }
        self.state.check_approver_login(self.token, request.kind.assurance())
    }

    /// The refusal for a caller who is tied to the requester, to an earlier approver, or to the subject of an administrative change.
    pub(super) fn why_not_independent(&self, request: &ApprovalRequest<'_>) -> Option<String> {
        const ASK: &str = ": ask another approver";
        let state = self.state;
        let now = self.context.stamp;
        let ApprovalRequest { kind, requested_by, creators, created, approved_by } = *request;
        let caller = Party::holding(self.token).with_tokens(now);
        let requester = Party::requester(requested_by, creators).with_tokens(now).since(created).with_any_session();
        // The author of a provider change is not trusted with the requester's inviter either.
        let through_inviter = || {
            let ties = state.ties(Purpose::Approval, caller, requester.with_any_creators_token());
            ties.into_iter().find(|tie| tie.caller.link == Link::UntrustedChange && tie.row.meeting == Meeting::Person)
        };
        let is_changed = !state.provider_changes_behind(self.token).is_empty();
        if let Some(tie) = state.tie(Purpose::Approval, caller, requester).or_else(|| is_changed.then(through_inviter).flatten())
        {
            return Some(if tie.is_same_entity() {
                format!("the requester of {} cannot approve it: another principal must", kind.noun())
            } else {
                let why = state.explain_tie(&tie, ASK);
                format!("you and the requester {} count as one person, because {why}", state.label(requested_by))
            });
        }
        for other in approved_by.iter().filter(|other| **other != self.token.principal) {
            let ties =
                state.ties(Purpose::Approval, caller, Party::named(other).with_tokens(now).since(created).with_any_session());
            // A second approval by the same person is not a refusal. Each kind reports it as a repetition.
            if let Some(tie) = ties.first().filter(|_| !ties.iter().all(Tie::is_by_creation)) {
                let why = state.explain_tie(tie, ASK);
                return Some(format!(
                    "{} has already approved it, and you count as one person, because {why}",
                    state.label(other)
                ));
            }
        }
        let ApprovalKind::Change(request @ ChangeRequest { change: Change::Admin(change), .. }) = kind else { return None };
        let tie = admin::tie(state, &change.request, request, &self.token.principal, now)?;
        let why = state.explain_tie(&tie, ": ask another administrator");
        Some(format!("{} cannot vouch for {}, because {why}", state.label(&self.token.principal), change.request.subject()))
    }

    /// Explains a failed lookup of the request `subject`, if the caller cannot see it because they have lost their policy for
    /// approving. The answer does not depend on whether the request exists.
    pub(crate) fn explain_hidden_request(&self, subject: String, rejection: Rejection) -> Rejection {
        if rejection.kind() != RejectionKind::NotFound || !self.state.has_outlived_approval(self.token) {
            return rejection;
        }
        let principal = self.token.principal.to_string();
        let access = Access { principal, capability: "approve".into(), subject, environment: SYSTEM.into() };
        Rejection::denied(access, ApprovalRefusal::PolicyLost.to_string())
    }
}

impl State {
    /// The part of [`RequestContext::check_approval`] that does not depend on who made the request.
    pub(crate) fn check_approver_login(&self, token: &Token, assurance: Assurance) -> Result<(), ApprovalRefusal> {
        let needs_confirmation = matches!(assurance, Assurance::Protected | Assurance::Confirmation);
        if needs_confirmation && let Some(change) = self.provider_changes_behind(token).first() {
            return Err(ApprovalRefusal::UnconfirmedProvider(self.explain_provider_change(change)));
        }
        let is_from_login = self.origin(token).login.is_auth_method();
        match (self.workload_of(token), assurance) {
            (None, Assurance::BreakGlass) if token.login.is_auth_method() => Ok(()),
            (_, Assurance::BreakGlass) => Err(ApprovalRefusal::NotAPerson),
            (None, _) if needs_confirmation && is_from_login && self.needs_confirmation(&token.principal) => {
                Err(ApprovalRefusal::UnconfirmedUser(token.principal.clone()))
            }
            (None, _) => self.check_root_issued(token),
            (Some(workload), _) => self.check_workload(token, workload, assurance),
        }
    }

    /// Whether an approval that `who` gave earlier still counts, as far as names can tell.
    pub(crate) fn approval_still_counts(&self, who: &PrincipalName, requested_by: &PrincipalName, now: Stamp) -> bool {
        let is_admitted = |token: &Token| self.check_approver_login(token, Assurance::Basic).is_ok();
        let has_login = self.recorded_login(who, now).is_some_and(|token| is_admitted(&token))
            || self.tokens_of(who).any(|token| self.is_active_at(token, now) && is_admitted(token));
        has_login && self.tie(Purpose::Approval, Party::named(who), Party::requester(requested_by, &[])).is_none()
    }

    /// A token that the root token issued needs no admission. It has one only if someone has widened its policies since.
    fn check_root_issued(&self, token: &Token) -> Result<(), ApprovalRefusal> {
        let workload = Workload::Token(self.origin(token).accessor);
        match self.areas.administration.admission(&workload) {
            Some(admission) if !self.has_only_admitted_permissions(token, admission) => {
                Err(ApprovalRefusal::AdmissionLapsed(workload))
            }
            _ => Ok(()),
        }
    }

    fn check_workload(&self, token: &Token, workload: Workload, assurance: Assurance) -> Result<(), ApprovalRefusal> {
        // These could not approve protected changes before admissions existed, so only a confirmation lets them.
        let needs_confirmation = assurance != Assurance::Basic
            && self.areas.changes.protected_since().is_some()
            && matches!(workload, Workload::Machine(_) | Workload::Token(_));
        if assurance == Assurance::Confirmation {
            return Err(ApprovalRefusal::NotAPerson);
        }
        match self.areas.administration.admission(&workload) {
            None => Err(ApprovalRefusal::NotAdmitted(workload)),
            Some(admission) if needs_confirmation && admission.source != AdmissionSource::Confirmation => {
                Err(ApprovalRefusal::NotAdmitted(workload))
            }
            Some(admission)
                if !self.is_current(&workload, admission) || !self.has_only_admitted_permissions(token, admission) =>
            {
                Err(ApprovalRefusal::AdmissionLapsed(workload))
            }
            Some(admission) if self.origin(token).created < admission.logins_from => {
                Err(ApprovalRefusal::LoginBeforeAdmission(workload))
            }
            Some(_) => Ok(()),
        }
    }
}
