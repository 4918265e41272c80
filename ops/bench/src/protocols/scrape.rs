//! What Prometheus costs a node that holds many secrets.

use std::{
    io::{self, Write},
    time::Duration,
};

use proto_client::{Client, ClientConfig};
use serde::Serialize;

use super::{ENVIRONMENT, clients::Ways};
use crate::{error::Fault, results::summary::quantile, say, testbed::sow_many};

/// Secrets that the nodes hold while `/metrics` is read, and the bytes of each.
const SECRETS: u64 = 100_000;
const VALUE_BYTES: usize = 64;
/// How often one caller reads `/metrics`.
const SCRAPES: usize = 300;
/// Maximum time for half of these reads.
const LONGEST_MS: f64 = 5.0;

/// Time and size of the answers.
#[derive(Serialize)]
pub(super) struct Scrapes {
    secrets: u64,
    p50_ms: f64,
    p99_ms: f64,
    bytes: usize,
}

/// Puts the secrets, and reads `/metrics` of one node after the other.
pub(super) async fn measure(config: &ClientConfig, ways: &Ways) -> Result<Scrapes, Fault> {
    say(&format!("/metrics, with {SECRETS} secrets"));
    let client = Client::connect(config.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
    sow_many(&client, ENVIRONMENT, SECRETS, VALUE_BYTES, |number| format!("bench/many/{number}")).await?;
    let mut times = Vec::new();
    let mut bytes = 0;
    for turn in 0..SCRAPES {
        let (took, length) = ways.scrape(turn).await?;
        times.push(took);
        bytes = length;
    }
    Ok(Scrapes::of(times, bytes))
}

impl Scrapes {
    pub(super) fn of(times: Vec<Duration>, bytes: usize) -> Scrapes {
        let mut sorted: Vec<f64> = times.into_iter().map(|time| time.as_secs_f64() * 1000.0).collect();
        sorted.sort_unstable_by(f64::total_cmp);
        Scrapes { secrets: SECRETS, p50_ms: quantile(&sorted, 0.5), p99_ms: quantile(&sorted, 0.99), bytes }
    }

    pub(super) fn is_good(&self) -> bool {
        self.p50_ms <= LONGEST_MS
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let Scrapes { secrets, p50_ms, p99_ms, bytes } = self;
        writeln!(out)?;
        writeln!(
            out,
            "/metrics with {secrets} secrets: p50 {p50_ms:.2} ms, p99 {p99_ms:.2} ms, {bytes} bytes (aim: {LONGEST_MS} ms)"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_scrapes_may_take_no_longer_than_they_should() {
        let of = |slow: usize| {
            let times = (0..100).map(|at| Duration::from_millis(if at < slow { 9 } else { 1 }));
            Scrapes::of(times.collect(), 1)
        };
        assert!(of(40).is_good() && !of(60).is_good());
        assert_eq!((of(40).p50_ms, of(40).p99_ms), (1.0, 9.0));
    }
}
