//! Finds everyone who may act in a name. It is the only code that reads creators, resets and provider changes to tell people apart.

use super::is_root;
use super::table::Link;
use crate::areas::administration::{Grantee, Workload};
use crate::identity::{Issuer, LoginSource};
use crate::ids::{PrincipalName, Stamp};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

/// A requester, approver or reviewer, and how much is known about the way in which they act.
#[derive(Clone, Copy, Debug)]
pub struct Party<'a> {
    name: &'a PrincipalName,
    token: Option<&'a Token>,
    creators: &'a [PrincipalName],
    tokens_at: Option<Stamp>,
    since: Option<Stamp>,
    has_any_session: bool,
    is_admitted: bool,
    has_any_creators_token: bool,
}

impl<'a> Party<'a> {
    /// The login of this name.
    #[must_use]
    pub fn named(name: &'a PrincipalName) -> Party<'a> {
        Party {
            name,
            token: None,
            creators: &[],
            tokens_at: None,
            since: None,
            has_any_session: false,
            is_admitted: true,
            has_any_creators_token: false,
        }
    }

    /// The holder of this token.
    #[must_use]
    pub fn holding(token: &'a Token) -> Party<'a> {
        Party { token: Some(token), ..Party::named(&token.principal) }
    }

    /// The author of a request. Its token may be gone by now, so the request has recorded that token's `creators`.
    #[must_use]
    pub fn requester(name: &'a PrincipalName, creators: &'a [PrincipalName]) -> Party<'a> {
        Party { creators, ..Party::named(name).without_admission() }
    }

    /// They may also act with any token in their name that is valid at `now`.
    #[must_use]
    pub fn with_tokens(self, now: Stamp) -> Party<'a> {
        Party { tokens_at: Some(now), ..self }
    }

    /// They may have acted from this time on, so a reset that was undone after it still applies.
    #[must_use]
    pub fn since(self, since: Stamp) -> Party<'a> {
        Party { since: Some(since), ..self }
    }

    /// It is unknown when they logged in, so an unconfirmed change of their provider applies.
    #[must_use]
    pub fn with_any_session(self) -> Party<'a> {
        Party { has_any_session: true, ..self }
    }

    /// Each recorded creator may have issued the token, even one that is known to have created the login.
    #[must_use]
    pub fn with_any_creators_token(self) -> Party<'a> {
        Party { has_any_creators_token: true, ..self }
    }

    /// If it is a workload, no admission vouches for those who run it.
    #[must_use]
    pub fn without_admission(self) -> Party<'a> {
        Party { is_admitted: false, ..self }
    }
}

/// Someone who may act in a name.
#[derive(Clone, Debug)]
pub struct Controller {
    /// One of their logins.
    pub name: PrincipalName,
    /// What they did.
    pub link: Link,
    /// The login that they did it to: the party's own, or that of someone who issued one of its tokens.
    pub over: PrincipalName,
    /// The login role, if the link is about its provider.
    pub(super) role: Option<Grantee>,
}

/// Everyone who may act in a name.
#[derive(Clone, Debug)]
pub(super) struct Control<'a> {
    pub(super) party: Party<'a>,
    pub(super) controllers: Vec<Controller>,
}

impl Control<'_> {
    /// Whether an admission answers for this controller, because it is the approving workload itself.
    pub(super) fn is_admitted(&self, controller: &Controller) -> bool {
        self.party.is_admitted && controller.link == Link::Own
    }

    fn add(&mut self, link: Link, over: &PrincipalName, names: impl IntoIterator<Item = PrincipalName>) {
        let others = names.into_iter().filter(|name| name != over);
        self.controllers.extend(others.map(|name| Controller { name, link, over: over.clone(), role: None }));
    }
}

