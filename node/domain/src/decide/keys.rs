//! Decides commands on encryption keys and seals: rotation, rewrapping, retirement, sealing and root token generation.

use super::identity::admit;
use super::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::keys::{
    BootstrapKeys, KeysCommand, KeysEvent, KeysReply, KeysSystemCommand, Rewrap, SealMetadata, WrappedKeys, wrapped_keys_digest,
};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::secret::VersionState;
use crate::state::State;
use crate::token::Token;
use bytes::Bytes;

impl RequestContext<'_> {
    pub(crate) fn decide_keys(&self, command: KeysCommand) -> DecideResult {
        match command {
            KeysCommand::RotateEnvironment { environment, version, wrapped_key } => {
                self.rotate_environment(environment, version, wrapped_key)
            }
            KeysCommand::RotateSystem { version, wrapped_key } => self.rotate_system(version, wrapped_key),
            KeysCommand::SealEnvironment { environment } => {
                self.permit_system(Capability::Keys, environment.as_str())?;
                self.state.environment(&environment)?;
                if self.state.keys.sealed(&environment).is_some() {
                    return Err(Rejection::Exists { what: "the seal of environment".into(), name: environment.to_string() });
                }
                done(KeysEvent::EnvironmentSealed { environment })
            }
            KeysCommand::UnsealEnvironment { environment } => {
                self.permit_system(Capability::Keys, environment.as_str())?;
                self.state.environment(&environment)?;
                self.state
                    .keys
                    .sealed(&environment)
                    .ok_or_else(|| Rejection::not_found("the seal of environment", &environment))?;
                done(KeysEvent::EnvironmentUnsealed { environment })
            }
            KeysCommand::DeleteEnvironment { environment } => self.delete_environment(&environment),
            KeysCommand::RecreateEnvironment { environment, id, description, version, wrapped_key } => {
                self.create_environment(environment, id, description, version, wrapped_key)
            }
            KeysCommand::SealNode { node } => {
                let subject = format!("node-{node}");
                let subject = self.permit_system(Capability::Keys, &subject)?.subject;
                done(KeysEvent::NodeSealed { subject })
            }
            KeysCommand::Ask { operation, subject } => self.query_keys(operation, subject),
            KeysCommand::AskAsRoot { operation, subject } => {
                let decided = self.query_keys(operation, subject.clone())?;
                if self.holds_root() { Ok(decided) } else { Err(self.needs_root(subject)) }
            }
        }
    }

    fn rotate_environment(&self, environment: EnvironmentName, version: u32, wrapped_key: Bytes) -> DecideResult {
        self.permit_system(Capability::Keys, environment.as_str())?;
        let info = &self.state.environment(&environment)?.metadata;
        self.state.keys.check_unsealed(&environment)?;
        let newest = info.newest_key();
        check_next_version("the key of", environment.as_str(), newest, version)?;
        if info.keys.len() >= limits::ENVIRONMENT_KEYS_MAX {
            return Err(Rejection::Limit(format!(
                "{environment} has {} versions of its key already: wait until the older ones are retired",
                info.keys.len()
            )));
        }
        check_wrapped(&wrapped_key)?;
        let event = KeysEvent::environment_key_added(environment, version, wrapped_key);
        Ok((vec![Event::Keys(event)], CommandReply::Keys(Box::new(KeysReply::Version(version)))))
    }

    fn rotate_system(&self, version: u32, wrapped_key: Bytes) -> DecideResult {
        self.permit_system(Capability::Keys, "system")?;
        let newest = self.state.keys.system().last().map_or(0, |(version, _)| version);
        check_next_version("the key of", "the system", newest, version)?;
        if self.state.keys.system.len() >= limits::SYSTEM_KEYS_MAX {
            return Err(Rejection::Limit(format!("the system has {} versions of its key already", limits::SYSTEM_KEYS_MAX)));
        }
        check_wrapped(&wrapped_key)?;
        let event = KeysEvent::system_key_added(version, wrapped_key);
        Ok((vec![Event::Keys(event)], CommandReply::Keys(Box::new(KeysReply::Version(version)))))
    }

    fn query_keys(&self, operation: Operation, subject: String) -> DecideResult {
        if !operation.is_key_request() {
            return Err(Rejection::invalid(format!("{} is not a key query", operation.word())));
        }
        if subject.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a key query can be at most {} bytes", limits::TEXT_BYTES_MAX)));
        }
        self.observe_system(Capability::Keys, operation, subject)
    }

    fn needs_root(&self, subject: String) -> Rejection {
        Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: Capability::Keys.word().into(),
            subject,
            environment: "the system".into(),
            why: "this gives access to everything, so only a holder of the policy root may do it".into(),
        }
    }
}

