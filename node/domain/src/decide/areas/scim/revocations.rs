//! Reports the revocation of a provider's token. The provider is then refused, and leavers keep their access unnoticed.

use super::lost_notices::record;
use crate::areas::AreaEvent;
use crate::areas::offboarding::OffboardingEvent;
use crate::areas::scim::ScimEvent;
use crate::decide::{CommandReply, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::IdentityEvent;
use crate::state::State;
use crate::token::Token;

/// Adds a record and an alert for each provider whose token a decision revokes, unless it also disables SCIM or replaces the token.
pub(in crate::decide) fn with_revocation_alerts(
    state: &State,
    decision: (Vec<Event>, CommandReply),
) -> (Vec<Event>, CommandReply) {
    let (mut events, reply) = decision;
    for connection in state.areas.scim.connections() {
        let Some(token) = state.scim_token(connection) else { continue };
        let mount = &connection.mount;
        if events.iter().any(|event| revokes(event, token)) && !events.iter().any(|event| configures(event, mount)) {
            let text = format!(
                "The SCIM token of the mount {mount} was revoked, so its identity provider cannot report who has left. Run \
                 `holdfast scim enable {mount}`, and enter the new token at the provider."
            );
            events.extend(record(state, ScimEvent::TokenLost { subject: token.principal.to_string() }));
            events.extend(alert(state, AlertKind::Offboarding, Severity::Critical, token.principal.as_str(), text));
        }
    }
    (events, reply)
}

/// The token has no parent, so only an event that names it or its principal revokes it.
fn revokes(event: &Event, token: &Token) -> bool {
    match event {
        Event::TokenRevoked { accessor, .. } | Event::Identity(IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
            *accessor == token.accessor
        }
        Event::Area(AreaEvent::Offboarding(OffboardingEvent::TokensRevoked { principal })) => *principal == token.principal,
        _ => false,
    }
}

fn configures(event: &Event, wanted: &str) -> bool {
    match event {
        Event::Area(AreaEvent::Scim(ScimEvent::Enabled { connection, .. })) => connection.mount == wanted,
        Event::Area(AreaEvent::Scim(ScimEvent::Disabled { mount, .. })) => mount == wanted,
        _ => false,
    }
}
