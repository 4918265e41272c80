//! Logs in to Vault by token, AppRole or Kubernetes, and sends requests with the token.

use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::stores::context::{Node, read_token_file};
use crate::stores::http::{self, Effect, Http, Response, escape, items};
use crate::stores::login::{Credential, missing_fields};
use crate::stores::token_cache::{Token, TokenCache};
use crate::stores::{ErrorKind, Reply, StoreError, StoreSettings};

const SERVICE_ACCOUNT_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

enum Login {
    Token(Zeroizing<String>),
    AppRole {
        role_id: String,
        secret_id: Option<Zeroizing<String>>,
    },
    /// Without a JWT, the pod's own service account token is used.
    Kubernetes {
        role: String,
        jwt: Option<Zeroizing<String>>,
    },
}

pub(super) struct Session {
    pub(super) settings: StoreSettings,
    pub(super) node: Node,
    /// The type that the mount must have.
    engine: String,
    address: String,
    http: Http,
    login: Login,
    cache: TokenCache,
}

impl Session {
    pub(super) fn new(
        settings: &StoreSettings,
        engine: &str,
        credential: Option<Credential>,
        http: Http,
        node: Node,
    ) -> Result<Session, StoreError> {
        let login = Login::choose(settings, credential.as_ref())?;
        Ok(Session {
            settings: settings.clone(),
            node,
            engine: engine.to_owned(),
            address: settings.address(),
            http,
            login,
            cache: TokenCache::default(),
        })
    }

    /// The path of a name in a section of the mount, such as `secret/data/app/db`.
    pub(super) fn path(&self, section: &str, name: &str) -> String {
        format!("{}/{section}/{}", self.settings.mount(), escape(name).replace("%2F", "/"))
    }

    /// The `data` at a path. `None`: there is nothing, or the version is deleted.
    pub(super) async fn fetch(&self, path: &str) -> Result<Option<Value>, StoreError> {
        let response = self.send(Method::GET, path, None, Effect::Reads).await?;
        // A gateway's own 404 must not make every secret look deleted.
        if response.status == 404 && (response.body["errors"].is_array() || response.body["data"]["metadata"].is_object()) {
            return Ok(None);
        }
        let data = response.into_body()?.get_mut("data").map(Value::take).filter(Value::is_object);
        data.map(Some).ok_or_else(|| StoreError::malformed("data"))
    }

