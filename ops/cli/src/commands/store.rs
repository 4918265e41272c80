//! `holdfast store`: external secret stores.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::PathBuf;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::offboard,
    commands::resolve_in,
    exit::{ErrorContext, Exit, Failure},
    input,
    output::{mask, table, time},
    resolver::Purpose,
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast store put bao -e production --kind vault --endpoint http://127.0.0.1:8200 --credential stores/bao
  holdfast store put aws-eu -e production --kind aws --region eu-west-1 --credential stores/aws --kms-key alias/app
  holdfast store put azure -e production --kind azure --endpoint https://shop.vault.azure.net --node-identity
  holdfast store put google -e production --kind gcp --project shop --credential stores/google

The credential is a secret of the same environment, with these fields:
  vault   token; or role_id and secret_id; or jwt, with --role
  aws     access_key_id and secret_access_key
  azure   tenant_id, client_id and client_secret
  gcp     those of a service account key";

const CHECK_EXAMPLES: &str = "\
Examples:
  holdfast store check bao -e production
  holdfast store check aws-eu -e production --remote-prefix app/

The exit code is 4 if a permission is missing, and 7 if the store cannot be reached, blocks the node, or refuses the login.";

const NO_CREDENTIAL: &str = "--credential is the path of a secret in that environment: `holdfast put PATH - --json` writes one";

/// External secret stores.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or replace a store. It is not contacted until it is checked or has a route.
    Put(Box<Put>),
    /// Log in, name the missing permissions, and print the least-privilege policy. Resumes a store after a restore.
    #[command(after_help = CHECK_EXAMPLES)]
    Check {
        /// The store.
        name: String,
        /// Check names in the store that start with this [default: what its routes need].
        #[arg(long = "remote-prefix", value_name = "TEXT")]
        prefix: Option<String>,
    },
    /// List the stores of an environment.
    #[command(after_help = "Examples:\n  holdfast store list -e production")]
    List,
    /// Delete a store that no route uses. Nothing in the store is changed.
    #[command(after_help = "Examples:\n  holdfast store delete bao -e production")]
    Delete {
        /// The store.
        name: String,
    },
}

