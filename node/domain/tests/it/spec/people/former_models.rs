//! Compares the table of ties with the three models that it replaces. `HISTORIES=100000` sets the number of histories.
#![allow(clippy::print_stdout, reason = "it reports the differences")]

use super::parties::{admit_token, ci_role, job_login, new_password, staffed_company, token_of};
use super::*;
use crate::oracle::rng::Rng;
use node_domain::areas::administration::{AdminRequest, AdministrationCommand, Grantee, PolicyGrant};
use node_domain::areas::changes::{Change, ChangeRequest};
use node_domain::areas::entities::AliasRef;
use node_domain::command::TokenSpec;
use node_domain::identity::MachineLogin;
use std::collections::BTreeMap;

const USERS: [&str; 7] = ["ida", "max", "una", "uma", "u1", "u2", "u3"];
const SSO: [(&str, &str); 2] = [("ana", ANA), ("ben", "jwt/oidc.people/00uben")];

#[derive(Clone)]
struct History {
    world: World,
    holders: Vec<&'static str>,
    story: Vec<String>,
}

impl History {
    fn send(mut self, who: &str, what: String, request: Request) -> (History, bool) {
        let asked = self.world.when(who, request);
        let is_done = asked.answer.is_ok();
        self.world = asked.world;
        self.story.extend(is_done.then(|| format!("{who} {what}")));
        (self, is_done)
    }

    fn holding(mut self, holder: &'static str) -> History {
        self.holders.extend((!self.holders.contains(&holder)).then_some(holder));
        self
    }

    fn log_in(mut self, user: &'static str) -> History {
        if self.world.state.identity().user(&called(user)).is_none() {
            return self;
        }
        self.world = self.world.and(logged_in(user));
        self.holding(user)
    }

    fn step(self, rng: &mut Rng) -> History {
        let who = if rng.once_in(8) { "root" } else { *rng.pick(&self.holders) };
        let who = if rng.once_in(2) { *rng.pick(&["ida", "una", "job"]) } else { who };
        let user = *rng.pick(&USERS);
        let (person, login) = *rng.pick(&SSO);
        match rng.below(18) {
            0..=2 => {
                let user = *rng.pick(&USERS[4..]);
                let policies: &[&str] = if rng.once_in(2) { &["basic"] } else { &["basic", "admin"] };
                self.send(who, format!("creates {user} {policies:?}"), create_user(user, policies))
                    .0
                    .send("root", format!("settles {user}"), no_owner(user))
                    .0
                    .log_in(user)
            }
            3..=5 => self.send(who, format!("sets the password of {user}"), new_password(user)).0.log_in(user),
            6 | 7 => {
                let holder = *rng.pick(&["t1", "t2"]);
                let name = if rng.once_in(3) { user } else { holder };
                let issue: Request = Box::new(move |world| {
                    let hash = world.next_token_hash();
                    world.use_token(holder, hash);
                    let policies = vec![policy("basic"), policy("admin")];
                    Command::CreateToken(Box::new(TokenSpec::plain(hash, principal(name), policies, 60_000)))
                });
                let history = self.send(who, format!("issues {holder} as {name}"), issue).0.holding(holder);
                if rng.once_in(3) { history } else { history.send("root", format!("admits {holder}"), admit_token(holder)).0 }
            }
            8 => self.send("root", "protects".into(), crate::spec::changes::protect("pay/", 1, &[])).0,
            9 | 10 => {
                let url = *rng.pick(&[PROVIDER, "https://other.example.org"]);
                let history = self.send(who, format!("moves the provider to {url}"), oidc_role("people", url)).0;
                history.send("nobody", format!("{person} logs in"), sso(person)).0
            }
            11 => {
                let history = self
                    .send(
                        who,
                        "writes the CI role".into(),
                        ci_role(rng.pick::<&str>(&["shop", "own"]), rng.pick::<&str>(&["admin", "db"])),
                    )
                    .0;
                history.send("nobody", "job logs in".into(), job_login("job")).0
            }
            12 => {
                let grants = Grants { policies: vec![policy("basic"), policy("admin")], ttl_ms: 60_000, ..Grants::default() };
                let create = IdentityCommand::CreateMachine {
                    name: called("m"),
                    role_id: [7; 16],
                    grants,
                    secret_ttl_ms: 0,
                    secret_uses: 0,
                };
                let mut history = self.send(if rng.once_in(2) { "root" } else { who }, "creates m".into(), identity(create)).0;
                let hash = history.world.next_token_hash();
                let issue = IdentityCommand::IssueSecretId { machine: called("m"), hash, ttl_ms: 0, uses: 0 };
                let history = history.send(who, "issues a secret id".into(), identity(issue)).0;
                let login: Request = Box::new(move |world| {
                    let token = world.next_token_hash();
                    world.use_token("m", token);
                    Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id: [7; 16], secret: hash, token })))
                });
                history.send("nobody", "m logs in".into(), login).0.holding("m")
            }
            13 => self.send(who, format!("links {user} to {person}"), on_entity(login, Action::Link(principal(user)))).0,
            14 => {
                self.send(who, format!("unlinks {user}"), on_entity(login, Action::Unlink(AliasRef::Principal(principal(user)))))
                    .0
            }
            15 | 16 => {
                let history = self.send(user, "sets their own password".into(), new_password(user)).0.log_in(user);
                let confirm = AreaCommand::Administration(AdministrationCommand::Confirm(called(user)));
                history.send("root", format!("confirms {user}"), Box::new(|_| Command::Area(Box::new(confirm)))).0
            }
            _ => {
                let user = *rng.pick(&USERS[3..]);
                self.send(who, format!("deletes {user}"), identity(IdentityCommand::DeleteUser { name: called(user) })).0
            }
        }
    }

    fn request(&self, rng: &mut Rng) -> Option<ChangeRequest> {
        let token = token_of(&self.world, rng.pick::<&str>(&self.holders))?;
        let request = match rng.below(4) {
            0 => AdminRequest::Confirm(called(rng.pick::<&str>(&USERS))),
            1 => AdminRequest::ConfirmProvider { role: Grantee::Issuer(called("oidc.people")), description: String::new() },
            _ => AdminRequest::Grant(PolicyGrant { to: Grantee::User(called("uma")), policies: vec![policy("db")], ttl_ms: 0 }),
        };
        Some(ChangeRequest {
            id: 1,
            change: Change::Admin(request.into()),
            reason: String::new(),
            requested_by: token.principal.clone(),
            makers: self.world.state.recorded_creators(token),
            created: self.world.now,
            approved_by: Vec::new(),
            closure: None,
        })
    }
}

