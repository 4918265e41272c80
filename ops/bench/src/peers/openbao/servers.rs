//! Three OpenBao servers with raft storage, an audit file and TLS. Everything else is as it is shipped.

use std::{path::Path, sync::Arc};

use reqwest::header::HeaderValue;
use serde::Deserialize;
use serde_json::json;
use uuid::Uuid;

use super::{
    api::Api,
    calls::{Answer, Credentials, LoggedIn, Machine, store},
};
use crate::{
    error::Fault,
    peers::{PeersPlan, program, rows::TOKEN_HOURS},
    testbed::{
        Certified, Dice, Processes,
        delays::{self, Delays},
        seed::{NAME, SOWN_AT_ONCE, at_once, paths, text},
    },
};

const POLICY: &str = r#"path "secret/*" { capabilities = ["create", "read", "update", "list"] }"#;

#[derive(Deserialize)]
struct Founded {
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

/// Starts a server at each of `addresses`, the first of each pair for clients.
pub(super) fn start(
    plan: &PeersPlan,
    directory: &Path,
    addresses: &[(String, String)],
    certified: &Certified,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<(), Fault> {
    certified.write_to(directory)?;
    // A key that the servers unseal themselves with. It makes no call faster or slower.
    let seal = directory.join("seal.key");
    let key = format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple());
    std::fs::write(&seal, key).map_err(Fault::io("write", &seal))?;
    for (at, (_, peer)) in addresses.iter().enumerate() {
        let name = format!("server-{}", at + 1);
        let mut command = program::command(&plan.bao, &directory.join(&name))?;
        let config = directory.join(format!("{name}.hcl"));
        std::fs::write(&config, settings(directory, addresses, at, delays)).map_err(Fault::io("write", &config))?;
        command.arg("server").arg("-config").arg(&config);
        // OpenBao 2.7's standbys ignore `kubernetes_ca_cert`, and would refuse every pod.
        command.envs(plan.kubernetes.as_ref().map(|file| ("SSL_CERT_FILE", file.with_file_name("ca.pem"))));
        let command = delays::wrap(delays, peer, command);
        processes.start_server(format!("OpenBao's {name}"), command, &directory.join(format!("{name}.log")))?;
    }
    Ok(())
}

/// The audit file's path is relative: the settings of the first server hold for all, and each has a directory of its own.
fn settings(directory: &Path, addresses: &[(String, String)], at: usize, delays: Option<&Delays>) -> String {
    let (client, cluster) = &addresses[at];
    let certificate = directory.join("certificate.pem");
    let key = directory.join("key.pem");
    let others = addresses.iter().enumerate().filter(|(other, _)| *other != at);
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
        number = at + 1,
        listen = delays::listen_address(delays, cluster),
        seal = directory.join("seal.key").display(),
    )
}

/// Makes a cluster of the servers, with the first as the active one: a caller, a machine, and all secrets. Also returns root's connection.
pub(super) async fn found(first: &Api, count: usize, processes: &mut Processes) -> Result<(Arc<Credentials>, Api), Fault> {
    let keys = json!({ "recovery_shares": 1, "recovery_threshold": 1 });
    let founded: Founded =
        processes.answered("found a cluster of OpenBao", async || first.write("sys/init", &keys).await).await?;
    let root = first.clone().with_token(&header(&founded.root_token)?);
    // A server that has joined gets its vote some seconds later. Until then one disk alone is waited for.
    let all_vote = async || {
        let members: Answer<Configuration> = root.read("sys/storage/raft/configuration").await?;
        let voters = members.data.config.servers.iter().filter(|member| member.voter).count();
        if voters == count { Ok(()) } else { Err(format!("{voters} of {count} servers have a vote")) }
    };
    processes.answered("wait until all servers of OpenBao have a vote", all_vote).await?;
    Ok((populate(&root, processes).await?, root))
}

/// Creates a caller, a machine and all secrets through the Vault API.
pub(super) async fn populate(root: &Api, processes: &mut Processes) -> Result<Arc<Credentials>, Fault> {
    let credentials = enrol(root).await.map_err(Fault::cluster("set up the Vault API"))?;
    let caller = root.clone().with_token(&credentials.token);
    let mut dice = Dice::new(0);
    // A new mount is not ready at once.
    let value = text(&mut dice);
    processes
        .answered("put the first secret through the Vault API", async || store(&caller, "bench/first", &value).await)
        .await?;
    let puts = paths().map(|path| {
        let caller = caller.clone();
        let value = text(&mut dice);
        async move { store(&caller, &path, &value).await }
    });
    at_once(SOWN_AT_ONCE, puts).await.map_err(Fault::cluster("put secrets through the Vault API"))?;
    Ok(credentials)
}

/// A mount for secrets, a policy for it, a caller's token, and a machine that logs in to the same.
async fn enrol(root: &Api) -> Result<Arc<Credentials>, String> {
    root.set("sys/mounts/secret", &json!({ "type": "kv", "options": { "version": "2" } })).await?;
    root.set(&format!("sys/policies/acl/{NAME}"), &json!({ "policy": POLICY })).await?;
    let ttl = format!("{TOKEN_HOURS}h");
    let wanted = json!({ "policies": [NAME], "no_default_policy": true, "ttl": ttl });
    let caller: LoggedIn = root.write("auth/token/create", &wanted).await?;
    root.set("sys/auth/approle", &json!({ "type": "approle" })).await?;
    let role = format!("auth/approle/role/{NAME}");
    root.set(&role, &json!({ "token_policies": [NAME], "token_no_default_policy": true, "token_ttl": ttl })).await?;
    let Answer { data: RoleId { role_id } } = root.read(&format!("{role}/role-id")).await?;
    let Answer { data: IssuedId { secret_id } } = root.write(&format!("{role}/secret-id"), &json!({})).await?;
    let token = header(&caller.auth.client_token).map_err(|fault| fault.to_string())?;
    Ok(Arc::new(Credentials { token, machine: Machine { role_id, secret_id } }))
}

pub(super) fn header(token: &str) -> Result<HeaderValue, Fault> {
    let mut value = HeaderValue::from_str(token).map_err(Fault::cluster("put a token into a header"))?;
    value.set_sensitive(true);
    Ok(value)
}