    /// Sends a request. If the token is no longer valid, logs in again and sends it once more.
    pub(super) fn send<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: Option<&'a Value>,
        effect: Effect,
    ) -> Reply<'a, Response> {
        Box::pin(async move {
            let mut is_retry = false;
            loop {
                let token = self.cache.token(&|| Box::pin(self.log_in())).await?;
                let request = self.request(method.clone(), path, body, Some(&token.secret));
                let response = http::send(request, effect).await.map_err(|error| error.redact(&token.secret))?;
                if response.status != 403 || !response.body.is_object() || is_retry || self.is_valid(&token).await? {
                    return self.classify(response);
                }
                self.cache.discard(&token);
                if matches!(self.login, Login::Token(_)) {
                    let what = "refused the token: it is invalid, expired or revoked. Update the store's credential";
                    return Err(response.error(ErrorKind::Unauthenticated, what));
                }
                is_retry = true;
            }
        })
    }

    fn classify(&self, response: Response) -> Result<Response, StoreError> {
        match response.status {
            // A missing secret has an empty list of errors.
            404 if !items(&response.body["errors"]).is_empty() => {
                let what = format!("has no matching secrets engine at {}/. Check --mount and --namespace", self.settings.mount());
                Err(response.error(ErrorKind::Misconfigured, &what))
            }
            412 | 472 | 473 => Err(response.error(ErrorKind::Unavailable, "is a standby that cannot serve the request yet")),
            400 if response.explanation().contains("pgrading from non-versioned") => {
                Err(response.error(ErrorKind::Unavailable, "is still preparing the mount"))
            }
            _ => Ok(response),
        }
    }

    /// Vault answers 403 both to an invalid token and to a missing permission.
    async fn is_valid(&self, token: &Token) -> Result<bool, StoreError> {
        let request = self.request(Method::GET, "auth/token/lookup-self", None, Some(&token.secret));
        Ok(http::send(request, Effect::Reads).await?.status != 403)
    }

    fn request(&self, method: Method, path: &str, body: Option<&Value>, token: Option<&String>) -> RequestBuilder {
        let content_type = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let mut request = self.http.request(method, &format!("{}/v1/{path}", self.address)).header("x-vault-request", "true");
        if let Some(body) = body {
            request = request.header("content-type", content_type).body(body.to_string());
        }
        if let Some(namespace) = self.settings.option("namespace") {
            request = request.header("x-vault-namespace", namespace.as_bytes());
        }
        match token {
            Some(token) => request.header("x-vault-token", token),
            None => request,
        }
    }

    async fn log_in(&self) -> Result<Token, StoreError> {
        let token = match &self.login {
            Login::Token(token) => self.renew(token).await?,
            Login::AppRole { role_id, secret_id } => {
                self.exchange("approle", &json!({ "role_id": role_id, "secret_id": secret_id.as_deref() })).await?
            }
            Login::Kubernetes { role, jwt } => {
                let file = self.node.variable("KUBERNETES_TOKEN_FILE");
                let jwt = match jwt {
                    Some(jwt) => jwt.clone(),
                    None => read_token_file(file.as_deref().unwrap_or(SERVICE_ACCOUNT_TOKEN)).await?,
                };
                self.exchange("kubernetes", &json!({ "role": role, "jwt": *jwt })).await.map_err(|error| error.redact(&jwt))?
            }
        };
        self.check_engine(&token).await?;
        Ok(token)
    }

    /// Keeps a periodic token alive. One that cannot be renewed is used as it is.
    async fn renew(&self, token: &String) -> Result<Token, StoreError> {
        let request = self.request(Method::POST, "auth/token/renew-self", Some(&json!({})), Some(token));
        Ok(Token::new(token, lease_s(&http::send(request, Effect::Reads).await?.body)))
    }

    async fn exchange(&self, default_mount: &str, body: &Value) -> Result<Token, StoreError> {
        let path = format!("auth/{}/login", self.settings.option("auth-mount").unwrap_or(default_mount));
        let body = http::send(self.request(Method::POST, &path, Some(body), None), Effect::Reads).await?.into_login()?;
        Ok(Token::new(http::required(&body["auth"], "client_token")?, lease_s(&body)))
    }

    /// Version 1 of the KV engine would accept our writes at other paths, and ignore their condition.
    async fn check_engine(&self, token: &Token) -> Result<(), StoreError> {
        let mount = self.settings.mount();
        let request = self.request(Method::GET, &format!("sys/internal/ui/mounts/{mount}"), None, Some(&token.secret));
        let response = http::send(request, Effect::Reads).await?;
        let data = &response.body["data"];
        // The server describes the mount that contains the path. In a namespace, its path lacks that of the namespace.
        let given = format!("{mount}/");
        let found = data["path"].as_str().unwrap_or_default();
        let problem = match data["type"].as_str() {
            Some(_) if given.starts_with(found) && !given.ends_with(found) => {
                format!("is a path inside the mount {found}. Use --mount {found}, and give a folder to a route's --remote-prefix")
            }
            Some("kv" | "generic") if self.engine == "kv" && data["options"]["version"] != "2" => {
                format!("is version 1 of the KV engine. Upgrade it with `vault kv enable-versioning {mount}`")
            }
            Some(other) if other != self.engine => format!("is a {other} engine, not a {} engine", self.engine),
            _ => return Ok(()),
        };
        Err(StoreError::misconfigured(format!("the mount {mount}/ {problem}")))
    }
}

fn lease_s(login: &Value) -> Option<u64> {
    login["auth"]["lease_duration"].as_u64().filter(|seconds| *seconds > 0)
}

impl Login {
    fn choose(settings: &StoreSettings, credential: Option<&Credential>) -> Result<Login, StoreError> {
        let secret = |name: &str| credential.and_then(|credential| credential.secret(name));
        let role = settings.option("role").or(credential.and_then(|credential| credential.field("role")));
        let login = match (secret("token"), secret("role_id"), secret("jwt")) {
            (Some(token), None, None) => Login::Token(token),
            (None, Some(role_id), None) => Login::AppRole { role_id: role_id.to_string(), secret_id: secret("secret_id") },
            (None, None, jwt) if jwt.is_some() || credential.is_none() => {
                let role = role.ok_or_else(|| StoreError::misconfigured("the Kubernetes login needs --role"))?;
                return Ok(Login::Kubernetes { role: role.to_owned(), jwt });
            }
            _ => return Err(missing_fields("the field token, or role_id and secret_id, or jwt, and only one of these")),
        };
        if settings.option("role").is_some() {
            return Err(StoreError::misconfigured("--role applies only to the Kubernetes login"));
        }
        if matches!(login, Login::Token(_)) && settings.option("auth-mount").is_some() {
            return Err(StoreError::misconfigured("--auth-mount does not apply to a login by token"));
        }
        Ok(login)
    }
}
