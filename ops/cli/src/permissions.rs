//! Checks the caller's permissions. Commands that cover many secrets check first, because a burst of denials raises an alert.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, future::join_all, stream};
use proto_client::{CALLS_IN_FLIGHT, Client, ClientError, v1};
use tonic::Code;

use crate::{
    environment_list::environments,
    exit::{ErrorContext, Failure},
};

/// Keeps a usual request below the size for which the client opens a second connection.
const PATHS_PER_CALL: usize = 256;
const BATCHES_IN_FLIGHT: usize = 8;

/// Whether the caller has a capability on a path. An empty environment is the system scope. The check itself needs no permission.
pub(crate) async fn has_permission(client: &Client, environment: &str, path: &str, capability: &str) -> Result<bool, Failure> {
    let environment = environment.to_owned();
    let path = path.to_owned();
    let capability = capability.to_owned();
    let response = client.policies().test(v1::TestPolicyRequest { capability, environment, path, ..Default::default() }).await;
    Ok(none_if_refused(response)?.is_some_and(|response| response.judgements.iter().any(|decision| decision.allowed)))
}

/// [`has_permission`] for each path and capability, in order.
pub(crate) async fn test_permissions(
    client: &Client,
    environment: &str,
    checks: Vec<(&str, &str)>,
) -> Result<Vec<bool>, Failure> {
    match test_in_batches(client, environment, &checks).await {
        // Fall back to one request per path, because one invalid path fails a whole batch.
        Err(error) if is_refusal(&error) => {}
        results => return results.context(|| "check your permissions".to_owned()),
    }
    let results = stream::iter(checks).map(|(path, capability)| has_permission(client, environment, path, capability));
    results.buffered(CALLS_IN_FLIGHT).try_collect().await
}

/// Whether the caller may list anything below a folder, which is empty or ends in `/`.
pub(crate) async fn may_list_below(client: &Client, environment: &str, folder: &str) -> Result<bool, Failure> {
    let response = test_many(client, environment, "list", &[folder]).await;
    Ok(none_if_refused(response)?.is_some_and(|allowed| !allowed.is_empty()))
}

/// All environments, each with whether one of the caller's rules allows listing something in it.
pub(crate) async fn listable_environments(client: &Client) -> Result<Vec<(v1::Environment, bool)>, Failure> {
    let token = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "look up your token".to_owned())?;
    let mut policies = [token.policies, token.identity_policies].concat();
    let role_service = client.roles();
    let policy_service = client.policies();
    for role in join_all(token.roles.into_iter().map(|name| role_service.get(v1::GetRoleRequest { name }))).await {
        policies.extend(none_if_refused(role)?.unwrap_or_default().policies);
    }
    let is_root = policies.iter().any(|name| name == "root");
    let mut rules = Vec::new();
    for policy in join_all(policies.into_iter().map(|name| policy_service.get(v1::GetPolicyRequest { name }))).await {
        rules.extend(none_if_refused(policy)?.unwrap_or_default().rules);
    }
    rules.retain(|rule| !rule.deny && rule.capabilities.iter().any(|capability| capability == "list"));
    let listable = environments(client).await?.into_iter().map(|environment| {
        let has_rule = is_root || rules.iter().any(|rule| rule.environment == "*" || rule.environment == environment.name);
        let is_in_scope = token.environments.is_empty() || token.environments.contains(&environment.name);
        (environment, has_rule && is_in_scope)
    });
    Ok(listable.collect())
}

async fn test_in_batches(client: &Client, environment: &str, checks: &[(&str, &str)]) -> Result<Vec<bool>, ClientError> {
    let mut by_capability: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for &(path, capability) in checks {
        by_capability.entry(capability).or_default().push(path);
    }
    let mut calls = Vec::new();
    for (&capability, paths) in &by_capability {
        calls.extend(paths.chunks(PATHS_PER_CALL).map(|batch| test_many(client, environment, capability, batch)));
    }
    let allowed: Vec<Vec<(&str, &str)>> = stream::iter(calls).buffered(BATCHES_IN_FLIGHT).try_collect().await?;
    let allowed: BTreeSet<(&str, &str)> = allowed.into_iter().flatten().collect();
    Ok(checks.iter().map(|check| allowed.contains(check)).collect())
}

/// The allowed paths, each with the capability.
async fn test_many<'a>(
    client: &Client,
    environment: &str,
    capability: &'a str,
    paths: &[&'a str],
) -> Result<Vec<(&'a str, &'a str)>, ClientError> {
    let request = v1::TestManyRequest {
        environment: environment.to_owned(),
        capability: capability.to_owned(),
        paths: paths.iter().map(|path| (*path).to_owned()).collect(),
    };
    let response = client.policies().test_many(request).await?;
    Ok(paths.iter().zip(response.allowed).filter_map(|(path, is_allowed)| is_allowed.then_some((*path, capability))).collect())
}

fn is_refusal(error: &ClientError) -> bool {
    matches!(error.code, Code::NotFound | Code::PermissionDenied | Code::InvalidArgument)
}

fn none_if_refused<T>(response: Result<T, ClientError>) -> Result<Option<T>, Failure> {
    match response {
        Err(error) if is_refusal(&error) => Ok(None),
        response => response.map(Some).context(|| "check your permissions".to_owned()),
    }
}
