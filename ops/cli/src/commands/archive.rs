//! The file of `export --all` and `import --all`: one JSON document with environments, secrets, versions, policies and roles.

mod stored;
#[cfg(test)]
pub(super) mod tests;

use std::collections::{BTreeMap, HashSet};

use base64::{Engine, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use proto_client::v1;
use proto_text::shell_word;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use zeroize::Zeroizing;

use super::policy::rule;
use crate::{
    documents::{
        deserialize, json,
        node::{Kind, Node},
    },
    exit::Failure,
    value::Plain,
};

pub(super) const FORMAT_VERSION: u32 = 1;
/// Where the cluster stores the Vault API's settings, and the secrets of its additional mounts.
pub(super) const VAULT_ENVIRONMENT: &str = "vault";
pub(super) const NEVER_INCLUDED: &str = "logins, groups and tokens; transit, PKI and SSH keys; the audit log; other settings, \
    such as the approval rules of protected folders, rotation schedules, value rules, stores, pipelines and Vault mounts";

#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Archive {
    pub(super) holdfast_export: u32,
    /// One sentence for each thing that the cluster has and this file lacks.
    #[serde(default)]
    pub(super) not_included: Vec<String>,
    /// The approval rules that cover exported secrets. An import only checks that they exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) protected_folders: Vec<ProtectedFolder>,
    pub(super) environments: Vec<Environment>,
    #[serde(default)]
    pub(super) policies: Vec<Policy>,
    #[serde(default)]
    pub(super) roles: Vec<Role>,
}

#[derive(Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ProtectedFolder {
    pub(super) environment: String,
    /// Empty for the whole environment.
    pub(super) folder: String,
    pub(super) approvals: u32,
    pub(super) exceptions: Vec<String>,
    pub(super) auto_apply: bool,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Environment {
    pub(super) name: String,
    pub(super) description: String,
    pub(super) approvals: u32,
    pub(super) emergency_approvals: u32,
    pub(super) secrets: Vec<Secret>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Secret {
    pub(super) path: String,
    pub(super) metadata: Metadata,
    /// Oldest first.
    pub(super) versions: Vec<Version>,
}

#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Metadata {
    description: String,
    owner: String,
    r#type: String,
    tags: Vec<String>,
    custom: BTreeMap<String, String>,
    max_versions: u32,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Version {
    pub(super) version: u64,
    pub(super) state: String,
    pub(super) created: Timestamp,
    pub(super) created_by: String,
    pub(super) expires: Option<Timestamp>,
    /// `None` if it could not be read.
    #[serde(serialize_with = "write_value", deserialize_with = "read_value")]
    pub(super) value: Option<Plain>,
}

#[derive(PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Policy {
    pub(super) name: String,
    #[serde(serialize_with = "write_rules", deserialize_with = "read_rules")]
    pub(super) rules: Vec<v1::Rule>,
    /// The policy in Vault's syntax. If set, it is authoritative, and `rules` only summarizes it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) vault_text: String,
}

#[derive(PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Role {
    pub(super) name: String,
    pub(super) description: String,
    pub(super) policies: Vec<String>,
}

impl Archive {
    pub(super) fn is_archive(text: &str) -> bool {
        text.contains("\"holdfast_export\"") && json::read(text).is_ok_and(|node| format_version(&node).is_some())
    }

    pub(super) fn parse(text: &str) -> Result<Archive, Failure> {
        let refuse = |why: String, hint: &str| Failure::usage("cannot read the export", why, hint);
        let invalid = |why: String| refuse(why, "correct the file, or export again; nothing was imported");
        let node = json::read(text).map_err(|error| invalid(error.to_string()))?;
        match format_version(&node) {
            Some(FORMAT_VERSION) => {}
            Some(other) => return Err(refuse(format!("it has format version {other}"), "use the release that wrote it")),
            None => return Err(refuse("it does not have \"holdfast_export\": 1".to_owned(), "import other files without --all")),
        }
        let mut archive: Archive = deserialize::from_node(node).map_err(|error| invalid(error.to_string()))?;
        if archive.protected_folders.is_empty() {
            archive.protected_folders = stored::protected_folders(&archive.not_included);
        }
        archive.find_inconsistency().map_or(Ok(archive), |why| Err(invalid(why)))
    }

    pub(super) fn to_json(&self) -> Zeroizing<String> {
        Zeroizing::new(serde_json::to_string_pretty(self).expect("all keys are strings") + "\n")
    }

