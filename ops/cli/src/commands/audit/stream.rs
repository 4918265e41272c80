//! `holdfast audit stream`: forwards the audit log to a file, syslog or an HTTP collector.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::{table, time},
    settings::Session,
};

/// Streams of the audit log.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add a stream, or replace the one of this name. A replaced stream keeps its position.
    Put(Box<Put>),
    /// List the streams with their lag and errors.
    #[command(after_help = "Examples:\n  holdfast audit stream list")]
    List,
    /// Delete a stream. Records that it has not delivered yet are not sent.
    #[command(after_help = "Examples:\n  holdfast audit stream delete siem")]
    Delete {
        /// The stream's name.
        name: String,
    },
}

/// A stream and its receiver.
#[derive(Args)]
#[command(group(ArgGroup::new("receiver").required(true)), after_help = "Examples:
  holdfast audit stream put local --file audit.log
  holdfast audit stream put siem --syslog siem.example.com:6514 --remote-ca siem-ca.pem
  holdfast audit stream put collector --http https://logs.example.com/ingest --from-seq 1
  cat hec-token.txt | holdfast audit stream put splunk --splunk https://splunk.example.com:8088 --secret-stdin

Records arrive in order and at least once. Drop repeats by their epoch and seq.")]
pub(crate) struct Put {
    /// The stream's name.
    name: String,
    /// Append JSON lines to this file in the leader's journal.stream_directory, or to its `stdout`.
    #[arg(long, value_name = "NAME", group = "receiver")]
    file: Option<String>,
    /// Send RFC 5424 messages over TLS to this syslog server.
    #[arg(long, value_name = "HOST:PORT", group = "receiver")]
    syslog: Option<String>,
    /// Post JSON lines to this URL.
    #[arg(long, value_name = "URL", group = "receiver")]
    http: Option<String>,
    /// Post events to this Splunk HTTP Event Collector. Its token is read from standard input.
    #[arg(long, value_name = "URL", group = "receiver", requires = "secret_stdin")]
    splunk: Option<String>,
    /// Read the HEC token, a bearer token or a whole Authorization header value from standard input.
    #[arg(long, conflicts_with_all = ["file", "syslog"])]
    secret_stdin: bool,
    /// CA certificate of the receiver, or a syslog server's own certificate, as PEM (default: the CAs that the nodes trust).
    #[arg(long = "remote-ca", value_name = "FILE", conflicts_with = "file")]
    receiver_ca: Option<PathBuf>,
    /// Client certificate for the syslog server, as PEM.
    #[arg(long, value_name = "FILE", requires = "client_key", conflicts_with_all = ["file", "http", "splunk"])]
    client_cert: Option<PathBuf>,
    /// Private key of that certificate, as PEM.
    #[arg(long, value_name = "FILE", requires = "client_cert", conflicts_with_all = ["file", "http", "splunk"])]
    client_key: Option<PathBuf>,
    /// First record to send (default: from now on, or from the stream's current position).
    #[arg(long, value_name = "RECORD", value_parser = clap::value_parser!(u64).range(1..))]
    from_seq: Option<u64>,
    /// What the stream is for.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session).await,
            Command::List => list(session).await,
            Command::Delete { name } => {
                let request = v1::DeleteAuditStreamRequest { name: name.clone() };
                let response = session.client().await?.audit_streams().delete(request).await;
                let response = response.context(|| format!("delete the audit stream {name}"))?;
                session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the audit stream {name}"))
            }
        }
    }
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let receivers = [("file", self.file), ("syslog", self.syslog), ("http", self.http), ("splunk", self.splunk)];
        let (kind, address) = receivers.into_iter().find_map(|(kind, address)| Some((kind, address?))).unwrap_or_default();
        let request = v1::PutAuditStreamRequest {
            name: self.name.clone(),
            kind: kind.to_owned(),
            address,
            credential: if self.secret_stdin { input::read_secret_line("-")?.to_string() } else { String::new() },
            ca_pem: read_pem(self.receiver_ca)?,
            client_certificate: read_pem(self.client_cert)?,
            private_key: read_pem(self.client_key)?,
            from_seq: self.from_seq.unwrap_or(0),
            description: self.description.unwrap_or_default(),
        };
        let stream = session.client().await?.audit_streams().put(request).await;
        let stream = stream.context(|| format!("write the audit stream {}", self.name))?;
        let message = format!(
            "{} sends audit records from {} on to {}; `holdfast audit stream list` shows whether they arrive",
            stream.name,
            stream.delivered_seq + 1,
            stream.address
        );
        session.out.done(&to_json(&stream), &message)
    }
}

fn read_pem(path: Option<PathBuf>) -> Result<String, Failure> {
    let Some(path) = path else { return Ok(String::new()) };
    let text = input::read_pem(&path)?;
    if text.trim().is_empty() {
        return Err(Failure::usage(format!("cannot use {}", path.display()), "it is empty", "give a PEM file"));
    }
    Ok(text.to_string())
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.audit_streams().list(v1::ListAuditStreamsRequest {}).await;
    let response = response.context(|| "list the audit streams".to_owned())?;
    let streams: Vec<_> = response.streams.iter().map(to_json).collect();
    session.out.show(&json!({ "streams": streams, "index": response.index }), |out| {
        let row = |stream: &v1::AuditStream| {
            [
                stream.name.clone(),
                stream.kind.clone(),
                stream.address.clone(),
                stream.delivered_seq.to_string(),
                stream.lag_records.to_string(),
                time::relative(stream.oldest_pending_at_ms),
                stream.last_error.clone(),
            ]
        };
        table::rows(
            out,
            &["NAME", "KIND", "ADDRESS", "DELIVERED", "LAG", "OLDEST PENDING", "ERROR"],
            response.streams.iter().map(row),
        )
    })
}

fn to_json(stream: &v1::AuditStream) -> Value {
    json!({
        "name": stream.name,
        "kind": stream.kind,
        "address": stream.address,
        "description": stream.description,
        "delivered_seq": stream.delivered_seq,
        "lag_records": stream.lag_records,
        "oldest_pending": time::utc(stream.oldest_pending_at_ms),
        "last_error": stream.last_error,
        "failing_since": time::utc(stream.failed_at_ms),
    })
}
