//! Attributes what a request issues or sets up to everyone who could use its token. A record names only a principal, which many
//! tokens can share, but its decision names the token.

use super::State;
use super::child_names::set_up_until;
use crate::areas::AreaEvent;
use crate::areas::offboarding::{IssuedCredential, ItemId, ItemKind};
use crate::areas::pki::PkiEvent;
use crate::areas::ssh::{SshEvent, authority_for};
use crate::batch::Decision;
use crate::event::Event;
use crate::ids::{PrincipalName, Revision, Stamp};
use crate::record::RecordContext;
use crate::stored::levels;
use std::collections::BTreeSet;

/// Who could have made a request.
pub(super) struct Requesters<'a> {
    actor: &'a PrincipalName,
    /// The actor, and the direct and indirect creators of the token.
    creators: BTreeSet<PrincipalName>,
    /// Those whose secret id the token may come from.
    issuers: BTreeSet<PrincipalName>,
}

impl State {
    /// `None` if the decision has nothing to attribute. Call it before folding any record, because a request can use up its token.
    pub(super) fn requesters<'a>(&self, decision: &'a Decision) -> Option<Requesters<'a>> {
        let actor = decision.actor.as_ref().filter(|_| levels::tracks_departures(self.members.level()))?;
        let is_attributed = |event: &Event| set_up_until(event).is_some() || certificate_in(event, self.revision).is_some();
        if !decision.events.iter().any(is_attributed) {
            return None;
        }
        let token = decision.accessor.as_ref().and_then(|accessor| self.token_by_accessor(accessor));
        let creators: BTreeSet<PrincipalName> =
            token.into_iter().flat_map(|token| self.lineage_principals(token)).chain([actor]).cloned().collect();
        let issuers = creators.iter().flat_map(|name| self.secret_id_issuers(name, |access| access.ended.is_none())).collect();
        Some(Requesters { actor, creators, issuers })
    }

    /// Updates the holdings of the requesters for one record of their request.
    pub(super) fn track_request(&mut self, requesters: &Requesters<'_>, event: &Event, seq: Revision, stamp: Stamp) {
        let ctx = RecordContext { seq, stamp, actor: Some(requesters.actor), level: self.members.level() };
        if let Some((item, certificate)) = certificate_in(event, seq) {
            for holder in requesters.creators.union(&requesters.issuers) {
                self.track_issued(holder, &item, &certificate, certificate.expires, &ctx);
            }
        }
        if let Some(until) = set_up_until(event) {
            self.track_child_name(requesters.actor, &requesters.creators, until, &ctx);
        }
    }
}

/// The certificate that the record `seq` issues, with the item of its CA.
fn certificate_in(event: &Event, seq: Revision) -> Option<(ItemId, IssuedCredential)> {
    match event {
        Event::Area(AreaEvent::Pki(PkiEvent::Issued { on: target, certificate, .. })) => Some((
            ItemId::within(ItemKind::Certificate, &target.environment, &target.authority),
            IssuedCredential { name: certificate.serial.to_string(), expires: certificate.ends },
        )),
        Event::Area(AreaEvent::Ssh(SshEvent::Signed { place: target, expires, .. })) => Some((
            ItemId::within(ItemKind::SshCertificate, &target.environment, authority_for(&target.name).ok()?),
            IssuedCredential { name: seq.0.to_string(), expires: *expires },
        )),
        _ => None,
    }
}
