//! Adds latency to network links and disk syncs, using the program compiled from `ops/bench/delay.c`.

use std::{
    fs::File,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
};

use tokio::net::TcpStream;

use super::{Ports, Processes};
use crate::error::BenchError;

/// The delay of all servers that were started through [`wrap`].
pub(crate) struct Delays {
    program: PathBuf,
    directory: PathBuf,
}

impl Delays {
    /// Starts at zero, so that seeding is fast.
    pub(crate) fn new(program: &Path, directory: &Path) -> Result<Delays, BenchError> {
        let program = program.canonicalize().map_err(BenchError::io("find", program))?;
        let delays = Delays { program, directory: directory.to_owned() };
        delays.set_ms(0)?;
        Ok(delays)
    }

    /// Sets the time that is added to each sync, and to each round trip between nodes.
    pub(crate) fn set_ms(&self, delay_ms: u64) -> Result<(), BenchError> {
        let path = self.directory.join("delay_us");
        // Truncating the file would crash the processes that have mapped it.
        let file = File::options().write(true).create(true).truncate(false).open(&path);
        file.and_then(|file| file.write_all_at(&(delay_ms * 1000).to_ne_bytes(), 0)).map_err(BenchError::io("write", &path))
    }

    /// The processes that delay the servers.
    pub(crate) fn process_ids(&self) -> Result<Vec<u32>, BenchError> {
        let path = self.directory.join("pids");
        let text = std::fs::read_to_string(&path).map_err(BenchError::io("read", &path))?;
        text.lines().map(|line| line.parse::<u32>().map_err(BenchError::cluster("read a process id"))).collect()
    }

    /// Starts a proxy that adds this round-trip time for each loopback URL, and returns the URLs of the proxies.
    pub(crate) async fn start_proxies(
        &self,
        urls: &[String],
        round_trip_ms: u64,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Vec<String>, BenchError> {
        let mut proxy_urls = Vec::new();
        for (url, port) in urls.iter().zip(ports.take(urls.len())?) {
            let mut command = Command::new(&self.program);
            // `relay` is the mode of delay.c that runs a delaying TCP proxy.
            command.arg("relay").arg((round_trip_ms * 1000).to_string()).arg(port.to_string()).arg(port_of(url));
            processes.start_server(format!("the proxy for {url}"), command, &self.directory.join("proxies.log"))?;
            processes.retry_until_ok("wait for a proxy", async || TcpStream::connect(("127.0.0.1", port)).await).await?;
            proxy_urls.push(format!("https://127.0.0.1:{port}"));
        }
        Ok(proxy_urls)
    }
}

/// The listen address of a server that other nodes reach at `peer`. With delays, its delaying proxy listens on `peer` instead.
pub(crate) fn listen_address(delays: Option<&Delays>, peer: &str) -> String {
    if delays.is_some() { format!("127.0.0.2:{}", port_of(peer)) } else { peer.to_owned() }
}

/// The command that runs `server` with these delays. The server then gets only the variables that its command sets.
pub(crate) fn wrap(delays: Option<&Delays>, peer: &str, server: Command) -> Command {
    let Some(delays) = delays else { return server };
    let mut command = Command::new(&delays.program);
    command.arg("node").arg(&delays.directory).arg(port_of(peer)).arg(server.get_program()).args(server.get_args());
    command.env_clear().envs(server.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(directory) = server.get_current_dir() {
        command.current_dir(directory);
    }
    command
}

fn port_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(_, port)| port)
}
