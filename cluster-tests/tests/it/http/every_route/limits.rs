//! Sends every string, list and map at ten times its limit. Each must be rejected as too large, using little CPU time and memory.
//!
//! The node's process is measured from the start of the request to the end of the response: the CPU time of all threads (in ticks
//! of 10 ms, including TLS and the audit record), and the growth of peak resident memory. The node is the build under test,
//! usually unoptimized. If ten times the limit exceeds the maximum body or URL size, the request is just over that maximum.

use super::wire::{Caller, Response, delimited, map_entry, number};
use super::{RestRoute, methods, name_of, rest_routes, start, vault_routes};
use cluster_tests::processes::ProcessCluster;
use node_http::limits::{BATCH, SETTINGS, VALUE, bytes_max, items_max};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use std::time::Duration;
use tonic::Code;

const CPU_MAX: Duration = Duration::from_millis(100);
/// On a slow machine, the CPU limit is this multiple of the time needed just to receive 8 MB (about 40 ms on an AMD EPYC).
const RECEIVE_FACTOR: f64 = 2.5;
/// Peak memory may grow by this multiple of the request size, plus `MEMORY_SLACK_BYTES`.
const MEMORY_FACTOR: u64 = 4;
/// Allows for rounding by the allocator and the kernel, which matters only for small requests.
const MEMORY_SLACK_BYTES: u64 = 4 << 20;
/// The limit on the node's data segment, including thread stacks and the allocator's reservations.
const MEMORY_CAP_BYTES: u64 = 1 << 30;
/// The node also works in the background, so a measurement that is too high is repeated.
const ATTEMPTS_MAX: usize = 3;
const BODY_BYTES_MAX: usize = (12 << 20) + 1024;
const URL_BYTES_MAX: usize = 60_000;

/// An oversized field: one with too many items, or with too long a string. `path` leads to it from the top-level message.
struct Case {
    path: Vec<FieldDescriptor>,
    is_list: bool,
}

fn cases(message: &MessageDescriptor, parents: &[FieldDescriptor]) -> Vec<Case> {
    let mut all = Vec::new();
    for field in message.fields() {
        let path = [parents, std::slice::from_ref(&field)].concat();
        if field.is_list() || field.is_map() {
            all.push(Case { path: path.clone(), is_list: true });
        }
        match field.kind() {
            Kind::Message(inner) if !field.is_map() => all.extend(cases(&inner, &path)),
            Kind::Message(_) | Kind::String | Kind::Bytes => all.push(Case { path, is_list: false }),
            _ => {}
        }
    }
    all
}

impl Case {
    fn field(&self) -> &FieldDescriptor {
        self.path.last().unwrap()
    }

    fn label(&self) -> String {
        let names: Vec<&str> = self.path.iter().map(FieldDescriptor::name).collect();
        format!("{} ({})", names.join("."), if self.is_list { "items" } else { "bytes" })
    }

    fn size(&self) -> usize {
        match self.field().parent_message().name() {
            _ if self.is_list => 10 * items_max(self.field()),
            "Value" | "Fields" => 10 * node_domain::limits::VALUE_BYTES_MAX,
            _ => BODY_BYTES_MAX.min(10 * bytes_max(self.field())),
        }
    }

    fn protobuf(&self) -> Vec<u8> {
        let field = self.field();
        let size = self.size();
        let inner = match field.kind() {
            _ if field.is_map() && self.is_list => {
                (0..size).flat_map(|key| map_entry(field.number(), &key.to_string(), b"1")).collect()
            }
            _ if field.is_map() => map_entry(field.number(), "key", &vec![b'a'; size]),
            _ if !self.is_list => delimited(field.number(), &vec![b'a'; size]),
            Kind::Message(_) | Kind::String | Kind::Bytes => delimited(field.number(), b"").repeat(size),
            _ => number(field.number(), 1).repeat(size),
        };
        self.path.iter().rev().skip(1).fold(inner, |inner, outer| delimited(outer.number(), &inner))
    }

