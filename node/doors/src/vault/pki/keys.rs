//! `keys` and `key/`: the private keys of a certificate authority.

use super::Desk;
use crate::vault::reply::{Answer, Refusal, fault};
use node_core::status::Code;
use node_domain::areas::AreaCommand;
use node_domain::areas::pki::{Authority, PkiAsk, PkiCommand};
use node_domain::ids::{EnvironmentName, PkiName};
use node_domain::operation::{ACL_LEVEL, Operation};
use node_domain::{Command, Rejection};
use serde_json::{Map, Value, json};

pub(super) async fn list(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let known = desk.seen("keys").await?;
    if known.keys.is_empty() {
        return Err(Refusal::missing());
    }
    let names = known.keys.values().map(|key| (key.id.to_string(), json!({ "key_name": key.name })));
    let names: Map<String, Value> = names.collect();
    Ok(Answer::data(json!({ "keys": names.keys().collect::<Vec<_>>(), "key_info": names })))
}

pub(super) async fn read(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    shown(&*desk.seen(&format!("key/{reference}")).await?, reference)
}

/// Without `key_name`, the key keeps its name.
pub(super) async fn rename(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let (vault, call) = (desk.vault, desk.call);
    let Some(name) = call.text("key_name")? else { return read(desk, reference).await };
    vault.check_level(ACL_LEVEL, "a key can be renamed")?;
    let id = desk.known().and_then(|known| Some(known.key(reference)?.id.to_string()));
    let (caller, asked) = vault.door.receive_change(vault.asked_by(call, &call.token, desk.asked()), Operation::PkiConfigure);
    let command = EnvironmentName::parse(&desk.environment).map_err(Rejection::from).and_then(|environment| {
        let ask = Box::new(PkiAsk::RenameKey { key: reference.to_owned(), name: name.clone() });
        let command = PkiCommand::Of { environment, authority: PkiName::parse(&desk.authority)?, ask };
        Ok(Command::Area(Box::new(AreaCommand::Pki(command))))
    });
    match vault.door.submit(&caller, &asked, command).await {
        Err(refused) if refused.code() == Code::NotFound => Err(unknown(reference)),
        Err(refused) => Err(refused.into()),
        // Before the change, this node may not have known the key yet.
        Ok(_) => {
            shown(&desk.known().unwrap_or_default(), id.as_deref().unwrap_or(if name.is_empty() { reference } else { &name }))
        }
    }
}

fn shown(known: &Authority, reference: &str) -> Result<Answer, Refusal> {
    let key = known.key(reference).ok_or_else(|| unknown(reference))?;
    Ok(Answer::data(json!({ "key_id": key.id.as_str(), "key_name": key.name, "key_type": key.kind.family.word() })))
}

fn unknown(reference: &str) -> Refusal {
    fault(&format!("unable to find PKI key for reference: {reference}")).recorded()
}
