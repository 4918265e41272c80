//! The workload of `--outside`: rotates passwords and creates dynamic credentials in a fake database while the cluster suffers
//! faults.
//!
//! At the end, each stored password must log in, no older one may, and each dynamic user must have a lease. A new leader waits
//! before it rolls anything back in the database, so the workload sometimes pauses long enough for that.

use super::clients::{ENVIRONMENT, REQUEST_TIMEOUT};
use super::simulator::Simulator;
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

const CONNECTION_NAME: &str = "twin";
const ADMINISTRATOR: &str = "holdfast";
const ADMINISTRATOR_PASSWORD: &str = "of the administrator";
const INITIAL_PASSWORD: &str = "set by hand";
/// The database role whose privileges dynamic users get.
const DATABASE_ROLE: &str = "readers";
/// The users whose passwords are rotated, and whether each uses the two-user strategy.
const USERS: [(&str, bool); 4] = [("anvil", false), ("bellows", false), ("crane", true), ("drill", true)];
/// How long [`send_with_retries`] keeps trying.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// After the last step, rotations and leases have this long to finish unaided. Then the workload retries the failed ones, because
/// their next automatic retry may be an hour away, and simulating an hour takes minutes.
const MANUAL_RETRY_AFTER: Duration = Duration::from_secs(90);
/// How long all rotations and leases may take to finish. Earlier clock skew can put the log's time up to ten minutes ahead.
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(60 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const COMPLETION_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The length of a pause. The time that a new leader waits before it rolls anything back lies in this range.
const PAUSE_MS: std::ops::RangeInclusive<u64> = 8_000..=20_000;

/// The fake database, and the clients that rotate its passwords and request dynamic credentials.
pub(super) struct RotationWorkload(FakeTarget);

impl RotationWorkload {
    /// Creates the database users, their secrets and rotation schedules, and a role for dynamic credentials.
    pub(super) async fn set_up(sim: &mut Simulator) -> Result<RotationWorkload, String> {
        let database = sim.cluster.database.clone();
        let administrator = ADMINISTRATOR;
        let password = ADMINISTRATOR_PASSWORD;
        database.add_user(administrator, password);
        database.grant(DATABASE_ROLE, "orders");
        put(sim, "outside/admin", ADMINISTRATOR, ADMINISTRATOR_PASSWORD).await?;
        let connection = v1::Connection {
            environment: ENVIRONMENT.into(),
            name: CONNECTION_NAME.into(),
            kind: "postgres".into(),
            address: "twin:5432".into(),
            tls_off: true,
            admin: "outside/admin".into(),
            ..Default::default()
        };
        send_with_retries(sim, async |routes, request| ConnectionsClient::new(routes).put(request).await, connection).await?;
        for (user, has_two_users) in USERS {
            database.add_user(user, INITIAL_PASSWORD);
            put(sim, &path(user), user, INITIAL_PASSWORD).await?;
            let schedule = v1::Schedule {
                environment: ENVIRONMENT.into(),
                path: path(user),
                when: Some(v1::schedule::When::Every("never".into())),
                strategy: if has_two_users { "two-users" } else { "graceful" }.into(),
                connection: CONNECTION_NAME.into(),
                grace_ms_min: 1_000,
                grace_ms_max: 5_000,
                ..Default::default()
            };
            send_with_retries(sim, async |routes, request| SchedulesClient::new(routes).put(request).await, schedule).await?;
        }
        let role = v1::CredentialRole {
            environment: ENVIRONMENT.into(),
            name: "guest".into(),
            connection: CONNECTION_NAME.into(),
            // `rights_of` is the database role whose privileges the generated users get.
            rights_of: DATABASE_ROLE.into(),
            ..Default::default()
        };
        send_with_retries(sim, async |routes, request| CredentialsClient::new(routes).put_role(request).await, role).await?;
        Ok(RotationWorkload(database))
    }

    /// Takes at most one random action after a simulator step: a request, a database fault, or a pause.
    pub(super) async fn step(&self, sim: &mut Simulator) {
        let count_name = match rng::in_range(1..=100) {
            1..=6 => self.rotate(sim).await,
            7 => self.cancel(sim).await,
            8..=10 => {
                let request = v1::CreateCredentialsRequest { environment: ENVIRONMENT.into(), role: "guest".into(), ttl_ms: 0 };
                let created =
                    send_once(sim, async |routes, request| CredentialsClient::new(routes).create(request).await, request).await;
                created.is_ok().then_some("users made for a while")
            }
            11 => {
                let all =
                    v1::RevokeLeasesRequest { environment: ENVIRONMENT.into(), prefix: "guest/".into(), ..Default::default() };
                let revoked = send_once(sim, async |routes, request| LeasesClient::new(routes).revoke(request).await, all).await;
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
                self.0.inject_faults([match rng::in_range(1..=3) {
                    1 => InjectedFault::RequestLost,
                    2 => InjectedFault::ResponseLost,
                    _ => InjectedFault::Refused("not now".to_owned()),
                }]);
                Some("troubles of the database")
            }
            20..=21 => {
                tokio::time::sleep(Duration::from_millis(rng::in_range(PAUSE_MS))).await;
                Some("leaps of time")
            }
            _ => None,
        };
        if let Some(count_name) = count_name {
            *sim.counts.entry(count_name).or_default() += 1;
        }
    }

    async fn rotate(&self, sim: &Simulator) -> Option<&'static str> {
        let (user, _) = rng::choose(&USERS)?;
        let emergency = rng::percent_chance(20);
        let reason = "somebody may know it".to_owned();
        let now = v1::RotateNowRequest {
            environment: ENVIRONMENT.into(),
            paths: vec![path(user)],
            emergency,
            reason,
            ..Default::default()
        };
        let result = send_once(sim, async |routes, request| RotationsClient::new(routes).now(request).await, now).await;
        result.is_ok_and(|response| !response.paths.is_empty()).then_some("rotations asked for")
    }

    async fn cancel(&self, sim: &Simulator) -> Option<&'static str> {
        let (user, _) = rng::choose(&USERS)?;
        let rotation = v1::RotationRequest { environment: ENVIRONMENT.into(), path: path(user) };
        let cancelled =
            send_once(sim, async |routes, request| RotationsClient::new(routes).cancel(request).await, rotation).await;
        cancelled.is_ok().then_some("rotations cancelled")
    }

    /// Heals all faults, waits for all rotations and leases to finish, and compares the stored credentials with the database.
    pub(super) async fn check(&self, sim: &mut Simulator) -> Result<(), String> {
        self.0.clear_faults();
        final_checks::heal(sim)?;
        if let Err(violation) = final_checks::wait_until_available(sim).await {
            sim.violations.push(violation);
        }
        let started_at = Instant::now();
        let mut retried = BTreeSet::new();
        while sim.violations.is_empty() {
            let jobs = pending_jobs(sim).await?;
            let Some(first) = jobs.first() else { break };
            if started_at.elapsed() > COMPLETION_TIMEOUT {
                sim.violations.push(format!("a rotation or lease did not finish in time: {first:?}"));
            }
            if started_at.elapsed() > MANUAL_RETRY_AFTER {
                for job in jobs.into_iter().filter(|job| job.failures > 0 && retried.insert(job.clone())) {
                    job.retry(sim).await;
                }
            }
            tokio::time::sleep(COMPLETION_POLL_INTERVAL).await;
            sim.observe().await;
        }
        if sim.violations.is_empty() {
            let mismatches = self.compare_with_database(sim).await?;
            sim.violations.extend(mismatches);
        }
        Ok(())
    }

    async fn compare_with_database(&self, sim: &mut Simulator) -> Result<Vec<String>, String> {
        let mut mismatches = Vec::new();
        let mut logins: BTreeMap<String, String> = self.0.active_logins().into_iter().collect();
        for (user, _) in USERS {
            let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(user), version: 0 };
            let response =
                send_with_retries(sim, async |routes, request| SecretsClient::new(routes).get(request).await, get).await?;
            let fields = match response.value.and_then(|value| value.kind) {
                Some(v1::value::Kind::Fields(fields)) => fields.json,
                _ => BTreeMap::new(),
            };
            let field = |name: &str| fields.get(name).map(|json| json.trim_matches('"').to_owned()).unwrap_or_default();
            if logins.remove(&field("username")) != Some(field("password")) {
                mismatches.push(format!("the value of {} does not log in as {}", path(user), field("username")));
            }
            mismatches
                .extend(logins.keys().filter(|login| login.starts_with(user)).map(|login| format!("{login} still logs in")));
        }
        let leases: BTreeSet<String> = leases(sim).await?.into_iter().map(|lease| lease.username).collect();
        let dynamic_users: BTreeSet<String> = logins.into_keys().filter(|user| user.starts_with("hf_")).collect();
        if leases != dynamic_users {
            mismatches.push(format!("the users with leases are {leases:?}, but the database has {dynamic_users:?}"));
        }
        Ok(mismatches)
    }
}

