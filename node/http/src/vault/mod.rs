//! The Vault and OpenBao API under `/v1`, for unmodified clients.
//!
//! It translates each request into calls to the node's own services, which decide it with the caller's permissions. State that it
//! reads directly guides the translation, or completes a service's response.
//!
//! - A mount is a view of an environment, or of a folder of the environment `vault` ([`mounts`]).
//! - Vault policies are evaluated against the request's own path ([`authorization`]).
//! - Vault-only settings are stored as secrets of the environment `vault` ([`settings_store`]).

mod admission;
mod audit;
mod auth;
mod authorization;
mod call;
mod completion;
mod cubbyhole;
mod database;
mod fields;
mod help;
mod identity;
mod jwk;
mod kv;
mod mounts;
mod namespaces;
mod native_rules;
mod operations;
mod paths;
mod pending_credential;
mod pki;
mod quotas;
mod reply;
mod settings_store;
mod ssh;
mod sso;
mod stored;
mod sys;
mod times;
mod transit;
mod verbatim_settings;
mod visibility;

pub use sso::with_sso;
pub use sys::password_policies::password_of_policy;
#[doc(hidden)]
pub use {identity::check_identity_template, node_adapters::ldap::is_filter as is_ldap_filter};

use super::in_process::{InProcess, client};
use axum::Router;
use axum::extract::{Request, State};
use axum::routing::any;
use call::{Call, Verb};
use completion::Completion;
use futures::FutureExt;
use mounts::{DATABASE, Mount, PKI, SSH};
use node_core::clock::Clock;
use node_core::status::Code;
use node_domain::Command;
use node_domain::ids::{EnvironmentName, PolicyName, Times};
use node_domain::operation::Operation;
use node_domain::policy::{Capability, Verdict};
use node_domain::redaction::PLACEHOLDER;
use node_services::api::convert;
use node_services::api::seal::SealService;
use node_services::request::{self, ServiceContext, TokenStatus};
use proto::v1;
use reply::{Denial, Refusal, Reply};
use std::sync::Arc;
use std::time::Duration;
use sys::shares::Attempts;
use tokio::time::Instant;

/// For the fuzz target: the number of path patterns in the text of an ACL policy, if it parses.
#[doc(hidden)]
#[must_use]
pub fn patterns_in_policy(text: &str) -> Option<usize> {
    node_services::vault_policy::parse(text).ok().map(|rules| native_rules::from_rules(&rules).len())
}

/// How long a request waits for the cluster to finish bootstrapping.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Shared state of the Vault API handlers.
#[derive(Clone)]
pub struct Vault {
    in_process: InProcess,
    services: Arc<ServiceContext>,
    seal: SealService,
    attempts: Arc<Attempts>,
    completion: Completion,
    counters: Arc<quotas::Counters>,
    parsed_quotas: Arc<quotas::QuotaCache>,
    /// When the node was unsealed.
    unsealed_at: Instant,
    /// Whether unauthenticated clients may start a rekey or the generation of a root token.
    allows_unauthenticated_rekey: bool,
}

impl Vault {
    pub fn new(
        in_process: InProcess,
        services: Arc<ServiceContext>,
        seal: SealService,
        allows_unauthenticated_rekey: bool,
    ) -> Vault {
        services.authn.set_own_keys(identity::key_set);
        let (attempts, counters, parsed_quotas) = Default::default();
        let completion = Completion::new(services.gate.clone());
        Vault {
            in_process,
            services,
            seal,
            attempts,
            completion,
            counters,
            parsed_quotas,
            unsealed_at: Instant::now(),
            allows_unauthenticated_rekey,
        }
    }
}

/// The routes of a running node.
pub fn running_routes(vault: Vault) -> Router {
    Router::new().route("/v1/{*path}", any(serve_running)).with_state(Arc::new(vault))
}

/// The routes of a node that is not unsealed.
pub fn sealed_routes(in_process: InProcess, clock: Arc<dyn Clock>) -> Router {
    Router::new().route("/v1/{*path}", any(serve_sealed)).with_state((in_process, clock))
}

async fn serve_sealed(
    State((in_process, clock)): State<(InProcess, Arc<dyn Clock>)>,
    request: Request,
) -> Result<Reply, Refusal> {
    let mut call = Call::read(&in_process, request, Times::at(clock.now().as_stamp())).await?;
    call.track_fields();
    let reply = sys::seal::route_sealed(&call).await?;
    let warnings = fields::warnings(&call, &reply);
    Ok(fields::attach(&call, reply, warnings))
}

