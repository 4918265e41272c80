//! Writing, showing and deleting proxies.

use super::credential::sendable_key;
use super::{Proxies, to_command, views};
use node_adapters::http_client;
use node_core::engine::View;
use node_domain::areas::proxies::{ProxiesCommand, Proxy, ProxySettings, SettingsText};
use node_domain::decide::Purpose;
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath};
use node_domain::operation::Operation;
use node_domain::secret::Secret;
use node_domain::{Command, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use reqwest::Certificate;

/// A proxy as its author has sent it.
struct Definition {
    environment: EnvironmentName,
    name: IdentityName,
    secret: SecretPath,
    settings: ProxySettings,
}

impl Proxies {
    pub(super) async fn put(&self, call: Call<v1::PutProxyRequest>) -> Reply<v1::Proxy> {
        let (caller, message) = self.services.receive_change(call, Operation::ProxyPut);
        let command = self.checked_put(&caller, &message).await;
        let committed = self.services.submit(&caller, &message, command).await?;
        let (environment, name) = parse_names(&message.environment, &message.name)?;
        let proxy = committed.view.state.areas().proxies.named(&environment, &name)?;
        Ok(views::Viewer::new(&caller, &committed).proxy(proxy))
    }

    pub(super) async fn get(&self, call: Call<v1::ProxyNameRequest>) -> Reply<v1::Proxy> {
        let (caller, message) = self.services.receive(call, Operation::ProxyRead);
        let names = parse_names(&message.environment, &message.name);
        let command = names.clone().map(|(environment, name)| to_command(ProxiesCommand::Read { environment, name }));
        let committed = self.services.submit(&caller, &message, command).await?;
        let (environment, name) = names?;
        let proxy = committed.view.state.areas().proxies.named(&environment, &name)?;
        let viewer = views::Viewer::new(&caller, &committed);
        let shown = v1::Proxy { callers: viewer.callers(proxy), ..viewer.proxy(proxy) };
        Ok(self.with_key_checked(&committed.view, proxy, shown).await)
    }

    pub(super) async fn list(&self, call: Call<v1::ListProxiesRequest>) -> Reply<v1::ListProxiesResponse> {
        let (caller, message) = self.services.receive(call, Operation::ProxyList);
        let environment = convert::environment(&message.environment);
        let command = environment.clone().map(|environment| to_command(ProxiesCommand::List { environment }));
        let committed = self.services.submit(&caller, &message, command).await?;
        let environment = environment?;
        let viewer = views::Viewer::new(&caller, &committed);
        let visible: Vec<_> =
            committed.view.state.areas().proxies.of(&environment).filter(|proxy| viewer.may_see(proxy)).collect();
        let mut proxies = Vec::with_capacity(visible.len());
        for proxy in visible {
            proxies.push(self.with_key_checked(&committed.view, proxy, viewer.proxy(proxy)).await);
        }
        Ok(v1::ListProxiesResponse { proxies, index: committed.index })
    }

    pub(super) async fn delete(&self, call: Call<v1::ProxyNameRequest>) -> Reply<v1::DeleteProxyResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::ProxyDelete);
        let command = parse_names(&message.environment, &message.name)
            .map(|(environment, name)| to_command(ProxiesCommand::Delete { environment, name }));
        Ok(v1::DeleteProxyResponse { index: self.services.submit(&caller, &message, command).await?.index })
    }

    /// Refuses a proxy that could make no call. The value is examined only for a caller who may write this proxy, and so read it.
    async fn checked_put(&self, caller: &Caller, message: &v1::PutProxyRequest) -> Result<Command, Rejection> {
        caller.check_admitted()?;
        let definition = parse(message)?;
        let command = definition.to_command();
        let is_permitted = || self.services.predict_rejection(caller, &command).is_none();
        if is_permitted() && self.check_key(&self.services.view(), &definition).await.is_ok() {
            return Ok(command);
        }
        // The secret or the permission may be newer than this node's state. Any other refusal is left to the leader.
        let view = self.services.catch_up(caller).await;
        if is_permitted() {
            self.check_key(&view, &definition).await?;
        }
        Ok(command)
    }

    async fn check_key(&self, view: &View, definition: &Definition) -> Result<(), Rejection> {
        let Definition { environment, secret: path, settings, .. } = definition;
        let secret = view.state.environment(environment)?.secret(path)?;
        let fault = self.find_key_fault(view, environment, secret, settings).await?;
        fault.map_or(Ok(()), |why| Err(Rejection::invalid(format!("{path} cannot be sent as a key: {why}"))))
    }

    /// Shows the proxy as blocked if its secret's value cannot be sent. The caller may be unable to read that, so they do not learn
    /// why. A value that only this node cannot decrypt blocks nothing.
    async fn with_key_checked(&self, view: &View, proxy: &Proxy, mut shown: v1::Proxy) -> v1::Proxy {
        let secret = view.state.environment(&proxy.environment).ok().and_then(|found| found.secret_by_id(proxy.secret));
        let Some(secret) = secret.filter(|_| shown.blocked.is_empty()) else { return shown };
        if let Ok(Some(_)) = self.find_key_fault(view, &proxy.environment, secret, &proxy.settings).await {
            let Proxy { name, environment, .. } = proxy;
            let path = &secret.path;
            shown.blocked = format!(
                "the current value of {path} cannot be sent as a key: \
                 `holdfast proxy update {name} -e {environment} --secret {path} --dry-run` says why"
            );
        }
        shown
    }

    /// Why the newest version cannot be sent with these settings, if that is so.
    async fn find_key_fault(
        &self,
        view: &View,
        environment: &EnvironmentName,
        secret: &Secret,
        settings: &ProxySettings,
    ) -> Result<Option<String>, Rejection> {
        let version = secret.readable(None)?;
        let clearance = Purpose::Comparison.clearance(&version.seal);
        let (_, plaintext) = self.services.decrypt_version(view, environment, secret.id, version, clearance).await?;
        let value = convert::value_to_proto(&plaintext, version.seal.structured).ok();
        Ok(sendable_key(value.as_ref(), &settings.field, &settings.header).err())
    }
}

