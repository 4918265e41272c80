//! `holdfast break-glass profile`: defines who may request emergency access, and who approves it.

use clap::{Args, Subcommand};
use proto_client::{Client, ObjectKind, v1};
use serde_json::{Value, json};

use super::status;
use crate::{
    exit::{Cause, ErrorContext, Failure},
    input,
    output::{display_names, mask::sanitize, table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast break-glass profile put production-db --requester group:on-call --policy db-read --approver ben,cleo,dan
  holdfast break-glass profile put production-db --requester ana --policy db-read --approver ben,cleo --require-signature --key ben=ben.pub --key cleo=cleo.pub

Replacing a profile ends its open requests and active grants.";

/// Manage break-glass profiles.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a profile, or replace the one of this name.
    Put(Box<Put>),
    /// Show a profile, and what would hinder a request today.
    #[command(after_help = "Examples:\n  holdfast break-glass profile get production-db")]
    Get {
        /// The name.
        name: String,
    },
    /// List the profiles that you can see.
    #[command(after_help = "Examples:\n  holdfast break-glass profile list")]
    List,
    /// Delete a profile. Its open requests and active grants end.
    #[command(after_help = "Examples:\n  holdfast break-glass profile delete production-db")]
    Delete {
        /// The name.
        name: String,
    },
}

/// Arguments of `holdfast break-glass profile put`.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Put {
    /// The name.
    name: String,
    /// What the profile is for.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Who may request access: a person, group:NAME for its members, or role:NAME for everyone with that role.
    #[arg(long = "requester", value_name = "WHO", value_delimiter = ',', required = true)]
    requesters: Vec<String>,
    /// A policy of the grant.
    #[arg(long = "policy", value_name = "NAME", value_delimiter = ',', required = true)]
    policies: Vec<String>,
    /// A person who may approve, by user name, LDAP name or email address, or group:NAME for its members.
    #[arg(long = "approver", value_name = "USER", value_delimiter = ',', required = true)]
    approvers: Vec<String>,
    /// How many different people must approve; at least 2.
    #[arg(long, value_name = "COUNT", default_value_t = 2, value_parser = clap::value_parser!(u32).range(2..=64))]
    approvals: u32,
    /// The longest duration of a grant, up to 4h [default: 1h].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    max_ttl: Option<u64>,
    /// Require a login with a second factor to request, approve and activate.
    #[arg(long)]
    require_mfa: bool,
    /// Require an SSH signature with each approval.
    #[arg(long)]
    require_signature: bool,
    /// An approver's Ed25519 public keys for signing, one per line of the file.
    #[arg(long = "key", value_name = "NAME=FILE")]
    keys: Vec<String>,
    /// A person or group:NAME who may sign off the review [default: the approvers].
    #[arg(long = "reviewer", value_name = "USER", value_delimiter = ',')]
    reviewers: Vec<String>,
    /// Time from the end of a grant until its review is overdue [default: 3d].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    review_within: Option<u64>,
    /// Let the grant change policies, users, keys and other settings, if its policies allow it.
    #[arg(long)]
    allow_permission_changes: bool,
    /// Let the grant create credentials that outlive it, if its policies allow it.
    #[arg(long)]
    allow_lasting_credentials: bool,
}

impl Command {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session, client).await,
            Command::Get { name } => show(session, &fetch(client, &name).await?),
            Command::List => list(session, &fetch_all(client).await?),
            Command::Delete { name } => {
                let response =
                    client.break_glass().delete_profile(v1::DeleteBreakGlassProfileRequest { name: name.clone() }).await;
                let response = response.context(|| format!("delete the profile {name}")).map_err(with_hint)?;
                session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the profile {name}"))
            }
        }
    }
}

