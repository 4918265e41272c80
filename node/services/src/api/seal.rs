//! The gRPC service `Seal`, which is available whether or not the node is unsealed.

use crate::member_list::MemberList;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::engine::barrier::new_token;
use node_core::network::Network;
use node_core::seal::unseal_key::UnsealInput;
use node_core::seal::without_quorum::UnrecordedSeal;
use node_core::seal::{SealManager, SealSpec};
use node_core::status::{Code, Refused};
use node_core::unauthenticated::threads;
use node_domain::command::SystemCommand;
use node_domain::identity::LoginCommand;
use node_domain::ids::Accessor;
use node_domain::keys::{KeysCommand, KeysSystemCommand};
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability};
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// How long a seal request waits for its audit record.
const RECORD_TIMEOUT: Duration = Duration::from_secs(3);

/// Initializes, unseals and seals this node. `services` is `None` unless the node is unsealed and serving.
#[derive(Clone)]
pub struct SealService {
    pub manager: Arc<SealManager>,
    pub services: Option<Arc<ServiceContext>>,
    pub members: Arc<MemberList>,
}

impl SealService {
    /// Runs a seal operation on a blocking thread: it may write files, or derive a key from a passphrase.
    pub(crate) async fn offload<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&SealManager) -> Result<T, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        let manager = self.manager.clone();
        let result = tokio::task::spawn_blocking(move || operation(&manager)).await;
        result.map_err(|error| Refused::internal(error.to_string()))?
    }

    /// Verifies that `current` opens the seal of an unsealed node. Unauthenticated clients can guess, and each guess costs as
    /// much as a password check, so it shares the budget and the threads of password checks.
    pub(crate) async fn verify_unseal_key(&self, current: Vec<Zeroizing<String>>, origin: Network) -> Result<(), Refused> {
        let manager = self.manager.clone();
        let proven = threads::spawn_blocking(move || manager.verify_key(&current, origin)).await;
        proven.map_err(|error| Refused::internal(error.to_string()))?
    }

    async fn current_status(&self) -> Reply<v1::SealStatusResponse> {
        self.offload(|manager| Ok(manager.status())).await
    }
}

served! { seal_server::Seal for SealService }

impl SealService {
    async fn status(&self, call: Call<v1::SealStatusRequest>) -> Reply<v1::SealStatusResponse> {
        let is_authenticated = self.services.as_ref().is_some_and(|services| services.is_authenticated(&call));
        let mut response = self.current_status().await?;
        if is_authenticated {
            response.version = env!("CARGO_PKG_VERSION").to_owned();
        }
        Ok(response)
    }

    async fn members(&self, call: Call<v1::MembersRequest>) -> Reply<v1::MembersResponse> {
        Ok(self.members.report(&call.message.addresses, call.address).await)
    }

    async fn init(&self, call: Call<v1::InitRequest>) -> Reply<v1::InitResponse> {
        let origin = call.address;
        let mut request = call.message;
        let setup_code = Zeroizing::new(std::mem::take(&mut request.setup_code));
        let cluster = self.offload(move |manager| manager.begin_init(&setup_code, origin)).await?;
        let seal = SealSpec::for_init(request)?.create(self.manager.kms(), cluster).await?;
        self.offload(move |manager| manager.init(cluster, &seal)).await
    }

    async fn adopt(&self, call: Call<v1::AdoptRequest>) -> Reply<v1::SealStatusResponse> {
        let origin = call.address;
        let v1::AdoptRequest { seal_file, setup_code } = call.message;
        let setup_code = Zeroizing::new(setup_code);
        self.offload(move |manager| manager.adopt(&seal_file, &setup_code, origin)).await?;
        self.current_status().await
    }

    async fn unseal(&self, call: Call<v1::UnsealRequest>) -> Reply<v1::SealStatusResponse> {
        let origin = call.address;
        let v1::UnsealRequest { share, passphrase, key_file, reset, service } = call.message;
        let keys =
            [(share, UnsealInput::Share as fn(_) -> _), (passphrase, UnsealInput::Passphrase), (key_file, UnsealInput::KeyFile)];
        let mut keys: Vec<UnsealInput> =
            keys.into_iter().filter(|(text, _)| !text.is_empty()).map(|(text, kind)| kind(Zeroizing::new(text))).collect();
        if service && keys.is_empty() {
            self.offload(move |manager| manager.request_auto_unseal(origin)).await?;
            return self.current_status().await;
        }
        if service || keys.len() > 1 || (keys.is_empty() && !reset) {
            return Err(Refused::invalid_argument("give a share, or a passphrase, or the text of a key file"));
        }
        self.offload(move |manager| {
            if reset {
                manager.reset(origin)?;
            }
            keys.pop().map_or(Ok(()), |keys| manager.unseal(keys, origin))
        })
        .await?;
        self.current_status().await
    }