    fn find_inconsistency(&self) -> Option<String> {
        let mut names: Vec<String> = self.policies.iter().map(|policy| format!("the policy {}", policy.name)).collect();
        names.extend(self.roles.iter().map(|role| format!("the role {}", role.name)));
        for Environment { name, secrets, .. } in &self.environments {
            names.push(format!("the environment {name}"));
            for Secret { path, versions, .. } in secrets {
                if !versions.is_sorted_by(|older, newer| older.version < newer.version) {
                    return Some(format!("the versions of {name}:{path} are not in ascending order"));
                }
                let is_live = |version: &Version| super::secret::parse_state(&version.state) == Some(v1::VersionState::Live);
                if versions.iter().any(|version| version.value.is_some() && !is_live(version)) {
                    return Some(format!("a version of {name}:{path} has a value, but its state is not \"live\""));
                }
                names.push(format!("{name}:{path}"));
            }
        }
        let mut seen = HashSet::new();
        names.iter().find(|name| !seen.insert(*name)).map(|name| format!("{name} appears twice"))
    }
}

impl ProtectedFolder {
    /// Whether `rule` is for this folder, or for one that contains it.
    pub(super) fn is_covered_by(&self, rule: &v1::ChangeRule) -> bool {
        self.environment == rule.environment && self.folder.starts_with(&rule.folder)
    }

    /// Names the rule, and the command that sets it.
    pub(super) fn describe(&self) -> String {
        let ProtectedFolder { environment, folder, approvals, exceptions, auto_apply } = self;
        let location = format!("{environment}:{folder}");
        let mut command = format!("holdfast change require {} --approvals {approvals}", shell_word(&location));
        command.extend(exceptions.iter().map(|name| format!(" --exclude {}", shell_word(name))));
        command.extend(auto_apply.then_some(" --auto-apply"));
        format!("the approval rule of the protected folder {location}; `{command}` sets it")
    }
}

impl From<v1::SecretSummary> for Metadata {
    fn from(v1::SecretSummary { description, owner, r#type, tags, custom, max_versions, .. }: v1::SecretSummary) -> Metadata {
        Metadata { description, owner, r#type, tags, custom, max_versions }
    }
}

impl From<Metadata> for v1::Metadata {
    fn from(metadata: Metadata) -> v1::Metadata {
        v1::Metadata {
            description: Some(metadata.description),
            owner: Some(metadata.owner),
            r#type: Some(metadata.r#type),
            tags: Some(v1::Tags { tags: metadata.tags }),
            custom: Some(v1::Custom { entries: metadata.custom }),
            max_versions: Some(metadata.max_versions),
            ttl_ms: None,
        }
    }
}

fn format_version(document: &Node) -> Option<u32> {
    let Kind::Object(members) = &document.kind else { return None };
    members.iter().find(|member| member.name == "holdfast_export")?.value.json().parse().ok()
}

/// Exactly one is set. Each field is JSON text in a string, so that no tool rounds its numbers.
#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Value {
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fields: Option<BTreeMap<String, Zeroizing<String>>>,
}

fn write_value<S: Serializer>(value: &Option<Plain>, serializer: S) -> Result<S::Ok, S::Error> {
    let value = value.as_ref().map(|value| match value {
        Plain::Fields(fields) => Value { fields: Some(fields.clone()), ..Value::default() },
        Plain::Bytes(bytes) => match str::from_utf8(bytes) {
            Ok(text) => Value { text: Some(text.to_owned()), ..Value::default() },
            Err(_) => Value { base64: Some(STANDARD.encode(bytes)), ..Value::default() },
        },
    });
    value.serialize(serializer)
}

fn read_value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Plain>, D::Error> {
    let plain = |Value { text, base64, fields }| match (text, base64, fields) {
        (Some(text), None, None) => Ok(Plain::bytes(text)),
        (None, Some(base64), None) => STANDARD.decode(base64).map(Plain::bytes).map_err(|_| D::Error::custom("invalid base64")),
        (None, None, Some(fields)) => Ok(Plain::Fields(fields)),
        _ => Err(D::Error::custom("a value needs exactly one of text, base64 and fields")),
    };
    Option::<Value>::deserialize(deserializer)?.map(plain).transpose()
}

fn write_rules<S: Serializer>(rules: &[v1::Rule], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(rules.iter().map(rule::to_json))
}

fn read_rules<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<v1::Rule>, D::Error> {
    let rules = Vec::<rule::Rule>::deserialize(deserializer)?.into_iter();
    rules.map(|rule| rule.into_proto().map_err(|failure| D::Error::custom(failure.why()))).collect()
}
