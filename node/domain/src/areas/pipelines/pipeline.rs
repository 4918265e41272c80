//! A pipeline: which jobs may open a run, and what a run may do.

use super::{Claims, Job, Provider};
use crate::glob;
use crate::identity::IssuerKeys;
use crate::ids::{EnvironmentName, IdentityName, PolicyName, PrincipalName, Stamp};
use crate::limits;
use crate::policy::{Capabilities, Conditions, PathPattern, Rule};
use crate::rejection::Rejection;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Precedes the pipeline's name in the principal of a run.
pub const PRINCIPAL_PREFIX: &str = "pipeline/";
const POLICY_PREFIX: &str = "pipeline-";
const READ: [&str; 2] = ["read", "list"];
/// A rollback reads the old value, and deletes a secret that the deployment created.
const WRITE: [&str; 5] = ["read", "list", "create", "update", "delete"];

/// Binds the tokens of a CI system to a deployment target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pipeline {
    /// Its name.
    pub name: IdentityName,
    /// The CI system.
    pub provider: Provider,
    /// What `iss` must be.
    pub url: String,
    /// The issuer's public keys.
    pub keys: IssuerKeys,
    /// `aud` must contain one of these.
    pub audiences: Vec<String>,
    /// Each claim must match one of its patterns, in which `*` stands for any text.
    pub bound_claims: BTreeMap<String, Vec<String>>,
    /// Whether jobs that a pull request started are accepted.
    pub allow_pull_requests: bool,
    /// The environment of its folders.
    pub environment: EnvironmentName,
    /// Folders whose secrets a run gets; a later one overrides an earlier one. Each ends with `/`, or is empty for all.
    pub read_folders: Vec<String>,
    /// Folders to which a run may deploy.
    pub write_folders: Vec<String>,
    /// Further policies of a run, such as one for dynamic credentials.
    pub policies: Vec<PolicyName>,
    /// Networks from which a run may be opened and used; empty for any.
    pub networks: Vec<IpNet>,
    /// The maximum duration of a run.
    pub ttl_ms: u64,
    /// How long a failed run keeps read access.
    pub hold_ms: u64,
    /// The record that wrote it.
    pub version: u64,
    /// When it was written.
    pub updated: Stamp,
}

impl Pipeline {
    /// The principal of its runs.
    #[must_use]
    pub fn principal(&self) -> PrincipalName {
        PrincipalName::parse(&format!("{PRINCIPAL_PREFIX}{}", self.name)).expect("an identity's name leaves room for a prefix")
    }

    /// The policy that is generated from its folders and proxies.
    #[must_use]
    pub fn policy_name(&self) -> PolicyName {
        PolicyName::parse(&format!("{POLICY_PREFIX}{}", self.name)).expect("an identity's name leaves room for a prefix")
    }

    /// The name of the pipeline that would generate this policy.
    pub(crate) fn name_of_policy(policy: &PolicyName) -> Option<IdentityName> {
        IdentityName::parse(policy.as_str().strip_prefix(POLICY_PREFIX)?).ok()
    }

    /// The rules of its policy for secrets, each with its folder.
    pub(crate) fn rules(&self) -> Result<Vec<(&str, Rule)>, Rejection> {
        let read = Capabilities::parse(READ)?;
        let write = Capabilities::parse(WRITE)?;
        let reads = self.read_folders.iter().map(|folder| (folder, read));
        let writes = self.write_folders.iter().map(|folder| (folder, write));
        let rules = reads.chain(writes).map(|(folder, capabilities)| {
            // As a pattern, such a folder would cover other folders too.
            if folder.contains('*') || folder.split('/').any(|segment| segment == "+") {
                return Err(Rejection::invalid(format!("{folder} is a pattern: name a folder, or give a policy")));
            }
            let environment = Some(self.environment.clone());
            let path = PathPattern::parse(&format!("{folder}*"))?;
            Ok((folder.as_str(), Rule { environment, path, capabilities, deny: false, conditions: Conditions::default() }))
        });
        rules.collect()
    }