impl Put {
    async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let action = format!("write the profile {}", self.name);
        let message = v1::PutBreakGlassProfileRequest {
            approvers: build_approvers(self.approvers, &self.keys)?,
            name: self.name,
            description: self.description.unwrap_or_default(),
            requesters: self.requesters,
            policies: self.policies,
            approvals: self.approvals,
            ttl_ms_max: self.max_ttl.unwrap_or(0),
            require_mfa: self.require_mfa,
            require_signature: self.require_signature,
            reviewers: self.reviewers,
            review_within_ms: self.review_within.unwrap_or(0),
            allow_permission_changes: self.allow_permission_changes,
            allow_lasting_credentials: self.allow_lasting_credentials,
        };
        let profile = client.break_glass().put_profile(message).await.context(|| action)?;
        profile.warnings.iter().for_each(|warning| session.out.warn(warning));
        let summary = format!(
            "the profile {0} is at v{1}: {2} for up to {3}, after approval by {4}\n{5}\n\nRehearse it as a requester:\n  holdfast break-glass drill {0} --wait",
            profile.name,
            profile.version,
            profile.policies.join(", "),
            time::span(profile.ttl_ms_max),
            sanitize(&threshold(&profile)),
            sanitize(&outage_note(&profile)),
        );
        session.out.done(&to_json(&profile), &summary)
    }
}

fn build_approvers(names: Vec<String>, keys: &[String]) -> Result<Vec<v1::BreakGlassApprover>, Failure> {
    let mut approvers: Vec<_> = names.into_iter().map(|name| v1::BreakGlassApprover { name, ssh_keys: Vec::new() }).collect();
    for pair in keys {
        let invalid = |why: String| Failure::usage("cannot use --key", why, "write --key ben=ben.pub for an approver ben");
        let (name, file) = pair.split_once('=').ok_or_else(|| invalid("it does not name an approver".to_owned()))?;
        let approver = approvers.iter_mut().find(|approver| approver.name == name.trim());
        let approver = approver.ok_or_else(|| invalid(format!("{name} is not one of the approvers")))?;
        let text = input::read_text_file(&proto_text::expand_home(std::path::Path::new(file)))?;
        approver.ssh_keys = parse_public_keys(&text).map_err(|why| invalid(format!("{file} {why}")))?;
    }
    Ok(approvers)
}

fn parse_public_keys(text: &str) -> Result<Vec<String>, &'static str> {
    if text.contains("PRIVATE KEY") || text.contains("Private-Lines:") {
        return Err("is a private key, and was not sent; give the .pub file");
    }
    if text.contains("BEGIN SSH2 PUBLIC KEY") {
        return Err("is in RFC 4716 format; convert it with `ssh-keygen -i -f FILE`");
    }
    let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    Some(lines.map(str::to_owned).collect::<Vec<_>>()).filter(|keys| !keys.is_empty()).ok_or("contains no key")
}

pub(super) async fn fetch(client: &Client, name: &str) -> Result<v1::BreakGlassProfile, Failure> {
    let response = client.break_glass().get_profile(v1::GetBreakGlassProfileRequest { name: name.to_owned() }).await;
    response.context(|| format!("show the profile {name}")).map_err(with_hint)
}

pub(super) async fn fetch_all(client: &Client) -> Result<v1::ListBreakGlassProfilesResponse, Failure> {
    client.break_glass().list_profiles(v1::ListBreakGlassProfilesRequest {}).await.context(|| "list the profiles".to_owned())
}

pub(super) fn with_hint(failure: Failure) -> Failure {
    failure.hint_for(
        &Cause::Missing(ObjectKind::BreakGlassProfile),
        "`holdfast break-glass profile list` shows the profiles that you can use",
    )
}

fn threshold(profile: &v1::BreakGlassProfile) -> String {
    let approvers = profile.approvers.iter().map(|approver| &approver.name);
    format!("{} of {}", profile.approvals, display_names::list(&profile.display_names, approvers))
}

/// Describes whether the profile works while an identity provider is down, and what would make it work.
fn outage_note(profile: &v1::BreakGlassProfile) -> String {
    if profile.providers_needed.is_empty() {
        return "It works while any one identity provider is down.".to_owned();
    }
    format!(
        "It does not work while the identity provider at {} is down: for that, it needs a requester and {} approvers who log in another \
         way, such as with a password.",
        profile.providers_needed.join(" or "),
        profile.approvals
    )
}

