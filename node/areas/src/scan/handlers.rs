//! The handlers of the gRPC service `Scan`. Values are decrypted only after the request's record has committed.

use super::export_keys::{Cursor, ExportId, ExportKeys};
use super::values::{Leak, Values};
use node_core::engine::View;
use node_core::status::Refused;
use node_core::unauthenticated::rate_limit::{Buckets, Rate};
use node_domain::areas::AreaCommand;
use node_domain::areas::scan::{Consent, ScanCommand, Scope};
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PrincipalName};
use node_domain::operation::Operation;
use node_domain::{Command, Reason, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Caller, Reply, ServiceContext, served};
use parking_lot::Mutex;
use proto::v1;
use std::sync::Arc;
use tokio::time::Instant;

/// The rate limit for index pages and match reports, per principal and node.
const RATE_LIMIT: Rate = Rate { burst: 60.0, per_second: 1.0 };
const PRINCIPALS_MAX: usize = 10_000;
const MATCHES_MAX: usize = 100;

pub(super) struct ScanService {
    services: Arc<ServiceContext>,
    buckets: Mutex<Buckets<PrincipalName>>,
}

served! { scan_server::Scan for ScanService }

impl ScanService {
    pub(super) fn new(services: Arc<ServiceContext>) -> ScanService {
        ScanService { services, buckets: Mutex::new(Buckets::new(RATE_LIMIT, PRINCIPALS_MAX)) }
    }

    async fn export_index(&self, call: Call<v1::ExportScanIndexRequest>) -> Reply<v1::ScanIndex> {
        let (caller, message) = self.services.receive(call, Operation::ScanExport);
        let parsed = self.admit(&caller).await.and_then(|()| {
            let cursor = Cursor::parse(&message.cursor, self.services.authn.clock.now(), self.services.barrier.entropy())?;
            Ok((parse_location(&message.environment, &message.prefix)?, cursor))
        });
        let command = parsed.as_ref().map_err(Rejection::clone).map(|((environment, folder), _)| {
            scan(ScanCommand::Export { environment: environment.clone(), prefix: folder.as_str().to_owned() })
        });
        let committed = self.services.submit(&caller, &message, command).await?;
        let ((environment, folder), cursor) = parsed?;
        let values = self.values(&caller, &committed.view, environment, folder, cursor.export)?;
        let page = values.page(cursor.after).await?;
        Ok(v1::ScanIndex { index: committed.index, ..page })
    }

    async fn report_matches(&self, call: Call<v1::ReportScanMatchesRequest>) -> Reply<v1::ReportScanMatchesResponse> {
        let (caller, message) = self.services.receive(call, Operation::ScanReport);
        let parsed = self.admit(&caller).await.and_then(|()| {
            convert::check_count("matches", message.matches.len(), MATCHES_MAX)?;
            let export = ExportId::try_from(&message.export_id[..]);
            let export = export.map_err(|_| Rejection::invalid("export_id must be that of an exported index"))?;
            Ok((parse_location(&message.environment, &message.prefix)?, export))
        });
        let command =
            parsed.clone().map(|((environment, folder), _)| scan(ScanCommand::Report { environment, prefix: folder.into() }));
        let committed = self.services.submit(&caller, &message, command).await?;
        let ((environment, folder), export) = parsed?;
        let values = self.values(&caller, &committed.view, environment, folder, export)?;
        let mut verdicts = Vec::with_capacity(message.matches.len());
        for reported in &message.matches {
            let leak = values.verify(reported).await?;
            let confirmed = if leak.is_some() { "yes" } else { "no" };
            metrics::counter!("holdfast_scan_matches_total", "confirmed" => confirmed).increment(1);
            verdicts.push(match leak {
                Some(leak) => self.record(&caller, &message, &values, leak).await?,
                None => v1::ScanVerdict::default(),
            });
        }
        Ok(v1::ReportScanMatchesResponse { verdicts, index: committed.index })
    }

