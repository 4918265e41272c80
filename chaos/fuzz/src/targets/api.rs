//! Fuzzes every gRPC method on an in-process node, from decoding the request to the journal record and the response.
//!
//! The first two bytes select the method, the third selects the caller, and the rest is the request. State is kept between calls so that
//! deeper code is reached, and a new node starts after `CALLS_PER_NODE` calls. Every input since the last start is saved to `api-history`
//! in the working directory. If an input fails only after earlier ones, replay that file with `HOLDFAST_FUZZ_REPLAY=<file>`.

use super::config_files::temp_directory;
use crate::input::{Input, part};
use crate::protobuf::{self, Method};
use bytes::{Buf, BufMut, Bytes};
use http::uri::PathAndQuery;
use node::boot::{Node, Platform};
use node::config::Config;
use node::kit::{self, NodePlan};
use proto::v1;
use proto::v1::tokens_client::TokensClient;
use std::cell::RefCell;
use std::fs::File;
use std::io::Write;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::runtime::Runtime;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::service::Routes;
use tonic::{Code, Request, Status};

/// The number of calls after which the node is replaced, because its journal grows with each.
const CALLS_PER_NODE: u32 = 20_000;
/// A call that takes longer is reported as a hang.
const CALL_TIMEOUT: Duration = Duration::from_secs(8);
/// How long to wait for the next message of a stream.
const STREAM_TIMEOUT: Duration = Duration::from_millis(2);
/// The maximum number of messages that are read from a stream.
const STREAM_MESSAGES_MAX: usize = 8;
/// The node's settings: free local ports, small segments, cheap password hashing and no logging.
const SETTINGS: [&str; 7] = [
    "listen.client=127.0.0.1:0",
    "listen.peer=127.0.0.1:0",
    "storage.segment_bytes=1048576",
    "login.password_memory_kib=19456",
    "login.password_passes=2",
    "login.password_lanes=1",
    "log.level=off",
];
/// Methods that open outbound connections, or that stop or reconfigure the node. They are called with an invalid token, so that only
/// their parsing is reached.
const PARSE_ONLY: [&str; 30] = [
    // Its payload can be the request of another call in this list.
    "/holdfast.v1.Edits/Apply",
    "/holdfast.v1.AuditStreams/Put",
    "/holdfast.v1.Connections/Put",
    "/holdfast.v1.Pipelines/Put",
    "/holdfast.v1.Stores/Put",
    "/holdfast.v1.Alerts/PutSink",
    "/holdfast.v1.Alerts/Test",
    "/holdfast.v1.Issuers/Put",
    "/holdfast.v1.Cluster/AddLearner",
    "/holdfast.v1.Cluster/Promote",
    "/holdfast.v1.Cluster/Demote",
    "/holdfast.v1.Cluster/Remove",
    "/holdfast.v1.Cluster/Replace",
    "/holdfast.v1.Cluster/TransferLeader",
    "/holdfast.v1.Cluster/Drain",
    "/holdfast.v1.Snapshots/SaveToStore",
    "/holdfast.v1.Snapshots/List",
    "/holdfast.v1.Snapshots/Prune",
    "/holdfast.v1.Snapshots/Restore",
    "/holdfast.v1.Keys/RotateRoot",
    "/holdfast.v1.Keys/DropRoots",
    "/holdfast.v1.Keys/Rekey",
    "/holdfast.v1.Keys/ConfirmRekey",
    "/holdfast.v1.Keys/SealFile",
    "/holdfast.v1.Seal/Init",
    "/holdfast.v1.Seal/Adopt",
    "/holdfast.v1.Seal/Unseal",
    "/holdfast.v1.Seal/Seal",
    "/holdfast.v1.Seal/RootToken",
    "/holdfast.v1.Keys/SealEnvironment",
];

static METHODS: LazyLock<Vec<&'static Method>> = LazyLock::new(|| protobuf::methods().collect());

thread_local! {
    static HARNESS: RefCell<Option<Harness>> = const { RefCell::new(None) };
}

/// The node under test, and the state that is needed to call it.
struct Harness {
    runtime: Runtime,
    node: Node,
    routes: Routes,
    /// The root token. It only creates `token`, and is never sent with a fuzzed call, which could revoke it.
    root: String,
    /// The token for most calls. It has all permissions, so a call may revoke it.
    token: String,
    calls: u32,
    history: File,
    _home: tempfile::TempDir,
}

impl Harness {
    fn start() -> Harness {
        let home = temp_directory();
        let kit = home.path().join("kit");
        kit::create(&kit, &NodePlan::local(1, 7000)).expect("a kit can be created");
        let root = std::fs::read_to_string(kit.join("root-token")).expect("a kit has a token").trim().to_owned();
        let settings: Vec<String> = SETTINGS.iter().map(|setting| (*setting).to_owned()).collect();
        let file = kit::node_directory(&kit, 1).join("holdfast.toml");
        let config = Config::load(&file, std::iter::empty(), &settings).expect("the settings are valid");
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime can be created");
        let node = runtime.block_on(async {
            let node = Node::boot(config, Platform::real()).await.expect("the node starts");
            while !node.is_ready() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            node
        });
        let history = File::create("api-history").expect("the working directory can be written to");
        let mut harness =
            Harness { runtime, routes: node.routes(), node, root, token: String::new(), calls: 0, history, _home: home };
        harness.renew_token();
        harness
    }

