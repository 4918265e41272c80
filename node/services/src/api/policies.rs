//! The gRPC services `Policies` and `Roles`.

use crate::api::audit::coverage::SearchDepth;
use crate::api::{convert, deny_rules, people, policy_rules, policy_simulation, warnings};
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use crate::vault_policy;
use node_core::status::Refused;
use node_domain::ids::{Accessor, ClockTime, EnvironmentName, PolicyName, RoleName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::{AccessRequest, Capability, Explanation, Policy, TestedCaller};
use node_domain::replay::Replay;
use node_domain::token::Token;
use node_domain::{Command, Rejection, State, limits};
use proto::v1;
use std::net::IpAddr;
use std::sync::Arc;

pub(crate) struct PoliciesService(pub(crate) Arc<ServiceContext>);

pub(crate) struct RolesService(pub(crate) Arc<ServiceContext>);

served! { policies_server::Policies for PoliciesService }

impl PoliciesService {
    async fn put(&self, call: Call<v1::PutPolicyRequest>) -> Reply<v1::Policy> {
        let (caller, message) = self.0.receive_change(call, Operation::PolicyPut);
        let policy = message.policy.clone().unwrap_or_default();
        let command = with_expectation(self.put_command(&caller, &policy).await, message.expect.as_ref());
        let done = self.0.submit(&caller, &message, command).await?;
        // The rules of a Vault policy are only a summary.
        for rule in policy.rules.iter().filter(|_| policy.vault_text.is_empty()) {
            warnings::check_environment(&caller, &done.view.state, &rule.environment);
        }
        policy_response(&done.view.state, &policy.name)
    }

    /// The command that stores this policy: `PutPolicy`, unless it is an unchanged Vault policy.
    async fn put_command(&self, caller: &Caller, policy: &v1::Policy) -> Result<Command, Rejection> {
        let rules = policy_rules::parse(&policy.rules)?;
        let name = PolicyName::parse(&policy.name)?;
        if policy.vault_text.is_empty() {
            deny_rules::check(&self.0, caller, &name, &rules).await?;
            return Ok(Command::PutPolicy { name, rules });
        }
        self.0.authorize(caller, Capability::Policies, None, name.as_str()).await?;
        vault_policy::write_back(&self.0.view().state, name, rules, &policy.vault_text)
    }

    async fn get(&self, call: Call<v1::GetPolicyRequest>) -> Reply<v1::Policy> {
        let (caller, message) = self.0.receive(call, Operation::PolicyRead);
        let parse = || Ok::<_, Rejection>(Command::ReadPolicy { name: PolicyName::parse(&message.name)? });
        let done = self.0.submit(&caller, &message, parse()).await?;
        policy_response(&done.view.state, &message.name)
    }

    async fn list(&self, call: Call<v1::ListPoliciesRequest>) -> Reply<v1::ListPoliciesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicyList);
        let done = self.0.submit(&caller, &message, Ok(Command::ListPolicies)).await?;
        let state = &done.view.state;
        Ok(v1::ListPoliciesResponse {
            policies: state.policies().map(|policy| with_vault_text(state, policy.for_display())).collect(),
        })
    }

    async fn delete(&self, call: Call<v1::DeletePolicyRequest>) -> Reply<v1::DeletePolicyResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PolicyDelete);
        let parse = || Ok::<_, Rejection>(Command::DeletePolicy { name: PolicyName::parse(&message.name)? });
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeletePolicyResponse { index: done.index })
    }

    async fn test(&self, call: Call<v1::TestPolicyRequest>) -> Reply<v1::TestPolicyResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicyTest);
        let parsed = parse_query(&message);
        let parsed = parsed.map(|mut query| {
            // A caller who tests their own access defaults to their own address.
            if query.whom == TestedCaller::Oneself && message.address.is_empty() {
                query.address = caller.meta.address;
            }
            query
        });
        let command = parsed.clone().map(|query| Command::TestPolicy(Box::new(query)));
        let done = self.0.submit(&caller, &message, command).await?;
        let query = parsed?;
        let own_token = caller.token(&done.view)?.clone();
        let may_overwrite = message.check_overwrite.then(|| match (&query.environment, convert::path(&message.path)) {
            (Some(environment), Ok(path)) => {
                done.view.state.may_overwrite(&caller.access(&done.view, &own_token), environment, &path)
            }
            _ => false,
        });
        let view = done.view.clone();
        let request = caller.vault.clone();
        let clock = self.0.authn.clock.now();
        let logins = match message.principal.as_str() {
            "" => None,
            name => Some(people::resolve_logins(&self.0, &caller, &done.view.state, name, SearchDepth::Disk).await?),
        };
        // Finding a principal's tokens scans all tokens.
        let evaluate = move || match logins {
            Some(logins) => evaluate_logins(&view.state, &query, &own_token, logins, &message.principal, clock),
            None => query.evaluate_during(&view.state, &own_token, request.as_deref(), clock),
        };
        let evaluated = tokio::task::spawn_blocking(evaluate).await;
        let results = evaluated.map_err(|error| Refused::fault("test a policy", &error))??;
        let policies = done.view.state.policies_changed().0;
        let verdicts = results
            .iter()
            .map(|(token, explanation)| policy_rules::verdict_to_proto(&done.view.state, token, explanation))
            .collect();
        Ok(v1::TestPolicyResponse { judgements: verdicts, policies, may_overwrite })
    }

    /// Tests many paths at once. The request is recorded as a single ordinary policy test, so that a leader of any release can
    /// handle it.
    async fn test_many(&self, call: Call<v1::TestManyRequest>) -> Reply<v1::TestManyResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicyTest);
        let v1::TestManyRequest { environment, capability, paths } = message;
        let summary = v1::TestPolicyRequest { environment, capability, path: covering_pattern(&paths), ..Default::default() };
        let parsed = parse_query(&summary);
        let command = parsed.clone().map(|query| Command::TestPolicy(Box::new(query)));
        let view = self.0.submit(&caller, &summary, command).await?.view;
        let AccessRequest { capability, environment, .. } = parsed?;
        let token = caller.token_for_reply(&view)?.clone();
        // A token can have thousands of rules, so evaluate on a blocking thread.
        let evaluate_all = move || -> Vec<bool> {
            let access = caller.access(&view, &token);
            let evaluate = |path: &str| match &environment {
                Some(environment) if capability == Capability::List && (path.is_empty() || path.ends_with('/')) => {
                    view.state.evaluate_listing(&access, environment, path)
                }
                environment => view.state.evaluate(&access, capability, environment.as_ref(), path),
            };
            paths.iter().map(|path| path.len() <= limits::PATH_BYTES_MAX && evaluate(path).is_allowed()).collect()
        };
        let allowed = tokio::task::spawn_blocking(evaluate_all).await.map_err(|error| Refused::fault("test a policy", &error))?;
        Ok(v1::TestManyResponse { allowed })
    }

    async fn simulate(&self, call: Call<v1::SimulatePolicyRequest>) -> Reply<v1::SimulatePolicyResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicySimulate);
        let proposed = message.policy.clone().unwrap_or_default();
        let put = self.put_command(&caller, &proposed).await;
        let command = put.clone().and_then(|put| match put {
            Command::PutPolicy { name, rules } => Ok(Command::SimulatePolicy { name, rules }),
            _ => Ok(Command::SimulatePolicy { name: PolicyName::parse(&proposed.name)?, rules: Vec::new() }),
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let replay = match put? {
            Command::PutPolicy { name, rules } => Replay::new(&done.view.state, name, rules),
            _ => Replay::unchanged(&done.view.state),
        };
        // Replay the records before this request's own.
        policy_simulation::run(&self.0, replay, done.index.saturating_sub(1), message.last).await
    }
}

