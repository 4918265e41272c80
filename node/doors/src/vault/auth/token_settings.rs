//! Settings of tokens that machines and users do not have themselves, and only clients of Vault write. They are kept in an entry
//! for each machine or user. The domain reads it at each login: see `node_domain::policy::vault_settings`.

use crate::vault::answer::Refusal;
use crate::vault::call::Call;
use crate::vault::shelf::{Entry, count, mark, number, put};
use node_domain::policy::vault_settings::{BARE, TOKEN_USES};
use proto::v1;
use serde_json::{Value, json};

/// Set where the client has named no policies. A login needs at least one in Holdfast and has `default`, which clients are not
/// shown then.
const UNNAMED: &str = "no_policies";

/// Changes the settings as the request says. `wanted` has the policies that the request names, or else those from before.
pub(super) fn update(call: &Call, wanted: &v1::Grants, settings: &mut Entry) -> Result<(), Refusal> {
    put(settings, TOKEN_USES, call.number("token_num_uses")?.map(|uses| count(uses.min(u32::MAX.into()))));
    put(settings, BARE, call.flag("token_no_default_policy")?.map(mark));
    let is_unnamed = wanted.policies.is_empty();
    let is_said = ["token_policies", "policies"].iter().any(|name| call.field(name).is_some());
    put(settings, UNNAMED, (is_said || is_unnamed).then(|| mark(is_unnamed)));
    Ok(())
}

/// Whether an entry has any of these settings.
pub(super) fn says_something(settings: &Entry) -> bool {
    [TOKEN_USES, BARE, UNNAMED].iter().any(|name| settings.contains_key(*name))
}

/// Whether an entry has a setting that restricts tokens.
pub(super) fn limits(settings: &Entry) -> bool {
    [TOKEN_USES, BARE].iter().any(|name| settings.contains_key(*name))
}

/// Adds the settings to what clients are shown of a machine or user.
pub(super) fn show(shown: &mut Value, settings: &Entry) {
    shown["token_num_uses"] = number(settings, TOKEN_USES).into();
    shown["token_no_default_policy"] = settings.contains_key(BARE).into();
    if settings.contains_key(UNNAMED) {
        shown["token_policies"] = json!([]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn whoever_names_no_policies_is_shown_none_until_he_names_some() {
        let grants = |policies: &[&str]| v1::Grants {
            policies: policies.iter().map(|name| (*name).to_owned()).collect(),
            ..v1::Grants::default()
        };
        let (mut settings, mut told) = (Entry::new(), Vec::new());
        for (body, policies) in [
            (json!({ "token_num_uses": 3 }), &[][..]),
            (json!({ "token_no_default_policy": true }), &["default"]),
            (json!({ "token_policies": "default", "token_num_uses": 0 }), &["default"]),
        ] {
            update(&Call::writing(body).await, &grants(policies), &mut settings).unwrap();
            let mut shown = json!({ "token_policies": ["default"] });
            show(&mut shown, &settings);
            told.push((
                shown["token_policies"].clone(),
                shown["token_num_uses"].clone(),
                shown["token_no_default_policy"].clone(),
            ));
        }
        let expected = [
            (json!([]), json!(3), json!(false)),
            (json!([]), json!(3), json!(true)),
            (json!(["default"]), json!(0), json!(true)),
        ];
        assert_eq!(told, expected);
    }
}
