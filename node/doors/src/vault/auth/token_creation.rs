//! `auth/token/create`: new tokens, made by the holder of another.

use super::entities::{Holder, meet_as};
use super::grants::named_policies;
use super::token_roles::Role;
use super::{DEFAULT, Mount, ROOT, await_policies, granted};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{Entry, HOME, number};
use crate::vault::sys::policies::is_inside;
use axum::http::StatusCode;
use node_core::engine::barrier::{TOKEN_PREFIX, new_token};
use node_domain::identity::{TokenNote, token_principal};
use node_domain::ids::{Accessor, PrincipalName};
use node_domain::limits::NAME_BYTES_MAX;
use node_domain::operation::CONTROLS_LEVEL;
use node_domain::policy::vault_settings::ORPHANS;
use node_services::api::tokens::make_token;
use proto::v1;
use serde_json::Value;
use std::collections::BTreeSet;
use zeroize::Zeroizing;

/// Maximum length of a token's text that somebody chooses, in bytes.
const OWN_BYTES_MAX: usize = 256;

/// What whoever chooses the text of a token is told.
const GUESSABLE: &str = "a custom token ID can be guessed, and wrong guesses cause no lockout: omit id to get a random token";

const LONGEST_MS: u64 = LEASE_SECONDS * 1000;

/// The text that a client chooses for its token. It needs at least `shortest` characters, because whoever guesses it has the
/// token.
fn own_text(call: &Call, shortest: usize) -> Result<Option<Zeroizing<String>>, Refusal> {
    let Some(text) = call.nonempty_text("id")?.map(Zeroizing::new) else { return Ok(None) };
    if !(shortest..=OWN_BYTES_MAX).contains(&text.len()) || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Refusal::bad(format!(
            "a token ID must have {shortest} to {OWN_BYTES_MAX} printable ASCII characters, and no spaces"
        )));
    }
    if text.starts_with(TOKEN_PREFIX) {
        return Err(Refusal::bad(format!("a custom token ID must not begin with {TOKEN_PREFIX}")));
    }
    Ok(Some(text))
}

/// In whose name the token is made. In Vault that is a label, which takes no right: whoever may make no tokens for others makes one in his own
/// name.
async fn principal(vault: &Vault, call: &Call, own: &v1::Token) -> Result<String, Refusal> {
    let named = call.text("display_name")?.map(|label| spelt(&label)).filter(|name| !name.is_empty() && *name != own.principal);
    let Some(named) = named else { return Ok(own.principal.clone()) };
    if own.policies.iter().any(|policy| policy == ROOT) {
        return Ok(named);
    }
    match vault.check_may(call, "tokens", "", &named).await {
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => {
            // Vault's clients send `token` unless they are told a name.
            if named != "token" {
                call.warn("display_name was not used: the caller may create tokens only in its own name");
            }
            Ok(own.principal.clone())
        }
        checked => checked.map(|()| named),
    }
}

/// The name of a token that root makes for somebody without saying for whom. If it were called root, it could make no others, and what its holder
/// writes would pass for root's.
fn name_of(vault: &Vault, text: &str) -> String {
    format!("token-{}", Accessor::of(&vault.door.sealing.token_hash(text)))
}

/// A label as the name of a principal: what does not fit becomes a hyphen.
fn spelt(label: &str) -> String {
    let fits = |sign: char| sign.is_ascii_alphanumeric() || "-_.@:/".contains(sign);
    let all = label.chars().map(|sign| if fits(sign) { sign } else { '-' });
    all.skip_while(|sign| !sign.is_ascii_alphanumeric()).take(NAME_BYTES_MAX).collect()
}

/// Where a new token counts: in the namespace in which it is made. What somebody has mounted there stands in the environment [`HOME`]. So a token
/// that gives nothing outside its namespace (`is_inside`) counts in that, too, if that of its maker (`own`) does.
fn environments(namespace: Option<&String>, is_inside: bool, own: &[String]) -> Vec<String> {
    let Some(namespace) = namespace else { return Vec::new() };
    let is_everywhere = own.is_empty() || own.iter().any(|name| name == HOME);
    let home = (is_everywhere && is_inside).then(|| HOME.to_owned());
    std::iter::once(namespace.clone()).chain(home).collect()
}