impl Definition {
    fn to_command(&self) -> Command {
        to_command(ProxiesCommand::Put {
            environment: self.environment.clone(),
            name: self.name.clone(),
            secret: self.secret.clone(),
            settings: Box::new(self.settings.clone()),
        })
    }
}

fn parse_names(environment: &str, name: &str) -> Result<(EnvironmentName, IdentityName), Rejection> {
    Ok((convert::environment(environment)?, IdentityName::parse(name)?))
}

fn parse(message: &v1::PutProxyRequest) -> Result<Definition, Rejection> {
    let (environment, name) = parse_names(&message.environment, &message.name)?;
    let secret = convert::path(&message.secret)?;
    let settings = ProxySettings::parse(&SettingsText {
        field: &message.field,
        url: &message.url,
        allow: &message.allow,
        header: &message.header,
        basic_user: &message.basic_user,
        upstream_ca: &message.upstream_ca,
        variables: &message.variables,
        url_variables: &message.url_variables,
        rate_limit: message.rate_limit,
        rate_window_ms: message.rate_window_ms,
    })?;
    if !settings.upstream_ca.is_empty() && !is_usable_ca(&settings.upstream_ca) {
        return Err(Rejection::invalid("the upstream CA has a damaged certificate: give a file with certificates in PEM form"));
    }
    Ok(Definition { environment, name, secret, settings })
}

/// The certificates are parsed only when a client is built. It connects to nothing.
fn is_usable_ca(pem: &str) -> bool {
    let authorities = Certificate::from_pem_bundle(pem.as_bytes()).unwrap_or_default();
    !authorities.is_empty() && http_client::builder().no_proxy().tls_certs_only(authorities).build().is_ok()
}
