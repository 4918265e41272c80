//! Initializes a new cluster: its keys, environments and root token.

use super::{CommandReply, Context};
use crate::command::BootstrapSpec;
use crate::event::Event;
use crate::ids::{Accessor, PolicyName, PrincipalName, Stamp, TokenHash};
use crate::limits;
use crate::migration::start_at_level;
use crate::policy::ROOT;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token, TokenLimits};
use std::collections::BTreeSet;

pub use crate::policy::SYSTEM_PRINCIPAL;

pub(super) fn initialize(
    state: &State,
    context: &Context,
    bootstrap: BootstrapSpec,
    level: u32,
) -> Result<(Vec<Event>, CommandReply), Rejection> {
    // The journal may already contain records of rejected requests, so it need not be empty.
    if state.is_initialized() {
        return Err(Rejection::invalid("the cluster is already initialized"));
    }
    let names: BTreeSet<_> = bootstrap.environments.iter().map(|(name, ..)| name).collect();
    if names.len() < bootstrap.environments.len() {
        return Err(Rejection::invalid("an environment is listed twice in the bootstrap data"));
    }
    if names.len() > limits::ENVIRONMENTS_MAX {
        return Err(Rejection::Limit(format!("a cluster has at most {} environments", limits::ENVIRONMENTS_MAX)));
    }
    let mut events = vec![Event::ClusterFounded { cluster: state.cluster }];
    if let Some(keys) = bootstrap.keys {
        events.extend(super::keys::bootstrap_events(keys)?);
    }
    for (name, id, wrapped_key) in bootstrap.environments {
        events.push(Event::environment_created(name, id, String::new(), wrapped_key));
    }
    let token = Token::new_root(bootstrap.root_token, context.stamp, None)?;
    events.push(Event::TokenCreated { token: Box::new(token) });
    events.extend(start_at_level(state, level));
    Ok((events, CommandReply::Done))
}

impl Token {
    /// Creates a root token. It has no parent: it is issued to the holder of the unseal keys.
    ///
    /// # Errors
    /// Never, because the built-in names are valid.
    pub(crate) fn new_root(hash: TokenHash, created: Stamp, expires: Option<Stamp>) -> Result<Token, Rejection> {
        Ok(Token {
            accessor: Accessor::from_hash(&hash),
            hash,
            principal: PrincipalName::parse(ROOT)?,
            policies: vec![PolicyName::parse(ROOT)?],
            roles: Vec::new(),
            created,
            created_by: PrincipalName::parse(SYSTEM_PRINCIPAL)?,
            login: Login::Founding,
            mfa: false,
            expires,
            terms: TokenLimits::default(),
        })
    }
}
