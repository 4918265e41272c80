//! The API of Vault and OpenBao under `/v1`, for their clients as they are.
//!
//! It translates, and never decides: what a client asks for becomes calls of the node's own services, in the caller's name. What is read from
//! the state beside them says how to translate, or belongs to what a service has just answered.
//!
//! - A mount is a view of an environment, or of a folder of the environment `vault` ([`mounts`]).
//! - Vault policies decide on the request's own path ([`authorization`]).
//! - What only Vault's clients know of is kept as secrets of the environment `vault` ([`shelf`]).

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
mod legacy_policies;
mod mounts;
mod namespaces;
mod operations;
mod paths;
mod pki;
mod quotas;
mod reply;
mod settings_store;
mod ssh;
mod sys;
mod times;
mod transit;
mod verbatim_settings;
mod visibility;

pub use sys::password_policies::password_of_policy;
#[doc(hidden)]
pub use {identity::check_identity_template, node_adapters::ldap::is_filter as is_ldap_filter};

use super::in_process::{Inside, client};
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
use node_domain::operation::{CUBBYHOLE_LEVEL, ENTITIES_LEVEL, Operation};
use node_domain::policy::{Capability, Verdict};
use node_domain::redaction::PLACEHOLDER;
use node_services::api::convert;
use node_services::api::seal::SealService;
use node_services::request::{self, ServiceContext, Shown};
use proto::v1;
use reply::{Answer, Denial, Refusal};
use std::sync::Arc;
use std::time::Duration;
use sys::shares::Attempts;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// For the fuzz target: the number of path patterns in the text of an ACL policy, if it parses.
#[doc(hidden)]
#[must_use]
pub fn patterns_in_policy(text: &str) -> Option<usize> {
    node_services::vault_policy::parse(text).ok().map(|rules| legacy_policies::lines(&rules).len())
}

/// How long a request waits for a cluster that is being founded, and how often it looks.
const FOUNDING: Duration = Duration::from_secs(5);
const LOOK: Duration = Duration::from_millis(25);

/// The parts of the node that requests are answered with.
#[derive(Clone)]
pub struct Vault {
    inside: Inside,
    door: Arc<ServiceContext>,
    seal: SealService,
    attempts: Arc<Attempts>,
    completion: Completion,
    counters: Arc<quotas::Counters>,
    parsed_quotas: Arc<quotas::Parsed>,
    /// Held while this node reads, translates and writes a policy, so that no other request to it changes the policy meanwhile.
    policies: Arc<Mutex<()>>,
    /// Since when the node is unsealed.
    since: Instant,
    /// Whether callers without a token may begin to change the seal, or to make a root token.
    takes_strangers_shares: bool,
}

impl Vault {
    pub fn new(inside: Inside, door: Arc<ServiceContext>, seal: SealService, takes_strangers_shares: bool) -> Vault {
        door.authn.learn_own_keys(identity::key_set);
        let (attempts, counters, parsed_quotas, policies) = Default::default();
        let completion = Completion::new(door.gate.clone());
        Vault {
            inside,
            door,
            seal,
            attempts,
            completion,
            counters,
            parsed_quotas,
            policies,
            since: Instant::now(),
            takes_strangers_shares,
        }
    }
}

/// The routes of a running node.
pub fn running(vault: Vault) -> Router {
    Router::new().route("/v1/{*path}", any(answer_running)).with_state(Arc::new(vault))
}

/// The routes of a node that is not unsealed.
pub fn sealed(inside: Inside, clock: Arc<dyn Clock>) -> Router {
    Router::new().route("/v1/{*path}", any(answer_sealed)).with_state((inside, clock))
}

async fn answer_sealed(State((inside, clock)): State<(Inside, Arc<dyn Clock>)>, request: Request) -> Result<Answer, Refusal> {
    let mut call = Call::read(&inside, request, Times::at(clock.now().as_stamp())).await?;
    call.track_fields();
    let answer = sys::seal::of_sealed(&call).await?;
    let warnings = fields::warnings(&call, &answer);
    Ok(fields::attach(&call, answer, warnings))
}

async fn answer_running(State(vault): State<Arc<Vault>>, request: Request) -> Result<Answer, Refusal> {
    vault.answer(request).await
}

