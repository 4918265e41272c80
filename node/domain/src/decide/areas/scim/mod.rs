//! Who may use SCIM, and the provider's token. `users` stores what the provider sends, `access` ends access, and
//! `reactivation` restores it.

mod access;
mod drafts;
mod lost_notices;
mod reactivation;
mod revocations;
mod users;

pub(super) use access::check_first_login;
pub(crate) use lost_notices::refused_notice_records;
pub(in crate::decide) use revocations::with_revocation_alerts;

use crate::areas::credentials::NoRequest;
use crate::areas::entities::ENTITIES_FOLDER;
use crate::areas::scim::{ScimCommand, ScimConnection, ScimEvent, scim_path};
use crate::areas::{AreaEvent, Described};
use crate::decide::identity::admit;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::TokenAttributes;
use crate::ids::{Accessor, PrincipalName, TokenHash};
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::{State, has_groups};
use crate::token::{Login, Token, TokenLimits};

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ScimCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    permit(ctx, command)?;
    let observed = Event::Observed { operation, environment: None, subject: subject.clone() };
    let events = match command {
        ScimCommand::Enable { mount, token, ttl_ms } => enable(ctx, mount, token, *ttl_ms)?,
        ScimCommand::Disable { mount } => {
            let revoked = revocation(ctx, connection(ctx.state, mount)?);
            std::iter::once(to_event(ScimEvent::Disabled { subject, mount: mount.clone() })).chain(revoked).collect()
        }
        ScimCommand::Status => vec![observed],
        ScimCommand::Read { mount } => connection(ctx.state, mount).map(|_| vec![observed])?,
        ScimCommand::Write { mount, id, write } => {
            connection(ctx.state, mount)?;
            return users::write(ctx, mount, *id, write);
        }
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &NoRequest) -> DecideResult {
    match *system_command {}
}

/// The provider's token reads and writes the users of its own mount. It can disable anyone there, so whoever creates it, or writes
/// in its place, must be allowed to manage all entities.
pub(super) fn permit(ctx: &RequestContext<'_>, command: &ScimCommand) -> Result<(), Rejection> {
    if let ScimCommand::Read { mount } | ScimCommand::Write { mount, .. } = command
        && ctx.state.areas.scim.connection(mount).is_some_and(|connection| connection.token == ctx.token.accessor)
    {
        return Ok(());
    }
    let subject = command.describe().2;
    if *command == ScimCommand::Status {
        return ctx.permit_system_read(Capability::Identities, &subject);
    }
    ctx.permit_system(Capability::Identities, &subject)?;
    if matches!(command, ScimCommand::Enable { .. } | ScimCommand::Write { .. }) {
        ctx.permit_system(Capability::Identities, ENTITIES_FOLDER)?;
    }
    Ok(())
}

/// The token has no parent, because the provider must still be able to report leavers after its creator has logged out or left.
fn enable(ctx: &RequestContext<'_>, mount: &str, hash: &TokenHash, ttl_ms: u64) -> Events {
    if !ctx.state.auth_mounts().iter().any(|own| own.path == mount && has_groups(&own.kind)) {
        return Err(Rejection::not_found("OIDC, JWT or LDAP auth mount", mount));
    }
    let subject = scim_path(mount);
    let accessor = Accessor::from_hash(hash);
    let token = Token {
        hash: *hash,
        accessor,
        principal: PrincipalName::parse(&subject)?,
        policies: Vec::new(),
        roles: Vec::new(),
        created: ctx.context.stamp,
        created_by: ctx.token.principal.clone(),
        login: Login::Token,
        mfa: false,
        expires: (ttl_ms > 0).then(|| ctx.context.stamp.plus_ms(ttl_ms)),
        terms: TokenLimits::default(),
    };
    let attributes = TokenAttributes { is_bare: true, ..TokenAttributes::new(accessor) };
    let connection = ScimConnection { mount: mount.to_owned(), token: accessor };
    let mut events = vec![to_event(ScimEvent::Enabled { subject, connection })];
    events.extend(ctx.state.areas.scim.connection(mount).and_then(|earlier| revocation(ctx, earlier)));
    events.extend(ctx.add_attributes(admit(ctx.state, ctx.context, token)?, Some(attributes), true)?);
    Ok(events)
}

/// An expired token is left to `admit`, which may remove it in the same decision.
fn revocation(ctx: &RequestContext<'_>, connection: &ScimConnection) -> Option<Event> {
    let token = ctx.state.token_by_accessor(&connection.token).filter(|token| token.is_valid_at(ctx.context.stamp))?;
    Some(Event::TokenRevoked { accessor: token.accessor, principal: token.principal.clone() })
}

fn connection<'a>(state: &'a State, mount: &str) -> Result<&'a ScimConnection, Rejection> {
    state.areas.scim.connection(mount).ok_or_else(|| Rejection::not_found("SCIM endpoint of the mount", mount))
}

fn to_event(event: ScimEvent) -> Event {
    Event::Area(AreaEvent::Scim(event))
}