    /// Creates a new token. If that fails, the node is replaced before the next call.
    fn renew_token(&mut self) {
        let body = v1::CreateTokenRequest {
            principal: "fuzz".to_owned(),
            policies: vec!["root".to_owned()],
            ttl_ms: 86_400_000,
            ..v1::CreateTokenRequest::default()
        };
        let mut request = Request::new(body);
        if let Ok(bearer) = format!("Bearer {}", self.root).parse() {
            request.metadata_mut().insert("authorization", bearer);
        }
        let mut tokens = TokensClient::new(self.routes.clone());
        match self.runtime.block_on(tokens.create(request)) {
            Ok(created) => self.token = created.into_inner().token,
            Err(_) => self.calls = CALLS_PER_NODE,
        }
    }

    fn stop(self) {
        let Harness { runtime, node, routes, .. } = self;
        drop(routes);
        runtime.block_on(node.shutdown());
    }

    fn call_method(&mut self, method: &Method, caller: u8, message: &[u8]) {
        let token = match caller {
            _ if is_parse_only(method) => Some("hf.nobody"),
            0..=199 => Some(self.token.as_str()),
            200..=227 => None,
            _ => Some("hf.nobody"),
        };
        let mut request = Request::new(tokio_stream::iter([Bytes::copy_from_slice(message)]));
        if let Some(bearer) = token.and_then(|token| format!("Bearer {token}").parse().ok()) {
            request.metadata_mut().insert("authorization", bearer);
        }
        let is_valid_token = token == Some(self.token.as_str());
        let sending = send(self.routes.clone(), method, request);
        let result = self.runtime.block_on(async { tokio::time::timeout(CALL_TIMEOUT, sending).await });
        let code = result.unwrap_or_else(|_| panic!("{} hangs", method.path));
        if is_valid_token && code == Code::Unauthenticated {
            self.renew_token();
        }
    }
}

/// Also true for any other call that takes an address, so that a new one cannot make the node connect to a generated host.
fn is_parse_only(method: &Method) -> bool {
    PARSE_ONLY.contains(&method.path.as_str()) || protobuf::has_destination(&method.input)
}

async fn send(
    routes: Routes,
    method: &Method,
    request: Request<impl tokio_stream::Stream<Item = Bytes> + Send + 'static>,
) -> Code {
    let mut client = tonic::client::Grpc::new(routes).max_decoding_message_size(64 << 20);
    client.ready().await.expect("services in this process are always ready");
    let path = PathAndQuery::from_maybe_shared(method.path.clone()).expect("the path of a method is valid");
    let mut messages = match client.streaming(request, path, RawCodec).await {
        Ok(response) => response.into_inner(),
        Err(status) => return status.code(),
    };
    for _ in 0..STREAM_MESSAGES_MAX {
        // A stream without a ready message is abandoned. A unary response is awaited.
        let next = if method.is_streaming {
            let Ok(next) = tokio::time::timeout(STREAM_TIMEOUT, messages.message()).await else { return Code::Ok };
            next
        } else {
            messages.message().await
        };
        match next {
            Ok(Some(_)) => {}
            Ok(None) => return Code::Ok,
            Err(status) => return status.code(),
        }
    }
    Code::Ok
}

/// A codec that passes messages through as raw bytes.
#[derive(Clone, Copy, Default)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = RawCodec;
    type Decoder = RawCodec;

    fn encoder(&mut self) -> RawCodec {
        RawCodec
    }

    fn decoder(&mut self) -> RawCodec {
        RawCodec
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        let length = from.remaining();
        Ok(Some(from.copy_to_bytes(length)))
    }
}

/// Starts the first node. If `HOLDFAST_FUZZ_REPLAY` is set, replays that history and exits.
pub(super) fn prepare() {
    let saved = std::env::var_os("HOLDFAST_FUZZ_REPLAY").map(|path| std::fs::read(path).expect("the history can be read"));
    HARNESS.set(Some(Harness::start()));
    let Some(history) = saved else { return };
    let mut inputs = Input(&history);
    while !inputs.0.is_empty() {
        run(inputs.part());
    }
    std::process::exit(0);
}

pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let index = usize::from(u16::from_be_bytes(input.array()));
    let caller = input.byte();
    let method = METHODS[index % METHODS.len()];
    HARNESS.with_borrow_mut(|harness| {
        let is_exhausted = harness.as_ref().is_some_and(|harness| harness.calls >= CALLS_PER_NODE);
        if is_exhausted && let Some(old) = harness.take() {
            old.stop();
        }
        let harness = harness.get_or_insert_with(Harness::start);
        harness.calls += 1;
        // A failure to save the history does not prevent the call.
        drop(harness.history.write_all(&part(bytes)));
        harness.call_method(method, caller, input.0);
    });
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seeds = |(number, method): (u16, &&Method)| {
        let empty = [&number.to_be_bytes()[..], &[0]].concat();
        [[empty.clone(), protobuf::sample_message(&method.input, "fuzz")].concat(), empty]
    };
    (0..).zip(METHODS.iter()).flat_map(seeds).collect()
}
