//! Keeps role ids out of the journal. A role with `bind_secret_id=false` logs in by its role id alone, which makes the id a credential.
//!
//! The log and the state need the ids, so only the journal's copy of an event is masked. Every node computes that copy itself, also
//! from old logs, and all must get the same bytes. The leader therefore flags each decision that is to be masked, and does so only when
//! all members understand the flag. What [`masked`] returns for an event is part of the stored format and must not change.
//!
//! The flag is the byte 0x01 at the start of the decision's `source`. Audit records omit that byte.

use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent, EntryBody};
use crate::event::Event;
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::vault_settings::{MACHINES, ROLE_ID, ROLE_IDS, VAULT_ENV};
use crate::secret::MetadataPatch;
use crate::stored::rejections::mask_second_permission;
use std::sync::Arc;

/// Prefixes a decision's `source` if its events are masked in the journal. The stored format cannot gain a field for this.
pub(crate) const FLAG: char = '\u{1}';
/// What the journal shows instead of a role id.
pub const MASK: &str = "~masked";
/// How the accessors of AppRole mounts start. The name of an alias there is a role id.
const APPROLE_ACCESSOR: &str = "approle_";
/// Bytes of a generated role id that are random. The rest is a checksum of them.
const RANDOM_BYTES: usize = 12;

/// Adds the checksum that [`is_unrecorded`] recognizes to a random role id. Use it if the machine's creation will be masked.
#[must_use]
pub fn mark_unrecorded(mut random: [u8; 16]) -> [u8; 16] {
    let checksum = blake3::derive_key("holdfast/v1/unrecorded-role-id", &random[..RANDOM_BYTES]);
    random[RANDOM_BYTES..].copy_from_slice(&checksum[..16 - RANDOM_BYTES]);
    random
}

/// Whether a generated role id was created after the journal stopped recording them. One older id in 2^32 passes by chance.
#[must_use]
pub fn is_unrecorded(role_id: &[u8; 16]) -> bool {
    mark_unrecorded(*role_id) == *role_id
}

/// The event without its role ids, or `None` if it has none.
#[must_use]
pub fn masked(event: &Event) -> Option<Event> {
    if !may_contain_role_id(event) {
        return None;
    }
    let mut masked = event.clone();
    match &mut masked {
        Event::SecretVersionAdded { path, about: metadata, .. } | Event::SecretMetadataChanged { path, about: metadata, .. } => {
            mask_path(path);
            mask_metadata(metadata);
        }
        Event::SecretVersionsDeleted { path, .. }
        | Event::SecretVersionsUndeleted { path, .. }
        | Event::SecretVersionsDestroyed { path, .. }
        | Event::SecretForwarded { path, .. }
        | Event::SecretCompared { path, .. }
        | Event::SecretRead { path, .. } => mask_path(path),
        Event::SecretMoved { from, to, .. } | Event::SecretRenamed { from, to, .. } => [from, to].into_iter().for_each(mask_path),
        Event::Refused { subject, rejection, .. } => rejection.texts().into_iter().chain([subject]).for_each(mask_text),
        Event::Observed { subject: text, .. }
        | Event::AnsweredAgain { subject: text, .. }
        | Event::Guard(GuardEvent::AlertRaised { text, .. } | GuardEvent::AlertRaisedWithFacts { text, .. }) => mask_text(text),
        Event::Identity(IdentityEvent::MachineCreated { machine }) => machine.role_id = [0; 16],
        Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => changes.iter_mut().for_each(mask_alias),
        _ => {}
    }
    (masked != *event).then_some(masked)
}

/// A quick check that avoids cloning most events.
fn may_contain_role_id(event: &Event) -> bool {
    let is_setting = |environment: &EnvironmentName, path: &SecretPath| {
        environment.as_str() == VAULT_ENV && [ROLE_IDS, MACHINES].iter().any(|folder| path.as_str().starts_with(folder))
    };
    match event {
        Event::SecretVersionAdded { environment, path, .. }
        | Event::SecretMetadataChanged { environment, path, .. }
        | Event::SecretVersionsDeleted { environment, path, .. }
        | Event::SecretVersionsUndeleted { environment, path, .. }
        | Event::SecretVersionsDestroyed { environment, path, .. }
        | Event::SecretForwarded { environment, path, .. }
        | Event::SecretCompared { environment, path, .. }
        | Event::SecretRead { environment, path, .. } => is_setting(environment, path),
        Event::SecretMoved { environment, from, to, .. } | Event::SecretRenamed { environment, from, to, .. } => {
            is_setting(environment, from) || is_setting(environment, to)
        }
        Event::Refused { environment, subject, .. } | Event::AnsweredAgain { environment, subject, .. } => {
            environment == VAULT_ENV && subject.contains(ROLE_IDS)
        }
        Event::Observed { environment, subject, .. } => {
            environment.as_ref().is_some_and(|name| name.as_str() == VAULT_ENV) && subject.contains(ROLE_IDS)
        }
        Event::Guard(GuardEvent::AlertRaised { text, .. } | GuardEvent::AlertRaisedWithFacts { text, .. }) => {
            text.contains(ROLE_IDS)
        }
        Event::Identity(IdentityEvent::MachineCreated { .. }) | Event::Area(AreaEvent::Entities(_)) => true,
        _ => false,
    }
}

fn mask_path(path: &mut SecretPath) {
    if path.as_str().starts_with(ROLE_IDS) {
        *path = SecretPath::parse(&format!("{ROLE_IDS}{MASK}")).expect("the mask is a valid path segment");
    }
}

fn mask_metadata(metadata: &mut MetadataPatch) {
    if let Some(role_id) = metadata.custom.as_mut().and_then(|custom| custom.get_mut(ROLE_ID)) {
        MASK.clone_into(role_id);
    }
}

/// Masks the first path below `role-ids/` in a text, and every other mention of the same id.
fn mask_text(text: &mut String) {
    let role_id = text.split_once(ROLE_IDS).and_then(|(_, rest)| rest.split([' ', ')', '"']).next());
    if let Some(role_id) = role_id.filter(|role_id| !role_id.is_empty()) {
        *text = text.replace(&format!("{ROLE_IDS}{role_id}"), &format!("{ROLE_IDS}{MASK}"));
    }
    mask_second_permission(text);
}

fn mask_alias(change: &mut Change) {
    if let Change::Put(entry) = change
        && let EntryBody::Alias(alias) = &mut Arc::make_mut(entry).about
        && alias.mount.starts_with(APPROLE_ACCESSOR)
    {
        MASK.clone_into(&mut alias.name);
    }
}
