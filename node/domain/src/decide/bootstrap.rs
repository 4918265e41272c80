//! The first decision of a cluster.

use super::{Answer, Context, start_at_level};
use crate::command::Founding;
use crate::event::Event;
use crate::ids::{Accessor, PolicyName, PrincipalName, Stamp, TokenHash};
use crate::limits;
use crate::policy::ROOT;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Terms, Token};
use std::collections::BTreeSet;

pub use crate::policy::FOUNDER;

pub(super) fn found(state: &State, context: &Context, founding: Founding, level: u32) -> Result<(Vec<Event>, Answer), Rejection> {
    // Requests that came earlier were refused and are records already; what counts is that nothing was founded.
    if state.is_founded() {
        return Err(Rejection::invalid("the cluster is already initialized"));
    }
    let names: BTreeSet<_> = founding.environments.iter().map(|(name, ..)| name).collect();
    if names.len() < founding.environments.len() {
        return Err(Rejection::invalid("an environment is listed twice in the bootstrap data"));
    }
    if names.len() > limits::ENVIRONMENTS_MAX {
        return Err(Rejection::Limit(format!("a cluster has at most {} environments", limits::ENVIRONMENTS_MAX)));
    }
    let mut events = vec![Event::ClusterFounded { cluster: state.cluster }];
    if let Some(keys) = founding.keys {
        events.extend(super::keys::founding(keys)?);
    }
    for (name, id, wrapped_key) in founding.environments {
        events.push(Event::environment_created(name, id, String::new(), wrapped_key));
    }
    let token = Token::of_root(founding.root_token, context.stamp, None)?;
    events.push(Event::TokenCreated { token: Box::new(token) });
    events.extend(start_at_level(state, level));
    Ok((events, Answer::Done))
}

impl Token {
    /// A token with every right. No other token made it: whoever opens the seal gets it.
    ///
    /// # Errors
    /// Never: the names in it are names.
    pub(crate) fn of_root(hash: TokenHash, created: Stamp, expires: Option<Stamp>) -> Result<Token, Rejection> {
        Ok(Token {
            accessor: Accessor::of(&hash),
            hash,
            principal: PrincipalName::parse(ROOT)?,
            policies: vec![PolicyName::parse(ROOT)?],
            roles: Vec::new(),
            created,
            created_by: PrincipalName::parse(FOUNDER)?,
            login: Login::Founding,
            mfa: false,
            expires,
            terms: Terms::default(),
        })
    }
}
