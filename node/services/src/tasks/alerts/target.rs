//! A sink's address and credentials. They are stored encrypted in the state, and decrypted only when needed.

use super::oauth::OauthClient;
use super::pagerduty;
use node_core::engine::Barrier;
use node_core::engine::barrier::BarrierError;
use node_domain::Rejection;
use node_domain::guard::{Sink, SinkKind};
use node_domain::ids::SinkName;
use proto::v1;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use zeroize::Zeroizing;

/// Maximum number of recipients of a mail sink.
const RECIPIENTS_MAX: usize = 32;

/// A sink with its credentials. It cannot be printed.
#[derive(Serialize, Deserialize)]
pub enum Target {
    Webhook { url: String, secret: Zeroizing<String> },
    Smtp(Smtp),
    Log,
    Slack { url: Zeroizing<String> },
    PagerDuty { url: String, routing_key: Zeroizing<String> },
    Teams { url: Zeroizing<String> },
}

/// A mail server and the recipients.
#[derive(Clone, Serialize, Deserialize)]
pub struct Smtp {
    pub host: String,
    pub port: u16,
    pub from: String,
    pub to: Vec<String>,
    pub tls: SmtpTls,
    pub(crate) user: String,
    pub password: Zeroizing<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) oauth: Option<OauthClient>,
}

/// The TLS mode of an SMTP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SmtpTls {
    None,
    StartTls,
    Tls,
}

impl Target {
    /// Validates a requested sink. Also returns its kind, and a description of its address that is safe to display.
    pub fn parse(to: Option<&v1::put_sink_request::To>) -> Result<(Target, SinkKind, String), Rejection> {
        match to.ok_or_else(|| {
            Rejection::invalid("an alert sink must be a webhook, a mail server, Slack, Teams, PagerDuty or the log")
        })? {
            v1::put_sink_request::To::Webhook(webhook) => {
                let location = webhook_origin(&webhook.url)?;
                let target = Target::Webhook { url: webhook.url.clone(), secret: webhook.secret.clone().into() };
                Ok((target, SinkKind::Webhook, location))
            }
            v1::put_sink_request::To::Smtp(smtp) => {
                let smtp = Smtp::parse(smtp)?;
                let location = format!("smtp://{}:{} to {}", smtp.host, smtp.port, smtp.to.join(", "));
                Ok((Target::Smtp(smtp), SinkKind::Smtp, location))
            }
            v1::put_sink_request::To::Log(_) => Ok((Target::Log, SinkKind::Log, "the log of the leader".to_owned())),
            v1::put_sink_request::To::Slack(slack) => {
                let url = slack.url.trim();
                let location = https_origin("the Slack webhook URL", url)?;
                Ok((Target::Slack { url: url.to_owned().into() }, SinkKind::Slack, location))
            }
            v1::put_sink_request::To::Teams(teams) => {
                let url = teams.url.trim();
                let location = https_origin("the Teams workflow URL", url)?;
                Ok((Target::Teams { url: url.to_owned().into() }, SinkKind::Teams, location))
            }
            v1::put_sink_request::To::Pagerduty(request) => {
                let url = if request.url.is_empty() { pagerduty::EVENTS_URL } else { request.url.trim() };
                let location = https_origin("the PagerDuty URL", url)?;
                let routing_key = pagerduty::routing_key(&request.routing_key)?;
                Ok((Target::PagerDuty { url: url.to_owned(), routing_key }, SinkKind::PagerDuty, location))
            }
        }
    }

    /// The reverse of `parse`, with the credentials.
    pub(crate) fn into_message(self) -> v1::put_sink_request::To {
        use v1::put_sink_request::To;
        match self {
            Target::Webhook { url, secret } => To::Webhook(v1::WebhookSink { url, secret: secret.to_string() }),
            Target::Smtp(Smtp { host, port, from, to, tls, user, password, oauth }) => {
                let tls = match tls {
                    SmtpTls::None => "none",
                    SmtpTls::StartTls => "starttls",
                    SmtpTls::Tls => "tls",
                };
                let port = port.into();
                let tls = tls.to_owned();
                let password = password.to_string();
                let OauthClient { token_url: oauth_token_url, client_id: oauth_client_id, scope: oauth_scope } =
                    oauth.unwrap_or_default();
                To::Smtp(v1::SmtpSink {
                    host,
                    port,
                    from,
                    to,
                    tls,
                    user,
                    password,
                    oauth_token_url,
                    oauth_client_id,
                    oauth_scope,
                })
            }
            Target::Teams { url } => To::Teams(v1::TeamsSink { url: url.to_string() }),
            Target::Log => To::Log(v1::LogSink {}),
            Target::Slack { url } => To::Slack(v1::SlackSink { url: url.to_string() }),
            Target::PagerDuty { url, routing_key } => {
                To::Pagerduty(v1::PagerDutySink { url, routing_key: routing_key.to_string() })
            }
        }
    }

    pub fn seal(&self, barrier: &Barrier, name: &SinkName) -> Result<Vec<u8>, BarrierError> {
        let bytes = Zeroizing::new(serde_json::to_vec(self).expect("a target is texts and numbers"));
        barrier.seal_system(&encryption_context(name), &bytes)
    }

    pub fn open(barrier: &Barrier, sink: &Sink) -> Result<Target, String> {
        let bytes = barrier
            .open_system(&encryption_context(&sink.name), &sink.sealed)
            .map_err(|error| format!("the address of the sink cannot be decrypted: {error}"))?;
        // The parse error is omitted, because it could quote a secret.
        serde_json::from_slice(bytes.expose()).map_err(|_| "the address of the sink was written by another release".to_owned())
    }
}

