//! `auth/token/create`: creates a token with another token.

use super::entities::{TokenDetails, link_principal};
use super::grants::parse_policies;
use super::token_roles::Role;
use super::{DEFAULT, Mount, ROOT, auth_reply, ensure_policies};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, VAULT_ENV, number};
use crate::vault::sys::policies::is_confined_to;
use axum::http::StatusCode;
use node_core::engine::barrier::{TOKEN_PREFIX, new_token};
use node_domain::auth_type::AuthType;
use node_domain::identity::{TokenAttributes, token_principal};
use node_domain::ids::{Accessor, PrincipalName};
use node_domain::limits::NAME_BYTES_MAX;
use node_domain::policy::vault_settings::ORPHANS;
use node_services::api::tokens::create_token;
use proto::v1;
use serde_json::Value;
use std::collections::BTreeSet;
use zeroize::Zeroizing;

/// Maximum length of a custom token id, in bytes.
const ID_BYTES_MAX: usize = 256;

/// The warning for a custom token id.
const GUESSABLE: &str = "a custom token ID can be guessed, and wrong guesses cause no lockout: omit id to get a random token";

const TTL_MS_MAX: u64 = LEASE_SECONDS * 1000;

/// Parses the custom token id. It needs at least `min_len` characters, because guessing it yields the token.
fn custom_id(call: &Call, min_len: usize) -> Result<Option<Zeroizing<String>>, Refusal> {
    let Some(text) = call.nonempty_text("id")?.map(Zeroizing::new) else { return Ok(None) };
    if !(min_len..=ID_BYTES_MAX).contains(&text.len()) || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Refusal::invalid(format!(
            "a token ID must have {min_len} to {ID_BYTES_MAX} printable ASCII characters, and no spaces"
        )));
    }
    if text.starts_with(TOKEN_PREFIX) {
        return Err(Refusal::invalid(format!("a custom token ID must not begin with {TOKEN_PREFIX}")));
    }
    Ok(Some(text))
}

/// Returns the new token's principal, from `display_name`. In Vault that is a label that needs no permission, so a caller who may
/// not create tokens for others gets one in their own name.
async fn choose_principal(vault: &Vault, call: &Call, parent: &v1::Token) -> Result<String, Refusal> {
    let requested = call
        .text("display_name")?
        .map(|label| sanitize_name(&label))
        .filter(|name| !name.is_empty() && *name != parent.principal);
    let Some(requested) = requested else { return Ok(parent.principal.clone()) };
    if parent.policies.iter().any(|policy| policy == ROOT) {
        return Ok(requested);
    }
    match vault.authorize(call, "tokens", "", &requested).await {
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => {
            // Vault's clients send `token` by default.
            if requested != "token" {
                call.warn("display_name was not used: the caller may create tokens only in its own name");
            }
            Ok(parent.principal.clone())
        }
        checked => checked.map(|()| requested),
    }
}

/// Returns the principal for a non-root token that root creates without a display name. If it were named `root`, it could not
/// create tokens, and its writes would be attributed to root.
fn generated_principal(vault: &Vault, text: &str) -> String {
    format!("token-{}", Accessor::from_hash(&vault.services.barrier.token_hash(text)))
}

/// Converts a label to a valid principal name, replacing invalid characters with hyphens.
fn sanitize_name(label: &str) -> String {
    let is_valid = |character: char| character.is_ascii_alphanumeric() || "-_.@:/".contains(character);
    let all = label.chars().map(|character| if is_valid(character) { character } else { '-' });
    all.skip_while(|character| !character.is_ascii_alphanumeric()).take(NAME_BYTES_MAX).collect()
}

/// Returns the environments in which a new token is valid: that of the namespace it is created in. The namespace's mounts are
/// stored in [`VAULT_ENV`], so that is added if the token grants nothing outside the namespace (`is_confined`) and the parent is valid
/// there.
fn bound_environments(namespace: Option<&String>, is_confined: bool, parent: &[String]) -> Vec<String> {
    let Some(namespace) = namespace else { return Vec::new() };
    let parent_has_access = parent.is_empty() || parent.iter().any(|name| name == VAULT_ENV);
    let mounts_env = (parent_has_access && is_confined).then(|| VAULT_ENV.to_owned());
    std::iter::once(namespace.clone()).chain(mounts_env).collect()
}

