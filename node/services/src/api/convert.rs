//! Converts between protobuf messages and domain types, and validates request fields.

pub use super::fields::check_fields;
use crate::request::RequestScope;
use bytes::Bytes;
use ipnet::IpNet;
use node_domain::areas::posture::{ExpirySettings, MaintenanceWindow};
use node_domain::command::{Expectation, Selection};
use node_domain::ids::{Accessor, EnvironmentName, PolicyName, RoleName, SecretPath, Stamp};
use node_domain::limits;
use node_domain::policy::TokenScope;
use node_domain::secret::{MetadataPatch, Secret, SecretType, Version, VersionState};
use node_domain::token::Token;
use node_domain::{Rejection, State};
use prost::Message;
use proto::v1;
use std::collections::BTreeMap;
use std::net::IpAddr;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::Zeroizing;

macro_rules! audited_in_env {
    ($($message:ty: $subject:ident $(in $folder:expr)?),* $(,)?) => {
        $(impl $crate::request::RequestScope for $message {
            fn environment(&self) -> &str { &self.environment }
            fn subject(&self) -> &str { &self.$subject }
            $(fn recorded_subject(&self, _operation: node_domain::operation::Operation) -> String {
                [$folder, self.$subject.as_str()].concat()
            })?
        })*
    };
}

pub(crate) use audited_in_env;

audited_in_env! {
    v1::PutRequest: path, v1::PatchRequest: path, v1::GetRequest: path, v1::SetMetadataRequest: path, v1::ListRequest: prefix,
    v1::SearchRequest: prefix, v1::HistoryRequest: path, v1::RollbackRequest: path, v1::VersionsRequest: path,
    v1::CopyRequest: from, v1::WatchRequest: prefix, v1::TestPolicyRequest: path, v1::ReadersRequest: path, v1::TotalsRequest: prefix,
    v1::FindNamesRequest: prefix,
}

impl RequestScope for v1::WatchPathsRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.paths.first().map_or("", String::as_str)
    }
}

impl RequestScope for v1::ActivityRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        if self.path.is_empty() { &self.prefix } else { &self.path }
    }
}

impl RequestScope for v1::TestManyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

macro_rules! audited_globally {
    ($($message:ty $(: $subject:ident)?),* $(,)?) => {
        $(impl $crate::request::RequestScope for $message {
            $(fn subject(&self) -> &str { &self.$subject })?
        })*
    };
}
pub(crate) use audited_globally;

audited_globally! {
    v1::ListEnvironmentsRequest, v1::LookupSelfRequest, v1::ListTokensRequest, v1::ListPoliciesRequest, v1::CheckPolicyUpgradeRequest,
    v1::ConfirmPolicyUpgradeRequest, v1::StatusRequest, v1::AddStandbyRequest, v1::SwitchVotersRequest, v1::ExportSettingsRequest,
    v1::HeadRequest, v1::TailRequest, v1::ExportRequest, v1::TriggerSnapshotRequest, v1::AddLearnerRequest, v1::MemberRequest, v1::ReplaceRequest,
    v1::CreateTokenRequest: principal,
    v1::GetPolicyRequest: name, v1::DeletePolicyRequest: name, v1::QueryRequest: subject, v1::SeenRequest: principal,
    v1::ListRolesRequest, v1::PutRoleRequest: name, v1::GetRoleRequest: name, v1::DeleteRoleRequest: name,
}

audited_globally! {
    v1::KeyStatusRequest, v1::RotateRootRequest, v1::DropRootsRequest, v1::RekeyRequest, v1::ConfirmRekeyRequest, v1::SealFileRequest,
    v1::SealRequest, v1::RootTokenRequest,
    v1::PromoteStandbysRequest, v1::ListBranchesRequest, v1::UploadBranchRequest, v1::BranchRequest,
}

// An invalid accessor is not recorded, because people paste the token itself.
macro_rules! audited_by_accessor {
    ($($message:ty),* $(,)?) => {
        $(impl RequestScope for $message {
            fn subject(&self) -> &str {
                if Accessor::parse(&self.accessor).is_ok() { &self.accessor } else { "" }
            }
        })*
    };
}

audited_by_accessor! { v1::RevokeTokenRequest, v1::RenewTokenRequest, v1::LookupTokenRequest }

impl RequestScope for v1::RotateKeyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::SealEnvironmentRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::GetManyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.items.first().map_or("", |item| &item.path)
    }

    fn weight(&self) -> usize {
        self.items.len()
    }
}

