//! Runs each common operation once with vaultrs, a Vault client for Rust.
//!
//! Usage: `compat-vaultrs NAME`. Everything that the program creates is named after `NAME`, and is deleted at the end.
//!
//! `VAULT_ADDR`, `VAULT_TOKEN` and `VAULT_CACERT` have the same meaning as for Vault's CLI. `LOGINS` is the directory that
//! `logins.py` creates.

use serde_json::{Value, json};
use std::collections::HashMap;
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use vaultrs::api::ResponseWrapper;
use vaultrs::api::auth::approle::requests::SetAppRoleRequest;
use vaultrs::api::auth::cert::requests::CreateCaCertificateRoleRequest;
use vaultrs::api::auth::kubernetes::requests::{ConfigureKubernetesAuthRequest, CreateKubernetesRoleRequest};
use vaultrs::api::auth::oidc::requests::{SetConfigurationRequest, SetRoleRequest};
use vaultrs::api::auth::userpass::requests::CreateUserRequest;
use vaultrs::api::kv2::requests::{ReadSecretRequest, SetSecretMetadataRequest, SetSecretRequestOptions};
use vaultrs::api::sys::requests::EnableEngineRequest;
use vaultrs::api::token::requests::{CreateOrphanTokenRequest, CreateTokenRequest};
use vaultrs::client::{Client, Identity, VaultClient, VaultClientSettingsBuilder};
use vaultrs::error::ClientError;
use vaultrs::{auth, kv1, kv2, sys, token, transit};

const PASSWORD: &str = "correct horse battery";
const PLAINTEXT: &str = "aGkgaXRzYW1lIGh2YWM=";

type Fallible<T = ()> = Result<T, Box<dyn Error>>;

/// Creates a client. It sends each request only once, because vaultrs does not retry.
fn client(token: &str, identity: Option<Identity>) -> Fallible<VaultClient> {
    let mut settings = VaultClientSettingsBuilder::default();
    settings.token(token).identity(identity).timeout(Some(Duration::from_secs(60)));
    Ok(VaultClient::new(settings.build()?)?)
}

fn assert_refused<T>(result: Result<T, ClientError>, expected: u16) {
    match result {
        Err(ClientError::APIError { code, .. }) if code == expected => {}
        Err(other) => panic!("not {expected}: {other:?}"),
        Ok(_) => panic!("not refused"),
    }
}