impl Vault {
    async fn answer(self: Arc<Self>, request: Request) -> Result<Answer, Refusal> {
        self.founded().await;
        let request = self.admit(request).boxed().await?;
        let times = self.door.authn.clock.times(&self.door.view().state);
        let mut call = Call::read(&self.inside, request, times).await?;
        if let Err(refusal) = self.find_namespace(&mut call) {
            // Strangers do not learn which environments there are.
            return Err(self.on_record(&call, refusal).await);
        }
        if matches!(call.verb, Verb::Read | Verb::List) || self.is_stranger(&call) || self.is_open(&call.path) {
            return self.answer_call(call).await;
        }
        let vault = self.clone();
        self.completion.run(async move { vault.answer_call(call).await }.boxed()).await
    }

    async fn answer_call(&self, mut call: Call) -> Result<Answer, Refusal> {
        let (asked, namespace) = (call.whole(&call.path), call.namespace.clone());
        let of_logins = namespace.clone().filter(|_| call.path.starts_with("auth/"));
        let refused = self.attach_acl(&mut call);
        self.lead(&mut call);
        if call.path.starts_with("auth/") {
            auth::spell_policies(self, &mut call);
        }
        self.check_quotas(&call, asked, namespace.is_some()).await?;
        if let Some(sent) = refused {
            self.appeal(&sent, &mut call).boxed().await?;
        }
        if let Some(namespace) = &of_logins
            && let Err(refusal) = self.check_named(&call, namespace).await
        {
            return Err(self.on_record(&call, refusal).await);
        }
        call.track_fields();
        let answer = match self.route(&call).await {
            Ok(answer) => answer,
            Err(refusal) => return Err(self.on_record(&call, refusal).await),
        };
        let answer = if let Some(namespace) = of_logins { namespaces::shown_in(&namespace, answer) } else { answer };
        let warnings = fields::warnings(&call, &answer);
        let answer = match call.wrap_ms {
            Some(ttl_ms) => sys::wrapping::wrapped(self, &call, answer, ttl_ms).await?,
            None => answer,
        };
        Ok(fields::attach(&call, answer, warnings))
    }

