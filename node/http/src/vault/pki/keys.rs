//! `keys` and `key/`: the private keys of a certificate authority.

use super::PkiContext;
use crate::vault::reply::{Refusal, Reply, internal_error};
use node_core::status::Code;
use node_domain::areas::AreaCommand;
use node_domain::areas::pki::{Authority, PkiAction, PkiCommand};
use node_domain::ids::{EnvironmentName, PkiName};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use serde_json::{Map, Value, json};

pub(super) async fn list(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let ca = ctx.read_ca("keys").await?;
    if ca.keys.is_empty() {
        return Err(Refusal::not_found());
    }
    let names = ca.keys.values().map(|key| (key.id.to_string(), json!({ "key_name": key.name })));
    let names: Map<String, Value> = names.collect();
    Ok(Reply::data(json!({ "keys": names.keys().collect::<Vec<_>>(), "key_info": names })))
}

pub(super) async fn read(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    to_response(&*ctx.read_ca(&format!("key/{reference}")).await?, reference)
}

/// Renames a key. Without `key_name`, it only reads the key.
pub(super) async fn rename(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    let vault = ctx.vault;
    let call = ctx.call;
    let Some(name) = call.text("key_name")? else { return read(ctx, reference).await };
    let id = ctx.local_ca().and_then(|ca| Some(ca.key(reference)?.id.to_string()));
    let (caller, request) =
        vault.services.receive_change(vault.direct_call(call, &call.token, ctx.ca_request()), Operation::PkiConfigure);
    let command = EnvironmentName::parse(&ctx.environment).map_err(Rejection::from).and_then(|environment| {
        let action = Box::new(PkiAction::RenameKey { key: reference.to_owned(), name: name.clone() });
        let command = PkiCommand::Of { environment, authority: PkiName::parse(&ctx.authority)?, ask: action };
        Ok(Command::Area(Box::new(AreaCommand::Pki(command))))
    });
    match vault.services.submit(&caller, &request, command).await {
        Err(refused) if refused.code() == Code::NotFound => Err(unknown_key(reference)),
        Err(refused) => Err(refused.into()),
        // Before the change, this node may not have known the key yet.
        Ok(_) => to_response(
            &ctx.local_ca().unwrap_or_default(),
            id.as_deref().unwrap_or(if name.is_empty() { reference } else { &name }),
        ),
    }
}

fn to_response(ca: &Authority, reference: &str) -> Result<Reply, Refusal> {
    let key = ca.key(reference).ok_or_else(|| unknown_key(reference))?;
    Ok(Reply::data(json!({ "key_id": key.id.as_str(), "key_name": key.name, "key_type": key.kind.family.word() })))
}

fn unknown_key(reference: &str) -> Refusal {
    internal_error(&format!("unable to find PKI key for reference: {reference}")).recorded()
}
