//! Holds back a change whose risks the caller has not accepted, and a dry run.

use super::{Caller, Committed, RequestScope, ServiceContext};
use axum::http::HeaderMap;
use node_core::status::Refused;
use node_domain::{Reason, Rejection};
use proto::v1::{self, RiskKind};
use std::collections::BTreeSet;

const DRY_RUN: &str = "dry run: nothing was changed";
const UNCONFIRMED: &str = "the edit needs confirmation: nothing was changed";
/// Maximum risks that an error quotes, because its message is sent in a header.
const QUOTED_MAX: usize = 3;

/// A change that is not applied.
pub(crate) struct Hold {
    /// For the audit record. It omits the risks, which may name what readers of the record must not see.
    why: &'static str,
    /// `None` if the caller has asked for the report instead.
    error: Option<Reason>,
}

impl Hold {
    /// Returns `None` if the change that has this report may be applied.
    pub(crate) fn of(caller: &Caller, options: &v1::EditOptions, report: &v1::EditReport) -> Option<Hold> {
        if options.dry_run {
            return Some(Hold { why: DRY_RUN, error: None });
        }
        let is_accepted = |kind: &str| caller.accepted_risks.iter().any(|accepted| accepted.as_str() == kind);
        let risks = report.risk_kinds.iter().zip(&report.risks).filter(|(kind, _)| !is_accepted(kind));
        let (kinds, texts): (BTreeSet<&str>, Vec<&str>) = risks.map(|(kind, text)| (kind.as_str(), text.as_str())).unzip();
        let is_confirmed = !options.confirmation.is_empty() && options.confirmation == report.confirmation;
        if texts.is_empty() || is_confirmed {
            return None;
        }
        let (quoted, others) = texts.split_at(texts.len().min(QUOTED_MAX));
        let others = if others.is_empty() { String::new() } else { format!("; and {} more", others.len()) };
        let error = Reason::UnacceptedRisk { kinds: Vec::from_iter(kinds).join(","), detail: quoted.join("; ") + &others };
        Some(Hold { why: UNCONFIRMED, error: (!options.require_confirmation).then_some(error) })
    }

    /// Records the request as refused. Returns its outcome, or `None` if the caller is to get the report.
    pub(crate) async fn record(
        self,
        services: &ServiceContext,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
    ) -> Result<Option<Result<Committed, Rejection>>, Refused> {
        let outcome = services.try_submit(caller, request, Err(Rejection::invalid(self.why))).await?;
        // The leader may have another objection, or the answer to an earlier attempt.
        let is_held = outcome.as_ref().err() == Some(&Rejection::invalid(self.why));
        Ok(if is_held { self.error.map(|reason| Err(reason.into())) } else { Some(outcome) })
    }
}

impl Caller {
    pub(crate) fn accepts_all_risks(&self) -> bool {
        RiskKind::ALL.iter().all(|kind| self.accepted_risks.contains(kind))
    }
}

pub(super) fn accepted_in(headers: &HeaderMap) -> Vec<RiskKind> {
    headers.get(v1::ACCEPT_RISKS_METADATA).and_then(|value| value.to_str().ok()).map(RiskKind::parse_list).unwrap_or_default()
}
