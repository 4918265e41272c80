//! A company in which administrators, jobs and providers can get hold of other logins, for the tests of ties.

use super::*;
use node_domain::areas::administration::{AdministrationCommand, Workload};
use node_domain::identity::{PasswordChange, PasswordHash};
use node_domain::policy::Capability;
use node_domain::token::Token;

const CI: &str = "https://ci.example.org";

/// `ida` and `max` administer, `una` is unrestricted, and `uma` and everyone at the provider develop. All are logged in.
pub(super) fn staffed_company() -> World {
    let mut world = company().and(added_in("staging", "app/db", 1));
    world.establish_all([
        put_policy("basic", vec![rule("read list promote approve", "*")]),
        put_policy("admin", vec![rule("identities policies tokens", "*")]),
        put_policy("everything", vec![rule(&Capability::ALL.map(|(_, word)| word).join(" "), "*")]),
        create_user("ida", &["basic", "admin"]),
        create_user("max", &["basic", "admin"]),
        create_user("una", &["everything"]),
        create_user("uma", &["basic"]),
    ]);
    ["ida", "max", "una", "uma"].into_iter().fold(world, |world, who| world.and(done(no_owner(who))).and(logged_in(who)))
}

/// The role of CI jobs, which get this policy besides `basic`.
pub(super) fn ci_role(repository: &str, gives: &str) -> Request {
    identity(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: called("ci"),
        url: CI.into(),
        audience: "holdfast".into(),
        keys: IssuerKeys::Url(format!("{CI}/keys")),
        bound_claims: [("repository".to_owned(), repository.to_owned())].into(),
        grants: Grants { policies: vec![policy("basic"), policy(gives)], ttl_ms: 3_600_000, ..Grants::default() },
        version: 0,
        updated: Stamp(0),
    })))
}

pub(super) fn job_login(holder: &'static str) -> Request {
    Box::new(move |world| Command::Login(Box::new(LoginCommand::Jwt(jwt_login(world, holder, "ci", holder.into())))))
}

pub(super) fn new_password(who: &str) -> Request {
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    identity(IdentityCommand::SetPassword(PasswordChange { name: called(who), password, proven: None }))
}

/// Admits the token of this holder as an approver.
pub(super) fn admit_token(holder: &'static str) -> Request {
    Box::new(move |world| {
        let admit = AdministrationCommand::Admit(Workload::Token(world.accessor(holder)));
        Command::Area(Box::new(AreaCommand::Administration(admit)))
    })
}

pub(super) fn token_of<'a>(world: &'a World, holder: &str) -> Option<&'a Token> {
    world.state.token_by_accessor(&world.accessor(holder))
}
