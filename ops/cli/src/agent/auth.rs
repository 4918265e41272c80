//! The agent's token: logging in, renewing, and logging in again.

use std::path::{Path, PathBuf};

use proto_client::{Client, Token, v1};

use crate::{
    delivery::{Destination, renewal_due_ms},
    exit::{Doing, Exit, Failure},
    input,
    output::time,
    settings::Session,
};

/// How to log in. Files are read again at each login, because their contents rotate.
pub(super) enum Method {
    Machine { role_id: String, secret_id_file: PathBuf },
    Certificate { role: String },
    Jwt { issuer: String, jwt_file: PathBuf },
}

struct Login {
    client: Client,
    expires_at_ms: u64,
    is_renewable: bool,
    /// How far the cluster's clock is ahead of this machine's.
    skew_ms: i64,
    /// When to renew or replace the token.
    due_ms: Option<u64>,
}

/// The default uses the token of the settings, and renews it for as long as it can.
#[derive(Default)]
pub(crate) struct Auth {
    method: Option<Method>,
    /// A file that gets the token of each login.
    sink: Option<Destination>,
    login: Option<Login>,
}

impl Auth {
    pub(super) fn new(method: Option<Method>, sink: Option<Destination>) -> Auth {
        Auth { method, sink, login: None }
    }

    pub(super) fn can_log_in(&self) -> bool {
        self.method.is_some()
    }

    /// A client with the current token. Logs in if there is none.
    pub(super) async fn client(&mut self, settings: &Session) -> Result<Client, Failure> {
        if let Some(login) = &self.login {
            return Ok(login.client.clone());
        }
        let client = settings.client().await?;
        let (client, details, skew_ms) = if let Some(method) = &self.method {
            let answer = method.log_in(&client).await?;
            let (token, details) = (Token::parse(answer.token)?, answer.details.unwrap_or_default());
            let skew_ms = details.created_at_ms.checked_signed_diff(time::now_ms()).unwrap_or(0);
            self.sink.as_ref().map(|sink| sink.write(token.expose().as_bytes())).transpose()?;
            settings.out.note(&format!("logged in as {}", details.principal));
            (client.with_token(&token)?, details, skew_ms)
        } else {
            match client.tokens().lookup_self(v1::LookupSelfRequest {}).await.doing(|| "look up the token".to_owned()) {
                // A token that may not look at itself may not renew itself either.
                Err(failure) if failure.exit == Exit::Denied => (client, v1::Token::default(), 0),
                details => (client, details?, 0),
            }
        };
        let (expires_at_ms, is_renewable) = (details.expires_at_ms, details.renewal_ms > 0);
        let due_ms = (expires_at_ms > 0).then(|| renewal_due_ms(expires_at_ms, skew_ms));
        self.login = Some(Login { client: client.clone(), expires_at_ms, is_renewable, skew_ms, due_ms });
        Ok(client)
    }

    pub(super) fn due_ms(&self) -> Option<u64> {
        self.login.as_ref()?.due_ms
    }

    /// Extends the token. Returns false if only a new login can.
    pub(super) async fn renew(&mut self) -> Result<bool, Failure> {
        let Some(login) = &mut self.login else { return Ok(false) };
        if login.is_renewable {
            let renewed = login.client.tokens().renew(v1::RenewTokenRequest::default()).await;
            match renewed.doing(|| "renew the token".to_owned()) {
                Ok(token) if token.expires_at_ms > login.expires_at_ms => {
                    login.expires_at_ms = token.expires_at_ms;
                    login.due_ms = Some(renewal_due_ms(token.expires_at_ms, login.skew_ms));
                    return Ok(true);
                }
                Err(failure) if matches!(failure.exit, Exit::Unavailable | Exit::NotAuthenticated) => return Err(failure),
                _ => {}
            }
        }
        // Without a method, the token is used until it expires.
        login.due_ms = None;
        Ok(self.method.is_none())
    }

    pub(super) fn forget(&mut self) {
        self.login = None;
    }

    /// Revokes the token if it is the agent's alone.
    pub(super) async fn log_out(&mut self) -> Result<(), Failure> {
        let Some(login) = self.login.take().filter(|_| self.method.is_some() && self.sink.is_none()) else { return Ok(()) };
        let revoked = login.client.tokens().revoke(v1::RevokeTokenRequest { accessor: String::new() }).await;
        revoked.map(drop).doing(|| "revoke the agent's token".to_owned())
    }
}

impl Method {
    async fn log_in(&self, client: &Client) -> Result<v1::LoginResponse, Failure> {
        let line = |file: &Path| input::text_of(file).map(|text| text.trim().to_owned());
        let answer = match self {
            Method::Machine { role_id, secret_id_file } => {
                client
                    .login()
                    .machine(v1::LoginMachineRequest { role_id: role_id.clone(), secret_id: line(secret_id_file)? })
                    .await
            }
            Method::Certificate { role } => client.login().certificate(v1::LoginCertificateRequest { role: role.clone() }).await,
            Method::Jwt { issuer, jwt_file } => {
                client.login().jwt(v1::LoginJwtRequest { issuer: issuer.clone(), jwt: line(jwt_file)? }).await
            }
        };
        let next = "check [auth] in the configuration; `holdfast audit query --operation login.failed` shows the cause";
        answer
            .doing(|| "log in".to_owned())
            .map_err(|failure| if failure.exit == Exit::NotAuthenticated { failure.next(next) } else { failure })
    }
}