impl RequestScope for v1::TransactRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.items.first().map_or("", |item| &item.path)
    }

    fn weight(&self) -> usize {
        self.items.len()
    }
}

impl RequestScope for v1::TransactManyRequest {
    fn environment(&self) -> &str {
        self.transactions.first().map_or("", RequestScope::environment)
    }

    fn subject(&self) -> &str {
        self.transactions.first().map_or("", RequestScope::subject)
    }

    fn weight(&self) -> usize {
        self.transactions.iter().map(RequestScope::weight).sum()
    }
}

impl RequestScope for v1::PutPolicyRequest {
    fn subject(&self) -> &str {
        self.policy.as_ref().map_or("", |policy| &policy.name)
    }
}

impl RequestScope for v1::SimulatePolicyRequest {
    fn subject(&self) -> &str {
        self.policy.as_ref().map_or("", |policy| &policy.name)
    }
}

/// A validated plaintext, ready for encryption.
pub(crate) struct Plaintext {
    /// The request's own buffer, or an encoding that is zeroed when dropped.
    pub(crate) bytes: Bytes,
    pub(crate) structured: bool,
}

/// Validates a value and encodes it as plaintext.
pub(crate) fn plaintext(value: Option<&v1::Value>) -> Result<Plaintext, Rejection> {
    let kind = value.and_then(|value| value.kind.as_ref());
    let plaintext = match kind.ok_or_else(|| Rejection::invalid("a value is missing"))? {
        v1::value::Kind::Bytes(bytes) => Plaintext { bytes: bytes.clone(), structured: false },
        v1::value::Kind::Fields(fields) => {
            check_fields(fields)?;
            Plaintext { bytes: Bytes::from_owner(Zeroizing::new(fields.encode_to_vec())), structured: true }
        }
    };
    if plaintext.bytes.len() > limits::VALUE_BYTES_MAX {
        let found = plaintext.bytes.len();
        let max = limits::VALUE_BYTES_MAX;
        return Err(Rejection::Limit(format!("the value has {found} bytes; the limit is {max}")));
    }
    Ok(plaintext)
}

/// Converts a plaintext to its protobuf value.
pub fn value_to_proto(plaintext: &SecretBytes, structured: bool) -> Result<v1::Value, prost::DecodeError> {
    let kind = if structured {
        v1::value::Kind::Fields(v1::Fields::decode(plaintext.expose())?)
    } else {
        v1::value::Kind::Bytes(Bytes::copy_from_slice(plaintext.expose()))
    };
    Ok(v1::Value { kind: Some(kind) })
}

/// A version number where 0 means the newest.
pub(crate) fn version_number(number: u64) -> Option<u64> {
    (number > 0).then_some(number)
}

pub(crate) fn expectation(expect: Option<&v1::Expectation>) -> Result<Option<Expectation>, Rejection> {
    match expect.and_then(|expect| expect.kind.as_ref()) {
        None => Ok(None),
        Some(v1::expectation::Kind::Absent(true)) => Ok(Some(Expectation::Absent)),
        Some(v1::expectation::Kind::Absent(false)) => Err(Rejection::invalid("expect.absent must be true or omitted")),
        Some(v1::expectation::Kind::Version(version)) => Ok(Some(Expectation::Version(*version))),
    }
}

pub(crate) fn metadata_patch(metadata: Option<&v1::Metadata>) -> Result<MetadataPatch, Rejection> {
    let Some(metadata) = metadata.cloned() else { return Ok(MetadataPatch::default()) };
    let change = MetadataPatch {
        description: metadata.description,
        owner: metadata.owner,
        kind: metadata.r#type.map(|word| SecretType::parse(&word)).transpose()?,
        tags: metadata.tags.map(|tags| tags.tags),
        custom: metadata.custom.map(|custom| custom.entries.into_iter().collect::<BTreeMap<_, _>>()),
        max_versions: metadata.max_versions,
        ttl_ms: metadata.ttl_ms,
    };
    change.normalized()
}

pub(crate) fn selection(request: &v1::VersionsRequest) -> Result<Selection, Rejection> {
    if request.versions.len() > limits::VERSIONS_MAX as usize {
        return Err(Rejection::invalid(format!("name at most {} versions", limits::VERSIONS_MAX)));
    }
    match (request.all, request.versions.as_slice()) {
        (true, []) => Ok(Selection::All),
        (true, _) => Err(Rejection::invalid("give either a list of versions or all versions, not both")),
        (false, []) => Ok(Selection::Newest),
        (false, versions) => Ok(Selection::These(versions.to_vec())),
    }
}

