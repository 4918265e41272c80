//! Parses a proposal.

use super::{auto_apply, items, rules};
use crate::api::{admin_requests, convert};
use crate::request::{Caller, ServiceContext};
use node_domain::Rejection;
use node_domain::areas::changes::{Change, ChangeRule, ChangesCommand, Exception};
use node_domain::folder::Folder;
use proto::v1;

pub(super) async fn parse(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::ProposeChangeRequest,
) -> Result<ChangesCommand, Rejection> {
    services.check_authenticated(caller).await?;
    let kinds = [!message.items.is_empty(), message.rule.is_some(), message.admin.is_some()];
    if kinds.into_iter().filter(|is_set| *is_set).count() != 1 {
        return Err(Rejection::invalid("a request must contain exactly one kind of change, such as items or a rule"));
    }
    let (change, prepared) = match (&message.rule, &message.admin) {
        (_, Some(_)) if !message.environment.is_empty() => {
            return Err(Rejection::invalid("an administrative request applies to all environments: omit the environment"));
        }
        (_, Some(admin)) => {
            let admin = admin_requests::prepare(services, caller, admin).await?;
            let view = services.view();
            let own = caller.token(&view).ok().and_then(|token| view.state.own_grantee(token));
            (Change::Admin(admin_requests::parse(&admin, own.as_ref())?.into()), Vec::new())
        }
        (Some(proposed), None) => (parse_rule_change(services, &message.environment, proposed)?, Vec::new()),
        (None, None) => items::parse(services, caller, message).await?,
    };
    if let Change::Rule { after: Some(rule), .. } = &change {
        rules::check_folder(services, caller, rule).await?;
    }
    Ok(ChangesCommand::Propose { change, reason: message.reason.clone(), prepared })
}

pub(super) fn parse_rule(
    environment: &str,
    folder: &str,
    approvals: u32,
    exceptions: &[String],
) -> Result<ChangeRule, Rejection> {
    Ok(ChangeRule {
        environment: convert::environment(environment)?,
        folder: Folder::parse(folder)?.into(),
        approvals,
        exceptions: exceptions.iter().map(|text| Exception::parse(text)).collect::<Result<_, _>>()?,
    })
}

fn parse_rule_change(services: &ServiceContext, environment: &str, proposed: &v1::ProposedRule) -> Result<Change, Rejection> {
    if proposed.remove && (proposed.approvals > 0 || !proposed.exceptions.is_empty()) {
        return Err(Rejection::invalid("to remove a rule, omit its approvals and exceptions"));
    }
    if proposed.remove && proposed.auto_apply.is_some() {
        return Err(Rejection::invalid("to remove a rule, omit auto_apply"));
    }
    let parsed = parse_rule(environment, &proposed.folder, proposed.approvals, &proposed.exceptions)?;
    if proposed.remove {
        return Ok(Change::Rule { before: parsed, after: None });
    }
    let after = rules::resolve_logins(&services.view().state, parsed.clone());
    let after = auto_apply::set_option(services, after, proposed.auto_apply);
    Ok(Change::Rule { before: parsed, after: Some(after) })
}
