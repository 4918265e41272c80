//! Creates environments.

use super::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentId, EnvironmentName};
use crate::limits;
use crate::policy::vault_settings::RESERVED_PATHS;
use crate::policy::{Capability, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use bytes::Bytes;

impl RequestContext<'_> {
    pub(super) fn create_environment(
        &self,
        name: EnvironmentName,
        id: EnvironmentId,
        description: String,
        key_version: u32,
        wrapped_key: Bytes,
    ) -> DecideResult {
        self.permit_system(Capability::Environments, name.as_str())?;
        if self.state.environments.contains_key(&name) {
            return Err(Rejection::existing(ObjectKind::Environment, name));
        }
        self.state.check_policies_confirmed()?;
        // In the Vault API, an environment occupies the mount path with its name, and the namespace `root` means the whole
        // cluster.
        if name.as_str() == ROOT || RESERVED_PATHS.contains(&name.as_str()) {
            return Err(Rejection::invalid(format!("the name {name} is reserved in the Vault API: choose another name")));
        }
        if let Some(mount) = self.state.shadowing_mount(&name) {
            let why = format!(
                "in the Vault API, writes to {name} would go to the existing mount {mount}/: disable that mount, or choose \
                 another name"
            );
            return Err(Rejection::invalid(why));
        }
        if self.state.environments.len() >= limits::ENVIRONMENTS_MAX {
            return Err(Rejection::Limit(format!("the limit of {} environments is reached", limits::ENVIRONMENTS_MAX)));
        }
        if description.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("description is longer than {} bytes", limits::TEXT_BYTES_MAX)));
        }
        if key_version != self.state.first_key_version(&name) {
            return Err(Rejection::NodeFault(format!("it has not yet applied the deletion of {name}; try again")));
        }
        Ok((vec![Event::environment_created(name, id, description, wrapped_key)], CommandReply::Done))
    }
}
