//! Handlers for profiles.

use super::service::{BreakGlassService, break_glass};
use super::signatures;
use node_domain::areas::break_glass::{Approver, BreakGlassCommand, Profile, Requester, profile_path};
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::identity::Issuer;
use node_domain::ids::{IdentityName, PrincipalName};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{ObjectKind, Rejection, State, limits};
use node_services::api::{convert, people};
use node_services::request::{Call, Committed, Reply};
use proto::v1;
use std::collections::BTreeMap;

impl BreakGlassService {
    pub(super) async fn put_profile(&self, call: Call<v1::PutBreakGlassProfileRequest>) -> Reply<v1::BreakGlassProfile> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassProfilePut);
        let profile = match people::resolve(&self.0, &caller, |state| parse(state, &message)).await {
            Err(why) => self.0.authorize(&caller, Capability::Governance, None, &profile_path(&message.name)).await.and(Err(why)),
            parsed => parsed,
        };
        let command = profile.map(|profile| break_glass(BreakGlassCommand::PutProfile { profile: Box::new(profile) }));
        Ok(profile_response(&self.0.submit(&caller, &message, command).await?, &message.name)?)
    }

    pub(super) async fn get_profile(&self, call: Call<v1::GetBreakGlassProfileRequest>) -> Reply<v1::BreakGlassProfile> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassProfileRead);
        let command = parse_name(&message.name).map(|name| break_glass(BreakGlassCommand::ReadProfile { name }));
        Ok(profile_response(&self.0.submit(&caller, &message, command).await?, &message.name)?)
    }

    pub(super) async fn list_profiles(
        &self,
        call: Call<v1::ListBreakGlassProfilesRequest>,
    ) -> Reply<v1::ListBreakGlassProfilesResponse> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassProfileList);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::ListProfiles))).await?;
        let state = &committed.view.state;
        let access = caller.access(&committed.view, caller.token_for_reply(&committed.view)?);
        let visible = state.areas().break_glass.profiles().filter(|profile| state.may_see_profile(&access, profile));
        Ok(v1::ListBreakGlassProfilesResponse {
            profiles: visible.map(|profile| to_proto(state, profile)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn delete_profile(
        &self,
        call: Call<v1::DeleteBreakGlassProfileRequest>,
    ) -> Reply<v1::DeleteBreakGlassProfileResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassProfileDelete);
        let command = parse_name(&message.name).map(|name| break_glass(BreakGlassCommand::DeleteProfile { name }));
        Ok(v1::DeleteBreakGlassProfileResponse { index: self.0.submit(&caller, &message, command).await?.index })
    }
}

pub(super) fn parse_name(name: &str) -> Result<IdentityName, Rejection> {
    Ok(IdentityName::parse(name)?)
}

/// Parses a profile. Its version and author are placeholders, which the domain sets when it decides the command.
fn parse(state: &State, message: &v1::PutBreakGlassProfileRequest) -> Result<Profile, Rejection> {
    convert::check_count("requesters", message.requesters.len(), limits::BREAK_GLASS_PEOPLE_MAX)?;
    convert::check_count("reviewers", message.reviewers.len(), limits::BREAK_GLASS_PEOPLE_MAX)?;
    convert::check_count("approvers", message.approvers.len(), limits::BREAK_GLASS_PEOPLE_MAX)?;
    let defaults = Profile::empty(parse_name(&message.name)?, PrincipalName::parse(SYSTEM_PRINCIPAL)?);
    let or_default = |given: u64, default: u64| if given == 0 { default } else { given };
    Ok(Profile {
        description: message.description.clone(),
        requesters: try_flatten(message.requesters.iter().map(|text| parse_requester(state, text)))?,
        policies: convert::policies(&message.policies)?,
        approvers: try_flatten(message.approvers.iter().map(|approver| parse_approver(state, approver)))?,
        approvals: if message.approvals == 0 { defaults.approvals } else { message.approvals },
        ttl_ms_max: or_default(message.ttl_ms_max, defaults.ttl_ms_max),
        require_mfa: message.require_mfa,
        require_signature: message.require_signature,
        reviewers: try_flatten(message.reviewers.iter().map(|name| state.participants_named(name, Issuer::is_interactive)))?,
        review_within_ms: or_default(message.review_within_ms, defaults.review_within_ms),
        allow_permission_changes: message.allow_permission_changes,
        allow_lasting_credentials: message.allow_lasting_credentials,
        ..defaults
    })
}

