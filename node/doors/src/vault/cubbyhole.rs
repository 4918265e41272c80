//! `cubbyhole/`: what the holder of a token keeps under it. It goes with the token.

use super::Vault;
use super::call::{Call, Verb};
use super::paths::{entries, folder_to_holdfast, to_holdfast, to_vault};
use super::reply::{Answer, Refusal};
use super::sys;
use node_domain::ids::SecretPath;
use node_domain::operation::Operation;
use proto::v1;
use serde_json::Value;

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let (caller, _) =
        vault.door.receive_change(vault.asked_by(call, &call.token, v1::GetRequest::default()), Operation::CubbyholeRead);
    if call.verb == Verb::List {
        let folder = folder_to_holdfast(path);
        return Answer::keys(listed(&vault.door.kept_paths(&caller, &folder).await?, &folder));
    }
    if path.is_empty() || path.ends_with('/') {
        return Err(Refusal::unsupported_path());
    }
    let path = SecretPath::parse(&to_holdfast(path)).map_err(|bad| Refusal::bad(bad.to_string()))?;
    match call.verb {
        // Older clients unwrap answers this way: they show the wrapping token as their own.
        Verb::Read if path.as_str() == "response" && vault.is_stranger(call) => sys::wrapping::response(vault, call).await,
        Verb::Read => {
            let kept = vault.door.kept(&caller, path).await?.ok_or_else(Refusal::missing)?;
            let data: Value = serde_json::from_slice(kept.expose()).unwrap_or_default();
            Ok(Answer::data(data))
        }
        Verb::Write if call.body.is_empty() => Err(Refusal::bad("missing data fields")),
        Verb::Write => {
            let value = zeroize::Zeroizing::new(serde_json::to_vec(call.whole_body()).unwrap_or_default());
            vault.door.keep(&caller, path, &value).await?;
            Ok(Answer::Nothing)
        }
        Verb::Delete => {
            vault.door.forget(&caller, path).await?;
            Ok(Answer::Nothing)
        }
        Verb::Patch | Verb::List => Err(Refusal::unsupported_operation()),
    }
}

/// The names that stand in a folder, each folder in it once.
fn listed(paths: &[String], folder: &str) -> Vec<String> {
    let shown: Vec<String> = paths.iter().map(|path| to_vault(path)).collect();
    entries(shown.iter().map(String::as_str), &to_vault(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_listed_once_and_what_is_in_it_below_it() {
        let paths = ["a", "a~20b/c", "d/e", "d/f/g"].map(str::to_owned);
        assert_eq!(listed(&paths, ""), ["a", "a b/", "d/"]);
        assert_eq!(listed(&paths, "d/"), ["e", "f/"]);
    }
}
