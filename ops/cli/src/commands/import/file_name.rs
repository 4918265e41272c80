//! Notices a file whose name says that it is for another environment, such as `.env.production`.

use std::path::Path;

use proto_client::Client;

use crate::{resolver::environments, settings::Session};

/// Warns if the name of `file` suggests another environment than `target`.
pub(super) async fn warn_of_other_environment(session: &Session, client: &Client, file: &str, target: &str) {
    let name = Path::new(file).file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    // Three letters are the shortest usual abbreviation, as in `dev`.
    let is_candidate = |word: &&str| word.len() > 2 && !["env", "json", "yaml", "yml", "csv", "tsv"].contains(word);
    let words: Vec<&str> = name.split(['.', '_', '-']).filter(is_candidate).collect();
    let is_named = |environment: &str| {
        name.split('.').any(|part| part == environment) || words.iter().any(|word| environment.starts_with(word))
    };
    if words.is_empty() || is_named(target) {
        return;
    }
    let known = environments(client).await.unwrap_or_default();
    if let Some(other) = known.iter().map(|environment| &environment.name).find(|other| is_named(other)) {
        session
            .out
            .warn(&format!("the name {file} suggests {other}, but this import is into {target}; for {other}, give -e {other}"));
    }
}
