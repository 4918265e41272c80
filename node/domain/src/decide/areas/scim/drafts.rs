//! Computes the user that a provider's request asks to store.

use crate::areas::scim::{AttributeChange, Scim, ScimId, ScimUser, UserAttributes, UserWrite};
use crate::decide::RequestContext;
use crate::limits;
use crate::rejection::Rejection;
use crate::token_text::contains_token;

/// A user before its effects on access are decided.
pub(super) struct Draft<'a> {
    pub(super) user: ScimUser,
    /// The stored user whose history it continues.
    pub(super) previous: Option<&'a ScimUser>,
    /// A user with another id that it replaces, or that has to make room.
    pub(super) forgotten: Option<&'a ScimUser>,
}

/// The user as the request describes it. If a deactivation cannot be stored like that, only the deactivation is kept.
pub(super) fn draft<'a>(ctx: &RequestContext<'a>, mount: &str, id: ScimId, write: &UserWrite) -> Result<Draft<'a>, Rejection> {
    match as_requested(ctx, mount, id, write) {
        Err(why) if write.is_deactivation() && !ctx.state.areas.scim.has_deleted(id) => {
            deactivation_alone(ctx, mount, id, write).ok_or(why)
        }
        result => result,
    }
}

/// An id for a deleted user that no provider has created.
pub(super) fn derived_id(ctx: &RequestContext<'_>, from: ScimId) -> ScimId {
    let hash = blake3::Hasher::new().update(&from.0).update(&ctx.context.stamp.0.to_be_bytes()).finalize();
    ScimId(std::array::from_fn(|byte| hash.as_bytes()[byte]))
}

fn as_requested<'a>(ctx: &RequestContext<'a>, mount: &str, id: ScimId, write: &UserWrite) -> Result<Draft<'a>, Rejection> {
    let scim = &ctx.state.areas.scim;
    let draft = if let UserWrite::Create(changes) = write {
        created(ctx, mount, id, changed(UserAttributes { active: Some(true), ..UserAttributes::default() }, changes)?)?
    } else {
        let stored = scim.user(mount, id).ok_or_else(|| Rejection::not_found("SCIM user", "with this id"))?;
        let mut draft = updated(stored, changed(stored.attributes.clone(), write.changes())?);
        draft.user.is_deleted = *write == UserWrite::Delete;
        draft
    };
    check_unique(scim, &draft)?;
    Ok(draft)
}

/// A deactivation without the rest of its request. The names in the request become former names, so their logins end too. `None` if
/// it can neither be stored nor ends any login.
fn deactivation_alone<'a>(ctx: &RequestContext<'a>, mount: &str, id: ScimId, write: &UserWrite) -> Option<Draft<'a>> {
    let scim = &ctx.state.areas.scim;
    let mut requested = UserAttributes::default();
    write.changes().iter().for_each(|change| requested.apply(change));
    let names: Vec<&String> =
        requested.keys().filter(|name| problem_of(name).is_none()).take(limits::SCIM_EMAILS_MAX + 2).collect();
    if let Some(stored) = scim.user(mount, id).or_else(|| same_user(scim, mount, &requested)) {
        let mut draft = updated(stored, UserAttributes { active: Some(false), ..stored.attributes.clone() });
        remember(&mut draft.user, names);
        return Some(draft);
    }
    let valid = |text: &String| names.contains(&text).then(|| text.clone());
    let attributes = UserAttributes {
        user_name: valid(&requested.user_name).or_else(|| names.first().map(|name| (*name).clone()))?,
        external_id: valid(&requested.external_id).unwrap_or_default(),
        active: Some(false),
        ..UserAttributes::default()
    };
    let is_creation = matches!(write, UserWrite::Create(_)) && attributes.user_name == requested.user_name;
    let mut draft = created(ctx, mount, id, attributes).ok()?;
    remember(&mut draft.user, names);
    if is_creation && check_unique(scim, &draft).is_ok() {
        return Some(draft);
    }
    // The provider must not see this user, as when a restore has lost its id.
    draft.user.id = derived_id(ctx, id);
    draft.user.is_deleted = true;
    (!ctx.state.people_matching(&draft.user, false).is_empty()).then_some(draft)
}

