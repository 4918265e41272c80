//! Compares `holdfast import` with concurrent single writes, on one three-node cluster.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use proto_client::ClientConfig;
use tokio::process::Command;

use super::{CostsPlan, Metric};
use crate::{
    error::BenchError,
    log_progress,
    measure::{self, Servers, Window, paced::ENVIRONMENT},
    plan::Workload,
    testbed::{CONNECTIONS, Nodes, Ports, Processes, Rng, cluster, seed},
};

const VALUES: u64 = 100_000;
const VALUES_PER_FILE: usize = 5_000;
const CLIENTS: usize = 64;
const WRITE_TIME: Duration = Duration::from_secs(5);

pub(super) async fn compare_with_writes(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let values = plan.scaled(VALUES);
    let server = plan.server().await?;
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let files = write_files(&directory, values)?;
    let config = cluster::start_at(&mut Ports::from(plan.port), &server, &directory, processes).await?;
    log_progress(&format!("measuring single writes, then an import of {values} values"));
    let writes = writes_per_second(&config, processes.servers()).await?;
    let started = Instant::now();
    for file in &files {
        import(&server.with_file_name("holdfast"), &directory, file).await?;
    }
    let imported = values as f64 / started.elapsed().as_secs_f64();
    Ok(vec![
        Metric::new(format!("single writes by {CLIENTS} callers"), writes, "/s"),
        Metric::new(format!("import of {values} values of 1 KiB in {} files", files.len()), imported, "/s"),
        Metric::new("imported values ÷ single writes", imported / writes, "").at_least(1.5),
    ])
}

/// The keys are environment variable names, which is the slower case: each import lists the folder first.
fn write_files(directory: &Path, values: u64) -> Result<Vec<PathBuf>, BenchError> {
    let mut rng = Rng::new(1);
    let mut files = Vec::new();
    for first in (0..values).step_by(VALUES_PER_FILE) {
        let numbers = (first..values).take(VALUES_PER_FILE);
        let lines: Vec<String> = numbers.map(|number| format!("KEY_{number:06}={}\n", seed::text(&mut rng))).collect();
        let file = directory.join(format!("{first}.env"));
        std::fs::write(&file, lines.concat()).map_err(BenchError::io("write", &file))?;
        files.push(file);
    }
    Ok(files)
}

async fn writes_per_second(config: &ClientConfig, servers: Vec<u32>) -> Result<f64, BenchError> {
    let nodes = Nodes::of_cluster(config, CONNECTIONS).await?;
    let window = Window::after_warmup(WRITE_TIME);
    let workers = measure::start_workers(Workload::Writes, CLIENTS, &nodes, ENVIRONMENT, window);
    let servers = Servers { measured: Some(servers), other_servers: Some(Vec::new()) };
    let trial = measure::finish(Workload::Writes, workers, nodes.len(), window, &servers).await?;
    match &trial.stats.first_error {
        Some(reason) => Err(BenchError::Cluster { action: "write a secret", reason: reason.clone() }),
        None => Ok(trial.stats.operations() as f64 / trial.seconds),
    }
}

async fn import(program: &Path, directory: &Path, file: &Path) -> Result<(), BenchError> {
    let mut command = Command::new(program);
    command.env_clear().env("HOLDFAST_CONFIG", directory.join("kit/client.toml")).kill_on_drop(true);
    command.arg("import").arg(file).args(["-e", ENVIRONMENT, "--prefix", "bench/import/"]);
    let output = command.output().await.map_err(BenchError::io("run", program))?;
    if output.status.success() {
        return Ok(());
    }
    Err(BenchError::Process { name: "holdfast import".to_owned(), reason: String::from_utf8_lossy(&output.stderr).into_owned() })
}
