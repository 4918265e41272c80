//! Rotates passwords and makes temporary users in a simulated database, while faults hit the cluster.
//!
//! At the end each stored value logs in, no older one does, and each temporary user has its lease. A new leader waits before it undoes
//! anything in the database, so the walk sometimes pauses long enough for that.

use super::clients::{ENVIRONMENT, PATIENCE};
use super::simulator::Walk;
use super::{final_checks, rng};
use node_adapters::fake::{FakeTarget, InjectedFault};
use proto::v1;
use proto::v1::connections_client::ConnectionsClient;
use proto::v1::credentials_client::CredentialsClient;
use proto::v1::leases_client::LeasesClient;
use proto::v1::rotations_client::RotationsClient;
use proto::v1::schedules_client::SchedulesClient;
use proto::v1::secrets_client::SecretsClient;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use uuid::Uuid;

/// The feature level that credentials for a while need.
pub(super) const LEVEL: u32 = 4;
const DATABASE: &str = "twin";
const ADMINISTRATOR: &str = "holdfast";
const ADMINISTRATOR_PASSWORD: &str = "of the administrator";
const BY_HAND: &str = "set by hand";
/// The database role whose rights temporary users get.
const RIGHTS: &str = "readers";
/// Users whose passwords change, and whether a second one takes turns with them.
const USERS: [(&str, bool); 4] = [("anvil", false), ("bellows", false), ("crane", true), ("drill", true)];
/// Maximum time until a request of [`insist`] succeeds.
const SETTLED: Duration = Duration::from_secs(60);
/// After the walk, rotations and leases have this time to end by themselves. Then the walk asks for another try of those that have failed:
/// their own next try may be an hour away, and to simulate an hour takes minutes.
const ALONE: Duration = Duration::from_secs(90);
/// Maximum time for all of them to end. Clocks that were wrong make the log's time run ahead by up to ten minutes.
const ENDED: Duration = Duration::from_secs(60 * 60);
const LOOK: Duration = Duration::from_millis(50);
/// Pause between two checks whether a rotation or a lease is still under way.
const SELDOM: Duration = Duration::from_secs(5);
/// Length of a pause, in milliseconds. The time that a new leader waits before it undoes anything lies in this range.
const LEAP_MS: std::ops::RangeInclusive<u64> = 8_000..=20_000;

/// The database, and the callers that rotate its passwords and ask for temporary users.
pub(super) struct Outsiders(FakeTarget);

impl Outsiders {
    /// Makes the users, and says how they change.
    pub(super) async fn settle(walk: &mut Walk) -> Result<Outsiders, String> {
        let database = walk.world.outside.clone();
        let administrator = ADMINISTRATOR;
        let password = ADMINISTRATOR_PASSWORD;
        database.add_user(administrator, password);
        database.grant(RIGHTS, "orders");
        put(walk, "outside/admin", ADMINISTRATOR, ADMINISTRATOR_PASSWORD).await?;
        let connection = v1::Connection {
            environment: ENVIRONMENT.into(),
            name: DATABASE.into(),
            kind: "postgres".into(),
            address: "twin:5432".into(),
            tls_off: true,
            admin: "outside/admin".into(),
            ..Default::default()
        };
        insist(walk, async |routes, asked| ConnectionsClient::new(routes).put(asked).await, connection).await?;
        for (user, takes_turns) in USERS {
            database.add_user(user, BY_HAND);
            put(walk, &path(user), user, BY_HAND).await?;
            let schedule = v1::Schedule {
                environment: ENVIRONMENT.into(),
                path: path(user),
                when: Some(v1::schedule::When::Every("never".into())),
                strategy: if takes_turns { "two-users" } else { "graceful" }.into(),
                connection: DATABASE.into(),
                grace_ms_min: 1_000,
                grace_ms_max: 5_000,
                ..Default::default()
            };
            insist(walk, async |routes, asked| SchedulesClient::new(routes).put(asked).await, schedule).await?;
        }
        let role = v1::CredentialRole {
            environment: ENVIRONMENT.into(),
            name: "guest".into(),
            connection: DATABASE.into(),
            rights_of: RIGHTS.into(),
            ..Default::default()
        };
        insist(walk, async |routes, asked| CredentialsClient::new(routes).put_role(asked).await, role).await?;
        Ok(Outsiders(database))
    }

