//! Retranslates policies after mounts or environments have changed.

use super::translation::{
    AS_OF, ATTEMPTS_MAX, AWAITS_MOUNT, DENIAL, DENIES, Translation, back_off, build_metadata, check_mounts, enforce,
    translate_text,
};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::MOUNT_KIND as MOUNTS;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, VAULT_ENV, encode_flag, entry, number};
use crate::vault::sys::policies::{NAMESPACE, POLICY_KIND, entry_with_authors, is_text_current};
use node_domain::State;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::ids::{PolicyName, PrincipalName, Stamp};
use node_domain::policy::vault_settings::WRITERS;
use node_domain::policy::{AccessContext, Capabilities, Capability, Conditions, PathPattern, ROOT, Rule};
use node_services::api::policy_rules;
use proto::v1;
use std::collections::BTreeSet;

/// Marks a policy whose denials are all enforced, but some of whose grants are not yet.
const HELD_BACK: &str = "held_back";

/// How much of a policy is retranslated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    Whole,
    /// Only denials. Grants are unchanged.
    Denials,
}

/// Retranslates a policy. It keeps all its denials and gains those that its text now implies, regardless of the author. New
/// grants also take effect, or the error explains why not. `missing` collects denials that are not enforced yet, including this
/// policy's if they cannot be applied.
async fn retranslate(vault: &Vault, call: &Call, name: &str, extent: Extent, missing: &mut Vec<Rule>) -> Result<(), Refusal> {
    let newest = vault.entry_version(POLICY_KIND, name);
    let read = async {
        let text = vault.entry_text(call, POLICY_KIND, name).await?.ok_or_else(|| Refusal::invalid("its text cannot be read"))?;
        let Translation { as_of, paths, mounts, rules } = translate_text(vault, call, &text)?;
        let rules = policy_rules::parse(&rules).map_err(|why| Refusal::invalid(why.to_string()))?;
        Ok::<_, Refusal>((text, as_of, paths, mounts, rules))
    };
    let (text, as_of, paths, mounts, mut rules) = read.await.inspect_err(|_| missing.extend(unknown_denials(vault, name)))?;
    let before = current_rules(vault, name);
    if extent == Extent::Denials {
        // If the text has no explicit denial, its deny rules only narrow its own grants.
        let denies = !super::denied_roots(&paths).is_empty();
        rules.retain(|rule| rule.deny && denies);
        rules.extend(before.iter().filter(|rule| !rule.deny).cloned());
    }
    let added = rules.iter().filter(|rule| !before.contains(rule)).cloned();
    let (denials, grants): (Vec<Rule>, Vec<Rule>) = added.partition(|rule| rule.deny);
    if !could_change(vault, call, name) {
        let is_same = denials.is_empty() && grants.is_empty();
        missing.extend(denials);
        return if is_same { Ok(()) } else { Err(Refusal::invalid("you cannot change a policy that you hold")) };
    }
    let grant_check = if grants.is_empty() {
        Ok(())
    } else if grants.iter().any(|grant| missing.iter().any(|denial| grant.may_overlap(denial))) {
        Err(Refusal::invalid("another policy may deny some of it, and has to be written again first"))
    } else {
        check_writers(vault, call, name).and_then(|()| check_mounts(vault, call, &paths, &mounts))
    };
    let is_held = grant_check.is_err();
    if is_held && denials.is_empty() {
        return grant_check;
    }
    let stays = |rule: &Rule| rule.deny || is_held || rules.contains(rule);
    let grants = grants.into_iter().filter(|_| !is_held);
    let updated = denials.iter().cloned().chain(grants).chain(before.into_iter().filter(stays));
    let updated: Vec<v1::Rule> = updated.map(|rule| policy_rules::rule_to_proto(&rule)).collect();
    let awaits = is_held || (extent == Extent::Whole && super::awaits_mount(&paths, &mounts));
    let mut metadata = build_metadata(call, as_of, awaits, &paths);
    metadata.extend(entry([(HELD_BACK, encode_flag(is_held))]));
    metadata.extend(entry_with_authors(vault, name).remove_entry(WRITERS));
    enforce(vault, call, name, newest, updated, metadata, &text).await.inspect_err(|_| missing.extend(denials))?;
    grant_check
}