#[test]
#[ignore = "takes minutes"]
fn the_table_ties_whatever_the_former_models_tied() {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse::<u64>().unwrap());
    let world = staffed_company().without_invariant_checks().and(done(ci_role("shop", "admin"))).and(done(job_login("job")));
    let world = world.and(done(sso("ana"))).and(done(sso("ben")));
    let start = History { world, holders: vec!["ida", "max", "una", "uma", "job", "ana", "ben"], story: Vec::new() };
    let mut differences: BTreeMap<String, (usize, String)> = BTreeMap::new();
    let mut verdicts = [0_usize; 2];
    let mut stem = start.clone();
    for seed in number("FIRST", 0)..number("FIRST", 0) + number("HISTORIES", 1_000) {
        // Ten histories share their first steps, and then go their own ways.
        let mut rng = Rng::new(seed);
        if seed % 10 == 0 {
            stem = (0..rng.below(14)).fold(start.clone(), |history, _| history.step(&mut rng));
        }
        let mut history = stem.clone().step(&mut rng);
        let Some(mut request) = history.request(&mut rng) else { continue };
        history.story.push(format!("{} requests {}", request.requested_by, request.change.summary()));
        let history = history.step(&mut rng);
        let world = &history.world;
        let approver = *rng.pick(&history.holders);
        let Some(token) = token_of(world, approver) else { continue };
        let earlier =
            token_of(world, rng.pick::<&str>(&history.holders)).filter(|it| rng.once_in(4) && it.principal != token.principal);
        request.approved_by.extend(earlier.map(|it| it.principal.clone()));
        for found in world.state.compare_models(token, &request, world.now) {
            verdicts[usize::from(found.old.is_some())] += 1;
            let class = match (&found.old, &found.new) {
                (Some(why), None) => format!("LOOSER {}: {}", found.question, why.chars().take(45).collect::<String>()),
                (None, Some(tie)) => {
                    format!("stricter {}: {:?} {:?} {:?}", found.question, tie.row.meeting, tie.caller.link, tie.other.link)
                }
                _ => continue,
            };
            let example = format!(
                "{} | {approver} after {:?} | {:?} {:?}",
                history.story.join("; "),
                request.approved_by,
                found.old,
                found.new.map(|it| (it.caller.name, it.other.name))
            );
            let (count, shortest) = differences.entry(class).or_insert((0, example.clone()));
            *count += 1;
            if example.len() < shortest.len() {
                *shortest = example;
            }
        }
    }
    println!("former verdicts: {} independent, {} tied", verdicts[0], verdicts[1]);
    differences.iter().for_each(|(class, (count, example))| println!("{count} {class}\n      {example}"));
    assert!(!differences.keys().any(|class| class.starts_with("LOOSER")));
}