fn path(user: &str) -> String {
    format!("outside/{user}")
}

async fn put(sim: &mut Simulator, path: &str, user: &str, password: &str) -> Result<(), String> {
    let json = [("username", user), ("password", password)].map(|(name, text)| (name.to_owned(), format!("\"{text}\"")));
    let value = v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: json.into() })) };
    let put = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value: Some(value), ..Default::default() };
    send_with_retries(sim, async |routes, request| SecretsClient::new(routes).put(request).await, put).await.map(drop)
}

async fn leases(sim: &mut Simulator) -> Result<Vec<v1::Lease>, String> {
    let list = v1::ListLeasesRequest { environment: ENVIRONMENT.into(), ..Default::default() };
    Ok(send_with_retries(sim, async |routes, request| LeasesClient::new(routes).list(request).await, list).await?.leases)
}

/// An unfinished rotation, or a lease whose user is being created or dropped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PendingJob {
    /// The path of the secret, or the name of the lease.
    name: String,
    is_lease: bool,
    state: String,
    failures: u32,
    last_failure: String,
}

impl PendingJob {
    /// Requests an immediate retry, as an operator would after fixing the cause.
    async fn retry(self, sim: &Simulator) {
        let environment = ENVIRONMENT.to_owned();
        let result = if self.is_lease {
            let lease = v1::RevokeLeasesRequest { environment, lease: self.name, ..Default::default() };
            send_once(sim, async |routes, request| LeasesClient::new(routes).revoke(request).await, lease).await.map(drop)
        } else {
            let rotation = v1::RotationRequest { environment, path: self.name };
            send_once(sim, async |routes, request| RotationsClient::new(routes).resume(request).await, rotation).await.map(drop)
        };
        // An error does not matter: the job may have finished meanwhile, and otherwise it is retried automatically.
        drop(result);
    }
}

