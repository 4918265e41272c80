//! Writing, listing, checking and deleting stores.

use super::{STORE_TIMEOUT, StoresService, command, may_govern, parse_names, views};
use crate::stores::client;
use crate::stores::names::remote_prefix;
use futures::future::try_join_all;
use node_adapters::stores::{self, Access};
use node_core::engine::View;
use node_domain::areas::stores::{Direction, EnvironmentStores, OnDelete, Store, StoreKind, StoresCommand, store_path};
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::limits;
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Caller, Reply};
use proto::v1;

impl StoresService {
    pub(super) async fn put(&self, call: Call<v1::PutStoreRequest>) -> Reply<v1::Store> {
        let (caller, message) = self.0.services.receive_change(call, Operation::StorePut);
        let put = self.validate(&caller, &message).await;
        let committed = self.0.services.submit(&caller, &message, put).await?;
        let (environment, name) = parse_names(&message.environment, &message.name)?;
        let env = committed.view.state.areas().stores.of(&environment);
        let store = env.stores.get(&name).ok_or_else(|| Rejection::missing(ObjectKind::Store, &name))?;
        Ok(views::store(&committed.view.state, &environment, env, store))
    }

    /// Validates the request and builds the command. A credential with the wrong fields is rejected now, rather than reported as
    /// an outage later.
    ///
    /// The credential is tested only if the command would be accepted, so unauthorized callers learn nothing about it.
    async fn validate(&self, caller: &Caller, message: &v1::PutStoreRequest) -> Result<node_domain::Command, Rejection> {
        caller.check_admitted()?;
        let (environment, store) = parse(message)?;
        let put = command(StoresCommand::PutStore { environment: environment.clone(), store: Box::new(store.clone()) });
        let view = self.0.services.view();
        if self.0.services.predict_rejection(caller, &put).is_none() {
            client::connect(&self.0, &view, &environment, &store).await.map_err(Rejection::invalid)?;
        }
        Ok(put)
    }

    pub(super) async fn list(&self, call: Call<v1::ListStoresRequest>) -> Reply<v1::ListStoresResponse> {
        let (caller, message) = self.0.services.receive(call, Operation::StoreList);
        let list =
            convert::environment(&message.environment).map(|environment| command(StoresCommand::ListStores { environment }));
        let committed = self.0.services.submit(&caller, &message, list).await?;
        let environment = convert::environment(&message.environment)?;
        let env = committed.view.state.areas().stores.of(&environment);
        let visible =
            env.stores.values().filter(|store| may_govern(&caller, &committed, &environment, &store_path(store.name.as_str())));
        Ok(v1::ListStoresResponse {
            stores: visible.map(|store| views::store(&committed.view.state, &environment, env, store)).collect(),
            index: committed.index,
        })
    }

    pub(super) async fn delete(&self, call: Call<v1::DeleteStoreRequest>) -> Reply<v1::DeleteStoreResponse> {
        let (caller, message) = self.0.services.receive_change(call, Operation::StoreDelete);
        let delete = parse_names(&message.environment, &message.name)
            .map(|(environment, name)| command(StoresCommand::DeleteStore { environment, name }));
        Ok(v1::DeleteStoreResponse { index: self.0.services.submit(&caller, &message, delete).await?.index })
    }

    pub(super) async fn check(&self, call: Call<v1::CheckStoreRequest>) -> Reply<v1::CheckStoreResponse> {
        let (caller, message) = self.0.services.receive(call, Operation::StoreCheck);
        let check = |passed| {
            if message.prefix.len() > limits::PATH_BYTES_MAX {
                return Err(Rejection::invalid(format!("a prefix is at most {} bytes", limits::PATH_BYTES_MAX)));
            }
            parse_names(&message.environment, &message.name)
                .map(|(environment, name)| command(StoresCommand::CheckStore { environment, name, passed }))
        };
        let committed = self.0.services.submit(&caller, &message, check(None)).await?;
        let (environment, name) = parse_names(&message.environment, &message.name)?;
        let env = committed.view.state.areas().stores.of(&environment);
        let store = env.stores.get(&name).ok_or_else(|| Rejection::missing(ObjectKind::Store, &name))?;
        let needs = required_access(env, store, &message.prefix);
        let settings = client::settings(store).map_err(Rejection::invalid)?;
        let describe = |(route, prefix, access): &(String, String, Access)| v1::StoreAccess {
            route: route.clone(),
            remote_prefix: prefix.clone(),
            policy: settings.policy(*access, prefix),
            ..Default::default()
        };
        let mut response =
            v1::CheckStoreResponse { access: needs.iter().map(describe).collect(), index: committed.index, ..Default::default() };
        let mut is_usable = false;
        match self.check_permissions(&committed.view, &environment, store, &needs).await {
            Ok(found) => {
                is_usable = found.iter().all(|found| found.missing.is_empty());
                for (access, found) in response.access.iter_mut().zip(found) {
                    access.missing = [found.missing, found.missing_in_folders].concat();
                    access.unverified = found.unverified;
                    access.reasons = found.reasons;
                }
                response.ok = response.access.iter().all(|access| access.missing.is_empty());
            }
            Err(why) => response.error = why,
        }
        if is_usable && store.is_paused {
            response.index = self.0.services.submit(&caller.follow_up(), &message, check(Some(store.version))).await?.index;
            response.resumed = true;
        }
        Ok(response)
    }

