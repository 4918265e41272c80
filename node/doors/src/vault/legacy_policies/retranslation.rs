//! Policies that are translated again, because mounts or environments have changed since somebody wrote them.

use super::translation::{
    AWAITS_MOUNT, DENIAL, DENIES, KNOWN, TRIES, Translated, about, check_mounts, enforce, pause, translated,
};
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::mounts::SHELF as MOUNTS;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, HOME, entry, mark, number};
use crate::vault::sys::policies::{NAMESPACE, SHELF, is_in_force, passed_on};
use node_domain::State;
use node_domain::decide::FOUNDER;
use node_domain::ids::{PolicyName, PrincipalName, Stamp};
use node_domain::policy::vault_settings::WRITERS;
use node_domain::policy::{Asking, Capabilities, Capability, Conditions, PathPattern, ROOT, Rule};
use node_services::api::policy_rules;
use proto::v1;
use std::collections::BTreeSet;

/// Says of a policy that all its denials are in force, and some of what it gives is not yet.
const HELD_BACK: &str = "held_back";

/// What of a policy is translated again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Whole,
    /// What it gives stays as it is.
    Denials,
}

/// Translates a policy again. It loses no denial, and gets those that its text has by now, whoever wrote that. What the text gives besides comes
/// into force as well, or the refusal says why it does not. `missing` are denials that do not count yet. Those of this policy are added if they
/// cannot be put in force, either.
async fn renew(vault: &Vault, call: &Call, (name, part): (&str, Part), missing: &mut Vec<Rule>) -> Result<(), Refusal> {
    let newest = vault.newest(SHELF, name);
    let read = async {
        let text = vault.shelved_text(call, SHELF, name).await?.ok_or_else(|| Refusal::bad("its text cannot be read"))?;
        let Translated { known, lines, mounts, rules } = translated(vault, call, &text)?;
        let rules = policy_rules::parse(&rules).map_err(|why| Refusal::bad(why.to_string()))?;
        Ok::<_, Refusal>((text, known, lines, mounts, rules))
    };
    let (text, known, lines, mounts, mut rules) = read.await.inspect_err(|_| missing.extend(unknown_denials(vault, name)))?;
    let before = rules_of(vault, name);
    if part == Part::Denials {
        // Where the text denies nothing in so many words, its denials only limit what it gives itself.
        let denies = !super::denied(&lines).is_empty();
        rules.retain(|rule| rule.deny && denies);
        rules.extend(before.iter().filter(|rule| !rule.deny).cloned());
    }
    let news = rules.iter().filter(|rule| !before.contains(rule)).cloned();
    let (denials, gifts): (Vec<Rule>, Vec<Rule>) = news.partition(|rule| rule.deny);
    if !could_change(vault, call, name) {
        let is_same = denials.is_empty() && gifts.is_empty();
        missing.extend(denials);
        return if is_same { Ok(()) } else { Err(Refusal::bad("you cannot change a policy that you hold")) };
    }
    let given = if gifts.is_empty() {
        Ok(())
    } else if gifts.iter().any(|gift| missing.iter().any(|denial| gift.may_meet(denial))) {
        Err(Refusal::bad("another policy may deny some of it, and has to be written again first"))
    } else {
        check_writers(vault, call, name).and_then(|()| check_mounts(vault, call, &lines, &mounts))
    };
    let is_held = given.is_err();
    if is_held && denials.is_empty() {
        return given;
    }
    let stays = |rule: &Rule| rule.deny || is_held || rules.contains(rule);
    let gifts = gifts.into_iter().filter(|_| !is_held);
    let renewed = denials.iter().cloned().chain(gifts).chain(before.into_iter().filter(stays));
    let renewed: Vec<v1::Rule> = renewed.map(|rule| policy_rules::show_rule(&rule)).collect();
    let awaits = is_held || (part == Part::Whole && super::awaits_mount(&lines, &mounts));
    let mut about = about(call, (known, awaits), &lines);
    about.extend(entry([(HELD_BACK, mark(is_held))]));
    about.extend(passed_on(vault, name).remove_entry(WRITERS));
    enforce(vault, call, (name, newest), renewed, about, &text).await.inspect_err(|_| missing.extend(denials))?;
    given
}

