//! `holdfast issuer`: manages the identity providers that are trusted for JWT login.

mod cloud;

use clap::Subcommand;
use proto_client::v1::{self, admin_request::Kind, issuer::Keys};
use serde_json::{Value, json};

use super::{change::Proposal, grants};
use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::table,
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast issuer put github --url https://token.actions.githubusercontent.com --audience holdfast --jwks-url https://token.actions.githubusercontent.com/.well-known/jwks --bound-claim repository=org/app --bound-claim ref=refs/heads/main --policy deploy --ttl 20m
  holdfast issuer put k8s --url https://kubernetes.default.svc --audience holdfast --jwks-file keys.json --bound-claim /kubernetes.io/namespace=web --role reader
  holdfast issuer put web --cloud aws --url https://a1d2b0fd.tokens.sts.global.api.aws --identity arn:aws:iam::111122223333:role/web --policy web
  holdfast issuer put web --cloud gcp --identity 104729553016487735420 --policy web

Name a nested claim by its path: /kubernetes.io/namespace.";

/// Issuers.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or update an issuer (identity provider) whose JWTs can log in, and set their policies.
    #[command(after_help = PUT_EXAMPLES)]
    Put {
        /// Name of the issuer; the audit log records its logins as jwt/NAME/….
        name: String,
        #[command(flatten)]
        preset: Box<cloud::Preset>,
        /// The issuer URL, which the `iss` claim must equal.
        #[arg(long, value_name = "URL", required_unless_present = "cloud")]
        url: Option<String>,
        /// The audience, which the `aud` claim must contain. '["a","b"]' accepts either.
        #[arg(long, value_name = "AUDIENCE", required_unless_present = "cloud")]
        audience: Option<String>,
        /// File with its JSON Web Key Set.
        #[arg(long, value_name = "FILE", required_unless_present_any = ["jwks_url", "cloud"], conflicts_with = "jwks_url")]
        jwks_file: Option<String>,
        /// URL from which each node fetches the issuer's JSON Web Key Set.
        #[arg(long, value_name = "URL")]
        jwks_url: Option<String>,
        /// A claim that must have exactly this value. Bind at least one claim that identifies the caller.
        #[arg(long = "bound-claim", value_name = "NAME=VALUE", value_parser = parse_claim)]
        bound_claims: Vec<(String, String)>,
        /// Treat * in the values of bound claims as any text.
        #[arg(long, requires = "bound_claims")]
        glob: bool,
        /// Allow anyone with a token from this issuer for this audience to log in.
        #[arg(long, conflicts_with = "cloud")]
        any_subject: bool,
        /// The claim that lists the user's groups, for `holdfast group put --alias`. Tokens without it are rejected.
        #[arg(long, value_name = "CLAIM")]
        groups_claim: Option<String>,
        #[command(flatten)]
        grants: Box<grants::GrantArgs>,
    },
    /// Have a second person confirm a changed identity provider.
    #[command(after_help = "Examples:\n  holdfast issuer confirm oidc.people --propose")]
    Confirm {
        /// The issuer, or cert-role/NAME.
        name: String,
        #[command(flatten)]
        proposal: Proposal,
    },
    /// List issuers.
    #[command(after_help = "Examples:\n  holdfast issuer list")]
    List,
    /// Delete an issuer, and revoke the tokens of its logins.
    #[command(after_help = "Examples:\n  holdfast issuer delete github")]
    Delete {
        /// The name.
        name: String,
    },
}

