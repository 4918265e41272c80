//! A cluster whose election timeouts were raised for slow machines or links.

use cluster_tests::processes::{LONG_ELECTION_TIMEOUTS, ProcessCluster};
use proto::v1;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_waits_for_its_followers_until_the_election_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    LONG_ELECTION_TIMEOUTS.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    let leader = cluster.ready().await;
    let client = cluster.client(Some(leader)).await;
    client.environments().list(v1::ListEnvironmentsRequest {}).await.unwrap();

    let signal_followers = |signal| (1..3).for_each(|step| cluster.signal((leader + step) % 3, signal));
    signal_followers(libc::SIGSTOP);
    let resume = async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        signal_followers(libc::SIGCONT);
    };
    let mut without_retries = client.environments().raw();
    let (response, ()) = tokio::join!(without_retries.list(v1::ListEnvironmentsRequest {}), resume);
    assert!(!response.unwrap().into_inner().environments.is_empty());
}