/// Refuses to give more by a text if somebody wrote it who could not do so himself by now: he may hold the policy.
fn check_writers(vault: &Vault, call: &Call, name: &str) -> Result<(), Refusal> {
    let view = vault.door.view();
    match vault.others_in(call, SHELF, name).into_iter().find(|who| !could_change_as(&view.state, who, name)) {
        Some(who) if who == FOUNDER => Err(Refusal::bad("a rotation schedule has changed its stored text")),
        Some(who) => Err(Refusal::bad(format!("{who} wrote it and may now hold it"))),
        None => Ok(()),
    }
}

/// Whether somebody of this name could change a policy. The cluster itself writes no text: a schedule that changes another field of the secret keeps
/// the text of somebody else.
fn could_change_as(state: &State, who: &str, policy: &str) -> bool {
    let parsed = PrincipalName::parse(who).ok().zip(PolicyName::parse(policy).ok());
    who == ROOT || (who != FOUNDER && parsed.is_some_and(|(who, policy)| state.could_change_as(&who, &policy)))
}

/// Whether the caller could change a policy, as far as this node knows. Refusals stand in the journal, and many of them raise an alert.
fn could_change(vault: &Vault, call: &Call, name: &str) -> bool {
    let ((credential, address), view) = (call.introduction(), vault.door.view());
    let token = credential.and_then(|hash| view.state.token(&hash)).zip(PolicyName::parse(name).ok());
    token.is_some_and(|(token, name)| {
        let asking = Asking { token, address, now: call.now, clock: call.clock, vault: None };
        let may_write = view.state.authorize(&asking, Capability::Policies, None, name.as_str()).is_ok();
        may_write && view.state.could_change(token, &name)
    })
}

/// The rules of a policy, as they are in force.
fn rules_of(vault: &Vault, name: &str) -> Vec<Rule> {
    let view = vault.door.view();
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    policy.map(|policy| policy.native_rules().to_vec()).unwrap_or_default()
}

/// Policies that count at a new mount once they are translated again.
pub(in crate::vault) fn awaiting(vault: &Vault) -> Vec<String> {
    let awaiting = vault.shelf(SHELF).into_iter().filter(|(_, kept)| kept.contains_key(AWAITS_MOUNT));
    awaiting.map(|(name, _)| name).collect()
}

/// Policies that await a mount and may lack the last change of mounts or environments, or were held back. Whoever made that change may not have been
/// allowed to write them, or has made it while somebody wrote them.
pub(in crate::vault) fn outdated(vault: &Vault) -> Vec<String> {
    let last = last_change(vault);
    let is_outdated = |kept: Entry| kept.contains_key(HELD_BACK) || may_lack(&kept, last);
    awaiting(vault).into_iter().filter(|name| vault.shelved(SHELF, name).is_some_and(is_outdated)).collect()
}

/// Whether the rules of a policy may come from a time before this change.
fn may_lack(kept: &Entry, change: Stamp) -> bool {
    if kept.contains_key(KNOWN) { number(kept, KNOWN) < change.0 } else { number(kept, "updated") <= change.as_ms() }
}

/// Whether something was mounted while the caller had a policy translated again. Another node that has mounted it may have left the policy to
/// this one.
fn is_outrun(vault: &Vault, call: &Call, name: &str) -> bool {
    let last = last_change(vault);
    let lacks_it = |kept: Entry| kept.contains_key(AWAITS_MOUNT) && may_lack(&kept, last);
    could_change(vault, call, name) && vault.shelved(SHELF, name).is_some_and(lacks_it)
}

/// When an environment was last made, or something mounted, changed or taken away. [`HOME`] does not count: it is made with the first policy, and
/// clients see it by its mounts alone.
fn last_change(vault: &Vault) -> Stamp {
    let view = vault.door.view();
    let shown = view.state.environments().filter(|environment| environment.about.name.as_str() != HOME);
    let made = shown.map(|environment| environment.about.created);
    made.chain(vault.changed(MOUNTS)).max().unwrap_or_default()
}

/// Policies that deny something at a path that may have come to lead elsewhere since they were translated.
fn misplaced(vault: &Vault) -> BTreeSet<String> {
    let (changed, last) = (vault.door.view().state.paths_changed(), last_change(vault));
    let change_at = |first: &str| if first == super::ANYWHERE { Some(last) } else { changed.get(first).copied() };
    let is_misplaced = |(name, kept): &(String, Entry)| {
        let change = match kept.get(DENIES) {
            Some(places) => places.split('/').filter_map(change_at).max(),
            None => may_deny(vault, name).then_some(last),
        };
        change.is_some_and(|change| may_lack(kept, change))
    };
    vault.shelf(SHELF).into_iter().filter(is_misplaced).map(|(name, _)| name).collect()
}

