//! Records the refusals that this API makes itself, under the operation that the client asked for.
//!
//! A service records its own refusals. This API also checks permissions and input before it calls one, and the journal would otherwise
//! show only the successful steps before such a refusal.

use super::Vault;
use super::call::{Call, Verb};
use super::operations::RequestSummary;
use super::reply::{Denial, Refusal};
use super::settings_store::VAULT_ENV;
use axum::http::StatusCode;
use futures::FutureExt;
use futures::future::BoxFuture;
use node_core::status::Refused;
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::redaction::vault_path_or_placeholder;
use node_domain::rejection::Access;
use node_domain::{Command, Rejection, RejectionKind};
use node_services::request::Caller;
use proto::v1;

impl Vault {
    /// Ensures that the refusal is in the journal. A caller without a valid token gets only an authentication error.
    pub(super) async fn audit_refusal(&self, call: &Call, mut refusal: Refusal) -> Refusal {
        let mut target = RequestSummary::new(self, call);
        if let Some(denial) = refusal.denial.take() {
            let rejection = self.to_rejection(call, &mut target, *denial);
            return self.record(call, target, rejection).await.err().unwrap_or(refusal);
        }
        // The text of the refusal may quote the body, which can be secret.
        let rejection = Rejection::invalid(format!("{} was refused with status {}", target.request, refusal.code.as_u16()));
        if self.is_login_path(&call.path) {
            return refusal;
        }
        if refusal.needs_record {
            return self.record(call, target, rejection).await.err().unwrap_or(refusal);
        }
        let is_change = !matches!(call.verb, Verb::Read | Verb::List);
        // A request often starts with a lookup. If that is denied, its record does not say what the client wanted.
        let is_lookup = |method: &str| {
            (method.starts_with("List") && call.verb != Verb::List)
                || (is_change && (method.starts_with("Get") || method == "Lookup"))
        };
        let unrecorded = match call.requester().last_refused() {
            _ if self.is_unauthenticated(call) => None,
            Some(method) if refusal.code == StatusCode::FORBIDDEN && is_lookup(&method) => {
                let capability = target.operation.capability().unwrap_or(Capability::Read).word();
                Some(self.to_rejection(
                    call,
                    &mut target,
                    Denial::for_request(capability, "a lookup that the request needs was denied"),
                ))
            }
            // The service has recorded only that a secret was not written.
            Some(_) if refusal.code == StatusCode::FORBIDDEN && target.operation.is_vault_setting() => Some(self.to_rejection(
                call,
                &mut target,
                Denial::for_request(Capability::Update.word(), "the setting may not be changed"),
            )),
            None if is_change && !refusal.is_from_service && refusal.code.is_client_error() => Some(rejection),
            _ => None,
        };
        if let Some(rejection) = unrecorded {
            drop(self.record(call, target, rejection).await);
        }
        refusal
    }

    /// Records that a request was refused because of a quota.
    pub(super) async fn record_quota(&self, call: &Call) {
        let target = RequestSummary::new(self, call);
        let rejection = Rejection::Limit(format!("{} exceeded a rate limit quota", target.request));
        drop(self.record(call, target, rejection).await);
    }

    /// Refuses a caller without a valid token, and records the request.
    pub(super) async fn refuse_unauthenticated(&self, call: &Call) -> Result<(), Refusal> {
        if !self.is_unauthenticated(call) {
            return Ok(());
        }
        // The leader normally records an authentication failure. It uses this rejection only if the token is valid but not yet
        // replicated to this node.
        self.record(
            call,
            RequestSummary::new(self, call),
            Rejection::invalid("the node did not know the token yet, and tries again"),
        )
        .await
    }

    /// Refuses a caller who has none of these `(capability, path)` pairs. An empty environment means the system scope. An allowed
    /// caller causes no record, and is checked again by the service that does the work.
    pub(super) async fn authorize_any(&self, call: &Call, environment: &str, needed: &[(&str, &str)]) -> Result<(), Refusal> {
        self.refuse_unauthenticated(call).await?;
        let denial = || {
            let all: Option<Vec<_>> =
                needed.iter().map(|(capability, path)| self.local_denial(call, capability, environment, path)).collect();
            all?.into_iter().next()
        };
        if denial().is_some() {
            self.catch_up(call).await;
        }
        denial().map_or(Ok(()), |denial| Err(Refusal::denied(denial)))
    }

