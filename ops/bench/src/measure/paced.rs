//! Callers with a token: each makes a call every few milliseconds, whether the one before took long or not.

use std::time::{Duration, Instant};

use proto_client::v1;
use tokio::task::JoinSet;

use crate::{
    error::Fault,
    measure::{calls::described, histogram::Histogram},
    testbed::{Connection, Dice, Nodes, read_path, value, write_path},
};

/// The environment of the secrets.
pub(crate) const ENVIRONMENT: &str = "development";
/// Callers, spread over the nodes.
const CALLERS: usize = 12;
/// Between two calls of one caller: the machine is to have time left.
const PACE: Duration = Duration::from_millis(40);
/// One call in so many is a write.
const WRITES: u64 = 5;
/// How long a call may take after the last one was due.
const LATE_MAX: Duration = Duration::from_secs(20);

/// How long answers took, from when the call was due.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers {
    pub(crate) reads: Histogram,
    pub(crate) writes: Histogram,
    pub(crate) failed: u64,
    pub(crate) first_failure: Option<String>,
}

impl Answers {
    pub(crate) fn add(&mut self, other: &Answers) {
        self.reads.add(&other.reads);
        self.writes.add(&other.writes);
        self.failed += other.failed;
        self.first_failure = self.first_failure.take().or_else(|| other.first_failure.clone());
    }

    pub(crate) fn all(&self) -> Histogram {
        let mut all = self.reads.clone();
        all.add(&self.writes);
        all
    }

    /// Calls that were made: each is one record.
    pub(crate) fn made(&self) -> u64 {
        self.reads.count() + self.writes.count() + self.failed
    }
}

/// Has all callers ask for so long.
pub(crate) async fn ask(nodes: &Nodes, length: Duration) -> Result<Answers, Fault> {
    let begin = Instant::now();
    let mut callers = JoinSet::new();
    for caller in 0..CALLERS {
        let (_, connection) = nodes.route(caller, CALLERS).remove(0);
        callers.spawn(call(connection, caller, begin, length));
    }
    let mut sum = Answers::default();
    let latest = tokio::time::Instant::from_std(begin + length + LATE_MAX);
    while let Some(answers) =
        tokio::time::timeout_at(latest, callers.join_next()).await.map_err(Fault::cluster("wait for callers"))?
    {
        sum.add(&answers.map_err(|error| Fault::Unexpected(format!("a caller failed: {error}")))?);
    }
    Ok(sum)
}

async fn call(mut connection: Connection, caller: usize, begin: Instant, length: Duration) -> Answers {
    let mut answers = Answers::default();
    let mut dice = Dice::new(caller as u64);
    // Not all at once.
    let mut due = begin + PACE.mul_f64(caller as f64 / CALLERS as f64);
    while due < begin + length {
        tokio::time::sleep_until(due.into()).await;
        let is_write = dice.roll().is_multiple_of(WRITES);
        let outcome = if is_write { put(&mut connection, &mut dice).await } else { get(&mut connection, &mut dice).await };
        match outcome {
            Ok(()) if is_write => answers.writes.record(due.elapsed()),
            Ok(()) => answers.reads.record(due.elapsed()),
            Err(status) => {
                answers.failed += 1;
                answers.first_failure.get_or_insert_with(|| described(&status));
            }
        }
        due += PACE;
    }
    answers
}

async fn get(connection: &mut Connection, dice: &mut Dice) -> Result<(), tonic::Status> {
    let request = v1::GetRequest { environment: ENVIRONMENT.to_owned(), path: read_path(dice.secret()), version: 0 };
    connection.get(request).await.map(drop)
}

async fn put(connection: &mut Connection, dice: &mut Dice) -> Result<(), tonic::Status> {
    let environment = ENVIRONMENT.to_owned();
    let path = write_path(dice.secret());
    let request = v1::PutRequest { environment, path, value: Some(value()), ..v1::PutRequest::default() };
    connection.put(request).await.map(drop)
}