pub(super) async fn create(vault: &Vault, call: &Call, role: Option<&str>, is_orphan: bool) -> Result<Answer, Refusal> {
    call.refuse_any(&["bound_cidrs", "token_bound_cidrs"], "Create the token with a token role that has token_bound_cidrs")?;
    let text = own_text(call, vault.door.authn.passwords.characters_min())?;
    let own = vault.recognize(call).await?;
    let (is_alone, acl_sudo) = (call.is_on("no_parent")?, vault.acl_sudo(call));
    check_sudo(vault, call, &own, text.is_some()).await?;
    let principal = principal(vault, call, &own).await?;
    let role = match role {
        Some(name) => {
            vault.check_may(call, "tokens", "", &principal).await?;
            Role::of(vault, call, name).ok_or_else(|| Refusal::bad(format!("unknown role {name}")).recorded())?
        }
        None => Role::default(),
    };
    let is_batch = role.is_batch(call.text("type")?)?;
    if is_batch {
        check_batch(call)?;
    }
    let note = note(vault, call, &role, is_batch).await?;
    // A request that names neither policies nor a role asks for all that the maker's own token gives.
    let roles = if call.field("policies").is_none() && role.is_none() { own.roles.clone() } else { Vec::new() };
    let mut policies = policies(vault, call, &role, &own, note.as_ref())?;
    let is_held =
        |name: &String| name == DEFAULT || own.policies.contains(name) || Holder::of(vault, &own).policies.contains(name);
    let has_role_policies = role.limits_policies(call);
    if acl_sudo == Some(false) && !has_role_policies && own.roles.is_empty() && !policies.iter().all(is_held) {
        let why = "child policies must be subset of parent";
        return Err(Refusal::bad(why).for_lack_of(crate::vault::reply::Denial::of_request("grant", why)));
    }
    // With roles, the policies are those of the maker, which exist, and there may be none.
    if roles.is_empty() {
        await_policies(vault, call, &mut policies).await?;
    }
    let is_root = policies == [ROOT];
    if is_batch && is_root {
        return Err(Refusal::bad("batch tokens cannot be root tokens").recorded());
    }
    let times = Times::of(call, &role, &vault.shelved(super::SHELF, "token").unwrap_or_default(), is_root)?;
    let uses = [call.number("num_uses")?.filter(|uses| *uses > 0), role.number("num_uses")].into_iter().flatten().min();
    // Roles and entities have policies of the whole cluster.
    let is_inside = roles.is_empty()
        && note.as_ref().is_none_or(|note| note.holder.is_none())
        && call.namespace.as_ref().is_some_and(|namespace| policies.iter().all(|policy| is_inside(vault, namespace, policy)));
    let is_chosen = text.is_some();
    let text = text.unwrap_or_else(|| new_token(vault.door.sealing.entropy()));
    let asked = v1::CreateTokenRequest {
        principal: if principal == ROOT && !is_root { name_of(vault, &text) } else { principal },
        roles,
        ttl_ms: times.ttl_ms,
        renewal_ms: if times.is_renewable && !is_batch { times.ttl_ms } else { 0 },
        ttl_ms_max: times.ttl_ms_max,
        uses_max: u32::try_from(uses.unwrap_or(0)).unwrap_or(u32::MAX),
        networks: role.list("token_bound_cidrs"),
        environments: environments(call.namespace.as_ref(), is_inside, &own.environments),
        orphan: is_orphan || is_alone || role.has("orphan"),
        policies,
        ..Default::default()
    };
    let note = times.noted(vault, note);
    let made = make_token(&vault.door, vault.asked_by(call, &call.token, asked), text, note).await?;
    let token = made.details.unwrap_or_default();
    let mut answer = granted(vault, &made.token, &token, Value::Null, call.now);
    if let Answer::Enveloped(envelope) = &mut answer {
        envelope.warnings.extend(is_chosen.then(|| GUESSABLE.to_owned()));
    }
    Ok(answer)
}

