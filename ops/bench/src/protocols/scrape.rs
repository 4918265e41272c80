//! Times Prometheus scrapes of a node that stores many secrets.

use std::{
    io::{self, Write},
    time::Duration,
};

use proto_client::{Client, ClientConfig};
use serde::Serialize;

use super::{ENVIRONMENT, clients::Clients};
use crate::{error::BenchError, log_progress, results::summary::quantile, testbed::put_many};

/// The number of secrets stored while `/metrics` is scraped.
const SECRETS: u64 = 100_000;
const VALUE_BYTES: usize = 64;
/// The number of sequential scrapes.
const SCRAPES: usize = 300;
/// The goal for the median scrape time.
const P50_GOAL_MS: f64 = 5.0;

/// The latency and response size of the scrapes.
#[derive(Serialize)]
pub(super) struct ScrapeStats {
    secrets: u64,
    p50_ms: f64,
    p99_ms: f64,
    bytes: usize,
}

/// Seeds the secrets, and scrapes `/metrics` from the nodes in round-robin order.
pub(super) async fn measure(config: &ClientConfig, clients: &Clients) -> Result<ScrapeStats, BenchError> {
    log_progress(&format!("/metrics, with {SECRETS} secrets"));
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    put_many(&client, ENVIRONMENT, SECRETS, VALUE_BYTES, |number| format!("bench/many/{number}")).await?;
    let mut times = Vec::new();
    let mut bytes = 0;
    for iteration in 0..SCRAPES {
        let (elapsed, length) = clients.scrape(iteration).await?;
        times.push(elapsed);
        bytes = length;
    }
    Ok(ScrapeStats::of(times, bytes))
}

impl ScrapeStats {
    pub(super) fn of(times: Vec<Duration>, bytes: usize) -> ScrapeStats {
        let mut sorted: Vec<f64> = times.into_iter().map(|time| time.as_secs_f64() * 1000.0).collect();
        sorted.sort_unstable_by(f64::total_cmp);
        ScrapeStats { secrets: SECRETS, p50_ms: quantile(&sorted, 0.5), p99_ms: quantile(&sorted, 0.99), bytes }
    }

    pub(super) fn has_passed(&self) -> bool {
        self.p50_ms <= P50_GOAL_MS
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let ScrapeStats { secrets, p50_ms, p99_ms, bytes } = self;
        writeln!(out)?;
        writeln!(
            out,
            "/metrics with {secrets} secrets: p50 {p50_ms:.2} ms, p99 {p99_ms:.2} ms, {bytes} bytes (goal: {P50_GOAL_MS} ms)"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_goal_applies_to_the_median_scrape_time() {
        let stats = |slow: usize| {
            let times = (0..100).map(|index| Duration::from_millis(if index < slow { 9 } else { 1 }));
            ScrapeStats::of(times.collect(), 1)
        };
        assert!(stats(40).has_passed() && !stats(60).has_passed());
        assert_eq!((stats(40).p50_ms, stats(40).p99_ms), (1.0, 9.0));
    }
}