/// The arguments of `holdfast store put`. Options that do not apply to the store's kind are rejected.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Put {
    /// Name of the store; the audit log records its reads as store/NAME.
    name: String,
    /// vault (also OpenBao), aws, azure or gcp.
    #[arg(long)]
    kind: String,
    /// URL of the store. Required for Vault and Azure; for the others a private endpoint.
    #[arg(long, value_name = "URL")]
    endpoint: Option<String>,
    /// The secret with which Holdfast logs in.
    #[arg(long, value_name = "PATH", required_unless_present = "node_identity")]
    credential: Option<String>,
    /// Log in with the platform identity of the leading node. Requires the capability cluster.
    #[arg(long)]
    node_identity: bool,
    /// AWS: the region. Google: the location of regional secrets.
    #[arg(long)]
    region: Option<String>,
    /// AWS: the ARN of a role to assume. Vault: the Kubernetes role.
    #[arg(long)]
    role: Option<String>,
    /// AWS: the external id that the role requires.
    #[arg(long, value_name = "ID")]
    external_id: Option<String>,
    /// AWS and Google: the key that encrypts new secrets. With --replica-locations, one for each, separated by commas.
    #[arg(long, value_name = "KEY")]
    kms_key: Option<String>,
    /// Vault: the mount of the secrets engine [default: secret].
    #[arg(long, value_name = "PATH")]
    mount: Option<String>,
    /// Vault: the namespace.
    #[arg(long)]
    namespace: Option<String>,
    /// Vault: kv, or database for static roles, which can only be pulled and rotated [default: kv].
    #[arg(long)]
    engine: Option<String>,
    /// Vault: the mount of the auth method [default: approle or kubernetes].
    #[arg(long, value_name = "PATH")]
    auth_mount: Option<String>,
    /// URL of the login service: AWS STS, Entra ID, or Google's token endpoint.
    #[arg(long, value_name = "URL")]
    auth_endpoint: Option<String>,
    /// Azure: the tenant id.
    #[arg(long, value_name = "ID")]
    tenant: Option<String>,
    /// Azure: the client id of the application or managed identity.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Google: the project [default: that of the service account key].
    #[arg(long)]
    project: Option<String>,
    /// Azure: give each new version an expiry date at most this many days ahead, for vaults whose policy requires one.
    #[arg(long, value_name = "DAYS")]
    expiry_days: Option<u32>,
    /// Google: the locations of new global secrets, separated by commas [default: automatic replication].
    #[arg(long, value_name = "LIST")]
    replica_locations: Option<String>,
    /// Google: never destroy old versions, for consumers that pin one [default: keep the last two, and those with an alias].
    #[arg(long)]
    keep_versions: bool,
    /// PEM file with the CA of the store's certificate.
    #[arg(long = "remote-ca", value_name = "FILE")]
    ca_cert: Option<PathBuf>,
    /// Allow plain HTTP to an address other than loopback. Values and credentials then travel unencrypted.
    #[arg(long)]
    allow_http: bool,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session).await,
            Command::Check { name, prefix } => check(session, name, prefix.unwrap_or_default()).await,
            Command::List => list(session).await,
            Command::Delete { name } => {
                let request = v1::DeleteStoreRequest { environment: session.environment()?, name: name.clone() };
                let response =
                    session.client().await?.stores().delete(request).await.context(|| format!("delete store {name}"))?;
                session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted store {name}"))
            }
        }
    }
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = self.name;
        let environment = session.environment()?;
        let options = [
            ("region", self.region),
            ("role", self.role),
            ("external-id", self.external_id),
            ("kms-key", self.kms_key),
            ("mount", self.mount),
            ("namespace", self.namespace),
            ("engine", self.engine),
            ("auth-mount", self.auth_mount),
            ("auth-endpoint", self.auth_endpoint),
            ("tenant", self.tenant),
            ("client-id", self.client_id),
            ("project", self.project),
            ("expiry-days", self.expiry_days.map(|days| days.to_string())),
            ("replica-locations", self.replica_locations),
            ("keep-versions", self.keep_versions.then(|| "true".to_owned())),
            ("ca-cert", self.ca_cert.map(|file| input::read_pem(&file)).transpose()?.map(|pem| pem.to_string())),
            ("allow-http", self.allow_http.then(|| "true".to_owned())),
            ("endpoint", self.endpoint),
        ];
        let options: BTreeMap<String, String> =
            options.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
        // The server treats an empty option as absent, which selects the public cloud, the default mount or no role.
        if let Some((flag, _)) = options.iter().find(|(_, value)| value.trim().is_empty()) {
            let what = format!("cannot write store {name}");
            let why = format!("--{flag} is empty");
            return Err(Failure::usage(what, why, "check for an unset variable, or omit the flag"));
        }
        let client = session.client().await?;
        let credential =
            resolve_in(session, &client, &environment, &self.credential.unwrap_or_default(), Purpose::Lookup).await?;
        let kind = self.kind;
        let node_identity = self.node_identity;
        let endpoint = String::new();
        let request = v1::PutStoreRequest { environment, name: name.clone(), kind, endpoint, credential, node_identity, options };
        let store = client.stores().put(request).await.context(|| format!("write store {name}"));
        // Match any missing object, not only a missing `secret`: the server names no kind when the path looks like a
        // pasted credential.
        let is_missing = |failure: &Failure| failure.exit == Exit::NotFound;
        let store = store.map_err(|failure| if is_missing(&failure) { failure.hint(NO_CREDENTIAL) } else { failure })?;
        let hint = format!("`holdfast store check {name} -e {}` tests the login", store.environment);
        session.out.done(&to_json(&store), &format!("wrote store {name} at {}; {hint}", store.address))
    }
}