    /// Takes at most one random action after a step of the walk: a request, a fault of the database, or a pause.
    pub(super) async fn step(&self, walk: &mut Walk) {
        let word = match rng::of(1..=100) {
            1..=6 => self.rotate(walk).await,
            7 => self.cancel(walk).await,
            8..=10 => {
                let asked = v1::CreateCredentialsRequest { environment: ENVIRONMENT.into(), role: "guest".into(), ttl_ms: 0 };
                let made = ask(walk, async |routes, asked| CredentialsClient::new(routes).create(asked).await, asked).await;
                made.is_ok().then_some("users made for a while")
            }
            11 => {
                let all =
                    v1::RevokeLeasesRequest { environment: ENVIRONMENT.into(), prefix: "guest/".into(), ..Default::default() };
                let revoked = ask(walk, async |routes, asked| LeasesClient::new(routes).revoke(asked).await, all).await;
                revoked.is_ok().then_some("leases revoked")
            }
            12 => {
                self.0.stop();
                Some("stops of the database")
            }
            13..=16 => {
                self.0.start();
                None
            }
            17..=19 => {
                self.0.inject_faults([match rng::of(1..=3) {
                    1 => InjectedFault::RequestLost,
                    2 => InjectedFault::ResponseLost,
                    _ => InjectedFault::Refused("not now".to_owned()),
                }]);
                Some("troubles of the database")
            }
            20..=21 => {
                tokio::time::sleep(Duration::from_millis(rng::of(LEAP_MS))).await;
                Some("leaps of time")
            }
            _ => None,
        };
        if let Some(word) = word {
            *walk.counts.entry(word).or_default() += 1;
        }
    }

    async fn rotate(&self, walk: &Walk) -> Option<&'static str> {
        let (user, _) = rng::one(&USERS)?;
        let emergency = rng::happens(20);
        let reason = "somebody may know it".to_owned();
        let now = v1::RotateNowRequest {
            environment: ENVIRONMENT.into(),
            paths: vec![path(user)],
            emergency,
            reason,
            ..Default::default()
        };
        let asked = ask(walk, async |routes, asked| RotationsClient::new(routes).now(asked).await, now).await;
        asked.is_ok_and(|asked| !asked.paths.is_empty()).then_some("rotations asked for")
    }

    async fn cancel(&self, walk: &Walk) -> Option<&'static str> {
        let (user, _) = rng::one(&USERS)?;
        let rotation = v1::RotationRequest { environment: ENVIRONMENT.into(), path: path(user) };
        let cancelled = ask(walk, async |routes, asked| RotationsClient::new(routes).cancel(asked).await, rotation).await;
        cancelled.is_ok().then_some("rotations cancelled")
    }

    /// Heals, waits until nothing is under way, and holds the values against the database.
    pub(super) async fn judge(&self, walk: &mut Walk) -> Result<(), String> {
        self.0.clear_faults();
        final_checks::heal(walk)?;
        if let Err(late) = final_checks::alive(walk).await {
            walk.findings.push(late);
        }
        let began = Instant::now();
        let mut tried_again = BTreeSet::new();
        while walk.findings.is_empty() {
            let busy = under_way(walk).await?;
            let Some(first) = busy.first() else { break };
            if began.elapsed() > ENDED {
                walk.findings.push(format!("it does not end: {first:?}"));
            }
            if began.elapsed() > ALONE {
                for busy in busy.into_iter().filter(|busy| busy.failures > 0 && tried_again.insert(busy.clone())) {
                    busy.try_again(walk).await;
                }
            }
            tokio::time::sleep(SELDOM).await;
            walk.look().await;
        }
        if walk.findings.is_empty() {
            let found = self.differences(walk).await?;
            walk.findings.extend(found);
        }
        Ok(())
    }

    async fn differences(&self, walk: &mut Walk) -> Result<Vec<String>, String> {
        let mut found = Vec::new();
        let mut open: BTreeMap<String, String> = self.0.active_logins().into_iter().collect();
        for (user, _) in USERS {
            let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(user), version: 0 };
            let told = insist(walk, async |routes, asked| SecretsClient::new(routes).get(asked).await, get).await?;
            let fields = match told.value.and_then(|value| value.kind) {
                Some(v1::value::Kind::Fields(fields)) => fields.json,
                _ => BTreeMap::new(),
            };
            let field = |name: &str| fields.get(name).map(|json| json.trim_matches('"').to_owned()).unwrap_or_default();
            if open.remove(&field("username")) != Some(field("password")) {
                found.push(format!("the value of {} does not log in as {}", path(user), field("username")));
            }
            found.extend(open.keys().filter(|known| known.starts_with(user)).map(|known| format!("{known} still logs in")));
        }
        let leases: BTreeSet<String> = leases(walk).await?.into_iter().map(|lease| lease.username).collect();
        let guests: BTreeSet<String> = open.into_keys().filter(|user| user.starts_with("hf_")).collect();
        if leases != guests {
            found.push(format!("there are leases of {leases:?}, and the database has {guests:?}"));
        }
        Ok(found)
    }
}

