//! Previews and confirms the upgrade of stored Vault policies to Vault's own ACL semantics: `Policies.CheckUpgrade` and
//! `Policies.ConfirmUpgrade`.

use crate::api::policies::PoliciesService;
use crate::request::{Call, Caller, Reply};
use crate::vault_policy::parse;
use node_core::status::{Code, Refused};
use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::policy::acl::AclPolicy;
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::state::acl::{Difference, TranslatedPolicy};
use node_domain::{Command, ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

/// What changes for every token that has no native policy besides its Vault policies.
const NOTES: [&str; 5] = [
    "Listing mounts, auth methods and namespaces needs a rule for sys/mounts, sys/auth or sys/namespaces.",
    "A rule allows only the mount that it names: secret/data/* no longer allows production/data/*, or the reverse.",
    "A rule for secrets, such as secret/data/*, no longer allows database credentials, transit keys, or SSH and PKI roles.",
    "The policy default lets a token read its own entity.",
    "A token without the policy default needs its own rules for cubbyhole/, sys/wrapping/ and sys/capabilities-self.",
];

impl PoliciesService {
    pub(crate) async fn check_upgrade(&self, call: Call<v1::CheckPolicyUpgradeRequest>) -> Reply<v1::CheckPolicyUpgradeResponse> {
        let (caller, message) = self.0.receive(call, Operation::PolicyList);
        let view = self.0.submit(&caller, &message, Ok(Command::ListPolicies)).await?.view;
        let mut response = v1::CheckPolicyUpgradeResponse::default();
        let mut upgraded = Vec::new();
        for stored in view.state.translated_policies() {
            match self.parse_stored(&caller, &stored).await? {
                Ok(policy) => upgraded.push(policy),
                Err(why) => response.problems.push(format!("{}: {why}", stored.policy.name)),
            }
        }
        response.policies = upgraded.iter().map(|policy| policy.name.to_string()).collect();
        response.notes = NOTES.iter().filter(|_| !upgraded.is_empty()).map(ToString::to_string).collect();
        // The comparison scans all tokens, so it runs on a blocking thread.
        let compared = tokio::task::spawn_blocking(move || view.state.upgrade_differences(&upgraded)).await;
        let (differences, is_complete) = compared.map_err(|error| Refused::fault("compare the policies", &error))?;
        Ok(v1::CheckPolicyUpgradeResponse {
            differences: differences.into_iter().map(to_proto).collect(),
            truncated: !is_complete,
            ..response
        })
    }

    pub(crate) async fn confirm_upgrade(
        &self,
        call: Call<v1::ConfirmPolicyUpgradeRequest>,
    ) -> Reply<v1::ConfirmPolicyUpgradeResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PolicyEnforce);
        let names = async {
            self.0.authorize(&caller, Capability::Policies, None, "").await?;
            if message.policies.is_empty() {
                return Err(Rejection::invalid("name at least one policy to confirm"));
            }
            message.policies.iter().map(|name| Ok(PolicyName::parse(name)?)).collect::<Result<Vec<_>, Rejection>>()
        };
        let names = names.await;
        let view = self.0.submit(&caller, &message, names.clone().map(|_| Command::ListPolicies)).await?.view;
        let names = names?;
        if let Some(unknown) = names.iter().find(|name| view.state.policy(name).is_none()) {
            return Err(Rejection::missing(ObjectKind::Policy, unknown).into());
        }
        let mut confirmed = Vec::new();
        for stored in view.state.translated_policies().filter(|stored| names.contains(&stored.policy.name)) {
            let name = &stored.policy.name;
            let version = stored.policy.version;
            let command = match self.parse_stored(&caller, &stored).await? {
                Ok(policy) => {
                    Ok(Command::Area(Box::new(AreaCommand::Acl(AclCommand::Confirm { policy: Arc::new(policy), version }))))
                }
                Err(why) => Err(Rejection::invalid(format!("policy {name} must be written again: {why}"))),
            };
            self.0.submit(&caller.follow_up(), &v1::GetPolicyRequest { name: name.to_string() }, command).await?;
            confirmed.push(name.to_string());
        }
        Ok(v1::ConfirmPolicyUpgradeResponse { confirmed })
    }

    /// Reads the stored policy text with the caller's permissions, and parses it. The inner error says why it is unusable.
    async fn parse_stored(&self, caller: &Caller, stored: &TranslatedPolicy<'_>) -> Result<Result<AclPolicy, String>, Refused> {
        let request = v1::GetRequest { environment: VAULT_ENV.to_owned(), path: stored.text_path.clone(), version: 0 };
        let read = match self.0.get(&caller.follow_up().with_operation(Operation::SecretRead), &request).await {
            Err(refused) if matches!(refused.code(), Code::NotFound | Code::FailedPrecondition) => None,
            read => read?.value.and_then(|value| value.kind),
        };
        let text = match read {
            Some(v1::value::Kind::Fields(fields)) => {
                fields.json.get("text").and_then(|json| serde_json::from_str::<String>(json).ok())
            }
            _ => None,
        };
        let Some(text) = text else { return Ok(Err("its text cannot be read".to_owned())) };
        let name = stored.policy.name.clone();
        let namespace = stored.namespace.clone();
        Ok(parse(&text).map(|rules| AclPolicy { name, namespace, rules, text }))
    }
}

fn to_proto(difference: Difference) -> v1::PolicyDifference {
    v1::PolicyDifference {
        policies: difference.policies.iter().map(ToString::to_string).collect(),
        gained: difference.is_gain,
        native: difference.is_native,
        path: difference.path,
        capabilities: difference.capabilities.into_iter().map(str::to_owned).collect(),
    }
}
