//! Records and reports the notices that may have missed their leaver: refused, unmatched or ambiguous ones.

use super::{permit, to_event};
use crate::areas::scim::{ScimCommand, ScimEvent, ScimUser, scim_path};
use crate::areas::{AreaCommand, Recorded};
use crate::command::Command;
use crate::decide::{Context, RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{Accessor, PrincipalName};
use crate::operation::Operation;
use crate::rejection::{Rejection, RejectionKind};
use crate::state::State;

/// Most logins that an alert names.
const NAMED_MAX: usize = 5;

/// The records that accompany the refusal of a provider's request. Only a caller who presents a provider's present or replaced token,
/// or who may write its users, can cause any.
pub(crate) fn refused_notice_records(state: &State, context: &Context, command: &Command, rejection: &Rejection) -> Vec<Event> {
    let scim_command = match command {
        Command::Area(command) => match &**command {
            AreaCommand::Scim(command @ (ScimCommand::Read { .. } | ScimCommand::Write { .. })) => Some(command),
            _ => return Vec::new(),
        },
        Command::Malformed { operation: Operation::ScimRead | Operation::ScimWrite | Operation::ScimNotice, .. } => None,
        _ => return Vec::new(),
    };
    let scim = &state.areas.scim;
    let provider = context.credential.as_ref().and_then(|hash| scim.mount_of_token(Accessor::from_hash(hash)));
    let mount = match (rejection.kind(), scim_command) {
        // A provider looks a user up first, so even a refused read stops a notice.
        (RejectionKind::Unauthenticated, _) => return provider.map(|mount| invalid_token(state, mount)).unwrap_or_default(),
        // The provider gets 429, and sends it again.
        (RejectionKind::Throttled | RejectionKind::Unavailable, _) => None,
        (_, Some(command @ ScimCommand::Write { mount, id, write })) if write.is_deactivation() && !scim.has_deleted(*id) => {
            let caller = state.authenticate(context.credential.as_ref(), context.address, context.stamp);
            let is_permitted = caller.is_ok_and(|token| permit(&RequestContext { state, context, token }, command).is_ok());
            scim.connection(mount).filter(|_| is_permitted).map(|connection| connection.mount.as_str()).or(provider)
        }
        _ => provider.filter(|_| matches!(command, Command::Malformed { operation: Operation::ScimNotice, .. })),
    };
    let Some(mount) = mount else { return Vec::new() };
    let text = format!(
        "A request of the identity provider of the mount {mount} was refused, and may have reported a leaver, who keeps their \
         access. Find it in the provider's log, and run `holdfast offboard NAME --revoke`. The reason: {rejection}"
    );
    refusal(state, mount, "refused notice", text)
}

/// The records of a notice that matches no login. There are none if every login belongs to another user: the leaver never logged in.
/// A first synchronization creates everyone who has ever left, and has not covered all logins yet, so it raises no alert.
pub(super) fn unmatched(state: &State, user: &ScimUser, was_active: bool) -> Vec<Event> {
    let unowned = state.unowned_logins().into_iter().filter(|unowned| unowned.providers.contains(&user.mount));
    let mut suspects: Vec<PrincipalName> = unowned.map(|unowned| unowned.login).collect();
    if was_active {
        suspects.extend(state.logins_without_scim(&user.mount).into_iter().cloned());
    }
    if suspects.is_empty() {
        return Vec::new();
    }
    let subject = scim_path(&user.mount);
    let user_name = user.attributes.user_name.clone();
    let named: Vec<String> = suspects.iter().take(NAMED_MAX).map(|login| state.label(login)).collect();
    let text = format!(
        "Nobody was disabled: the identity provider reported that {user_name} has left, but no login matches. If one of the logins \
         that the provider cannot end is theirs, run `holdfast offboard LOGIN --revoke`. Those logins ({}): {}",
        suspects.len(),
        named.join(", ")
    );
    let raised = alert(state, AlertKind::Offboarding, Severity::Warning, &format!("{subject} {user_name}"), text);
    record(state, ScimEvent::Unmatched { subject, user_name }).into_iter().chain(raised.filter(|_| was_active)).collect()
}

/// The records of a notice that has disabled a login which may belong to another, active user.
pub(super) fn contested(state: &State, user: &ScimUser, login: &PrincipalName) -> Vec<Event> {
    let subject = scim_path(&user.mount);
    let user_name = user.attributes.user_name.clone();
    let text = format!(
        "{} was disabled because the identity provider reported that {user_name} has left, but an active user matches that login \
         equally well. If it is theirs, admit them with `holdfast entity enable`. Map externalId to the subject.",
        state.label(login)
    );
    let raised = alert(state, AlertKind::Offboarding, Severity::Critical, &format!("{subject} {user_name}"), text);
    std::iter::once(to_event(ScimEvent::Ambiguous { subject, user_name })).chain(raised).collect()
}

/// The event, if all members can decode it.
pub(super) fn record(state: &State, event: ScimEvent) -> Option<Event> {
    state.check_level(event.operation()).is_ok().then(|| to_event(event))
}

fn invalid_token(state: &State, mount: &str) -> Vec<Event> {
    let text = format!(
        "A request with an expired, revoked or replaced SCIM token of the mount {mount} was refused, so leavers may keep their \
         access. Enter a token from `holdfast scim enable {mount}` at the identity provider, and repeat its failed requests."
    );
    refusal(state, mount, "invalid token", text)
}

fn refusal(state: &State, mount: &str, topic: &str, text: String) -> Vec<Event> {
    let subject = scim_path(mount);
    let raised = alert(state, AlertKind::Offboarding, Severity::Critical, &format!("{subject} {topic}"), text);
    record(state, ScimEvent::Refused { subject }).into_iter().chain(raised).collect()
}
