//! Interoperability at the edges: older gRPC tools, environment variables that are not UTF-8, and requests of the maximum size.

use crate::command_line::CliFixture;
use cluster_tests::processes::binary;
use proto::v1;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Command;
use tonic_reflection::pb::{v1 as current, v1alpha as older};

/// Removes the reflection service from a list of services, because each version of it also lists itself.
fn without_reflection(names: impl Iterator<Item = String>) -> BTreeSet<String> {
    names.filter(|name| !name.starts_with("grpc.reflection.")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_of_grpc_reflection_list_the_same_services() {
    let cli = CliFixture::start(1).await;
    let channel = crate::seal::channel(&cli.cluster, 0).await;

    let request = older::server_reflection_request::MessageRequest::ListServices(String::new());
    let request = older::ServerReflectionRequest { host: String::new(), message_request: Some(request) };
    let mut client = older::server_reflection_client::ServerReflectionClient::new(channel.clone());
    let mut responses = client.server_reflection_info(futures::stream::iter([request])).await.unwrap().into_inner();
    let response = responses.message().await.unwrap().unwrap().message_response;
    let Some(older::server_reflection_response::MessageResponse::ListServicesResponse(list)) = response else {
        panic!("{response:?}");
    };
    let services = without_reflection(list.service.into_iter().map(|service| service.name));
    assert!(services.contains("holdfast.v1.Secrets"), "{services:?}");

    let request = current::server_reflection_request::MessageRequest::ListServices(String::new());
    let request = current::ServerReflectionRequest { host: String::new(), message_request: Some(request) };
    let mut client = current::server_reflection_client::ServerReflectionClient::new(channel);
    let mut responses = client.server_reflection_info(futures::stream::iter([request])).await.unwrap().into_inner();
    let response = responses.message().await.unwrap().unwrap().message_response;
    let Some(current::server_reflection_response::MessageResponse::ListServicesResponse(list)) = response else {
        panic!("{response:?}");
    };
    assert_eq!(services, without_reflection(list.service.into_iter().map(|service| service.name)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unrelated_non_utf8_environment_variable_does_not_crash_the_cli_or_the_server() {
    let cli = CliFixture::start(1).await;
    let name = OsStr::from_bytes(b"CAF\xe9");
    let value = OsStr::from_bytes(b"\xff\xfe");
    let listed = cli.command(&["env", "list"]).env(name, value).env("LEGACY", value).output().unwrap();
    assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
    let settings = cli.cluster.home(0).join("holdfast.toml");
    let mut check = Command::new(binary("holdfastd"));
    let checked = check.args(["server", "--check", "--config"]).arg(settings).env(name, value).env("LEGACY", value).output();
    let checked = checked.unwrap();
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_of_the_maximum_size_is_accepted() {
    let cli = CliFixture::start(1).await;
    // The values stay within the limit of 4 MiB, but with the paths the message exceeds 4 MiB on the wire.
    let put = |path: String, bytes: usize| {
        let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'x'; bytes].into())) });
        let put = v1::TransactPut { value, ..Default::default() };
        v1::TransactItem { path, expect: None, change: Some(v1::transact_item::Change::Put(put)) }
    };
    let large = (0..4).map(|number| put(format!("large/{number}"), 1_040_000));
    let small = (0..120).map(|number| put(format!("small/{}/{number}", "p".repeat(480)), 1));
    let items: Vec<_> = large.chain(small).collect();
    let sent: usize = items.iter().map(|item| item.path.len()).sum::<usize>() + 4 * 1_040_000;
    assert!(sent > 4 << 20);
    let request = v1::TransactRequest { environment: "development".into(), items };
    let response = cli.cluster.client(None).await.secrets().transact(request).await.unwrap();
    assert_eq!(response.versions, [1; 124]);
}
