//! Flags and output for the grants of a login token: policies, roles, TTLs, and network and environment restrictions.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use crate::output::time;

const TTL_DEFAULT: &str = "8h";

/// The flags for a login token's policies, lifetime and restrictions.
#[derive(Args, Debug)]
pub(crate) struct GrantArgs {
    /// Policies that a login gets.
    #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
    policies: Vec<String>,
    /// Roles that a login gets.
    #[arg(long = "role", value_name = "ROLE", value_delimiter = ',')]
    roles: Vec<String>,
    /// Lifetime of a login's token, and of each renewal.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, default_value = TTL_DEFAULT)]
    ttl: u64,
    /// Maximum lifetime, renewals included; without it, the token cannot be renewed.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
    /// Networks from which logins are allowed and the token is valid, such as 10.0.0.0/8 (default: any).
    #[arg(long = "bind-cidr", value_name = "NETWORK", value_delimiter = ',')]
    networks: Vec<String>,
    /// Environments in which the token is valid (default: all that its policies allow).
    #[arg(long = "bind-env", value_name = "NAME", value_delimiter = ',')]
    environments: Vec<String>,
}

/// The values that apply when no flag is given.
impl Default for GrantArgs {
    fn default() -> GrantArgs {
        let ttl = time::parse_nonzero_ms(TTL_DEFAULT).expect("the default is a duration");
        GrantArgs { policies: Vec::new(), roles: Vec::new(), ttl, max_ttl: None, networks: Vec::new(), environments: Vec::new() }
    }
}

impl From<GrantArgs> for v1::Grants {
    fn from(args: GrantArgs) -> v1::Grants {
        v1::Grants {
            policies: args.policies,
            roles: args.roles,
            ttl_ms: args.ttl,
            ttl_ms_max: args.max_ttl.unwrap_or(0),
            networks: args.networks,
            environments: args.environments,
        }
    }
}

/// Converts grants to JSON.
pub(crate) fn to_json(grants: Option<&v1::Grants>) -> Value {
    let Some(grants) = grants else { return Value::Null };
    json!({
        "policies": grants.policies,
        "roles": grants.roles,
        "ttl_ms": grants.ttl_ms,
        "max_ttl_ms": grants.ttl_ms_max,
        "networks": grants.networks,
        "environments": grants.environments,
    })
}

/// Formats the policies and roles for a table cell.
pub(crate) fn names(grants: Option<&v1::Grants>) -> String {
    let Some(grants) = grants else { return String::new() };
    let roles = grants.roles.iter().map(|role| format!("role:{role}"));
    grants.policies.iter().cloned().chain(roles).collect::<Vec<_>>().join(",")
}

/// Returns the grants as labelled values for a details view.
pub(crate) fn details(grants: Option<&v1::Grants>) -> Vec<(&'static str, String)> {
    let Some(grants) = grants else { return Vec::new() };
    let lifetime = match grants.ttl_ms_max > grants.ttl_ms {
        true => format!("{}, renewable up to {}", time::span(grants.ttl_ms), time::span(grants.ttl_ms_max)),
        false => time::span(if grants.ttl_ms_max > 0 { grants.ttl_ms_max } else { grants.ttl_ms }),
    };
    vec![
        ("policies", grants.policies.join(", ")),
        ("roles", grants.roles.join(", ")),
        ("a login lasts", lifetime),
        ("networks", grants.networks.join(", ")),
        ("environments", grants.environments.join(", ")),
    ]
}
