//! The token of a long-running command: logging in, renewing, noticing revocation, and following a token file.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use proto_client::{Client, CloudLogin, CloudLoginError, Token, v1};
use tokio::time::{sleep, timeout};

use super::{
    Destination,
    leases::{renewal_due_ms, skew_after_renewal},
};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    input,
    output::{Output, time},
    settings::Session,
};

/// How often to poll the token file and the wall clock. The clock is polled because it may jump after a suspend.
const TICK_MS: u64 = 1_000;
/// The longest time between two lookups of a token, or two attempts to renew it. Each is a record in the journal.
const CHECK_MS_MAX: u64 = 30_000;
/// Long enough for the agent that writes a token file to notice a revocation and to log in.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_millis(CHECK_MS_MAX + 15_000);

/// How to log in. Files are read again at each login, because their contents rotate.
pub(crate) enum Method {
    Machine { role_id: String, secret_id_file: PathBuf },
    Certificate { role: String },
    Jwt { issuer: String, jwt_file: PathBuf },
    Cloud(CloudLogin),
}

struct Login {
    client: Client,
    details: v1::Token,
    /// How far the cluster's clock is ahead of this machine's.
    skew_ms: i64,
    started_ms: u64,
    /// When to renew or replace the token.
    renewal_due_ms: Option<u64>,
    lookup_due_ms: u64,
}

/// Supplies and renews a token. The default source uses the CLI's configured token, and renews it for as long as possible.
#[derive(Default)]
pub(crate) struct TokenSource {
    method: Option<Method>,
    /// A file that gets the token of each login.
    sink: Option<Destination>,
    /// A file in which another process replaces the token.
    file: Option<PathBuf>,
    token: Option<Token>,
    login: Option<Login>,
}

impl TokenSource {
    pub(crate) fn with_login(method: Method, sink: Option<Destination>) -> TokenSource {
        TokenSource { method: Some(method), sink, ..TokenSource::default() }
    }

    /// Uses the CLI's configured token, and polls the file that it came from for a replacement.
    pub(crate) fn from_settings(settings: &Session) -> TokenSource {
        TokenSource {
            file: settings.token_file().map(Path::to_owned),
            token: settings.token().cloned(),
            ..TokenSource::default()
        }
    }

    pub(crate) fn can_log_in(&self) -> bool {
        self.method.is_some()
    }

    pub(crate) fn follows_file(&self) -> bool {
        self.file.is_some()
    }

    /// The newest token that was taken from the settings or their file.
    pub(crate) fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }

    /// A client with the current token. Logs in if there is none.
    pub(crate) async fn client(&mut self, settings: &Session) -> Result<Client, Failure> {
        if let Some(login) = &self.login {
            return Ok(login.client.clone());
        }
        let client = settings.client().await?;
        let (client, details, skew_ms) = if let Some(method) = &self.method {
            let response = method.log_in(&client).await?;
            let token = Token::parse(response.token)?;
            let details = response.details.unwrap_or_default();
            let skew_ms = details.created_at_ms.checked_signed_diff(time::now_ms()).unwrap_or(0);
            if let Some(sink) = &self.sink {
                let staged = sink.stage(token.expose().as_bytes(), None)?;
                staged.warnings.iter().for_each(|warning| settings.out.warn(warning));
                staged.commit()?;
            }
            settings.out.note(&format!("logged in as {}", details.principal));
            (client.with_token(&token)?, details, skew_ms)
        } else {
            self.token = self.replacement().or(self.token.take());
            let client = self.token.as_ref().map(|token| client.with_token(token)).transpose()?.unwrap_or(client);
            match look_up(&client).await {
                // A token that may not look itself up may not renew itself either.
                Err(failure) if failure.exit == Exit::Denied => (client, v1::Token::default(), 0),
                details => {
                    let details = details?;
                    // The cluster's time is at least that of the token's creation.
                    let skew_ms = details.created_at_ms.checked_signed_diff(time::now_ms()).unwrap_or(0).max(0);
                    (client, details, skew_ms)
                }
            }
        };
        let renewal_due_ms = (details.expires_at_ms > 0).then(|| renewal_due_ms(details.expires_at_ms, skew_ms));
        let started_ms = time::now_ms();
        let lookup_due_ms = started_ms + TICK_MS;
        self.login = Some(Login { client: client.clone(), details, skew_ms, started_ms, renewal_due_ms, lookup_due_ms });
        Ok(client)
    }

    /// Renews the token until another has to take its place; the caller then calls [`TokenSource::forget`]. Safe to cancel.
    ///
    /// A watch stream ends when its token is revoked. Unless the caller `is_watching`, the token is looked up from time to time instead.
    ///
    /// # Errors
    /// When the token is no longer accepted.
    pub(crate) async fn keep_alive(&mut self, is_watching: bool, out: &Output) -> Result<(), Failure> {
        while self.replacement().is_none() {
            let Some(login) = &mut self.login else { break };
            if login.renewal_due_ms.is_some_and(time::has_passed) {
                login.renew(out).await?;
                // Without a login method there is no way to get a new token, so this one is used until it expires.
                if login.renewal_due_ms.is_none() && self.method.is_some() {
                    break;
                }
            } else if !is_watching && time::has_passed(login.lookup_due_ms) {
                login.check().await?;
            }
            let left_ms = login.renewal_due_ms.map_or(TICK_MS, |due_ms| due_ms.saturating_sub(time::now_ms()));
            sleep(Duration::from_millis(left_ms.min(TICK_MS))).await;
        }
        Ok(())
    }

    /// After the token was refused: waits for another in the token file, and returns whether one came in time.
    pub(crate) async fn wait_for_replacement(&self) -> bool {
        let replaced = async {
            while self.replacement().is_none() {
                sleep(Duration::from_millis(TICK_MS / 4)).await;
            }
        };
        self.follows_file() && timeout(REPLACEMENT_TIMEOUT, replaced).await.is_ok()
    }

    /// Returns the token in the token file if it differs from the current one. Ignores a missing or empty file, as during a
    /// write, and anything but a regular file, because a pipe cannot be read twice.
    fn replacement(&self) -> Option<Token> {
        let text = input::read_text_file(self.file.as_deref().filter(|file| file.is_file())?).ok()?;
        Token::parse(text.as_str()).ok().filter(|new| self.token.as_ref().is_none_or(|old| old.expose() != new.expose()))
    }

    /// Discards the current login, so that the next call of [`TokenSource::client`] logs in again or rereads the token file.
    pub(crate) fn forget(&mut self) {
        self.login = None;
    }

    /// Revokes the token if it came from the agent's own login and is not shared through a sink file.
    pub(crate) async fn log_out(&mut self) -> Result<(), Failure> {
        let Some(login) = self.login.take().filter(|_| self.method.is_some() && self.sink.is_none()) else { return Ok(()) };
        let revoked = login.client.tokens().revoke(v1::RevokeTokenRequest { accessor: String::new() }).await;
        revoked.map(drop).context(|| "revoke the agent's token".to_owned())
    }
}