fn done(event: KeysEvent) -> DecideResult {
    Ok((vec![Event::Keys(event)], CommandReply::Done))
}

fn check_next_version(what: &str, name: &str, newest: u32, version: u32) -> Result<(), Rejection> {
    if version.checked_sub(1) == Some(newest) {
        return Ok(());
    }
    Err(Rejection::outdated(format!("{what} {name}"), newest.into(), u64::from(version).saturating_sub(1)))
}

fn check_wrapped(wrapped: &Bytes) -> Result<(), Rejection> {
    if wrapped.is_empty() || wrapped.len() > limits::WRAPPED_KEY_BYTES_MAX {
        return Err(Rejection::invalid(format!("a wrapped key has 1 to {} bytes", limits::WRAPPED_KEY_BYTES_MAX)));
    }
    Ok(())
}

/// Decides the cluster's own key commands.
pub(crate) fn system_command(state: &State, context: &Context, command: &KeysSystemCommand) -> DecideResult {
    match command {
        KeysSystemCommand::RotateRoot { version, wrapped } => rotate_root(state, *version, wrapped),
        KeysSystemCommand::Rewrap { environment, items } => rewrap(state, environment, items),
        KeysSystemCommand::RetireEnvironmentKey { environment, version } => retire(state, environment, *version),
        KeysSystemCommand::SealChanged(seal) => change_seal(state, seal),
        KeysSystemCommand::NodeUnsealed { node, kind } => {
            let kind = limits::truncate(kind.clone(), limits::NAME_BYTES_MAX);
            done(KeysEvent::NodeUnsealed { subject: format!("node-{node}"), kind })
        }
        KeysSystemCommand::MintRoot { token, ttl_ms } => {
            let token = Token::new_root(*token, context.stamp, (*ttl_ms > 0).then(|| context.stamp.plus_ms(*ttl_ms)))?;
            let mut events = vec![Event::Keys(KeysEvent::RootMinted { subject: token.accessor.to_string() })];
            events.extend(admit(state, context, token.clone())?);
            events.extend(super::areas::break_glass::open_root_review(state, &token, events.len())?);
            Ok((events, CommandReply::Done))
        }
        KeysSystemCommand::NodeSealedAlone { node, accessor, at_ms } => {
            done(KeysEvent::NodeSealedAlone { subject: format!("node-{node}"), accessor: *accessor, at_ms: *at_ms })
        }
    }
}

/// The key events of cluster initialization.
pub(crate) fn bootstrap_events(keys: BootstrapKeys) -> Result<[Event; 2], Rejection> {
    let BootstrapKeys { system_key, seal } = keys;
    check_wrapped(&system_key)?;
    check_seal(&seal)?;
    Ok([Event::Keys(KeysEvent::SealInitialized { seal }), Event::Keys(KeysEvent::system_key_added(1, system_key))])
}

/// `wrapped` must contain exactly the current keys: one that was added meanwhile would stay under the old root key.
fn rotate_root(state: &State, version: u32, wrapped: &WrappedKeys) -> DecideResult {
    let current = state.keys.root();
    // Repeating the current version covers keys that an older root key wrapped during the rotation.
    if version != current && version != current.saturating_add(1) {
        return Err(Rejection::outdated("the root key".into(), current.into(), u64::from(version).saturating_sub(1)));
    }
    let stored = state.environments().map(|environment| (&environment.metadata.name, &environment.metadata.keys));
    let same_environments = stored.eq_by_versions(wrapped.environments.iter().map(|(name, keys)| (name, keys)));
    let same_system = state.keys.system().map(|(version, _)| version).eq(wrapped.system.iter().map(|(version, _)| *version));
    if !same_environments || !same_system {
        return Err(Rejection::invalid("keys were added or retired during the root key rotation: it will be retried"));
    }
    let keys = wrapped.environments.iter().flat_map(|(_, keys)| keys).chain(&wrapped.system);
    keys.map(|(_, key)| key).try_for_each(check_wrapped)?;
    done(KeysEvent::RootRotated { version, wrapped: wrapped.clone(), keys_digest: wrapped_keys_digest(wrapped) })
}

