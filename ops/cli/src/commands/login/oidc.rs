//! Single sign-on: the authorization code flow of OpenID Connect.
//!
//! The server is the provider's client. It adds the PKCE challenge and exchanges the code. The client nonce never leaves this program's
//! connection to the server, so a code that someone else sees in the browser's history or in a pasted address is useless to them.

use std::time::Duration;

use reqwest::Url;
use serde_json::json;
use uuid::Uuid;

use super::{
    browser,
    callback::{self, Listener, Redirect},
    vault_api::{Response, VaultApi, percent_encode},
};
use crate::{
    exit::{Exit, Failure},
    output::{Output, mask, to_stderr},
};

/// The server accepts a redirect for this long.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(600);
const FAILED: &str = "cannot log in with single sign-on";

/// A login that the user has yet to complete at the provider.
pub(super) struct Flow<'a> {
    api: &'a VaultApi,
    mount: &'a str,
    /// If the port could not be bound, the redirect can only be pasted.
    listener: Result<Listener, Failure>,
    redirect_uri: String,
    nonce: String,
    url: Url,
}

/// Whether the server has an OIDC browser login at this mount.
pub(super) async fn is_offered(api: &VaultApi, mount: &str) -> Result<bool, Failure> {
    // Without a redirect URI no login starts, and the error reveals whether OIDC is configured.
    Ok(!lacks_oidc(&api.send(mount, "oidc/auth_url", Some(json!({}))).await?))
}

fn lacks_oidc(response: &Response) -> bool {
    let unconfigured = ["could not load configuration", "OIDC login is not configured"];
    response.is_mount_missing() || unconfigured.iter().any(|message| response.errors().contains(message))
}

impl<'a> Flow<'a> {
    /// Binds the callback port and requests the provider's authorization URL. An empty `role` selects the mount's default role.
    pub(super) async fn start(api: &'a VaultApi, mount: &'a str, role: &str, port: u16) -> Result<Flow<'a>, Failure> {
        let listener = Listener::bind(port).await;
        let nonce = Uuid::new_v4().to_string();
        let redirect_uri = callback::redirect_uri(listener.as_ref().map_or(port, Listener::port));
        let request = json!({ "role": role, "redirect_uri": redirect_uri, "client_nonce": nonce });
        let response = api.send(mount, "oidc/auth_url", Some(request)).await?;
        if lacks_oidc(&response) {
            let why = format!("the server has no OIDC login at the mount {mount}");
            return Err(Failure::usage(FAILED, why, "name its mount with --mount, or choose --method ldap or password"));
        }
        if response.errors() == "missing role" {
            return Err(Failure::usage(FAILED, format!("the mount {mount} has no default role"), "name your role with --role"));
        }
        if !response.is_success() {
            return Err(response.failure(FAILED, "check --role and --mount"));
        }
        let url = response.body["data"]["auth_url"].as_str().unwrap_or_default();
        if url.is_empty() {
            let role = if role.is_empty() { "the default role".to_owned() } else { format!("the role {role}") };
            let why = format!("{role} does not allow the redirect URI {redirect_uri}, or is not a role for browser logins");
            return Err(Failure::usage(FAILED, why, "ask an administrator to add it to the role's allowed_redirect_uris"));
        }
        let is_usable = |url: &Url| ["https", "http"].contains(&url.scheme()) && !callback::parameter(url, "state").is_empty();
        let url = Url::parse(url).ok().filter(is_usable).ok_or_else(|| {
            Failure::new(Exit::Unexpected, FAILED, "the server returned an invalid address for the identity provider")
                .hint("ask an administrator to check the mount's oidc_discovery_url")
        })?;
        Ok(Flow { api, mount, listener, redirect_uri, nonce, url })
    }

    /// Sends the user to the provider, and returns the server's response to the login. `browser` is the shell command that opens
    /// a browser.
    pub(super) async fn complete(self, browser: Option<String>, out: &Output) -> Result<Response, Failure> {
        let state = callback::parameter(&self.url, "state");
        let redirect = tokio::select! {
            received = Self::receive(self.listener, &self.url, browser, out) => received?,
            () = tokio::time::sleep(LOGIN_TIMEOUT) => {
                let failure = Failure::new(Exit::NotAuthenticated, FAILED, "the login was not completed within ten minutes");
                let uri = &self.redirect_uri;
                return Err(failure.hint(format!("try again; if the provider shows an error, check that it allows the redirect URI {uri}")));
            }
        };
        let outcome = Self::exchange_code(self.api, self.mount, &self.nonce, &redirect, &state).await;
        let page = match &outcome {
            Ok(_) => "You are logged in to Holdfast. You can close this tab.".to_owned(),
            Err(failure) => failure.to_string(),
        };
        redirect.respond(&page).await;
        outcome
    }

    async fn receive(
        listener: Result<Listener, Failure>,
        url: &Url,
        browser: Option<String>,
        out: &Output,
    ) -> Result<Redirect, Failure> {
        let state = callback::parameter(url, "state");
        match listener {
            Ok(listener) => tokio::select! {
                received = listener.receive(&state) => received,
                Some(pasted) = Self::open_or_prompt(url.as_str(), browser, &state, out) => Ok(pasted),
            },
            Err(failure) if browser.is_some() => Err(failure),
            Err(failure) => {
                out.note("the callback port is unavailable, so paste the final address even if the browser is on this machine");
                Self::open_or_prompt(url.as_str(), None, &state, out).await.ok_or(failure)
            }
        }
    }

    /// Opens the browser. Without one, it asks the user to open the address, and returns the redirect that they paste.
    async fn open_or_prompt(url: &str, browser: Option<String>, state: &str, out: &Output) -> Option<Redirect> {
        if let Some(command) = browser {
            out.note(&format!("complete the login in your browser. If none opens, visit\n\n  {url}\n"));
            match browser::open(&command, url).await {
                Ok(()) => return None,
                Err(why) => out.warn(&format!("cannot open a browser: {why}")),
            }
        }
        to_stderr(&format!(
            "Open this address in a browser and log in:\n\n  {url}\n\n\
             If the browser is on another machine, it then fails to load a page on localhost. Paste that page's address here:"
        ));
        callback::read_pasted(state, out).await
    }

    async fn exchange_code(
        api: &VaultApi,
        mount: &str,
        nonce: &str,
        redirect: &Redirect,
        state: &str,
    ) -> Result<Response, Failure> {
        let mut path = format!("oidc/callback?state={}&client_nonce={nonce}", percent_encode(state));
        for name in ["code", "error", "error_description"] {
            let value = redirect.parameter(name);
            if !value.is_empty() {
                path += &format!("&{name}={}", percent_encode(&value));
            }
        }
        // The provider's refusal is sent too, so that the operator finds it in the server's log.
        let response = api.send(mount, &path, None).await;
        let error = redirect.parameter("error");
        let description = redirect.parameter("error_description");
        if !error.is_empty() {
            let reason = if description.is_empty() { error } else { format!("{error}: {description}") };
            let why = format!("the identity provider refused the login: {}", mask::sanitize(&reason));
            let next = "try again, or ask the provider's administrator for access to this application";
            return Err(Failure::new(Exit::NotAuthenticated, FAILED, why).hint(next));
        }
        let response = response?;
        if !response.is_success() {
            return Err(response.failure(FAILED, "check --role, or ask an administrator, who finds the cause in the audit log"));
        }
        Ok(response)
    }
}
