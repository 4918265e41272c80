//! `holdfast token`.

mod scope;

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Subcommand;
use proto_client::{Client, v1};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::{
    accessor,
    exit::{ErrorContext, Failure},
    output::{Format, display_names, table, time},
    risk::{self, Consent, Risk},
    secret_file::ReservedFile,
    settings::Session,
};

/// Tokens.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a token. It is shown once and not stored.
    #[command(after_help = "Examples:
  holdfast token create --read-only --prefix shop/ --out app.token   your own access, for reading only
  holdfast token create --names-only --ttl 2h -o raw                 for a tool that must see no value
  holdfast token create --use-only --proxy openai --out agent.token   for a coding agent
  holdfast token create ana --policy developer --ttl 8h
  holdfast token create ci/deploy --policy deploy,read-staging --ttl 1h --out ci.token
  holdfast token create ana --role on-call --ttl 8h
  TOKEN=$(holdfast token create ana --policy developer -o raw)
  holdfast policy put ci --allow 'production:app/*:read,list'
  holdfast token create ci --policy ci --orphan --ttl 30d --out ci.token   for CI: it outlasts your own login")]
    Create {
        /// The principal that the audit log records for this token's requests. Omit it with --read-only, --names-only or --use-only.
        #[arg(required_unless_present_any = ["read_only", "names_only", "folders", "use_only", "proxies"])]
        principal: Option<String>,
        #[command(flatten)]
        scope: Box<scope::ScopeArgs>,
        /// Policies of the token.
        #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
        policies: Vec<String>,
        /// Roles of the token; later changes to a role also apply to it.
        #[arg(long = "role", value_name = "ROLE", value_delimiter = ',')]
        roles: Vec<String>,
        /// Lifetime of the token, such as 8h (default: as long as your own token; with --orphan, until revoked).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        ttl: Option<u64>,
        /// Make the token renewable, by this much each time (default: not renewable).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        renewable: Option<u64>,
        /// Maximum lifetime, renewals included (default: unlimited).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        max_ttl: Option<u64>,
        /// Maximum number of requests (default: unlimited).
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
        uses: Option<u32>,
        /// Networks from which the token is valid, such as 10.0.0.0/8 (default: any).
        #[arg(long = "bind-cidr", value_name = "NETWORK", value_delimiter = ',')]
        networks: Vec<String>,
        /// Environments in which the token is valid (default: all that its policies allow).
        #[arg(long = "bind-env", value_name = "NAME", value_delimiter = ',')]
        environments: Vec<String>,
        /// Create an orphan token, which is not revoked with its parent. Requires the policy root or the capability identities.
        #[arg(long)]
        orphan: bool,
        /// Print a single-use wrapping token with this TTL instead.
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, conflicts_with = "out")]
        wrap_ttl: Option<u64>,
        /// Write the token to a new private file.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// List tokens by their accessors.
    #[command(after_help = "Examples:\n  holdfast token list")]
    List,
    /// Revoke a token and its child tokens.
    #[command(after_help = "Examples:\n  holdfast token revoke 0198f2c1\n  holdfast token revoke --self")]
    Revoke {
        /// The token's accessor, as `token list` shows it.
        #[arg(required_unless_present = "own")]
        accessor: Option<String>,
        /// Revoke the token in use.
        #[arg(long = "self", conflicts_with = "accessor")]
        own: bool,
    },
    /// Renew a token, counting from now.
    #[command(after_help = "Examples:\n  holdfast token renew\n  holdfast token renew 0198f2c1 --ttl 1h")]
    Renew {
        /// The token's accessor, as `token list` shows it (default: the token in use).
        accessor: Option<String>,
        /// The new lifetime, at most one renewal period.
        #[arg(long = "ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        increment: Option<u64>,
    },
    /// Show a token's details and policies.
    #[command(after_help = "Examples:\n  holdfast token get\n  holdfast token get 0198f2c1 -o json")]
    Get {
        /// The token's accessor, as `token list` shows it (default: the token in use).
        accessor: Option<String>,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create {
                principal,
                scope,
                policies,
                roles,
                ttl,
                renewable,
                max_ttl,
                uses,
                networks,
                environments,
                orphan,
                wrap_ttl,
                out,
            } => {
                let request = v1::CreateTokenRequest {
                    principal: principal.unwrap_or_default(),
                    policies,
                    ttl_ms: ttl.unwrap_or(0),
                    renewal_ms: renewable.unwrap_or(0),
                    ttl_ms_max: max_ttl.unwrap_or(0),
                    uses_max: uses.unwrap_or(0),
                    networks,
                    environments,
                    orphan,
                    wrap_ttl_ms: wrap_ttl.unwrap_or(0),
                    roles,
                    scope: None,
                };
                create(session, request, *scope, out.as_deref()).await
            }
            Command::Renew { accessor, increment } => renew(session, accessor, increment).await,
            Command::List => list(session).await,
            Command::Revoke { accessor, .. } => revoke(session, accessor).await,
            Command::Get { accessor } => lookup(session, accessor).await,
        }
    }
}

