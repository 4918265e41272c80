//! The command line: the usual run, or another kind with a plan of its own.

use clap::{Parser, Subcommand};

use crate::{
    costs::CostsPlan, failover::FailoverPlan, peers::PeersPlan, plan::Plan, protocols::ProtocolsPlan, read_nodes::ReadNodesPlan,
    restore::RestorePlan, scale::ScalePlan, unauthenticated::StrangersPlan,
};

#[derive(Parser)]
#[command(name = "ops-bench", version, about = "Measures a cluster of three beside the raw disk and a bare echo", after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) other: Option<Other>,
    #[command(flatten)]
    pub(crate) plan: Plan,
}

const EXAMPLES: &str = "Examples:
  ops-bench                                          everything, about two minutes
  ops-bench --seconds 10 --json figures.json         longer slots, and the figures for a machine
  ops-bench --only reads,echo --in-flight 64         one comparison
  ops-bench --only reads --policies 0                how much of a read is authorization: compare with 200
  ops-bench failover --secrets 1000 --rounds 3       the leader lost in every way that loopback allows
  ops-bench restore --secrets 20000                  everything lost, and brought back
  ops-bench scale --secrets 100000                   how memory, start and p99 grow with a cluster
  ops-bench costs --only environments,mounts         what a node pays for things that a request does not use
  ops-bench read-nodes                               the leader's CPU per read with 0, 2 and 4 read nodes
  ops-bench strangers --seconds 30                   what callers without a token cost
  ops-bench protocols                                what a read costs over HTTP, beside gRPC
  ops-bench peers --only reads --foreign-max 20      Holdfast beside OpenBao and etcd, on a machine that has other work
  ops-bench --attach kit/client.toml                 a cluster that runs already";

#[derive(Subcommand)]
pub(crate) enum Other {
    /// Take the leader away again and again, and measure how long nobody is answered
    Failover(FailoverPlan),
    /// Lose a whole cluster, bring it back from a snapshot, and measure time and memory
    Restore(RestorePlan),
    /// Fill a cluster with secrets, policies, tokens and connections, and measure how memory, start and p99 grow
    Scale(ScalePlan),
    /// Measure what secrets, environments, mounts and rules cost a node in memory, CPU time and disk space
    Costs(CostsPlan),
    /// Measure the leader's CPU time per read with and without read nodes, and project the cluster's capacity
    ReadNodes(ReadNodesPlan),
    /// Have strangers do what they can for five minutes, and measure what callers with a token notice
    Strangers(StrangersPlan),
    /// Measure a read over plain HTTP beside the same read over gRPC
    Protocols(ProtocolsPlan),
    /// Measure Holdfast beside OpenBao and etcd at the same work
    Peers(PeersPlan),
    /// The bare echo server, as a process of its own
    #[command(hide = true)]
    Echo {
        /// Where it listens; 0: at a free port
        #[arg(long, default_value_t = 0)]
        port: u16,
    },
    /// The strangers, as a process of their own
    #[command(hide = true)]
    Crowd,
}