fn encryption_context(name: &SinkName) -> String {
    format!("alert-sink/{name}")
}

/// Returns the origin of a webhook URL. The path and query are omitted, because they are often secret.
fn webhook_origin(text: &str) -> Result<String, Rejection> {
    let invalid = |why: &str| Rejection::invalid(format!("the webhook URL {why}"));
    let url = Url::parse(text).map_err(|error| invalid(&format!("cannot be read: {error}")))?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err(invalid("must start with https:// or http://"));
    }
    let host = url.host_str().ok_or_else(|| invalid("must include a host"))?;
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    Ok(format!("{}://{host}{port}", url.scheme()))
}

/// Like [`webhook_origin`], for a service whose requests contain a credential: plain HTTP is allowed only on the loopback
/// interface.
fn https_origin(what: &str, text: &str) -> Result<String, Rejection> {
    let invalid = |why: &str| Rejection::invalid(format!("{what} {why}"));
    let url = Url::parse(text).map_err(|_| invalid("is not a URL; it starts with https://"))?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme() != "https" && !(url.scheme() == "http" && is_loopback) {
        return Err(invalid("must start with https://, because its requests contain a credential"));
    }
    if url.path() == "/" {
        return Err(invalid("has no path; give the complete URL"));
    }
    webhook_origin(text)
}

impl Smtp {
    fn parse(request: &v1::SmtpSink) -> Result<Smtp, Rejection> {
        let invalid = |why: String| Rejection::invalid(format!("a mail server {why}"));
        if request.host.is_empty() || request.host.len() > 253 {
            return Err(invalid("needs a host of 1 to 253 bytes".into()));
        }
        let port = u16::try_from(request.port)
            .ok()
            .filter(|port| *port > 0)
            .ok_or_else(|| invalid("needs a port from 1 to 65535".into()))?;
        let tls = match request.tls.as_str() {
            "none" => SmtpTls::None,
            "" | "starttls" => SmtpTls::StartTls,
            "tls" => SmtpTls::Tls,
            _ => return Err(invalid("needs the security mode tls, starttls or none".into())),
        };
        if request.to.is_empty() || request.to.len() > RECIPIENTS_MAX {
            return Err(invalid(format!("needs 1 to {RECIPIENTS_MAX} recipients")));
        }
        for address in request.to.iter().chain([&request.from]) {
            super::mailbox::parse(address).ok_or_else(|| invalid(format!("cannot use the invalid email address {address:?}")))?;
        }
        if tls == SmtpTls::None && !request.password.is_empty() {
            return Err(invalid("cannot use a password without TLS, which would send it unencrypted".into()));
        }
        let oauth = OauthClient {
            token_url: request.oauth_token_url.trim().to_owned(),
            client_id: request.oauth_client_id.trim().to_owned(),
            scope: request.oauth_scope.trim().to_owned(),
        };
        let oauth = (oauth != OauthClient::default()).then_some(oauth);
        if let Some(oauth) = &oauth {
            https_origin("the OAuth token URL", &oauth.token_url)?;
            if oauth.client_id.is_empty() || request.user.is_empty() || request.password.is_empty() {
                return Err(invalid("with OAuth needs a user, a client id, and the client secret as its password".into()));
            }
        }
        Ok(Smtp {
            host: request.host.clone(),
            port,
            from: request.from.clone(),
            to: request.to.clone(),
            tls,
            user: request.user.clone(),
            password: request.password.clone().into(),
            oauth,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_scheme_and_host_of_a_webhook_are_shown() {
        assert_eq!(webhook_origin("https://ana:pw@hooks.example.com/T0/secret?x=y").unwrap(), "https://hooks.example.com");
        assert_eq!(webhook_origin("http://127.0.0.1:8080/a").unwrap(), "http://127.0.0.1:8080");
        for bad in ["", "ftp://a", "hooks.example.com", "file:///etc/passwd", "https://"] {
            assert!(webhook_origin(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn slack_and_pagerduty_need_tls_except_on_loopback() {
        let place = |url: &str| https_origin("the URL", url).map_err(|error| error.to_string());
        assert_eq!(place("https://chat.example.com/services/planted").unwrap(), "https://chat.example.com");
        assert_eq!(place("http://[::1]:8080/planted").unwrap(), "http://[::1]:8080");
        for bad in ["", "planted", "http://chat.example.com/planted", "ftp://localhost/planted", "https://chat.example.com"] {
            assert!(!place(bad).unwrap_err().contains("planted"), "{bad}");
        }
    }

    #[test]
    fn a_password_never_travels_in_the_clear() {
        let smtp = |tls: &str, password: &str| v1::SmtpSink {
            host: "mail.example.com".into(),
            port: 25,
            from: "holdfast@example.com".into(),
            to: vec!["Ops <ops@example.com>".into()],
            tls: tls.into(),
            user: "u".into(),
            password: password.into(),
            ..v1::SmtpSink::default()
        };
        assert!(Smtp::parse(&smtp("none", "pw")).is_err());
        assert!(Smtp::parse(&smtp("none", "")).is_ok());
        assert_eq!(Smtp::parse(&smtp("", "pw")).map(|smtp| smtp.tls).ok(), Some(SmtpTls::StartTls));
        assert!(Smtp::parse(&v1::SmtpSink { to: vec!["nobody".into()], ..smtp("tls", "") }).is_err());
    }
}
