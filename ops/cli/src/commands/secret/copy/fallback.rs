//! Moves and copies through a node of release 0.4.0, which has no `Transfers.Apply`. Only targets and permissions are checked first.

use futures::{StreamExt, stream};
use proto_client::{Client, ObjectKind, v1};

use crate::{
    commands::{bulk, expectation, location::Location, permissions::test_permissions, secret::batch_result},
    exit::{Cause, ErrorContext, Exit, Failure},
    settings::Session,
    transfer::join_truncated,
};

const IN_FLIGHT: usize = 16;
const PROMOTION_ITEMS_MAX: usize = 64;

/// A source as it was listed, and where it goes.
type Item = (v1::GetManyItem, v1::TransferItem);

pub(super) async fn transfer(
    session: &Session,
    client: &Client,
    request: &v1::TransferRequest,
) -> Result<v1::TransferResponse, Failure> {
    let is_dry_run = request.options.as_ref().is_some_and(|options| options.dry_run);
    let mut response = v1::TransferResponse::default();
    if request.is_direct() && !is_dry_run {
        let item = v1::TransferItem { from: request.from.clone(), to: request.to.clone(), to_version: 0 };
        return Ok(v1::TransferResponse { written: Some(send(client, request, &item).await?), ..response });
    }
    session.out.note("this node is too old to check rules, schedules and routes beforehand");
    let (items, unchanged) = select(session, client, request).await?;
    check_permissions(client, request, &items).await?;
    if request.is_promotion() && !is_dry_run {
        response.awaiting_approval = promote(session, client, request, &items).await?;
    } else if !is_dry_run {
        let calls: Vec<_> = items.iter().map(|(_, item)| send(client, request, item)).collect();
        let mut results = stream::iter(calls).buffered(IN_FLIGHT);
        let mut done = 0;
        let mut failed = Vec::new();
        while !failed.last().is_some_and(bulk::is_fatal)
            && let Some(result) = results.next().await
        {
            match result {
                Ok(result) => {
                    result.warning_text(&items[done + failed.len()].1.to).iter().for_each(|warning| session.out.warn(warning));
                    done += 1;
                }
                Err(failure) => failed.push(failure),
            }
        }
        failed.iter().skip(1).for_each(|failure| session.out.warn(&format!("{failure:#}")));
        batch_result(if request.is_move { "moved" } else { "copied" }, done, items.len(), failed)?;
    }
    Ok(v1::TransferResponse { items: items.into_iter().map(|(_, item)| item).collect(), unchanged, ..response })
}

/// The items, and the number of unchanged targets.
async fn select(session: &Session, client: &Client, request: &v1::TransferRequest) -> Result<(Vec<Item>, u64), Failure> {
    let from = Location { environment: request.environment.clone(), path: request.from.clone() };
    let to = Location { environment: request.to_environment.clone(), path: request.to.clone() };
    let sources = from.list(client, request.is_move).await?;
    let targets = to.list(client, true).await?;
    let refusal = |exit: Exit, why: String| Failure::new(exit, "nothing was changed", why);
    if sources.is_empty() {
        return Err(
            refusal(Exit::NotFound, format!("there is no secret at {from}")).caused_by(Cause::Missing(ObjectKind::Secret))
        );
    }
    let mut items = Vec::<Item>::new();
    let mut conflicts = Vec::<Item>::new();
    for (name, source) in &sources {
        let to_version = targets.get(name).map_or(0, |target| target.newest_version);
        let item = v1::TransferItem { from: source.path.clone(), to: to.join(name), to_version };
        if from.is_folder() && !request.is_promotion() && item.to.starts_with(&from.path) {
            return Err(refusal(Exit::Usage, format!("the new paths are inside {from}")));
        }
        if targets.get(name).is_none_or(|target| target.deleted && !request.is_move) {
            items.push((bulk::listed_version(source), item));
        } else if !request.skip_existing {
            conflicts.push((bulk::listed_version(source), item));
        }
    }
    if !request.is_move {
        let new = conflicts.iter().map(|(source, _)| source.clone()).collect();
        let old = conflicts.iter().map(|(_, item)| v1::GetManyItem { path: item.to.clone(), version: item.to_version }).collect();
        let new = bulk::read_permitted(session, client, &from.environment, new).await?;
        let mut values = new.into_iter().zip(bulk::read_permitted(session, client, &to.environment, old).await?);
        conflicts.retain(|_| !matches!(values.next(), Some((Ok(new), Ok(old))) if new.is_equivalent(&old)));
    }
    if let Some((_, item)) = conflicts.first().filter(|_| !request.overwrite) {
        let failure = refusal(Exit::Conflict, format!("the target already has {}", item.to));
        return Err(failure.caused_by(Cause::Existing(ObjectKind::Secret)));
    }
    items.extend(conflicts);
    items.sort_by(|left, right| left.1.to.cmp(&right.1.to));
    let unchanged = (sources.len() - items.len()) as u64;
    Ok((items, unchanged))
}

