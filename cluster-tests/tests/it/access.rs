//! Policies, roles and conditions on real processes, through the gRPC API and the CLI.

use cluster_tests::processes::{ProcessCluster, binary};
use proto::v1;
use proto_client::{Client, ClientError, Token};
use std::process::{Command, Output, Stdio};
use tonic::Code;

const ENVIRONMENT: &str = "development";

struct Fixture {
    cluster: ProcessCluster,
    clients: Vec<Client>,
    directory: tempfile::TempDir,
}

async fn start() -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    cluster.ready().await;
    let mut clients = Vec::new();
    for node in 0..3 {
        clients.push(cluster.client(Some(node)).await);
    }
    Fixture { cluster, clients, directory }
}

impl Fixture {
    fn holdfast(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env("HOLDFAST_CONFIG", self.cluster.kit().join("client.toml")).stdin(Stdio::null());
        command.output().unwrap()
    }

    /// Runs the CLI, asserts that it succeeds, and returns its output.
    fn output_of(&self, arguments: &[&str]) -> String {
        let (code, output) = self.code_and_output(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {output}");
        output
    }

    fn code_and_output(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.holdfast(arguments);
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&printed).into_owned())
    }

    fn write_file(&self, name: &str, text: &str) -> String {
        let path = self.directory.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    /// Creates a token, and returns it with its accessor.
    async fn create_token(&self, principal: &str, policies: &[&str], roles: &[&str]) -> (Token, String) {
        let to_strings = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let policies = to_strings(policies);
        let roles = to_strings(roles);
        let request = v1::CreateTokenRequest { principal: principal.into(), policies, roles, ..Default::default() };
        let created = self.clients[0].tokens().create(request).await.unwrap();
        (Token::parse(created.token).unwrap(), created.details.unwrap().accessor)
    }
}

fn rule(environment: &str, path: &str, capabilities: &[&str]) -> v1::Rule {
    v1::Rule {
        environment: environment.into(),
        path: path.into(),
        capabilities: capabilities.iter().map(|word| (*word).to_owned()).collect(),
        deny: false,
        conditions: None,
    }
}

fn from_network(network: &str, rule: v1::Rule) -> v1::Rule {
    v1::Rule { conditions: Some(v1::Conditions { addresses: vec![network.into()], ..Default::default() }), ..rule }
}

async fn put_policy(client: &Client, name: &str, rules: Vec<v1::Rule>) -> Result<v1::Policy, ClientError> {
    let policy = v1::Policy { name: name.into(), rules, ..Default::default() };
    client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await
}

async fn put_role(client: &Client, name: &str, policies: &[&str]) -> Result<v1::Role, ClientError> {
    let policies = policies.iter().map(|name| (*name).to_owned()).collect();
    client.roles().put(v1::PutRoleRequest { name: name.into(), description: "for tests".into(), policies, expect: None }).await
}

async fn put(client: &Client, path: &str) {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes("value".into())) });
    let request = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value, ..Default::default() };
    client.secrets().put(request).await.unwrap();
}