fn try_flatten<T>(lists: impl Iterator<Item = Result<Vec<T>, Rejection>>) -> Result<Vec<T>, Rejection> {
    Ok(lists.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
}

fn parse_requester(state: &State, text: &str) -> Result<Vec<Requester>, Rejection> {
    if text.starts_with("role:") {
        return Ok(vec![Requester::parse(text)?]);
    }
    Ok(state.participants_named(text, |_| true)?.into_iter().map(Requester::from).collect())
}

fn parse_approver(state: &State, approver: &v1::BreakGlassApprover) -> Result<Vec<Approver>, Rejection> {
    let name = &approver.name;
    let names = state.participants_named(&approver.name, Issuer::is_interactive)?;
    // An SSH key must identify exactly one approver, so it cannot be attached to several logins.
    if names.len() > 1 && !approver.ssh_keys.is_empty() {
        return Err(people::ambiguous_name(name, &names));
    }
    convert::check_count("SSH keys of an approver", approver.ssh_keys.len(), limits::BREAK_GLASS_KEYS_MAX)?;
    let keys = approver.ssh_keys.iter().map(|line| signatures::parse_key(line));
    let ssh_keys: Vec<String> =
        keys.collect::<Result<_, _>>().map_err(|why| Rejection::invalid(format!("an SSH key of {name} {why}")))?;
    Ok(names.into_iter().map(|name| Approver { name, ssh_keys: ssh_keys.clone() }).collect())
}

fn profile_response(committed: &Committed, name: &str) -> Result<v1::BreakGlassProfile, Rejection> {
    let state = &committed.view.state;
    let profile = state.areas().break_glass.profile(&parse_name(name)?);
    profile.map(|profile| to_proto(state, profile)).ok_or_else(|| Rejection::missing(ObjectKind::BreakGlassProfile, name))
}

pub(crate) fn to_proto(state: &State, profile: &Profile) -> v1::BreakGlassProfile {
    let approver = |entry: &Approver| v1::BreakGlassApprover { name: entry.name.to_string(), ssh_keys: entry.ssh_keys.clone() };
    let message = v1::BreakGlassProfile {
        name: profile.name.to_string(),
        description: profile.description.clone(),
        requesters: profile.requesters.iter().map(ToString::to_string).collect(),
        policies: profile.policies.iter().map(ToString::to_string).collect(),
        approvers: profile.approvers.iter().map(approver).collect(),
        approvals: profile.approvals,
        ttl_ms_max: profile.ttl_ms_max,
        require_mfa: profile.require_mfa,
        require_signature: profile.require_signature,
        reviewers: profile.reviewers.iter().map(ToString::to_string).collect(),
        review_within_ms: profile.review_within_ms,
        allow_permission_changes: profile.allow_permission_changes,
        allow_lasting_credentials: profile.allow_lasting_credentials,
        version: profile.version,
        updated_at_ms: profile.updated.as_ms(),
        updated_by: profile.updated_by.to_string(),
        warnings: state.break_glass_warnings(profile),
        providers_needed: state.break_glass_providers_needed(profile),
        display_names: BTreeMap::new(),
    };
    let named = message.approvers.iter().map(|approver| &approver.name).chain(&message.requesters).chain(&message.reviewers);
    let display_names = people::display_names(state, named.chain([&message.updated_by]));
    v1::BreakGlassProfile { display_names, ..message }
}