pub(super) async fn create(vault: &Vault, call: &Call, role: Option<&str>, is_orphan: bool) -> Result<Reply, Refusal> {
    call.refuse_any(&["bound_cidrs", "token_bound_cidrs"], "Create the token with a token role that has token_bound_cidrs")?;
    let text = custom_id(call, vault.services.authn.passwords.characters_min())?;
    let parent = vault.authenticate(call).await?;
    let no_parent = call.is_on("no_parent")?;
    let acl_sudo = vault.acl_sudo(call);
    check_sudo(vault, call, &parent, text.is_some()).await?;
    let principal = choose_principal(vault, call, &parent).await?;
    let role = match role {
        Some(name) => {
            vault.authorize(call, "tokens", "", &principal).await?;
            Role::find(vault, call, name).ok_or_else(|| Refusal::invalid(format!("unknown role {name}")).recorded())?
        }
        None => Role::default(),
    };
    let is_batch = role.is_batch(call.text("type")?)?;
    if is_batch {
        check_batch(call)?;
    }
    let attrs = attributes(vault, call, &role, is_batch).await?;
    // A request that names neither policies nor a token role inherits all of the parent's grants.
    let roles = if call.field("policies").is_none() && role.is_none() { parent.roles.clone() } else { Vec::new() };
    let mut policies = choose_policies(vault, call, &role, &parent, attrs.as_ref())?;
    let has_role_policies = role.limits_policies(call);
    if acl_sudo == Some(false) && !has_role_policies && parent.roles.is_empty() && !holds_all(vault, &parent, &policies) {
        let why = "child policies must be subset of parent";
        return Err(Refusal::invalid(why).with_denial(crate::vault::reply::Denial::for_request("grant", why)));
    }
    // With inherited roles, the policies are the parent's: they already exist, and the list may be empty.
    if roles.is_empty() {
        ensure_policies(vault, call, &mut policies).await?;
    }
    let is_root = policies == [ROOT];
    if is_batch && is_root {
        return Err(Refusal::invalid("batch tokens cannot be root tokens").recorded());
    }
    let lifetime = Lifetime::resolve(call, &role, &vault.entry(super::AUTH_MOUNTS, "token").unwrap_or_default(), is_root)?;
    let uses = [call.number("num_uses")?.filter(|uses| *uses > 0), role.number("num_uses")].into_iter().flatten().min();
    // Holdfast roles and entities carry cluster-wide policies, so a token with either is not confined to the namespace.
    let is_confined = roles.is_empty()
        && attrs.as_ref().is_none_or(|attrs| attrs.holder.is_none())
        && call
            .namespace
            .as_ref()
            .is_some_and(|namespace| policies.iter().all(|policy| is_confined_to(vault, namespace, policy)));
    let has_custom_id = text.is_some();
    let text = text.unwrap_or_else(|| new_token(vault.services.barrier.entropy()));
    let request = v1::CreateTokenRequest {
        principal: if principal == ROOT && !is_root { generated_principal(vault, &text) } else { principal },
        roles,
        ttl_ms: lifetime.ttl_ms,
        renewal_ms: if lifetime.is_renewable && !is_batch { lifetime.ttl_ms } else { 0 },
        ttl_ms_max: lifetime.ttl_ms_max,
        uses_max: u32::try_from(uses.unwrap_or(0)).unwrap_or(u32::MAX),
        networks: role.list("token_bound_cidrs"),
        environments: bound_environments(call.namespace.as_ref(), is_confined, &parent.environments),
        orphan: is_orphan || no_parent || role.has("orphan"),
        policies,
        ..Default::default()
    };
    let attrs = lifetime.mark_periodic(attrs);
    let created = create_token(&vault.services, vault.direct_call(call, &call.token, request), text, attrs).await?;
    let token = created.details.unwrap_or_default();
    let mut reply = auth_reply(vault, &created.token, &token, Value::Null, call.now);
    if let Reply::Enveloped(envelope) = &mut reply {
        envelope.warnings.extend(has_custom_id.then(|| GUESSABLE.to_owned()));
    }
    Ok(reply)
}

/// Whether each of `policies` is `default`, or belongs to the parent or its entity.
fn holds_all(vault: &Vault, parent: &v1::Token, policies: &[String]) -> bool {
    let is_held = |name: &String| {
        name == DEFAULT || parent.policies.contains(name) || TokenDetails::load(vault, parent).policies.contains(name)
    };
    policies.iter().all(is_held)
}