async fn read(client: &Client, path: &str) -> Result<(), Code> {
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version: 0 };
    client.secrets().get(request).await.map(drop).map_err(|error| error.code)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_grants_the_permissions_of_its_current_policies_on_every_node() {
    let fixture = start().await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    put(a, "db/password").await;
    put_policy(a, "readers", vec![rule(ENVIRONMENT, "db/*", &["read"])]).await.unwrap();
    assert_eq!(put_role(b, "dba", &["readers", "none"]).await.unwrap_err().code, Code::NotFound);
    let role = put_role(b, "dba", &["readers", "readers"]).await.unwrap();
    assert_eq!((role.version, role.policies), (1, vec!["readers".to_owned()]));

    let (token, accessor) = fixture.create_token("ana", &[], &["dba"]).await;
    let ana = c.with_token(&token).unwrap();
    assert_eq!(read(&ana, "db/password").await, Ok(()));
    assert_eq!(ana.tokens().lookup_self(v1::LookupSelfRequest {}).await.unwrap().roles, ["dba"]);
    assert_eq!(ana.roles().get(v1::GetRoleRequest { name: "dba".into() }).await.unwrap().description, "for tests");
    assert_eq!(ana.roles().list(v1::ListRolesRequest {}).await.unwrap_err().code, Code::PermissionDenied);
    assert_eq!(put_role(&ana, "dba", &[]).await.unwrap_err().code, Code::PermissionDenied);

    // Once committed, the change applies on every node, including those that did not handle the request.
    assert_eq!(put_role(b, "dba", &[]).await.unwrap().version, 2);
    for client in [a, b, c] {
        assert_eq!(read(&client.with_token(&token).unwrap(), "db/password").await, Err(Code::PermissionDenied));
    }
    c.roles().delete(v1::DeleteRoleRequest { name: "dba".into() }).await.unwrap();
    assert_eq!(a.roles().list(v1::ListRolesRequest {}).await.unwrap().roles, []);

    // Each audit record identifies the token that was used and the revision of the policies that applied.
    let query =
        v1::QueryRequest { actor: "ana".into(), operation: "secret.read".into(), oldest_first: true, ..Default::default() };
    let records: Vec<_> = futures::StreamExt::collect::<Vec<_>>(c.audit().query(query).await.unwrap()).await;
    let records: Vec<_> = records.into_iter().map(Result::unwrap).collect();
    assert!(records.len() >= 2 && records[0].accessor == accessor, "{records:?}");
    assert!(records[0].policies > 0 && records.last().unwrap().policies > records[0].policies, "{records:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_applies_only_when_its_conditions_hold() {
    let fixture = start().await;
    let [a, b, c] = [&fixture.clients[0], &fixture.clients[1], &fixture.clients[2]];
    put(a, "db/password").await;
    // Tests call from loopback.
    put_policy(a, "near", vec![from_network("127.0.0.0/8", rule(ENVIRONMENT, "*", &["read"]))]).await.unwrap();
    put_policy(a, "far", vec![from_network("10.0.0.0/8", rule(ENVIRONMENT, "*", &["read"]))]).await.unwrap();
    let mut never = from_network("127.0.0.1", rule("*", "db/*", &["read"]));
    never.deny = true;
    put_policy(a, "never", vec![never]).await.unwrap();
    for (policies, expected) in [
        (&["near"][..], Ok(())),
        (&["far"][..], Err(Code::PermissionDenied)),
        (&["near", "far"][..], Ok(())),
        (&["near", "never"][..], Err(Code::PermissionDenied)),
    ] {
        let (token, _) = fixture.create_token("ana", policies, &[]).await;
        for client in [b, c] {
            assert_eq!(read(&client.with_token(&token).unwrap(), "db/password").await, expected, "{policies:?}");
        }
    }
    let rule_with = |conditions| v1::Rule { conditions: Some(conditions), ..rule(ENVIRONMENT, "*", &["read"]) };
    for (bad, expected_message) in [
        (v1::Conditions { hours: "daily".into(), ..Default::default() }, "hours"),
        (v1::Conditions { addresses: vec!["10.0.0".into()], ..Default::default() }, "network"),
        (v1::Conditions { addresses: vec!["10.0.0.0/8".into(); 33], ..Default::default() }, "the limit is 32"),
    ] {
        let error = put_policy(a, "bad", vec![rule_with(bad)]).await.unwrap_err();
        assert!(error.code == Code::InvalidArgument && error.message.contains(expected_message), "{error:?}");
    }
    let valid = v1::Conditions {
        addresses: vec!["10.0.0.0/8".into()],
        hours: "mon-fri/08:00-18:00".into(),
        mfa: true,
        token_age_ms_max: 60_000,
    };
    let policy = put_policy(a, "kept", vec![rule_with(valid.clone())]).await.unwrap();
    assert_eq!(policy.rules[0].conditions, Some(valid));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_cannot_escalate_their_own_privileges() {
    let fixture = start().await;
    let a = &fixture.clients[0];
    put_policy(a, "admins", vec![rule("*", "*", &["policies", "tokens"])]).await.unwrap();
    put_policy(a, "secrets", vec![]).await.unwrap();
    put_role(a, "mine", &["secrets"]).await.unwrap();
    let (token, _) = fixture.create_token("ana", &["admins"], &["mine"]).await;
    let ana = fixture.clients[1].with_token(&token).unwrap();
    let everything = || vec![rule("*", "*", &["read", "update", "audit", "cluster"])];
    for held in ["admins", "secrets", "root"] {
        let code = put_policy(&ana, held, everything()).await.unwrap_err().code;
        assert!(matches!(code, Code::PermissionDenied | Code::InvalidArgument), "{held}: {code:?}");
    }
    assert_eq!(put_role(&ana, "mine", &["root"]).await.unwrap_err().code, Code::PermissionDenied);
    assert_eq!(put_role(&ana, "new", &["root"]).await.unwrap_err().code, Code::PermissionDenied);
    put_policy(&ana, "other", everything()).await.unwrap();
    put_role(&ana, "others", &["other"]).await.unwrap();
    let request = |policies: &[&str], roles: &[&str]| v1::CreateTokenRequest {
        principal: "bob".into(),
        policies: policies.iter().map(|name| (*name).to_owned()).collect(),
        roles: roles.iter().map(|name| (*name).to_owned()).collect(),
        ..Default::default()
    };
    for (policies, roles) in [(&["other"][..], &[][..]), (&[][..], &["others"][..]), (&["root"][..], &[][..])] {
        assert_eq!(ana.tokens().create(request(policies, roles)).await.unwrap_err().code, Code::PermissionDenied);
    }
    assert_eq!(ana.tokens().create(request(&["secrets"], &["mine"])).await.unwrap().details.unwrap().roles, ["mine"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cli_tests_and_explains_access_decisions() {
    let fixture = start().await;
    let when = "mfa,address=10.0.0.0/8,hours=mon-fri/08:00-18:00,token-age=1h";
    fixture.output_of(&["policy", "put", "on-call", "--allow", "production:db/*:read", "--when", when]);
    let shown = fixture.output_of(&["policy", "get", "on-call"]);
    assert!(shown.contains("mfa,address=10.0.0.0/8,hours=mon-fri/08:00-18:00,token-age=3600s"), "{shown}");
    let file = fixture.write_file("on-call.yaml", &fixture.output_of(&["policy", "get", "on-call", "-o", "yaml"]));
    fixture.output_of(&["policy", "put", "on-call-2", &file]);
    assert!(
        fixture.output_of(&["policy", "get", "on-call-2"]).contains("token-age=3600s"),
        "`policy put` accepts the output of `policy get`"
    );
    fixture.output_of(&["policy", "put", "walls", "--deny", "production:db/root:read"]);
    fixture.output_of(&["role", "put", "pager", "--policy", "on-call,walls", "--description", "whoever carries it"]);
    assert!(fixture.output_of(&["role", "get", "pager"]).contains("on-call, walls"));
    assert!(fixture.output_of(&["role", "list"]).contains("whoever carries it"));
    assert!(fixture.output_of(&["token", "create", "ana", "--role", "pager"]).contains("pager"));

    // The two times are a Monday morning and a Sunday.
    let test_command =
        ["policy", "test", "read", "production", "db/password", "--principal", "ana", "--mfa", "--address", "10.1.2.3"];
    let test_at = |at: &'static str| [&test_command[..], &["--at", at, "--token-age", "10m"]].concat();
    let output = fixture.output_of(&test_at("2026-11-23T09:00:00Z"));
    assert!(
        output.starts_with("allowed ana") && output.contains("by rule 1 of policy on-call v1 through role pager"),
        "{output}"
    );
    let (code, output) = fixture.code_and_output(&test_at("2026-11-22T09:00:00Z"));
    assert!(code == Some(4) && output.starts_with("denied ana") && output.contains("no rule allows it"), "{output}");
    let by_role = ["policy", "test", "read", "production", "db/root", "--role", "pager"];
    let (code, output) = fixture.code_and_output(&by_role);
    assert!(code == Some(4) && output.contains("policy walls denies db/root"), "{output}");
    let output = fixture.output_of(&[
        "policy",
        "explain",
        "read",
        "production",
        "db/password",
        "--principal",
        "ana",
        "--address",
        "192.168.0.1",
    ]);
    assert!(
        output.contains("the address 192.168.0.1 is not in the rule's networks") && output.contains("on-call v1 #1"),
        "{output}"
    );
    let output = fixture.output_of(&["policy", "explain", "read", "production", "db/root", "--role", "pager"]);
    assert!(output.contains("decides") && output.contains("the address of the caller is not known"), "{output}");
    assert!(fixture.output_of(&["policy", "test", "policies", "-", "anything"]).contains("policy root allows *"));
    assert_eq!(fixture.code_and_output(&["policy", "test", "read", "production", "a", "--principal", "nobody"]).0, Some(3));
    assert_eq!(fixture.code_and_output(&["policy", "test", "reed", "production", "a"]).0, Some(2));
    assert_eq!(fixture.code_and_output(&["policy", "put", "p", "--allow", "*:*:read", "--when", "moon=full"]).0, Some(2));

    let records = fixture.output_of(&["audit", "query", "--operation", "policy.test", "-o", "json"]);
    let records: serde_json::Value = serde_json::from_str(&records).unwrap();
    let newest = &records["records"][0];
    assert!(newest["accessor"].as_str().unwrap().len() == 24 && newest["policies"].as_u64().unwrap() > 0, "{newest}");
    let subjects: Vec<_> =
        records["records"].as_array().unwrap().iter().map(|record| record["subject"].as_str().unwrap()).collect();
    assert!(subjects.contains(&"read db/password as ana"), "{subjects:?}");
    fixture.output_of(&["role", "delete", "pager"]);
    assert_eq!(fixture.code_and_output(&["role", "get", "pager"]).0, Some(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_simulation_reports_what_a_policy_would_change_and_changes_nothing() {
    let fixture = start().await;
    let a = &fixture.clients[0];
    put(a, "db/password").await;
    put(a, "web/key").await;
    put_policy(a, "readers", vec![rule(ENVIRONMENT, "db/*", &["read"])]).await.unwrap();
    let (ana, _) = fixture.create_token("ana", &["readers"], &[]).await;
    let (bob, bob_accessor) = fixture.create_token("bob", &["readers"], &[]).await;
    let ana = fixture.clients[1].with_token(&ana).unwrap();
    for _ in 0..3 {
        read(&ana, "db/password").await.unwrap();
    }
    assert_eq!(read(&ana, "web/key").await, Err(Code::PermissionDenied));
    read(&fixture.clients[2].with_token(&bob).unwrap(), "db/password").await.unwrap();
    a.tokens().revoke(v1::RevokeTokenRequest { accessor: bob_accessor }).await.unwrap();

    let proposed =
        v1::Policy { name: "readers".into(), rules: vec![rule(ENVIRONMENT, "web/*", &["read"])], ..Default::default() };
    let request = v1::SimulatePolicyRequest { policy: Some(proposed), last: 0 };
    assert_eq!(ana.policies().simulate(request.clone()).await.unwrap_err().code, Code::PermissionDenied);
    for client in &fixture.clients {
        let response = client.policies().simulate(request.clone()).await.unwrap();
        let changes: Vec<_> = response
            .changes
            .iter()
            .map(|change| {
                (change.allowed, change.actor.as_str(), change.operation.as_str(), change.subject.as_str(), change.count)
            })
            .collect();
        let expected = [(false, "ana", "secret.read", "db/password", 3), (true, "ana", "secret.read", "web/key", 1)];
        assert_eq!(changes, expected);
        assert_eq!((response.denied, response.allowed, response.token_gone), (3, 1, 1), "{response:?}");
        assert!(response.same > 0 && response.from_seq == 1, "{response:?}");
    }
    read(&ana, "db/password").await.unwrap();

    let file = fixture.write_file("readers.yaml", "rules:\n- {environment: development, path: 'web/*', capabilities: [read]}\n");
    let output = fixture.output_of(&["policy", "simulate", "readers", &file]);
    assert!(
        output.contains("would be denied") && output.contains("not evaluated: their token has expired or was revoked"),
        "{output}"
    );
    assert_eq!(fixture.code_and_output(&["policy", "simulate", "readers", &file, "--last", "100001"]).0, Some(2));
}
