//! The access that a denial is about.

use crate::fields::{Field, Fields};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The `environment` of an [`Access`] to something outside all environments.
pub const SYSTEM: &str = "the system";

/// What a caller tried to do. It is displayed as a denial: "ana may not read db/password in production".
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// The caller.
    pub principal: String,
    /// The required capability, or `write` if both `create` and `update` are missing.
    pub capability: String,
    /// The path or name of the resource. It may be empty.
    pub subject: String,
    /// Its environment, or [`SYSTEM`].
    pub environment: String,
}

impl fmt::Display for Access {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Access { principal, capability, subject, environment } = self;
        write!(formatter, "{principal} may not ")?;
        let action = match capability.as_str() {
            "tokens" => "see or change tokens",
            "policies" => "see or change policies",
            "environments" => "create or delete environments",
            "audit" => "read the journal",
            "cluster" => "see or change the cluster",
            "keys" => "see or change keys",
            "identities" => "see or change users, machines and other logins",
            "alerts" => "see or change alerts",
            "governance" => "see or change rules for values and settings of environments",
            "metadata" if subject.is_empty() => return write!(formatter, "change metadata in {environment}"),
            "metadata" => return write!(formatter, "change the metadata of {subject} in {environment}"),
            _ if subject.is_empty() => return write!(formatter, "{capability} secrets in {environment}"),
            _ => return write!(formatter, "{capability} {subject} in {environment}"),
        };
        if subject.is_empty() { formatter.write_str(action) } else { write!(formatter, "{action} ({subject})") }
    }
}

/// Its four members are fields of the reason itself.
impl Field for Access {
    fn write(&self, _: &str, fields: &mut Fields) {
        self.principal.write("principal", fields);
        self.capability.write("capability", fields);
        self.subject.write("subject", fields);
        self.environment.write("environment", fields);
    }

    fn read(_: &str, fields: &Fields) -> Option<Access> {
        Some(Access {
            principal: Field::read("principal", fields)?,
            capability: Field::read("capability", fields)?,
            subject: Field::read("subject", fields)?,
            environment: Field::read("environment", fields)?,
        })
    }

    fn texts_mut(&mut self) -> Vec<&mut String> {
        vec![&mut self.principal, &mut self.capability, &mut self.subject, &mut self.environment]
    }
}