    async fn set_consent(&self, call: Call<v1::SetScanConsentRequest>) -> Reply<v1::SetScanConsentResponse> {
        let operation = if call.message.withdraw { Operation::ScanWithdraw } else { Operation::ScanConsent };
        let (caller, message) = self.services.receive_change(call, operation);
        let command = convert::environment(&message.environment).and_then(|environment| {
            let consent = Consent { environment, scope: Scope::parse(&message.scope)? };
            Ok(scan(if message.withdraw { ScanCommand::Withdraw(consent) } else { ScanCommand::Consent(consent) }))
        });
        let committed = self.services.submit(&caller, &message, command).await?;
        Ok(v1::SetScanConsentResponse { index: committed.index })
    }

    async fn list_consents(&self, call: Call<v1::ListScanConsentsRequest>) -> Reply<v1::ListScanConsentsResponse> {
        let (caller, message) = self.services.receive(call, Operation::ScanConsentList);
        let parsed = parse_location(&message.environment, &message.prefix);
        let command =
            parsed.clone().map(|(environment, folder)| scan(ScanCommand::ListConsents { environment, prefix: folder.into() }));
        let committed = self.services.submit(&caller, &message, command).await?;
        let (environment, folder) = parsed?;
        let state = &committed.view.state;
        let access = caller.access(&committed.view, caller.token_for_reply(&committed.view)?);
        let visibility = state.list_filter(&access, &environment);
        let is_shown = |scope: &&Scope| match scope.prefix() {
            Some(prefix) => {
                (folder.contains(prefix) || folder.as_str().starts_with(prefix))
                    && state.evaluate_listing(&access, &environment, prefix).is_allowed()
            }
            None => folder.contains(scope.as_str()) && visibility.allows(scope.as_str()),
        };
        let scopes = state.areas().scan.scopes(&environment).filter(is_shown).map(|scope| scope.as_str().to_owned()).collect();
        Ok(v1::ListScanConsentsResponse { scopes, index: committed.index })
    }

    /// Applies the rate limit, which is always on, because each call decrypts many values.
    async fn admit(&self, caller: &Caller) -> Result<(), Rejection> {
        self.services.check_authenticated(caller).await?;
        let principal = caller.token(&self.services.view())?.principal.clone();
        self.buckets.lock().take(&principal, 1.0, Instant::now()).map_err(|wait| {
            let retry_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(1);
            Reason::RateLimit { detail: format!("{principal} exceeded the rate limit for scans"), retry_ms }.into()
        })
    }

    fn values<'a>(
        &'a self,
        caller: &'a Caller,
        view: &'a View,
        environment: EnvironmentName,
        folder: Folder,
        export: ExportId,
    ) -> Result<Values<'a>, Rejection> {
        let access = caller.access(view, caller.token_for_reply(view)?);
        let keys = ExportKeys::new(&self.services.barrier, export);
        Ok(Values { services: &self.services, view, access, environment, folder, keys })
    }

    /// Records a leak and raises its alert before the caller learns of it.
    async fn record(
        &self,
        caller: &Caller,
        request: &v1::ReportScanMatchesRequest,
        values: &Values<'_>,
        Leak { secret, version, is_current }: Leak<'_>,
    ) -> Reply<v1::ScanVerdict> {
        let state = &values.view.state;
        let environment = &values.environment;
        let command =
            ScanCommand::RecordLeak { environment: environment.clone(), path: secret.path.clone(), version, is_current };
        let recorded =
            self.services.try_submit(&caller.follow_up().with_operation(Operation::ScanLeak), request, Ok(scan(command))).await?;
        // Replace the rejection, which would reveal the secret's path.
        recorded.map_err(|_| Refused::failed_precondition("a secret or a permission changed during the report: scan again"))?;
        let verdict = v1::ScanVerdict { confirmed: true, current: is_current, ..Default::default() };
        if !state.list_filter(&values.access, environment).allows(secret.path.as_str()) {
            return Ok(verdict);
        }
        let rotatable = state.custody(environment, secret).is_rotatable();
        Ok(v1::ScanVerdict { path: secret.path.to_string(), version, rotatable, ..verdict })
    }
}

fn scan(command: ScanCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Scan(command)))
}

fn parse_location(environment: &str, prefix: &str) -> Result<(EnvironmentName, Folder), Rejection> {
    Ok((EnvironmentName::parse(environment)?, Folder::parse(prefix)?))
}
