//! One HTTP request through a credential proxy: its response, and the parts from which the client makes the call.

mod link_pool;
mod upload;

use std::{
    fmt,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{Stream, StreamExt};
use proto::v1;
use tonic::{Streaming, codegen::Bytes};
use uuid::Uuid;

pub(crate) use self::{
    link_pool::{LeasedLink, LinkPool},
    upload::Upload,
};
use crate::error::ClientError;

/// The body of a proxied response, as the node has masked it. It is complete only if it ends without an error. Dropping it cancels the
/// call.
pub struct ProxyBody {
    /// What came in one message with the response's head.
    pub(crate) first: Bytes,
    pub(crate) messages: Streaming<v1::ProxyCallResponse>,
    /// The request's body may still be on its way.
    pub(crate) upload: Upload,
    /// `None` once the stream has failed.
    pub(crate) link: Option<LeasedLink>,
    pub(crate) request_id: Uuid,
    pub(crate) address: String,
}

impl Stream for ProxyBody {
    type Item = Result<Bytes, ClientError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut chunk = std::mem::take(&mut self.first);
        while chunk.is_empty() {
            match ready!(self.messages.poll_next_unpin(context)) {
                Some(Ok(message)) => chunk = message.body,
                Some(Err(status)) => {
                    self.link = None;
                    let error = ClientError::from_status(&status, self.request_id, &self.address, 1);
                    return Poll::Ready(Some(Err(ClientError { outcome_unknown: true, ..error })));
                }
                None => {
                    self.link.iter_mut().for_each(LeasedLink::record_answer);
                    return Poll::Ready(None);
                }
            }
        }
        Poll::Ready(Some(Ok(chunk)))
    }
}

impl Drop for ProxyBody {
    fn drop(&mut self) {
        // An unfinished upload may still occupy the connection's flow-control window.
        if let Some(link) = self.link.take().filter(|_| self.upload.is_complete()) {
            link.release();
        }
    }
}

impl fmt::Debug for ProxyBody {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ProxyBody").field("request_id", &self.request_id).finish_non_exhaustive()
    }
}
