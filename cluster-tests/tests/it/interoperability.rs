//! What is outside is as it is: tools of another age, variables that are no text, requests as large as they may be.

use crate::command_line::Desk;
use cluster_tests::processes::binary;
use proto::v1;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Command;
use tonic_reflection::pb::{v1 as current, v1alpha as older};

/// Each way of asking names itself besides.
fn ours(names: impl Iterator<Item = String>) -> BTreeSet<String> {
    names.filter(|name| !name.starts_with("grpc.reflection.")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn older_tools_and_new_ones_learn_which_services_there_are() {
    let desk = Desk::start(1).await;
    let channel = crate::seal::channel(&desk.cluster, 0).await;

    let question = older::server_reflection_request::MessageRequest::ListServices(String::new());
    let question = older::ServerReflectionRequest { host: String::new(), message_request: Some(question) };
    let mut tool = older::server_reflection_client::ServerReflectionClient::new(channel.clone());
    let mut answers = tool.server_reflection_info(futures::stream::iter([question])).await.unwrap().into_inner();
    let answer = answers.message().await.unwrap().unwrap().message_response;
    let Some(older::server_reflection_response::MessageResponse::ListServicesResponse(told)) = answer else {
        panic!("{answer:?}");
    };
    let before = ours(told.service.into_iter().map(|service| service.name));
    assert!(before.contains("holdfast.v1.Secrets"), "{before:?}");

    let question = current::server_reflection_request::MessageRequest::ListServices(String::new());
    let question = current::ServerReflectionRequest { host: String::new(), message_request: Some(question) };
    let mut tool = current::server_reflection_client::ServerReflectionClient::new(channel);
    let mut answers = tool.server_reflection_info(futures::stream::iter([question])).await.unwrap().into_inner();
    let answer = answers.message().await.unwrap().unwrap().message_response;
    let Some(current::server_reflection_response::MessageResponse::ListServicesResponse(told)) = answer else {
        panic!("{answer:?}");
    };
    assert_eq!(before, ours(told.service.into_iter().map(|service| service.name)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_variable_of_somebody_else_that_is_no_text_ends_no_program() {
    let desk = Desk::start(1).await;
    let name = OsStr::from_bytes(b"CAF\xe9");
    let value = OsStr::from_bytes(b"\xff\xfe");
    let listed = desk.command(&["env", "list"]).env(name, value).env("LEGACY", value).output().unwrap();
    assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
    let settings = desk.cluster.home(0).join("holdfast.toml");
    let mut check = Command::new(binary("holdfastd"));
    let checked = check.args(["server", "--check", "--config"]).arg(settings).env(name, value).env("LEGACY", value).output();
    let checked = checked.unwrap();
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_as_large_as_the_cluster_takes_is_sent() {
    let desk = Desk::start(1).await;
    // Four MiB of values at most, and paths besides: more than four MiB on the way.
    let put = |path: String, bytes: usize| {
        let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'x'; bytes].into())) });
        let put = v1::TransactPut { value, metadata: None };
        v1::TransactItem { path, expect: None, change: Some(v1::transact_item::Change::Put(put)) }
    };
    let large = (0..4).map(|number| put(format!("large/{number}"), 1_040_000));
    let small = (0..120).map(|number| put(format!("small/{}/{number}", "p".repeat(480)), 1));
    let items: Vec<_> = large.chain(small).collect();
    let sent: usize = items.iter().map(|item| item.path.len()).sum::<usize>() + 4 * 1_040_000;
    assert!(sent > 4 << 20);
    let request = v1::TransactRequest { environment: "development".into(), items };
    let answer = desk.cluster.client(None).await.secrets().transact(request).await.unwrap();
    assert_eq!(answer.versions, [1; 124]);
}
