//! The three former models of "the same person". They stay only until the table has been compared with them.

mod person;
mod ties;
mod workload_ties;

use super::{ApprovalKind, ApprovalRequest, Party, Purpose, Tie, is_indirect_principal, is_root, next_login};
use crate::areas::administration::{AdminChange, AdminRequest, Grantee};
use crate::areas::changes::{Change, ChangeRequest};
use crate::areas::people::ProviderChange;
use crate::decide::areas::administration::requests as admin;
use crate::decide::{Context, RequestContext, SYSTEM_PRINCIPAL};
use crate::identity::user_principal;
use crate::ids::{PrincipalName, Stamp};
use crate::policy::ROOT;
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;
use std::sync::Arc;
use workload_ties::Participant;

/// One question, with both answers.
pub struct Comparison {
    /// What was asked.
    pub question: &'static str,
    /// The former reason for a tie.
    pub old: Option<String>,
    /// The table's tie.
    pub new: Option<Tie>,
}

impl State {
    /// Asks both models every question about a caller and a request.
    #[must_use]
    pub fn compare_models(&self, token: &Token, request: &ChangeRequest, now: Stamp) -> Vec<Comparison> {
        let ctx = RequestContext { state: self, context: &Context::at(now), token: &Arc::new(token.clone()) };
        let ChangeRequest { requested_by: other, makers: creators, created, approved_by, .. } = request;
        let who = &token.principal;
        let yes = |is: bool| is.then(|| "tied".to_owned());
        let mut all = Vec::new();
        // The former models knew no owners, so a tie through a missing one is not compared.
        let is_comparable =
            |new: &Option<Tie>| new.as_ref().is_none_or(|tie| tie.likeness != Some(crate::state::Likeness::Unowned));
        let mut add = |question, old, new| all.extend(is_comparable(&new).then_some(Comparison { question, old, new }));

        let approval = ApprovalRequest {
            kind: ApprovalKind::EmergencyRotation,
            requested_by: other,
            creators,
            created: *created,
            approved_by,
        };
        let is_repeated = |earlier: &PrincipalName| self.old_are_one(who, earlier, now);
        let approver = Participant::with_token(self, token);
        let earlier = approved_by.iter().filter(|it| !is_repeated(it)).map(|it| Participant::approver(self, it, Some(*created)));
        let mut others = std::iter::once(Participant::requester(self, other, creators, Some(*created))).chain(earlier);
        let old = ctx
            .why_tied(&approval)
            .or_else(|| others.find_map(|it| approver.why_tied(&it)))
            .or_else(|| yes(approved_by.iter().any(is_repeated)));
        let caller = Party::holding(token).with_tokens(now);
        let requester = Party::requester(other, creators).with_tokens(now).since(*created).with_any_session();
        let earlier = approved_by.iter().map(|it| Party::named(it).with_tokens(now).since(*created).with_any_session());
        let new = std::iter::once(requester).chain(earlier).find_map(|it| self.tie(Purpose::Approval, caller, it));
        let is_refused =
            ctx.why_not_independent(&approval).is_some() || approved_by.iter().any(|it| self.are_one_person(who, it, now));
        assert!(is_refused || new.as_ref().is_none_or(Tie::is_by_creation));
        let is_approver = self.check_approver_login(token, super::Assurance::Basic).is_ok();
        if is_approver {
            add("approval", old.clone(), new.clone());
        }
        let by_name = || {
            self.person(who)
                .why_same(&self.person(other))
                .or_else(|| Participant::approver(self, who, None).why_tied(&Participant::requester(self, other, &[], None)))
        };
        let stored = self.tie(Purpose::Approval, Party::named(who), Party::requester(other, &[]));
        add("stored approval", by_name(), stored.clone());
        if let Change::Admin(change) = &request.change {
            let old_admin = why_dependent(self, change, request, who, now);
            let new_admin = admin::tie(self, &change.request, request, who, now);
            if is_approver {
                add("administration", old.or(old_admin.clone()), new.or(new_admin.clone()));
            }
            add("stored administration", by_name().or(old_admin), stored.or(new_admin));
        }
        let named = |purpose| self.tie(purpose, Party::named(who), Party::named(other));
        let controls =
            self.next_login_token(who).is_some_and(|token| !self.has_root(&token) && self.may_log_in_as(&token, other));
        add(
            "readiness",
            yes(controls).or_else(by_name),
            self.tie(Purpose::Approval, Party::named(who), Party::requester(other, &[]).with_any_session()),
        );
        let with_tokens = self.tie(Purpose::Headcount, Party::named(who).with_tokens(now), Party::named(other).with_tokens(now));
        add("headcount", yes(self.old_are_one(who, other, now)), with_tokens);
        add("different people", self.person(who).why_same(&self.person(other)), named(Purpose::Headcount));
        let users = |name| self.person(name).possible_users();
        if !is_root(who) && !is_root(other) {
            add("group member", yes(users(who).intersection(&users(other)).any(|it| !is_root(it))), named(Purpose::GroupMember));
        }
        let reviewer = self.person(who).with_ancestors(self.lineage_principals(token));
        let old = yes(self.controllers(token).contains(other))
            .or_else(|| reviewer.why_same_by_reset(&self.person(other).since(*created)));
        add(
            "incident review",
            old,
            self.tie(Purpose::IncidentReview, Party::holding(token), Party::named(other).since(*created)),
        );
        assert_eq!(reviewer.possible_users(), self.possible_holders(Party::holding(token)));
        assert_eq!(users(who), self.possible_holders(Party::named(who)));
        if self.workload_of(token).is_none() && self.workload_named(who).is_none() {
            let logins = self.areas.entities.all_logins_of(other);
            let new = logins.iter().find_map(|it| self.tie(Purpose::AccessReview, Party::holding(token), Party::named(it)));
            add("access review", approver.why_among(&logins), new);
            if self.workload_named(other).is_none() {
                let is_caller =
                    self.controllers(token).iter().any(|it| it == other || self.duplicate_reason(it, other).is_some());
                let old = yes(is_caller || !self.old_is_impartial(token, [other, other]));
                add("separation", old, self.tie(Purpose::Separation, Party::holding(token), Party::named(other)));
            }
        }
        all
    }

