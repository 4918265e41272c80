//! Test data: a client token with its own policy (a root token would skip authorization), and secrets of 1 KiB.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{Client, ClientConfig, ClientError, Token, v1};

use crate::{error::BenchError, plan::RULES_PER_TEAM_POLICY};

/// The number of secrets that are read. The same number of other secrets are written.
pub(crate) const SECRETS: u64 = 1000;
/// The size of a value. Values are random, so that they do not compress.
pub(crate) const VALUE_BYTES: usize = 1024;
/// The name of the benchmark's principal, and of the policy that allows all measured operations.
pub(crate) const NAME: &str = "bench";
/// The number of concurrent writes while seeding.
pub(crate) const SEED_CONCURRENCY: usize = 64;

/// The folder of all secrets that are only read.
pub(crate) const READ_FOLDER: &str = "bench/read";

/// The path of a secret that is only read.
pub(crate) fn read_path(number: u64) -> String {
    format!("{READ_FOLDER}/{number:04}")
}

/// The path of a secret that is only written.
pub(crate) fn write_path(number: u64) -> String {
    format!("bench/write/{number:04}")
}

/// The path of a secret that only takes up space.
pub(crate) fn filler_path(number: u64) -> String {
    format!("bench/filler/{:04}/{:03}", number / 1000, number % 1000)
}

/// The paths of all secrets that are read or written.
pub(crate) fn paths() -> impl Iterator<Item = String> {
    (0..SECRETS).flat_map(|number| [read_path(number), write_path(number)])
}

/// A value that differs from all others, including those of earlier runs against the same cluster. Writing a known value again
/// is a different operation: the server also records where that value came from.
pub(crate) fn value() -> v1::Value {
    let mut rng = Rng::new(uuid::Uuid::new_v4().as_u64_pair().1);
    let bytes: Vec<u8> = (0..VALUE_BYTES / 8).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
    v1::Value { kind: Some(v1::value::Kind::Bytes(Bytes::from(bytes))) }
}

/// A random value of the usual size, as text, because JSON cannot carry raw bytes.
pub(crate) fn text(rng: &mut Rng) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let random_bytes = (0..VALUE_BYTES / 8).flat_map(|_| rng.next_u64().to_le_bytes());
    random_bytes.map(|byte| char::from(ALPHABET[usize::from(byte) % ALPHABET.len()])).collect()
}

/// A seeded random number generator (SplitMix64), so that every run sends the same requests.
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Rng {
        Rng(seed)
    }

    /// A generator with a different sequence for each worker.
    pub(crate) fn for_worker(worker: usize) -> Rng {
        Rng((worker as u64) << 32)
    }

    pub(crate) fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// Picks the number of a random secret.
    pub(crate) fn secret_number(&mut self) -> u64 {
        self.next_u64() % SECRETS
    }
}

/// Creates a token that may read, write and list under `bench/` and view the cluster's status, and returns a configuration that
/// uses it. The token also gets `team_policies` team policies.
pub(crate) async fn create_caller(config: ClientConfig, team_policies: u64) -> Result<ClientConfig, BenchError> {
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    let rules = vec![rule("bench/*", &["read", "create", "update", "list"]), rule("*", &["cluster"])];
    let mut definitions = vec![v1::Policy { name: NAME.into(), rules, ..v1::Policy::default() }];
    definitions.extend((0..team_policies).map(team_policy));
    let policies = definitions.iter().map(|policy| policy.name.clone()).collect();
    for policy in definitions {
        client
            .policies()
            .put(v1::PutPolicyRequest { policy: Some(policy), expect: None })
            .await
            .map_err(BenchError::cluster("write a policy"))?;
    }
    let request = v1::CreateTokenRequest { principal: NAME.into(), policies, ttl_ms: 0, ..Default::default() };
    let created = client.tokens().create(request).await.map_err(BenchError::cluster("create a token"))?;
    let token = Token::parse(created.token).map_err(BenchError::cluster("parse the new token"))?;
    Ok(ClientConfig { token: Some(token), ..config })
}

fn rule(path: &str, capabilities: &[&str]) -> v1::Rule {
    let capabilities = capabilities.iter().map(|&word| word.to_owned()).collect();
    v1::Rule { environment: "*".into(), path: path.into(), capabilities, deny: false, conditions: None }
}

