//! Reads the settings of Vault auth mounts. They are stored as secrets, which the node decrypts for its own use: a caller who is
//! logging in may not read them.

use crate::authn::jwt::JwtError;
use crate::authn::jwt_rules::JwtRules;
use crate::request::ServiceContext;
use node_core::engine::View;
use node_domain::Rejection;
use node_domain::decide::Purpose;
use node_domain::identity::{Issuer, LoginFailure};
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::{PROVIDER_SECRETS, VAULT_ENV};
use node_domain::token::Login;
use prost::Message as _;
use proto::v1;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The custom metadata and the string fields of a settings secret.
type StoredSetting = (BTreeMap<String, String>, BTreeMap<String, String>);

impl ServiceContext {
    /// Decrypts the settings secret at a path of the environment [`VAULT_ENV`]. Returns `None` if it has no live version.
    pub(super) async fn read_setting(&self, view: &Arc<View>, path: &str) -> Result<Option<StoredSetting>, Rejection> {
        let env = EnvironmentName::parse(VAULT_ENV)?;
        let found = view.state.environment(&env).ok().and_then(|env| env.secrets.get(path));
        let Some((secret, version)) = found.and_then(|secret| Some((secret, secret.live()?))) else { return Ok(None) };
        let (_, plaintext) =
            self.decrypt_version(view, &env, secret.id, version, Purpose::Setting.clearance(&version.seal)).await?;
        let fields =
            v1::Fields::decode(plaintext.expose()).map_err(|_| Rejection::NodeFault(format!("{path} holds no settings")))?;
        let text = |(name, json): (String, String)| Some((name, serde_json::from_str(&json).ok()?));
        let mut texts: BTreeMap<String, String> = fields.json.into_iter().filter_map(text).collect();
        // `holdfast put` keeps the line ending of a piped value, which no credential of a mount has.
        if let Some(password) = texts.get_mut("password").filter(|_| path.starts_with(PROVIDER_SECRETS)) {
            *password = proto_text::strip_bom(password).trim_end_matches(['\r', '\n']).to_owned();
        }
        Ok(Some((secret.about.custom.clone(), texts)))
    }

    /// Returns the JSON configuration of the mount or role stored at `path`, if there is one.
    pub async fn read_config(&self, view: &Arc<View>, path: &str) -> Result<Option<Map<String, Value>>, Rejection> {
        let stored = self.read_setting(view, path).await?;
        Ok(stored.and_then(|(_, fields)| serde_json::from_str(fields.get("text")?).ok()))
    }

    /// The algorithms and leeways of an issuer. An issuer that is not a mount's role has the defaults.
    pub(super) async fn jwt_rules(&self, issuer: &Issuer) -> Result<JwtRules, JwtError> {
        let view = self.view();
        let Some(mount) = view.state.auth_mount(Login::Jwt, issuer.name.as_str()) else { return Ok(JwtRules::default()) };
        let unreadable = |why: Rejection| (LoginFailure::Claims, format!("cannot read the settings of its role: {why}"));
        let Some(role) = self.read_config(&view, &mount.role_entry).await.map_err(unreadable)? else {
            return Ok(JwtRules::default());
        };
        let config = self.read_config(&view, &mount.config_entry()).await.map_err(unreadable)?;
        Ok(JwtRules::from_settings(&config.unwrap_or_default(), &role))
    }
}