/// Refuses the options that need `sudo` if the caller lacks it.
async fn check_sudo(vault: &Vault, call: &Call, own: &v1::Token, has_id: bool) -> Result<(), Refusal> {
    let holds_root = own.policies.iter().any(|policy| policy == ROOT);
    let is_alone = call.is_on("no_parent")?;
    let needs_sudo = |what: &str| {
        let why = format!("root or sudo privileges required to {what}");
        Refusal::bad(&why).for_lack_of(crate::vault::reply::Denial::of_request("tokens", why))
    };
    let acl_sudo = vault.acl_sudo(call);
    if has_id && !holds_root && acl_sudo != Some(true) {
        return Err(needs_sudo("specify token id"));
    }
    if is_alone && !holds_root && (acl_sudo == Some(false) || vault.check_may(call, "identities", HOME, ORPHANS).await.is_err()) {
        return Err(needs_sudo("create orphan token"));
    }
    if acl_sudo == Some(false) && call.span_ms("period")?.is_some_and(|ms| ms > 0) {
        return Err(needs_sudo("create periodic token"));
    }
    Ok(())
}

/// The policies of the new token. A request without any gives it all those of its maker.
fn policies(vault: &Vault, call: &Call, role: &Role, own: &v1::Token, note: Option<&TokenNote>) -> Result<Vec<String>, Refusal> {
    // Those of the maker's entity, too: the new token does not belong to that entity.
    let of_maker = || own.policies.iter().cloned().chain(Holder::of(vault, own).policies).collect::<BTreeSet<_>>();
    let mut policies = role.choose(named_policies(call, &["policies"])?, || of_maker().into_iter().collect())?;
    if note.is_some_and(|note| note.is_bare) {
        policies.retain(|policy| policy != DEFAULT);
    }
    Ok(policies)
}

/// How long a token lasts.
struct Times {
    ttl_ms: u64,
    /// 0 where it lasts for as long as it is renewed.
    ttl_ms_max: u64,
    is_renewable: bool,
    is_periodic: bool,
}

impl Times {
    /// `mount` has the settings of `auth/token`.
    fn of(call: &Call, role: &Role, mount: &Entry, is_root: bool) -> Result<Times, Refusal> {
        let span = |name: &str| Ok::<_, Refusal>(call.span_ms(name)?.filter(|ms| *ms > 0));
        let capped = [role.number("explicit_max_ttl"), span("explicit_max_ttl")?].into_iter().flatten().min();
        let period = role.number("period").or(span("period")?);
        let ttl_ms = span("ttl")?.or(span("lease")?);
        let tuned = |name: &str| Some(number(mount, name).saturating_mul(1000)).filter(|ms| *ms > 0);
        let (default_ms, max_ms) = (tuned("default_lease_ttl").unwrap_or(LONGEST_MS), tuned("max_lease_ttl"));
        let lasts = period.or(ttl_ms).or((!is_root || capped.is_some()).then_some(default_ms));
        let lasts = lasts.map(|ms| ms.min(max_ms.unwrap_or(u64::MAX)));
        let usual = if is_root { max_ms.filter(|_| lasts.is_some()) } else { max_ms.or(Some(LONGEST_MS)) };
        let longest = capped.or(usual.filter(|_| period.is_none()));
        let ttl_ms = lasts.map_or(0, |ms| ms.min(longest.unwrap_or(u64::MAX)));
        let is_renewable = call.flag("renewable")?.unwrap_or(true) && ttl_ms > 0 && !role.has("not_renewable");
        Ok(Times { ttl_ms, ttl_ms_max: longest.unwrap_or(0), is_renewable, is_periodic: period.is_some() })
    }

    /// Adds [`TokenNote::PERIODIC`], unless the token has a maximum and no period, as most have.
    fn noted(&self, vault: &Vault, note: Option<TokenNote>) -> Option<TokenNote> {
        if !self.is_renewable || (!self.is_periodic && self.ttl_ms_max > 0) {
            return note;
        }
        if vault.door.view().state.members().level() < CONTROLS_LEVEL {
            return note;
        }
        let mut note = note.unwrap_or_else(|| TokenNote::new(Accessor([0; 12])));
        note.metadata.insert(TokenNote::PERIODIC.to_owned(), self.is_periodic.to_string());
        Some(note)
    }
}

