//! `holdfast entity duplicates` and `distinct`: logins that probably belong to one person, or have no known owner.

use proto_client::v1;
use proto_text::shell_word;
use serde_json::{Value, json};

use super::unowned;
use crate::{
    exit::{ErrorContext, Failure},
    output::{display_names, mask::sanitize},
    settings::Session,
};

/// Two logins, the local user first.
struct Pair {
    logins: [v1::DuplicateLogin; 2],
    reason: String,
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.entities().list_duplicates(v1::ListDuplicatesRequest {}).await;
    let listed = response.context(|| "list the likely duplicates".to_owned())?;
    let logins = listed.unowned;
    let pairs: Vec<Pair> = listed.duplicates.into_iter().map(Pair::from_proto).collect();
    let document = json!({
        "duplicates": pairs.iter().map(Pair::to_json).collect::<Vec<_>>(),
        "unowned": logins.iter().map(unowned::to_json).collect::<Vec<_>>(),
    });
    session.out.show(&document, |out| {
        if pairs.is_empty() && logins.is_empty() {
            return writeln!(out, "no two logins look like one person's, and no login lacks a known owner");
        }
        for (index, pair) in pairs.iter().enumerate() {
            let [first, second] = pair.logins.each_ref().map(|login| display_names::label(&login.principal, &login.display_name));
            let separator = if index == 0 { "" } else { "\n" };
            writeln!(out, "{separator}{}", sanitize(&format!("{first} and {second}: {}", pair.reason)))?;
            writeln!(out, "  one person:  {}", sanitize(&pair.link_command()))?;
            writeln!(out, "  two people:  {}", sanitize(&pair.distinct_command()))?;
        }
        for (index, login) in logins.iter().enumerate() {
            let separator = if index == 0 && pairs.is_empty() { "" } else { "\n" };
            let heading = format!("{} has no known owner at {}", unowned::label(login), login.providers.join(" or "));
            writeln!(out, "{separator}{}\n  {}", sanitize(&heading), sanitize(&login.remedy))?;
        }
        Ok(())
    })?;
    if !pairs.is_empty() {
        session.out.note("before you link two logins, ask their owner, because each gains the other's access");
    }
    if pairs.iter().any(Pair::needs_merge) {
        session.out.note("`holdfast entity merge` deletes the second entity with its own policies; its logins and groups move");
    }
    Ok(())
}

pub(super) async fn mark_distinct(session: &Session, first: String, second: String) -> Result<(), Failure> {
    let request = v1::MarkDistinctRequest { first: first.clone(), second: second.clone() };
    let response = session.client().await?.entities().mark_distinct(request).await;
    let index = response.context(|| format!("separate {first} and {second}"))?.index;
    let message = format!("{first} and {second} are two people, and can approve for each other");
    session.out.done(&json!({ "first": first, "second": second, "index": index }), &message)
}

impl Pair {
    fn from_proto(duplicate: v1::LikelyDuplicate) -> Pair {
        let mut logins = [duplicate.first, duplicate.second].map(Option::unwrap_or_default);
        logins.sort_by_key(|login| login.principal.contains('/'));
        Pair { logins, reason: duplicate.reason }
    }

    /// Whether both logins have an entity, and those can be merged. Entities with logins at one mount cannot.
    fn needs_merge(&self) -> bool {
        let [first, second] = &self.logins;
        let share_mount = mount(first).is_some() && mount(first) == mount(second);
        !first.entity.is_empty() && !second.entity.is_empty() && !share_mount
    }

    fn link_command(&self) -> String {
        let [first, second] = &self.logins;
        let link =
            |entity: &str, login: &v1::DuplicateLogin| format!("holdfast entity link {} {}", shell_word(entity), login.principal);
        match (first.entity.as_str(), second.entity.as_str()) {
            ("", "") => {
                // An entity with the plain name may exist, and `put` would replace its policies.
                let entity = format!("person-{}", first.principal.replace('/', "-"));
                format!("holdfast entity put {entity} && {} && {}", link(&entity, first), link(&entity, second))
            }
            (target, source) if self.needs_merge() => {
                format!("holdfast entity merge {} {}", shell_word(target), shell_word(source))
            }
            ("", entity) => link(entity, first),
            (entity, _) => link(entity, second),
        }
    }

    fn distinct_command(&self) -> String {
        format!("holdfast entity distinct {} {}", self.logins[0].principal, self.logins[1].principal)
    }

    fn to_json(&self) -> Value {
        let [first, second] = self.logins.each_ref().map(|login| {
            display_names::with_name(json!({ "principal": login.principal, "entity": login.entity }), &login.display_name)
        });
        json!({
            "first": first,
            "second": second,
            "reason": self.reason,
            "link_command": self.link_command(),
            "distinct_command": self.distinct_command(),
        })
    }
}

/// The auth mount in a principal such as `jwt/oidc.people/00u1`.
fn mount(login: &v1::DuplicateLogin) -> Option<&str> {
    let role = login.principal.strip_prefix("jwt/")?.split('/').next()?;
    Some(role.rsplit_once('.').map_or("", |(mount, _)| mount))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_that_joins_a_pair_depends_on_who_has_an_entity() {
        let command = |of_provider: &str, of_user: &str| {
            let login = |principal: &str, entity: &str| {
                Some(v1::DuplicateLogin { principal: principal.into(), entity: entity.into(), ..Default::default() })
            };
            let first = login("jwt/idp/1", of_provider);
            let second = login("ana", of_user);
            Pair::from_proto(v1::LikelyDuplicate { first, second, reason: String::new() }).link_command()
        };
        assert_eq!(command("Ana Lee", ""), "holdfast entity link 'Ana Lee' ana");
        assert_eq!(command("", "staff"), "holdfast entity link staff jwt/idp/1");
        assert_eq!(command("entity_1", "staff"), "holdfast entity merge staff entity_1");
        assert!(command("", "").starts_with("holdfast entity put person-ana && holdfast entity link person-ana ana && "));
    }
}
