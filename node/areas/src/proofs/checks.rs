//! The checks of a compliance report that need the state, because record counts cannot answer them.
//! `ops/cli/report/controls.toml` refers to them by name. Their messages reveal only what an auditor can see in the journal.
//!
//! Each check considers every item that its assertion covers. Items that it cannot assess are reported in `not_covered`, so that
//! they never pass silently.

use super::leavers::{self, Leavers};
use crate::posture::{ValueDates, rotation_counts};
use node_domain::areas::break_glass::Incident;
use node_domain::areas::exposures::ExposureCause;
use node_domain::guard::Alert;
use node_domain::identity::Issuer;
use node_domain::ids::Stamp;
use node_domain::policy::AccessContext;
use node_domain::state::ExposureView;
use node_domain::{State, limits};
use proto::v1;
use proto_time::duration;
use std::ops::Range;

/// `SummarizeResponse.checks_version`.
pub(super) const VERSION: u32 = 2;
const FAILURES_MAX: usize = 20;
/// PCI DSS 8.3.4.
const LOCKOUT_MS_MIN: u64 = 30 * 60 * 1000;

/// Runs all checks. `state` includes the record of this request, so its stamp serves as the current time.
pub(super) fn run(
    state: &State,
    access: &AccessContext<'_>,
    dates: &ValueDates,
    people: &Leavers,
    period: Range<Stamp>,
) -> Vec<v1::ControlCheck> {
    let scope = Scope { state, period, now: state.stamp() };
    let exposures = ExposureView::for_caller(state, access);
    vec![
        scope.break_glass_reviews(),
        scope.break_glass_exposures(&exposures),
        scope.alert_delivery(),
        scope.alert_response(),
        scope.drill(),
        scope.lockout(),
        leavers::test(state, access, people),
        scope.rotation(dates),
    ]
}

struct Scope<'a> {
    state: &'a State,
    period: Range<Stamp>,
    now: Stamp,
}

