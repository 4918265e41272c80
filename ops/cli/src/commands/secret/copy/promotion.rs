//! A copy to another environment. It always is a promotion, so that the target's approvals apply.

use proto_client::{Client, v1};
use serde_json::json;

use super::plan::{Item, Plan};
use crate::{
    commands::secrets,
    exit::{Doing, Exit, Failure},
    settings::Session,
};

/// The server's limit for one promotion.
const ITEMS_MAX: usize = 64;

/// Applies the promotions if all have their approvals. Otherwise it leaves them open, for the next run to find.
pub(super) async fn apply_or_request(session: &Session, client: &Client, plan: &Plan) -> Result<(), Failure> {
    let open = client.promotions().list(v1::ListPromotionsRequest { open_only: true }).await;
    let open = open.doing(|| "list the promotions".to_owned())?.promotions;
    let mut requested = Vec::new();
    for items in plan.items.chunks(ITEMS_MAX) {
        let promotion = match open.iter().find(|promotion| covers(promotion, plan, items)) {
            Some(promotion) => promotion.clone(),
            None => create(client, plan, items).await?,
        };
        // A person can have only a few open promotions.
        if promotion.approvals_needed == 0 {
            apply(session, client, promotion.id).await?;
        } else {
            requested.push(promotion);
        }
    }
    let waiting = requested.iter().filter(|promotion| promotion.approved_by.len() < promotion.approvals_needed as usize);
    let waiting: Vec<u64> = waiting.map(|promotion| promotion.id).collect();
    if !waiting.is_empty() {
        session.out.show(&json!({ "awaiting_approval": waiting }), |_| Ok(()))?;
        let commands = Vec::from_iter(waiting.iter().map(|id| format!("`holdfast promote approve {id}`"))).join(", ");
        let why = format!("{} needs approval, which has been requested for {}", plan.to.environment, secrets(plan.items.len()));
        let next = format!("ask an approver to run {commands}, then run this command again");
        return Err(Failure::new(Exit::Conflict, "nothing was copied yet", why).next(next));
    }
    for promotion in requested {
        apply(session, client, promotion.id).await?;
    }
    Ok(())
}

async fn create(client: &Client, plan: &Plan, items: &[Item]) -> Result<v1::Promotion, Failure> {
    let request = v1::PlanPromotionRequest {
        from: plan.from.environment.clone(),
        to: plan.to.environment.clone(),
        items: items.iter().map(|item| v1::PromotionItem { from: item.source.path.clone(), to: item.to.clone() }).collect(),
        prefixes: Vec::new(),
    };
    let what = format!("copy {} to {}", plan.from, plan.to);
    let promotion = client.promotions().plan(request).await.doing(|| what.clone())?;
    if covers(&promotion, plan, items) {
        return Ok(promotion);
    }
    let id = promotion.id;
    let cancelled = client.promotions().cancel(v1::PromotionRequest { id, reason: String::new() }).await;
    cancelled.doing(|| format!("cancel the promotion {id}"))?;
    let why = "a secret has just changed, or the target has one that you may not list";
    Err(Failure::new(Exit::Conflict, format!("cannot {what}"), why).next("try again, or use `holdfast promote plan`"))
}

async fn apply(session: &Session, client: &Client, id: u64) -> Result<(), Failure> {
    let applied = client.promotions().apply(v1::PromotionRequest { id, reason: String::new() }).await;
    let applied = applied.doing(|| format!("apply the promotion {id}"))?;
    applied.items.iter().flat_map(|item| &item.warning).for_each(|warning| session.out.warn(warning));
    Ok(())
}

/// Whether the promotion is of exactly these secrets, at the versions that were checked.
fn covers(promotion: &v1::Promotion, plan: &Plan, items: &[Item]) -> bool {
    let is_planned = |item: &Item| {
        let wanted = (&item.source.path, item.source.newest_version, &item.to, item.target_version());
        promotion.items.iter().any(|planned| (&planned.from, planned.from_version, &planned.to, planned.to_version) == wanted)
    };
    (&promotion.from, &promotion.to, promotion.items.len()) == (&plan.from.environment, &plan.to.environment, items.len())
        && items.iter().all(is_planned)
}
