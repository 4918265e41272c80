//! The gRPC service `Exposures`.

use super::{listing, settled_view};
use node_domain::areas::AreaCommand;
use node_domain::areas::exposures::{ExposureCause, ExposuresCommand};
use node_domain::ids::{EnvironmentName, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, limits};
use node_services::api::audit::coverage::{self, SearchDepth};
use node_services::api::audit::offload_read;
use node_services::api::{convert, known_values, people};
use node_services::request::{Call, Reply, ServiceContext, served};
use proto::v1;
use std::collections::BTreeMap;
use std::sync::Arc;

const PAGE_SIZE: usize = 5_000;

pub(super) struct ExposuresService(pub(super) Arc<ServiceContext>);

served! { exposures_server::Exposures for ExposuresService }

impl ExposuresService {
    async fn list(&self, call: Call<v1::ListExposuresRequest>) -> Reply<v1::ListExposuresResponse> {
        let (caller, message) = self.0.receive(call, Operation::AuditSeen);
        let subject: String = message.person.chars().take(limits::QUOTE_BYTES_MAX).collect();
        let committed = self.0.submit(&caller, &message, Ok(Command::Audit { operation: caller.operation, subject })).await?;
        if !message.environment.is_empty() {
            committed.view.state.environment(&convert::environment(&message.environment)?)?;
        }
        let view = settled_view(&self.0).await;
        let (mut covered, known) = if message.person.is_empty() {
            let mut covered = v1::Coverage { complete: true, to_ms: view.state.stamp().as_ms(), ..Default::default() };
            if let Some(why) = view.state.exposure_gap() {
                // A search that lacks lost records does not finish by waiting.
                let lost = self.0.lost_records().filter(|_| view.state.areas().exposures.pending().next().is_some());
                known_values::add_gap(&mut covered, &lost.map_or_else(|| why.to_owned(), |lost| lost.to_string()));
            }
            (covered, None)
        } else {
            let logins = people::resolve_logins(&self.0, &caller, &view.state, &message.person, SearchDepth::Archive).await?;
            let covered = known_values::coverage_for(&self.0, &logins, 0).await?;
            let mut known = BTreeMap::new();
            for login in &logins {
                known.insert(login.clone(), known_values::for_leaver(&self.0, login, Stamp(0)).await?);
            }
            (covered, Some(known))
        };
        // Take a fresh view, because the search above may have seen a newer state than the previous view.
        let token = caller.token_for_reply(&committed.view)?.clone();
        let viewer = caller.clone();
        let view = self.0.view();
        let listed = offload_read(move || Ok(listing::entries(&view.state, &viewer.access(&view, &token), known.as_ref())));
        let (mut exposures, gap) = listed.await?;
        match gap {
            Some(why) if message.person.is_empty() => known_values::add_gap(&mut covered, why),
            // Only warn: a coverage gap would permanently mark every offboarding by this caller as incomplete.
            Some(why) => caller.warn(why),
            None => {}
        }
        exposures.retain(|entry| message.environment.is_empty() || entry.environment == message.environment);
        let omitted = exposures.len().saturating_sub(PAGE_SIZE) as u64;
        if omitted > 0 {
            let text = format!("the list is full, and further entries are left out: {omitted}");
            coverage::add_gap(&mut covered, v1::CoverageGap { kind: v1::GapKind::Limit.to_string(), text, ..Default::default() });
        }
        exposures.truncate(PAGE_SIZE);
        Ok(v1::ListExposuresResponse { exposures, omitted, coverage: Some(covered), index: committed.index })
    }

    async fn sign_off(&self, call: Call<v1::SignOffExposureRequest>) -> Reply<v1::SignOffResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ExposureSignOff);
        let committed = self.0.submit(&caller, &message, parse_sign_off(&message).map(command)).await?;
        Ok(v1::SignOffResponse { index: committed.index })
    }

    async fn sign_off_account(&self, call: Call<v1::SignOffAccountRequest>) -> Reply<v1::SignOffResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::AccountSignOff);
        let committed = self.0.submit(&caller, &message, parse_account_sign_off(&message).map(command)).await?;
        Ok(v1::SignOffResponse { index: committed.index })
    }
}

fn parse_sign_off(message: &v1::SignOffExposureRequest) -> Result<ExposuresCommand, Rejection> {
    Ok(ExposuresCommand::SignOff {
        environment: EnvironmentName::parse(&message.environment)?,
        path: convert::path(&message.path)?,
        version: Some(message.version).filter(|version| *version > 0),
        causes: message.causes.iter().map(|cause| ExposureCause::parse(cause)).collect::<Result<_, _>>()?,
        reason: message.reason.clone(),
    })
}

fn parse_account_sign_off(message: &v1::SignOffAccountRequest) -> Result<ExposuresCommand, Rejection> {
    let account = PrincipalName::parse(&message.name)?;
    let leavers = message.principals.iter().map(|name| PrincipalName::parse(name)).collect::<Result<Vec<_>, _>>()?;
    Ok(ExposuresCommand::SignOffAccount { account, leavers, reason: message.reason.clone() })
}

fn command(command: ExposuresCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Exposures(command)))
}
