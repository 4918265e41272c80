//! Fills a cluster to a given size: stored objects and open connections.

use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{Client, ClientConfig, v1};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::Size;
use crate::{
    error::BenchError,
    measure::paced::ENVIRONMENT,
    testbed::{
        cluster::NODES,
        put_many,
        seed::{self, SEED_CONCURRENCY},
    },
};

const VALUE_BYTES: usize = 64;

/// Creates the secrets, policies and tokens.
pub(super) async fn store(root: &Client, size: Size) -> Result<(), BenchError> {
    put_many(root, ENVIRONMENT, size.secrets, VALUE_BYTES, |number| format!("scale/{:03}/{number:07}", number % 1000)).await?;
    let policy = |number| async move {
        root.policies().put(v1::PutPolicyRequest { policy: Some(seed::team_policy(number)), expect: None }).await.map(drop)
    };
    seed::run_concurrently(SEED_CONCURRENCY, (0..size.policies).map(policy))
        .await
        .map_err(BenchError::cluster("write a policy"))?;
    let token = |number| async move {
        let principal = format!("service-{number}");
        let policies = vec![seed::team_policy_name(number % size.policies)];
        // Like login tokens, these have no parent. A token may have at most 100,000 children.
        root.tokens().create(v1::CreateTokenRequest { principal, policies, orphan: true, ..Default::default() }).await.map(drop)
    };
    seed::run_concurrently(SEED_CONCURRENCY, (0..size.tokens).map(token)).await.map_err(BenchError::cluster("create a token"))
}

/// Opens at least `count` connections, spread over the nodes, and sends an authenticated request on each. They stay open until
/// the returned clients are dropped.
pub(super) async fn connections(config: &ClientConfig, count: u64) -> Result<Vec<Client>, BenchError> {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })
        .map_err(BenchError::cluster("allow more open files"))?;
    let open = |_| async {
        let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
        for (_, node) in client.each_node() {
            node.tokens().lookup_self(v1::LookupSelfRequest {}).await.map_err(BenchError::cluster("open a connection"))?;
        }
        Ok(client)
    };
    stream::iter(0..count.div_ceil(NODES as u64)).map(open).buffer_unordered(SEED_CONCURRENCY).try_collect().await
}