/// Rejects new grants if an author of the text could no longer change the policy, for example because they now hold it.
fn check_writers(vault: &Vault, call: &Call, name: &str) -> Result<(), Refusal> {
    let view = vault.services.view();
    match vault.other_authors(call, POLICY_KIND, name).into_iter().find(|author| !could_change_as(&view.state, author, name)) {
        Some(author) if author == SYSTEM_PRINCIPAL => Err(Refusal::invalid("a rotation schedule has changed its stored text")),
        Some(author) => Err(Refusal::invalid(format!("{author} wrote it and may now hold it"))),
        None => Ok(()),
    }
}

/// Whether this principal could change a policy. The cluster never authors a text: when a schedule rotates another field of the
/// secret, the text is still another principal's.
fn could_change_as(state: &State, author: &str, policy: &str) -> bool {
    let parsed = PrincipalName::parse(author).ok().zip(PolicyName::parse(policy).ok());
    author == ROOT
        || (author != SYSTEM_PRINCIPAL && parsed.is_some_and(|(author, policy)| state.could_change_as(&author, &policy)))
}

/// Whether the caller could change a policy, according to local state. This avoids denials, which are audited and raise an alert
/// when frequent.
fn could_change(vault: &Vault, call: &Call, name: &str) -> bool {
    let (credential, address) = call.token_and_ip();
    let view = vault.services.view();
    let token = credential.and_then(|hash| view.state.token(&hash)).zip(PolicyName::parse(name).ok());
    token.is_some_and(|(token, name)| {
        let access = AccessContext { token, address, now: call.now, clock: call.clock, vault: None };
        let may_write = view.state.authorize(&access, Capability::Policies, None, name.as_str()).is_ok();
        may_write && view.state.could_change(token, &name)
    })
}

/// Returns the native rules of a policy that are currently enforced.
fn current_rules(vault: &Vault, name: &str) -> Vec<Rule> {
    let view = vault.services.view();
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    policy.map(|policy| policy.native_rules().to_vec()).unwrap_or_default()
}

/// Returns the policies that may apply to a new mount once they are retranslated.
pub(in crate::vault) fn pending_policies(vault: &Vault) -> Vec<String> {
    let pending = vault.entries(POLICY_KIND).into_iter().filter(|(_, stored)| stored.contains_key(AWAITS_MOUNT));
    pending.map(|(name, _)| name).collect()
}

/// Returns the pending policies that were held back, or may predate the last change of mounts or environments. The user who made
/// that change may have lacked permission to write them, or raced with their author.
pub(in crate::vault) fn outdated_policies(vault: &Vault) -> Vec<String> {
    let last = last_change(vault);
    let is_outdated = |stored: Entry| stored.contains_key(HELD_BACK) || may_predate(&stored, last);
    pending_policies(vault).into_iter().filter(|name| vault.entry(POLICY_KIND, name).is_some_and(is_outdated)).collect()
}

/// Whether a policy's rules may have been translated before this change.
fn may_predate(stored: &Entry, change: Stamp) -> bool {
    if stored.contains_key(AS_OF) { number(stored, AS_OF) < change.0 } else { number(stored, "updated") <= change.as_ms() }
}

/// Whether a mount changed while the caller was retranslating a policy. The node that made that change may have skipped the
/// policy, so this node must translate it again.
fn is_stale_again(vault: &Vault, call: &Call, name: &str) -> bool {
    let last = last_change(vault);
    let is_stale = |stored: Entry| stored.contains_key(AWAITS_MOUNT) && may_predate(&stored, last);
    could_change(vault, call, name) && vault.entry(POLICY_KIND, name).is_some_and(is_stale)
}

/// Returns when an environment was last created, or a mount enabled, changed or disabled. [`VAULT_ENV`] is ignored: it is created with
/// the first policy, and clients see only its mounts.
fn last_change(vault: &Vault) -> Stamp {
    let view = vault.services.view();
    let visible = view.state.environments().filter(|environment| environment.metadata.name.as_str() != VAULT_ENV);
    let created = visible.map(|environment| environment.metadata.created);
    created.chain(vault.last_changed(MOUNTS)).max().unwrap_or_default()
}

/// Returns the policies that deny a path whose target may have changed since they were translated.
fn with_stale_denials(vault: &Vault) -> BTreeSet<String> {
    let changed = vault.services.view().state.paths_changed();
    let last = last_change(vault);
    let change_at = |first: &str| if first == super::ANYWHERE { Some(last) } else { changed.get(first).copied() };
    let is_stale = |(name, stored): &(String, Entry)| {
        let change = match stored.get(DENIES) {
            Some(roots) => roots.split('/').filter_map(change_at).max(),
            None => may_deny(vault, name).then_some(last),
        };
        change.is_some_and(|change| may_predate(stored, change))
    };
    vault.entries(POLICY_KIND).into_iter().filter(is_stale).map(|(name, _)| name).collect()
}

