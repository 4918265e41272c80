//! Sends an alert by mail, to each recipient separately.

use super::mailbox;
use super::notification::Notification;
use super::target::{Smtp, SmtpTls};
use crate::outgoing::error_chain;
use lettre::Message;
use lettre::address::{Address, Envelope};
use lettre::message::Mailboxes;
use lettre::message::header::{self, ContentType};
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use node_core::network::host_name;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::time::Duration;

/// SMTP timeouts: for each of greeting, STARTTLS and login; for sending one mail; and for all recipients together. RFC 5321
/// requires minutes: otherwise a server that delays its greeting or scans mail before accepting it would be retried endlessly.
const SMTP_STEP_TIMEOUT: Duration = Duration::from_secs(5 * 60);
const SMTP_SEND_TIMEOUT: Duration = Duration::from_secs(10 * 60);
pub(super) const SMTP_TOTAL_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// After this time, the host's next address is tried.
const SMTP_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The wait for the answer to QUIT, on which the delivery does not depend.
const SMTP_QUIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long after an alert a temporarily failing recipient is retried, once another recipient has received the mail. Greylisting
/// expires sooner, and a mailbox that stays full must not delay the sink forever.
const DEFERRAL_MAX: Duration = Duration::from_secs(3600);
/// Maximum number of remembered deliveries to single recipients. Forgetting one causes a duplicate mail.
const ACCEPTED_MAX: usize = 4096;

/// The notification id, mail server and recipient of each accepted mail, while its alert is still pending for another recipient.
pub(super) type AcceptedMails = Mutex<HashSet<(String, String, String)>>;

/// Sends a separate mail to each recipient, so that one invalid mailbox does not block the others.
///
/// A temporary failure for any recipient fails the delivery, so that it is tried again (RFC 5321, 4.2.1). Recipients in `accepted` are skipped then.
pub(super) async fn mail_all(
    smtp: &Smtp,
    ca_pem: &[u8],
    notification: &Notification,
    accepted: &AcceptedMails,
) -> Result<(), String> {
    let key = |recipient: &String| (notification.id.clone(), format!("{}:{}", smtp.host, smtp.port), recipient.clone());
    let pending: Vec<&String> = smtp.to.iter().filter(|recipient| !accepted.lock().contains(&key(recipient))).collect();
    let mut failure = None;
    let mut deferred = None;
    let mut any_delivered = pending.len() < smtp.to.len();
    for recipient in pending {
        let message = compose(&smtp.from, recipient, notification)?;
        let Err(cause) = send_mail(smtp, ca_pem, &message).await else {
            any_delivered = true;
            let mut accepted = accepted.lock();
            if accepted.len() >= ACCEPTED_MAX {
                accepted.clear();
            }
            accepted.insert(key(recipient));
            continue;
        };
        let is_permanent = matches!(&cause, MailError::Server(error) if error.is_permanent());
        let (is_refused, error) = match cause {
            MailError::Server(error) => (error.is_permanent() || error.is_transient(), error_chain(&error)),
            MailError::Timeout(timeout) => (false, format!("the mail server did not respond within {timeout:?}")),
        };
        tracing::warn!(recipient, error, "the mail server rejected one of the recipients of an alert");
        if !is_permanent && notification.age < DEFERRAL_MAX {
            deferred.get_or_insert_with(|| format!("not delivered to {recipient} yet: {error}"));
        }
        failure.get_or_insert(error);
        if !is_refused {
            break;
        }
    }
    if let Some(error) = if any_delivered { deferred } else { failure } {
        return Err(error);
    }
    smtp.to.iter().for_each(|recipient| drop(accepted.lock().take(&key(recipient))));
    Ok(())
}

fn compose(from: &str, to: &str, notification: &Notification) -> Result<Message, String> {
    let parse = |text: &str| mailbox::parse(text).ok_or_else(|| format!("{text:?} is not a valid email address"));
    let from = parse(from)?;
    let to = parse(to)?;
    let envelope = Envelope::new(Some(from.email.clone()), vec![to.email.clone()]).map_err(|error| error.to_string())?;
    let mut message = Message::builder()
        .envelope(envelope)
        // A placeholder, because the builder parses this header again, and more strictly.
        .from(Address::new_dangerous("holdfast", "localhost").into())
        .subject(format!("Holdfast {}", notification.title))
        .message_id(Some(format!("<{}@holdfast>", notification.id)))
        .header(ContentType::TEXT_PLAIN)
        .to(to)
        .body(format!("{}\n\n{}\n", notification.details, notification.body))
        .map_err(|error| error.to_string())?;
    message.headers_mut().set(header::From::from(Mailboxes::from(from)));
    Ok(message)
}

/// Why a mail was not accepted.
enum MailError {
    Server(SmtpError),
    Timeout(Duration),
}

