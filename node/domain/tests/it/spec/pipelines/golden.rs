//! The stored bytes of pipelines.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::pipelines::{PipelinesEvent, PipelinesRow, RunEnd, RunStep};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::Accessor;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn run() -> Arc<Run> {
    let [repository, git_ref, commit, actor, ci_run, attempt, ci_job] =
        ["a/b", "main", "abc", "ana", "7", "1", "9"].map(str::to_owned);
    let deployment = |result: &DeploymentResult| Deployment { record: 60, result: *result };
    Arc::new(Run {
        id: 57,
        pipeline: name("shop"),
        environment: environment(HOME),
        identity: IdentityToken { digest: [5; 16], expires: Stamp(3).as_clock_time() },
        job: Job { repository, git_ref, commit, actor, ci_run, attempt, ci_job },
        token: Accessor([3; 12]),
        begins: Stamp(1),
        expires_latest: Stamp(9),
        deployments: DeploymentResult::ALL.iter().map(deployment).collect(),
        end: Some(RunEnd { outcome: Outcome::Failed, at: Stamp(4), held_until: Some(Stamp(8)) }),
        revoked: Some(Stamp(6)),
    })
}

#[test]
fn the_bytes_of_pipeline_events_and_rows_never_change() {
    use PipelinesEvent as E;
    let subject = || "s".to_owned();
    let stepped = |step| E::Stepped { subject: subject(), id: 57, step };
    let full = Pipeline {
        policies: vec![policy("p")],
        networks: vec!["10.0.0.0/8".parse().unwrap()],
        version: 4,
        updated: Stamp(2),
        ..shop_pipeline()
    };
    let mut events = vec![
        ("Deleted".to_owned(), E::Deleted { subject: subject(), name: name("shop") }),
        ("Began".to_owned(), E::Began { subject: subject(), run: run(), replaces: Some(2) }),
        ("Deployed".to_owned(), stepped(RunStep::Deployed(run().deployments[1]))),
        ("Released".to_owned(), stepped(RunStep::Released)),
        ("Expired".to_owned(), stepped(RunStep::Expired)),
    ];
    for &provider in Provider::ALL {
        let pipeline = Arc::new(Pipeline { provider, ..full.clone() });
        events.push((format!("Put/{}", provider.word()), E::Put { subject: subject(), pipeline }));
    }
    for &outcome in Outcome::ALL {
        events.push((format!("Ended/{}", outcome.word()), stepped(RunStep::Ended { outcome, expires: Some(Stamp(8)) })));
    }
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events = events
        .into_iter()
        .map(|(name, event)| (name, hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Pipelines(event))))));
    let rows = [("Row/Pipeline", PipelinesRow::Pipeline(Arc::new(full))), ("Row/Run", PipelinesRow::Run(run()))];
    let rows = rows.map(|(name, row)| {
        (name.to_owned(), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Pipelines(row))))))
    });
    assert_golden("pipelines", &events.chain(rows).collect::<Vec<_>>());
}
