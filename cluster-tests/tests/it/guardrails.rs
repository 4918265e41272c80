//! Environment isolation, alerts, promotions, value rules and rate limits, tested with real processes.

use cluster_tests::processes::ProcessCluster;
use cluster_tests::receivers::{Post, Receiver};
use futures::StreamExt;
use hmac::{Hmac, KeyInit, Mac};
use proto::v1;
use proto_client::{Client, ClientError, Token};
use sha2::Sha256;
use tonic::Code;

struct Fixture {
    cluster: ProcessCluster,
    root: Client,
    leader: usize,
    _directory: tempfile::TempDir,
}

async fn start() -> Fixture {
    start_with(3, &[]).await
}

async fn start_with(nodes: u64, settings: &[&str]) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), nodes);
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    let leader = cluster.ready().await;
    let root = cluster.client(None).await;
    Fixture { cluster, root, leader, _directory: directory }
}

impl Fixture {
    /// A client for a new principal with these rules, each written as `environment:path:capability,capability`.
    async fn client_with_rules(&self, name: &str, rules: &[&str]) -> Client {
        let rule = |text: &&str| {
            let parts: Vec<_> = text.split(':').collect();
            v1::Rule {
                environment: parts[0].into(),
                path: parts[1].into(),
                capabilities: parts[2].split(',').map(str::to_owned).collect(),
                ..Default::default()
            }
        };
        let policy = v1::Policy { name: name.into(), rules: rules.iter().map(rule).collect(), ..Default::default() };
        self.root.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
        let request = v1::CreateTokenRequest { principal: name.into(), policies: vec![name.into()], ..Default::default() };
        let token = self.root.tokens().create(request).await.unwrap().token;
        self.root.with_token(&Token::parse(token).unwrap()).unwrap()
    }

    async fn put(&self, environment: &str, path: &str, value: &str) -> u64 {
        put(&self.root, environment, path, value).await.unwrap().version
    }

    /// Sends alerts to this receiver, signed with the secret `key`.
    async fn add_webhook(&self, receiver: &Receiver) {
        let url = format!("http://{}/hooks/planted-path", receiver.address);
        let to = v1::put_sink_request::To::Webhook(v1::WebhookSink { url, secret: "key".into() });
        // `least` is the minimum severity that the sink receives.
        let request = v1::PutSinkRequest { name: "hook".into(), least: "warning".into(), to: Some(to), kinds: Vec::new() };
        let sink = self.root.alerts().put_sink(request).await.unwrap();
        // `place` is the sink's destination address.
        assert_eq!(sink.place, format!("http://{}", receiver.address), "the path of a webhook is not shown");
    }

    async fn send_test_alert(&self, text: &str) {
        let request = v1::TestAlertRequest { severity: "warning".into(), text: text.into() };
        self.root.alerts().test(request).await.unwrap();
    }

    /// Waits until this sink has no pending alerts.
    async fn wait_until_delivered(&self, name: &str) -> v1::AlertSink {
        for _ in 0..600 {
            let sinks = self.root.alerts().list_sinks(v1::ListSinksRequest {}).await.unwrap().sinks;
            let sink = sinks.into_iter().find(|sink| sink.name == name).unwrap();
            if sink.waiting == 0 {
                return sink;
            }
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
        panic!("alerts are still pending for {name}")
    }
}

async fn put(client: &Client, environment: &str, path: &str, value: &str) -> Result<v1::PutResponse, ClientError> {
    let value = v1::Value { kind: Some(v1::value::Kind::Bytes(value.as_bytes().to_vec().into())) };
    let request = v1::PutRequest { environment: environment.into(), path: path.into(), value: Some(value), ..Default::default() };
    client.secrets().put(request).await
}

async fn get(client: &Client, environment: &str, path: &str) -> Result<String, ClientError> {
    let request = v1::GetRequest { environment: environment.into(), path: path.into(), version: 0 };
    let response = client.secrets().get(request).await?;
    match response.value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        other => panic!("expected a bytes value (has a value: {})", other.is_some()),
    }
}