    fn old_are_one(&self, one: &PrincipalName, other: &PrincipalName, now: Stamp) -> bool {
        self.person(one).with_tokens(now).why_same(&self.person(other).with_tokens(now)).is_some()
    }

    /// Whether a token's holder could have logged in under this name. For a person at an identity provider, only the author of an
    /// unconfirmed change could. For a workload, anyone who manages logins could.
    fn may_log_in_as(&self, token: &Token, name: &PrincipalName) -> bool {
        let is_author = |authors: &Vec<PrincipalName>| {
            self.lineage_principals(token).into_iter().any(|own| authors.iter().any(|author| self.is_same_person(own, author)))
        };
        let Some(role) = self.issuer_of(name).filter(|issuer| issuer.is_interactive()) else {
            return is_indirect_principal(name) && self.may_manage_logins(token);
        };
        self.unconfirmed_change(&Grantee::Issuer(role.name.clone())).is_some_and(|change| is_author(&change.authors))
    }

    /// Why a provider change ties the holder of `token` to another participant. `creators` is the creator chain of that
    /// participant's token.
    fn why_tied_by_provider(&self, token: &Token, other: &PrincipalName, creators: &[PrincipalName]) -> Option<String> {
        let is_author =
            |change: &ProviderChange, name: &PrincipalName| change.authors.iter().any(|by| self.is_same_person(by, name));
        let other_change = Grantee::from_principal(other).and_then(|role| self.unconfirmed_change(&role));
        // A team that has set up no approvals trusts its unrestricted administrators.
        let is_behind_both = |change: &ProviderChange| {
            let users = self.person(other).with_ancestors(creators).possible_users();
            let mut behind = users.iter().chain(other_change.into_iter().flat_map(|other_change| &other_change.authors));
            (!change.is_by_unrestricted || self.requires_approvals()) && behind.any(|name| is_author(change, name))
        };
        let own =
            self.provider_changes_behind(token).into_iter().find(|change| is_author(change, other) || is_behind_both(change));
        let change = own.or_else(|| other_change.filter(|change| is_author(change, &token.principal)))?;
        Some(format!("you and {} count as one person, because {}", self.label(other), self.explain_provider_change(change)))
    }
}

