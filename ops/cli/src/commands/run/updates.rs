//! `run --watch`: reads the variables again after each change, and publishes every complete set.

use std::{
    convert::Infallible,
    sync::{Arc, OnceLock},
};

use proto_client::Token;
use tokio::sync::watch;
use zeroize::Zeroizing;

use super::{launch, secret_files::SecretFiles};
use crate::{
    delivery::{ReadSet, Reader, SelectedVariables, Selection, Snapshot, TokenSource, Watcher},
    dev_session::SecretAccess,
    exit::{Exit, Failure},
    output::Output,
    proxy::ProxySet,
    settings::ProxyName,
};

/// Variables that a program can start with.
pub(super) struct Update {
    pub(super) selected: SelectedVariables,
    snapshot: Snapshot,
    /// The token that read them.
    pub(super) token: Option<Token>,
    masked: OnceLock<Vec<Zeroizing<Vec<u8>>>>,
}

impl Update {
    pub(super) fn new(selected: SelectedVariables, snapshot: Snapshot, token: Option<&Token>) -> Update {
        Update { selected, snapshot, token: token.cloned(), masked: OnceLock::new() }
    }

    /// Returns the values to mask: every secret that was read, and the token. The first call prints a note about values that are
    /// too short to mask.
    pub(super) fn masked_values(&self, out: &Output) -> &[Zeroizing<Vec<u8>>] {
        self.masked.get_or_init(|| {
            let token = self.token.as_ref().map(|token| Zeroizing::new(token.expose().as_bytes().to_vec()));
            launch::masked_values(out, &self.snapshot, &[])
                .into_iter()
                .chain(self.selected.masked.iter().cloned())
                .chain(token)
                .collect()
        })
    }

    pub(super) fn differs_from(&self, other: &Update) -> bool {
        self.selected.variables.iter().ne(other.selected.variables.iter())
    }
}

/// Watches the cluster for changes to one program's variables.
pub(super) struct UpdatePublisher<'a> {
    pub(super) access: &'a SecretAccess,
    pub(super) selection: &'a Selection,
    pub(super) files: &'a SecretFiles,
    pub(super) proxy_names: Vec<ProxyName>,
    pub(super) tokens: TokenSource,
    pub(super) watcher: Watcher,
    /// What the last read requested, and so what to watch.
    pub(super) read_set: ReadSet,
    pub(super) has_failed: bool,
}

impl UpdatePublisher<'_> {
    pub(super) async fn publish(mut self, newest: &watch::Sender<Arc<Update>>) -> Infallible {
        let out = &self.access.settings.out;
        loop {
            self.wait().await;
            loop {
                let previous = Arc::clone(&newest.borrow());
                let read = self.read(&previous).await;
                self.has_failed = read.is_err();
                match read {
                    Ok(update) => drop(newest.send_replace(Arc::new(update))),
                    Err(failure) if failure.exit != Exit::NotAuthenticated => {
                        out.warn(&format!("{failure:#}; the program keeps its current variables"));
                    }
                    Err(failure) if self.tokens.follows_file() => {
                        out.warn(&format!(
                            "{failure:#}; the program keeps its current variables until the token file has a valid token"
                        ));
                        self.tokens.forget();
                        while !self.tokens.wait_for_replacement().await {}
                        continue;
                    }
                    Err(failure) => {
                        out.warn(&format!("{failure:#}; the program keeps running, but changes are no longer watched"));
                        std::future::pending::<()>().await;
                    }
                }
                break;
            }
        }
    }

    /// Waits until the secrets should be read again. An invalid token is not reported here, but by the next read.
    async fn wait(&mut self) {
        let settings = &self.access.settings;
        let Ok(client) = self.tokens.client(settings).await else { return self.watcher.pause().await };
        let is_token_current = tokio::select! {
            watched = self.watcher.wait(&client, &self.read_set, self.has_failed, &settings.out) => watched.is_ok(),
            _ = self.tokens.keep_alive(true, &settings.out) => false,
        };
        if !is_token_current && self.tokens.follows_file() {
            self.tokens.forget();
        }
    }

    async fn read(&mut self, previous: &Update) -> Result<Update, Failure> {
        let settings = &self.access.settings;
        let mut reader = Reader::online(settings, &self.tokens.client(settings).await?);
        // A proxy's secret may have been moved or replaced since the last read.
        let read = match ProxySet::load(&mut reader, &self.proxy_names, self.access.proxy_login()).await {
            Ok(_) => self.selection.read(&mut reader).await,
            Err(failure) => Err(failure),
        };
        let read = self.access.update_session(&reader, read).await;
        self.read_set = reader.read_set;
        let selected = read?;
        selected.check_none_lost(&previous.selected)?;
        let variables = self.files.with_paths(&selected.variables);
        launch::check_no_nul(&variables)?;
        launch::check_sizes(&variables)?;
        Ok(Update::new(selected, reader.snapshot, self.tokens.token().or(settings.token())))
    }
}