/// Translates these policies again after a change of mounts or environments, and the denials of all others that lead elsewhere by now. Warnings
/// tell of those for which this failed.
pub(in crate::vault) async fn put_again(vault: &Vault, call: &Call, concerned: Vec<String>) -> Vec<String> {
    let (mut warnings, mut missing, mut is_left) = (Vec::new(), Vec::new(), false);
    let concerned: BTreeSet<String> = concerned.into_iter().collect();
    let mut names: Vec<String> = concerned.union(&misplaced(vault)).cloned().collect();
    // Policies that deny something come first, and of these the ones that the caller cannot change. If one of their denials cannot be put in force,
    // the policies after them do not give what it would deny.
    names.sort_by_cached_key(|name| if may_deny(vault, name) { u8::from(could_change(vault, call, name)) } else { 2 });
    for name in names {
        let _alone = vault.policies.lock().await;
        // A policy that was changed by other means since then stays as it is.
        let Some(kept) = vault.shelved(SHELF, &name).filter(|kept| is_in_force(vault, &name, kept)) else { continue };
        // Whoever may not write a policy does not learn its name.
        if vault.check_may(call, "policies", "", &name).await.is_err() {
            is_left = true;
            missing.extend(unknown_denials(vault, &name));
            continue;
        }
        let is_whole = concerned.contains(&name) || kept.contains_key(AWAITS_MOUNT);
        let part = if is_whole { Part::Whole } else { Part::Denials };
        let call = &call.within(kept.get(NAMESPACE).cloned());
        let (found, mut tries) = (missing.len(), TRIES);
        let renewed = loop {
            tries -= 1;
            match renew(vault, call, (name.as_str(), part), &mut missing).await {
                // Another node has the policy in hand, too.
                Err(refusal) if refusal.is_mismatch && tries > 0 => pause().await,
                Ok(()) if tries > 0 && is_outrun(vault, call, &name) => {}
                renewed => break renewed,
            }
            missing.truncate(found);
        };
        if let Err(refusal) = renewed {
            let why = refusal.errors.join("; ");
            warnings
                .push(format!("policy {name:?} must be written again to apply to the current mounts and environments: {why}"));
        }
    }
    if is_left {
        let others =
            "policies that you may not write may also have to be written again to apply to the current mounts and environments";
        warnings.push(others.to_owned());
    }
    warnings
}

/// Whether a policy denies something, or its text does at a mount that comes later.
fn may_deny(vault: &Vault, name: &str) -> bool {
    let kept = vault.shelved(SHELF, name).unwrap_or_default();
    match kept.get(DENIES) {
        Some(places) => places != "/",
        None => kept.get(AWAITS_MOUNT).is_some_and(|word| word == DENIAL) || rules_of(vault, name).iter().any(|rule| rule.deny),
    }
}

/// Stands for the denials of a policy whose text is not translated: they can be about anything.
fn unknown_denials(vault: &Vault, name: &str) -> Option<Rule> {
    let (path, capabilities, conditions) = (PathPattern::every(), Capabilities::EVERY, Conditions::default());
    may_deny(vault, name).then_some(Rule { environment: None, path, capabilities, deny: true, conditions })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_mounted_while_a_policy_is_written_is_not_in_it() {
        // It was translated at 5 ms, and put in force at 9 ms.
        let kept = entry([("updated", "9".into()), (KNOWN, "5000".into())]);
        assert_eq!([4_999, 5_000, 5_001, 9_001].map(|at| may_lack(&kept, Stamp(at))), [false, false, true, true]);
        let of_earlier_release = entry([("updated", "9".into())]);
        assert_eq!([8_999, 9_000].map(|at| may_lack(&of_earlier_release, Stamp(at))), [false, true]);
    }

    #[test]
    fn a_schedule_makes_nobody_forget_who_wrote_a_policy() {
        let state = State::empty([7; 16]);
        let could = ["root", "eve", FOUNDER, "?"].map(|who| could_change_as(&state, who, "app"));
        assert_eq!(could, [true, true, false, false]);
    }
}