/// Refuses the options that need `sudo` if the caller lacks it.
async fn check_sudo(vault: &Vault, call: &Call, parent: &v1::Token, has_id: bool) -> Result<(), Refusal> {
    let holds_root = parent.policies.iter().any(|policy| policy == ROOT);
    let no_parent = call.is_on("no_parent")?;
    let needs_sudo = |what: &str| {
        let why = format!("root or sudo privileges required to {what}");
        Refusal::invalid(&why).with_denial(crate::vault::reply::Denial::for_request("tokens", why))
    };
    let acl_sudo = vault.acl_sudo(call);
    if has_id && !holds_root && acl_sudo != Some(true) {
        return Err(needs_sudo("specify token id"));
    }
    if no_parent
        && !holds_root
        && (acl_sudo == Some(false) || vault.authorize(call, "identities", VAULT_ENV, ORPHANS).await.is_err())
    {
        return Err(needs_sudo("create orphan token"));
    }
    if acl_sudo == Some(false) && call.duration_ms("period")?.is_some_and(|ms| ms > 0) {
        return Err(needs_sudo("create periodic token"));
    }
    Ok(())
}

/// Returns the new token's policies. If neither the request nor the role names any, it inherits the parent's.
fn choose_policies(
    vault: &Vault,
    call: &Call,
    role: &Role,
    parent: &v1::Token,
    attrs: Option<&TokenAttributes>,
) -> Result<Vec<String>, Refusal> {
    // Include the policies of the parent's entity, because the new token does not belong to that entity.
    let inherited = || parent.policies.iter().cloned().chain(TokenDetails::load(vault, parent).policies).collect::<BTreeSet<_>>();
    let mut policies = role.choose_policies(parse_policies(call, &["policies"])?, || inherited().into_iter().collect())?;
    if attrs.is_some_and(|attrs| attrs.is_bare) {
        policies.retain(|policy| policy != DEFAULT);
    }
    Ok(policies)
}

/// The lifetime of a new token.
struct Lifetime {
    ttl_ms: u64,
    /// 0 if there is no maximum.
    ttl_ms_max: u64,
    is_renewable: bool,
    is_periodic: bool,
}

impl Lifetime {
    /// `mount` has the settings of `auth/token`.
    fn resolve(call: &Call, role: &Role, mount: &Entry, is_root: bool) -> Result<Lifetime, Refusal> {
        let duration = |name: &str| Ok::<_, Refusal>(call.duration_ms(name)?.filter(|ms| *ms > 0));
        let explicit_max = [role.number("explicit_max_ttl"), duration("explicit_max_ttl")?].into_iter().flatten().min();
        let period = role.number("period").or(duration("period")?);
        let ttl_ms = duration("ttl")?.or(duration("lease")?);
        let tuned = |name: &str| Some(number(mount, name).saturating_mul(1000)).filter(|ms| *ms > 0);
        let default_ms = tuned("default_lease_ttl").unwrap_or(TTL_MS_MAX);
        let max_ms = tuned("max_lease_ttl");
        let initial = period.or(ttl_ms).or((!is_root || explicit_max.is_some()).then_some(default_ms));
        let initial = initial.map(|ms| ms.min(max_ms.unwrap_or(u64::MAX)));
        let default_max = if is_root { max_ms.filter(|_| initial.is_some()) } else { max_ms.or(Some(TTL_MS_MAX)) };
        let limit = explicit_max.or(default_max.filter(|_| period.is_none()));
        let ttl_ms = initial.map_or(0, |ms| ms.min(limit.unwrap_or(u64::MAX)));
        let is_renewable = call.flag("renewable")?.unwrap_or(true) && ttl_ms > 0 && !role.has("not_renewable");
        Ok(Lifetime { ttl_ms, ttl_ms_max: limit.unwrap_or(0), is_renewable, is_periodic: period.is_some() })
    }

    /// Records in [`TokenAttributes::PERIODIC`] whether a renewable token is periodic. The attribute is omitted in the common
    /// case: a maximum TTL and no period.
    fn mark_periodic(&self, attrs: Option<TokenAttributes>) -> Option<TokenAttributes> {
        if !self.is_renewable || (!self.is_periodic && self.ttl_ms_max > 0) {
            return attrs;
        }
        let mut attrs = attrs.unwrap_or_else(|| TokenAttributes::new(Accessor([0; 12])));
        attrs.metadata.insert(TokenAttributes::PERIODIC.to_owned(), self.is_periodic.to_string());
        Some(attrs)
    }
}

