//! Decrypts the Vault roles whose bound claims their issuer may lack.

use crate::request::ServiceContext;
use crate::stored::bound_claims::{add_claims, stored_roles};
use node_core::engine::View;
use node_domain::decide::Purpose;
use node_domain::identity::Issuer;
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::VAULT_ENV;
use std::sync::Arc;

impl ServiceContext {
    /// Returns the issuer with the bound claims of its stored role added.
    ///
    /// # Errors
    /// If those claims cannot be read, or conflict.
    pub(super) async fn with_stored_claims(&self, view: &Arc<View>, issuer: &Issuer) -> Result<Issuer, String> {
        let mut merged = issuer.clone();
        for role in stored_roles(view, issuer) {
            let Some(version) = role.live() else { continue };
            let environment = EnvironmentName::parse(VAULT_ENV).map_err(|error| error.to_string())?;
            let plaintext =
                self.decrypt_version(view, &environment, role.id, version, Purpose::Setting.clearance(&version.seal)).await;
            let (_, plaintext) = plaintext.map_err(|why| format!("the bound claims of {} cannot be read: {why}", role.path))?;
            add_claims(&mut merged, role, plaintext.expose())?;
        }
        Ok(merged)
    }
}
