//! `token create --read-only`, `--names-only` and `--use-only`: a narrower child of the user's own token.

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::time,
    resolver::{check_text, split_environment},
    secret_path::relative,
    settings::ProxyName,
};

/// The options that limit a token to a part of the caller's access.
#[derive(Args)]
pub(crate) struct ScopeArgs {
    /// Create a token in your own name that can only list and read what you can.
    #[arg(long, conflicts_with_all = ["names_only", "policies", "roles", "orphan"])]
    read_only: bool,
    /// Create a token in your own name that can only list what you can, and read no value.
    #[arg(long, conflicts_with_all = ["policies", "roles", "orphan"])]
    names_only: bool,
    /// Limit a read-only or names-only token to this folder; repeatable.
    #[arg(long = "prefix", value_name = "FOLDER")]
    folders: Vec<String>,
    /// Create a token in your own name that can only use the proxies that you can, and read or list no secret.
    #[arg(long, conflicts_with_all = ["read_only", "names_only", "folders", "policies", "roles", "orphan"])]
    use_only: bool,
    /// Limit a use-only token to this proxy; repeatable. ENVIRONMENT:NAME also binds the token to that environment.
    #[arg(long = "proxy", value_name = "NAME")]
    proxies: Vec<String>,
}

impl ScopeArgs {
    /// Adds the scope to a request, if one is wanted, and the caller's name if it has none. Returns the caller's token in that case.
    pub(super) async fn apply(self, client: &Client, request: &mut v1::CreateTokenRequest) -> Result<Option<v1::Token>, Failure> {
        self.folders.iter().try_for_each(|text| check_text(text))?;
        if !self.read_only && !self.names_only && !self.use_only {
            let why = "--prefix has no effect without --read-only or --names-only";
            let unused = || Failure::usage("cannot create the token", why, "add one of them, or limit the token with --policy");
            return if self.folders.is_empty() { Ok(None) } else { Err(unused()) };
        }
        for text in &self.folders {
            if let Some((environment, path)) = split_environment(client, text).await? {
                let why = "a token's folders apply in each of its environments";
                let hint = format!("write `--prefix {path} --bind-env {environment}`");
                return Err(Failure::usage(format!("cannot limit the token to {text}"), why, hint));
            }
        }
        let proxies = bind_proxies(&self.proxies, &mut request.environments)?;
        let own = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "look up your token".to_owned())?;
        if !request.principal.is_empty() && request.principal != own.principal {
            let what = format!("cannot create a read-only, names-only or use-only token for {}", request.principal);
            let why = format!("such a token has your own name, {}, so that its reads are recorded as yours", own.principal);
            return Err(Failure::usage(what, why, "leave out the name. A token with another name needs --policy instead"));
        }
        request.principal.clone_from(&own.principal);
        let folders = self.folders.iter().map(|text| relative(text).to_owned()).collect();
        request.scope = Some(v1::TokenScope { names_only: self.names_only, folders, use_only: self.use_only, proxies });
        Ok(Some(own))
    }
}

/// Returns the names without their environment. A scope applies in each of the token's `environments`, so they become that one.
fn bind_proxies(texts: &[String], environments: &mut Vec<String>) -> Result<Vec<String>, Failure> {
    let names = Vec::from_iter(texts.iter().map(|text| ProxyName::split(text).1.to_owned()));
    let Some(first) = texts.iter().find_map(|text| ProxyName::split(text).0) else { return Ok(names) };
    if texts.iter().any(|text| ProxyName::split(text).0 != Some(first)) || environments.iter().any(|bound| bound != first) {
        let why = "a token's proxies apply in each of its environments";
        let hint = format!("write `--proxy {}`, and name the environments with --bind-env", names.join(" --proxy "));
        return Err(Failure::usage(format!("cannot limit the token to {}", texts.join(", ")), why, hint));
    }
    *environments = vec![first.to_owned()];
    Ok(names)
}

/// Adds advice if `parent` was not allowed to create the token.
pub(super) fn with_hint(failure: Failure, parent: &v1::Token) -> Failure {
    if failure.exit == Exit::Denied { failure.hint(denial_hint(parent)) } else { failure }
}

/// What to do when `parent` may not create the token.
fn denial_hint(parent: &v1::Token) -> String {
    if parent.scope.is_some() {
        "a read-only, names-only or use-only token cannot create tokens. Use the token of your login".to_owned()
    } else if parent.environments.is_empty() {
        "use the token of your login. It needs the rule 'vault:token/create:tokens', which the starter policy developer has"
            .to_owned()
    } else {
        format!(
            "your token is bound to {}, so it cannot create tokens. Use a login that is not bound to an environment, and give --bind-env \
             to this command instead. If you have none, ask an administrator for a token",
            parent.environments.join(", ")
        )
    }
}

/// What a new scoped token can do, and when it stops working.
pub(super) fn summary(token: &v1::Token) -> String {
    let environments =
        if token.environments.is_empty() { "all your environments".to_owned() } else { token.environments.join(", ") };
    let end = match token.expires_at_ms {
        0 => "until your own token is revoked".to_owned(),
        at_ms => format!("until {} or until you log out", time::local(at_ms)),
    };
    format!("the token is {}. It is valid in {environments}, {end}", describe(token))
}

/// Such as `read-only in shop/api/`; empty for a token without a scope.
pub(super) fn describe(token: &v1::Token) -> String {
    let Some(scope) = &token.scope else { return String::new() };
    if scope.use_only {
        return if scope.proxies.is_empty() {
            "use-only".to_owned()
        } else {
            format!("use-only for {}", scope.proxies.join(", "))
        };
    }
    let access = if scope.names_only { "names-only" } else { "read-only" };
    if scope.folders.is_empty() { access.to_owned() } else { format!("{access} in {}", scope.folders.join(", ")) }
}

/// Adds `scope` to the JSON of a token that has one.
pub(super) fn with_scope(mut document: Value, token: &v1::Token) -> Value {
    if let Some(scope) = &token.scope {
        document["scope"] = if scope.use_only {
            json!({ "use_only": true, "proxies": scope.proxies })
        } else {
            json!({ "names_only": scope.names_only, "folders": scope.folders })
        };
    }
    document
}