async fn create(
    session: &Session,
    mut request: v1::CreateTokenRequest,
    wanted: scope::ScopeArgs,
    file: Option<&Path>,
) -> Result<(), Failure> {
    let has_lifetime = request.ttl_ms > 0 || request.ttl_ms_max > 0 || request.renewal_ms > 0;
    // Create the file first: a token that cannot be saved would be lost.
    let file = file.map(ReservedFile::create).transpose()?;
    let client = session.client().await?;
    let parent = wanted.apply(&client, &mut request).await?;
    let principal = request.principal.clone();
    let response = client.tokens().create(request).await.context(|| format!("create a token for {principal}"));
    let response =
        if let Some(parent) = &parent { response.map_err(|failure| scope::with_hint(failure, parent))? } else { response? };
    response.warnings.iter().for_each(|warning| session.out.warn(&format!("the new token: {warning}")));
    if let Some(wrapped) = response.wrapped {
        return super::unwrap::print_wrap_token(session, wrapped);
    }
    let details = response.details.unwrap_or_default();
    // Warn about an expiry inherited from the parent token. The server warns only when it shortens an explicitly requested
    // lifetime.
    if parent.is_some() {
        session.out.note(&scope::summary(&details));
    } else if !has_lifetime && !details.parent.is_empty() && details.expires_at_ms > 0 {
        let expiry = time::local(details.expires_at_ms);
        session.out.warn(&format!(
            "the new token expires at {expiry}, or earlier when you log out; --orphan makes it independent of your login"
        ));
    }
    let text = Zeroizing::new(response.token);
    if let Some(file) = file {
        file.write_line(&text)?;
        let message = format!("the token of {principal} is in {} (accessor {})", file.path().display(), details.accessor);
        return session.out.done(&to_json(&details), &message);
    }
    session.out.for_secret()?;
    if session.out.format() == Format::Raw {
        return session.out.text(&text);
    }
    let mut body = to_json(&details);
    body["token"] = json!(text.as_str());
    session.out.show(&body, |out| {
        writeln!(out, "token       {}", text.as_str())?;
        write_details(out, &details)
    })?;
    session.out.note("the token is shown only once");
    Ok(())
}

/// Writes a secret to a new file that only its owner can read.
pub(crate) fn write_new(path: &Path, text: &str) -> Result<(), Failure> {
    ReservedFile::create(path)?.write_line(text)
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.tokens().list(v1::ListTokensRequest {}).await;
    let tokens = response.context(|| "list the tokens".to_owned())?.tokens;
    let documents: Vec<_> = tokens.iter().map(to_json).collect();
    session.out.show(&json!({ "tokens": documents }), |out| {
        let row = |token: &v1::Token| {
            let created = time::local(token.created_at_ms);
            let expires = time::expiry(token.expires_at_ms);
            [
                token.accessor.clone(),
                display_names::label(&token.principal, &token.display_name),
                if token.scope.is_some() { format!("({})", scope::describe(token)) } else { token.policies.join(",") },
                token.roles.join(","),
                created,
                expires,
                token.created_by.clone(),
                time::local(token.last_used_at_ms),
            ]
        };
        let titles = ["ACCESSOR", "PRINCIPAL", "POLICIES", "ROLES", "CREATED", "EXPIRES", "BY", "LAST USED"];
        table::rows(out, &titles, tokens.iter().map(row))
    })
}

/// Counts the descendants that would be revoked with the token `accessor` (by default the caller's own). Returns `None` if a
/// request fails, for example because the caller may not list tokens.
pub(super) async fn fetch_descendant_count(client: &Client, accessor: Option<&str>) -> Option<usize> {
    let root = match accessor {
        Some(accessor) => accessor.to_owned(),
        None => client.tokens().lookup_self(v1::LookupSelfRequest {}).await.ok()?.accessor,
    };
    let tokens = client.tokens().list(v1::ListTokensRequest {}).await.ok()?.tokens;
    Some(count_descendants(&root, &tokens))
}

fn count_descendants(root: &str, tokens: &[v1::Token]) -> usize {
    let mut queue = vec![root];
    let mut next = 0;
    while let Some(parent) = queue.get(next).copied() {
        // Expired tokens stay in the list for a while.
        let children = tokens.iter().filter(|token| token.parent == parent && !time::has_passed(token.expires_at_ms));
        queue.extend(children.map(|token| token.accessor.as_str()));
        next += 1;
    }
    queue.len() - 1
}

/// Resolves an accessor argument. `None` means the token in use.
async fn resolve_accessor(client: &Client, accessor: Option<String>) -> Result<Option<String>, Failure> {
    match accessor {
        Some(text) => accessor::resolve_token(client, &text).await.map(Some),
        None => Ok(None),
    }
}