/// Retranslates the `affected` policies after a change of mounts or environments, and the stale denials of all others. Returns
/// warnings about those that failed.
pub(in crate::vault) async fn retranslate_all(vault: &Vault, call: &Call, affected: Vec<String>) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut missing = Vec::new();
    let mut has_skipped = false;
    let affected: BTreeSet<String> = affected.into_iter().collect();
    let mut names: Vec<String> = affected.union(&with_stale_denials(vault)).cloned().collect();
    // Policies with denials come first, starting with those that the caller cannot change. If one of their denials cannot be
    // enforced, later policies do not grant what it would deny.
    names.sort_by_cached_key(|name| if may_deny(vault, name) { u8::from(could_change(vault, call, name)) } else { 2 });
    for name in names {
        let _guard = vault.policy_lock.lock().await;
        // A policy that was changed by other means since then stays as it is.
        let Some(stored) = vault.entry(POLICY_KIND, &name).filter(|stored| is_text_current(vault, &name, stored)) else {
            continue;
        };
        // A caller who may not write a policy must not learn its name.
        if vault.authorize(call, "policies", "", &name).await.is_err() {
            has_skipped = true;
            missing.extend(unknown_denials(vault, &name));
            continue;
        }
        let is_whole = affected.contains(&name) || stored.contains_key(AWAITS_MOUNT);
        let extent = if is_whole { Extent::Whole } else { Extent::Denials };
        let call = &call.with_namespace(stored.get(NAMESPACE).cloned());
        let missing_len = missing.len();
        let mut tries = ATTEMPTS_MAX;
        let result = loop {
            tries -= 1;
            match retranslate(vault, call, name.as_str(), extent, &mut missing).await {
                // Another node is updating the same policy.
                Err(refusal) if refusal.is_cas_mismatch && tries > 0 => back_off().await,
                Ok(()) if tries > 0 && is_stale_again(vault, call, &name) => {}
                result => break result,
            }
            missing.truncate(missing_len);
        };
        if let Err(refusal) = result {
            let why = refusal.errors.join("; ");
            warnings
                .push(format!("policy {name:?} must be written again to apply to the current mounts and environments: {why}"));
        }
    }
    if has_skipped {
        let others =
            "policies that you may not write may also have to be written again to apply to the current mounts and environments";
        warnings.push(others.to_owned());
    }
    warnings
}

/// Whether a policy denies anything, now or at a future mount.
fn may_deny(vault: &Vault, name: &str) -> bool {
    let stored = vault.entry(POLICY_KIND, name).unwrap_or_default();
    match stored.get(DENIES) {
        Some(roots) => roots != "/",
        None => {
            stored.get(AWAITS_MOUNT).is_some_and(|word| word == DENIAL) || current_rules(vault, name).iter().any(|rule| rule.deny)
        }
    }
}

/// Returns a deny-all rule that represents the denials of an untranslated policy, since they could cover anything.
fn unknown_denials(vault: &Vault, name: &str) -> Option<Rule> {
    let path = PathPattern::every();
    let capabilities = Capabilities::EVERY;
    let conditions = Conditions::default();
    may_deny(vault, name).then_some(Rule { environment: None, path, capabilities, deny: true, conditions })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_mounted_while_a_policy_is_written_is_not_in_it() {
        // It was translated at 5 ms, and put in force at 9 ms.
        let kept = entry([("updated", "9".into()), (AS_OF, "5000".into())]);
        assert_eq!([4_999, 5_000, 5_001, 9_001].map(|at| may_predate(&kept, Stamp(at))), [false, false, true, true]);
        let of_earlier_release = entry([("updated", "9".into())]);
        assert_eq!([8_999, 9_000].map(|at| may_predate(&of_earlier_release, Stamp(at))), [false, true]);
    }

    #[test]
    fn a_schedule_makes_nobody_forget_who_wrote_a_policy() {
        let state = State::empty([7; 16]);
        let could = ["root", "eve", SYSTEM_PRINCIPAL, "?"].map(|who| could_change_as(&state, who, "app"));
        assert_eq!(could, [true, true, false, false]);
    }
}
