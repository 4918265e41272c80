//! Identities: token terms, users, machines, certificates, issuers and wrapping, and the encoding of their events.

mod bindings;
pub(super) mod capacity;
mod child_tokens;
mod cubbyholes;
mod directories;
pub(super) mod entities;
mod golden;
pub(super) mod groups;
pub(super) mod lockout;
mod logins;
mod mounts;
mod token_attributes;
mod token_limits;
mod two_person_rule;
mod users;
mod walk;
mod wrapping;

use super::words::*;
use super::world::{Asked, World, given};
use node_domain::Command;
use node_domain::command::TokenSpec;
use node_domain::identity::{
    Grants, IdentityCommand, LoginCommand, MachineLogin, PasswordHash, PasswordLogin, SecondFactor, TotpSpec, UserSpec, WrapSpec,
};
use node_domain::ids::{Accessor, IdentityName, Stamp, TokenHash};
use node_domain::limits;

fn identity_name(name: &str) -> IdentityName {
    IdentityName::parse(name).unwrap()
}

fn password_hash(seed: u8) -> PasswordHash {
    PasswordHash { salt: [seed; 16], hash: [seed; 32], memory_kib: 64, passes: 1, lanes: 1 }
}

fn identity_request(command: IdentityCommand) -> Request {
    Box::new(|_| Command::Identity(Box::new(command)))
}

fn login_grants(policies: &[&str]) -> Grants {
    Grants {
        policies: policies.iter().map(|name| policy(name)).collect(),
        ttl_ms: 60_000,
        ttl_ms_max: 180_000,
        ..Grants::default()
    }
}

fn create_user(name: &str, grants: Grants) -> Request {
    identity_request(IdentityCommand::CreateUser(UserSpec {
        name: identity_name(name),
        password: password_hash(1),
        grants,
        requires_totp: false,
    }))
}

/// A user `ana` who may read everything.
fn user_ana() -> [Fact; 2] {
    [done(put_policy("readers", vec![rule("read list", "*")])), done(create_user("ana", login_grants(&["readers"])))]
}

/// Logs in as a user, who holds the token if the login succeeds. `factor` is called when the request is sent.
fn logs_in(name: &'static str, is_correct: bool, factor: impl FnOnce(&World) -> SecondFactor + 'static) -> Request {
    Box::new(move |world| {
        let token = world.next_token_hash();
        let credential = world.state.identity().user(&identity_name(name)).map_or(0, |user| user.credential);
        let factor = factor(world);
        world.use_token(name, token);
        let login = PasswordLogin { user: identity_name(name), credential, password_fits: is_correct, factor, token };
        Command::Login(Box::new(LoginCommand::Password(login)))
    })
}

fn password_login(name: &'static str) -> Request {
    logs_in(name, true, |_| SecondFactor::None)
}

fn with_wrong_password(name: &'static str) -> Request {
    logs_in(name, false, |_| SecondFactor::None)
}

/// The current TOTP time step plus `offset`.
fn totp_step(world: &World, offset: i64) -> u64 {
    let current = (world.now.0 + 1000) / limits::TOTP_STEP_US;
    current.checked_add_signed(offset).unwrap()
}

fn totp_login(name: &'static str, offset: i64) -> Request {
    logs_in(name, true, move |world| SecondFactor::Code(vec![totp_step(world, offset)]))
}

pub(super) fn enrol(name: &str) -> Request {
    let recovery = (0..10).map(|index| [index; 32]).collect();
    identity_request(IdentityCommand::EnrolTotp(TotpSpec {
        name: identity_name(name),
        sealed: b"<<ciphertext>> of a secret".to_vec().into(),
        recovery,
    }))
}

pub(super) fn confirm(name: &'static str, offset: i64) -> Request {
    Box::new(move |world| {
        let pending = world.state.identity().user(&identity_name(name)).and_then(|user| user.totp_pending.clone());
        let digest = pending.map_or([0; 32], |pending| pending.digest);
        let steps = vec![totp_step(world, offset)];
        Command::Identity(Box::new(IdentityCommand::ConfirmTotp { name: identity_name(name), digest, steps }))
    })
}

const NOT_LOGGED_IN: &str = "the name, the password or the code is wrong, or the user may not log in from here or at all; 5 failures within 15 minutes lock a user for 15 minutes";