    /// A node that was unsealed a moment ago may not know yet that its cluster is founded, nor the first token.
    async fn founded(&self) {
        let until = Instant::now() + FOUNDING;
        while !self.door.view().state.is_founded() && Instant::now() < until {
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Each part is boxed: a request then takes the memory of its own part only, and the compiler looks at each part once.
    async fn route(&self, call: &Call) -> Result<Answer, Refusal> {
        sys::wrapping::check_ttl(call)?;
        kv::check_scan(self, call)?;
        if call.asks_for_help() {
            return help::answer(self, call).boxed().await;
        }
        match call.path.split_once('/').unwrap_or((&call.path, "")) {
            ("sys", rest) => sys::answer(self, call, rest).boxed().await,
            ("auth", rest) => auth::answer(self, call, rest).boxed().await,
            ("cubbyhole", rest) => cubbyhole::answer(self, call, rest).boxed().await,
            // Somebody may have secrets under that name.
            ("database", rest) if self.mount_of(call, &call.path).is_none() => database::answer(self, call, rest).boxed().await,
            ("identity", rest) if self.mount_of(call, &call.path).is_none() => identity::answer(self, call, rest).boxed().await,
            _ => self.answer_mount(call).await,
        }
    }

    /// Answers a request below a mount. Each engine knows its own paths.
    async fn answer_mount(&self, call: &Call) -> Result<Answer, Refusal> {
        let (mount, rest) = self.asked_mount(call).await?;
        match mount.engine() {
            Some(DATABASE) => database::answer_mount(self, call, &mount, &rest).boxed().await,
            Some(SSH) => ssh::answer(self, call, &mount, &rest).boxed().await,
            Some(PKI) => pki::answer(self, call, &mount, &rest).boxed().await,
            Some(_) => transit::answer(self, call, &mount, &rest).boxed().await,
            None => kv::answer(self, call, &mount, &rest).boxed().await,
        }
    }

    /// What this door asks of the node itself, in the name of whoever has the token.
    fn asked_by<T>(&self, call: &Call, token: &str, message: T) -> request::Call<T> {
        let (_, address) = call.introduction();
        let credential = (!token.is_empty()).then(|| self.door.sealing.token_hash(token.trim()));
        let acl = call.acl().filter(|_| token == *call.token).cloned();
        request::Call::by(Shown { credential, ..Shown::default() }, address, message).during(acl)
    }

    /// Refuses whoever may not do this, before anything is done that leads to it. No environment is the system.
    fn check_may(
        &self,
        call: &Call,
        capability: &str,
        environment: &str,
        path: &str,
    ) -> impl Future<Output = Result<(), Refusal>> + Send {
        async move {
            self.check_any(call, environment, &[(capability, path)]).boxed().await?;
            let asked = v1::TestPolicyRequest {
                capability: capability.to_owned(),
                environment: environment.to_owned(),
                path: path.to_owned(),
                ..Default::default()
            };
            let answer = client!(call.asker(), policies_client::PoliciesClient).test(asked).await?.into_inner();
            match answer.judgements.into_iter().find(|judgement| !judgement.allowed) {
                None => Ok(()),
                Some(denied) => Err(Refusal::denied(Denial::of_request(capability, denied.why))),
            }
        }
    }

    /// Refuses callers to whom policies deny all of these rights, each on its path. In Vault a policy denies paths, and the service that is asked
    /// may know the same thing by another path.
    async fn check_not_denied(&self, call: &Call, environment: &str, rights: &[(&str, String)]) -> Result<(), Refusal> {
        match rights.first() {
            Some((right, path)) if self.is_denied(call, environment, rights) => {
                self.check_may(call, right, environment, path).await
            }
            _ => Ok(()),
        }
    }

    fn is_denied(&self, call: &Call, environment: &str, rights: &[(&str, String)]) -> bool {
        let ((credential, _), view) = (call.introduction(), self.door.view());
        let token = credential.and_then(|hash| view.state.token(&hash));
        token.zip(EnvironmentName::parse(environment).ok()).is_some_and(|(token, home)| {
            let asking = call.asking(token, call.now);
            let judge = |right: Capability, path: &str| view.state.judge(&asking, right, Some(&home), path);
            let is_denied = |right: &str, path: &str| {
                Capability::parse(right).is_ok_and(|right| matches!(judge(right, path), Verdict::Denied(_)))
            };
            rights.iter().all(|(right, path)| is_denied(right, path))
        })
    }

    /// As `check_not_denied`, for all that could be done at a path of a mount.
    async fn check_path(&self, call: &Call, mount: &Mount, rest: &str) -> Result<(), Refusal> {
        let rights = legacy_policies::rights(mount, rest.trim_end_matches('/')).into_iter();
        let rights = rights.flat_map(|(_, needed, path)| needed.split(',').map(move |right| (right, path.clone())));
        self.check_not_denied(call, &mount.place.environment, &rights.collect::<Vec<_>>()).await
    }

    /// Whether the caller could use this capability on something below a path, as far as this node knows. It says which service to ask, and
    /// never what is answered.
    fn could(&self, call: &Call, capability: Capability, environment: &str, below: &str) -> bool {
        let ((credential, address), view) = (call.introduction(), self.door.view());
        let (now, home) = (view.state.stamp(), EnvironmentName::parse(environment));
        let known = view.state.authenticate(credential.as_ref(), address, now).ok().zip(home.ok());
        known.is_some_and(|(token, home)| {
            view.state.authorize_under(&call.asking(token, now), capability, &home, below.to_owned()).is_ok()
        })
    }

    /// Refuses a request until every node runs a release that can read its record.
    fn check_entities(&self, what: &str) -> Result<(), Refusal> {
        self.check_level(ENTITIES_LEVEL, what)
    }

    /// The same, for what needs this feature level.
    fn check_level(&self, needed: u32, what: &str) -> Result<(), Refusal> {
        if self.door.view().state.members().level() >= needed {
            return Ok(());
        }
        Err(Refusal::bad(format!("{what} once every node of the cluster runs this release")).recorded())
    }

    /// The policy that a client means by this name. Upper and lower case are the same in Vault, and not in Holdfast: a policy with
    /// capitals was written by other means.
    fn spelt(&self, policy: &str) -> String {
        let view = self.door.view();
        let is_written = |name: PolicyName| view.state.policy(&name).is_some_and(|policy| !policy.is_empty());
        if PolicyName::parse(policy).is_ok_and(is_written) { policy.to_owned() } else { policy.to_lowercase() }
    }

    /// In Vault a policy may be named before it is written. One that allows nothing takes its place until then, where the caller may write it.
    async fn await_policy(&self, call: &Call, name: &str) -> Result<(), Refusal> {
        let Ok(name) = PolicyName::parse(name) else { return Ok(()) };
        if self.door.view().state.policy(&name).is_some() {
            return Ok(());
        }
        if self.door.view().state.members().level() < CUBBYHOLE_LEVEL {
            return Ok(());
        }
        let request = self.asked_by(call, &call.token, v1::GetPolicyRequest { name: name.to_string() });
        let (caller, asked) = self.door.receive_change(request, Operation::PolicyPut);
        let made = self.door.submit(&caller, &asked, Ok(Command::AwaitPolicy { name })).await;
        match made {
            // That there is none is for whoever wants to give it to hear.
            Err(refused) if refused.code() != Code::PermissionDenied => Err(refused.into()),
            _ => Ok(()),
        }
    }

    /// The caller's token. Afterwards the journal says that he was here.
    fn recognize(&self, call: &Call) -> impl Future<Output = Result<v1::Token, Refusal>> + Send {
        async move {
            self.refuse_unauthenticated(call).boxed().await?;
            if self.bare(call).is_some() {
                // This token may not look itself up. It may list environments, as every token, and that puts the caller on record.
                client!(call.asker(), environments_client::EnvironmentsClient).list(v1::ListEnvironmentsRequest {}).await?;
                if let Some(token) = self.bare(call) {
                    return Ok(token);
                }
            }
            self.look_at_self(call).await
        }
    }

    /// The caller's token as this node knows it, if it was made without the default policy: such a token may not look itself up.
    fn bare(&self, call: &Call) -> Option<v1::Token> {
        let (credential, _) = call.introduction();
        let view = self.door.view();
        let token = view.state.token(&credential?)?;
        let note = view.state.identity().token_note(&token.accessor)?;
        note.is_bare.then(|| convert::show_token(&view.state, token))
    }

    /// The caller's token, which looks itself up. Where this is its last use and so its end, clients are shown when it would have ended.
    async fn look_at_self(&self, call: &Call) -> Result<v1::Token, Refusal> {
        let (credential, _) = call.introduction();
        let view = self.door.view();
        let end = credential.and_then(|hash| view.state.token(&hash)).map(|token| convert::show_end(token.expires));
        let found = client!(call.asker(), tokens_client::TokensClient).lookup_self(v1::LookupSelfRequest {}).await;
        let mut found = found?.into_inner();
        if found.uses_left == Some(0) {
            found.expires_at_ms = end.unwrap_or(found.expires_at_ms);
        }
        Ok(found)
    }

    /// A namespace may stand before the path, too: `production/secret/data/db`.
    fn find_namespace(&self, call: &mut Call) -> Result<(), Refusal> {
        self.enter_nested(call);
        // To strangers every name is that of an environment, or they would learn which there are.
        if let Some((first, rest)) = call.path.split_once('/')
            && call.namespace.is_none()
            && self.is_open(rest)
            && !ssh::is_open(self, &call.path)
            && self.is_stranger(call)
        {
            (call.namespace, call.path) = (Some(first.to_owned()), rest.to_owned());
        }
        if let Some((first, rest)) = call.path.split_once('/')
            && call.namespace.is_none()
            && ["sys/", "auth/", "identity/", "secret/", "transit/", "ssh/", "pki/", "database/"]
                .iter()
                .any(|start| rest.starts_with(start))
            && self.has_namespace(first)
        {
            (call.namespace, call.path) = (Some(first.to_owned()), rest.to_owned());
        }
        // A namespace that exists has the name of its environment by now.
        if call.namespace.as_ref().is_some_and(|name| name.split('/').any(|part| EnvironmentName::parse(part).is_err())) {
            call.namespace = Some(PLACEHOLDER.to_owned());
        }
        self.clean_path(call);
        match &call.namespace {
            Some(name) if !self.is_open(&call.path) && !self.has_namespace(name) => {
                Err(Refusal::unsupported(format!("no handler for route: namespace {name:?} is not an environment")))
            }
            _ => Ok(()),
        }
    }

    /// Whether a path is answered without a token: a namespace makes no difference there.
    fn is_open(&self, path: &str) -> bool {
        let open = ["health", "seal-status", "init", "unseal", "leader", "wrapping/lookup", "wrapping/unwrap"];
        self.is_for_strangers(path)
            || path.strip_prefix("sys/").is_some_and(|path| open.contains(&path))
            || path.strip_prefix("identity/").is_some_and(identity::is_open)
    }

    /// Whether callers without a token use this path: to log in here, or to let somebody log in to a host by SSH.
    fn is_for_strangers(&self, path: &str) -> bool {
        auth::is_login(self, path) || ssh::is_open(self, path)
    }

    /// Whether the caller has no valid token, as far as this node knows.
    fn is_stranger(&self, call: &Call) -> bool {
        let (credential, address) = call.introduction();
        !self.door.knows(credential.as_ref(), address)
    }
}