impl Scope<'_> {
    /// Emergency access that was granted before the period ended.
    fn grants(&self) -> impl Iterator<Item = &Incident> {
        let granted =
            self.state.areas().break_glass.incidents().map(|incident| &**incident).filter(|item| item.token().is_some());
        granted.filter(|item| item.grant.as_ref().is_some_and(|grant| grant.activated < self.period.end))
    }

    fn break_glass_reviews(&self) -> v1::ControlCheck {
        let is_full = self.state.areas().break_glass.incidents().count() >= limits::BREAK_GLASS_INCIDENTS_MAX;
        let mut gaps = Vec::from_iter(is_full.then(|| "The cluster no longer keeps its oldest break-glass requests.".to_owned()));
        let mut results = Vec::new();
        for grant in self.grants().filter(|item| item.review.as_ref().is_none_or(|review| review.at >= self.period.start)) {
            let review = format!("The review of break-glass request {} of {}", grant.id(), grant.request.requester);
            match (&grant.review, self.state.break_glass_review_due(grant, self.now)) {
                (Some(done), due) => results.push(due.filter(|due| done.at > *due).map(|_| format!("{review} was late."))),
                (None, Some(due)) if due <= self.now => results.push(Some(format!("{review} is overdue."))),
                (None, _) => gaps.push(format!("{review} is open, and not due yet.")),
            }
        }
        check("break-glass-reviews", results, gaps)
    }

    fn break_glass_exposures(&self, exposures: &ExposureView<'_>) -> v1::ControlCheck {
        // An exposure outlasts the clean-up of its request, and the request itself.
        let counts = exposures.counts(|exposed| exposed.is_open());
        let listed = |id: u64| counts.get(&ExposureCause::BreakGlass(id)).copied().unwrap_or(0);
        let forgotten = counts.iter().filter_map(|(cause, open)| match cause {
            ExposureCause::BreakGlass(id) if self.state.areas().break_glass.incident(*id).is_none() => Some((*id, *open)),
            _ => None,
        });
        let known = self.grants().map(|grant| (grant.id(), self.state.open_exposures(grant).max(listed(grant.id()))));
        let results = known.chain(forgotten).map(|(id, open)| {
            (open > 0).then(|| format!("Break-glass request {id} exposed values that are still in use: {open}."))
        });
        // Values read with a root token are no longer tracked after its review, so report the unresolved ones as not covered.
        let reviewed = self.grants().filter(|item| item.review.as_ref().is_some_and(|review| review.at >= self.period.start));
        let gaps = reviewed.filter(|item| self.state.open_exposures(item) == 0).filter_map(|grant| {
            let untracked = self.state.areas().break_glass.activity(grant.id())?.unresolved.len();
            (untracked > 0).then(|| {
                format!(
                    "Root token request {} exposed values that had not been replaced when it was reviewed: {untracked}.",
                    grant.id()
                )
            })
        });
        let hidden = exposures.gap(|cause| matches!(cause, ExposureCause::BreakGlass(_)));
        check("break-glass-exposures", results, gaps.chain(hidden.map(|why| format!("More values may be exposed: {why}."))))
    }

    /// Tests each warning and critical alert of the period.
    fn alerts(&self, name: &str, problem: impl Fn(&Alert) -> Option<&'static str>) -> v1::ControlCheck {
        let outbox = &self.state.guard().outbox;
        let urgent = outbox.alerts().filter(|alert| alert.needs_response());
        let results = urgent
            .filter(|alert| alert.last >= self.period.start && alert.first < self.period.end)
            .map(|alert| problem(alert).map(|problem| format!("Alert {} ({}) {problem}.", alert.id, alert.kind.word())));
        let dropped = outbox.incomplete_until().filter(|until| *until >= self.period.start);
        check(name, results, dropped.map(|_| "The cluster no longer keeps alerts that may be from this period.".to_owned()))
    }

    fn alert_delivery(&self) -> v1::ControlCheck {
        self.alerts("alert-delivery", |alert| {
            // The state does not record which sink received an alert. But if no matching sink has ever received anything, this
            // alert was not delivered.
            let delivered = self.state.guard().outbox.sinks_for(alert.kind, alert.severity).map(|sink| sink.delivered).max();
            delivered.map_or(Some("has no sink"), |delivered| {
                (delivered == 0 || !alert.is_delivered()).then_some("has not been delivered")
            })
        })
    }

    fn alert_response(&self) -> v1::ControlCheck {
        self.alerts("alert-response", |alert| alert.acknowledged.is_none().then_some("has not been acknowledged"))
    }

    fn drill(&self) -> v1::ControlCheck {
        let newest = self.state.recovery().drill();
        let within = newest.filter(|newest| self.period.contains(&newest.at));
        let result = within.map(|newest| (!newest.drill.passed).then(|| "The last restore drill failed.".to_owned()));
        let gap = within
            .is_none()
            .then(|| "The cluster keeps the result of its newest drill, and has none from this period.".to_owned());
        check("drill", result, gap)
    }

    fn lockout(&self) -> v1::ControlCheck {
        let lockout = &self.state.areas().lockout;
        if lockout.changed().is_some_and(|changed| changed >= self.period.end) {
            return check("lockout", None, Some("The setting was changed after the period.".to_owned()));
        }
        let length = duration::exact(lockout.period_ms());
        let failure =
            format!("A lockout lasts {length}. An administrator can change that with `holdfast user lockout --period 30m`.");
        let changed = lockout.changed().filter(|changed| *changed > self.period.start);
        let gap = changed.map(|_| format!("The setting became {length} during the period, and may have been shorter before."));
        let provider_gap =
            self.state.identity().issuers().any(Issuer::is_interactive).then(|| {
                "People also log in through OIDC or LDAP. The lockout of their identity provider is not tested.".to_owned()
            });
        check("lockout", [(lockout.period_ms() < LOCKOUT_MS_MIN).then_some(failure)], gap.into_iter().chain(provider_gap))
    }

    fn rotation(&self, dates: &ValueDates) -> v1::ControlCheck {
        let mut results = Vec::new();
        let mut undated = Vec::new();
        for env in self.state.environments() {
            let name = &env.metadata.name;
            let counts = rotation_counts(self.state, dates, env, self.now);
            results
                .push((counts.overdue > 0).then(|| format!("Secrets in {name} are overdue for rotation: {}.", counts.overdue)));
            undated.extend((counts.undated > 0).then(|| format!("{} in {name}", counts.undated)));
        }
        let gap = (!undated.is_empty()).then(|| {
            let undated = undated.join(", ");
            format!("Secrets without a schedule or a due date cannot be judged: {undated}. `holdfast posture --kind no-rotation` lists them.")
        });
        check("rotation", results, gap)
    }
}

/// `results` has one entry for each tested item: why it failed, or `None`.
pub(super) fn check(
    name: &str,
    results: impl IntoIterator<Item = Option<String>>,
    gaps: impl IntoIterator<Item = String>,
) -> v1::ControlCheck {
    let not_covered = gaps.into_iter().take(FAILURES_MAX).collect::<Vec<_>>().join(" ");
    let mut check = v1::ControlCheck { name: name.to_owned(), not_covered, ..Default::default() };
    for failure in results {
        check.examined += 1;
        check.failed += u64::from(failure.is_some());
        if check.failures.len() < FAILURES_MAX {
            check.failures.extend(failure);
        }
    }
    check
}