    /// The body, without the first `skipped` fields of the path.
    fn json(&self, skipped: usize) -> String {
        let field = self.field();
        let size = self.size();
        let mut json = match field.kind() {
            _ if field.is_map() && self.is_list => members(size),
            _ if field.is_map() => format!(r#"{{"key":{}}}"#, string(size)),
            _ if !self.is_list => string(size),
            Kind::Message(_) => items("{}", size),
            Kind::String | Kind::Bytes => items(r#""""#, size),
            _ => items("1", size),
        };
        for (depth, field) in self.path.iter().enumerate().skip(skipped).rev() {
            if field.is_list() && !(self.is_list && depth + 1 == self.path.len()) {
                json = format!("[{json}]");
            }
            // In JSON, these wrapper messages are replaced by their content.
            if !["Value", "Fields", "Tags", "Custom", "TextList"].contains(&field.parent_message().name()) {
                json = format!(r#"{{"{}":{json}}}"#, field.name());
            }
        }
        json
    }

    /// The URL path and the body. Returns `None` if the route cannot carry the field.
    fn rest(&self, route: &RestRoute) -> Option<(String, String)> {
        let name = self.field().name();
        let long = "a".repeat(URL_BYTES_MAX);
        let has = |depth: usize| {
            route.members.iter().flatten().any(|member| self.path.get(depth).is_some_and(|field| field.name() == member))
        };
        let (path, body) = match (0..2).find(|depth| has(*depth)) {
            Some(skipped) => (route.path.clone(), self.json(skipped)),
            None if route.path.contains(&format!("{{{name}}}")) => {
                (route.path.replace(&format!("{{{name}}}"), &long), String::new())
            }
            None if route.members.is_none() && self.path.len() == 1 => {
                let name = if self.field().is_map() { format!("{name}[key]") } else { name.to_owned() };
                let query = if self.is_list {
                    format!("{name}=1&").repeat(URL_BYTES_MAX / (name.len() + 8))
                } else {
                    format!("{name}={long}")
                };
                (format!("{}?{query}", route.path), String::new())
            }
            None => return None,
        };
        let filled = path.split('/').map(|segment| {
            if segment.starts_with('{') {
                segment.split_once('}').map_or(String::new(), |(_, rest)| format!("1{rest}"))
            } else {
                segment.to_owned()
            }
        });
        Some((filled.collect::<Vec<_>>().join("/"), body))
    }
}

fn string(bytes: usize) -> String {
    format!("\"{}\"", "a".repeat(bytes))
}

fn items(item: &str, count: usize) -> String {
    format!("[{}{item}]", format!("{item},").repeat(count - 1))
}

fn members(count: usize) -> String {
    format!("{{{}}}", (0..count).map(|key| format!(r#""{key}":"1""#)).collect::<Vec<_>>().join(","))
}

struct Meter<'a> {
    cluster: &'a ProcessCluster,
    cpu_max: Duration,
    requests: usize,
    slowest: (Duration, String),
    failures: Vec<String>,
}

impl Meter<'_> {
    async fn check(
        &mut self,
        label: String,
        bytes: usize,
        send: impl AsyncFn() -> Response,
        is_refusal: impl Fn(&Response) -> bool,
    ) {
        self.requests += 1;
        let mut cost = String::new();
        for _ in 0..ATTEMPTS_MAX {
            // Resets the peak memory counter. For a non-dumpable process only root may do that; otherwise, only growth beyond the
            // earlier peak is measured.
            let _ = std::fs::write(format!("/proc/{}/clear_refs", self.cluster.process_id(0)), "5");
            let before = (self.cluster.cpu_time(0), self.cluster.peak_memory_bytes(0));
            let response = send().await;
            let cpu = self.cluster.cpu_time(0) - before.0;
            let growth = self.cluster.peak_memory_bytes(0).saturating_sub(before.1);
            if !is_refusal(&response) {
                return self.failures.push(format!("{label}: {} {:.200}", response.status, response.text));
            }
            if cpu <= self.cpu_max && growth <= MEMORY_FACTOR * bytes as u64 + MEMORY_SLACK_BYTES {
                self.slowest = self.slowest.clone().max((cpu, label));
                return;
            }
            cost = format!("{label}: {bytes} bytes took {cpu:?} and {growth} bytes of memory");
        }
        self.failures.push(cost);
    }

    async fn grpc(&mut self, root: &Caller) {
        let is_refusal = |response: &Response| {
            response.status == Code::OutOfRange as u16
                || (response.status == Code::InvalidArgument as u16 && response.text.contains("too large"))
        };
        for method in methods() {
            for case in cases(&method.input(), &[]) {
                let label = format!("gRPC {} {}", name_of(&method), case.label());
                let message = case.protobuf();
                self.check(label, message.len(), async || root.grpc(&method, &message).await, is_refusal).await;
            }
        }
    }

    async fn rest(&mut self, root: &Caller) {
        for route in rest_routes(root).await {
            for case in cases(&route.method.input(), &[]) {
                let Some((path, body)) = case.rest(&route) else { continue };
                let label = format!("REST {} {}", name_of(&route.method), case.label());
                let is_refusal = |response: &Response| is_too_large(response) || (body.is_empty() && response.status == 400);
                let send = async || root.http(&route.verb, &path, body.clone().into()).await;
                self.check(label, path.len() + body.len(), send, is_refusal).await;
            }
        }
    }

    /// These limits apply to a body regardless of its field names, so one field of each shape is enough.
    async fn vault(&mut self, root: &Caller) {
        let bodies = [SETTINGS, VALUE, BATCH].map(|limits| {
            let depth = 10 * limits.depth;
            let shapes = [
                ("string", string(BODY_BYTES_MAX.min(10 * limits.bytes))),
                ("list", items("0", 10 * limits.items)),
                ("map", members(10 * limits.members)),
                ("objects", items(&items(r#"{"":0}"#, 100), limits.objects / 10)),
                ("depth", "[".repeat(depth) + &"]".repeat(depth)),
            ];
            shapes.map(|(shape, json)| (shape, format!(r#"{{"data":{json}}}"#)))
        });
        let mut mounts = std::collections::BTreeSet::new();
        for route in vault_routes().iter().filter(|route| ["POST", "PATCH"].contains(&route.verb.as_str())) {
            let starts = |starts: &[&str]| starts.iter().any(|start| route.path[4..].starts_with(start));
            let class = if starts(&["transit/", "sys/tools/hash"]) { 2 } else { usize::from(starts(&["secret/", "plain/"])) };
            // The string takes longest to send, so only the first route of each mount gets it.
            let is_first = mounts.insert(route.path.split('/').nth(2).unwrap().to_owned());
            for (shape, body) in &bodies[class][usize::from(!is_first)..] {
                let label = format!("Vault {} {} ({shape})", route.verb, route.path);
                self.check(
                    label,
                    body.len(),
                    async || root.http(&route.verb, &route.path, body.clone().into()).await,
                    is_too_large,
                )
                .await;
            }
        }
    }
}

/// The CPU time that the node needs to receive 8 MB: a gRPC message with one unknown field, which the node only skips.
async fn time_to_receive(cluster: &ProcessCluster, root: &Caller) -> Duration {
    const REQUESTS: u32 = 10;
    let method = methods().into_iter().find(|method| name_of(method) == "Environments.List").unwrap();
    let message = delimited(1000, &vec![b'a'; 8_000_000]);
    let before = cluster.cpu_time(0);
    for _ in 0..REQUESTS {
        let response = root.grpc(&method, &message).await;
        assert_eq!(response.status, Code::Ok as u16, "{response:?}");
    }
    (cluster.cpu_time(0) - before) / REQUESTS
}

fn is_too_large(response: &Response) -> bool {
    response.status == 413
        || ([400, 422].contains(&response.status)
            && ["too large", "a list can have at most"].iter().any(|message| response.text.contains(message)))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_field_at_ten_times_its_limit_is_refused_cheaply() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    // By default the allocator reserves 1 GiB at once, which the cap would not bound.
    cluster.set_env_var("MIMALLOC_ARENA_RESERVE", Some("64MiB"));
    let root = start(&mut cluster).await;
    let cap = Rlimit { current: Some(MEMORY_CAP_BYTES), maximum: Some(MEMORY_CAP_BYTES) };
    prlimit(Pid::from_raw(cluster.process_id(0).try_into().unwrap()), Resource::Data, cap).unwrap();

    let receiving = time_to_receive(&cluster, &root).await;
    let cpu_max = CPU_MAX.max(receiving.mul_f64(RECEIVE_FACTOR));
    println!("receiving 8 MB takes {receiving:?}; the limit is {cpu_max:?}");
    let mut meter = Meter { cluster: &cluster, cpu_max, requests: 0, slowest: Default::default(), failures: Vec::new() };
    meter.grpc(&root).await;
    println!("gRPC: {} requests; slowest {:?}", std::mem::take(&mut meter.requests), std::mem::take(&mut meter.slowest));
    meter.rest(&root).await;
    println!("REST: {} requests; slowest {:?}", std::mem::take(&mut meter.requests), std::mem::take(&mut meter.slowest));
    meter.vault(&root).await;
    println!("Vault: {} requests; slowest {:?}", meter.requests, meter.slowest);
    assert!(meter.failures.is_empty(), "{}", meter.failures.join("\n"));
}
