//! `holdfast login` and `holdfast logout`: obtain, store and revoke the caller's token.

mod browser;
mod callback;
mod discovery;
mod interactive;
mod method;
mod oidc;
mod vault_api;

use std::path::PathBuf;

use clap::Args;
use proto_client::{Client, Cloud, CloudLogin, Token, v1};
use zeroize::Zeroizing;

use self::method::{Kind, Method, Options};
use crate::{
    exit::{Cause, ErrorContext, Failure},
    input,
    output::{Format, display_names, mask, time},
    settings::Session,
};

use super::token;

const EXAMPLES: &str = "\
Examples:
  holdfast login https://holdfast.example.org       single sign-on in a browser
  holdfast login https://holdfast.example.org --no-browser --mount corp --role admin
  holdfast login https://holdfast.example.org --method ldap --user ana
  holdfast login https://holdfast.example.org --user ana --ca-file company.pem
  holdfast login                                    the same server and method as last time
  holdfast login ana --password-file ana.password --code 123456
  holdfast login --machine 0f6e4a… --secret-id-file secret-id
  holdfast login --certificate ci --cert-file ci.pem --key-file ci.key
  holdfast login --issuer github --jwt-file -
  holdfast login --issuer web --cloud aws           the identity of this workload
  TOKEN=$(holdfast login ana -o raw)

The token is stored in a private file for this cluster, and the server and its CA file in the default profile, unless you wrote
that profile yourself. With -o raw or --out, neither is stored.

The browser is $BROWSER, or the desktop's default. Over SSH or without a display, the address is printed instead.";

/// Log in and store the token.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Login {
    /// The server, such as https://holdfast.example.org. Or a user name, as with --user.
    #[arg(value_name = "URL|USER")]
    #[allow(rustdoc::bare_urls, reason = "this is help text")]
    target: Option<String>,
    #[command(flatten)]
    person: Options,
    /// Role id of a machine.
    #[arg(long = "machine", value_name = "ROLE_ID", requires = "secret_id_file", conflicts_with_all = ["certificate", "issuer"])]
    role_id: Option<String>,
    /// File that holds the machine's secret id, or - for standard input.
    #[arg(long, value_name = "FILE")]
    secret_id_file: Option<String>,
    /// Log in with the client certificate, using this role or the first that matches.
    #[arg(long, value_name = "ROLE", num_args = 0..=1, default_missing_value = "", conflicts_with = "issuer")]
    certificate: Option<String>,
    /// Log in with a JWT from this issuer.
    #[arg(long, value_name = "NAME")]
    issuer: Option<String>,
    /// File that holds the JWT, or - for standard input.
    #[arg(long, value_name = "FILE")]
    jwt_file: Option<String>,
    /// Get the JWT from the cloud that this workload runs in: aws, azure or gcp.
    #[arg(long, value_name = "CLOUD", conflicts_with = "jwt_file")]
    cloud: Option<Cloud>,
    /// The audience to request from the cloud (default: holdfast; Azure needs one).
    #[arg(long, value_name = "AUDIENCE")]
    audience: Option<String>,
    /// Store the token in this new file instead of the default location.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// The result of a login.
struct LoginResult {
    token: Zeroizing<String>,
    details: v1::Token,
}

impl From<v1::LoginResponse> for LoginResult {
    fn from(response: v1::LoginResponse) -> LoginResult {
        LoginResult { token: Zeroizing::new(response.token), details: response.details.unwrap_or_default() }
    }
}

