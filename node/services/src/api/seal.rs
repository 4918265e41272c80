//! The service of a node's seal, in every phase.

use crate::member_list::MemberList;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::engine::barrier::new_token;
use node_core::network::Network;
use node_core::seal::unseal_key::Given;
use node_core::seal::without_quorum::SealedAlone;
use node_core::seal::{SealDesk, SealSpec};
use node_core::status::{Code, Refused};
use node_core::unauthenticated::threads;
use node_domain::command::Upkeep;
use node_domain::identity::LoginCommand;
use node_domain::ids::Accessor;
use node_domain::keys::{KeysCommand, KeysUpkeep};
use node_domain::operation::Operation;
use node_domain::policy::{Asking, Capability};
use node_domain::{Command, Rejection};
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// How long a node that is to be sealed waits for the record of it.
const RECORD_PATIENCE: Duration = Duration::from_secs(3);

/// The service. Without a door the node is not unsealed.
#[derive(Clone)]
pub struct SealService {
    pub desk: Arc<SealDesk>,
    pub door: Option<Arc<ServiceContext>>,
    pub members: Arc<MemberList>,
}

impl SealService {
    /// Asks the desk, off the threads that serve: files are written there, and a sealed node stretches passphrases.
    pub(crate) async fn at_desk<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&SealDesk) -> Result<T, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        let desk = self.desk.clone();
        let asked = tokio::task::spawn_blocking(move || ask(&desk)).await;
        asked.map_err(|error| Refused::internal(error.to_string()))?
    }

    /// Checks that these open the current seal of an unsealed node. Strangers may guess, and each guess costs as much as one at a password. So
    /// it shares their budget and their threads.
    pub(crate) async fn prove(&self, current: Vec<Zeroizing<String>>, origin: Network) -> Result<(), Refused> {
        let desk = self.desk.clone();
        let proven = threads::spawn_blocking(move || desk.prove(&current, origin)).await;
        proven.map_err(|error| Refused::internal(error.to_string()))?
    }

    async fn standing(&self) -> Reply<v1::SealStatusResponse> {
        self.at_desk(|desk| Ok(desk.status())).await
    }
}

served! {
    seal_server::Seal for SealService {
        status(v1::SealStatusRequest) -> v1::SealStatusResponse;
        init(v1::InitRequest) -> v1::InitResponse;
        adopt(v1::AdoptRequest) -> v1::SealStatusResponse;
        unseal(v1::UnsealRequest) -> v1::SealStatusResponse;
        seal(v1::SealRequest) -> v1::SealStatusResponse;
        root_token(v1::RootTokenRequest) -> v1::RootTokenResponse;
        members(v1::MembersRequest) -> v1::MembersResponse;
    }
}

impl SealService {
    async fn status(&self, call: Call<v1::SealStatusRequest>) -> Reply<v1::SealStatusResponse> {
        let is_known = self.door.as_ref().is_some_and(|door| door.is_known(&call));
        let mut answer = self.standing().await?;
        if is_known {
            answer.version = env!("CARGO_PKG_VERSION").to_owned();
        }
        Ok(answer)
    }

    async fn members(&self, call: Call<v1::MembersRequest>) -> Reply<v1::MembersResponse> {
        Ok(self.members.report(&call.message.addresses, call.address).await)
    }

    async fn init(&self, call: Call<v1::InitRequest>) -> Reply<v1::InitResponse> {
        let (origin, mut request) = (call.address, call.message);
        let setup_code = Zeroizing::new(std::mem::take(&mut request.setup_code));
        let cluster = self.at_desk(move |desk| desk.begin_init(&setup_code, origin)).await?;
        let made = SealSpec::for_init(request)?.create(self.desk.keeper(), cluster).await?;
        self.at_desk(move |desk| desk.init(cluster, &made)).await
    }

    async fn adopt(&self, call: Call<v1::AdoptRequest>) -> Reply<v1::SealStatusResponse> {
        let (origin, v1::AdoptRequest { seal_file, setup_code }) = (call.address, call.message);
        let setup_code = Zeroizing::new(setup_code);
        self.at_desk(move |desk| desk.adopt(&seal_file, &setup_code, origin)).await?;
        self.standing().await
    }

    async fn unseal(&self, call: Call<v1::UnsealRequest>) -> Reply<v1::SealStatusResponse> {
        let origin = call.address;
        let v1::UnsealRequest { share, passphrase, key_file, reset, service } = call.message;
        let given = [(share, Given::Share as fn(_) -> _), (passphrase, Given::Passphrase), (key_file, Given::KeyFile)];
        let mut given: Vec<Given> =
            given.into_iter().filter(|(text, _)| !text.is_empty()).map(|(text, kind)| kind(Zeroizing::new(text))).collect();
        if service && given.is_empty() {
            self.at_desk(move |desk| desk.ask_service(origin)).await?;
            return self.standing().await;
        }
        if service || given.len() > 1 || (given.is_empty() && !reset) {
            return Err(Refused::invalid_argument("give a share, or a passphrase, or the text of a key file"));
        }
        self.at_desk(move |desk| {
            if reset {
                desk.reset(origin)?;
            }
            given.pop().map_or(Ok(()), |given| desk.unseal(given, origin))
        })
        .await?;
        self.standing().await
    }