impl State {
    /// Everyone who may act as this party, each with the link by which they can.
    pub(super) fn control<'a>(&'a self, party: Party<'a>) -> Control<'a> {
        let name = party.name;
        let own = Controller { name: name.clone(), link: Link::Own, over: name.clone(), role: None };
        let mut control = Control { party, controllers: vec![own] };
        let is_active = |token: &&Token| party.tokens_at.is_some_and(|now| self.is_active_at(token, now));
        let tokens: Vec<&Token> = self.tokens_of(name).filter(is_active).collect();
        let since = if tokens.iter().any(|token| self.outlives_resets(token)) { Some(Stamp(0)) } else { party.since };

        let mut logins = BTreeSet::from([name]);
        logins.extend(tokens.iter().copied().chain(party.token).flat_map(|token| self.lineage_principals(token)));
        logins.extend(self.add_recorded_creators(&mut control));
        control.add(Link::Created, name, logins.iter().copied().cloned());
        for login in logins {
            self.add_credentials(&mut control, login, since);
        }
        if self.may_be_kept_by_inviter(name) {
            control.add(Link::Invited, name, self.creators_of(name));
        }
        let approving = match party.token {
            Some(token) => vec![token],
            None => tokens.into_iter().filter(|_| party.is_admitted).collect(),
        };
        for token in approving.into_iter().filter(|token| self.is_admitted_token(token)) {
            control.add(Link::IssuedToken, name, self.lineage_principals(token).into_iter().cloned());
        }
        self.add_provider_authors(&mut control);
        control
    }

    /// The names of everyone who may hold the party's credentials, with all logins of its owner and its creators.
    pub(crate) fn possible_holders(&self, party: Party<'_>) -> BTreeSet<PrincipalName> {
        let names = |controller: Controller| match controller.link {
            Link::Own | Link::Created => self.areas.entities.all_logins_of(&controller.name),
            Link::Reset => [controller.name].into(),
            _ => BTreeSet::new(),
        };
        self.control(party).controllers.into_iter().flat_map(names).collect()
    }

    /// The name itself, and those who created its login, directly or through others.
    pub(super) fn creators_of(&self, name: &PrincipalName) -> BTreeSet<PrincipalName> {
        let admission = self.workload_named(name).and_then(|workload| self.areas.administration.admission(&workload));
        let recorded = self.created_under(name).iter().chain(admission.into_iter().flat_map(|admission| &admission.creators));
        self.with_creators(vec![name]).into_iter().chain(recorded.cloned()).collect()
    }

    fn add_credentials(&self, control: &mut Control<'_>, login: &PrincipalName, since: Option<Stamp>) {
        let creators = self.creators_of(login);
        let resetters: Vec<PrincipalName> = self.resetters(login, since).into_iter().cloned().collect();
        let is_other = |by: &&PrincipalName| self.areas.entities.all_logins_of(by).is_disjoint(&creators);
        control.add(Link::ResetOthers, login, resetters.iter().filter(is_other).cloned());
        control.add(Link::Reset, login, resetters);
        control.add(Link::Created, login, creators);
    }

