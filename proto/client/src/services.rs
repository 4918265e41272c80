//! Typed clients for the gRPC services, with one method per RPC. They are generated from the `.proto` files, with their comments.

use proto::v1;

use crate::{
    client::{Client, Service},
    error::ClientError,
    service::service,
    streams::{Answers, ReadStream},
};

/// The server's request size limit. A value is at most 1 MiB, and a transaction has several.
const ENCODED_BYTES_MAX: usize = 8 << 20;
/// `GetMany` may answer with 256 values.
const DECODED_BYTES_MAX: usize = 64 << 20;

proto::for_each_service!(service);

impl Secrets<'_> {
    /// Opens one stream for many reads, with at most `window` of them in flight.
    ///
    /// # Errors
    /// If the cluster refuses, or no node responds in time.
    pub async fn get_stream(&self, window: usize) -> Result<ReadStream, ClientError> {
        ReadStream::open(self.0, window, secrets).await
    }
}