trait ByVersions<'a>: Iterator<Item = (&'a EnvironmentName, &'a Vec<(u32, Bytes)>)> + Sized {
    /// Whether both name the same environments with the same versions of their keys.
    fn eq_by_versions(self, other: impl Iterator<Item = (&'a EnvironmentName, &'a Vec<(u32, Bytes)>)>) -> bool {
        let versions = |(name, keys): (&'a EnvironmentName, &'a Vec<(u32, Bytes)>)| {
            (name, keys.iter().map(|(version, _)| *version).collect::<Vec<_>>())
        };
        self.map(versions).eq(other.map(versions))
    }
}

impl<'a, T: Iterator<Item = (&'a EnvironmentName, &'a Vec<(u32, Bytes)>)>> ByVersions<'a> for T {}

/// Skips stale items: those that were moved, destroyed, overwritten or already rewrapped.
fn rewrap(state: &State, environment: &EnvironmentName, items: &[Rewrap]) -> DecideResult {
    let env = state.environment(environment)?;
    state.keys.check_unsealed(environment)?;
    if items.is_empty() || items.len() > limits::REWRAP_ITEMS_MAX {
        return Err(Rejection::invalid(format!("1 to {} values are rewrapped at once", limits::REWRAP_ITEMS_MAX)));
    }
    if items.iter().map(Rewrap::bytes).sum::<usize>() > limits::TRANSACTION_BYTES_MAX {
        return Err(Rejection::Limit(format!("at most {} bytes are rewrapped at once", limits::TRANSACTION_BYTES_MAX)));
    }
    let newest = env.metadata.newest_key();
    let is_current = |item: &&Rewrap| {
        let secret = env.secrets.get(&item.path).filter(|secret| secret.id == item.secret);
        let version = secret.and_then(|secret| secret.version(item.version));
        version.is_some_and(|version| {
            version.state != VersionState::Destroyed
                && version.seal.is_rewrapped_as(&item.sealed.seal)
                && version.seal.structured == item.sealed.seal.structured
        }) && item.sealed.seal.key_version == newest
            && item.sealed.is_intact()
    };
    let items: Vec<Rewrap> = items.iter().filter(is_current).cloned().collect();
    if items.is_empty() {
        return Err(Rejection::invalid("all of the values changed while they were being re-encrypted"));
    }
    done(KeysEvent::Rewrapped { environment: environment.clone(), items })
}

fn retire(state: &State, environment: &EnvironmentName, version: u32) -> DecideResult {
    let info = &state.environment(environment)?.metadata;
    let newest = info.newest_key();
    if version == newest || !info.keys.iter().any(|(number, _)| *number == version) {
        return Err(Rejection::not_found("older key of environment", format!("{environment} v{version}")));
    }
    let uses = state.keys.uses(environment, version);
    let found = if uses > 0 {
        format!("{uses} values")
    } else if state.rotation.needs_key(environment, version) {
        "a pending rotated value".into()
    } else if let Some(sealed) = state.areas.sealed_by(environment, version) {
        sealed.into()
    } else {
        return done(KeysEvent::EnvironmentKeyRetired { environment: environment.clone(), version });
    };
    let path = format!("the data encrypted with v{version} of the key of {environment}");
    Err(Rejection::Conflict { path, found, expected: "none".into() })
}

fn change_seal(state: &State, seal: &SealMetadata) -> DecideResult {
    check_seal(seal)?;
    let before = state.keys.seal().map_or(0, |seal| seal.generation);
    if seal.generation < before {
        return Err(Rejection::Conflict {
            path: "the seal".into(),
            found: format!("generation {before}"),
            expected: format!("generation {}", seal.generation),
        });
    }
    done(KeysEvent::SealChanged { seal: seal.clone() })
}

fn check_seal(seal: &SealMetadata) -> Result<(), Rejection> {
    if seal.kind.len() > limits::NAME_BYTES_MAX || seal.set.len() > limits::NAME_BYTES_MAX {
        return Err(Rejection::invalid("the description of the seal is too long"));
    }
    Ok(())
}