/// Evaluates the query for the active tokens of all logins of a person.
fn evaluate_logins(
    state: &State,
    query: &AccessRequest,
    own_token: &Token,
    logins: people::Logins,
    name: &str,
    clock: ClockTime,
) -> Result<Vec<(Token, Explanation)>, Rejection> {
    // The only error is that a login has no active token.
    let evaluate = |login| {
        AccessRequest { whom: TestedCaller::Principal(login), ..query.clone() }
            .evaluate_during(state, own_token, None, clock)
            .unwrap_or_default()
    };
    let results: Vec<_> = logins.into_iter().flat_map(evaluate).collect();
    if results.is_empty() { Err(Rejection::not_found("active token of", name)) } else { Ok(results) }
}

/// The write, made conditional if the request expects a version.
fn with_expectation(command: Result<Command, Rejection>, expect: Option<&v1::Expectation>) -> Result<Command, Rejection> {
    let Some(expect) = convert::expectation(expect)? else { return command };
    Ok(Command::Conditional { expect, command: Box::new(command?) })
}

fn policy_response(state: &State, name: &str) -> Reply<v1::Policy> {
    let name = PolicyName::parse(name).map_err(|error| Refused::invalid_argument(error.to_string()))?;
    let policy = state.policy(&name).ok_or_else(|| Refused::not_found(format!("policy {name} was deleted meanwhile")))?;
    Ok(with_vault_text(state, policy.for_display()))
}

pub(crate) fn with_vault_text(state: &State, policy: &Policy) -> v1::Policy {
    let vault_text = state.areas().acl.get(policy.name.as_str()).map(|written| written.text.clone()).unwrap_or_default();
    v1::Policy { vault_text, ..policy_rules::policy_to_proto(policy) }
}