async fn pending_jobs(sim: &mut Simulator) -> Result<Vec<PendingJob>, String> {
    let all = v1::RotationStatusRequest { environment: ENVIRONMENT.into(), ..Default::default() };
    let response =
        send_with_retries(sim, async |routes, request| RotationsClient::new(routes).status(request).await, all).await?;
    let rotations =
        response.rotations.into_iter().filter(|rotation| rotation.state() != Some(v1::RotationState::Waiting)).map(|rotation| {
            let v1::Rotation { path: name, state, failures, last_failure, .. } = rotation;
            PendingJob { name, is_lease: false, state, failures, last_failure }
        });
    let leases = leases(sim).await?.into_iter().filter(|lease| lease.state() != Some(v1::LeaseState::Active)).map(|lease| {
        let v1::Lease { name, state, failures, last_failure, .. } = lease;
        PendingJob { name, is_lease: true, state, failures, last_failure }
    });
    Ok(rotations.chain(leases).collect())
}

/// Sends a request to random running nodes until one of them answers it.
async fn send_with_retries<T: Clone, R>(
    sim: &mut Simulator,
    call: impl AsyncFn(Routes, Request<T>) -> Result<Response<R>, Status>,
    message: T,
) -> Result<R, String> {
    let deadline = Instant::now() + RETRY_TIMEOUT;
    loop {
        match send_once(sim, &call, message.clone()).await {
            Ok(response) => return Ok(response),
            Err(reason) if Instant::now() > deadline => {
                return Err(format!("the request did not succeed within {RETRY_TIMEOUT:?}: {reason}"));
            }
            Err(_) => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        sim.observe().await;
    }
}

/// Sends a request once, to a random running node.
async fn send_once<T, R>(
    sim: &Simulator,
    call: impl AsyncFnOnce(Routes, Request<T>) -> Result<Response<R>, Status>,
    message: T,
) -> Result<R, String> {
    let endpoint = rng::choose(&sim.clients.nodes()).and_then(|node| sim.clients.endpoint(node));
    let (routes, incarnation) = endpoint.ok_or("all nodes are down")?;
    let response = call(routes, sim.clients.request(message, Uuid::new_v4()));
    tokio::select! {
        biased;
        () = incarnation.terminated() => Err("the node terminated".to_owned()),
        result = tokio::time::timeout(REQUEST_TIMEOUT, response) => match result {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err("the request timed out".to_owned()),
        },
    }
}