async fn has_valid_token(caller: &VaultClient) -> Fallible<bool> {
    match caller.lookup().await {
        Ok(_) => Ok(true),
        Err(ClientError::APIError { code: 403, .. }) => Ok(false),
        Err(other) => Err(other.into()),
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Fallible {
    let name = std::env::args().nth(1).ok_or("usage: compat-vaultrs NAME")?;
    let root = client(&std::env::var("VAULT_TOKEN")?, None)?;
    sys::status(&root).await?;
    kv_v2(&root, &name).await?;
    mounts(&root, &name).await?;
    let policy = format!("path \"secret/data/{name}/*\" {{ capabilities = [\"read\"] }}");
    sys::policy::set(&root, &name, &policy).await?;
    assert_eq!(sys::policy::read(&root, &name).await?.rules, policy);
    assert!(sys::policy::list(&root).await?.policies.contains(&name));
    tokens(&root, &name).await?;
    wrapping(&root, &name).await?;
    logins(&root, &name).await?;
    if let Ok(folder) = std::env::var("LOGINS") {
        external_logins(&root, &name, Path::new(&folder)).await?;
    }
    transit_keys(&root, &name).await?;
    sys::policy::delete(&root, &name).await?;
    kv2::delete_metadata(&root, "secret", &format!("{name}/db")).await?;
    Ok(())
}

async fn kv_v2(root: &VaultClient, name: &str) -> Fallible {
    let path = &format!("{name}/db");
    let new = || SetSecretRequestOptions { cas: 0 };
    assert_eq!(kv2::set_with_options(root, "secret", path, &json!({ "password": "one" }), new()).await?.version, 1);
    assert_refused(kv2::set_with_options(root, "secret", path, &json!({}), new()).await, 400);
    assert_eq!(kv2::set(root, "secret", path, &json!({ "user": "app" })).await?.version, 2);
    assert_eq!(kv2::read::<Value>(root, "secret", path).await?, json!({ "user": "app" }));
    assert_eq!(kv2::read_version::<Value>(root, "secret", path, 1).await?, json!({ "password": "one" }));
    assert_eq!(kv2::list(root, "secret", name).await?, ["db"]);
    kv2::delete_latest(root, "secret", path).await?;
    assert!(kv2::read::<Value>(root, "secret", path).await.is_err());
    kv2::undelete_versions(root, "secret", path, vec![2]).await?;
    kv2::delete_versions(root, "secret", path, vec![1]).await?;
    kv2::destroy_versions(root, "secret", path, vec![1]).await?;
    let custom = HashMap::from([("managed-by".to_owned(), "external-secrets".to_owned())]);
    let mut metadata = SetSecretMetadataRequest::builder();
    kv2::set_metadata(root, "secret", path, Some(metadata.custom_metadata(custom.clone()))).await?;
    let stored = kv2::read_metadata(root, "secret", path).await?;
    assert_eq!((stored.current_version, stored.custom_metadata, stored.versions["1"].destroyed), (2, Some(custom), true));
    Ok(())
}

async fn mounts(root: &VaultClient, name: &str) -> Fallible {
    let plain = &format!("{name}-plain");
    let configured = &format!("{name}-settled");
    let version = |version: &str| {
        let mut options = EnableEngineRequest::builder();
        options.options(HashMap::from([("version".to_owned(), version.to_owned())]));
        options
    };
    sys::mount::enable(root, plain, "kv", Some(&mut version("1"))).await?;
    kv1::set(root, plain, "a", &HashMap::from([("x", "y")])).await?;
    assert_eq!(kv1::get::<Value>(root, plain, "a").await?, json!({ "x": "y" }));
    sys::mount::enable(root, configured, "kv", Some(&mut version("2"))).await?;
    kv2::config::set(root, configured, Some(vaultrs::api::kv2::requests::SetConfigurationRequest::builder().max_versions(3_u64)))
        .await?;
    assert_eq!(kv2::config::read(root, configured).await?.max_versions, 3);
    assert_eq!(sys::mount::get_configuration_of_a_secret_engine(root, configured).await?.mount_type, "kv");
    assert!(sys::mount::list(root).await?.contains_key(&format!("{plain}/")));
    sys::mount::disable(root, plain).await?;
    sys::mount::disable(root, configured).await?;
    Ok(())
}

async fn tokens(root: &VaultClient, name: &str) -> Fallible {
    let issued = token::new(root, Some(CreateTokenRequest::builder().policies(vec![name.to_owned()]).ttl("1h"))).await?;
    let reader = client(&issued.client_token, None)?;
    assert!(reader.lookup().await?.ttl > 0);
    let path = &format!("{name}/db");
    assert_eq!(kv2::read::<Value>(&reader, "secret", path).await?["user"], "app");
    assert_refused(kv2::set(&reader, "secret", path, &json!({})).await, 403);
    reader.renew(None).await?;
    assert_eq!(token::lookup(root, &issued.client_token).await?.accessor, issued.accessor);
    assert!(token::lookup_accessor(root, &issued.accessor).await?.policies.contains(&name.to_owned()));
    token::renew(root, &issued.client_token, Some("1h")).await?;
    reader.revoke().await?;
    assert!(!has_valid_token(&reader).await?);
    let mut orphans = Vec::new();
    for _ in 0..2 {
        let mut options = CreateOrphanTokenRequest::builder();
        orphans.push(token::new_orphan(root, Some(options.policies(vec![name.to_owned()]).ttl("1h"))).await?);
    }
    token::revoke(root, &orphans[0].client_token).await?;
    token::revoke_accessor(root, &orphans[1].accessor).await?;
    for orphan in orphans {
        assert!(!has_valid_token(&client(&orphan.client_token, None)?).await?);
    }
    token::tidy(root).await?;
    Ok(())
}

async fn wrapping(root: &VaultClient, name: &str) -> Fallible {
    let read = ReadSecretRequest::builder().mount("secret").path(format!("{name}/db")).build()?;
    let wrapped = read.wrap(root).await?;
    assert_eq!(wrapped.lookup(root).await?.creation_ttl, 600);
    assert_eq!(wrapped.unwrap(root).await?.data["user"], "app");
    assert!(wrapped.unwrap(root).await.is_err(), "it can be unwrapped only once");
    Ok(())
}

async fn logins(root: &VaultClient, name: &str) -> Fallible {
    let mut options = SetAppRoleRequest::builder();
    auth::approle::role::set(root, "approle", name, Some(options.token_policies(vec![name.to_owned()]).token_ttl("20m"))).await?;
    assert_eq!(auth::approle::role::read(root, "approle", name).await?.token_policies, [name]);
    let role = auth::approle::role::read_id(root, "approle", name).await?.role_id;
    let secret = auth::approle::role::secret::generate(root, "approle", name, None).await?.secret_id;
    let issued = auth::approle::login(&client("", None)?, "approle", &role, &secret).await?;
    assert!(has_valid_token(&client(&issued.client_token, None)?).await?);
    auth::approle::role::delete(root, "approle", name).await?;
    let mut options = CreateUserRequest::builder();
    auth::userpass::user::set(root, "userpass", name, PASSWORD, Some(options.token_policies(vec![name.to_owned()]))).await?;
    let issued = auth::userpass::login(&client("", None)?, "userpass", name, PASSWORD).await?;
    assert!(has_valid_token(&client(&issued.client_token, None)?).await?);
    auth::userpass::user::delete(root, "userpass", name).await?;
    Ok(())
}

async fn external_logins(root: &VaultClient, name: &str, folder: &Path) -> Fallible {
    let text = |file: &str| std::fs::read_to_string(folder.join(file));
    let issuer = format!("https://{name}.example.org");
    let key = text("issuer.pem")?;
    let signed = text(&format!("{name}.jwt"))?;
    let jwt = &format!("jwt-{name}");
    let kubernetes = &format!("kubernetes-{name}");
    let policies = vec![name.to_owned()];
    let anonymous = client("", None)?;

    sys::auth::enable(root, jwt, "jwt", None).await?;
    let mut config = SetConfigurationRequest::builder();
    auth::oidc::config::set(root, jwt, Some(config.bound_issuer(issuer.clone()).jwt_validation_pubkeys(vec![key.clone()])))
        .await?;
    let mut role = SetRoleRequest::builder();
    role.role_type("jwt").bound_audiences(vec!["holdfast".to_owned()]).token_policies(policies.clone());
    auth::oidc::role::set(root, jwt, "deploy", "sub", Vec::new(), Some(&mut role)).await?;
    let pipeline = auth::oidc::login(&anonymous, jwt, &signed, Some("deploy".to_owned())).await?;

    sys::auth::enable(root, kubernetes, "kubernetes", None).await?;
    let mut config = ConfigureKubernetesAuthRequest::builder();
    config.pem_keys(vec![key]).issuer(issuer);
    auth::kubernetes::configure(root, kubernetes, "https://127.0.0.1:1", Some(&mut config)).await?;
    let mut role = CreateKubernetesRoleRequest::builder();
    role.bound_service_account_names(vec!["web".to_owned()]).bound_service_account_namespaces(vec!["shop".to_owned()]);
    role.audience("holdfast").token_policies(policies.clone());
    auth::kubernetes::role::create(root, kubernetes, "web", Some(&mut role)).await?;
    let pod = auth::kubernetes::login(&anonymous, kubernetes, "web", &signed).await?;

    let certificate = text(&format!("client-{name}.pem"))?;
    let mut role = CreateCaCertificateRoleRequest::builder();
    auth::cert::ca_cert_role::set(root, "cert", name, &certificate, Some(role.token_policies(policies))).await?;
    let identity = Identity::from_pem([certificate, text(&format!("client-{name}.key"))?].concat().as_bytes())?;
    let server = auth::cert::login(&client("", Some(identity))?, "cert", name).await?;

    for (kind, issued) in [("jwt", pipeline), ("kubernetes", pod), ("cert", server)] {
        assert!(has_valid_token(&client(&issued.client_token, None)?).await?, "the token from the {kind} login is not valid");
    }
    auth::cert::ca_cert_role::delete(root, "cert", name).await?;
    sys::auth::disable(root, jwt).await?;
    sys::auth::disable(root, kubernetes).await?;
    Ok(())
}

async fn transit_keys(root: &VaultClient, name: &str) -> Fallible {
    sys::mount::enable(root, name, "transit", None).await?;
    transit::key::create(root, name, "cards", None).await?;
    let first = transit::data::encrypt(root, name, "cards", PLAINTEXT, None).await?.ciphertext;
    transit::key::rotate(root, name, "cards").await?;
    let second = transit::data::rewrap(root, name, "cards", &first, None).await?.ciphertext;
    assert!(second.starts_with("vault:v2:"));
    assert_eq!(transit::data::decrypt(root, name, "cards", &second, None).await?.plaintext, PLAINTEXT);
    sys::mount::disable(root, name).await?;
    Ok(())
}