async fn serve_running(State(vault): State<Arc<Vault>>, request: Request) -> Result<Reply, Refusal> {
    vault.serve(request).await
}

impl Vault {
    async fn serve(self: Arc<Self>, request: Request) -> Result<Reply, Refusal> {
        self.await_bootstrap().await;
        let request = self.admit(request).boxed().await?;
        let times = self.services.authn.clock.times(&self.services.view().state);
        let mut call = Call::read(&self.in_process, request, times).await?;
        if let Err(refusal) = self.resolve_namespace(&mut call) {
            // Unauthenticated clients must not learn which environments exist.
            return Err(self.audit_refusal(&call, refusal).await);
        }
        if matches!(call.verb, Verb::Read | Verb::List) || self.is_unauthenticated(&call) || self.is_public(&call.path) {
            return self.serve_call(call).await;
        }
        let vault = self.clone();
        self.completion.run(async move { vault.serve_call(call).await }.boxed()).await
    }

    async fn serve_call(&self, mut call: Call) -> Result<Reply, Refusal> {
        let full_path = call.qualify(&call.path);
        let namespace = call.namespace.clone();
        let auth_namespace = namespace.clone().filter(|_| call.path.starts_with("auth/"));
        let refused = self.attach_acl(&mut call);
        self.qualify_path(&mut call);
        if call.path.starts_with("auth/") {
            auth::normalize_policy_names(self, &mut call);
        }
        self.check_quotas(&call, full_path, namespace.is_some()).await?;
        if let Some(original) = refused {
            self.authorize_on_leader(&original, &mut call).boxed().await?;
        }
        if let Some(namespace) = &auth_namespace
            && let Err(refusal) = self.check_policy_names(&call, namespace).await
        {
            return Err(self.audit_refusal(&call, refusal).await);
        }
        call.track_fields();
        let reply = match self.route(&call).await {
            Ok(reply) => reply,
            Err(refusal) => return Err(self.audit_refusal(&call, refusal).await),
        };
        let reply = if let Some(namespace) = auth_namespace { namespaces::unqualify_policies(&namespace, reply) } else { reply };
        let warnings = fields::warnings(&call, &reply);
        let reply = match call.wrap_ms {
            Some(ttl_ms) => sys::wrapping::wrap_response(self, &call, reply, ttl_ms).await?,
            None => reply,
        };
        Ok(fields::attach(&call, reply, warnings))
    }

