//! What the caller may do. Commands that cover many secrets ask first, because a burst of denials raises an alert.

use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{Client, ClientError, v1};
use tonic::Code;

use super::bulk::CALLS_IN_FLIGHT;
use crate::exit::{Doing, Failure};

/// Whether the caller has a capability on a path. An empty environment is the system scope. Asking needs no permission.
pub(super) async fn may(client: &Client, environment: &str, path: &str, capability: &str) -> Result<bool, Failure> {
    let (environment, path, capability) = (environment.to_owned(), path.to_owned(), capability.to_owned());
    let answer = client.policies().test(v1::TestPolicyRequest { capability, environment, path, ..Default::default() }).await;
    Ok(unless_refused(answer)?.is_some_and(|answer| answer.judgements.iter().any(|judgement| judgement.allowed)))
}

/// [`may`] for each path and capability, in order.
pub(super) async fn may_each(client: &Client, environment: &str, questions: Vec<(&str, &str)>) -> Result<Vec<bool>, Failure> {
    let answers = stream::iter(questions).map(|(path, capability)| may(client, environment, path, capability));
    answers.buffered(CALLS_IN_FLIGHT).try_collect().await
}

/// All environments, each with whether one of the caller's rules allows listing something in it.
pub(super) async fn listable_environments(client: &Client) -> Result<Vec<(v1::Environment, bool)>, Failure> {
    let token = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.doing(|| "look up your token".to_owned())?;
    let mut policies = [token.policies, token.identity_policies].concat();
    for name in token.roles {
        let role = unless_refused(client.roles().get(v1::GetRoleRequest { name }).await)?;
        policies.extend(role.unwrap_or_default().policies);
    }
    let is_root = policies.iter().any(|name| name == "root");
    let mut rules = Vec::new();
    for name in policies {
        rules.extend(unless_refused(client.policies().get(v1::GetPolicyRequest { name }).await)?.unwrap_or_default().rules);
    }
    rules.retain(|rule| !rule.deny && rule.capabilities.iter().any(|capability| capability == "list"));
    let judged = super::location::environments(client).await?.into_iter().map(|environment| {
        let has_rule = is_root || rules.iter().any(|rule| rule.environment == "*" || rule.environment == environment.name);
        let is_in_reach = token.environments.is_empty() || token.environments.contains(&environment.name);
        (environment, has_rule && is_in_reach)
    });
    Ok(judged.collect())
}

fn unless_refused<T>(answer: Result<T, ClientError>) -> Result<Option<T>, Failure> {
    match answer {
        Err(error) if matches!(error.code, Code::NotFound | Code::PermissionDenied | Code::InvalidArgument) => Ok(None),
        answer => answer.map(Some).doing(|| "check your permissions".to_owned()),
    }
}
