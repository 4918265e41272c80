//! Finds and explains a tie between an approver and the other participants of a request.

use super::super::ApprovalRequest;
use crate::decide::RequestContext;
use crate::identity::LoginSource;
use crate::ids::{PrincipalName, Stamp};

impl RequestContext<'_> {
    /// Why one person may control both the caller and the requester or an earlier approver.
    pub(super) fn why_tied(&self, request: &ApprovalRequest<'_>) -> Option<String> {
        let ApprovalRequest { kind, requested_by, creators: chain, created: requested_at, approved_by } = *request;
        let participants = std::iter::once(requested_by).chain(approved_by);
        let mut others = participants.filter(|other| **other != self.token.principal);
        if let Some(why) = others.find_map(|other| self.state.why_tied_by_provider(self.token, other, chain)) {
            return Some(why);
        }
        if let Some(why) = self.why_requester(kind.noun(), requested_by, chain) {
            return Some(why + &self.how_to_confirm(requested_by, requested_at));
        }
        let state = self.state;
        let now = self.context.stamp;
        let caller = state.person(&self.token.principal).with_tokens(now);
        // The requester's token may be gone by now.
        let login_controllers = state.login_controllers(requested_by);
        let requester = state
            .person(requested_by)
            .with_tokens(now)
            .with_ancestors(chain.iter().filter(|name| !login_controllers.contains(*name)));
        if let Some(why) = caller.why_same(&requester.since(requested_at)) {
            let advice = self.how_to_confirm(requested_by, requested_at);
            let requested_by = state.label(requested_by);
            return Some(format!(
                "you and the requester {requested_by} count as one person, because {why}: ask another approver{advice}"
            ));
        }
        approved_by.iter().filter(|other| *other != caller.name).find_map(|other| {
            let earlier = state.person(other).with_tokens(now).since(requested_at);
            let why = caller.why_same_by_reset(&earlier).or_else(|| caller.why_duplicate_of(&earlier))?;
            let other = state.label(other);
            Some(format!("{other} has already approved it, and you count as one person, because {why}: ask another approver"))
        })
    }

    /// Why the caller controls the token that requested `what`, or the requester controls the caller's.
    fn why_requester(&self, what: &str, requested_by: &PrincipalName, creators: &[PrincipalName]) -> Option<String> {
        let who = &self.token.principal;
        // The requester may have created the caller's token under another name.
        let is_requester = who == requested_by || self.state.areas.entities.all_logins_of(who).contains(requested_by);
        if !is_requester && self.state.controllers(self.token).contains(requested_by) {
            let requested_by = self.state.label(requested_by);
            let who = self.state.label(who);
            return Some(format!(
                "{requested_by} requested it and also created the user or token of {who}, so both count as one person. Ask an approver whose \
                 login {requested_by} did not create"
            ));
        }
        if is_requester {
            return Some(format!("the requester of {what} cannot approve it: another principal must"));
        }
        let all_names = self.state.areas.entities.all_logins_of(who);
        if creators.iter().any(|creator| all_names.contains(creator)) {
            return Some(format!("the creator of the token that requested {what} cannot approve it: another principal must"));
        }
        let controls_login =
            !self.holds_root() && creators.iter().chain([requested_by]).any(|name| self.state.may_log_in_as(self.token, name));
        controls_login.then(|| {
            "it was requested through a machine, issuer or certificate login that you control, so you cannot approve it: \
             another principal must"
                .to_owned()
        })
    }

    /// Returns advice on how to confirm that the caller and the requester are two people, if one invited the other or reset their
    /// credentials. Empty if they are linked in another way.
    fn how_to_confirm(&self, requester: &PrincipalName, requested_at: Stamp) -> String {
        let state = self.state;
        let own = &self.token.principal;
        let depends = |(user, on): &(&PrincipalName, &PrincipalName)| {
            matches!(state.identity.login_source(user), Some(LoginSource::User(_)))
                && !state.areas.entities.all_logins_of(user).contains(*on)
                && state.person(user).possible_users().contains(*on)
        };
        let tied = [(own, requester), (requester, own)].into_iter().find(depends);
        if tied.is_none() && own != requester && state.confirmed_at(requester).is_some_and(|confirmed| requested_at < confirmed) {
            let requester = state.label(requester);
            return format!(". The request is older than the confirmation of {requester}, who can cancel and repeat it");
        }
        tied.map_or_default(|(user, _)| {
            format!(". If you are two people, have that confirmed for later requests: `holdfast user confirm {user} --propose`")
        })
    }
}