/// Parses an optional field. An empty string is `None`.
pub fn optional<T, E: Into<Rejection>>(text: &str, parse: impl FnOnce(&str) -> Result<T, E>) -> Result<Option<T>, Rejection> {
    if text.is_empty() { Ok(None) } else { parse(text).map(Some).map_err(Into::into) }
}

pub fn path(text: &str) -> Result<SecretPath, Rejection> {
    Ok(SecretPath::parse(text)?)
}

pub fn environment(name: &str) -> Result<EnvironmentName, Rejection> {
    Ok(EnvironmentName::parse(name)?)
}

/// Rejects a list with more than `max` items. Call it before processing them.
pub fn check_count(what: &str, count: usize, max: usize) -> Result<(), Rejection> {
    if count <= max { Ok(()) } else { Err(Rejection::invalid(format!("{count} {what} were given; the limit is {max}"))) }
}

pub fn policies(names: &[String]) -> Result<Vec<PolicyName>, Rejection> {
    check_count("policies", names.len(), limits::TOKEN_POLICIES_MAX)?;
    let mut policies = names.iter().map(|name| PolicyName::parse(name)).collect::<Result<Vec<_>, _>>()?;
    policies.sort();
    policies.dedup();
    Ok(policies)
}

pub(crate) fn roles(names: &[String]) -> Result<Vec<RoleName>, Rejection> {
    check_count("roles", names.len(), limits::TOKEN_ROLES_MAX)?;
    let mut roles = names.iter().map(|name| RoleName::parse(name)).collect::<Result<Vec<_>, _>>()?;
    roles.sort();
    roles.dedup();
    Ok(roles)
}

/// Parses CIDR networks such as `10.0.0.0/8`. A bare address is a single-host network. IPv4-mapped networks become IPv4 networks.
pub fn networks(texts: &[String]) -> Result<Vec<IpNet>, Rejection> {
    let parse = |text: &String| {
        let found = node_domain::networks::parse(text).or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        let quoted: String = text.chars().take(limits::QUOTE_BYTES_MAX / 4).collect();
        let network = found.ok_or_else(|| {
            Rejection::invalid(format!(
                "invalid network {quoted:?}: use CIDR notation such as 10.0.0.0/8 or fd00::/8, or a single address"
            ))
        })?;
        Ok(canonical(network.trunc()))
    };
    check_count("networks", texts.len(), limits::NETWORKS_MAX)?;
    texts.iter().map(parse).collect()
}

/// Converts an IPv4-mapped network, such as `::ffff:10.0.0.5`, to IPv4. No caller's address has the mapped form, so a deny rule
/// for it would never match.
fn canonical(network: IpNet) -> IpNet {
    match (network, network.addr().to_canonical()) {
        (IpNet::V6(_), IpAddr::V4(address)) => {
            IpNet::new(address.into(), network.prefix_len().saturating_sub(96)).unwrap_or(network)
        }
        _ => network,
    }
}

pub(crate) fn environments(names: &[String]) -> Result<Vec<EnvironmentName>, Rejection> {
    check_count("environments", names.len(), limits::ENVIRONMENTS_MAX)?;
    let mut environments = names.iter().map(|name| EnvironmentName::parse(name)).collect::<Result<Vec<_>, _>>()?;
    environments.sort();
    environments.dedup();
    Ok(environments)
}

pub fn token_to_proto(state: &State, token: &Token) -> v1::Token {
    v1::Token {
        display_name: super::people::display_name(state, token.principal.as_str()),
        warnings: Vec::new(),
        accessor: token.accessor.to_string(),
        principal: token.principal.to_string(),
        policies: state.own_policies(token).iter().map(ToString::to_string).collect(),
        created_at_ms: token.created.as_ms(),
        expires_at_ms: ms_or_zero(token.expires),
        created_by: token.created_by.to_string(),
        roles: token.roles.iter().map(ToString::to_string).collect(),
        login: token.login.word().to_owned(),
        mfa: token.mfa,
        renewal_ms: token.terms.renewal_ms,
        expires_latest_at_ms: ms_or_zero(token.terms.expires_latest),
        uses_left: token.terms.uses_left,
        networks: token.terms.networks.iter().map(ToString::to_string).collect(),
        environments: token.terms.environments.iter().map(ToString::to_string).collect(),
        parent: token.terms.parent.map_or_else(String::new, |parent| parent.to_string()),
        last_used_at_ms: 0,
        identity_policies: Vec::new(),
        scope: state.token_scope(token).map(token_scope_to_proto),
    }
}