    /// Checks verified claims against the pipeline's bindings, and returns the job that they describe.
    ///
    /// # Errors
    /// If the job may not open a run. The message names the claim, but never the expected value.
    pub fn admit(&self, claims: Claims<'_>) -> Result<Job, String> {
        // `ref=*` says that every branch is meant, also for a CI system whose tokens have no such claim.
        let is_any_ref = |name: &str, patterns: &[String]| name == "ref" && patterns.iter().any(|pattern| pattern == "*");
        for (name, patterns) in self.bound_claims.iter().filter(|(name, patterns)| !is_any_ref(name, patterns)) {
            let values = claims(name);
            if values.is_empty() {
                return Err(format!("pipeline {} binds the claim {name}, which the identity token does not have", self.name));
            }
            if !values.iter().any(|value| patterns.iter().any(|pattern| glob::is_match(pattern, value))) {
                return Err(format!("the claim {name} of the identity token does not match pipeline {}", self.name));
            }
        }
        let binds = |claim: &str| self.bound_claims.get(claim).is_some_and(|patterns| !is_any_ref(claim, patterns));
        let doubtful = || self.provider.doubtful_event_claim(claims, binds("ref")).filter(|claim| !binds(claim));
        match Provider::pull_request_claim(claims).or_else(doubtful).filter(|_| !self.allow_pull_requests) {
            Some(claim) => Err(format!(
                "the claim {claim} shows that a pull request may have started this job, and pipeline {} does not allow pull requests",
                self.name
            )),
            None => Ok(self.provider.job(claims)),
        }
    }

    /// Refuses what exceeds a limit, and a binding that would accept anyone's repository.
    pub(crate) fn check(&self, proxies: &[IdentityName]) -> Result<(), Rejection> {
        let refuse = |why: String| Err(Rejection::invalid(why));
        let bytes = limits::TEXT_BYTES_MAX;
        let max = limits::PIPELINE_ALTERNATIVES_MAX;
        let is_text = |text: &String| (1..=bytes).contains(&text.len());
        let is_list = |texts: &Vec<String>| (1..=max).contains(&texts.len()) && texts.iter().all(is_text);
        if !is_text(&self.url) || !is_list(&self.audiences) {
            return refuse(format!("a pipeline needs an issuer URL and 1 to {max} audiences, each of 1 to {bytes} bytes"));
        }
        if self.bound_claims.len() > limits::BOUND_CLAIMS_MAX
            || !self.bound_claims.iter().all(|(name, patterns)| is_text(name) && is_list(patterns))
        {
            let claims = limits::BOUND_CLAIMS_MAX;
            return refuse(format!("a pipeline binds at most {claims} claims, each to 1 to {max} values of 1 to {bytes} bytes"));
        }
        if self.read_folders.len().max(self.write_folders.len()) > limits::PIPELINE_FOLDERS_MAX {
            return refuse(format!("a pipeline reads at most {0} folders and writes at most {0}", limits::PIPELINE_FOLDERS_MAX));
        }
        if proxies.len() > limits::PIPELINE_PROXIES_MAX {
            return refuse(format!("a pipeline has at most {} proxies", limits::PIPELINE_PROXIES_MAX));
        }
        if self.read_folders.is_empty() && self.write_folders.is_empty() && self.policies.is_empty() && proxies.is_empty() {
            return refuse("the pipeline grants nothing: give a folder to read or write, a proxy, or a policy".to_owned());
        }
        if !(limits::PIPELINE_TTL_MS_MIN..=limits::PIPELINE_TTL_MS_MAX).contains(&self.ttl_ms)
            || self.hold_ms > limits::PIPELINE_TTL_MS_MAX
        {
            return refuse("a run lasts 1 second to 24 hours, and is held for at most 24 hours".to_owned());
        }
        self.check_binding()
    }

    /// Checks that the pipeline binds a repository or its owner.
    ///
    /// # Errors
    /// If it could accept jobs of anyone's repository.
    pub fn check_binding(&self) -> Result<(), Rejection> {
        if let Some(hosted) = Provider::from_url(&self.url).filter(|hosted| *hosted != self.provider) {
            return Err(Rejection::invalid(format!("{} belongs to the issuer {}: name that issuer", self.url, hosted.word())));
        }
        let mut exact = self.bound_claims.iter().filter(|(_, patterns)| !patterns.iter().any(|pattern| pattern.contains('*')));
        let Some((name, values)) = exact.find(|(name, _)| self.provider.is_identifying(name)) else {
            let advice = match self.provider.stable_ids() {
                [] => "bind a claim that identifies the job, such as sub, without a *".to_owned(),
                ids => {
                    format!("bind {} without a *. Names are not enough, because they can be registered again", ids.join(" or "))
                }
            };
            return Err(Rejection::invalid(format!("this binding could accept jobs of anyone's repository: {advice}")));
        };
        let has_numeric_ids = matches!(self.provider, Provider::GitHub | Provider::GitLab);
        if has_numeric_ids && !values.iter().all(|id| id.bytes().all(|byte| byte.is_ascii_digit())) {
            return Err(Rejection::invalid(format!("{name} must be a number, not a name")));
        }
        Ok(())
    }
}