    /// Adds the issuers of a request's token, and returns them. The request has recorded them together with the creators of the login.
    fn add_recorded_creators<'a>(&self, control: &mut Control<'a>) -> Vec<&'a PrincipalName> {
        let Party { name, creators, .. } = control.party;
        if creators.is_empty() {
            return Vec::new();
        }
        let of_login = self.login_controllers(name);
        // The record cannot tell a user's inviter from the issuer of a token in their name.
        let may_be_token = control.party.has_any_creators_token
            || (self.may_be_kept_by_inviter(name) && self.tokens_of(name).any(|token| self.workload_of(token).is_some()));
        let (issuers, inviters): (Vec<_>, Vec<_>) = creators.iter().partition(|by| may_be_token || !of_login.contains(*by));
        let behind = issuers.iter().flat_map(|by| std::iter::once(*by).chain(self.created_under(by)));
        control.add(Link::IssuedToken, name, behind.cloned());
        // A workload that created the requester may have kept the login, however long ago that was.
        control.add(Link::Invited, name, inviters.into_iter().filter(|by| self.workload_named(by).is_some()).cloned());
        issuers
    }

    fn add_provider_authors(&self, control: &mut Control<'_>) {
        let party = control.party;
        let mut changes = party.token.map(|token| self.provider_changes_behind(token)).unwrap_or_default();
        if party.has_any_session {
            let people = party.creators.iter().filter(|by| self.issuer_of(by).is_some_and(Issuer::is_interactive));
            let roles = people.chain([party.name]).filter_map(Grantee::from_principal);
            changes.extend(roles.filter_map(|role| self.unconfirmed_change(&role)));
        }
        for change in changes {
            let untrusted = (!self.is_trusted_change(change)).then_some(Link::UntrustedChange);
            for link in std::iter::once(Link::ChangedProvider).chain(untrusted) {
                let author = |name: &PrincipalName| Controller {
                    name: name.clone(),
                    link,
                    over: party.name.clone(),
                    role: Some(change.role.clone()),
                };
                control.controllers.extend(change.authors.iter().map(author));
            }
        }
    }

    fn is_admitted_token(&self, token: &Token) -> bool {
        let workload = self.workload_of(token).filter(|workload| matches!(workload, Workload::Token(_)));
        workload.is_some_and(|workload| self.areas.administration.admission(&workload).is_some())
    }

    /// Whether a user could be an administrator's second account: they were created or reset after the first folder was
    /// protected, and nobody has confirmed them.
    pub(super) fn needs_confirmation(&self, name: &PrincipalName) -> bool {
        let Some(since) = self.areas.changes.protected_since() else { return false };
        let is_reset = !self.resetters(name, None).is_empty()
            && self.areas.credentials.history(name).is_some_and(|history| since < history.replaced);
        is_reset || self.is_new_user(name)
    }

    /// Whether a user's inviter may have kept the login, to approve for a workload or token of their own. Users who existed at the
    /// upgrade to admissions are exempt, so that they keep approving what they could.
    pub(super) fn may_be_kept_by_inviter(&self, name: &PrincipalName) -> bool {
        let Some(LoginSource::User(user)) = self.identity.login_source(name) else { return false };
        self.is_new_user(name) && self.areas.administration.upgraded_at.is_none_or(|upgraded| upgraded < user.created)
    }

    /// Whether someone other than root created this user after the first folder was protected, and nobody has confirmed them.
    fn is_new_user(&self, name: &PrincipalName) -> bool {
        let Some(LoginSource::User(user)) = self.identity.login_source(name) else { return false };
        self.areas.changes.protected_since().is_some_and(|since| since < user.created)
            && !is_root(&user.created_by)
            && self.confirmed_at(name).is_none()
    }

    /// The principals who may have created this user indirectly, by using a login or token that they had created or reset.
    pub(crate) fn created_under(&self, user: &PrincipalName) -> &[PrincipalName] {
        self.areas.credentials.history(user).map(|history| history.created_under.as_slice()).unwrap_or_default()
    }

    /// Whether the token depends on no login, so that a new password does not revoke it.
    pub(crate) fn outlives_resets(&self, token: &Token) -> bool {
        !self.lineage(token).any(|token| token.login.is_auth_method())
    }

    /// The principals who may know a user's credentials because they reset them, now or at any time after `since`.
    ///
    /// `root` is excluded. It can change every approval rule anyway, and a reset by `root` is how a team makes a login
    /// independent again.
    #[must_use]
    pub fn resetters<'a>(&'a self, user: &'a PrincipalName, since: Option<Stamp>) -> Vec<&'a PrincipalName> {
        let mut names: Vec<_> = match self.areas.credentials.history(user) {
            Some(history) if since.is_some_and(|since| since < history.replaced) => {
                history.reset_by.iter().chain(&history.formerly).collect()
            }
            Some(history) => history.reset_by.iter().collect(),
            None => self.areas.break_glass.password_setters(user).collect(),
        };
        names.retain(|name| *name != user && !is_root(name));
        names
    }
}
