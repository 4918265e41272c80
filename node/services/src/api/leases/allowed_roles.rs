//! `allowed_roles` of a connection that was configured through the Vault API.

use crate::request::{Caller, ServiceContext};
use node_core::engine::View;
use node_domain::decide::Purpose;
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::CONNECTIONS;
use node_domain::{Command, Rejection, glob};
use prost::Message as _;
use proto::v1;

impl ServiceContext {
    /// Refuses a role that the connection does not allow. A connection without `allowed_roles` allows every role.
    ///
    /// # Errors
    /// When the role is not allowed, or the list cannot be read.
    pub async fn check_allowed_role(
        &self,
        view: &View,
        environment: &EnvironmentName,
        connection: &str,
        role: &str,
    ) -> Result<(), Rejection> {
        let path = format!("{CONNECTIONS}{connection}");
        let stored = view.state.environment(environment).ok().and_then(|env| env.secrets.get(path.as_str()));
        let Some((secret, version)) = stored.and_then(|secret| Some((secret.id, secret.live()?))) else { return Ok(()) };
        let (_, plaintext) =
            self.decrypt_version(view, environment, secret, version, Purpose::Setting.clearance(&version.seal)).await?;
        let damaged = || Rejection::invalid(format!("cannot read allowed_roles of connection {connection}. Configure it again"));
        let fields = v1::Fields::decode(plaintext.expose()).map_err(|_| damaged())?;
        let Some(json) = fields.json.get("allowed_roles") else { return Ok(()) };
        let patterns: Vec<String> = serde_json::from_str(json).map_err(|_| damaged())?;
        let (name, _) = view.state.database_role_in_mount(environment, role);
        if patterns.iter().any(|pattern| glob::is_match(pattern, name)) {
            return Ok(());
        }
        Err(Rejection::invalid(format!("{name:?} is not an allowed role. Add it to allowed_roles of connection {connection}")))
    }
}

/// Returns `command` unchanged, unless the role's connection does not allow the role.
pub(super) async fn check_command(
    context: &ServiceContext,
    caller: &Caller,
    message: &v1::CreateCredentialsRequest,
    command: Result<Command, Rejection>,
) -> Result<Command, Rejection> {
    let command = command?;
    let environment = EnvironmentName::parse(&message.environment)?;
    context.check_authenticated(caller).await?;
    let view = context.catch_up(caller).await;
    let name = node_domain::ids::CredsRoleName::parse(&message.role)?;
    let Some(role) = view.state.areas().leases.role(&environment, &name) else { return Ok(command) };
    match context.check_allowed_role(&view, &environment, role.connection.as_str(), name.as_str()).await {
        Ok(()) => Ok(command),
        // Report a permission denial first, so that an unauthorized caller learns nothing about the role.
        Err(rejection) => Err(context.predict_rejection(caller, &command).unwrap_or(rejection)),
    }
}
