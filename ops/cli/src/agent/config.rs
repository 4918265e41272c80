//! The agent's configuration file.

use std::path::{Path, PathBuf};

use proto_client::CloudLogin;
use serde::Deserialize;

use crate::{
    delivery::{Destination, Method, TokenSource},
    documents::{deserialize, toml},
    exit::Failure,
    input,
    settings::{TemplateConfig, resolve_path},
    templates::Template,
};

const KUBERNETES_TOKEN_FILE: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfigFile {
    environment: Option<String>,
    auth: Option<AuthTable>,
    #[serde(default)]
    template: Vec<TemplateConfig>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AuthTable {
    method: String,
    role_id: Option<String>,
    secret_id_file: Option<PathBuf>,
    role: Option<String>,
    issuer: Option<String>,
    jwt_file: Option<PathBuf>,
    audience: Option<String>,
    token_sink: Option<PathBuf>,
    token_sink_mode: Option<String>,
}

/// The validated configuration of `holdfast agent`.
pub(crate) struct Config {
    pub(crate) environment: Option<String>,
    /// None without `[auth]`.
    pub(crate) login: Option<TokenSource>,
    pub(crate) templates: Vec<Template>,
}

impl Config {
    pub(crate) fn load(path: &Path) -> Result<Config, Failure> {
        let invalid = |why: String| {
            Failure::usage(format!("cannot use {}", path.display()), why, "`holdfast agent --help` shows an example")
        };
        let file: ConfigFile = toml::read(&input::read_text_file(path)?)
            .and_then(deserialize::from_node)
            .map_err(|error| invalid(error.to_string()))?;
        let (method, sink) = match file.auth {
            None => (None, None),
            Some(mut table) => {
                let mode = table.token_sink_mode.take();
                let sink =
                    table.token_sink.take().map(|file| Destination::new(resolve_path(path, &file), mode.as_deref(), None, None));
                if mode.is_some() && sink.is_none() {
                    return Err(invalid("token_sink_mode needs token_sink".to_owned()));
                }
                (Some(parse_method(table, path).map_err(invalid)?), sink.transpose()?)
            }
        };
        if file.template.is_empty() && sink.is_none() {
            return Err(invalid("there is nothing to do; add a [[template]], or token_sink under [auth]".to_owned()));
        }
        Ok(Config {
            environment: file.environment,
            login: method.map(|method| TokenSource::with_login(method, sink)),
            templates: Template::load_all(file.template, path)?,
        })
    }
}

/// Takes the settings of the named method out of the table, and refuses those that are left.
fn parse_method(mut table: AuthTable, config: &Path) -> Result<Method, String> {
    let name = table.method.clone();
    let needs = |setting: &str| format!("the method {name} needs {setting}");
    let method = match name.as_str() {
        "machine" => Method::Machine {
            role_id: table.role_id.take().ok_or_else(|| needs("role_id"))?,
            secret_id_file: resolve_path(config, &table.secret_id_file.take().ok_or_else(|| needs("secret_id_file"))?),
        },
        "certificate" => Method::Certificate { role: table.role.take().unwrap_or_default() },
        "jwt" | "kubernetes" => {
            let file = table.jwt_file.take().or_else(|| (name == "kubernetes").then(|| KUBERNETES_TOKEN_FILE.into()));
            let issuer = table.issuer.take().ok_or_else(|| needs("issuer"))?;
            Method::Jwt { issuer, jwt_file: resolve_path(config, &file.ok_or_else(|| needs("jwt_file"))?) }
        }
        "azure" if table.audience.is_none() => return Err(needs("audience")),
        other => {
            let unknown = |_| format!("unknown method {name:?}; use machine, certificate, kubernetes, jwt, aws, azure or gcp");
            Method::Cloud(CloudLogin {
                cloud: other.parse().map_err(unknown)?,
                issuer: table.issuer.take().ok_or_else(|| needs("issuer"))?,
                audience: table.audience.take(),
            })
        }
    };
    let unused = [
        ("role_id", table.role_id.is_some()),
        ("secret_id_file", table.secret_id_file.is_some()),
        ("role", table.role.is_some()),
        ("issuer", table.issuer.is_some()),
        ("audience", table.audience.is_some()),
        ("jwt_file", table.jwt_file.is_some()),
    ];
    match unused.into_iter().find(|(_, is_set)| *is_set) {
        Some((setting, _)) => Err(format!("the method {name} does not use {setting}")),
        None => Ok(method),
    }
}
