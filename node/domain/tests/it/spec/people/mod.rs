//! Recognizing one person across their login methods.

mod admissions;
mod approvals;
mod duplicates;
mod eligibility;
mod golden;
mod groups;
mod idle;
mod labels;
pub(super) mod lifecycle;
mod logins;
mod owners;
mod parties;
mod provider_changes;
mod resolver;
pub(super) mod reviews;
pub(super) mod scim;
mod ties;

use super::break_glass::{by, create_user, identity, logged_in};
use super::matrix::samples::Sample;
use super::matrix::ways::DisclosurePath;
use super::*;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{Action, EntitiesCommand, EntityId, EntitySettings, GroupSettings, NamedCommand, Provider};
use node_domain::areas::people::PeopleCommand;
use node_domain::identity::{
    Attributes, GROUPS, Grants, IdentityCommand, Issuer, IssuerKeys, JwtLogin, LdapLogin, LoginCommand, LoginFailure, NONCE,
    OIDC_ONLY, ProviderAssertion, ProviderLogin, ProviderReport,
};
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::{NEWEST_LEVEL, Operation};
use node_domain::secret::MetadataPatch;
use node_domain::state::AuthMount;

const PROVIDER: &str = "https://idp.example.org";
const ANA: &str = "jwt/oidc.people/00uana";
const LEA: &str = "jwt/ldap.people/lea";

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let beside = |request| Sample::SideEffectOf(Box::new(company()), request);
    let sample = match operation {
        Operation::PersonUpdate => beside(sso("ana")),
        Operation::LoginCause => beside(refused_by_node("the token has expired")),
        Operation::IssuerHistory => beside(oidc_role("other", PROVIDER)),
        Operation::PersonDuplicates => Sample::Asked(people_command(PeopleCommand::ListDuplicates)),
        Operation::PersonDistinct => Sample::Asked(Box::new(|world| {
            with_user_and_sso(world);
            distinct("twin", "jwt/oidc.people/00usingle-sign-on")(world)
        })),
        Operation::PersonNoOwner => Sample::Asked(Box::new(|world| {
            with_user_and_sso(world);
            no_owner("twin")(world)
        })),
        Operation::PersonOwner => {
            let world = company().and(done(sso("ana"))).and(done(create_user("twin", &["basic"])));
            Sample::SideEffectOf(Box::new(world), on_entity(ANA, Action::Link(principal("twin"))))
        }
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// The user `twin`, and a login through a role without a mount.
fn with_user_and_sso(world: &mut World) {
    world.establish_all([put_policy("basic", vec![]), create_user("twin", &["basic"]), oidc_role("people", PROVIDER)]);
    world.establish_all([sso_as("single-sign-on", "people", stated("ana"))]);
}

/// A mount `oidc` whose role `people` names users by their email address, and a mount `ldap` whose group `ops` gives the policy `db`.
fn company() -> World {
    company_at(NEWEST_LEVEL)
}

fn company_at(level: u32) -> World {
    given_at(
        level,
        [
            added("db/password", 1),
            done(put_policy("basic", vec![rule("read", "public/*")])),
            done(put_policy("db", vec![rule("read", "db/*")])),
            done(create_environment("vault")),
            setting("logins/oidc", &[("type", "oidc")]),
            setting("logins-elsewhere/oidc", &[]),
            setting("roles-elsewhere/oidc/people", &[("named_by", "email")]),
            done(oidc_role("people", PROVIDER)),
            setting("logins/ldap", &[("type", "ldap")]),
            setting("logins-elsewhere/ldap", &[]),
            done(ldap_role("ldap.people", None, "basic")),
            done(ldap_role("ldap.groups.ops", Some("ops"), "db")),
        ],
    )
}

fn setting(at: &'static str, pairs: &'static [(&str, &str)]) -> Fact {
    Box::new(move |world| {
        let custom = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let about = MetadataPatch { custom: Some(custom), ..MetadataPatch::default() };
        let environment = environment("vault");
        let path = path(at);
        let sealed = world.seal("settings");
        world.establish(Command::Put { environment, path, sealed, expect: None, about, patch: false });
    })
}

fn with_mfa_claims() -> Fact {
    Box::new(|world| {
        setting("roles-elsewhere/oidc/people", &[("named_by", "email"), (AuthMount::MFA_CLAIMS, "true")])(world);
        world.establish_all([oidc_role("people", PROVIDER)]);
    })
}

fn called(name: &str) -> IdentityName {
    IdentityName::parse(name).unwrap()
}

fn role(name: &str, url: &str, keys: IssuerKeys, claim: Option<(&str, &str)>, gives: &str) -> Request {
    identity(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: called(name),
        url: url.into(),
        audience: "holdfast".into(),
        keys,
        bound_claims: claim.into_iter().map(|(claim, wanted)| (claim.to_owned(), wanted.to_owned())).collect(),
        grants: Grants { policies: vec![policy(gives)], ttl_ms: 3_600_000, ..Grants::default() },
        version: 0,
        updated: Stamp(0),
    })))
}

