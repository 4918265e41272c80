//! The flags that describe a new node, which `install` and `cluster invite` pass to `holdfastd kit`.

use std::{net::Ipv6Addr, path::Path, process::Command};

use clap::Args;

use crate::{
    exit::{Exit, Failure},
    server,
    settings::Session,
};

#[derive(Args)]
pub(super) struct NewNode {
    /// The IP address or DNS name at which clients and other nodes reach the new node.
    #[arg(long, value_name = "HOST")]
    pub(super) host: Option<String>,
    /// Its port for clients (default: 7100).
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Its port for other nodes (default: 7200).
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    peer_port: Option<u16>,
    /// Its failure zone, such as a data centre or a rack.
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,
    /// A server setting, such as listen.health=0.0.0.0:7300 (repeatable).
    #[arg(long, value_name = "TABLE.KEY=VALUE")]
    set: Vec<String>,
}

impl NewNode {
    pub(super) fn client_address(&self) -> String {
        self.address(self.port.unwrap_or(7100))
    }

    pub(super) fn peer_address(&self) -> String {
        self.address(self.peer_port.unwrap_or(7200))
    }

    /// The value of `holdfastd kit --node`.
    pub(super) fn node_argument(&self, id: u64) -> Result<String, Failure> {
        let host = self.host.as_deref().unwrap_or_default();
        if host.contains([':', '/', ',']) && host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_err() {
            let next = "give only a name or an IP address, and any port with --port";
            return Err(Failure::usage("cannot use --host", format!("{host:?} is not a host"), next));
        }
        let zone = self.zone.as_deref().unwrap_or_default();
        Ok(format!("id={id},zone={zone},client={},peer={}", self.client_address(), self.peer_address()))
    }

    pub(super) fn set_flags(&self) -> Vec<String> {
        self.set.iter().map(|pair| format!("--set={pair}")).collect()
    }

    /// Whether `--set` gives this setting.
    pub(super) fn sets(&self, name: &str) -> bool {
        self.set.iter().any(|pair| pair.split_once('=').is_some_and(|(key, _)| key.trim() == name))
    }

    fn address(&self, port: u16) -> String {
        let host = self.host.as_deref().unwrap_or_default();
        if host.parse::<Ipv6Addr>().is_ok() { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

/// Runs `holdfastd kit --out KIT`, and prints its notes about a node's certificates.
pub(super) fn run_kit(kit: &Path, action: &[&str], options: &[String], session: &Session) -> Result<(), Failure> {
    let mut command = Command::new(server::program(None)?);
    let output = server::run(command.args(["kit", "--out"]).arg(kit).args(action).args(options), Exit::Usage)?;
    for note in String::from_utf8_lossy(&output).lines().filter_map(|line| line.strip_prefix("# Node ")) {
        session.out.note(&format!("node {note}"));
    }
    Ok(())
}