/// Checks all permissions in advance, so that one denied secret does not leave a folder half moved.
async fn check_permissions(client: &Client, request: &v1::TransferRequest, items: &[Item]) -> Result<(), Failure> {
    let mut at_source = Vec::new();
    let mut at_target = Vec::new();
    for (_, item) in items {
        let from = item.from.as_str();
        let to = item.to.as_str();
        at_source.push((from, "read"));
        if request.is_promotion() {
            at_source.push((from, "promote"));
            at_target.push((to, "promote"));
        } else {
            at_source.extend(request.is_move.then_some((from, "delete")));
            at_target.push((to, if item.to_version > 0 { "update" } else { "create" }));
        }
    }
    let mut missing = Vec::new();
    for (environment, checks) in [(&request.environment, at_source), (&request.to_environment, at_target)] {
        let results = test_permissions(client, environment, checks.clone()).await?;
        let denied = checks.into_iter().zip(results).filter(|(_, is_allowed)| !is_allowed);
        missing.extend(denied.map(|((path, capability), _)| format!("{environment}:{path}:{capability}")));
    }
    if missing.is_empty() {
        return Ok(());
    }
    let why = format!("your policies do not allow {}", join_truncated(&missing));
    Err(Failure::new(Exit::Denied, "nothing was changed", why).hint("ask an administrator for these permissions"))
}

async fn send(client: &Client, request: &v1::TransferRequest, item: &v1::TransferItem) -> Result<v1::PutResponse, Failure> {
    let expect = expectation((item.to_version > 0).then_some(item.to_version)).or(request.expect);
    let single =
        v1::CopyRequest { environment: request.environment.clone(), from: item.from.clone(), to: item.to.clone(), expect };
    if request.is_move {
        client.secrets().r#move(single).await.context(|| format!("move {} to {}", item.from, item.to))
    } else {
        client.secrets().copy(single).await.context(|| format!("copy {} to {}", item.from, item.to))
    }
}

/// Returns the promotions that still need approval.
async fn promote(session: &Session, client: &Client, request: &v1::TransferRequest, items: &[Item]) -> Result<Vec<u64>, Failure> {
    let from = &request.environment;
    let to = &request.to_environment;
    let action = || format!("copy from {from} to {to}");
    let open = client.promotions().list(v1::ListPromotionsRequest { open_only: true }).await.context(action)?.promotions;
    let mut approved = Vec::new();
    let mut waiting = Vec::new();
    for batch in items.chunks(PROMOTION_ITEMS_MAX) {
        let promotion = match open.iter().find(|open| (&open.from, &open.to) == (from, to) && covers(open, batch)) {
            Some(open) => open.clone(),
            None => {
                let items =
                    batch.iter().map(|(_, item)| v1::PromotionItem { from: item.from.clone(), to: item.to.clone() }).collect();
                let plan = v1::PlanPromotionRequest { from: from.clone(), to: to.clone(), items, prefixes: Vec::new() };
                client.promotions().plan(plan).await.context(action)?
            }
        };
        if !covers(&promotion, batch) {
            client.promotions().cancel(v1::PromotionRequest { id: promotion.id, reason: String::new() }).await.context(action)?;
            let why = "a secret has just changed, or the target has one that you may not list";
            return Err(Failure::new(Exit::Conflict, format!("cannot {}", action()), why));
        }
        match promotion.approvals_needed as usize {
            // Apply it at once, because a user may have only a few open promotions.
            0 => apply(session, client, promotion.id).await?,
            needed if promotion.approved_by.len() < needed => waiting.push(promotion.id),
            _ => approved.push(promotion.id),
        }
    }
    if waiting.is_empty() {
        for id in approved {
            apply(session, client, id).await?;
        }
    }
    Ok(waiting)
}

async fn apply(session: &Session, client: &Client, id: u64) -> Result<(), Failure> {
    let applied = client.promotions().apply(v1::PromotionRequest { id, reason: String::new() }).await;
    let applied = applied.context(|| format!("apply the promotion {id}"))?;
    applied.items.iter().flat_map(|item| &item.warning).for_each(|warning| session.out.warn(warning));
    Ok(())
}

fn covers(promotion: &v1::Promotion, batch: &[Item]) -> bool {
    let planned = promotion.items.iter().map(|item| (&item.from, item.from_version, &item.to, item.to_version));
    planned.eq(batch.iter().map(|(source, item)| (&item.from, source.version, &item.to, item.to_version)))
}
