//! `holdfast alert sink`: manages the destinations of alerts.

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::{table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  printf %s \"$KEY\" | holdfast alert sink put chat --webhook https://hooks.example.com/T0/B1 --secret-stdin
  holdfast alert sink put mail --smtp mail.example.com:587 --from holdfast@example.com --to ops@example.com
  holdfast alert sink put log --log --min-severity note
  cat webhook-url.txt | holdfast alert sink put security --slack --secret-stdin --kind break-glass,violation
  cat integration-key.txt | holdfast alert sink put on-call --pagerduty --secret-stdin --min-severity critical

A webhook gets a POST with x-holdfast-signature: v1=HMAC-SHA256(key, timestamp \".\" body), in hexadecimal;
the timestamp is in x-holdfast-timestamp. Redirects are not followed. Alerts are delivered at least once.";

/// The destinations other than `--webhook`.
const OTHER_SINKS: [&str; 5] = ["smtp", "log", "slack", "teams", "pagerduty"];

/// Manage alert sinks, the destinations of alerts.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add an alert sink, or replace the one of this name.
    Put(Box<Put>),
    /// Delete an alert sink.
    #[command(after_help = "Examples:\n  holdfast alert sink delete chat")]
    Delete {
        /// The name.
        name: String,
    },
    /// List the alert sinks and their undelivered alerts.
    #[command(display_order = 100, after_help = "Examples:\n  holdfast alert sink list")]
    List,
}

/// Arguments of `holdfast alert sink put`.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
pub(crate) struct Put {
    /// The name.
    name: String,
    /// Post alerts to this webhook URL.
    #[arg(long, value_name = "URL", conflicts_with_all = OTHER_SINKS, required_unless_present_any = OTHER_SINKS)]
    webhook: Option<String>,
    /// Read the webhook signing key, the SMTP password or client secret, the Slack or Teams URL, or the PagerDuty key from standard input.
    #[arg(long)]
    secret_stdin: bool,
    /// Send alerts through this SMTP server.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "log", requires_all = ["from", "to"])]
    smtp: Option<String>,
    /// The sender's email address.
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// A recipient's email address.
    #[arg(long, value_name = "ADDRESS")]
    to: Vec<String>,
    /// Encryption for the SMTP connection: starttls, tls or none.
    #[arg(long, default_value = "starttls")]
    tls: String,
    /// The SMTP user name.
    #[arg(long, default_value = "")]
    user: String,
    /// Log in to the SMTP server with an OAuth token from this endpoint. The client secret is read from standard input.
    #[arg(long, value_name = "URL", requires_all = ["oauth_client_id", "secret_stdin"])]
    oauth_token_url: Option<String>,
    /// The OAuth client id.
    #[arg(long, value_name = "ID")]
    oauth_client_id: Option<String>,
    /// The OAuth scope (default: that of Microsoft 365).
    #[arg(long, value_name = "SCOPE")]
    oauth_scope: Option<String>,
    /// Write alerts to the leader's log.
    #[arg(long)]
    log: bool,
    /// Post alerts to a Slack incoming webhook, whose URL is read from standard input.
    #[arg(long, requires = "secret_stdin", conflicts_with_all = ["smtp", "log", "pagerduty"])]
    slack: bool,
    /// Post alerts to a Microsoft Teams workflow, whose webhook URL is read from standard input.
    #[arg(long, requires = "secret_stdin", conflicts_with_all = ["smtp", "log", "slack", "pagerduty"])]
    teams: bool,
    /// Trigger PagerDuty incidents (Events API v2). The integration key is read from standard input.
    #[arg(long, requires = "secret_stdin", conflicts_with_all = ["smtp", "log"])]
    pagerduty: bool,
    /// PagerDuty's endpoint, if it is not the US one: https://events.eu.pagerduty.com/v2/enqueue.
    #[arg(long, value_name = "URL")]
    #[allow(rustdoc::bare_urls, reason = "this is help text")]
    events_url: Option<String>,
    /// Send only alerts of these kinds, such as break-glass or rotation [default: all kinds].
    #[arg(long = "kind", value_name = "KIND", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Minimum severity to send: note, warning or critical.
    #[arg(long = "min-severity", default_value = "warning")]
    least: String,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session).await,
            Command::Delete { name } => delete(session, name).await,
            Command::List => list(session).await,
        }
    }
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let secret = match self.secret_stdin {
            true => input::read_text("-")?.trim_end_matches(['\r', '\n']).to_owned(),
            false => String::new(),
        };
        let to = match (self.webhook, self.smtp) {
            (Some(url), _) => v1::put_sink_request::To::Webhook(v1::WebhookSink { url, secret }),
            (None, Some(server)) => {
                let (host, port) = server.rsplit_once(':').unwrap_or((&server, ""));
                let port = port.parse().map_err(|_| {
                    Failure::usage(
                        "cannot use the mail server",
                        format!("{server} has no port"),
                        "write HOST:PORT, such as mail:587",
                    )
                })?;
                v1::put_sink_request::To::Smtp(v1::SmtpSink {
                    host: host.to_owned(),
                    port,
                    from: self.from.unwrap_or_default(),
                    to: self.to,
                    tls: self.tls,
                    user: self.user,
                    password: secret,
                    oauth_token_url: self.oauth_token_url.unwrap_or_default(),
                    oauth_client_id: self.oauth_client_id.unwrap_or_default(),
                    oauth_scope: self.oauth_scope.unwrap_or_default(),
                })
            }
            (None, None) if self.slack => v1::put_sink_request::To::Slack(v1::SlackSink { url: secret }),
            (None, None) if self.teams => v1::put_sink_request::To::Teams(v1::TeamsSink { url: secret }),
            (None, None) if self.pagerduty => {
                let url = self.events_url.unwrap_or_default();
                v1::put_sink_request::To::Pagerduty(v1::PagerDutySink { routing_key: secret, url })
            }
            (None, None) => v1::put_sink_request::To::Log(v1::LogSink {}),
        };
        let kinds: Vec<String> = self.kinds.iter().map(|kind| kind.trim().to_owned()).collect();
        let request = v1::PutSinkRequest { name: self.name.clone(), least: self.least, to: Some(to), kinds };
        let sink = session.client().await?.alerts().put_sink(request).await;
        let sink = sink.context(|| format!("send alerts to {}", self.name))?;
        let subject = if sink.kinds.is_empty() { "alerts".to_owned() } else { format!("{} alerts", sink.kinds.join(", ")) };
        let message = format!("{subject} of severity {} or higher go to {} ({})", sink.least, sink.name, sink.place);
        session.out.done(&to_json(&sink), &message)
    }
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.alerts().delete_sink(v1::DeleteSinkRequest { name: name.clone() }).await;
    let response = response.context(|| format!("delete the sink {name}"))?;
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the alert sink {name}"))
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.alerts().list_sinks(v1::ListSinksRequest {}).await;
    let response = response.context(|| "list the alert sinks".to_owned())?;
    let sinks: Vec<_> = response.sinks.iter().map(to_json).collect();
    session.out.show(&json!({ "sinks": sinks, "index": response.index }), |out| {
        let row = |sink: &v1::AlertSink| {
            let waiting = match sink.waiting {
                0 => "-".to_owned(),
                count => format!("{count} since {}", time::local(sink.oldest_at_ms)),
            };
            let delivered = sink.delivered.to_string();
            let kinds = if sink.kinds.is_empty() { "all".to_owned() } else { sink.kinds.join(",") };
            [sink.name.clone(), sink.place.clone(), sink.least.clone(), kinds, delivered, waiting, sink.last_error.clone()]
        };
        table::rows(
            out,
            &["NAME", "DESTINATION", "MIN SEVERITY", "KINDS", "DELIVERED", "WAITING", "LAST ERROR"],
            response.sinks.iter().map(row),
        )
    })
}

fn to_json(sink: &v1::AlertSink) -> Value {
    json!({
        "name": sink.name,
        "kind": sink.kind,
        "place": sink.place,
        "least": sink.least,
        "kinds": sink.kinds,
        "delivered": sink.delivered,
        "failures": sink.failures,
        "last_error": sink.last_error,
        "resumes": time::utc(sink.resumes_at_ms),
        "waiting": sink.waiting,
        "oldest": time::utc(sink.oldest_at_ms),
    })
}