fn path(user: &str) -> String {
    format!("outside/{user}")
}

async fn put(walk: &mut Walk, path: &str, user: &str, password: &str) -> Result<(), String> {
    let json = [("username", user), ("password", password)].map(|(name, text)| (name.to_owned(), format!("\"{text}\"")));
    let value = v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: json.into() })) };
    let put = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value: Some(value), ..Default::default() };
    insist(walk, async |routes, asked| SecretsClient::new(routes).put(asked).await, put).await.map(drop)
}

async fn leases(walk: &mut Walk) -> Result<Vec<v1::Lease>, String> {
    let list = v1::ListLeasesRequest { environment: ENVIRONMENT.into(), ..Default::default() };
    Ok(insist(walk, async |routes, asked| LeasesClient::new(routes).list(asked).await, list).await?.leases)
}

/// A rotation that has not ended, or a lease whose user comes or goes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Busy {
    /// The path of the secret, or the name of the lease.
    name: String,
    is_lease: bool,
    state: String,
    failures: u32,
    last_failure: String,
}

impl Busy {
    /// Asks for another try at once, as people do who have mended the cause.
    async fn try_again(self, walk: &Walk) {
        let environment = ENVIRONMENT.to_owned();
        let asked = if self.is_lease {
            let lease = v1::RevokeLeasesRequest { environment, lease: self.name, ..Default::default() };
            ask(walk, async |routes, asked| LeasesClient::new(routes).revoke(asked).await, lease).await.map(drop)
        } else {
            let rotation = v1::RotationRequest { environment, path: self.name };
            ask(walk, async |routes, asked| RotationsClient::new(routes).resume(asked).await, rotation).await.map(drop)
        };
        // An error does not matter: the rotation or lease may have ended meanwhile, and otherwise its next try comes by itself.
        drop(asked);
    }
}

async fn under_way(walk: &mut Walk) -> Result<Vec<Busy>, String> {
    let all = v1::RotationStatusRequest { environment: ENVIRONMENT.into(), ..Default::default() };
    let told = insist(walk, async |routes, asked| RotationsClient::new(routes).status(asked).await, all).await?;
    let rotations =
        told.rotations.into_iter().filter(|rotation| rotation.state() != Some(v1::RotationState::Waiting)).map(|rotation| {
            let v1::Rotation { path: name, state, failures, last_failure, .. } = rotation;
            Busy { name, is_lease: false, state, failures, last_failure }
        });
    let leases = leases(walk).await?.into_iter().filter(|lease| lease.state() != Some(v1::LeaseState::Active)).map(|lease| {
        let v1::Lease { name, state, failures, last_failure, .. } = lease;
        Busy { name, is_lease: true, state, failures, last_failure }
    });
    Ok(rotations.chain(leases).collect())
}

/// Sends a request to random running nodes until one of them answers it.
async fn insist<T: Clone, R>(
    walk: &mut Walk,
    call: impl AsyncFn(Routes, Request<T>) -> Result<Response<R>, Status>,
    message: T,
) -> Result<R, String> {
    let deadline = Instant::now() + SETTLED;
    loop {
        match ask(walk, &call, message.clone()).await {
            Ok(answer) => return Ok(answer),
            Err(why) if Instant::now() > deadline => return Err(format!("nobody does it within {SETTLED:?}: {why}")),
            Err(_) => {}
        }
        tokio::time::sleep(LOOK).await;
        walk.look().await;
    }
}

/// Sends a request once, to a random running node.
async fn ask<T, R>(
    walk: &Walk,
    call: impl AsyncFnOnce(Routes, Request<T>) -> Result<Response<R>, Status>,
    message: T,
) -> Result<R, String> {
    let door = rng::one(&walk.callers.nodes()).and_then(|node| walk.callers.door(node));
    let (routes, life) = door.ok_or("all are down")?;
    let asking = call(routes, walk.callers.request(message, Uuid::new_v4()));
    tokio::select! {
        biased;
        () = life.ended() => Err("the node ended".to_owned()),
        said = tokio::time::timeout(PATIENCE, asking) => match said {
            Ok(Ok(answer)) => Ok(answer.into_inner()),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err("no answer in time".to_owned()),
        },
    }
}
