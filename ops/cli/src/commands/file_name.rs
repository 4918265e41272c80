//! Refuses a file whose name says that it is for another environment, such as `.env.production`.

use std::{collections::BTreeSet, path::Path};

use proto_client::Client;

use crate::{exit::Failure, resolver::environments};

/// The usual stages, each with its other spellings. They count even if no environment has their name.
const STAGES: [(&str, &[&str]); 4] = [
    ("production", &["prod", "prd", "live"]),
    ("preproduction", &["preprod"]),
    ("staging", &["stage", "stag", "stg"]),
    ("development", &["dev", "devel", "develop"]),
];

/// Words that say what kind of file it is, or where it comes from.
const NEUTRAL: [&str; 8] = ["", "env", "json", "yaml", "yml", "csv", "tsv", "vault"];

/// Refuses `file` if its name, or that of its directory, suggests another environment than `target`.
pub(super) async fn check(client: &Client, file: &str, target: &str) -> Result<(), Failure> {
    let in_name = words(&Path::new(file).file_name().unwrap_or_default().to_string_lossy());
    let directory = Path::new(file).parent().and_then(Path::file_name).unwrap_or_default();
    let in_directory = words(&directory.to_string_lossy());
    if in_name.is_empty() && in_directory.is_empty() {
        return Ok(());
    }
    let known: Vec<String> = environments(client).await?.into_iter().map(|environment| environment.name).collect();
    // A directory such as `shop-dev` is a checkout, and a name that fits the target says more than any directory.
    let has_directory = in_directory.len() == 1 && !words(target).is_subset(&in_name);
    let other = other_environment(&in_name, target, &known);
    let Some(other) = other.or_else(|| other_environment(&in_directory, target, &known).filter(|_| has_directory)) else {
        return Ok(());
    };
    let why = format!("its name suggests {other}, but this command would use {target}");
    Err(Failure::usage(format!("cannot use {file}"), why, format!("name the environment: -e {other}, or -e {target}")))
}

/// The environment other than `target` that the words of a name suggest.
fn other_environment(named: &BTreeSet<String>, target: &str, known: &[String]) -> Option<String> {
    let own = words(target);
    let is_named = |name: &&String| words(name).is_subset(named) && !words(name).is_subset(&own);
    let stage = || STAGES.iter().map(|(stage, _)| *stage).find(|stage| named.contains(*stage) && !own.contains(*stage));
    let of_stage = |stage: &str| known.iter().find(|name| words(name).contains(stage)).map_or(stage, String::as_str).to_owned();
    known.iter().filter(is_named).max_by_key(|name| name.len()).cloned().or_else(|| stage().map(of_stage))
}

/// The words of a name, in lowercase, and with one spelling for each stage. `prod2` has `production` and `2`.
fn words(name: &str) -> BTreeSet<String> {
    let name = name.to_lowercase();
    let mut found = BTreeSet::new();
    for word in name.split(|ch: char| !ch.is_alphanumeric()) {
        let stem = word.trim_end_matches(|ch: char| ch.is_ascii_digit());
        match STAGES.iter().find(|(stage, others)| *stage == stem || others.contains(&stem)) {
            Some((stage, _)) => found.extend([(*stage).to_owned(), word[stem.len()..].to_owned()]),
            None => found.extend([word.to_owned()]),
        }
    }
    found.retain(|word| !NEUTRAL.contains(&word.as_str()));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_suggests_an_environment_in_any_usual_spelling() {
        let known = ["dev", "production", "production-eu", "qa", "vault"].map(str::to_owned);
        for (file, target, other) in [
            (".env.prod", "dev", Some("production")),
            ("appsettings.Production.json", "dev", Some("production")),
            (".env.production.local", "dev", Some("production")),
            ("prd_eu.env", "production", Some("production-eu")),
            (".env.stage", "dev", Some("staging")),
            (".env.qa", "production", Some("qa")),
            (".env.development", "dev", None),
            (".env.production", "production-eu", None),
            (".env.local", "dev", None),
            ("products.csv", "dev", None),
            ("vault.json", "dev", None),
        ] {
            assert_eq!(other_environment(&words(file), target, &known).as_deref(), other, "{file}");
        }
    }
}