/// The same external id as that of an inactive or deleted user is the same person, who has returned.
fn created<'a>(ctx: &RequestContext<'a>, mount: &str, id: ScimId, attributes: UserAttributes) -> Result<Draft<'a>, Rejection> {
    let scim = &ctx.state.areas.scim;
    let inactive = scim.named(mount, &attributes.external_id).filter(|other| other.deactivation.is_some());
    let previous =
        inactive.filter(|other| other.attributes.external_id == attributes.external_id).min_by_key(|other| other.is_deleted);
    let mut forgotten = previous;
    if previous.is_none() && scim.users().len() >= limits::SCIM_USERS_MAX {
        let oldest = scim.users().filter(|other| other.is_deleted).min_by_key(|other| other.modified);
        let limit = || Rejection::Limit(format!("the limit of {} SCIM users is reached: delete some", limits::SCIM_USERS_MAX));
        forgotten = Some(oldest.ok_or_else(limit)?);
    }
    let mut user = ScimUser {
        mount: mount.to_owned(),
        id,
        attributes,
        former_names: Vec::new(),
        created: ctx.context.stamp,
        modified: ctx.context.stamp,
        is_deleted: false,
        deactivation: previous.and_then(|previous| previous.deactivation.clone()),
    };
    remember(&mut user, previous.into_iter().flat_map(|previous| previous.former_names.iter().chain(previous.attributes.keys())));
    Ok(Draft { user, previous, forgotten })
}

fn updated(stored: &ScimUser, attributes: UserAttributes) -> Draft<'_> {
    let mut user = ScimUser { attributes, former_names: Vec::new(), ..stored.clone() };
    remember(&mut user, stored.former_names.iter().chain(stored.attributes.keys()));
    Draft { user, previous: Some(stored), forgotten: None }
}

/// Adds the names that the user does not have to its former names.
fn remember<'a>(user: &mut ScimUser, names: impl IntoIterator<Item = &'a String>) {
    for name in names {
        let wanted = name.to_lowercase();
        if !user.names().any(|own| own == wanted) {
            user.former_names.push(name.clone());
        }
    }
}

/// The stored user with this external id. Only if one of the two has none, the same `userName` is enough.
fn same_user<'a>(scim: &'a Scim, mount: &str, requested: &UserAttributes) -> Option<&'a ScimUser> {
    let UserAttributes { user_name, external_id, .. } = requested;
    let listed = |name: &str| scim.named(mount, name).filter(|other| !other.is_deleted);
    listed(external_id).find(|other| other.attributes.external_id == *external_id).or_else(|| {
        let namesake = listed(user_name).find(|other| other.attributes.user_name.to_lowercase() == user_name.to_lowercase());
        namesake.filter(|other| external_id.is_empty() || other.attributes.external_id.is_empty())
    })
}

/// The messages quote no value, because a provider's mapping can put a password into any attribute.
fn changed(mut attributes: UserAttributes, changes: &[AttributeChange]) -> Result<UserAttributes, Rejection> {
    if changes.len() > limits::SCIM_CHANGES_MAX {
        return Err(Rejection::invalid(format!("a request can change at most {} attributes", limits::SCIM_CHANGES_MAX)));
    }
    changes.iter().for_each(|change| attributes.apply(change));
    attributes.emails.retain(|email| !email.value.is_empty());
    let problem = if attributes.user_name.trim().is_empty() {
        Some("userName is required".to_owned())
    } else if attributes.emails.len() > limits::SCIM_EMAILS_MAX {
        Some(format!("a user can have at most {} email addresses", limits::SCIM_EMAILS_MAX))
    } else {
        attributes.texts().find_map(|text| problem_of(text))
    };
    problem.map_or(Ok(attributes), |problem| Err(Rejection::invalid(problem)))
}

/// Why a text cannot be stored.
fn problem_of(text: &str) -> Option<String> {
    if text.len() > limits::SCIM_TEXT_BYTES_MAX {
        Some(format!("the value of an attribute can be at most {} bytes", limits::SCIM_TEXT_BYTES_MAX))
    } else if text.contains(char::is_control) {
        Some("the value of an attribute cannot contain control characters".to_owned())
    } else {
        contains_token(text).then(|| "the value of an attribute cannot contain a token".to_owned())
    }
}

/// Refuses a repeated creation, which would otherwise leave two users for one person.
fn check_unique(scim: &Scim, draft: &Draft<'_>) -> Result<(), Rejection> {
    let user = &draft.user;
    let UserAttributes { user_name, external_id, .. } = &user.attributes;
    let own_id = draft.previous.map_or(user.id, |previous| previous.id);
    let others = |name: &str| scim.named(&user.mount, name).filter(move |other| other.id != own_id && !other.is_deleted);
    let attribute = if user.is_deleted {
        return Ok(());
    } else if others(user_name).any(|other| other.attributes.user_name.to_lowercase() == user_name.to_lowercase()) {
        "userName"
    } else if others(external_id).any(|other| other.attributes.external_id == *external_id) {
        "externalId"
    } else {
        return Ok(());
    };
    Err(Rejection::Exists { what: "a SCIM user with this".into(), name: attribute.into() })
}
