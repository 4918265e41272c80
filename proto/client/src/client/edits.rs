//! Reports, dry runs and confirmations for the calls that edit configuration objects.

use std::sync::Arc;

use proto::{edits::OBJECTS, v1};
use tonic::Status;

use crate::{client::Client, error::ClientError};

/// Receives the reports of a client's edits: see [`Client::with_edit_observer`].
pub trait EditObserver: Send + Sync {
    /// The options of each edit. By default an edit with risks is refused, and `confirm` is not called.
    fn options(&self) -> v1::EditOptions {
        v1::EditOptions::default()
    }

    /// Whether to apply an edit that needs confirmation. Otherwise the call fails with [`Code::Cancelled`](tonic::Code::Cancelled).
    fn confirm(&self, _report: &v1::EditReport) -> bool {
        false
    }

    /// Called after an edit or a dry run.
    fn report(&self, report: &v1::EditReport);
}

impl Client {
    /// Returns a clone whose calls accept these risks too. The cluster refuses a change that has any other risk, with
    /// [`Reason::UnacceptedRisk`](crate::Reason::UnacceptedRisk).
    #[must_use]
    pub fn accepting_risks(&self, kinds: &[v1::RiskKind]) -> Client {
        let mut client = self.clone();
        Arc::make_mut(&mut client.credentials.accepted_risks).extend(kinds);
        client
    }

    /// Returns a clone that sends writes and deletions of configuration objects through `Edits.Apply`. Other calls, such as
    /// writes of secrets, are not affected, even by a dry run.
    #[must_use]
    pub fn with_edit_observer(&self, observer: Arc<dyn EditObserver>) -> Client {
        Client { edit_observer: Some(observer), ..self.clone() }
    }

    /// Changes some fields of an object, with the options of the observer if there is one.
    ///
    /// # Errors
    /// If the cluster refuses, no node responds in time, or the observer does not confirm.
    pub async fn update_object(&self, mut request: v1::UpdateObjectRequest) -> Result<v1::EditReport, ClientError> {
        let Some(observer) = self.edit_observer.as_deref() else { return self.edits().update(request).await };
        let mut options = observer.options();
        loop {
            request.options = Some(options.clone());
            let report = self.edits().update(request.clone()).await?;
            if is_finished(observer, &report, &mut options)? {
                return Ok(report);
            }
        }
    }

    /// `None` unless this method of a generated client is an edit, and this client has an observer.
    pub(crate) fn observed_edit(&self, client: &str, method: &str) -> Option<ObservedEdit<'_>> {
        let observer = self.edit_observer.as_deref()?;
        let name = format!("{}.{}", client.strip_suffix("Client")?, method.replace('_', ""));
        let method = OBJECTS.iter().flat_map(|object| object.edits()).find(|known| known.eq_ignore_ascii_case(&name))?;
        Some(ObservedEdit { client: self, observer, method })
    }
}

/// A call that goes through `Edits.Apply`.
pub(crate) struct ObservedEdit<'a> {
    client: &'a Client,
    observer: &'a dyn EditObserver,
    /// The name of the RPC.
    method: &'static str,
}

impl<'a> ObservedEdit<'a> {
    /// Sends the encoded request, and passes the encoded response to `decode`.
    pub(crate) fn apply(
        self,
        payload: Vec<u8>,
        decode: &'a mut (dyn FnMut(&[u8]) -> bool + Send),
    ) -> futures::future::BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let mut options = self.observer.options();
            loop {
                let method = self.method.to_owned();
                let request = v1::ApplyEditRequest { method, payload: payload.clone().into(), options: Some(options.clone()) };
                let response = self.client.edits().apply(request).await?;
                if is_finished(self.observer, &response.report.unwrap_or_default(), &mut options)? {
                    return decode(&response.payload)
                        .ok_or_else(|| local_error(&Status::internal("the response cannot be decoded")));
                }
            }
        })
    }
}

/// Returns `false` if the observer has confirmed the edit, which must then be resent with the updated `options`.
fn is_finished(observer: &dyn EditObserver, report: &v1::EditReport, options: &mut v1::EditOptions) -> Result<bool, ClientError> {
    if report.applied || options.dry_run {
        observer.report(report);
        return Ok(true);
    }
    if !observer.confirm(report) {
        return Err(local_error(&Status::cancelled("the edit was not confirmed, so it was not applied")));
    }
    options.confirmation.clone_from(&report.confirmation);
    Ok(false)
}

fn local_error(status: &Status) -> ClientError {
    ClientError { outcome_unknown: false, ..ClientError::from_status(status, uuid::Uuid::nil(), "", 1) }
}