/// The innermost valid folder that contains all paths, as in `app/*`.
fn covering_pattern(paths: &[String]) -> String {
    let first = paths.first().map_or("", String::as_str);
    let ends = first.match_indices('/').map(|(at, _)| at + 1).take_while(|end| *end < limits::PATH_BYTES_MAX);
    let covers =
        |end: &usize| convert::path(&first[..end - 1]).is_ok() && paths.iter().all(|path| path.starts_with(&first[..*end]));
    format!("{}*", &first[..ends.take_while(covers).last().unwrap_or(0)])
}

fn parse_query(message: &v1::TestPolicyRequest) -> Result<AccessRequest, Rejection> {
    let has_grants = !message.policies.is_empty() || !message.roles.is_empty();
    let target = match (message.principal.as_str(), message.accessor.as_str(), has_grants) {
        ("", "", false) => TestedCaller::Oneself,
        (principal, "", false) => TestedCaller::Principal(people::as_principal(principal)?),
        ("", accessor, false) => TestedCaller::Token(Accessor::parse(accessor)?),
        ("", "", true) => {
            TestedCaller::Holder { policies: convert::policies(&message.policies)?, roles: convert::roles(&message.roles)? }
        }
        _ => return Err(Rejection::invalid("specify exactly one of: a principal, a token, or policies and roles")),
    };
    let environment = (!message.environment.is_empty()).then(|| EnvironmentName::parse(&message.environment)).transpose()?;
    Ok(AccessRequest {
        whom: target,
        capability: Capability::parse(&message.capability)?,
        environment,
        subject: message.path.clone(),
        address: parse_address(&message.address)?,
        at: (message.at_ms > 0).then(|| Stamp(0).plus_ms(message.at_ms)),
        mfa: message.mfa,
        token_age_ms: message.token_age_ms,
    })
}

/// Parses an address, and converts an IPv4-mapped one such as `::ffff:10.0.0.5` to IPv4. No caller's address has the mapped form.
fn parse_address(text: &str) -> Result<Option<IpAddr>, Rejection> {
    let invalid = |_| Rejection::invalid("invalid IP address: write it like 10.1.2.3 or fd00::1");
    (!text.is_empty()).then(|| text.parse::<IpAddr>().map(|address| address.to_canonical()).map_err(invalid)).transpose()
}

served! { roles_server::Roles for RolesService }

impl RolesService {
    async fn put(&self, call: Call<v1::PutRoleRequest>) -> Reply<v1::Role> {
        let (caller, message) = self.0.receive_change(call, Operation::RolePut);
        let parse = || {
            let name = RoleName::parse(&message.name)?;
            let policies = convert::policies(&message.policies)?;
            Ok::<_, Rejection>(Command::PutRole { name, description: message.description.clone(), policies })
        };
        let command = with_expectation(parse(), message.expect.as_ref());
        let done = self.0.submit(&caller, &message, command).await?;
        role_response(&done.view.state, &message.name)
    }

    async fn get(&self, call: Call<v1::GetRoleRequest>) -> Reply<v1::Role> {
        let (caller, message) = self.0.receive(call, Operation::RoleRead);
        let parse = || Ok::<_, Rejection>(Command::ReadRole { name: RoleName::parse(&message.name)? });
        let done = self.0.submit(&caller, &message, parse()).await?;
        role_response(&done.view.state, &message.name)
    }

    async fn list(&self, call: Call<v1::ListRolesRequest>) -> Reply<v1::ListRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::RoleList);
        let done = self.0.submit(&caller, &message, Ok(Command::ListRoles)).await?;
        Ok(v1::ListRolesResponse { roles: done.view.state.roles().map(policy_rules::role_to_proto).collect() })
    }

    async fn delete(&self, call: Call<v1::DeleteRoleRequest>) -> Reply<v1::DeleteRoleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::RoleDelete);
        let parse = || Ok::<_, Rejection>(Command::DeleteRole { name: RoleName::parse(&message.name)? });
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeleteRoleResponse { index: done.index })
    }
}

fn role_response(state: &State, name: &str) -> Reply<v1::Role> {
    let name = RoleName::parse(name).map_err(|error| Refused::invalid_argument(error.to_string()))?;
    let role = state.role(&name).ok_or_else(|| Refused::not_found(format!("role {name} was deleted meanwhile")))?;
    Ok(policy_rules::role_to_proto(role))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_names_an_address_as_callers_have_it() {
        for (text, address) in [("::ffff:10.0.0.5", "10.0.0.5"), ("10.0.0.5", "10.0.0.5"), ("fd00::1", "fd00::1")] {
            let parsed = parse_address(text).unwrap().map(|address| address.to_string());
            assert_eq!(parsed.as_deref(), Some(address), "{text}");
        }
        assert!(parse_address("").unwrap().is_none() && parse_address("10.0.0").is_err());
    }
}