fn why_dependent(
    state: &State,
    change: &AdminChange,
    request: &ChangeRequest,
    approver: &PrincipalName,
    now: Stamp,
) -> Option<String> {
    let person = state.person(approver).with_tokens(now);
    let mut requester_side =
        state.person(&request.requested_by).with_ancestors(&request.makers).since(request.created).possible_users();
    for name in parties(state, &change.request, approver) {
        let party = state.person(&name);
        if let Some(why) = party.why_same(&person) {
            return Some(format!("{} cannot vouch for {}, because {why}", state.label(approver), change.request.subject()));
        }
        requester_side.extend(party.possible_users());
    }
    // Other kinds of approval accept a requester and an approver who have a common creator. Here, that creator could use the two
    // logins to grant themselves any policy. That is harmless only if the creator is unrestricted anyway (or was, before being
    // disabled), or if the approver is.
    let has_nothing_to_gain = |name: &PrincipalName| {
        [ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str())
            || state.next_login_token(name).is_some_and(|token| state.is_unrestricted(&token))
            || has_token(state, name, now, |token| state.is_unrestricted(token))
    };
    let has_other_creator = |token: &Token| state.lineage_principals(token).iter().any(|name| *name != approver);
    let mut stored = state.tokens_of(approver).filter(|token| state.is_active_at(token, now));
    if has_nothing_to_gain(approver) && !stored.any(has_other_creator) {
        return None;
    }
    let is_harmless = |name: &PrincipalName| state.areas.entities.all_logins_of(name).iter().any(has_nothing_to_gain);
    if let Some(common) = person.possible_users().iter().find(|name| requester_side.contains(*name) && !is_harmless(name)) {
        return Some(format!("{} created or reset the logins on both sides of this request", state.label(common)));
    }
    // For an approver with an interactive login, the general two-person rule already checks who controlled the identity provider
    // at the time of that login.
    if state.issuer_of(approver).is_some_and(|role| role.is_interactive()) {
        return None;
    }
    let controls =
        |name: &&PrincipalName| !is_harmless(name) && has_token(state, name, now, |token| state.may_log_in_as(token, approver));
    requester_side
        .iter()
        .find(controls)
        .map(|name| format!("{} controls who can log in as {}", state.label(name), state.label(approver)))
}

/// Whether the next login of `who`, or a valid token of theirs, passes the test.
fn has_token(state: &State, who: &PrincipalName, now: Stamp, test: impl Fn(&Token) -> bool) -> bool {
    next_login(&state.identity, who)
        .and_then(|_| state.next_login_token(who))
        .is_some_and(|token| !state.is_disabled(&token) && test(&token))
        || state.tokens_of(who).any(|token| state.is_active_at(token, now) && test(token) && !state.has_outlived_approval(token))
}

fn parties(state: &State, request: &AdminRequest, approver: &PrincipalName) -> BTreeSet<PrincipalName> {
    match request {
        AdminRequest::Confirm(user) => {
            let name = user_principal(user);
            let own = state.areas.entities.all_logins_of(&name);
            let resetters = state.resetters(&name, None);
            if resetters.is_empty() || !own.contains(approver) || state.issuer_of(approver).is_none() {
                return BTreeSet::from([name.clone()]);
            }
            // A user who logs in through single sign-on may confirm their own password login after a reset. They must then be
            // independent only of those who created or reset that login.
            let creators = state.identity.user(user).map(|user| &user.created_by);
            resetters.into_iter().chain(creators).cloned().collect()
        }
        AdminRequest::ConfirmProvider { role, .. } => {
            state.changes_of_provider(role).into_iter().flat_map(|change| &change.authors).cloned().collect()
        }
        AdminRequest::Admit { workload, .. } => {
            let change = workload.grantee().and_then(|role| state.unconfirmed_change(&role));
            change.into_iter().flat_map(|change| &change.authors).cloned().collect()
        }
        _ => BTreeSet::new(),
    }
}