pub(crate) fn token_scope(scope: &v1::TokenScope) -> Result<TokenScope, Rejection> {
    if scope.use_only && !scope.names_only && scope.folders.is_empty() {
        TokenScope::use_only(&scope.proxies)
    } else if !scope.use_only && scope.proxies.is_empty() {
        TokenScope::new(scope.names_only, &scope.folders)
    } else {
        Err(Rejection::invalid("a token's scope has either use_only and proxies, or names_only and folders"))
    }
}

fn token_scope_to_proto(scope: TokenScope) -> v1::TokenScope {
    match scope {
        TokenScope::Secrets { is_names_only, folders } => {
            let folders = folders.into_iter().map(String::from).collect();
            v1::TokenScope { names_only: is_names_only, folders, ..Default::default() }
        }
        TokenScope::Proxies(names) => {
            v1::TokenScope { use_only: true, proxies: names.iter().map(ToString::to_string).collect(), ..Default::default() }
        }
    }
}

/// Converts an optional timestamp to milliseconds, with 0 for never.
pub fn ms_or_zero(expires: Option<Stamp>) -> u64 {
    expires.map_or(0, Stamp::as_ms)
}

pub fn maintenance_to_proto(window: &MaintenanceWindow) -> v1::PlannedMaintenance {
    v1::PlannedMaintenance {
        id: window.id,
        text: window.text.clone(),
        starts_at_ms: window.starts.as_ms(),
        ends_at_ms: window.ends.as_ms(),
        cancelled: window.is_cancelled,
    }
}

pub(crate) fn version_to_proto(expiry: &ExpirySettings, secret: &Secret, version: &Version) -> v1::Version {
    let state = match version.state {
        VersionState::Live => v1::VersionState::Live,
        VersionState::Deleted => v1::VersionState::Deleted,
        VersionState::Destroyed => v1::VersionState::Destroyed,
    };
    v1::Version {
        version: version.number,
        state: state.into(),
        created_at_ms: version.created.as_ms(),
        created_by: version.created_by.to_string(),
        expires_at_ms: ms_or_zero(secret.expires_at(version)),
        size_bytes: version.seal.size_bytes,
        structured: version.seal.structured,
        index: version.index.0,
        rotation_due_at_ms: ms_or_zero(expiry.due_of(secret, version)),
    }
}

pub(crate) fn secret_to_proto(expiry: &ExpirySettings, secret: &Secret) -> v1::SecretSummary {
    let metadata = &secret.about;
    let newest = secret.versions.last();
    v1::SecretSummary {
        id: secret.id.0,
        path: secret.path.to_string(),
        newest_version: secret.newest,
        description: metadata.description.clone(),
        owner: metadata.owner.clone(),
        r#type: metadata.kind.word().to_owned(),
        tags: metadata.tags.clone(),
        custom: metadata.custom.clone().into_iter().collect(),
        max_versions: u32::try_from(metadata.versions_kept()).unwrap_or(u32::MAX),
        created_at_ms: secret.created.as_ms(),
        updated_at_ms: secret.updated.as_ms(),
        deleted: secret.live().is_none(),
        expires_at_ms: ms_or_zero(newest.and_then(|newest| secret.expires_at(newest))),
        rotation_due_at_ms: ms_or_zero(newest.and_then(|newest| expiry.due_of(secret, newest))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_of_ipv4_addresses_holds_them_however_it_is_written() {
        for (text, network) in [
            ("::ffff:10.0.0.5", "10.0.0.5/32"),
            ("::ffff:a00:5/128", "10.0.0.5/32"),
            ("::ffff:10.1.2.3/104", "10.0.0.0/8"),
            ("::ffff:0:0/96", "0.0.0.0/0"),
            ("10.1.2.3/8", "10.0.0.0/8"),
            ("::1", "::1/128"),
            ("::/0", "::/0"),
        ] {
            assert_eq!(networks(&[text.to_owned()]).unwrap()[0].to_string(), network, "{text}");
        }
    }
}