/// Refuses settings that batch tokens cannot have.
fn check_batch(call: &Call) -> Result<(), Refusal> {
    let is_set = |name: &&str| call.text(name).ok().flatten().is_some_and(|text| !["", "0", "0s"].contains(&text.as_str()));
    match ["explicit_max_ttl", "num_uses", "period"].into_iter().find(is_set) {
        Some(name) => Err(Refusal::invalid(format!("batch tokens cannot have {name:?} set")).recorded()),
        None => Ok(()),
    }
}

/// Returns the token's optional attributes: metadata, an entity, the batch type, no default policy. Returns `None` if it has
/// none.
async fn attributes(vault: &Vault, call: &Call, role: &Role, is_batch: bool) -> Result<Option<TokenAttributes>, Refusal> {
    let metadata = call.text_map("meta")?;
    if metadata.contains_key(TokenAttributes::PERIODIC) {
        return Err(
            Refusal::invalid(format!("the name {} in meta is reserved: choose another", TokenAttributes::PERIODIC)).recorded()
        );
    }
    let no_default = call.is_on("no_default_policy")? || role.has("no_default_policy");
    let alias = call.nonempty_text("entity_alias")?.map(|alias| alias.to_lowercase());
    if metadata.is_empty() && !no_default && !is_batch && alias.is_none() {
        return Ok(None);
    }
    let holder = match alias {
        Some(alias) => Some(alias_principal(vault, call, role, &alias).await?),
        None => None,
    };
    // The domain fills in the accessor when it creates the token.
    Ok(Some(TokenAttributes { holder, is_bare: no_default, is_batch, metadata, ..TokenAttributes::new(Accessor([0; 12])) }))
}

/// Returns the principal that links the token to the entity with this alias. If there is no such entity, creates one, provided
/// that the caller may create tokens for that name.
async fn alias_principal(vault: &Vault, call: &Call, role: &Role, alias: &str) -> Result<PrincipalName, Refusal> {
    if role.is_none() {
        return Err(Refusal::invalid("'entity_alias' is only allowed in combination with token role").recorded());
    }
    if !role.allows_alias(alias) {
        return Err(Refusal::invalid("invalid 'entity_alias' value").recorded());
    }
    let holder = token_principal(alias).map_err(|error| Refusal::invalid(error.to_string()).recorded())?;
    let is_new = vault.services.view().state.areas().entities.alias_for(&holder).is_none();
    if let Some(name) = holder.as_str().strip_prefix("token/").filter(|_| is_new) {
        vault.authorize(call, "tokens", "", name).await.map_err(|mut refusal| {
            if refusal.code == StatusCode::FORBIDDEN {
                refusal
                    .errors
                    .push(format!("a token with the alias {name:?} requires permission to create tokens for that name"));
            }
            refusal
        })?;
    }
    link_principal(vault, &Mount { kind: AuthType::Token, path: "token" }, holder.clone(), alias).await?;
    Ok(holder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_label_becomes_the_name_of_a_principal() {
        let names = ["terraform", "nightly build #7", " (ana)", "ü"].map(sanitize_name);
        assert_eq!(names, ["terraform", "nightly-build--7", "ana-", ""]);
        assert!(names.iter().all(|name| name.is_empty() || PrincipalName::parse(name).is_ok()));
    }

    #[test]
    fn a_token_of_a_namespace_reaches_no_mounts_of_others() {
        let staging = "staging".to_owned();
        assert_eq!(bound_environments(None, true, &[]), Vec::<String>::new());
        let made = |is_inside, own: &[String]| bound_environments(Some(&staging), is_inside, own).join(" ");
        assert_eq!([made(true, &[]), made(false, &[])], ["staging vault", "staging"]);
        assert_eq!(made(true, std::slice::from_ref(&staging)), "staging");
    }

    #[tokio::test]
    async fn a_token_may_have_a_text_that_is_long_enough_and_not_one_of_a_random_token() {
        for (id, shortest, is_chosen) in [
            ("", 12, Some(false)),
            ("root", 1, Some(true)),
            ("root", 12, None),
            ("00000000-0000", 12, Some(true)),
            ("hf_1", 1, None),
            ("a b", 1, None),
        ] {
            let read = custom_id(&Call::test_write(json!({ "id": id })).await, shortest);
            assert_eq!(read.ok().map(|text| text.is_some()), is_chosen, "{id:?} of {shortest}");
        }
    }
}
