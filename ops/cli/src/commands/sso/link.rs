//! Links the caller's local user with their account at the provider.
//!
//! A browser may still have a colleague's session, and then logs in without a word. So the user names their account first, and no
//! answer or option accepts another one.

use std::io::{self, IsTerminal};

use clap::Args;
use proto_client::{Client, v1};
use proto_text::shell_word;
use serde_json::json;

use crate::{
    commands::login::log_in_at_provider,
    exit::{ErrorContext, Failure},
    output::{mask::sanitize, to_stderr},
    settings::{Session, is_ci},
    terminal,
};

const FAILED: &str = "cannot link your logins";

#[derive(Args)]
pub(crate) struct LinkOptions {
    /// Your email address or user name at the provider (default: you are asked).
    #[arg(long, value_name = "NAME")]
    account: Option<String>,
    /// Print the identity provider's address instead of opening it, and accept the final address on standard input.
    #[arg(long)]
    no_browser: bool,
    /// Port on localhost that the identity provider redirects to; 0 selects a free one (default: 8250).
    #[arg(long, value_name = "PORT")]
    callback_port: Option<u16>,
}

/// A link that is ready to be made.
pub(super) struct Link<'a> {
    mount: &'a str,
    options: &'a LinkOptions,
    user: String,
    account: String,
    /// The entity that the local user has so far.
    entity: Option<v1::Entity>,
}

/// `holdfast sso link`.
pub(super) async fn run(session: &Session, mount: &str, options: &LinkOptions) -> Result<(), Failure> {
    let client = session.client().await?;
    let link = Link::prepare(&client, mount, options, true).await?;
    let link = link.ok_or_else(|| Failure::usage(FAILED, "no account was named", "give --account NAME"))?;
    let login = link.complete(session, &client).await?;
    session.out.done(&json!({ "user": link.user, "login": login }), &link.summary())
}

impl LinkOptions {
    pub(super) fn is_given(&self) -> bool {
        self.account.is_some() || self.no_browser || self.callback_port.is_some()
    }
}

impl<'a> Link<'a> {
    /// Asks for the account, and changes nothing. Returns `None` if the user names none. Unless the link `is_required`, it also
    /// does so for a caller who is not a local user, or is linked already.
    pub(super) async fn prepare(
        client: &Client,
        mount: &'a str,
        options: &'a LinkOptions,
        is_required: bool,
    ) -> Result<Option<Link<'a>>, Failure> {
        let token = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "look up your login".to_owned())?;
        if token.login() != Some(v1::LoginMethod::Password) {
            let failure = Failure::usage(FAILED, "you are not logged in as a local user", "run `holdfast login --user NAME`");
            return if is_required { Err(failure) } else { Ok(None) };
        }
        let user = token.principal;
        let entity = match client.entities().get(v1::EntityRequest { name: user.clone() }).await {
            // The name may also be unknown, or be that of several people.
            Err(error) if [tonic::Code::NotFound, tonic::Code::InvalidArgument].contains(&error.code) => None,
            found => Some(found.context(|| format!("read the entity of {user}"))?),
        };
        let entity = entity.filter(|entity| entity.aliases.iter().any(|alias| alias.principals.contains(&user)));
        let is_linked = entity.as_ref().is_some_and(|entity| entity.aliases.iter().any(|alias| alias.mount == mount));
        if is_linked && !is_required {
            return Ok(None);
        }
        let account = options.account.clone().map_or_else(|| ask_for_account(&user), Ok)?;
        if account.is_empty() && options.account.is_some() {
            return Err(Failure::usage(FAILED, "--account is empty", "name your account at the provider"));
        }
        Ok((!account.is_empty()).then_some(Link { mount, options, user, account, entity }))
    }

    /// Has the user log in at the provider, links that login, and returns its principal. `local` has the local user's token.
    pub(super) async fn complete(&self, session: &Session, local: &Client) -> Result<String, Failure> {
        let LinkOptions { no_browser, callback_port, .. } = *self.options;
        let again = self.command();
        let (at_provider, login) =
            log_in_at_provider(session, self.mount, no_browser, callback_port).await.map_err(|failure| {
                failure.hint(format!(
                    "find the cause with `holdfast audit query --operation login.cause --since 1h`, and run `{again}`"
                ))
            })?;
        let linked = self.link(session, local, &at_provider, &login).await;
        // The token has served its purpose, and may be a colleague's.
        if let Err(error) = at_provider.tokens().revoke(v1::RevokeTokenRequest { accessor: String::new() }).await {
            session.out.warn(&format!("the token of the login at the provider was not revoked: {}", error.message));
        }
        linked.map(|()| login).map_err(|failure| failure.or_hint(Some(format!("correct that, and run `{again}`"))))
    }

    pub(super) fn summary(&self) -> String {
        format!("linked the user {} with {} at {}", self.user, self.account, self.mount)
    }

    async fn link(&self, session: &Session, local: &Client, at_provider: &Client, login: &str) -> Result<(), Failure> {
        let found = local.entities().get(v1::EntityRequest { name: login.to_owned() }).await;
        let entity = found.context(|| format!("read the entity of {login}"))?;
        let profile = entity.profiles.iter().find(|profile| profile.principal == login).cloned().unwrap_or_default();
        let names = [profile.email.as_str(), profile.username.as_str(), login];
        if !names.iter().any(|name| name.to_lowercase() == self.account.to_lowercase()) {
            let shown = sanitize(names.into_iter().find(|name| !name.is_empty()).unwrap_or(login));
            let why = format!("the browser logged in as {shown}, not as {}", self.account);
            let hint =
                format!("log out at the provider, or use --no-browser and a private window. Then run `{}`", self.command());
            return Err(Failure::usage(FAILED, why, hint));
        }
        // The link moves the user to the other entity.
        let has_more = |own: &&v1::Entity| own.id != entity.id && (own.aliases.len() > 1 || !own.effective_policies.is_empty());
        if let Some(own) = self.entity.as_ref().filter(has_more) {
            let why = format!("{} would lose the policies and the other logins of the entity {}", self.user, own.name);
            let merge = format!("holdfast entity merge {} {}", shell_word(&own.name), shell_word(&entity.name));
            return Err(Failure::usage(FAILED, why, format!("run `{merge}`, and then `{}`", self.command())));
        }
        let request = v1::LinkEntityRequest { name: entity.name, principal: self.user.clone() };
        local.entities().link(request.clone()).await.context(|| format!("link {} with {}", self.user, self.account))?;
        // Only this proves that the account's owner agrees.
        let linked = at_provider.entities().link(request).await.context(|| format!("confirm the link as {}", self.account))?;
        linked.warnings.iter().for_each(|warning| session.out.warn(warning));
        Ok(())
    }

    fn command(&self) -> String {
        format!("holdfast sso link --mount {}", shell_word(self.mount))
    }
}

fn ask_for_account(user: &str) -> Result<String, Failure> {
    if !io::stdin().is_terminal() || is_ci() {
        let hint = "name your account at the provider with --account. `holdfast sso setup` skips the link with --no-link";
        return Err(Failure::usage("nothing was done", "there is no terminal to ask which account is yours", hint));
    }
    to_stderr(&format!("To link the user {user} with your account at the provider, type its email address (empty to skip):"));
    let answer = terminal::read_visible().map_err(|error| Failure::io("cannot ask for your account", &error))?;
    Ok(answer.unwrap_or_default())
}
