//! Command-line arguments: the default throughput benchmark, or a subcommand with its own options.

use clap::{Parser, Subcommand};

use crate::{
    costs::CostsPlan, failover::FailoverPlan, peers::PeersPlan, plan::Plan, protocols::ProtocolsPlan, read_nodes::ReadNodesPlan,
    restore::RestorePlan, scale::ScalePlan, unauthenticated::UnauthenticatedPlan,
};

#[derive(Parser)]
#[command(name = "ops-bench", version, about = "Benchmarks a three-node cluster against the raw disk and a bare echo server", after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) benchmark: Option<Benchmark>,
    #[command(flatten)]
    pub(crate) plan: Plan,
}

const EXAMPLES: &str = "Examples:
  ops-bench                                          everything, about two minutes
  ops-bench --seconds 10 --json figures.json         a longer run, with the results as JSON
  ops-bench --only reads,echo --in-flight 64         one comparison
  ops-bench --only reads --policies 0                how much of a read is authorization: compare with 200
  ops-bench failover --secrets 1000 --rounds 3       every leader fault that works on loopback
  ops-bench restore --secrets 20000                  destroy a cluster and restore it from a snapshot
  ops-bench scale --secrets 100000                   how memory, startup time and p99 grow with the data
  ops-bench costs --only environments,mounts         the overhead of objects that a request does not use
  ops-bench read-nodes                               each node's CPU per read with 0, 2 and 4 read nodes
  ops-bench strangers --seconds 30                   the impact of a flood of unauthenticated clients
  ops-bench protocols                                the cost of a read over HTTP, compared with gRPC
  ops-bench peers --only reads --foreign-max 20      compare with OpenBao and etcd on a busy machine
  ops-bench --attach kit/client.toml                 benchmark a running cluster";

#[derive(Subcommand)]
pub(crate) enum Benchmark {
    /// Fail the leader repeatedly, and measure how long writes are unavailable
    Failover(FailoverPlan),
    /// Destroy a cluster, restore it from a snapshot, and measure time and memory
    Restore(RestorePlan),
    /// Fill a cluster with secrets, policies, tokens and connections, and measure how memory, startup time and p99 grow
    Scale(ScalePlan),
    /// Measure what secrets, environments, mounts and rules cost a node in memory, CPU time and disk space
    Costs(CostsPlan),
    /// Measure each node's CPU time per read with and without read nodes, and project the cluster's capacity
    ReadNodes(ReadNodesPlan),
    /// Flood a cluster with unauthenticated clients for five minutes, and measure the impact on authenticated ones
    #[command(name = "strangers")]
    Unauthenticated(UnauthenticatedPlan),
    /// Compare a read over plain HTTP with the same read over gRPC
    Protocols(ProtocolsPlan),
    /// Compare Holdfast with competing products ("peers": OpenBao and etcd) on the same workloads
    Peers(PeersPlan),
    /// Run the bare echo server; used as a child process
    #[command(hide = true)]
    Echo {
        /// The port to listen on; 0 picks a free one
        #[arg(long, default_value_t = 0)]
        port: u16,
    },
    /// Run the unauthenticated clients; used as a child process
    #[command(name = "crowd", hide = true)]
    Flood,
}
