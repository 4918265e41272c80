//! Sends one alert to one sink, with time and size limits.

use super::notification::Notification;
use super::smtp::{AcceptedMails, SMTP_TOTAL_TIMEOUT, mail_all};
use super::target::{SmtpTls, Target};
use super::{pagerduty, slack, teams};
use crate::outgoing::{Outgoing, error_chain};
use hmac::{Hmac, KeyInit, Mac};
use serde_json::Value;
use sha2::Sha256;
use std::sync::OnceLock;
use std::time::Duration;

/// The timeout of a delivery other than mail.
pub(super) const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// When the body was signed, in milliseconds since 1970.
const TIMESTAMP_HEADER: &str = "x-holdfast-timestamp";
/// `v1=` and the hexadecimal HMAC-SHA256 of `timestamp "." body`.
const SIGNATURE_HEADER: &str = "x-holdfast-signature";
/// The same for every try to deliver the same alert, so that a receiver can tell a second delivery from a second alert.
const DELIVERY_HEADER: &str = "x-holdfast-delivery";

/// Sends notifications, sharing one HTTP client and the record of accepted mails.
pub(super) struct AlertSender {
    outgoing: Outgoing,
    http: OnceLock<reqwest::Client>,
    accepted: AcceptedMails,
}

impl AlertSender {
    pub(super) fn new(outgoing: Outgoing) -> AlertSender {
        AlertSender { outgoing, http: OnceLock::new(), accepted: AcceptedMails::default() }
    }

    /// Delivers a notification. The error contains no secrets.
    pub(super) async fn deliver(&self, target: &Target, notification: &Notification) -> Result<(), String> {
        let delivery = async {
            match target {
                Target::Webhook { url, secret } => self.post(url, secret, notification).await,
                Target::Smtp(smtp) => {
                    let private_cas = if smtp.tls == SmtpTls::None { None } else { self.outgoing.private_cas()? };
                    let mut smtp = smtp.clone();
                    if let Some(oauth) = &smtp.oauth {
                        smtp.password = oauth.token(self.http()?, &smtp.password).await.map_err(|error| error.to_string())?;
                    }
                    mail_all(&smtp, &private_cas.unwrap_or_default().0, notification, &self.accepted).await
                }
                Target::Slack { url } => {
                    let message = slack::message(&notification.title, &notification.details, notification.body["url"].as_str());
                    slack::check_response(self.post_json(url, &message).await?).await
                }
                Target::Teams { url } => {
                    let message = teams::message(&notification.title, &notification.details, notification.body["url"].as_str());
                    teams::check_status(self.post_json(url, &message).await?.status())
                }
                Target::PagerDuty { url, routing_key } => {
                    let event = pagerduty::event(routing_key, &notification.id, &notification.body);
                    pagerduty::check_status(self.post_json(url, &event).await?.status())
                }
                Target::Log => {
                    tracing::warn!(alert = %notification.body, "{}", notification.title);
                    Ok(())
                }
            }
        };
        let timeout = if matches!(target, Target::Smtp(_)) { SMTP_TOTAL_TIMEOUT } else { DELIVERY_TIMEOUT };
        tokio::time::timeout(timeout, delivery).await.unwrap_or_else(|_| Err(format!("no answer within {timeout:?}")))
    }

    fn http(&self) -> Result<&reqwest::Client, String> {
        if let Some(http) = self.http.get() {
            return Ok(http);
        }
        let agent = concat!("holdfast/", env!("CARGO_PKG_VERSION"));
        let client = self
            .outgoing
            .client(|builder| builder.timeout(DELIVERY_TIMEOUT).connect_timeout(CONNECT_TIMEOUT).user_agent(agent))?;
        Ok(self.http.get_or_init(|| client))
    }

    /// The URL can be a secret, so errors omit it.
    async fn post_json(&self, url: &str, body: &Value) -> Result<reqwest::Response, String> {
        let request = self.http()?.post(url).header("content-type", "application/json").body(body.to_string());
        request.send().await.map_err(|error| error_chain(&error.without_url()))
    }

    async fn post(&self, url: &str, secret: &str, notification: &Notification) -> Result<(), String> {
        let body = notification.body.to_string();
        let mut request = self
            .http()?
            .post(url)
            .header("content-type", "application/json")
            .header(DELIVERY_HEADER, &notification.id)
            .header(TIMESTAMP_HEADER, notification.sent_ms);
        if !secret.is_empty() {
            request = request.header(SIGNATURE_HEADER, signature(secret, notification.sent_ms, &body));
        }
        // The URL is secret, so errors omit it. The response body is not read.
        let response = request.body(body).send().await.map_err(|error| error_chain(&error.without_url()))?;
        let status = response.status();
        if status.is_success() { Ok(()) } else { Err(format!("the webhook answered {status}")) }
    }
}

fn signature(secret: &str, sent_ms: u64, body: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("a key of any length makes an HMAC");
    mac.update(format!("{sent_ms}.{body}").as_bytes());
    format!("v1={}", storage_crypto::hex::encode(&mac.finalize().into_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_is_an_hmac_over_time_and_body() {
        // echo -n '1700000000000.{}' | openssl dgst -sha256 -hmac key
        let expected = "v1=36a72f4525d3323bd0f238fe82098164fb77b1e42288ff8e07b074c686178ad3";
        assert_eq!(signature("key", 1_700_000_000_000, "{}"), expected);
    }
}