async fn check(session: &Session, name: String, prefix: String) -> Result<(), Failure> {
    let request = v1::CheckStoreRequest { environment: session.environment()?, name: name.clone(), prefix };
    let response = session.client().await?.stores().check(request).await.context(|| format!("check store {name}"))?;
    let access_json = |access: &v1::StoreAccess| {
        json!({
            "route": access.route,
            "remote_prefix": access.remote_prefix,
            "missing": access.missing,
            "reasons": access.reasons,
            "unverified": access.unverified,
            "policy": access.policy,
        })
    };
    let access: Vec<_> = response.access.iter().map(access_json).collect();
    let body = json!({ "name": name, "ok": response.ok, "error": response.error, "resumed": response.resumed, "access": access, "index": response.index });
    session.out.show(&body, |out| write_check_report(out, &name, &response))?;
    if !response.error.is_empty() {
        let failure = Failure::new(Exit::Unavailable, format!("cannot use store {name}"), mask::sanitize(&response.error));
        return Err(failure.hint("check its endpoint and its credential: `holdfast store list` shows them"));
    }
    if !response.ok {
        let missing: Vec<&str> = response.access.iter().flat_map(|access| &access.missing).map(String::as_str).collect();
        let failure =
            Failure::new(Exit::Denied, format!("store {name} denies what Holdfast needs"), mask::sanitize(&missing.join(", ")));
        return Err(failure.hint("give its credential the policy above, and look for rules in the store that override it"));
    }
    Ok(())
}

fn write_check_report(out: &mut dyn Write, name: &str, response: &v1::CheckStoreResponse) -> io::Result<()> {
    if response.ok {
        writeln!(
            out,
            "store {name} accepts the login, and no permission is missing{}\n",
            if response.resumed { "; it is resumed" } else { "" }
        )?;
    } else if response.resumed {
        writeln!(out, "store {name} is resumed, although it denies some folders\n")?;
    }
    for access in &response.access {
        let details = [
            ("route", access.route.clone()),
            ("names", format!("{}*", access.remote_prefix)),
            ("missing", access.missing.join(", ")),
            ("not tested", access.unverified.join(", ")),
        ];
        table::key_values(out, details)?;
        for reason in &access.reasons {
            writeln!(out, "The store says: {}", mask::sanitize(reason))?;
        }
        writeln!(out, "\nLeast-privilege policy:\n{}\n", mask::sanitize_lines(access.policy.trim_end()))?;
    }
    Ok(())
}

async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let listed = session.client().await?.stores().list(v1::ListStoresRequest { environment: environment.clone() }).await;
    let stores = listed.context(|| format!("list the stores of {environment}"))?.stores;
    let row = |store: &v1::Store| {
        let login = if store.credential.is_empty() { "node identity".to_owned() } else { store.credential.clone() };
        let state = match (store.paused, store.routes.is_empty(), store.breaker()) {
            (true, ..) => "paused since a restore or an offboarding".to_owned(),
            (false, true, _) => "unused".to_owned(),
            (false, false, Some(v1::BreakerState::Open)) => format!("down: {}", store.last_error),
            (false, false, _) => "up".to_owned(),
        };
        [
            store.name.clone(),
            store.kind.clone(),
            store.address.clone(),
            login,
            store.routes.join(" "),
            state,
            offboard::format_owner(&store.owner, &store.owner_state),
        ]
    };
    let titles = ["STORE", "KIND", "ADDRESS", "LOGIN", "ROUTES", "STATE", "OWNER"];
    let documents = stores.iter().map(to_json).collect::<Vec<_>>();
    session.out.show(&json!({ "stores": documents }), |out| table::rows(out, &titles, stores.iter().map(row)))
}

fn to_json(store: &v1::Store) -> Value {
    json!({
        "environment": store.environment,
        "name": store.name,
        "kind": store.kind,
        "endpoint": store.endpoint,
        "credential": store.credential,
        "node_identity": store.node_identity,
        "options": store.options,
        "address": store.address,
        "breaker": store.breaker,
        "opened_at": time::utc(store.opened_at_ms),
        "last_error": store.last_error,
        "paused": store.paused,
        "routes": store.routes,
        "updated_at": time::utc(store.updated_at_ms),
        "owner": store.owner,
        "owner_state": store.owner_state,
    })
}
