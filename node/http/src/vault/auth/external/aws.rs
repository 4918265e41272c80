//! The `aws` auth method, of type `iam`. A role is an issuer whose subjects are canonical ARNs.

use super::{MOUNTS, Role, has_role, list_roles, login, read_config, serve_role, stored_roles, write_config};
use crate::vault::Vault;
use crate::vault::auth::{Mount, login_error, require_root_namespace};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply};
use node_domain::identity::{AWS_IAM_KEYS, Issuer};
use node_domain::limits::TEXT_BYTES_MAX;
use node_services::api::identity::{AwsIamLogin, LoginService};
use node_services::authn::aws_iam::{SERVER_ID, SignedRequest, Sts};
use node_services::authn::claims::{any_of, as_patterns};
use node_services::authn::jwks::check_address;
use proto::v1;
use proto_cloud::aws::arn::{ArnError, IamPrincipal};
use serde_json::{Map, Value};
use tonic::Status;
use zeroize::Zeroizing;

const BOUND_ARN: &str = "bound_iam_principal_arn";
/// Suffixes of the only wildcard patterns that match the same principals with and without an IAM path.
const WHOLE_ACCOUNT: [&str; 3] = [":*", ":role/*", ":user/*"];

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Reply, Refusal> {
    let segments: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    match (segments.as_slice(), call.verb) {
        (["login"], Verb::Write) => log_in(vault, call, mount).await,
        (["config", "client"], Verb::Read) => read_config(vault, call, mount).await,
        (["config", "client"], Verb::Write) => write_config(vault, call, mount).await,
        (["config", "client"], Verb::Delete) => delete_config(vault, call, mount).await,
        (["role" | "roles"], Verb::List) => list_roles(vault, call, mount).await,
        (["role", name], _) => serve_role(vault, call, mount, name).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn log_in(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    call.refuse_any(&["identity", "pkcs7", "signature"], "Log in with the type iam")?;
    let text = |name: &str| call.text(name).map(Option::unwrap_or_default);
    let headers = match call.field("iam_request_headers") {
        Some(Value::String(encoded)) => encoded,
        other => other.unwrap_or_default().to_string(),
    };
    let request = SignedRequest {
        method: text("iam_http_request_method")?,
        url: text("iam_request_url")?,
        headers: Zeroizing::new(headers),
        body: text("iam_request_body")?,
    };
    let role = call.nonempty_text("role")?;
    let login = AwsIamLogin { settings: format!("{MOUNTS}/{}", to_holdfast(mount.path)), role: role.clone(), request };
    // Vault stores names in lower case, so the IAM role `Web` finds `web`.
    let existing = |role: &str| if has_role(vault, mount, role) { role.to_owned() } else { role.to_ascii_lowercase() };
    let issuer_of = |role: &str| mount.identity(&mount.stored_name(&existing(role)));
    let granted = LoginService(vault.services.clone()).aws_iam(vault.direct_call(call, "", login), &issuer_of).await;
    let (granted, identity) = granted.map_err(|refused| {
        let status: Status = refused.into();
        let why = status.message().to_owned();
        login_error(status, &why)
    })?;
    call.requester().mark_logged_in();
    let metadata = [
        ("auth_type", "iam".to_owned()),
        ("account_id", identity.principal.account.clone()),
        ("canonical_arn", identity.principal.to_string()),
        ("client_arn", identity.arn),
    ];
    let metadata = Map::from_iter(metadata.map(|(name, value)| (name.to_owned(), Value::from(value))));
    let role = existing(&role.unwrap_or(identity.principal.name));
    login::finish_login(vault, call, granted, &metadata, &role).await
}

/// Deletes the configuration. The roles stay stored, but allow no logins.
async fn delete_config(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    require_root_namespace(call)?;
    vault.authorize(call, "identities", "", mount.path).await?;
    vault.delete_entry(call, MOUNTS, mount.path).await?;
    for name in stored_roles(vault, mount) {
        let role = Role { vault, call, mount, name };
        role.deactivate().await?;
    }
    Ok(Reply::NoContent)
}

/// Checks that logins can be verified with this configuration, and returns it.
pub(super) fn validate_config(call: &Call, settings: Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
    let config = call.with_body(settings);
    let is_header = |text: &str| text.len() <= TEXT_BYTES_MAX && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    let sts = Sts::from_settings(&config.body).filter(|sts| is_header(&sts.server_id)).ok_or_else(|| {
        Refusal::invalid(format!(
            "{SERVER_ID} is required, as ASCII text: without it, requests signed for another service could log in here. Set it to \
             this cluster's host name"
        ))
    })?;
    if sts.endpoint.len() > TEXT_BYTES_MAX || check_address(&sts.url("us-east-1")).is_err() {
        return Err(Refusal::invalid("sts_endpoint must be an https URL without a user or password"));
    }
    if config.is_on("use_sts_region_from_client")? && sts.url("us-east-1") == sts.url("eu-west-1") {
        return Err(Refusal::invalid(
            "use_sts_region_from_client conflicts with sts_endpoint: clear that, or put {region} in it",
        ));
    }
    Ok(config.body.clone())
}

/// The value of the mount's setting [`Issuer::SOURCE`].
pub(super) fn source(mount: &Call) -> Option<String> {
    Sts::from_settings(&mount.body).map(|sts| Issuer::source_of(&sts.endpoint, AWS_IAM_KEYS))
}

/// Builds the role's issuer. Returns `None` while the mount is not configured.
pub(super) fn build_issuer(
    name: String,
    mount: Option<&Call>,
    role: &Call,
    grants: v1::Grants,
) -> Result<Option<v1::Issuer>, Refusal> {
    let arns = role.texts(BOUND_ARN)?.unwrap_or_default().iter().map(|arn| canonical_arn(arn)).collect::<Result<Vec<_>, _>>()?;
    if arns.is_empty() {
        return Err(Refusal::invalid(format!("{BOUND_ARN} is required: without it, anyone with an AWS account could log in")));
    }
    let subjects = as_patterns(&any_of(&arns));
    if subjects.len() > TEXT_BYTES_MAX {
        return Err(Refusal::invalid(format!("{BOUND_ARN} is longer than {TEXT_BYTES_MAX} bytes: split it into several roles")));
    }
    Ok(mount.and_then(|mount| Sts::from_settings(&mount.body)).map(|sts| v1::Issuer {
        name,
        url: sts.endpoint,
        audience: sts.server_id,
        keys: Some(v1::issuer::Keys::JwksUrl(AWS_IAM_KEYS.to_owned())),
        bound_claims: [("sub".to_owned(), subjects)].into(),
        grants: Some(grants),
        ..Default::default()
    }))
}

/// Returns a warning if the mount is not configured, or if the role does not set `resolve_aws_unique_ids=false` to acknowledge
/// that IAM principals are matched by name.
pub(super) fn warning(mount: Option<&Call>, role: &Call) -> Option<String> {
    if mount.is_none() {
        return Some(format!("the role allows no logins until config/client has {SERVER_ID}"));
    }
    let by_name = "IAM principals are matched by account and name, so one that is deleted and created again can log in. Set \
                   resolve_aws_unique_ids=false to confirm that";
    role.field("resolve_aws_unique_ids").is_none().then(|| by_name.to_owned())
}

fn canonical_arn(arn: &str) -> Result<String, Refusal> {
    let mut accounts = WHOLE_ACCOUNT.into_iter().filter_map(|end| arn.strip_suffix(end));
    if accounts.any(|account| !account.contains('/') && IamPrincipal::parse(&format!("{account}:role/any")).is_ok()) {
        return Ok(arn.to_owned());
    }
    IamPrincipal::parse(arn).map(|principal| principal.to_string()).map_err(|why| {
        let hint =
            if why == ArnError::Wildcard { ", or all of one account with role/*: STS does not report a role's path" } else { "" };
        Refusal::invalid(format!("{BOUND_ARN} {arn:?}: {why}{hint}"))
    })
}