async fn revoke(session: &Session, accessor: Option<String>) -> Result<(), Failure> {
    let client = session.client().await?;
    let accessor = resolve_accessor(&client, accessor).await?;
    let others = fetch_descendant_count(&client, accessor.as_deref()).await;
    let request = v1::RevokeTokenRequest { accessor: accessor.clone().unwrap_or_default() };
    let accessor = accessor.unwrap_or_else(|| "the token in use".to_owned());
    if let Some(others) = others.filter(|others| *others > 0)
        && Consent::of(session) == Consent::Prompt
    {
        risk::confirm(
            session,
            &Risk::Disruption(format!("{others} other tokens were created with {accessor} and will be revoked with it.")),
        )?;
    }
    let response = client.tokens().revoke(request).await.context(|| format!("revoke {accessor}"))?;
    response.warning_text().iter().for_each(|warning| session.out.warn(warning));
    let suffix = match others {
        None | Some(0) => String::new(),
        Some(others) => format!(", and with it {others} other tokens that were created with it"),
    };
    let message = format!("revoked {accessor}{suffix} (record {})", response.index);
    session.out.done(&json!({ "accessor": accessor, "index": response.index, "ended_with_it": others }), &message)
}

async fn renew(session: &Session, accessor: Option<String>, increment: Option<u64>) -> Result<(), Failure> {
    let client = session.client().await?;
    let accessor = resolve_accessor(&client, accessor).await?.unwrap_or_default();
    let request = v1::RenewTokenRequest { accessor, increment_ms: increment.unwrap_or(0) };
    let token = client.tokens().renew(request).await.context(|| "renew the token".to_owned())?;
    token.warnings.iter().for_each(|warning| session.out.warn(&format!("the token: {warning}")));
    let message = format!("the token of {} is valid until {}", token.principal, time::local(token.expires_at_ms));
    session.out.done(&to_json(&token), &message)
}

async fn lookup(session: &Session, accessor: Option<String>) -> Result<(), Failure> {
    let client = session.client().await?;
    let token = match resolve_accessor(&client, accessor).await? {
        Some(accessor) => client.tokens().lookup(v1::LookupTokenRequest { accessor }).await,
        None => client.tokens().lookup_self(v1::LookupSelfRequest {}).await,
    };
    let token = token.context(|| "look up the token".to_owned())?;
    session.out.show(&to_json(&token), |out| write_details(out, &token))
}

fn write_details(out: &mut dyn Write, token: &v1::Token) -> io::Result<()> {
    let method = if token.login() == Some(v1::LoginMethod::Founding) { "initial setup" } else { &token.login };
    table::key_values(
        out,
        [
            ("accessor", token.accessor.clone()),
            ("principal", token.principal.clone()),
            ("person", token.display_name.clone()),
            ("policies", token.policies.join(", ")),
            ("scope", scope::describe(token)),
            ("inherited", token.identity_policies.join(", ")),
            ("roles", token.roles.join(", ")),
            ("created", format!("{} by {}", time::local(token.created_at_ms), token.created_by)),
            ("expires", time::expiry(token.expires_at_ms)),
            ("login method", format!("{method}{}", if token.mfa { ", with a second factor" } else { "" })),
            (
                "renewal",
                if token.renewal_ms == 0 { String::new() } else { format!("{} at a time", time::span(token.renewal_ms)) },
            ),
            (
                "at the latest",
                if token.expires_latest_at_ms == 0 { String::new() } else { time::local(token.expires_latest_at_ms) },
            ),
            ("uses left", token.uses_left.map_or_else(String::new, |left| left.to_string())),
            ("networks", token.networks.join(", ")),
            ("environments", token.environments.join(", ")),
            ("parent", token.parent.clone()),
            ("last used", last_used(token.last_used_at_ms)),
        ],
    )
}

/// Formats the time of last use; empty if the server reports none.
pub(crate) fn last_used(at_ms: u64) -> String {
    if at_ms == 0 { String::new() } else { time::local(at_ms) }
}

pub(crate) fn to_json(token: &v1::Token) -> Value {
    let document = json!({
        "accessor": token.accessor,
        "principal": token.principal,
        "policies": token.policies,
        "roles": token.roles,
        "created": time::utc(token.created_at_ms),
        "expires": time::utc(token.expires_at_ms),
        "created_by": token.created_by,
        "login": token.login,
        "mfa": token.mfa,
        "renewal_ms": token.renewal_ms,
        "expires_latest": time::utc(token.expires_latest_at_ms),
        "uses_left": token.uses_left,
        "networks": token.networks,
        "environments": token.environments,
        "parent": token.parent,
        "ended": time::has_passed(token.expires_at_ms),
        "last_used": time::utc(token.last_used_at_ms),
    });
    display_names::with_name(scope::with_scope(document, token), &token.display_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(accessor: &str, parent: &str, expires_at_ms: u64) -> v1::Token {
        v1::Token { accessor: accessor.into(), parent: parent.into(), expires_at_ms, ..Default::default() }
    }

    #[test]
    fn tokens_that_end_with_another_are_counted_with_theirs() {
        let tokens = [token("a", "", 0), token("b", "a", 0), token("c", "b", 0), token("d", "", 0), token("e", "a", 1)];
        assert_eq!(["a", "b", "d"].map(|of| count_descendants(of, &tokens)), [2, 1, 0]);
    }
}