pub(super) fn parse_claim(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
    let parts = parts.filter(|(name, value)| !name.is_empty() && !value.is_empty());
    let (name, value) = parts.ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        match self {
            Command::Put {
                name,
                preset,
                url,
                audience,
                jwks_file,
                jwks_url,
                bound_claims,
                glob,
                any_subject,
                groups_claim,
                grants,
            } => {
                let grants = v1::Grants::from(*grants);
                if grants.ttl_ms_max > grants.ttl_ms {
                    return Err(Failure::usage(
                        "--max-ttl has no effect on an issuer",
                        "tokens of JWT logins cannot be renewed",
                        "set their lifetime with --ttl",
                    ));
                }
                let keys = match (jwks_file, jwks_url) {
                    (Some(file), _) => Some(Keys::Jwks(input::read_text(&file)?.to_string())),
                    (None, url) => url.map(Keys::JwksUrl),
                };
                let mut issuer = v1::Issuer {
                    name: name.clone(),
                    url: url.unwrap_or_default(),
                    audience: audience.unwrap_or_default(),
                    keys,
                    bound_claims: bound_claims.into_iter().map(|(name, value)| encode_claim(name, value, glob)).collect(),
                    grants: Some(grants),
                    any_subject,
                    groups_claim: groups_claim.unwrap_or_default(),
                    ..Default::default()
                };
                preset.apply(&mut issuer)?;
                let saved = client.issuers().put(issuer).await.context(|| format!("write issuer {name}"))?;
                print_warnings(session, [&saved]);
                session.out.done(&to_json(&saved), &format!("wrote issuer {name}"))
            }
            Command::List => {
                let issuers = client.issuers().list(v1::ListIssuersRequest {}).await;
                let issuers = issuers.context(|| "list the issuers".to_owned())?.issuers;
                let documents: Vec<_> = issuers.iter().map(to_json).collect();
                print_warnings(session, &issuers);
                session.out.show(&json!({ "issuers": documents }), |out| {
                    let row = |issuer: &v1::Issuer| {
                        let names = grants::names(issuer.grants.as_ref());
                        [issuer.name.clone(), issuer.url.clone(), issuer.audience.clone(), names]
                    };
                    table::rows(out, &["ISSUER", "URL", "AUDIENCE", "POLICIES"], issuers.iter().map(row))
                })
            }
            Command::Confirm { name, proposal } => confirm(session, &client, name, &proposal).await,
            Command::Delete { name } => {
                let request = v1::IssuerRequest { name: name.clone() };
                let deleted = client.issuers().delete(request).await.context(|| format!("delete issuer {name}"))?;
                session.out.done(&json!({ "name": name, "index": deleted.index }), &format!("deleted issuer {name}"))
            }
        }
    }
}

async fn confirm(session: &Session, client: &proto_client::Client, name: String, proposal: &Proposal) -> Result<(), Failure> {
    if !proposal.propose {
        return Err(Failure::usage("cannot confirm an issuer alone", "it needs a second person", "add --propose"));
    }
    let admin = Some(v1::AdminRequest { kind: Some(Kind::ConfirmIssuer(name)) });
    proposal.submit(session, client, v1::ProposeChangeRequest { admin, ..Default::default() }).await
}

/// Encodes a bound claim for the API. With `is_glob`, a value that contains `*` becomes a list of glob patterns.
fn encode_claim(name: String, value: String, is_glob: bool) -> (String, String) {
    if !is_glob || !value.contains('*') || value.starts_with("glob:[") {
        return (name, value);
    }
    let patterns: Vec<String> = serde_json::from_str(&value).unwrap_or_else(|_| vec![value]);
    (name, format!("glob:{}", json!(patterns)))
}

/// Prints the server's warnings about issuers, such as settings that may admit unintended callers.
fn print_warnings<'a>(session: &Session, issuers: impl IntoIterator<Item = &'a v1::Issuer>) {
    for issuer in issuers {
        issuer.warnings.iter().for_each(|warning| session.out.warn(&format!("issuer {}: {warning}", issuer.name)));
    }
}

fn to_json(issuer: &v1::Issuer) -> Value {
    let keys = match &issuer.keys {
        Some(Keys::JwksUrl(url)) => url.clone(),
        Some(Keys::Jwks(_)) => "inline".to_owned(),
        None => String::new(),
    };
    json!({
        "name": issuer.name,
        "url": issuer.url,
        "audience": issuer.audience,
        "keys": keys,
        "bound_claims": issuer.bound_claims,
        "any_subject": issuer.any_subject,
        "groups_claim": issuer.groups_claim,
        "warnings": issuer.warnings,
        "grants": grants::to_json(issuer.grants.as_ref()),
    })
}