    /// A node that was just unsealed may not yet have applied the cluster's bootstrap, which creates the first token.
    async fn await_bootstrap(&self) {
        let deadline = Instant::now() + BOOTSTRAP_TIMEOUT;
        while !self.services.view().state.is_initialized() && Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Each handler's future is boxed, so that a request uses only its own handler's memory, and the compiler analyzes each
    /// handler once.
    async fn route(&self, call: &Call) -> Result<Reply, Refusal> {
        sys::wrapping::check_ttl(call)?;
        kv::check_scan(self, call)?;
        if call.is_help() {
            return help::respond(self, call).boxed().await;
        }
        match call.path.split_once('/').unwrap_or((&call.path, "")) {
            ("sys", rest) => sys::route(self, call, rest).boxed().await,
            ("auth", rest) => auth::route(self, call, rest).boxed().await,
            ("cubbyhole", rest) => cubbyhole::route(self, call, rest).boxed().await,
            // A user's mount with the same name takes precedence.
            ("database", rest) if self.mount_of(call, &call.path).is_none() => database::route(self, call, rest).boxed().await,
            ("identity", rest) if self.mount_of(call, &call.path).is_none() => identity::route(self, call, rest).boxed().await,
            _ => self.route_mount(call).await,
        }
    }

    /// Dispatches a request to the secrets engine of its mount.
    async fn route_mount(&self, call: &Call) -> Result<Reply, Refusal> {
        let (mount, rest) = self.resolve_mount(call).await?;
        match mount.engine() {
            Some(DATABASE) => database::route_mount(self, call, &mount, &rest).boxed().await,
            Some(SSH) => ssh::route(self, call, &mount, &rest).boxed().await,
            Some(PKI) => pki::route(self, call, &mount, &rest).boxed().await,
            Some(_) => transit::route(self, call, &mount, &rest).boxed().await,
            None => kv::route(self, call, &mount, &rest).boxed().await,
        }
    }

    /// Builds a direct call to the node's services, authenticated with `token`.
    fn direct_call<T>(&self, call: &Call, token: &str, message: T) -> request::Call<T> {
        let (_, address) = call.token_and_ip();
        let credential = (!token.is_empty()).then(|| self.services.barrier.token_hash(token.trim()));
        let acl = call.acl().filter(|_| token == *call.token).cloned();
        request::Call::on_behalf_of(TokenStatus { credential, ..TokenStatus::default() }, address, message)
            .with_vault_request(acl)
    }

    /// Checks that the caller has a capability, before any preparatory work is done. An empty environment means the system scope.
    fn authorize(
        &self,
        call: &Call,
        capability: &str,
        environment: &str,
        path: &str,
    ) -> impl Future<Output = Result<(), Refusal>> + Send {
        async move {
            self.authorize_any(call, environment, &[(capability, path)]).boxed().await?;
            let request = v1::TestPolicyRequest {
                capability: capability.to_owned(),
                environment: environment.to_owned(),
                path: path.to_owned(),
                ..Default::default()
            };
            let response = client!(call.requester(), policies_client::PoliciesClient).test(request).await?.into_inner();
            match response.judgements.into_iter().find(|decision| !decision.allowed) {
                None => Ok(()),
                Some(denied) => Err(Refusal::denied(Denial::for_request(capability, denied.why))),
            }
        }
    }

    /// Refuses the caller if deny rules cover all of these `(capability, path)` pairs. Vault policies deny by path, and the
    /// service that handles the request may know the same object under another path.
    async fn check_not_denied(&self, call: &Call, environment: &str, permissions: &[(&str, String)]) -> Result<(), Refusal> {
        match permissions.first() {
            Some((capability, path)) if self.is_denied(call, environment, permissions) => {
                self.authorize(call, capability, environment, path).await
            }
            _ => Ok(()),
        }
    }

    fn is_denied(&self, call: &Call, environment: &str, permissions: &[(&str, String)]) -> bool {
        let (credential, _) = call.token_and_ip();
        let view = self.services.view();
        let token = credential.and_then(|hash| view.state.token(&hash));
        token.zip(EnvironmentName::parse(environment).ok()).is_some_and(|(token, env)| {
            let access = call.access(token, call.now);
            let evaluate = |capability: Capability, path: &str| view.state.evaluate(&access, capability, Some(&env), path);
            let is_denied = |capability: &str, path: &str| {
                Capability::parse(capability).is_ok_and(|capability| matches!(evaluate(capability, path), Verdict::Denied(_)))
            };
            permissions.iter().all(|(capability, path)| is_denied(capability, path))
        })
    }

    /// Like `check_not_denied`, for every operation on a path of a mount.
    async fn check_path(&self, call: &Call, mount: &Mount, rest: &str) -> Result<(), Refusal> {
        let permissions = native_rules::permissions(mount, rest.trim_end_matches('/')).into_iter();
        let permissions =
            permissions.flat_map(|(_, needed, path)| needed.split(',').map(move |capability| (capability, path.clone())));
        self.check_not_denied(call, &mount.location.environment, &permissions.collect::<Vec<_>>()).await
    }

    /// Whether this node's state gives the caller the capability on anything under `prefix`. Use it only to choose which service
    /// to call, never to authorize a response.
    fn is_allowed_under(&self, call: &Call, capability: Capability, environment: &str, prefix: &str) -> bool {
        let (credential, address) = call.token_and_ip();
        let view = self.services.view();
        let now = view.state.stamp();
        let env = EnvironmentName::parse(environment);
        let authenticated = view.state.authenticate(credential.as_ref(), address, now).ok().zip(env.ok());
        authenticated.is_some_and(|(token, env)| {
            view.state.authorize_under(&call.access(token, now), capability, &env, prefix.to_owned()).is_ok()
        })
    }

    /// Lowercases a policy name, as Vault does, unless a non-empty policy has exactly this name. Holdfast's names are
    /// case-sensitive, so another API may have created one with capitals.
    fn resolve_policy_name(&self, policy: &str) -> String {
        let view = self.services.view();
        let exists = |name: PolicyName| view.state.policy(&name).is_some_and(|policy| !policy.is_empty());
        if PolicyName::parse(policy).is_ok_and(exists) { policy.to_owned() } else { policy.to_lowercase() }
    }

    /// Vault lets clients refer to a policy before it exists. Creates an empty placeholder for such a policy, if the caller may
    /// write it.
    async fn ensure_policy(&self, call: &Call, name: &str) -> Result<(), Refusal> {
        let Ok(name) = PolicyName::parse(name) else { return Ok(()) };
        if self.services.view().state.policy(&name).is_some() {
            return Ok(());
        }
        let request = self.direct_call(call, &call.token, v1::GetPolicyRequest { name: name.to_string() });
        let (caller, message) = self.services.receive_change(request, Operation::PolicyPut);
        let result = self.services.submit(&caller, &message, Ok(Command::AwaitPolicy { name })).await;
        match result {
            // Ignore a denial: the request that grants the policy reports that it is missing.
            Err(refused) if refused.code() != Code::PermissionDenied => Err(refused.into()),
            _ => Ok(()),
        }
    }

    /// Authenticates the caller, with a record in the journal, and returns their token.
    fn authenticate(&self, call: &Call) -> impl Future<Output = Result<v1::Token, Refusal>> + Send {
        async move {
            self.refuse_unauthenticated(call).boxed().await?;
            if self.token_without_default(call).is_some() {
                // This token may not look itself up. Every token may list environments, which also creates an audit record.
                client!(call.requester(), environments_client::EnvironmentsClient).list(v1::ListEnvironmentsRequest {}).await?;
                if let Some(token) = self.token_without_default(call) {
                    return Ok(token);
                }
            }
            self.lookup_self(call).await
        }
    }

    /// Returns the caller's token from local state if it was created without the default policy. Such a token may not look itself
    /// up.
    fn token_without_default(&self, call: &Call) -> Option<v1::Token> {
        let (credential, _) = call.token_and_ip();
        let view = self.services.view();
        let token = view.state.token(&credential?)?;
        let attributes = view.state.identity().token_attributes(&token.accessor)?;
        attributes.is_bare.then(|| convert::token_to_proto(&view.state, token))
    }

    /// Looks up the caller's own token. If this consumes its last use, reports the original expiry time.
    async fn lookup_self(&self, call: &Call) -> Result<v1::Token, Refusal> {
        let (credential, _) = call.token_and_ip();
        let view = self.services.view();
        let expires_ms = credential.and_then(|hash| view.state.token(&hash)).map(|token| convert::ms_or_zero(token.expires));
        let found = client!(call.requester(), tokens_client::TokensClient).lookup_self(v1::LookupSelfRequest {}).await;
        let mut found = found?.into_inner();
        if found.uses_left == Some(0) {
            found.expires_at_ms = expires_ms.unwrap_or(found.expires_at_ms);
        }
        Ok(found)
    }

    /// Resolves the request's namespace, which may also be a path prefix: `production/secret/data/db`.
    fn resolve_namespace(&self, call: &mut Call) -> Result<(), Refusal> {
        self.resolve_nested(call);
        // For unauthenticated clients, treat any name as a namespace, so that they cannot learn which environments exist.
        if let Some((first, rest)) = call.path.split_once('/')
            && call.namespace.is_none()
            && self.is_public(rest)
            && !ssh::is_public(self, &call.path)
            && self.is_unauthenticated(call)
        {
            call.namespace = Some(first.to_owned());
            call.path = rest.to_owned();
        }
        if let Some((first, rest)) = call.path.split_once('/')
            && call.namespace.is_none()
            && ["sys/", "auth/", "identity/", "secret/", "transit/", "ssh/", "pki/", "database/"]
                .iter()
                .any(|start| rest.starts_with(start))
            && self.has_namespace(first)
        {
            call.namespace = Some(first.to_owned());
            call.path = rest.to_owned();
        }
        // An existing namespace has been resolved to its environment's name by now.
        if call.namespace.as_ref().is_some_and(|name| name.split('/').any(|part| EnvironmentName::parse(part).is_err())) {
            call.namespace = Some(PLACEHOLDER.to_owned());
        }
        self.clean_path(call);
        match &call.namespace {
            Some(name) if !self.is_public(&call.path) && !self.has_namespace(name) => {
                Err(Refusal::unsupported(format!("no handler for route: namespace {name:?} is not an environment")))
            }
            _ => Ok(()),
        }
    }

    /// Whether a path is served without a token. Its namespace need not exist.
    fn is_public(&self, path: &str) -> bool {
        let public = ["health", "seal-status", "init", "unseal", "leader", "wrapping/lookup", "wrapping/unwrap"];
        self.is_login_path(path)
            || path.strip_prefix("sys/").is_some_and(|path| public.contains(&path))
            || path.strip_prefix("identity/").is_some_and(identity::is_public)
    }

    /// Whether this is a login path, or an unauthenticated SSH path that hosts use for their logins.
    fn is_login_path(&self, path: &str) -> bool {
        auth::is_login(self, path) || ssh::is_public(self, path)
    }

    /// Whether the caller has no valid token, as far as this node knows.
    fn is_unauthenticated(&self, call: &Call) -> bool {
        let (credential, address) = call.token_and_ip();
        !self.services.is_valid_token(credential.as_ref(), address)
    }
}