impl Login {
    /// Renews the token, and schedules the next renewal unless it cannot be extended any further.
    async fn renew(&mut self, out: &Output) -> Result<(), Failure> {
        if self.details.renewal_ms == 0 {
            self.renewal_due_ms = None;
            return Ok(());
        }
        let renewed = self.client.tokens().renew(v1::RenewTokenRequest::default()).await;
        self.renewal_due_ms = match renewed.context(|| "renew the token".to_owned()) {
            Ok(token) if token.expires_at_ms > self.details.expires_at_ms => {
                self.details.expires_at_ms = token.expires_at_ms;
                self.skew_ms =
                    skew_after_renewal(self.skew_ms, self.details.renewal_ms, token.expires_at_ms, token.expires_latest_at_ms);
                Some(renewal_due_ms(token.expires_at_ms, self.skew_ms))
            }
            Err(failure) if failure.exit == Exit::NotAuthenticated => return Err(failure),
            Err(failure) if matches!(failure.exit, Exit::Unavailable | Exit::OverLimit) => {
                out.warn(&format!("{failure:#}"));
                let now_ms = time::now_ms();
                Some(renewal_due_ms(self.details.expires_at_ms, self.skew_ms).clamp(now_ms + TICK_MS, now_ms + CHECK_MS_MAX))
            }
            _ => None,
        };
        Ok(())
    }

    /// Looks up the token to detect a revocation. The interval grows with the time since the login, because permissions are often
    /// corrected right after startup, which revokes the token.
    async fn check(&mut self) -> Result<(), Failure> {
        let now_ms = time::now_ms();
        self.lookup_due_ms = now_ms + now_ms.saturating_sub(self.started_ms).min(CHECK_MS_MAX);
        if self.details.uses_left.is_some() {
            // Each lookup would consume one of the token's limited uses.
            return Ok(());
        }
        look_up(&self.client).await.err().filter(|failure| failure.exit == Exit::NotAuthenticated).map_or(Ok(()), Err)
    }
}

async fn look_up(client: &Client) -> Result<v1::Token, Failure> {
    client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "look up the token".to_owned())
}

impl Method {
    async fn log_in(&self, client: &Client) -> Result<v1::LoginResponse, Failure> {
        let line = |file: &Path| input::read_text_file(file).map(|text| text.trim().to_owned());
        let response = match self {
            Method::Machine { role_id, secret_id_file } => {
                client
                    .login()
                    .machine(v1::LoginMachineRequest { role_id: role_id.clone(), secret_id: line(secret_id_file)? })
                    .await
            }
            Method::Certificate { role } => client.login().certificate(v1::LoginCertificateRequest { role: role.clone() }).await,
            Method::Cloud(login) => match client.login().cloud(login).await {
                Err(CloudLoginError::Cluster(error)) => Err(*error),
                result => return result.context(|| "log in".to_owned()),
            },
            Method::Jwt { issuer, jwt_file } => {
                client.login().jwt(v1::LoginJwtRequest { issuer: issuer.clone(), jwt: line(jwt_file)? }).await
            }
        };
        let hint = "check [auth] in the configuration; `holdfast audit query --operation login.failed` shows the cause";
        response
            .context(|| "log in".to_owned())
            .map_err(|failure| if failure.exit == Exit::NotAuthenticated { failure.hint(hint) } else { failure })
    }
}