/// A realistic team policy: exact paths, wildcards in the middle and at the end, and a few deny rules.
pub(crate) fn team_policy(number: u64) -> v1::Policy {
    let rules = (0..RULES_PER_TEAM_POLICY).map(|index| match index % 5 {
        0 => rule(&format!("team-{number}/service-{index}/*"), &["read", "list"]),
        1 => rule(&format!("team-{number}/+/database-{index}"), &["read", "update"]),
        2 => rule(&format!("team-{number}/service-{index}/password"), &["read", "create", "update"]),
        3 => rule(&format!("bench/team-{number}/{index}/*"), &["read"]),
        _ => v1::Rule { deny: true, ..rule(&format!("team-{number}/+/root-{index}"), &["read"]) },
    });
    v1::Policy { name: team_policy_name(number), rules: rules.collect(), ..v1::Policy::default() }
}

pub(crate) fn team_policy_name(number: u64) -> String {
    format!("team-{number}")
}

/// Writes the secrets of [`paths`], through any node.
pub(crate) async fn put_secrets(config: &ClientConfig, environment: &str) -> Result<(), BenchError> {
    put_each(config, environment, |_| value()).await
}

/// Like [`put_secrets`], with text values, which every protocol returns without encoding.
pub(crate) async fn put_text_secrets(config: &ClientConfig, environment: &str) -> Result<(), BenchError> {
    let value = |rng: &mut Rng| v1::Value { kind: Some(v1::value::Kind::Bytes(text(rng).into())) };
    put_each(config, environment, value).await
}

async fn put_each(config: &ClientConfig, environment: &str, value: impl Fn(&mut Rng) -> v1::Value) -> Result<(), BenchError> {
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    let mut rng = Rng::new(0);
    let puts = paths().map(|path| {
        let value = Some(value(&mut rng));
        let put = v1::PutRequest { environment: environment.to_owned(), path, value, ..v1::PutRequest::default() };
        let client = client.clone();
        async move { client.secrets().put(put).await.map(drop) }
    });
    run_concurrently(SEED_CONCURRENCY, puts).await.map_err(BenchError::cluster("put the secrets"))
}

/// Runs the futures, `count` at a time, and stops at the first error.
pub(crate) async fn run_concurrently<F: Future<Output = Result<(), E>>, E>(
    count: usize,
    tasks: impl IntoIterator<Item = F>,
) -> Result<(), E> {
    stream::iter(tasks).map(Ok).try_buffer_unordered(count).try_for_each(|()| futures::future::ready(Ok(()))).await
}

/// The number of writes in one transaction of a bulk load.
const TRANSACTION_SIZE: u64 = 100;
const TRANSACTIONS_IN_FLIGHT: usize = 8;

/// A deterministic, incompressible value for the secret with this number.
pub(crate) fn numbered_value(number: u64, bytes: usize) -> v1::Value {
    let mut rng = Rng::new(number);
    let random_bytes: Vec<u8> = (0..bytes.div_ceil(8)).flat_map(|_| rng.next_u64().to_le_bytes()).take(bytes).collect();
    v1::Value { kind: Some(v1::value::Kind::Bytes(Bytes::from(random_bytes))) }
}

/// Writes the secrets numbered `0..count` in batched transactions, through any node.
pub(crate) async fn put_many(
    client: &Client,
    environment: &str,
    count: u64,
    value_bytes: usize,
    path: impl Fn(u64) -> String,
) -> Result<(), BenchError> {
    put_range(client, environment, 0..count, value_bytes, path).await
}

/// Like [`put_many`], for the secrets with these numbers.
pub(crate) async fn put_range(
    client: &Client,
    environment: &str,
    numbers: std::ops::Range<u64>,
    value_bytes: usize,
    path: impl Fn(u64) -> String,
) -> Result<(), BenchError> {
    let put = |number: u64| {
        let value = Some(numbered_value(number, value_bytes));
        let change = v1::transact_item::Change::Put(v1::TransactPut { value, ..Default::default() });
        v1::TransactItem { path: path(number), expect: None, change: Some(change) }
    };
    let transactions = numbers.clone().step_by(TRANSACTION_SIZE as usize).map(|first| {
        let items = (first..numbers.end.min(first + TRANSACTION_SIZE)).map(put).collect();
        let request = v1::TransactRequest { environment: environment.to_owned(), items };
        let client = client.clone();
        Ok::<_, ClientError>(async move { client.secrets().transact(request).await.map(drop) })
    });
    stream::iter(transactions)
        .try_buffer_unordered(TRANSACTIONS_IN_FLIGHT)
        .try_for_each(|()| futures::future::ready(Ok(())))
        .await
        .map_err(BenchError::cluster("put the secrets"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message as _;
    use std::collections::HashSet;

    #[test]
    fn values_do_not_repeat() {
        let values: HashSet<Vec<u8>> = (0..SECRETS).map(|_| value().encode_to_vec()).collect();
        assert_eq!(values.len() as u64, SECRETS);
    }
}
