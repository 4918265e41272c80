//! Shows logins that have no known owner at an identity provider.

use proto_client::v1;
use serde_json::{Value, json};

use crate::output::display_names;

pub(in crate::commands) fn label(login: &v1::UnownedLogin) -> String {
    display_names::label(&login.principal, &login.display_name)
}

pub(in crate::commands) fn to_json(login: &v1::UnownedLogin) -> Value {
    let document = json!({ "principal": login.principal, "providers": login.providers, "remedy": login.remedy });
    display_names::with_name(document, &login.display_name)
}