    async fn seal(&self, call: Call<v1::SealRequest>) -> Reply<v1::SealStatusResponse> {
        let Some(door) = self.door.clone() else {
            let status = self.standing().await?;
            // A paused node still has its keys, and must not appear to have been sealed.
            let paused =
                "this node is paused or restarting and cannot be sealed now; stop its process to remove the keys from memory";
            return if status.phase == "unsealed" { Err(Refused::failed_precondition(paused)) } else { Ok(status) };
        };
        self.desk.check_sealable()?;
        let service = self.clone();
        // Once it is on record the node seals itself, even if the caller disconnects.
        let sealed = tokio::spawn(async move { service.record_and_seal(&door, call).await });
        sealed.await.map_err(|error| Refused::internal(error.to_string()))??;
        self.standing().await
    }

    async fn root_token(&self, call: Call<v1::RootTokenRequest>) -> Reply<v1::RootTokenResponse> {
        match &self.door {
            Some(door) => self.mint_root(door, call, new_token(door.sealing.entropy())).await,
            None => Err(Refused::failed_precondition("this node is sealed: unseal it first")),
        }
    }
}

impl SealService {
    async fn record_and_seal(&self, door: &ServiceContext, call: Call<v1::SealRequest>) -> Result<(), Refused> {
        let (mut caller, message) = door.receive_change(call, Operation::SealSeal);
        let command = Command::Keys(Box::new(KeysCommand::SealNode { node: door.node_id }));
        // The record first, as long as there is time left to do without: a node that has forgotten its keys cannot say so any more.
        let now = Instant::now();
        caller.deadline = now + (caller.deadline.saturating_duration_since(now) / 2).min(RECORD_PATIENCE);
        match door.decided(&caller, &message, Ok(command)).await {
            Ok(decided) => drop(decided?),
            Err(lost) if caller.flaw.is_some() => return Err(lost),
            Err(lost) => self.note_alone(door, &caller, &lost).await?,
        }
        self.desk.ask_to_seal()
    }

    /// What opens the seal is shown at the desk, and what does not is on the journal as any other failure to log in. `text` is the random text
    /// that the token is to have.
    pub async fn mint_root(
        &self,
        door: &ServiceContext,
        call: Call<v1::RootTokenRequest>,
        text: Zeroizing<String>,
    ) -> Reply<v1::RootTokenResponse> {
        let origin = call.address;
        // No fingerprint of it is kept: shares and passphrases are in it.
        let (caller, message) = door.receive_login(call, Operation::RootMint);
        let v1::RootTokenRequest { current, ttl_ms } = message;
        let current: Vec<_> = current.into_iter().map(Zeroizing::new).collect();
        let asked = v1::RootTokenRequest::default();
        let flawed = |rejection| {
            Ok(Command::Login(Box::new(LoginCommand::Flawed { operation: caller.operation, subject: String::new(), rejection })))
        };
        if let Some(flaw) = &caller.flaw {
            door.submit(&caller, &asked, flawed(flaw.clone())).await?;
        }
        if let Err(refused) = self.prove(current, origin).await {
            if refused.code() == Code::PermissionDenied {
                door.submit(&caller, &asked, flawed(Rejection::NotLoggedIn(refused.to_string()))).await?;
            }
            return Err(refused);
        }
        let token = door.sealing.token_hash(&text);
        let upkeep = Upkeep::Keys(KeysUpkeep::MintRoot { token, ttl_ms });
        let done = door.submit(&caller, &asked, Ok(Command::Upkeep(Box::new(upkeep)))).await?;
        let made = done.view.state.token_by_accessor(&Accessor::of(&token));
        let made = made.ok_or_else(|| Refused::failed_precondition("the token was revoked meanwhile: ask for another"))?;
        Ok(v1::RootTokenResponse {
            token: text.to_string(),
            accessor: made.accessor.to_string(),
            expires_at_ms: made.expires.map_or(0, |end| end.as_ms()),
            index: done.index,
        })
    }

    /// Nobody can record it: whoever may seal this node, as far as it knows, does so all the same, and it is noted for the journal.
    async fn note_alone(&self, door: &ServiceContext, caller: &Caller, lost: &Refused) -> Result<(), Refused> {
        let view = door.view();
        let now = door.authn.clock.log_time(&view.state);
        let token = view.state.authenticate(caller.ask.credential.as_ref(), caller.ask.address, now)?;
        let asking =
            Asking { token, address: caller.ask.address, now, clock: door.authn.clock.now(), vault: caller.vault.as_deref() };
        view.state.authorize(&asking, Capability::Keys, None, format!("node-{}", door.node_id))?;
        tracing::warn!(accessor = %token.accessor, why = %lost, "this node was sealed without an audit record: the record will be written when it is unsealed");
        let alone = SealedAlone::new(token.accessor, now);
        self.at_desk(move |desk| desk.note(&alone)).await
    }
}
