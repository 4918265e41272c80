//! Handlers for profiles.

use super::service::{BreakGlassService, break_glass};
use super::signatures;
use node_domain::areas::break_glass::{Approver, BreakGlassCommand, Profile, Requester};
use node_domain::decide::FOUNDER;
use node_domain::ids::{IdentityName, PrincipalName};
use node_domain::operation::Operation;
use node_domain::{Rejection, State, limits};
use node_services::api::convert;
use node_services::request::{Call, Done, Reply};
use proto::v1;

impl BreakGlassService {
    pub(super) async fn put_profile(&self, call: Call<v1::PutBreakGlassProfileRequest>) -> Reply<v1::BreakGlassProfile> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassProfilePut);
        let command = parse(&message).map(|profile| break_glass(BreakGlassCommand::PutProfile { profile: Box::new(profile) }));
        Ok(show_named(&self.0.submit(&caller, &message, command).await?, &message.name)?)
    }

    pub(super) async fn get_profile(&self, call: Call<v1::GetBreakGlassProfileRequest>) -> Reply<v1::BreakGlassProfile> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassProfileRead);
        let command = parse_name(&message.name).map(|name| break_glass(BreakGlassCommand::ReadProfile { name }));
        Ok(show_named(&self.0.submit(&caller, &message, command).await?, &message.name)?)
    }

    pub(super) async fn list_profiles(
        &self,
        call: Call<v1::ListBreakGlassProfilesRequest>,
    ) -> Reply<v1::ListBreakGlassProfilesResponse> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassProfileList);
        let done = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::ListProfiles))).await?;
        let (state, asking) = (&done.view.state, caller.asking(&done.view, caller.token_of_answer(&done.view)?));
        let visible = state.areas().break_glass.profiles().filter(|profile| state.may_see_profile(&asking, profile));
        Ok(v1::ListBreakGlassProfilesResponse {
            profiles: visible.map(|profile| show(state, profile)).collect(),
            index: done.index,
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

/// The decision sets the version and the author.
fn parse(message: &v1::PutBreakGlassProfileRequest) -> Result<Profile, Rejection> {
    convert::check_count("approvers", message.approvers.len(), limits::BREAK_GLASS_PEOPLE_MAX)?;
    let defaults = Profile::empty(parse_name(&message.name)?, PrincipalName::parse(FOUNDER)?);
    let or_default = |given: u64, default: u64| if given == 0 { default } else { given };
    Ok(Profile {
        description: message.description.clone(),
        requesters: message.requesters.iter().map(|text| Requester::parse(text)).collect::<Result<_, _>>()?,
        policies: convert::policies(&message.policies)?,
        approvers: message.approvers.iter().map(parse_approver).collect::<Result<_, _>>()?,
        approvals: if message.approvals == 0 { defaults.approvals } else { message.approvals },
        ttl_ms_max: or_default(message.ttl_ms_max, defaults.ttl_ms_max),
        require_mfa: message.require_mfa,
        require_signature: message.require_signature,
        reviewers: message.reviewers.iter().map(|name| PrincipalName::parse(name)).collect::<Result<_, _>>()?,
        review_within_ms: or_default(message.review_within_ms, defaults.review_within_ms),
        allow_permission_changes: message.allow_permission_changes,
        allow_lasting_credentials: message.allow_lasting_credentials,
        ..defaults
    })
}

fn parse_approver(approver: &v1::BreakGlassApprover) -> Result<Approver, Rejection> {
    let name = PrincipalName::parse(&approver.name)?;
    convert::check_count("SSH keys of an approver", approver.ssh_keys.len(), limits::BREAK_GLASS_KEYS_MAX)?;
    let keys = approver.ssh_keys.iter().map(|line| signatures::parse_key(line));
    let ssh_keys = keys.collect::<Result<_, _>>().map_err(|why| Rejection::invalid(format!("an SSH key of {name} {why}")))?;
    Ok(Approver { name, ssh_keys })
}

fn show_named(done: &Done, name: &str) -> Result<v1::BreakGlassProfile, Rejection> {
    let state = &done.view.state;
    let profile = state.areas().break_glass.profile(&parse_name(name)?);
    profile.map(|profile| show(state, profile)).ok_or_else(|| Rejection::not_found("break-glass profile", name))
}

fn show(state: &State, profile: &Profile) -> v1::BreakGlassProfile {
    let approver = |known: &Approver| v1::BreakGlassApprover { name: known.name.to_string(), ssh_keys: known.ssh_keys.clone() };
    v1::BreakGlassProfile {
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
    }
}
