//! Gives a cluster its size: what it stores, and the connections that it holds.

use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{Client, ClientConfig, v1};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::Size;
use crate::{
    error::Fault,
    measure::paced::ENVIRONMENT,
    testbed::{
        cluster::NODES,
        seed::{self, SOWN_AT_ONCE},
        sow_many,
    },
};

const VALUE_BYTES: usize = 64;

/// Puts secrets, policies and tokens.
pub(super) async fn store(root: &Client, size: Size) -> Result<(), Fault> {
    sow_many(root, ENVIRONMENT, size.secrets, VALUE_BYTES, |number| format!("scale/{:03}/{number:07}", number % 1000)).await?;
    let policy = |number| async move {
        root.policies().put(v1::PutPolicyRequest { policy: Some(seed::team(number)), expect: None }).await.map(drop)
    };
    seed::at_once(SOWN_AT_ONCE, (0..size.policies).map(policy)).await.map_err(Fault::cluster("write a policy"))?;
    let token = |number| async move {
        let principal = format!("service-{number}");
        let policies = vec![seed::team_name(number % size.policies)];
        // As those of logins, they are children of no other token. One token may have 100,000 children at most.
        root.tokens().create(v1::CreateTokenRequest { principal, policies, orphan: true, ..Default::default() }).await.map(drop)
    };
    seed::at_once(SOWN_AT_ONCE, (0..size.tokens).map(token)).await.map_err(Fault::cluster("make a token"))
}

/// Opens at least `count` connections, spread over the nodes, and shows a token on each. They last as long as the clients that are returned.
pub(super) async fn connections(config: &ClientConfig, count: u64) -> Result<Vec<Client>, Fault> {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).map_err(Fault::cluster("allow more open files"))?;
    let open = |_| async {
        let client = Client::connect(config.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
        for (_, node) in client.each_node() {
            node.tokens().lookup_self(v1::LookupSelfRequest {}).await.map_err(Fault::cluster("open a connection"))?;
        }
        Ok(client)
    };
    stream::iter(0..count.div_ceil(NODES as u64)).map(open).buffer_unordered(SOWN_AT_ONCE).try_collect().await
}
