//! The requests that a worker sends to etcd. An audited read is emulated by a transaction that reads the value and writes an
//! audit record.

use std::time::Instant;

use bytes::Bytes;
use prost::Message;
use proto_client::v1;
use tonic::{client::Grpc, codegen::http::uri::PathAndQuery, transport::Channel};
use tonic_prost::ProstCodec;
use uuid::Uuid;

use super::messages::{PutRequest, PutResponse, RangeRequest, RequestOp, TxnRequest, TxnResponse};
use crate::{
    measure::{
        calls::describe_status,
        worker::{CallResult, Caller},
    },
    peers::cases::{Workload, check_listing},
    plan::BATCH_SIZE,
    testbed::{
        Rng, VALUE_BYTES, read_path,
        seed::{self, READ_FOLDER},
        value, write_path,
    },
};

/// The size of an audit record that has a principal, an operation, a time and a source address.
const RECORD_BYTES: usize = 96;

pub(super) struct Job {
    workload: Workload,
    rng: Rng,
}

impl Job {
    pub(super) fn new(workload: Workload, worker: usize) -> Job {
        Job { workload, rng: Rng::for_worker(worker) }
    }

    async fn write(&mut self, connection: &Grpc<Channel>) -> CallResult {
        let request = put(&write_path(self.rng.secret_number()), random_value());
        let sent_at = Instant::now();
        let response = unary_call::<_, PutResponse>(connection.clone(), "/etcdserverpb.KV/Put", request).await;
        (sent_at, response.map(|_| 1))
    }

    /// Reads `count` secrets in one transaction.
    async fn read(&mut self, connection: &Grpc<Channel>, count: usize) -> CallResult {
        let request = self.read_transaction(count);
        let sent_at = Instant::now();
        let response = read_and_check(connection.clone(), request).await;
        (sent_at, response.map(|()| count as u64))
    }

    async fn list(&mut self, connection: &Grpc<Channel>) -> CallResult {
        // `0` is the character after `/`, so the range covers the whole folder.
        let key = format!("{READ_FOLDER}/");
        let range_end = format!("{READ_FOLDER}0");
        let range = RangeRequest { key: key.into(), range_end: range_end.into(), keys_only: true };
        let request = TxnRequest { success: with_audit_record(range, READ_FOLDER).into() };
        let sent_at = Instant::now();
        let response = unary_call::<_, TxnResponse>(connection.clone(), TXN_METHOD, request).await;
        let names =
            |response: TxnResponse| response.responses.iter().flat_map(|op| &op.range).flat_map(|range| &range.pairs).count();
        (sent_at, response.map(names).and_then(check_listing))
    }

    fn read_transaction(&mut self, count: usize) -> TxnRequest {
        let read = |_| {
            let path = read_path(self.rng.secret_number());
            with_audit_record(RangeRequest { key: path.clone().into(), ..RangeRequest::default() }, &path)
        };
        TxnRequest { success: (0..count).flat_map(read).collect() }
    }
}

impl Caller for Job {
    type Connection = Grpc<Channel>;

    async fn call(&mut self, connection: &mut Grpc<Channel>) -> CallResult {
        match self.workload {
            Workload::Reads => self.read(connection, 1).await,
            Workload::Writes => self.write(connection).await,
            Workload::BatchRead => self.read(connection, BATCH_SIZE).await,
            Workload::Lists => self.list(connection).await,
            Workload::VaultReads => (Instant::now(), Err("etcd has no Vault API".into())),
            Workload::Logins => (Instant::now(), Err("etcd has no machine logins".into())),
        }
    }
}

const TXN_METHOD: &str = "/etcdserverpb.KV/Txn";

/// A range read, and the write of its audit record.
fn with_audit_record(range: RangeRequest, subject: &str) -> [RequestOp; 2] {
    let record = format!("{:<RECORD_BYTES$}", format!("{} reads {subject}", seed::NAME));
    let record = put(&format!("audit/{}", Uuid::now_v7()), record.into());
    [RequestOp { range: Some(range), put: None }, RequestOp { range: None, put: Some(record) }]
}

pub(super) fn put(key: &str, value: Bytes) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value }
}

/// A random value, like those that the other systems get.
pub(super) fn random_value() -> Bytes {
    match value().kind {
        Some(v1::value::Kind::Bytes(bytes)) => bytes,
        _ => Bytes::new(),
    }
}

/// Runs a transaction, and checks that it returned every requested value.
async fn read_and_check(connection: Grpc<Channel>, request: TxnRequest) -> Result<(), String> {
    let expected = request.success.iter().filter(|op| op.range.is_some()).count();
    let response: TxnResponse = unary_call(connection, TXN_METHOD, request).await?;
    let pairs = response.responses.iter().flat_map(|op| &op.range).flat_map(|range| &range.pairs);
    let found = pairs.filter(|pair| pair.value.len() == VALUE_BYTES).count();
    if found == expected { Ok(()) } else { Err(format!("etcd returned {found} values of {VALUE_BYTES} bytes, not {expected}")) }
}

/// Sends one unary gRPC request.
pub(super) async fn unary_call<Q, R>(mut connection: Grpc<Channel>, method: &'static str, request: Q) -> Result<R, String>
where
    Q: Message + 'static,
    R: Message + Default + 'static,
{
    connection.ready().await.map_err(|error| format!("no connection: {error}"))?;
    let method = PathAndQuery::from_static(method);
    let response = connection.unary(tonic::Request::new(request), method, ProstCodec::default()).await;
    response.map(tonic::Response::into_inner).map_err(|status| describe_status(&status))
}
