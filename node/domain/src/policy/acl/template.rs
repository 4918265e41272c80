//! Templates in patterns, such as `{{identity.entity.name}}`.

/// The alias metadata that follows from the subject of a Kubernetes login, `system:serviceaccount:NAMESPACE:NAME`.
pub(crate) const SERVICE_ACCOUNT_KEYS: [&str; 2] = ["service_account_namespace", "service_account_name"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner<'a> {
    Entity,
    /// The entity's alias at the mount with this accessor.
    Alias(&'a str),
    GroupById(&'a str),
    GroupByName(&'a str),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field<'a> {
    Id,
    Name,
    Metadata(&'a str),
    /// What an auth method reported at login.
    LoginMetadata(&'a str),
}

/// Whether the pattern contains a template.
#[must_use]
pub fn is_template(pattern: &str) -> bool {
    pattern.contains("{{")
}

pub(crate) fn check(pattern: &str) -> Result<(), String> {
    if is_template(pattern) { parts(pattern).map(drop) } else { Ok(()) }
}

pub(crate) fn is_never_filled(pattern: &str) -> bool {
    let is_unknown = |field: &Field<'_>| matches!(field, Field::LoginMetadata(key) if !SERVICE_ACCOUNT_KEYS.contains(key));
    parts(pattern).is_ok_and(|(_, parts)| parts.iter().any(|(_, field, _)| is_unknown(field)))
}

/// One `{{…}}` placeholder, and the literal text up to the next one.
pub(crate) type Placeholder<'a> = (Owner<'a>, Field<'a>, &'a str);

/// Splits a pattern into its leading literal text and its placeholders.
pub(crate) fn parts(pattern: &str) -> Result<(&str, Vec<Placeholder<'_>>), String> {
    let unbalanced = || "unbalanced templating characters".to_owned();
    let mut pieces = pattern.split("{{");
    let start = pieces.next().filter(|start| !start.contains("}}")).ok_or_else(unbalanced)?;
    let parts = pieces.map(|piece| {
        let (name, after) = piece.split_once("}}").filter(|(_, after)| !after.contains("}}")).ok_or_else(unbalanced)?;
        let (owner, field) = parse_parameter(name.trim()).ok_or_else(|| format!("unknown template parameter {name:?}"))?;
        Ok((owner, field, after))
    });
    Ok((start, parts.collect::<Result<_, String>>()?))
}

fn parse_parameter(name: &str) -> Option<(Owner<'_>, Field<'_>)> {
    let keyed = |start: &str| name.strip_prefix(start)?.split_once('.');
    let (owner, rest) = keyed("identity.entity.aliases.")
        .map(|(mount, rest)| (Owner::Alias(mount), rest))
        .or_else(|| keyed("identity.groups.ids.").map(|(id, rest)| (Owner::GroupById(id), rest)))
        .or_else(|| keyed("identity.groups.names.").map(|(group, rest)| (Owner::GroupByName(group), rest)))
        .or_else(|| Some((Owner::Entity, name.strip_prefix("identity.entity.")?)))?;
    let field = match (owner, rest.split_once('.')) {
        (_, None) if rest == "id" => Field::Id,
        (_, None) if rest == "name" => Field::Name,
        (Owner::Alias(_), Some(("metadata", key))) => Field::LoginMetadata(key),
        (Owner::Alias(_), Some(("custom_metadata", key))) | (_, Some(("metadata", key))) => Field::Metadata(key),
        _ => return None,
    };
    Some((owner, field))
}