fn is_signed(post: &Post, key: &str) -> bool {
    let mut mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).unwrap();
    mac.update(format!("{}.{}", post.header("x-holdfast-timestamp"), post.body).as_bytes());
    let hex: String = storage_crypto::hex::encode(&mac.finalize().into_bytes());
    post.header("x-holdfast-signature") == format!("v1={hex}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_violation_is_denied_with_a_hint_audited_and_sent_as_a_signed_alert() {
    let fixture = start().await;
    let receiver = Receiver::http().await;
    fixture.add_webhook(&receiver).await;
    fixture.put("development", "db/password", "the development one").await;
    fixture.put("production", "db/password", "the production one").await;
    let dev = fixture.client_with_rules("dev", &["development:*:read,update,create,list"]).await;
    let refused = get(&dev, "production", "db/password").await.unwrap_err();
    assert_eq!(refused.code, Code::PermissionDenied);
    assert!(refused.message.ends_with("Did you mean development:db/password?"), "{refused}");
    // For a patch, the API layer decrypts the previous version. Environment isolation applies there too.
    let patch = v1::PatchRequest {
        environment: "production".into(),
        path: "db/password".into(),
        set: Some(v1::Fields::default()),
        ..Default::default()
    };
    let refused = dev.secrets().patch(patch).await.unwrap_err();
    assert!(refused.message.contains("violation"), "{refused}");
    let post = receiver.next_containing("\"violation\"").await;
    assert!(is_signed(&post, "key") && !is_signed(&post, "another"), "{post:?}");
    assert!(post.body.contains("dev in production") && post.body.contains("\"critical\""), "{post:?}");
    assert!(fixture.wait_until_delivered("hook").await.delivered >= 1);
    let query = v1::QueryRequest { outcome: "violation".into(), ..Default::default() };
    let mut found = fixture.root.audit().query(query).await.unwrap();
    let record = found.next().await.expect("a violation is recorded in the audit log").unwrap();
    assert_eq!((record.actor.as_str(), record.environment.as_str()), ("dev", "production"));
    let alerts = fixture.root.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    let alert = alerts.iter().find(|alert| alert.kind == "violation").unwrap();
    assert_eq!(alert.count, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_is_delivered_again_if_the_leader_is_killed_before_recording_the_delivery() {
    let mut fixture = start().await;
    let receiver = Receiver::http().await;
    fixture.add_webhook(&receiver).await;
    receiver.set_status(None);
    fixture.send_test_alert("planted-once").await;
    // The alert has arrived but gets no response, so the leader cannot have recorded it as delivered.
    let first = receiver.next_containing("planted-once").await;
    fixture.cluster.kill(fixture.leader);
    receiver.set_status(Some(200));
    let second = receiver.next_containing("planted-once").await;
    assert_eq!(first.header("x-holdfast-delivery"), second.header("x-holdfast-delivery"));
    fixture.cluster.start(fixture.leader);
    fixture.cluster.ready().await;
    assert_eq!(fixture.wait_until_delivered("hook").await.last_error, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_webhook_is_retried_and_a_redirect_is_not_followed() {
    let fixture = start().await;
    let receiver = Receiver::http().await;
    fixture.add_webhook(&receiver).await;
    receiver.set_status(Some(307));
    fixture.send_test_alert("planted-redirect").await;
    receiver.next_containing("planted-redirect").await;
    // The second request is a retry. Had the redirect been followed, it would have arrived at once, with no failure recorded.
    receiver.next_containing("planted-redirect").await;
    let sinks = fixture.root.alerts().list_sinks(v1::ListSinksRequest {}).await.unwrap().sinks;
    assert!(sinks[0].failures >= 1 && sinks[0].last_error.contains("307"), "{:?}", sinks[0]);
    assert!(sinks[0].waiting == 1 && sinks[0].oldest_at_ms > 0, "the lag is visible: {:?}", sinks[0]);
    assert!(!sinks[0].last_error.contains("planted-path"), "the error must not reveal the URL");
    receiver.set_status(Some(204));
    assert_eq!(fixture.wait_until_delivered("hook").await.failures, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_is_emailed_to_every_recipient_with_an_existing_mailbox() {
    let fixture = start().await;
    let receiver = Receiver::smtp().await;
    let smtp = v1::SmtpSink {
        host: "127.0.0.1".into(),
        port: receiver.address.port().into(),
        from: "holdfast@example.com".into(),
        to: vec!["gone@example.com".into(), "ops@example.com".into(), "Ana <ana@example.com>".into()],
        tls: "none".into(),
        ..Default::default()
    };
    let to = Some(v1::put_sink_request::To::Smtp(smtp));
    let request = v1::PutSinkRequest { name: "mail".into(), least: "note".into(), to, kinds: Vec::new() };
    fixture.root.alerts().put_sink(request).await.unwrap();
    fixture.send_test_alert("planted-mail").await;
    for recipient in ["<ops@example.com>", "<ana@example.com>"] {
        let mail = receiver.next_containing("planted-mail").await;
        assert!(mail.body.contains("Subject: Holdfast [warning] test"), "{}", mail.body);
        let recipients: Vec<_> = mail.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("rcpt to")).collect();
        assert!(matches!(recipients.as_slice(), [(_, to)] if to == recipient), "{:?}", mail.headers);
    }
    fixture.wait_until_delivered("mail").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_promotion_is_planned_without_values_approved_by_another_user_and_applied_atomically() {
    let fixture = start_with(1, &[]).await;
    fixture.put("staging", "app/db", "planted-staging").await;
    fixture.put("staging", "app/key", "planted-key").await;
    fixture.put("production", "app/db", "planted-production").await;
    let ana = fixture.client_with_rules("ana", &["staging:app/*:promote,read", "production:app/*:promote"]).await;
    let bob = fixture.client_with_rules("bob", &["production:app/*:approve"]).await;
    let request = v1::PlanPromotionRequest {
        from: "staging".into(),
        to: "production".into(),
        items: Vec::new(),
        prefixes: vec!["app/".into()],
    };
    let plan = ana.promotions().plan(request).await.unwrap();
    let seen: Vec<_> = plan.items.iter().map(|item| (item.to.as_str(), item.kind.as_str(), item.from_bytes)).collect();
    assert_eq!(seen, [("app/db", "changed", 15), ("app/key", "new", 11)]);
    assert!(!format!("{plan:?}").contains("planted"), "a plan shows no value");
    let by_id = |id| v1::PromotionRequest { id, ..Default::default() };
    let refused = ana.promotions().apply(by_id(plan.id)).await.unwrap_err();
    assert!(refused.message.contains("0 of 1 approvals"), "{refused}");
    assert_eq!(ana.promotions().approve(by_id(plan.id)).await.unwrap_err().code, Code::PermissionDenied);
    assert_eq!(bob.promotions().approve(by_id(plan.id)).await.unwrap().state, "approved");
    let applied = ana.promotions().apply(by_id(plan.id)).await.unwrap();
    assert_eq!(applied.state, "applied");
    assert_eq!(applied.items.iter().map(|item| item.new_version).collect::<Vec<_>>(), [2, 1]);
    assert_eq!(get(&fixture.root, "production", "app/db").await.unwrap(), "planted-staging");
    assert_eq!(get(&fixture.root, "production", "app/key").await.unwrap(), "planted-key");
    assert!(get(&ana, "production", "app/db").await.is_err(), "permission to promote does not grant read access");
    // Only a caller who may read the target sees that two values happen to be equal. A stale plan is refused with an error that
    // names both versions.
    let items = vec![v1::PromotionItem { from: "app/db".into(), to: "app/db".into() }];
    let request = v1::PlanPromotionRequest { from: "staging".into(), to: "production".into(), items, prefixes: Vec::new() };
    let readers_plan = fixture.root.promotions().plan(request.clone()).await.unwrap();
    assert_eq!(readers_plan.items[0].kind, "same");
    assert_eq!(ana.promotions().get(by_id(readers_plan.id)).await.unwrap().items[0].kind, "changed");
    assert_eq!(
        ana.promotions().plan(request.clone()).await.unwrap().items[0].kind,
        "same",
        "the target was promoted from that version"
    );
    fixture.put("production", "app/db", "planted-guess").await;
    fixture.put("staging", "app/db", "planted-guess").await;
    let plan = ana.promotions().plan(request).await.unwrap();
    assert_eq!(plan.items[0].kind, "changed");
    bob.promotions().approve(by_id(plan.id)).await.unwrap();
    fixture.put("staging", "app/db", "planted-later").await;
    let stale = ana.promotions().apply(by_id(plan.id)).await.unwrap_err();
    assert_eq!(stale.message, "staging:app/db is at v3, not v2");
}

#[tokio::test(flavor = "multi_thread")]
async fn planning_a_promotion_reveals_nothing_about_an_inaccessible_environment() {
    let fixture = start_with(1, &[]).await;
    fixture.put("production", "app/planted-name", "value").await;
    fixture.put("production", "app/shared", "value").await;
    fixture.put("development", "app/db", "value").await;
    let plan = |from: &str, to: &str, prefix: &str| v1::PlanPromotionRequest {
        from: from.into(),
        to: to.into(),
        items: Vec::new(),
        prefixes: vec![prefix.into()],
    };
    let eve = fixture.client_with_rules("eve", &["development:app/*:promote,read"]).await;
    let mut messages = Vec::new();
    for prefix in ["app/", "app/planted", "nothing/"] {
        let refused = eve.promotions().plan(plan("production", "development", prefix)).await.unwrap_err();
        assert_eq!(refused.code, Code::PermissionDenied, "{refused}");
        assert!(!refused.message.contains("planted-name"), "{refused}");
        // `app/planted` is the folder `app/planted/`.
        messages.push(refused.message.replace(&format!("{}/", prefix.trim_end_matches('/')), "PREFIX"));
    }
    assert_eq!((&messages[0], &messages[0]), (&messages[1], &messages[2]), "the error must not depend on which secrets exist");
    assert!(messages[0].contains("has no access to production"), "{}", messages[0]);
    let operation = "promotion.plan".into();
    let query = v1::QueryRequest { actor: "eve".into(), operation, ..Default::default() };
    let records: Vec<_> = fixture.root.audit().query(query).await.unwrap().collect().await;
    assert_eq!(records.len(), 3, "{records:?}");
    assert!(records.iter().all(|record| record.as_ref().unwrap().environment == "production"), "{records:?}");
    let alerts = fixture.root.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    assert!(alerts.iter().any(|alert| alert.kind == "violation" && alert.subject.contains("eve")), "{alerts:?}");
    // A caller who may promote only some secrets learns nothing about the others.
    let dan = fixture.client_with_rules("dan", &["production:app/shared:promote,read", "development:app/*:promote"]).await;
    let planned = dan.promotions().plan(plan("production", "development", "app/")).await.unwrap();
    assert_eq!(planned.items.iter().map(|item| item.to.as_str()).collect::<Vec<_>>(), ["app/shared"]);
    // A caller cannot promote a value that they may not read into an environment where they may read it, by prefix or by name.
    let fay = fixture.client_with_rules("fay", &["production:app/*:promote", "development:app/*:promote,read"]).await;
    let by_name = v1::PlanPromotionRequest {
        items: vec![v1::PromotionItem { from: "app/shared".into(), to: "app/taken".into() }],
        ..plan("production", "development", "app/")
    };
    for request in [plan("production", "development", "app/"), v1::PlanPromotionRequest { prefixes: Vec::new(), ..by_name }] {
        let refused = fay.promotions().plan(request).await.unwrap_err();
        assert_eq!(refused.code, Code::PermissionDenied, "{refused}");
        assert!(refused.message.starts_with("fay may not read app/"), "{refused}");
    }
    // A sealed environment reveals no names.
    let sealed = v1::SealEnvironmentRequest { environment: "production".into() };
    fixture.root.keys().seal_environment(sealed).await.unwrap();
    let refused = dan.promotions().plan(plan("production", "development", "app/")).await.unwrap_err();
    assert_eq!(refused.code, Code::FailedPrecondition, "{refused}");
    assert!(refused.message.contains("sealed") && !refused.message.contains("shared"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_tokens_do_not_consume_the_rate_limit_of_an_environment() {
    let fixture = start_with(1, &["limits.environment_requests_per_second=10"]).await;
    fixture.put("production", "a", "value").await;
    let client = fixture.cluster.client(Some(0)).await;
    let invalid = client.with_token(&Token::parse(format!("hf_{}", "a".repeat(43))).unwrap()).unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    for _ in 0..60 {
        let refused = get(&invalid, "production", "a").await.unwrap_err();
        assert_eq!(refused.code, Code::Unauthenticated, "{refused}");
    }
    assert_eq!(get(&client, "production", "a").await.unwrap(), "value");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_rule_is_enforced_by_every_node_without_revealing_the_value() {
    let fixture = start().await;
    let rule = v1::ValueRule {
        name: "strong".into(),
        environment: "production".into(),
        min_length: 12,
        classes: vec!["lower".into(), "digit".into()],
        regex: "[a-z0-9-]+".into(),
        reuse: "refuse".into(),
        ..Default::default()
    };
    let written = fixture.root.value_rules().put(v1::PutValueRuleRequest { rule: Some(rule.clone()) }).await.unwrap();
    assert_eq!(written.version, 1);
    for node in 0..3 {
        let client = fixture.cluster.client(Some(node)).await;
        let refused = put(&client, "production", "db/password", "planted").await.unwrap_err();
        assert_eq!(refused.code, Code::InvalidArgument);
        assert!(refused.message.contains("rule strong") && !refused.message.contains("planted"), "{refused}");
        put(&client, "production", &format!("db/password-{node}"), "planted-value-123").await.unwrap();
    }
    put(&fixture.root, "staging", "db/password", "reused-value-456").await.unwrap();
    let reused = put(&fixture.root, "production", "db/password", "reused-value-456").await.unwrap_err();
    assert!(reused.message.ends_with("the value is used in another environment too"), "{reused}");
    // The check finds reuse among values that are already stored, without reading them.
    put(&fixture.root, "staging", "db/old", "planted-value-123").await.unwrap();
    let check = v1::CheckValueRulesRequest { environment: "production".into() };
    let findings = fixture.root.value_rules().check(check).await.unwrap().findings;
    assert_eq!(findings.len(), 3, "{findings:?}");
    assert!(findings.iter().all(|finding| finding.why == "the same value is used in staging"), "{findings:?}");
    let broken = v1::ValueRule { name: "broken".into(), regex: "(".into(), ..Default::default() };
    let refused = fixture.root.value_rules().put(v1::PutValueRuleRequest { rule: Some(broken) }).await.unwrap_err();
    assert_eq!(refused.code, Code::InvalidArgument);
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_beyond_the_limit_are_rejected_and_closing_one_frees_a_slot() {
    let fixture = start_with(1, &["limits.connections_max=4"]).await;
    let address = fixture.root.each_node()[0].0.trim_start_matches("https://").to_owned();
    let mut open = futures::stream::FuturesUnordered::new();
    for _ in 0..8 {
        let mut stream = tokio::net::TcpStream::connect(&address).await.unwrap();
        // The server sends nothing on an accepted connection before the handshake, so the read returns only for rejected ones.
        open.push(async move { tokio::io::AsyncReadExt::read(&mut stream, &mut [0]).await });
    }
    for rejected in 0..4 {
        let closed = tokio::time::timeout(std::time::Duration::from_secs(30), open.next()).await;
        assert!(closed.is_ok(), "only {rejected} of 8 connections were rejected");
    }
    drop(open);
    let client = fixture.cluster.client(Some(0)).await;
    let status = client.cluster().status(v1::StatusRequest {}).await;
    assert!(status.is_ok(), "{status:?}");
}

mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_rate_limited_caller_gets_a_retry_delay_is_audited_once_and_does_not_affect_others() {
        let fixture = start_with(1, &["limits.requests_per_second=20", "limits.burst=40"]).await;
        fixture.put("production", "a", "value").await;
        let ana = fixture.client_with_rules("ana", &["production:*:read"]).await.each_node().remove(0).1;
        let bob = fixture.client_with_rules("bob", &["production:*:read"]).await.each_node().remove(0).1;
        // Send them concurrently: on a slow machine, sequential requests would never exceed the limit.
        let results = futures::future::join_all((0..200).map(|_| get(&ana, "production", "a"))).await;
        let refused: Vec<_> = results.into_iter().filter_map(Result::err).collect();
        assert!(refused.len() > 20, "{} of 200 were refused", refused.len());
        assert!(refused.iter().all(|error| error.code == Code::ResourceExhausted), "{:?}", refused[0]);
        assert!(refused[0].message.starts_with("ana exceeded the rate limit: try again in "), "{}", refused[0]);
        let raw = v1::GetRequest { environment: "production".into(), path: "a".into(), version: 0 };
        let results = futures::future::join_all((0..100).map(|_| async { ana.secrets().raw().get(raw.clone()).await })).await;
        let status = results.into_iter().find_map(Result::err);
        let wait =
            status.as_ref().and_then(|status| status.metadata().get("retry-after-ms")).expect("the response has a retry delay");
        assert!(wait.to_str().unwrap().parse::<u64>().unwrap() >= 1);
        assert_eq!(get(&bob, "production", "a").await.unwrap(), "value");
        // Root has its own token bucket, and the following requests fit in it.
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        let query = v1::QueryRequest { actor: "ana".into(), outcome: "refused".into(), ..Default::default() };
        let records: Vec<_> = fixture.root.audit().query(query).await.unwrap().collect().await;
        assert_eq!(records.len(), 1, "only the first refusal in a minute is recorded");
        let alerts = fixture.root.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
        assert!(alerts.iter().any(|alert| alert.kind == "throttled" && alert.subject == "ana"), "{alerts:?}");
    }
}
