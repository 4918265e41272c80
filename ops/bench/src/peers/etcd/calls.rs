//! What one worker asks etcd. A read that is on record is a transaction: it takes the value, and puts a record of who took it.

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
        calls::described,
        worker::{Caller, Outcome},
    },
    peers::rows::{Work, all_names},
    plan::MANY,
    testbed::{
        Dice, VALUE_BYTES, read_path,
        seed::{self, READ_FOLDER},
        value, write_path,
    },
};

/// Bytes of a record: who, what, when and from where.
const RECORD_BYTES: usize = 96;

pub(super) struct Job {
    work: Work,
    dice: Dice,
}

impl Job {
    pub(super) fn new(work: Work, worker: usize) -> Job {
        Job { work, dice: Dice::of_worker(worker) }
    }

    async fn write(&mut self, connection: &Grpc<Channel>) -> Outcome {
        let request = put(&write_path(self.dice.secret()), fresh_value());
        let asked = Instant::now();
        let answer = ask::<_, PutResponse>(connection.clone(), "/etcdserverpb.KV/Put", request).await;
        (asked, answer.map(|_| 1))
    }

    /// Reads so many secrets in one transaction.
    async fn read(&mut self, connection: &Grpc<Channel>, count: usize) -> Outcome {
        let request = self.reads(count);
        let asked = Instant::now();
        let answer = found(connection.clone(), request).await;
        (asked, answer.map(|()| count as u64))
    }

    async fn list(&mut self, connection: &Grpc<Channel>) -> Outcome {
        // `0` follows `/`.
        let key = format!("{READ_FOLDER}/");
        let range_end = format!("{READ_FOLDER}0");
        let range = RangeRequest { key: key.into(), range_end: range_end.into(), keys_only: true };
        let request = TxnRequest { success: recorded(range, READ_FOLDER).into() };
        let asked = Instant::now();
        let answer = ask::<_, TxnResponse>(connection.clone(), TRANSACTION, request).await;
        let names = |answer: TxnResponse| answer.responses.iter().flat_map(|op| &op.range).flat_map(|range| &range.pairs).count();
        (asked, answer.map(names).and_then(all_names))
    }

    fn reads(&mut self, count: usize) -> TxnRequest {
        let read = |_| {
            let path = read_path(self.dice.secret());
            recorded(RangeRequest { key: path.clone().into(), ..RangeRequest::default() }, &path)
        };
        TxnRequest { success: (0..count).flat_map(read).collect() }
    }
}

impl Caller for Job {
    type Connection = Grpc<Channel>;

    async fn call(&mut self, connection: &mut Grpc<Channel>) -> Outcome {
        match self.work {
            Work::Reads => self.read(connection, 1).await,
            Work::Writes => self.write(connection).await,
            Work::Many => self.read(connection, MANY).await,
            Work::Lists => self.list(connection).await,
            Work::VaultReads => (Instant::now(), Err("etcd has no Vault API".into())),
            Work::Logins => (Instant::now(), Err("etcd knows no machines".into())),
        }
    }
}

const TRANSACTION: &str = "/etcdserverpb.KV/Txn";

/// A range, and the record of it.
fn recorded(range: RangeRequest, subject: &str) -> [RequestOp; 2] {
    let record = format!("{:<RECORD_BYTES$}", format!("{} reads {subject}", seed::NAME));
    let record = put(&format!("audit/{}", Uuid::now_v7()), record.into());
    [RequestOp { range: Some(range), put: None }, RequestOp { range: None, put: Some(record) }]
}

pub(super) fn put(key: &str, value: Bytes) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value }
}

/// A value as the other systems get it.
pub(super) fn fresh_value() -> Bytes {
    match value().kind {
        Some(v1::value::Kind::Bytes(bytes)) => bytes,
        _ => Bytes::new(),
    }
}

/// Whether all values that a transaction asks for are there.
async fn found(connection: Grpc<Channel>, request: TxnRequest) -> Result<(), String> {
    let wanted = request.success.iter().filter(|op| op.range.is_some()).count();
    let answer: TxnResponse = ask(connection, TRANSACTION, request).await?;
    let pairs = answer.responses.iter().flat_map(|op| &op.range).flat_map(|range| &range.pairs);
    let found = pairs.filter(|pair| pair.value.len() == VALUE_BYTES).count();
    if found == wanted { Ok(()) } else { Err(format!("etcd answered with {found} values of {VALUE_BYTES} bytes, not {wanted}")) }
}

/// Makes one call.
pub(super) async fn ask<Q, A>(mut connection: Grpc<Channel>, method: &'static str, request: Q) -> Result<A, String>
where
    Q: Message + 'static,
    A: Message + Default + 'static,
{
    connection.ready().await.map_err(|error| format!("no connection: {error}"))?;
    let method = PathAndQuery::from_static(method);
    let answer = connection.unary(tonic::Request::new(request), method, ProstCodec::default()).await;
    answer.map(tonic::Response::into_inner).map_err(|status| described(&status))
}
