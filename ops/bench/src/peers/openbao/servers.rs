//! Starts and initializes three OpenBao servers with Raft storage, an audit file and TLS. All other settings are the defaults.

use std::{path::Path, sync::Arc};

use reqwest::header::HeaderValue;
use serde::Deserialize;
use serde_json::json;
use uuid::Uuid;

use super::{
    api::Api,
    calls::{AppRoleCredentials, AuthResponse, Credentials, Envelope, store},
};
use crate::{
    error::BenchError,
    peers::{PeersPlan, cases::TOKEN_TTL_HOURS, program},
    testbed::{
        Processes, Rng, SelfSignedCertificate,
        delays::{self, Delays},
        seed::{NAME, SEED_CONCURRENCY, paths, run_concurrently, text},
    },
};

const POLICY: &str = r#"path "secret/*" { capabilities = ["create", "read", "update", "list"] }"#;

#[derive(Deserialize)]
struct InitResponse {
    root_token: String,
}

#[derive(Deserialize)]
struct Configuration {
    config: Members,
}

#[derive(Deserialize)]
struct Members {
    servers: Vec<Member>,
}

#[derive(Deserialize)]
struct Member {
    voter: bool,
}

#[derive(Deserialize)]
struct RoleId {
    role_id: String,
}

#[derive(Deserialize)]
struct IssuedId {
    secret_id: String,
}

/// Starts one server for each pair of client and cluster addresses.
pub(super) fn start(
    plan: &PeersPlan,
    directory: &Path,
    addresses: &[(String, String)],
    self_signed: &SelfSignedCertificate,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<(), BenchError> {
    self_signed.write_to(directory)?;
    // A static auto-unseal key. It does not affect request latency.
    let seal = directory.join("seal.key");
    let key = format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple());
    std::fs::write(&seal, key).map_err(BenchError::io("write", &seal))?;
    for (index, (_, peer)) in addresses.iter().enumerate() {
        let name = format!("server-{}", index + 1);
        let mut command = program::command(&plan.bao, &directory.join(&name))?;
        let config = directory.join(format!("{name}.hcl"));
        std::fs::write(&config, settings(directory, addresses, index, delays)).map_err(BenchError::io("write", &config))?;
        command.arg("server").arg("-config").arg(&config);
        // OpenBao 2.7's standbys ignore `kubernetes_ca_cert`, and would refuse every pod.
        command.envs(plan.kubernetes.as_ref().map(|file| ("SSL_CERT_FILE", file.with_file_name("ca.pem"))));
        let command = delays::wrap(delays, peer, command);
        processes.start_server(format!("OpenBao's {name}"), command, &directory.join(format!("{name}.log")))?;
    }
    Ok(())
}

/// A server's configuration. The audit file's path is relative, because the first server's audit settings apply to all servers,
/// and each has its own working directory.
fn settings(directory: &Path, addresses: &[(String, String)], index: usize, delays: Option<&Delays>) -> String {
    let (client, cluster) = &addresses[index];
    let certificate = directory.join("certificate.pem");
    let key = directory.join("key.pem");
    let others = addresses.iter().enumerate().filter(|(other, _)| *other != index);
    let joins: String = others
        .map(|(_, (leader, _))| {
            format!(
                "  retry_join {{\n    leader_api_addr = \"https://{leader}\"\n    leader_ca_cert_file = {certificate:?}\n  }}\n"
            )
        })
        .collect();
    format!(
        r#"storage "raft" {{
  path = "."
  node_id = "server-{number}"
{joins}}}
listener "tcp" {{
  address = "{client}"
  cluster_address = "{listen}"
  tls_cert_file = {certificate:?}
  tls_key_file = {key:?}
}}
api_addr = "https://{client}"
cluster_addr = "https://{cluster}"
seal "static" {{
  current_key_id = "1"
  current_key = "file://{seal}"
}}
audit "file" "file" {{
  options {{
    file_path = "audit.log"
  }}
}}
log_level = "error"
"#,
        number = index + 1,
        listen = delays::listen_address(delays, cluster),
        seal = directory.join("seal.key").display(),
    )
}

/// Initializes the cluster with `first` as the active server, and populates it. Also returns a root connection.
pub(super) async fn initialize(
    first: &Api,
    count: usize,
    processes: &mut Processes,
) -> Result<(Arc<Credentials>, Api), BenchError> {
    let keys = json!({ "recovery_shares": 1, "recovery_threshold": 1 });
    let initialized: InitResponse =
        processes.retry_until_ok("initialize the OpenBao cluster", async || first.write("sys/init", &keys).await).await?;
    let root = first.clone().with_token(&header(&initialized.root_token)?);
    // A server becomes a voter a few seconds after joining. Until then, writes would wait for only one disk.
    let all_are_voters = async || {
        let members: Envelope<Configuration> = root.read("sys/storage/raft/configuration").await?;
        let voters = members.data.config.servers.iter().filter(|member| member.voter).count();
        if voters == count { Ok(()) } else { Err(format!("{voters} of {count} servers are voters")) }
    };
    processes.retry_until_ok("wait until all OpenBao servers are voters", all_are_voters).await?;
    Ok((populate(&root, processes).await?, root))
}

/// Creates a token, an AppRole and all secrets through the Vault API.
pub(super) async fn populate(root: &Api, processes: &mut Processes) -> Result<Arc<Credentials>, BenchError> {
    let credentials = create_credentials(root).await.map_err(BenchError::cluster("set up the Vault API"))?;
    let caller = root.clone().with_token(&credentials.token);
    let mut rng = Rng::new(0);
    // A new mount is not ready immediately.
    let value = text(&mut rng);
    processes
        .retry_until_ok("put the first secret through the Vault API", async || store(&caller, "bench/first", &value).await)
        .await?;
    let puts = paths().map(|path| {
        let caller = caller.clone();
        let value = text(&mut rng);
        async move { store(&caller, &path, &value).await }
    });
    run_concurrently(SEED_CONCURRENCY, puts).await.map_err(BenchError::cluster("put secrets through the Vault API"))?;
    Ok(credentials)
}

/// Creates a KV mount, a policy for it, and a token and an AppRole with that policy.
async fn create_credentials(root: &Api) -> Result<Arc<Credentials>, String> {
    root.set("sys/mounts/secret", &json!({ "type": "kv", "options": { "version": "2" } })).await?;
    root.set(&format!("sys/policies/acl/{NAME}"), &json!({ "policy": POLICY })).await?;
    let ttl = format!("{TOKEN_TTL_HOURS}h");
    let request = json!({ "policies": [NAME], "no_default_policy": true, "ttl": ttl });
    let caller: AuthResponse = root.write("auth/token/create", &request).await?;
    root.set("sys/auth/approle", &json!({ "type": "approle" })).await?;
    let role = format!("auth/approle/role/{NAME}");
    root.set(&role, &json!({ "token_policies": [NAME], "token_no_default_policy": true, "token_ttl": ttl })).await?;
    let Envelope { data: RoleId { role_id } } = root.read(&format!("{role}/role-id")).await?;
    let Envelope { data: IssuedId { secret_id } } = root.write(&format!("{role}/secret-id"), &json!({})).await?;
    let token = header(&caller.auth.client_token).map_err(|error| error.to_string())?;
    Ok(Arc::new(Credentials { token, app_role: AppRoleCredentials { role_id, secret_id } }))
}

pub(super) fn header(token: &str) -> Result<HeaderValue, BenchError> {
    let mut value = HeaderValue::from_str(token).map_err(BenchError::cluster("put a token into a header"))?;
    value.set_sensitive(true);
    Ok(value)
}