/// Refuses settings that batch tokens cannot have.
fn check_batch(call: &Call) -> Result<(), Refusal> {
    let is_set = |name: &&str| call.text(name).ok().flatten().is_some_and(|text| !["", "0", "0s"].contains(&text.as_str()));
    match ["explicit_max_ttl", "num_uses", "period"].into_iter().find(is_set) {
        Some(name) => Err(Refusal::bad(format!("batch tokens cannot have {name:?} set")).recorded()),
        None => Ok(()),
    }
}

/// The note for what only some tokens have: metadata, an entity, a type, no default policy. `None` where the request has nothing
/// of it.
async fn note(vault: &Vault, call: &Call, role: &Role, is_batch: bool) -> Result<Option<TokenNote>, Refusal> {
    let metadata = call.named_texts("meta")?;
    if metadata.contains_key(TokenNote::PERIODIC) {
        return Err(Refusal::bad(format!("the name {} in meta is reserved: choose another", TokenNote::PERIODIC)).recorded());
    }
    let is_bare = call.is_on("no_default_policy")? || role.has("no_default_policy");
    let alias = call.nonempty_text("entity_alias")?.map(|alias| alias.to_lowercase());
    if metadata.is_empty() && !is_bare && !is_batch && alias.is_none() {
        return Ok(None);
    }
    vault.check_entities("tokens can have metadata, an alias, a type, or no default policy")?;
    let holder = match alias {
        Some(alias) => Some(holder(vault, call, role, &alias).await?),
        None => None,
    };
    // The domain fills in the accessor when it makes the token.
    Ok(Some(TokenNote { holder, is_bare, is_batch, metadata, ..TokenNote::new(Accessor([0; 12])) }))
}

/// The principal that ties the token to the entity with this alias. Where no entity has the alias, a new one gets it, if the caller may make tokens
/// in that name.
async fn holder(vault: &Vault, call: &Call, role: &Role, alias: &str) -> Result<PrincipalName, Refusal> {
    if role.is_none() {
        return Err(Refusal::bad("'entity_alias' is only allowed in combination with token role").recorded());
    }
    if !role.allows_alias(alias) {
        return Err(Refusal::bad("invalid 'entity_alias' value").recorded());
    }
    let holder = token_principal(alias).map_err(|bad| Refusal::bad(bad.to_string()).recorded())?;
    let is_new = vault.door.view().state.areas().entities.login_of(&holder).is_none();
    if let Some(name) = holder.as_str().strip_prefix("token/").filter(|_| is_new) {
        vault.check_may(call, "tokens", "", name).await.map_err(|mut refusal| {
            if refusal.code == StatusCode::FORBIDDEN {
                refusal
                    .errors
                    .push(format!("a token with the alias {name:?} requires permission to create tokens for that name"));
            }
            refusal
        })?;
    }
    meet_as(vault, &Mount { kind: "token", path: "token" }, holder.clone(), alias).await?;
    Ok(holder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_label_becomes_the_name_of_a_principal() {
        let names = ["terraform", "nightly build #7", " (ana)", "ü"].map(spelt);
        assert_eq!(names, ["terraform", "nightly-build--7", "ana-", ""]);
        assert!(names.iter().all(|name| name.is_empty() || PrincipalName::parse(name).is_ok()));
    }

    #[test]
    fn a_token_of_a_namespace_reaches_no_mounts_of_others() {
        let staging = "staging".to_owned();
        assert_eq!(environments(None, true, &[]), Vec::<String>::new());
        let made = |is_inside, own: &[String]| environments(Some(&staging), is_inside, own).join(" ");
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
            let read = own_text(&Call::writing(json!({ "id": id })).await, shortest);
            assert_eq!(read.ok().map(|text| text.is_some()), is_chosen, "{id:?} of {shortest}");
        }
    }
}