    async fn seal(&self, call: Call<v1::SealRequest>) -> Reply<v1::SealStatusResponse> {
        let Some(services) = self.services.clone() else {
            let status = self.current_status().await?;
            // A paused node still has its keys, and must not appear to have been sealed.
            let paused =
                "this node is paused or restarting and cannot be sealed now; stop its process to remove the keys from memory";
            return if status.phase() == Some(v1::SealPhase::Unsealed) {
                Err(Refused::failed_precondition(paused))
            } else {
                Ok(status)
            };
        };
        self.manager.check_sealable()?;
        let service = self.clone();
        // Once the request is recorded, the node seals itself even if the caller disconnects.
        let sealed = tokio::spawn(async move { service.record_and_seal(&services, call).await });
        sealed.await.map_err(|error| Refused::internal(error.to_string()))??;
        self.current_status().await
    }

    async fn root_token(&self, call: Call<v1::RootTokenRequest>) -> Reply<v1::RootTokenResponse> {
        match &self.services {
            Some(services) => self.generate_root(services, call, new_token(services.barrier.entropy())).await,
            None => Err(Refused::failed_precondition("this node is sealed: unseal it first")),
        }
    }
}

impl SealService {
    async fn record_and_seal(&self, services: &ServiceContext, call: Call<v1::SealRequest>) -> Result<(), Refused> {
        let (mut caller, message) = services.receive_change(call, Operation::SealSeal);
        let command = Command::Keys(Box::new(KeysCommand::SealNode { node: services.node_id }));
        // Write the audit record first, because a sealed node cannot. Leave enough time to seal even if that fails.
        let now = Instant::now();
        caller.deadline = now + (caller.deadline.saturating_duration_since(now) / 2).min(RECORD_TIMEOUT);
        match services.try_submit(&caller, &message, Ok(command)).await {
            Ok(decided) => drop(decided?),
            Err(error) if caller.error.is_some() => return Err(error),
            Err(error) => self.defer_record(services, &caller, &error).await?,
        }
        self.manager.request_seal()
    }

    /// Generates a root token for a caller who can open the seal. A wrong attempt is recorded like any failed login. `text` is
    /// the random text of the new token.
    pub async fn generate_root(
        &self,
        services: &ServiceContext,
        call: Call<v1::RootTokenRequest>,
        text: Zeroizing<String>,
    ) -> Reply<v1::RootTokenResponse> {
        let origin = call.address;
        // No request fingerprint is stored, because the request contains shares and passphrases.
        let (caller, message) = services.receive_login(call, Operation::RootMint);
        let v1::RootTokenRequest { current, ttl_ms } = message;
        let current: Vec<_> = current.into_iter().map(Zeroizing::new).collect();
        let request = v1::RootTokenRequest::default();
        let reject = |rejection| {
            Ok(Command::Login(Box::new(LoginCommand::Flawed { operation: caller.operation, subject: String::new(), rejection })))
        };
        if let Some(error) = &caller.error {
            services.submit(&caller, &request, reject(error.clone())).await?;
        }
        if let Err(refused) = self.verify_unseal_key(current, origin).await {
            if refused.code() == Code::PermissionDenied {
                services.submit(&caller, &request, reject(Rejection::NotLoggedIn(refused.to_string()))).await?;
            }
            return Err(refused);
        }
        let token = services.barrier.token_hash(&text);
        let command = SystemCommand::Keys(KeysSystemCommand::MintRoot { token, ttl_ms });
        let done = services.submit(&caller, &request, Ok(Command::System(Box::new(command)))).await?;
        let created = done.view.state.token_by_accessor(&Accessor::from_hash(&token));
        let created = created.ok_or_else(|| Refused::failed_precondition("the token was revoked meanwhile: ask for another"))?;
        Ok(v1::RootTokenResponse {
            token: text.to_string(),
            accessor: created.accessor.to_string(),
            expires_at_ms: created.expires.map_or(0, |end| end.as_ms()),
            index: done.index,
        })
    }

    /// Handles a seal request that cannot be recorded: authorizes it against this node's view, and saves a note to be recorded
    /// after unsealing.
    async fn defer_record(&self, services: &ServiceContext, caller: &Caller, cause: &Refused) -> Result<(), Refused> {
        let view = services.view();
        let now = services.authn.clock.log_time(&view.state);
        let token = view.state.authenticate(caller.meta.credential.as_ref(), caller.meta.address, now)?;
        let access = AccessContext {
            token,
            address: caller.meta.address,
            now,
            clock: services.authn.clock.now(),
            vault: caller.vault.as_deref(),
        };
        view.state.authorize(&access, Capability::Keys, None, format!("node-{}", services.node_id))?;
        tracing::warn!(accessor = %token.accessor, why = %cause, "this node was sealed without an audit record: the record will be written when it is unsealed");
        let note = UnrecordedSeal::new(token.accessor, now);
        self.offload(move |manager| manager.write_marker(&note)).await
    }
}