async fn with_timeout<T>(timeout: Duration, step: impl Future<Output = Result<T, SmtpError>>) -> Result<T, MailError> {
    let done = tokio::time::timeout(timeout, step).await.map_err(|_| MailError::Timeout(timeout))?;
    done.map_err(MailError::Server)
}

/// Sends one mail on a new connection.
async fn send_mail(smtp: &Smtp, ca_pem: &[u8], message: &Message) -> Result<(), MailError> {
    let hello = ehlo_name(&host_name(), &smtp.from).map_or_else(ClientId::default, ClientId::Domain);
    let tls = || {
        let mut builder = TlsParameters::builder(smtp.host.clone());
        if !ca_pem.is_empty() {
            builder = builder.add_root_certificate(Certificate::from_pem(ca_pem).map_err(MailError::Server)?);
        }
        builder.build().map_err(MailError::Server)
    };
    let implicit_tls = if smtp.tls == SmtpTls::Tls { Some(tls()?) } else { None };
    let server = (smtp.host.as_str(), smtp.port);
    let connecting = AsyncSmtpConnection::connect_tokio1(server, Some(SMTP_CONNECT_TIMEOUT), &hello, implicit_tls, None);
    let mut connection = with_timeout(SMTP_STEP_TIMEOUT, connecting).await?;
    if smtp.tls == SmtpTls::StartTls {
        with_timeout(SMTP_STEP_TIMEOUT, connection.starttls(tls()?, &hello)).await?;
    }
    if !smtp.user.is_empty() {
        let credentials = Credentials::new(smtp.user.clone(), smtp.password.to_string());
        let mechanisms: &[Mechanism] = if smtp.oauth.is_some() { &[Mechanism::Xoauth2] } else { DEFAULT_MECHANISMS };
        with_timeout(SMTP_STEP_TIMEOUT, connection.auth(mechanisms, &credentials)).await?;
    }
    with_timeout(SMTP_SEND_TIMEOUT, connection.send(message.envelope(), &message.formatted())).await?;
    // The mail is already accepted, so a failed `QUIT` does not matter.
    let _ = with_timeout(SMTP_QUIT_TIMEOUT, connection.quit()).await;
    Ok(())
}