impl Login {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), Failure> {
        let server = self.take_server()?;
        let session = session.for_login(server.as_deref())?;
        if self.is_workload() {
            return self.save_token(&session, self.log_in_workload(&session).await?.into(), None);
        }
        let (result, method) = interactive::log_in(&session, &self.person).await.map_err(|failure| {
            let url = server.as_deref().unwrap_or("URL");
            let hint = format!(
                "check the address. For a private CA, get its certificate from your administrator, and add it: \
                 `holdfast login {url} --ca-file ca.pem`"
            );
            failure.hint_for(&Cause::UnknownCa, hint)
        })?;
        self.save_token(&session, result, Some(method))
    }

    fn is_workload(&self) -> bool {
        self.role_id.is_some() || self.certificate.is_some() || self.issuer.is_some()
    }

    /// Consumes the positional argument. Returns it if it has a scheme or port. Otherwise it becomes the user name, which may
    /// look like a host name.
    fn take_server(&mut self) -> Result<Option<String>, Failure> {
        let Some(target) = self.target.take() else { return Ok(None) };
        let has_port = target.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        if target.contains("://") || has_port {
            return Ok(Some(target));
        }
        if self.person.user.is_some() || self.person.method == Some(Kind::Oidc) || self.is_workload() {
            let why = format!("{target} is not a URL, and this login takes no further user name");
            return Err(Failure::usage("cannot log in", why, format!("if it is the server, write https://{target}")));
        }
        self.person.user = Some(target);
        Ok(None)
    }

    async fn log_in_workload(&self, session: &Session) -> Result<v1::LoginResponse, Failure> {
        let client = session.client().await?;
        if let (Some(role_id), Some(file)) = (&self.role_id, &self.secret_id_file) {
            let secret_id = input::read_secret_line(file)?.to_string();
            let request = v1::LoginMachineRequest { role_id: role_id.clone(), secret_id };
            client.login().machine(request).await.context(|| "log in as a machine".to_owned())
        } else if let (Some(issuer), Some(file)) = (&self.issuer, &self.jwt_file) {
            let jwt = input::read_secret_line(file)?.to_string();
            let request = v1::LoginJwtRequest { issuer: issuer.clone(), jwt };
            client.login().jwt(request).await.context(|| format!("log in with a token from {issuer}"))
        } else if let (Some(issuer), Some(cloud)) = (&self.issuer, self.cloud) {
            let login = CloudLogin { cloud, issuer: issuer.clone(), audience: self.audience.clone() };
            client.login().cloud(&login).await.context(|| format!("log in with a token from {issuer}"))
        } else {
            let request = v1::LoginCertificateRequest { role: self.certificate.clone().unwrap_or_default() };
            client.login().certificate(request).await.context(|| "log in with a certificate".to_owned())
        }
    }

    fn save_token(&self, session: &Session, result: LoginResult, method: Option<Method>) -> Result<(), Failure> {
        let LoginResult { token: text, details } = result;
        if session.out.format() == Format::Raw {
            return session.out.for_secret()?.text(&text);
        }
        let path = match &self.out {
            Some(path) => {
                token::write_new(path, &text)?;
                path.clone()
            }
            None => {
                let path = session.save_login(&text)?;
                let saved = method.map_or(Ok(()), |method| session.remember_login_method(&method));
                // Only a warning: the login succeeded, and many containers have a read-only home directory.
                if let Err(failure) = saved.and(session.remember_server()) {
                    session.out.warn(&format!("the settings of this login are not saved: {failure:#}"));
                }
                path
            }
        };
        let name = display_names::label(&details.principal, &details.display_name);
        let who = if name.is_empty() { format!("the holder of token {}", details.accessor) } else { mask::sanitize(&name) };
        if let Some(variable) = session.token_variable {
            session.out.warn(&format!("{variable} is set and overrides this login: unset {variable} to continue as {who}"));
        }
        let until = time::local(details.expires_at_ms);
        let message = format!("logged in as {who} until {until}; the token is in {}", path.display());
        session.out.done(&token::to_json(&details), &message)
    }
}

/// Logs in with single sign-on, and stores nothing. Returns a client with the new token, and its principal.
pub(super) async fn log_in_at_provider(
    session: &Session,
    mount: &str,
    no_browser: bool,
    callback_port: Option<u16>,
) -> Result<(Client, String), Failure> {
    let session = session.for_login(None)?;
    let (result, _) = interactive::log_in(&session, &Options::oidc(mount, no_browser, callback_port)).await?;
    let client = session.client().await?.with_token(&Token::parse(result.token.as_str())?)?;
    Ok((client, result.details.principal))
}

/// Revoke the token that `holdfast login` stored, and delete it.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast logout")]
pub(crate) struct Logout {}

impl Logout {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (path, stored) = session.load_login()?;
        let client = session.client().await?.with_token(&stored)?;
        // Listing tokens without the permission would be recorded as a denial.
        let may_list = super::permissions::has_permission(&client, "", "", "tokens").await.unwrap_or(false);
        let children = if may_list { super::token::fetch_descendant_count(&client, None).await } else { None };
        let revoked = client.tokens().revoke(v1::RevokeTokenRequest { accessor: String::new() }).await;
        // A token that is already invalid needs no revocation. After any other failure the file is kept, for a retry.
        if let Err(error) = revoked
            && error.code != tonic::Code::Unauthenticated
        {
            return Err(Failure::from_rpc("revoke the token", &error));
        }
        std::fs::remove_file(&path).map_err(|error| Failure::io(format!("cannot delete {}", path.display()), &error))?;
        if let Some(count) = children.filter(|count| *count > 0) {
            session.out.warn(&format!("this also revoked the child tokens of your login: {count}"));
        }
        session.out.done(&serde_json::json!({ "file": path.display().to_string() }), "logged out")
    }
}