    async fn check_permissions(
        &self,
        view: &View,
        environment: &EnvironmentName,
        store: &Store,
        needs: &[(String, String, Access)],
    ) -> Result<Vec<stores::Permissions>, String> {
        let client = client::connect(&self.0, view, environment, store).await?;
        let checks: Vec<_> = needs.iter().map(|(_, prefix, access)| client.check(*access, prefix)).collect();
        let answers = tokio::time::timeout(STORE_TIMEOUT, try_join_all(checks)).await;
        answers.map_err(|_| "the store did not answer in time".to_owned())?.map_err(|error| error.to_string())
    }
}

/// Route, remote prefix and access of each part of the store that is to be checked.
fn required_access(env: &EnvironmentStores, store: &Store, prefix: &str) -> Vec<(String, String, Access)> {
    let kind = client::kind_of(store);
    let by_route = env.routes_of(&store.name).filter(|_| prefix.is_empty()).map(|route| {
        let is_scheduled = || env.copies_from(&store.name, "").any(|copy| copy.route == route.name && copy.rotation.every_ms > 0);
        let write = route.direction == Direction::Push;
        let access = Access {
            write,
            delete: route.on_delete == OnDelete::Remove || route.status.is_removing,
            rotate: !write && is_scheduled(),
        };
        (route.name.to_string(), remote_prefix(route, kind), access)
    });
    let mut needs: Vec<_> = by_route.collect();
    if needs.is_empty() {
        // If only the store itself can create names with this prefix, they cannot be pushed, so do not check for write access.
        let write = !store.is_read_only() && kind.existing_prefix(prefix) == kind.remote_prefix(prefix);
        let access = Access { write, delete: false, rotate: store.is_read_only() };
        needs.push((String::new(), kind.existing_prefix(prefix), access));
    }
    needs
}

fn parse(message: &v1::PutStoreRequest) -> Result<(EnvironmentName, Store), Rejection> {
    let (environment, name) = parse_names(&message.environment, &message.name)?;
    let kind = match message.kind.parse::<stores::StoreKind>() {
        Ok(stores::StoreKind::Vault) => StoreKind::Vault,
        Ok(stores::StoreKind::Aws) => StoreKind::Aws,
        Ok(stores::StoreKind::Azure) => StoreKind::Azure,
        Ok(stores::StoreKind::Gcp) => StoreKind::Gcp,
        Err(_) => StoreKind::parse(&message.kind)?,
    };
    let mut options = message.options.clone();
    if !message.endpoint.is_empty() && options.insert(views::ENDPOINT.to_owned(), message.endpoint.clone()).is_some() {
        return Err(Rejection::invalid("the endpoint is given twice: as a field, and as an option"));
    }
    // Use a fixed message. If the caller pasted the credential itself, the usual path errors would quote it, in the audit log
    // too.
    let not_a_path = || Rejection::invalid("the credential must be the path of a secret, such as stores/bao, and not its value");
    if ["hvs.", "hvb.", "{"].into_iter().any(|start| message.credential.starts_with(start)) {
        return Err(not_a_path());
    }
    let credential = convert::optional(&message.credential, convert::path).map_err(|_| not_a_path())?;
    let node_identity = message.node_identity;
    let store =
        Store { name, kind, options, credential, node_identity, version: 0, updated: Stamp(0), is_paused: false, outage: None };
    client::settings(&store).map_err(Rejection::invalid)?;
    Ok((environment, store))
}