/// Returns the fully qualified name for `EHLO`, because many servers reject an address literal. A short host name gets the
/// sender's domain.
fn ehlo_name(host: &str, from: &str) -> Option<String> {
    let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    let domain = from.rsplit_once('@').map(|(_, domain)| domain.trim_end_matches('>'));
    let name = if host.contains('.') { host.to_owned() } else { format!("{host}.{}", domain?) };
    is_name(&name).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::super::sender::{AlertSender, DELIVERY_TIMEOUT};
    use super::super::target::Target;
    use super::*;
    use crate::outgoing::Outgoing;
    use serde_json::json;
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;
    use tokio::time::Instant;

    /// A mail server that sends its greeting after `wait`. Returns everything it received up to the end of the first mail.
    async fn greet_late(listener: TcpListener, wait: Duration) -> std::io::Result<String> {
        let mut stream = BufReader::new(listener.accept().await?.0);
        tokio::time::sleep(wait).await;
        stream.write_all(b"220 ready\r\n").await?;
        let mut received = String::new();
        while !received.ends_with("\r\n.\r\n") && stream.read_line(&mut received).await? > 0 {
            let answer = match received.split_once("\r\nDATA\r\n") {
                None => "250 ok\r\n",
                Some((_, "")) => "354 go on\r\n",
                Some(_) => "",
            };
            stream.write_all(answer.as_bytes()).await?;
        }
        stream.write_all(b"250 taken\r\n").await?;
        Ok(received)
    }

    /// A sink at this listener, and an alert for it. Paused time leaps to the next moment that somebody waits for: with small steps, what is
    /// on its way arrives first.
    fn sink(listener: &TcpListener) -> (Target, Notification) {
        tokio::spawn(async {
            for _ in 0..u32::MAX {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
        let smtp = Smtp {
            host: "127.0.0.1".into(),
            port: listener.local_addr().unwrap().port(),
            from: "holdfast@example.com".into(),
            to: vec!["ana@example.com".into()],
            tls: SmtpTls::None,
            user: String::new(),
            password: String::new().into(),
            oauth: None,
        };
        let letter = Notification {
            id: "1".into(),
            sent_ms: 1,
            age: Duration::ZERO,
            title: "planted".into(),
            details: "in words".into(),
            body: json!({}),
        };
        (Target::Smtp(smtp), letter)
    }

    #[tokio::test(start_paused = true)]
    async fn a_mail_server_has_more_time_than_a_webhook() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (target, letter) = sink(&listener);
        let serving = tokio::spawn(greet_late(listener, 3 * DELIVERY_TIMEOUT));
        assert_eq!(AlertSender::new(Outgoing::default()).deliver(&target, &letter).await, Ok(()));
        assert!(serving.await.unwrap().unwrap().contains("Subject: Holdfast planted"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_mail_server_that_never_greets_does_not_hold_up_later_alerts_for_long() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (target, letter) = sink(&listener);
        let serving = tokio::spawn(greet_late(listener, 2 * SMTP_TOTAL_TIMEOUT));
        let begun = Instant::now();
        let refused = AlertSender::new(Outgoing::default()).deliver(&target, &letter).await.unwrap_err();
        assert!(refused.contains("did not respond within 300s"), "{refused}");
        assert!(begun.elapsed() < SMTP_STEP_TIMEOUT + DELIVERY_TIMEOUT, "{:?}", begun.elapsed());
        serving.abort();
    }

    #[tokio::test]
    async fn a_mail_goes_from_and_to_a_domain_with_an_underscore() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (Target::Smtp(mut smtp), letter) = sink(&listener) else { panic!("a sink for mail") };
        smtp.from = "Holdfast <holdfast@vault_01>".into();
        smtp.to = vec!["ops@mail_relay.corp".into()];
        let serving = tokio::spawn(greet_late(listener, Duration::ZERO));
        assert_eq!(mail_all(&smtp, &[], &letter, &AcceptedMails::default()).await, Ok(()));
        let received = serving.await.unwrap().unwrap();
        for line in [
            "MAIL FROM:<holdfast@vault_01>",
            "RCPT TO:<ops@mail_relay.corp>",
            "From: Holdfast <holdfast@vault_01>",
            "To: ops@mail_relay.corp",
        ] {
            assert!(received.lines().any(|sent| sent == line), "{line} is not in {received}");
        }
    }

    #[tokio::test]
    async fn a_tls_handshake_begins_without_a_private_ca() {
        const HANDSHAKE_RECORD: u8 = 22;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (Target::Smtp(mut smtp), letter) = sink(&listener) else { panic!("a sink for mail") };
        smtp.tls = SmtpTls::Tls;
        let serving = tokio::spawn(async move { listener.accept().await?.0.read_u8().await });
        let failure = mail_all(&smtp, &[], &letter, &AcceptedMails::default()).await.unwrap_err();
        let first_byte = tokio::time::timeout(DELIVERY_TIMEOUT, serving).await.expect(&failure);
        assert_eq!(first_byte.unwrap().unwrap(), HANDSHAKE_RECORD);
    }

    /// A mail server that answers `RCPT TO` with these codes, one for each connection. Returns the recipients that it accepted.
    async fn answer_recipients(listener: TcpListener, codes: &[u16]) -> std::io::Result<Vec<String>> {
        let mut accepted = Vec::new();
        for code in codes {
            let mut stream = BufReader::new(listener.accept().await?.0);
            stream.write_all(b"220 ready\r\n").await?;
            let mut line = String::new();
            let mut is_data = false;
            while stream.read_line(&mut line).await.unwrap_or(0) > 0 {
                let answer = match (line.trim_end(), line.strip_prefix("RCPT TO:")) {
                    (_, Some(recipient)) => {
                        accepted.extend((*code == 250).then(|| recipient.trim().to_owned()));
                        *code
                    }
                    ("DATA", _) => 354,
                    (text, _) if is_data && text != "." => 0,
                    _ => 250,
                };
                if answer != 0 {
                    is_data = answer == 354;
                    let _ = stream.write_all(format!("{answer} x\r\n").as_bytes()).await;
                }
                line.clear();
            }
        }
        Ok(accepted)
    }

    #[tokio::test]
    async fn a_deferred_recipient_is_tried_again_and_the_others_get_no_second_mail() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (Target::Smtp(mut smtp), mut letter) = sink(&listener) else { panic!("a sink for mail") };
        smtp.to = vec!["a@example.com".into(), "b@example.com".into()];
        let serving = tokio::spawn(answer_recipients(listener, &[250, 451, 250, 250, 550, 250, 452]));
        let accepted = AcceptedMails::default();
        assert!(mail_all(&smtp, &[], &letter, &accepted).await.unwrap_err().starts_with("not delivered to b@example.com yet"));
        assert_eq!(mail_all(&smtp, &[], &letter, &accepted).await, Ok(()));
        assert_eq!(mail_all(&smtp, &[], &letter, &accepted).await, Ok(()), "a permanent refusal is not tried again");
        letter.age = DEFERRAL_MAX;
        assert_eq!(mail_all(&smtp, &[], &letter, &accepted).await, Ok(()), "a mailbox that stays full is given up");
        assert_eq!(serving.await.unwrap().unwrap(), ["a", "b", "a", "a"].map(|name| format!("<{name}@example.com>")));
        assert!(accepted.lock().is_empty());
    }

    #[test]
    fn a_machine_has_a_full_name_for_mail_servers() {
        assert_eq!(ehlo_name("node1.example.org", "ops@example.com").as_deref(), Some("node1.example.org"));
        assert_eq!(ehlo_name("node1", "Holdfast <ops@example.com>").as_deref(), Some("node1.example.com"));
        assert_eq!(ehlo_name("node 1", "ops@example.com"), None);
    }
}
