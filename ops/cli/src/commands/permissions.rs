//! What the caller may do. Commands that cover many secrets ask first, because a burst of denials raises an alert.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, future::join_all, stream};
use proto_client::{CALLS_IN_FLIGHT, Client, ClientError, v1};
use tonic::Code;

use crate::exit::{Doing, Failure};

/// Keeps a usual request below the size for which the client opens a second connection.
const PATHS_PER_CALL: usize = 256;
const BATCHES_IN_FLIGHT: usize = 8;

/// Whether the caller has a capability on a path. An empty environment is the system scope. Asking needs no permission.
pub(super) async fn may(client: &Client, environment: &str, path: &str, capability: &str) -> Result<bool, Failure> {
    let (environment, path, capability) = (environment.to_owned(), path.to_owned(), capability.to_owned());
    let answer = client.policies().test(v1::TestPolicyRequest { capability, environment, path, ..Default::default() }).await;
    Ok(unless_refused(answer)?.is_some_and(|answer| answer.judgements.iter().any(|judgement| judgement.allowed)))
}

/// [`may`] for each path and capability, in order.
pub(super) async fn may_each(client: &Client, environment: &str, questions: Vec<(&str, &str)>) -> Result<Vec<bool>, Failure> {
    match may_in_batches(client, environment, &questions).await {
        // Nodes up to 0.4.0 test one path at a time. That also confines an invalid path to its own answer.
        Err(error) if error.code == Code::Unimplemented || is_refusal(&error) => {}
        answers => return answers.doing(|| "check your permissions".to_owned()),
    }
    let answers = stream::iter(questions).map(|(path, capability)| may(client, environment, path, capability));
    answers.buffered(CALLS_IN_FLIGHT).try_collect().await
}

/// Whether the caller may list anything below a folder, which is empty or ends in `/`.
pub(super) async fn may_list_below(client: &Client, environment: &str, folder: &str) -> Result<bool, Failure> {
    match test_many(client, environment, "list", &[folder]).await {
        Err(error) if error.code == Code::Unimplemented => {
            Ok(listable_environments(client).await?.iter().any(|(known, is_listable)| *is_listable && known.name == environment))
        }
        answer => Ok(unless_refused(answer)?.is_some_and(|allowed| !allowed.is_empty())),
    }
}

/// All environments, each with whether one of the caller's rules allows listing something in it.
pub(super) async fn listable_environments(client: &Client) -> Result<Vec<(v1::Environment, bool)>, Failure> {
    let token = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.doing(|| "look up your token".to_owned())?;
    let mut policies = [token.policies, token.identity_policies].concat();
    let (role_service, policy_service) = (client.roles(), client.policies());
    for role in join_all(token.roles.into_iter().map(|name| role_service.get(v1::GetRoleRequest { name }))).await {
        policies.extend(unless_refused(role)?.unwrap_or_default().policies);
    }
    let is_root = policies.iter().any(|name| name == "root");
    let mut rules = Vec::new();
    for policy in join_all(policies.into_iter().map(|name| policy_service.get(v1::GetPolicyRequest { name }))).await {
        rules.extend(unless_refused(policy)?.unwrap_or_default().rules);
    }
    rules.retain(|rule| !rule.deny && rule.capabilities.iter().any(|capability| capability == "list"));
    let judged = super::location::environments(client).await?.into_iter().map(|environment| {
        let has_rule = is_root || rules.iter().any(|rule| rule.environment == "*" || rule.environment == environment.name);
        let is_in_reach = token.environments.is_empty() || token.environments.contains(&environment.name);
        (environment, has_rule && is_in_reach)
    });
    Ok(judged.collect())
}

async fn may_in_batches(client: &Client, environment: &str, questions: &[(&str, &str)]) -> Result<Vec<bool>, ClientError> {
    let mut by_capability: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for &(path, capability) in questions {
        by_capability.entry(capability).or_default().push(path);
    }
    let mut calls = Vec::new();
    for (&capability, paths) in &by_capability {
        calls.extend(paths.chunks(PATHS_PER_CALL).map(|batch| test_many(client, environment, capability, batch)));
    }
    let allowed: Vec<Vec<(&str, &str)>> = stream::iter(calls).buffered(BATCHES_IN_FLIGHT).try_collect().await?;
    let allowed: BTreeSet<(&str, &str)> = allowed.into_iter().flatten().collect();
    Ok(questions.iter().map(|question| allowed.contains(question)).collect())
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
    let answer = client.policies().test_many(request).await?;
    Ok(paths.iter().zip(answer.allowed).filter_map(|(path, is_allowed)| is_allowed.then_some((*path, capability))).collect())
}

fn is_refusal(error: &ClientError) -> bool {
    matches!(error.code, Code::NotFound | Code::PermissionDenied | Code::InvalidArgument)
}

fn unless_refused<T>(answer: Result<T, ClientError>) -> Result<Option<T>, Failure> {
    match answer {
        Err(error) if is_refusal(&error) => Ok(None),
        answer => answer.map(Some).doing(|| "check your permissions".to_owned()),
    }
}
