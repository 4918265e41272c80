//! Races between the conditional writes of two clients.

use cluster_tests::processes::ProcessCluster;
use proto::v1;
use proto_client::Client;

/// The number of secrets that are contended concurrently.
const SECRETS: u64 = 10;

async fn put_if(client: &Client, path: &str, value: String, version: u64) -> Result<u64, tonic::Code> {
    let request = v1::PutRequest {
        environment: "development".into(),
        path: path.into(),
        value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.into_bytes().into())) }),
        expect: Some(v1::Expectation { kind: Some(v1::expectation::Kind::Version(version)) }),
        ..Default::default()
    };
    client.secrets().put(request).await.map(|done| done.version).map_err(|error| error.code)
}

/// In each round, two clients write the same secret concurrently. Returns how often each of them won.
async fn race(one: &Client, other: &Client, path: &str, rounds: u64) -> [u64; 2] {
    let mut wins = [0; 2];
    for version in 0..rounds {
        let (first, second) = tokio::join!(
            put_if(one, path, format!("one {version}"), version),
            put_if(other, path, format!("other {version}"), version)
        );
        match (first, second) {
            (Ok(won), Err(tonic::Code::FailedPrecondition)) if won == version + 1 => wins[0] += 1,
            (Err(tonic::Code::FailedPrecondition), Ok(won)) if won == version + 1 => wins[1] += 1,
            outcome => panic!("{path}, round {version}: {outcome:?}"),
        }
    }
    wins
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn of_two_conditional_writes_on_different_nodes_exactly_one_wins_every_round() {
        let rounds: u64 = std::env::var("HOLDFAST_RACE_ROUNDS").ok().and_then(|count| count.parse().ok()).unwrap_or(3_000);
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3);
        cluster.start_all();
        let leader = cluster.ready().await;
        // Neither node is the leader, so both forward their writes.
        let one = &cluster.client(Some((leader + 1) % 3)).await;
        let other = &cluster.client(Some((leader + 2) % 3)).await;
        let races =
            (0..SECRETS).map(|secret| async move { race(one, other, &format!("race/{secret}"), rounds.div_ceil(SECRETS)).await });
        let wins = futures::future::join_all(races).await;
        println!("wins {wins:?}");
        assert!(wins.iter().flatten().sum::<u64>() >= rounds);
    }
}
