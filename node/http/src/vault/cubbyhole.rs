//! `cubbyhole/`: private storage of a token, which is deleted with the token.

use super::Vault;
use super::call::{Call, Verb};
use super::paths::{entries, folder_to_holdfast, to_holdfast, to_vault};
use super::reply::{Refusal, Reply};
use super::sys;
use node_domain::ids::SecretPath;
use node_domain::operation::Operation;
use proto::v1;
use serde_json::Value;

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let (caller, _) =
        vault.services.receive_change(vault.direct_call(call, &call.token, v1::GetRequest::default()), Operation::CubbyholeRead);
    if call.verb == Verb::List {
        let folder = folder_to_holdfast(path);
        return Reply::keys(list_folder(&vault.services.list_cubbyhole(&caller, &folder).await?, &folder));
    }
    if path.is_empty() || path.ends_with('/') {
        return Err(Refusal::unsupported_path());
    }
    let path = SecretPath::parse(&to_holdfast(path)).map_err(|error| Refusal::invalid(error.to_string()))?;
    match call.verb {
        // Older clients unwrap responses this way, authenticating with the wrapping token.
        Verb::Read if path.as_str() == "response" && vault.is_unauthenticated(call) => {
            sys::wrapping::cubbyhole_response(vault, call).await
        }
        Verb::Read => {
            let stored = vault.services.read_cubbyhole(&caller, path).await?.ok_or_else(Refusal::not_found)?;
            let data: Value = serde_json::from_slice(stored.expose()).unwrap_or_default();
            Ok(Reply::data(data))
        }
        Verb::Write if call.body.is_empty() => Err(Refusal::invalid("missing data fields")),
        Verb::Write => {
            let value = zeroize::Zeroizing::new(serde_json::to_vec(call.whole_body()).unwrap_or_default());
            vault.services.write_cubbyhole(&caller, path, &value).await?;
            Ok(Reply::NoContent)
        }
        Verb::Delete => {
            vault.services.delete_cubbyhole(&caller, path).await?;
            Ok(Reply::NoContent)
        }
        Verb::Patch | Verb::List => Err(Refusal::unsupported_operation()),
    }
}

/// Returns the direct children of a folder, each subfolder once.
fn list_folder(paths: &[String], folder: &str) -> Vec<String> {
    let vault_paths: Vec<String> = paths.iter().map(|path| to_vault(path)).collect();
    entries(vault_paths.iter().map(String::as_str), &to_vault(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_listed_once_and_what_is_in_it_below_it() {
        let paths = ["a", "a~20b/c", "d/e", "d/f/g"].map(str::to_owned);
        assert_eq!(list_folder(&paths, ""), ["a", "a b/", "d/"]);
        assert_eq!(list_folder(&paths, "d/"), ["e", "f/"]);
    }
}