fn oidc_role(name: &str, url: &str) -> Request {
    role(&format!("oidc.{name}"), url, IssuerKeys::Url(format!("{url}/keys")), Some((NONCE, OIDC_ONLY)), "basic")
}

fn ldap_role(name: &str, group: Option<&str>, gives: &str) -> Request {
    role(name, "ldaps://dc1.example.org", IssuerKeys::for_ldap("ldap"), group.map(|group| (GROUPS, group)), gives)
}

/// What the provider states about `who`: a verified address at example.org.
fn stated(who: &str) -> Attributes {
    Attributes { email: format!("{who}@example.org"), email_verified: Some(true), ..Attributes::default() }
}

/// `who` logs in by the role `people`, and holds the token.
fn sso(who: &'static str) -> Request {
    sso_as(who, "people", stated(who))
}

/// The subject is `00u` followed by `who`.
fn sso_as(who: &'static str, role: &'static str, attributes: Attributes) -> Request {
    Box::new(move |world| {
        let login = jwt_login(world, who, &format!("oidc.{role}"), format!("00u{who}"));
        let issuer = world.state.identity().issuer(&login.issuer).unwrap();
        let name = if world.state.user_claim(issuer) == Some("email") { &attributes.email } else { &login.subject };
        let statement =
            ProviderAssertion { alias_name: Some(name.clone()), attributes, ids: ids(world), ..ProviderAssertion::default() };
        provided(LoginCommand::Jwt(login), ProviderReport::Stated(Box::new(statement)))
    })
}

fn ldap(who: &'static str, groups: &'static [&str], email: &'static str) -> Request {
    ldap_entry(who, groups, email, "")
}

fn ldap_entry(who: &'static str, groups: &'static [&str], email: &'static str, id: &'static str) -> Request {
    Box::new(move |world| {
        let groups: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
        let roles = groups.iter().map(|group| called(&format!("ldap.groups.{group}"))).collect();
        let person = jwt_login(world, who, "ldap.people", who.to_owned());
        let login = LdapLogin { person, groups: groups.clone(), roles, uses: 0, is_bare: false };
        let attributes = Attributes {
            entry_id: id.into(),
            username: who.into(),
            email: email.into(),
            groups: Some(groups),
            ..Attributes::default()
        };
        let statement =
            ProviderAssertion { alias_name: Some(who.into()), attributes, ids: ids(world), ..ProviderAssertion::default() };
        provided(LoginCommand::Directory(Box::new(login)), ProviderReport::Stated(Box::new(statement)))
    })
}

fn refused_by_node(cause: &'static str) -> Request {
    Box::new(move |world| {
        let issuer = called("oidc.people");
        let version = world.state.identity().issuer(&issuer).unwrap().version;
        provided(LoginCommand::JwtRefused { issuer, version, cause: LoginFailure::Time }, ProviderReport::Refused(cause.into()))
    })
}

fn jwt_login(world: &mut World, holder: &str, issuer: &str, subject: String) -> JwtLogin {
    let issuer = called(issuer);
    let token = world.next_token_hash();
    world.use_token(holder, token);
    let version = world.state.identity().issuer(&issuer).unwrap().version;
    JwtLogin { issuer, version, subject, id: String::new(), expires: world.now.plus_ms(30_000).as_clock_time(), token }
}

fn provided(login: LoginCommand, report: ProviderReport) -> Command {
    Command::Login(Box::new(LoginCommand::Provider(Box::new(ProviderLogin { login, report }))))
}

fn ids(world: &mut World) -> [[u8; 16]; 2] {
    [(); 2].map(|()| u128::from(world.next_id()).to_be_bytes())
}

fn people_command(command: PeopleCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::People(command))))
}

fn distinct(one: &str, other: &str) -> Request {
    people_command(PeopleCommand::MarkDistinct { names: [one.to_owned(), other.to_owned()] })
}

fn no_owner(name: &str) -> Request {
    people_command(PeopleCommand::ConfirmNoOwner { name: name.to_owned() })
}

/// An action on the entity of this login, or on the entity or group with this name.
fn on_entity(name: &'static str, action: Action) -> Request {
    Box::new(move |world| {
        let own = world.state.areas().entities.entity_for(&principal(name)).map(|(_, entity)| entity.name.clone());
        let command = NamedCommand { name: own.unwrap_or_else(|| name.to_owned()), action, ids: ids(world).map(EntityId) };
        Command::Area(Box::new(AreaCommand::Entities(EntitiesCommand::Named(Box::new(command)))))
    })
}

fn disable_entity(login: &'static str) -> Request {
    on_entity(login, Action::PutEntity(EntitySettings { disabled: true, ..EntitySettings::default() }))
}

fn external_group(name: &'static str, gives: &str) -> Request {
    let alias = Some((Provider::Mount("oidc".into()), name.to_owned()));
    on_entity(name, Action::PutGroup(GroupSettings { policies: vec![policy(gives)], alias, ..GroupSettings::default() }))
}

fn entity_id(world: &World, login: &str) -> Option<EntityId> {
    world.state.areas().entities.entity_for(&principal(login)).map(|(entry, _)| entry.id)
}
