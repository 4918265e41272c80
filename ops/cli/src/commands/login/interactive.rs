//! Interactive logins: single sign-on, LDAP and passwords.

use std::io::{self, IsTerminal};

use proto_client::{Token, v1};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::{
    LoginResult, browser,
    discovery::{self, LDAP, OIDC},
    method::{Method, Options},
    oidc::Flow,
    vault_api::{Response, VaultApi, percent_encode},
};
use crate::{
    exit::{Cause, ErrorContext, Exit, Failure},
    input,
    output::{time, to_stderr},
    settings::Session,
};

/// Keys of a login's metadata that name the person, the most readable first. They are used if the token has no display name.
const NAME_KEYS: [&str; 5] = ["display_name", "name", "email", "preferred_username", "username"];

/// Returns the token, and the method with which the same person logs in again.
pub(super) async fn log_in(session: &Session, options: &Options) -> Result<(LoginResult, Method), Failure> {
    let method = match options.method(session.last_login_method())? {
        Some(method) => method,
        None => discovery::default_method(session).await?,
    };
    match method {
        Method::Oidc { mount, role, callback_port } => {
            let api = VaultApi::connect(session).await?;
            let mount = discovery::resolve_mount(&api, OIDC, mount).await?;
            let browser = browser::command(&|name| std::env::var(name).ok()).filter(|_| !options.no_browser);
            let response = Flow::start(&api, &mount, &role, callback_port).await?.complete(browser, &session.out).await?;
            Ok((extract_token(session, response).await?, Method::Oidc { mount, role, callback_port }))
        }
        Method::Ldap { mount, user } => {
            let api = VaultApi::connect(session).await?;
            let mount = discovery::resolve_mount(&api, LDAP, mount).await?;
            let user = user.map_or_else(|| prompt_user_name("an LDAP login needs a user name"), Ok)?;
            let response = ldap_login(&api, options, &mount, &user).await?;
            Ok((extract_token(session, response).await?, Method::Ldap { mount, user: Some(user) }))
        }
        Method::Password { user } => {
            let user = user.map_or_else(|| prompt_user_name("a password login needs a user name"), Ok)?;
            Ok((password_login(session, options, &user).await?, Method::Password { user: Some(user) }))
        }
    }
}

fn prompt_user_name(why: &str) -> Result<String, Failure> {
    let mut line = String::new();
    if io::stdin().is_terminal() {
        to_stderr("user name:");
        line = crate::terminal::read_visible()
            .map_err(|error| Failure::io("cannot ask for the user name", &error))?
            .unwrap_or_default();
    }
    let user = Some(line.trim().to_owned()).filter(|user| !user.is_empty());
    user.ok_or_else(|| Failure::usage("cannot log in", why, "give --user NAME"))
}

fn read_password(options: &Options, prompt: &str) -> Result<Zeroizing<String>, Failure> {
    options.password_file.as_deref().map_or_else(|| input::prompt_once(prompt), input::read_secret_text)
}

async fn password_login(session: &Session, options: &Options, user: &str) -> Result<LoginResult, Failure> {
    let client = session.client().await?;
    let password = read_password(options, &format!("password of {user}"))?;
    let code = match (&options.code, &options.password_file) {
        (Some(code), _) => Zeroizing::new(code.clone()),
        (None, Some(_)) => Zeroizing::default(),
        (None, None) => input::prompt_once("authenticator code (leave empty if you have none)")?,
    };
    let request = v1::LoginPasswordRequest { user: user.to_owned(), password: password.to_string(), code: code.to_string() };
    let next = "check the name, the password and the code; too many failures lock a user out temporarily";
    let response = client.login().password(request).await.context(|| format!("log in as {user}"));
    Ok(response.map_err(|failure| failure.hint_for(&Cause::LoginRefused, next))?.into())
}

async fn ldap_login(api: &VaultApi, options: &Options, mount: &str, user: &str) -> Result<Response, Failure> {
    let password = read_password(options, &format!("LDAP password of {user}"))?;
    let response =
        api.send(mount, &format!("login/{}", percent_encode(user)), Some(json!({ "password": password.as_str() }))).await?;
    let what = format!("cannot log in as {user} with LDAP");
    if response.is_mount_missing() {
        let why = format!("the server has no LDAP login at the mount {mount}");
        return Err(Failure::usage(what, why, "name its mount with --mount, or choose --method oidc or password"));
    }
    if !response.is_success() {
        return Err(response.failure(what, "check the user name and the password; too many failures lock a user out temporarily"));
    }
    Ok(response)
}

/// Reads the Vault API's response to a login, which lacks some details of the token.
async fn extract_token(session: &Session, response: Response) -> Result<LoginResult, Failure> {
    let auth = &response.body["auth"];
    let token = Token::parse(auth["client_token"].as_str().unwrap_or_default()).map_err(|_| {
        Failure::new(Exit::Unexpected, "cannot log in", "the server's response contains no token").hint("check the address")
    })?;
    // Skip the lookup for a use-limited token, because it would consume a use. The login is valid even if the lookup fails.
    let looked_up = match auth["num_uses"].as_u64() {
        Some(1..) => None,
        _ => session.client().await?.with_token(&token)?.tokens().lookup_self(v1::LookupSelfRequest {}).await.ok(),
    };
    let mut details = looked_up.unwrap_or_else(|| parse_details(auth));
    if details.display_name.is_empty() {
        let name = NAME_KEYS.iter().find_map(|key| auth["metadata"][*key].as_str().filter(|name| !name.is_empty()));
        details.display_name = name.unwrap_or_default().to_owned();
    }
    Ok(LoginResult { token: Zeroizing::new(token.expose().to_owned()), details })
}

fn parse_details(auth: &Value) -> v1::Token {
    let policies = auth["token_policies"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let seconds = auth["lease_duration"].as_u64().unwrap_or(0);
    v1::Token {
        accessor: auth["accessor"].as_str().unwrap_or_default().to_owned(),
        policies: policies.map(str::to_owned).collect(),
        expires_at_ms: time::now_ms().saturating_add(seconds.saturating_mul(1000)),
        uses_left: auth["num_uses"].as_u64().filter(|uses| *uses > 0).and_then(|uses| uses.try_into().ok()),
        ..Default::default()
    }
}
