//! `holdfast sso`: sets up single sign-on. The server has the steps and the defaults.

mod groups;
mod link;
mod setup;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

const SETUP_EXAMPLES: &str = "\
Examples:
  holdfast sso setup --url https://example.okta.com --client-id holdfast --group admins=administrator
  holdfast sso setup --group sre=developer,operator     map another group
  holdfast sso setup --client-secret-file new-secret --no-link
  holdfast sso setup --require-claim hd=example.org --policy developer

Register Holdfast at the provider as a confidential client, with the redirect URIs https://HOLDFAST/ui/ and
http://localhost:8250/oidc/callback. A setting that you omit keeps its value. The defaults apply to the first set-up.

If you are a local user, you then log in at the provider, and that login is linked with your user, as by `holdfast sso link`.";

const LINK_EXAMPLES: &str = "\
Examples:
  holdfast sso link
  holdfast sso link --account ada@example.org --no-browser

Run it as a local user. You name your account at the provider, and log in there. Nothing is linked if the browser logs in to
another account. Both logins then count as one person, and the provider's deactivation ends both.";

/// The subcommands of `holdfast sso`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Connect an OpenID Connect provider or change its settings, and give its groups policies.
    #[command(after_help = SETUP_EXAMPLES)]
    Setup(Box<setup::Setup>),
    /// Show the settings and the mapped groups.
    #[command(after_help = "Examples:\n  holdfast sso get\n  holdfast sso get --mount corp")]
    Get(Mount),
    /// Link your local user with your account at the provider.
    #[command(after_help = LINK_EXAMPLES)]
    Link {
        #[command(flatten)]
        mount: Mount,
        #[command(flatten)]
        options: link::LinkOptions,
    },
    /// Disconnect the provider, and log out everyone who logged in through it.
    #[command(after_help = "Examples:\n  holdfast sso delete --mount corp")]
    Delete(Mount),
}

#[derive(Args)]
pub(crate) struct Mount {
    /// The path of the provider's auth mount.
    #[arg(long, value_name = "PATH", default_value = "oidc")]
    mount: String,
}

impl Mount {
    fn path(&self) -> &str {
        self.mount.trim_matches('/')
    }

    fn request(&self) -> v1::SsoRequest {
        v1::SsoRequest { mount: self.path().to_owned() }
    }
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Setup(flags) => flags.run(session).await,
            Command::Get(mount) => get(session, &mount).await,
            Command::Link { mount, options } => link::run(session, mount.path(), &options).await,
            Command::Delete(mount) => delete(session, &mount).await,
        }
    }
}

async fn get(session: &Session, mount: &Mount) -> Result<(), Failure> {
    let client = session.client().await?;
    let provider = client.sso().get(mount.request()).await.context(|| format!("show single sign-on at {}", mount.path()))?;
    let mapped = groups::mapped(&client, mount.path()).await?;
    let mut document = to_json(&provider);
    let entry = |group: &v1::Group| json!({ "alias": groups::alias(group), "name": group.name, "policies": group.policies });
    document["groups"] = mapped.iter().map(entry).collect();
    session.out.show(&document, |out| {
        table::key_values(out, summary(&provider))?;
        if mapped.is_empty() {
            return Ok(());
        }
        writeln!(out)?;
        let row = |group: &v1::Group| [groups::alias(group).to_owned(), group.name.clone(), group.policies.join(",")];
        table::rows(out, &["AT THE PROVIDER", "GROUP", "POLICIES"], mapped.iter().map(row))
    })
}

async fn delete(session: &Session, mount: &Mount) -> Result<(), Failure> {
    let path = mount.path();
    let text = format!("This deletes single sign-on at {path}, and logs out everyone who logged in through it.");
    risk::confirm(session, &Risk::Disruption(text))?;
    session.client().await?.sso().delete(mount.request()).await.context(|| format!("delete single sign-on at {path}"))?;
    session.out.done(&json!({ "mount": path }), &format!("deleted single sign-on at {path}"))
}

fn summary(provider: &v1::SsoProvider) -> [(&'static str, String); 15] {
    let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
    let span = |ms: u64| if ms == 0 { String::new() } else { time::span(ms) };
    let state = if provider.enabled { "enabled" } else { "nobody can log in; finish it with `holdfast sso setup`" };
    [
        ("mount", provider.mount.clone()),
        ("state", state.to_owned()),
        ("url", provider.url.clone()),
        ("client id", provider.client_id.clone()),
        ("provider CA", if provider.ca_pem.is_empty() { String::new() } else { "its own; see -o json".to_owned() }),
        ("role", provider.role.clone()),
        ("user claim", provider.user_claim.clone()),
        ("groups claim", or_none(provider.groups_claim.clone())),
        ("scopes", provider.scopes.join(", ")),
        ("required claims", or_none(provider.required_claims.join(", "))),
        ("MFA claims", or_none(provider.mfa_claims.join(", "))),
        ("policies for all", or_none(provider.policies.join(", "))),
        ("ttl", span(provider.ttl_ms)),
        ("max ttl", span(provider.ttl_ms_max)),
        ("redirect URIs", provider.redirect_uris.join(", ")),
    ]
}

fn to_json(provider: &v1::SsoProvider) -> Value {
    json!({
        "mount": provider.mount,
        "enabled": provider.enabled,
        "listed": provider.listed,
        "url": provider.url,
        "client_id": provider.client_id,
        "ca_pem": provider.ca_pem,
        "role": provider.role,
        "user_claim": provider.user_claim,
        "groups_claim": provider.groups_claim,
        "scopes": provider.scopes,
        "required_claims": provider.required_claims,
        "mfa_claims": provider.mfa_claims,
        "policies": provider.policies,
        "ttl_ms": provider.ttl_ms,
        "ttl_ms_max": provider.ttl_ms_max,
        "redirect_uris": provider.redirect_uris,
    })
}
