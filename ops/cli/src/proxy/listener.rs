//! The loopback listener of one run: its start, its connections, and the token of its calls.

use std::{convert::Infallible, ffi::OsStr, net::Ipv4Addr, os::unix::ffi::OsStrExt, path::Path, sync::Arc, time::Duration};

use proto_client::Client;
use tokio::{net::TcpListener, sync::watch, task::JoinSet};

use super::{
    certificates::Certificates,
    definitions::ProxySet,
    environment::{self, ProxyEnvironment},
    relay::Relay,
    router::{Route, Router},
    trust,
};
use crate::{
    delivery::{RETRY, TokenSource},
    exit::{Exit, Failure},
    output::Output,
    settings::Session,
    variables::Variables,
};

/// Further connections wait until one closes.
const CONNECTIONS_MAX: usize = 1024;
/// The pause after a failed `accept`, as when no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Serves proxies until it is dropped.
pub(crate) struct Listener {
    pub(crate) environment: ProxyEnvironment,
    client: watch::Sender<Client>,
    /// Dropping it ends the task that accepts connections, and with that all of them.
    _task: JoinSet<Infallible>,
}

impl Listener {
    /// Listens on a free port, and writes the CA bundles into `folder`. `secrets` are the program's other variables.
    pub(crate) async fn start(
        proxies: &ProxySet,
        client: &Client,
        secrets: &Variables,
        folder: &Path,
        out: &Output,
    ) -> Result<Listener, Failure> {
        let failed = |why: String| Failure::new(Exit::Unexpected, "cannot serve proxies", why);
        let cannot_listen = |error: std::io::Error| failed(format!("cannot listen on 127.0.0.1: {error}"));
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(cannot_listen)?;
        let address = socket.local_addr().map_err(cannot_listen)?;
        let inherited = |name: &str| {
            let secret = secrets.get(name).map(|value| OsStr::from_bytes(value).to_owned());
            secret.or_else(|| std::env::var_os(name)).filter(|value| !value.is_empty())
        };
        let tunnels = environment::tunnels(&inherited)?;
        let origins: Vec<_> = proxies.0.iter().map(|definition| &definition.origin).collect();
        let Certificates { ca_pem, acceptors } =
            Certificates::generate(&origins).map_err(|error| failed(format!("cannot create a certificate: {error}")))?;
        let key = uuid::Uuid::new_v4().simple().to_string();
        let root = format!("http://{address}/{key}");
        let mut settings = environment::route_settings(address, &key, &origins, &inherited);
        let bundles = trust::write_bundles(folder, &ca_pem, &inherited, out)?;
        settings.extend(bundles.into_iter().map(|(name, path)| (name, Some(path.into()))));
        let environment = ProxyEnvironment { variables: proxies.variables(&root)?, settings };
        let (client, newest) = watch::channel(client.clone());
        let routes = proxies.0.iter().zip(acceptors).map(|(definition, acceptor)| {
            let base_url = definition.base_url(&root);
            Route::new(Relay { definition: definition.clone(), base_url, client: newest.clone(), out: out.clone() }, acceptor)
        });
        let mut task = JoinSet::new();
        task.spawn(accept(socket, Arc::new(Router::new(&key, routes.collect(), tunnels))));
        Ok(Listener { environment, client, _task: task })
    }

    /// Renews the token of the calls, and follows its file.
    pub(crate) async fn keep_token_valid(&self, mut tokens: TokenSource, settings: &Session) -> Infallible {
        let mut backoff = RETRY;
        loop {
            let looked_up = tokens.client(settings).await;
            // The first client stays in use, because it has the open connections.
            let replaced = tokens.token().and_then(|token| self.client.borrow().with_token(token).ok());
            if let Some(client) = replaced {
                self.client.send_replace(client);
            }
            // A call notices a revocation, so the token need not be looked up for that.
            let kept = match looked_up {
                Ok(_) => tokens.keep_alive(true, &settings.out).await,
                Err(failure) => Err(failure),
            };
            tokens.forget();
            match kept {
                Ok(()) => backoff = RETRY,
                Err(failure) if failure.exit != Exit::NotAuthenticated => tokio::time::sleep(backoff.next_delay()).await,
                Err(failure) if tokens.follows_file() => {
                    settings.out.warn(&format!("{failure:#}; proxy calls fail until the token file has a valid token"));
                    while !tokens.wait_for_replacement().await {}
                }
                Err(failure) => {
                    settings.out.warn(&format!("{failure:#}; the program keeps running, but its proxy calls fail"));
                    std::future::pending::<()>().await;
                }
            }
        }
    }
}

async fn accept(socket: TcpListener, router: Arc<Router>) -> Infallible {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = socket.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => drop(connections.spawn(Arc::clone(&router).serve(stream))),
                Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}