fn show(session: &Session, profile: &v1::BreakGlassProfile) -> Result<(), Failure> {
    let required = |is_required: bool| if is_required { "required" } else { "optional" }.to_owned();
    let names = &profile.display_names;
    let author = display_names::lookup(&profile.display_names, &profile.updated_by);
    let mut facts = vec![
        ("profile", profile.name.clone()),
        ("description", profile.description.clone()),
        ("requesters", display_names::list(names, &profile.requesters)),
        ("policies", profile.policies.join(", ")),
        ("may also", status::extra_permissions(profile.allow_permission_changes, profile.allow_lasting_credentials)),
        ("longest grant", time::span(profile.ttl_ms_max)),
        ("approvals", threshold(profile)),
        ("second factor", required(profile.require_mfa)),
        ("signature", required(profile.require_signature)),
        (
            "reviewers",
            if profile.reviewers.is_empty() {
                "the approvers".to_owned()
            } else {
                display_names::list(names, &profile.reviewers)
            },
        ),
        ("review within", time::span(profile.review_within_ms)),
        ("outage", outage_note(profile)),
        ("version", format!("{}, by {author} at {}", profile.version, time::local(profile.updated_at_ms))),
    ];
    for approver in &profile.approvers {
        facts.extend(
            approver.ssh_keys.iter().map(|key| ("key", format!("{}: {key}", display_names::lookup(names, &approver.name)))),
        );
    }
    facts.extend(profile.warnings.iter().map(|warning| ("warning", warning.clone())));
    session.out.show(&to_json(profile), |out| table::key_values(out, facts))
}

fn list(session: &Session, response: &v1::ListBreakGlassProfilesResponse) -> Result<(), Failure> {
    for profile in &response.profiles {
        profile.warnings.iter().for_each(|warning| session.out.warn(&format!("{}: {warning}", profile.name)));
    }
    let profiles: Vec<_> = response.profiles.iter().map(to_json).collect();
    session.out.show(&json!({ "profiles": profiles, "index": response.index }), |out| {
        let row = |item: &v1::BreakGlassProfile| {
            let policies = item.policies.join(", ");
            let requesters = display_names::list(&item.display_names, &item.requesters);
            [item.name.clone(), policies, time::span(item.ttl_ms_max), requesters, threshold(item), item.description.clone()]
        };
        table::rows(
            out,
            &["NAME", "POLICIES", "MAX TTL", "REQUESTERS", "APPROVALS", "DESCRIPTION"],
            response.profiles.iter().map(row),
        )
    })
}

fn to_json(profile: &v1::BreakGlassProfile) -> Value {
    let approver = |approver: &v1::BreakGlassApprover| json!({ "name": approver.name, "ssh_keys": approver.ssh_keys });
    let document = json!({
        "name": profile.name,
        "description": profile.description,
        "requesters": profile.requesters,
        "policies": profile.policies,
        "approvers": profile.approvers.iter().map(approver).collect::<Vec<_>>(),
        "approvals": profile.approvals,
        "ttl_ms_max": profile.ttl_ms_max,
        "require_mfa": profile.require_mfa,
        "require_signature": profile.require_signature,
        "reviewers": profile.reviewers,
        "review_within_ms": profile.review_within_ms,
        "allow_permission_changes": profile.allow_permission_changes,
        "allow_lasting_credentials": profile.allow_lasting_credentials,
        "version": profile.version,
        "updated": time::utc(profile.updated_at_ms),
        "updated_by": profile.updated_by,
        "warnings": profile.warnings,
        "providers_needed": profile.providers_needed,
    });
    display_names::with_names(document, &profile.display_names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_file_may_have_comments_and_any_line_ends_but_no_private_key() {
        assert_eq!(
            parse_public_keys("# ben\r\nssh-ed25519 A laptop\r\n\r\n ssh-ed25519 B\r").unwrap(),
            ["ssh-ed25519 A laptop", "ssh-ed25519 B"]
        );
        assert!(parse_public_keys("-----BEGIN OPENSSH PRIVATE KEY-----\nA").unwrap_err().contains("was not sent"));
        assert_eq!(parse_public_keys("\n# none\n"), Err("contains no key"));
    }
}