    /// Refuses a change that the leader would refuse, before settings are written for it.
    pub(super) async fn check_command(&self, call: &Call, command: &Command) -> Result<(), Refusal> {
        let target = RequestSummary::new(self, call);
        let (caller, _) = self.caller(call, &target);
        if self.services.predict_rejection(&caller, command).is_some() {
            self.catch_up(call).await;
        }
        let Some(rejection) = self.services.predict_rejection(&caller, command) else { return Ok(()) };
        self.record(call, target, rejection.clone()).await?;
        Err(Refused::from(rejection).into())
    }

    /// Returns the denial if this node's state does not give the caller the capability.
    fn local_denial(&self, call: &Call, capability: &str, environment: &str, path: &str) -> Option<Denial> {
        let (credential, address) = call.token_and_ip();
        let view = self.services.view();
        let now = view.state.stamp().max(call.now);
        let token = view.state.authenticate(credential.as_ref(), address, now).ok()?;
        let env = (!environment.is_empty()).then(|| EnvironmentName::parse(environment)).transpose().ok()?;
        let access = call.access(token, now);
        let rejection = view.state.authorize(&access, Capability::parse(capability).ok()?, env.as_ref(), path).err()?;
        let Access { capability, subject, .. } = rejection.denied_access()?;
        // The reason may quote a part of the path.
        if vault_path_or_placeholder(path) != path {
            let cause = Rejection::no_rule(Access::default());
            return Some(Denial { cause, ..Denial::for_request(&capability, "") });
        }
        Some(Denial { capability, environment: environment.to_owned(), subject, cause: rejection })
    }

    /// Catches up with the leader, because a permission may have just been granted through another node.
    pub(super) async fn catch_up(&self, call: &Call) {
        let (caller, _) = self.services.receive(call.requester().direct_call(v1::LookupSelfRequest {}), Operation::CatchUp);
        if caller.check_admitted().is_ok() {
            self.services.catch_up(&caller).await;
        }
    }

    fn to_rejection(&self, call: &Call, target: &mut RequestSummary, denial: Denial) -> Rejection {
        let Denial { capability, environment, subject, cause } = denial;
        let view = self.services.view();
        let (credential, _) = call.token_and_ip();
        let token = credential.and_then(|hash| view.state.token(&hash));
        let principal = token.map(|token| token.principal.to_string()).unwrap_or_default();
        if !subject.is_empty() {
            target.environment = environment;
            target.subject = subject;
        }
        let scope = match target.environment.as_str() {
            "" => "the system".to_owned(),
            // Avoid the bare environment name: requests to a mistyped mount are authorized against this environment, and must not
            // raise the alert for cross-environment access.
            VAULT_ENV => format!("the environment {VAULT_ENV}"),
            name => name.to_owned(),
        };
        let access = Access { principal, capability, subject: target.subject.clone(), environment: scope };
        cause.with_access(|denied| *denied = access).with_detail(&format!(" ({})", target.request))
    }

    pub(super) fn caller(&self, call: &Call, target: &RequestSummary) -> (Caller, v1::GetRequest) {
        let request = v1::GetRequest { environment: target.environment.clone(), path: target.subject.clone(), version: 0 };
        self.services.receive(call.requester().direct_call(request), target.operation)
    }

    /// # Errors
    /// When the token is not valid, the caller is rate limited, or there is no leader.
    fn record<'a>(&'a self, call: &'a Call, target: RequestSummary, rejection: Rejection) -> BoxFuture<'a, Result<(), Refusal>> {
        async move {
            let (caller, _) = self.caller(call, &target);
            match self.services.try_submit(&caller, &target, Err(rejection)).await? {
                Err(first) if matches!(first.kind(), RejectionKind::Unauthenticated | RejectionKind::Throttled) => {
                    Err(Refused::from(first).into())
                }
                _ => Ok(()),
            }
        }
        .boxed()
    }
}

impl Refusal {
    /// The refusal of a caller who lacks a permission.
    pub(super) fn denied(denial: Denial) -> Refusal {
        Refusal::new(StatusCode::FORBIDDEN, vec![format!("permission denied: {}", denial.cause.explanation())])
            .with_denial(denial)
    }
}

impl Denial {
    /// A denial of the request as a whole, not by a single rule. The record names the request's path.
    pub(super) fn for_request(capability: &str, why: impl Into<String>) -> Denial {
        let cause = Rejection::denied(Access::default(), why);
        Denial { capability: capability.to_owned(), environment: String::new(), subject: String::new(), cause }
    }
}
