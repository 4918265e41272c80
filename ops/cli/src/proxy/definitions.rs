//! The proxies of one program as the cluster defines them, and what keeps them from being served.

use futures::future::try_join_all;
use proto_client::{Client, v1};
use proto_text::shell_word;
use zeroize::Zeroizing;

use super::{environment::is_reserved, origin::Origin};
use crate::{
    delivery::{ProxiedSecrets, Reader, is_client_setting, is_protected},
    exit::{ErrorContext, Exit, Failure},
    expression::is_valid_name,
    output::Output,
    permissions::has_permission,
    settings::{PROJECT_FILE, PROXIES_MAX, ProxyName},
    variables::{Variables, variable_name},
};

/// The start of the variable that has a proxy's base URL.
const URL_VARIABLE: &str = "HOLDFAST_PROXY_URL_";

/// The proxies of one program. It is empty if the program has none.
#[derive(Default)]
pub(crate) struct ProxySet(pub(super) Vec<Definition>, Caller);

#[derive(Clone)]
pub(super) struct Definition {
    pub(super) proxy: v1::Proxy,
    pub(super) origin: Origin,
}

impl ProxySet {
    /// Gets these proxies, and keeps the reader from reading their secrets. `login` replaces the reader's token for that.
    pub(crate) async fn load(reader: &mut Reader, names: &[ProxyName], login: Option<&Client>) -> Result<ProxySet, Failure> {
        if names.is_empty() {
            return Ok(ProxySet::default());
        }
        if names.len() > PROXIES_MAX {
            let why = format!("one program can have {PROXIES_MAX}");
            return Err(Failure::usage(format!("cannot use {} proxies", names.len()), why, "name fewer"));
        }
        let client = reader.client("proxies").map_err(|_| {
            Failure::new(Exit::Unavailable, "cannot use proxies offline", "a node makes each of their calls")
                .hint("try again when the cluster is reachable")
        })?;
        let caller = if login.is_none() && reader.session_environment.is_some() { Caller::DevSession } else { Caller::User };
        let proxies = match try_join_all(names.iter().map(|name| fetch(login.unwrap_or(client), name, caller))).await {
            Err(failure) if login.is_some() && failure.exit == Exit::NotAuthenticated => {
                // That exit code wipes the development session, so it must be about the session's token.
                client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "look up the token".to_owned())?;
                let why = format!("a proxy outside the session's environment needs your own login, and {}", failure.why());
                return Err(Failure::new(Exit::Denied, "cannot use proxies", why).hint("run `holdfast login`"));
            }
            fetched => fetched?,
        };
        let set = ProxySet(ProxySet::new(proxies)?.0, caller);
        reader.proxied = set.proxied_secrets();
        Ok(set)
    }

    pub(crate) fn new(proxies: Vec<v1::Proxy>) -> Result<ProxySet, Failure> {
        let parse = |proxy: v1::Proxy| match Origin::split_url(&proxy.url) {
            Some((origin, "" | "/")) => Ok(Definition { proxy, origin }),
            _ => Err(cannot_use(&proxy, Exit::Unexpected, "its URL is not an HTTPS origin")),
        };
        proxies.into_iter().map(parse).collect::<Result<_, _>>().map(|definitions| ProxySet(definitions, Caller::User))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn names(&self) -> Vec<ProxyName> {
        let name = |proxy: &v1::Proxy| ProxyName { environment: proxy.environment.clone(), name: proxy.name.clone() };
        self.0.iter().map(|definition| name(&definition.proxy)).collect()
    }

    pub(crate) fn proxied_secrets(&self) -> ProxiedSecrets {
        let mut proxied = ProxiedSecrets::default();
        for definition in &self.0 {
            let v1::Proxy { environment, name, secret, .. } = &definition.proxy;
            proxied.add_secret(environment, secret, name);
            definition.variables("").into_iter().for_each(|(variable, _)| proxied.add_variable(variable, name));
        }
        proxied
    }

    /// Fails if the cluster would refuse every call of one of them.
    pub(crate) fn check_usable(&self) -> Result<(), Failure> {
        for Definition { proxy, .. } in &self.0 {
            let v1::Proxy { environment, name, .. } = proxy;
            if !proxy.caller_can_use {
                let hint = self.1.denial_hint(environment, name);
                return Err(cannot_use(proxy, Exit::Denied, "no policy of this token allows its use").hint(hint));
            }
            if proxy.paused {
                let url = shell_word(&proxy.url);
                let hint = format!("an administrator resumes it with `holdfast proxy update {environment}:{name} --url {url}`");
                return Err(cannot_use(proxy, Exit::Conflict, "it is paused").hint(hint));
            }
            if !proxy.blocked.is_empty() {
                return Err(cannot_use(proxy, Exit::Conflict, &proxy.blocked));
            }
        }
        Ok(())
    }

    /// Fails if one program cannot have all of them. `allow` names the protected variables that they may set.
    pub(crate) fn check_settings(&self, allow: &[String]) -> Result<(), Failure> {
        for (position, Definition { proxy, origin }) in self.0.iter().enumerate() {
            if let Some(other) = self.0[..position].iter().find(|other| other.proxy.name == proxy.name) {
                let why = format!("both {} and {} have one of that name", other.proxy.environment, proxy.environment);
                return Err(cannot_use(proxy, Exit::Usage, why).hint("give the program only one of them"));
            }
            if let Some(other) = self.0[..position].iter().find(|other| other.origin == *origin) {
                let why = format!("proxy {} is also for {origin}, so a request could mean either", other.proxy.name);
                return Err(cannot_use(proxy, Exit::Usage, why).hint("give the program only one of them"));
            }
            let keys = proxy.variables.iter().map(|entry| ("variable", entry, entry.as_str()));
            let urls = proxy.url_variables.iter().map(|entry| ("url-variable", entry, split_url_variable(entry).0));
            for (flag, entry, name) in keys.chain(urls) {
                if !is_valid_name(name) || is_reserved(name) {
                    let update = format!("holdfast proxy update {}:{}", proxy.environment, proxy.name);
                    let hint = format!("an administrator removes it with `{update} --remove-{flag} {}`", shell_word(entry));
                    return Err(cannot_use(proxy, Exit::Usage, format!("a proxy cannot set the variable {name}")).hint(hint));
                }
                if (is_protected(name) || is_client_setting(name)) && !allow.iter().any(|allowed| allowed == name) {
                    let why = format!("it sets {name}, which controls how programs run or connect");
                    return Err(cannot_use(proxy, Exit::Usage, why).hint(format!("if that is intended, give --allow {name}")));
                }
            }
        }
        self.variables("").map(drop)
    }

    /// Warns that exported variables lack those of the proxies, which only `command` serves.
    pub(crate) fn warn_of_export(&self, out: &Output, command: &str) {
        if !self.is_empty() {
            let names = Vec::from_iter(self.0.iter().map(|definition| definition.proxy.name.as_str())).join(", ");
            out.warn(&format!("the keys and variables of proxies are not exported ({names}); `{command}` serves proxies"));
        }
    }

    /// Warns of each key that the token in use could read.
    pub(crate) fn warn_of_token(&self, out: &Output) {
        for Definition { proxy, .. } in self.0.iter().filter(|definition| definition.proxy.caller_can_read) {
            warn_of_reader(out, "the token in use", proxy);
        }
    }

    /// Warns of each other key that `login`, a client with the user's saved login, could read. An expired login can read nothing.
    pub(crate) async fn warn_of_login(&self, login: &Client, out: &Output) {
        for Definition { proxy, .. } in self.0.iter().filter(|definition| !definition.proxy.caller_can_read) {
            match has_permission(login, &proxy.environment, &proxy.secret, "read").await {
                Ok(true) => warn_of_reader(out, "your saved login", proxy),
                Ok(false) => {}
                Err(_) => return,
            }
        }
    }

    /// The placeholders and base URLs. Each base URL is `root`, a slash, and the proxy's name.
    pub(super) fn variables(&self, root: &str) -> Result<Variables, Failure> {
        let mut variables = Variables::default();
        for definition in &self.0 {
            for (name, value) in definition.variables(root) {
                let source = format!("proxy {}", definition.proxy.name);
                let inserted = variables.insert(name, source, Some(Zeroizing::new(value.into_bytes())));
                inserted.map_err(|failure| failure.hint("give the program only one of them, or change a proxy's variables"))?;
            }
        }
        Ok(variables)
    }
}

impl Definition {
    pub(super) fn base_url(&self, root: &str) -> String {
        format!("{root}/{}", self.proxy.name)
    }

    pub(super) fn url_variable(&self) -> String {
        variable_name(&format!("{URL_VARIABLE}{}", self.proxy.name))
    }

    fn variables(&self, root: &str) -> Vec<(String, String)> {
        let base_url = self.base_url(root);
        let placeholders = self.proxy.variables.iter().map(|name| (name.clone(), format!("holdfast-proxy-{}", self.proxy.name)));
        let urls = self.proxy.url_variables.iter().map(|entry| split_url_variable(entry));
        let urls = urls.map(|(name, path)| (name.to_owned(), format!("{base_url}{path}")));
        placeholders.chain(urls).chain([(self.url_variable(), base_url.clone())]).collect()
    }
}

async fn fetch(client: &Client, proxy: &ProxyName, caller: Caller) -> Result<v1::Proxy, Failure> {
    let ProxyName { environment, name } = proxy;
    let request = v1::ProxyNameRequest { environment: environment.clone(), name: name.clone() };
    client.proxies().get(request).await.context(|| format!("use proxy {name}")).map_err(|failure| match failure.exit {
        Exit::Denied => failure.hint(caller.denial_hint(environment, name)),
        Exit::NotFound => failure.or_hint(Some(format!(
            "`holdfast proxy list -e {environment}` shows the names. For a proxy of another environment, write ENVIRONMENT:{name}"
        ))),
        _ => failure,
    })
}

/// Whose token asks for a proxy.
#[derive(Clone, Copy, Default)]
enum Caller {
    #[default]
    User,
    DevSession,
}

impl Caller {
    fn denial_hint(self, environment: &str, name: &str) -> String {
        let policy = format!("a policy with the rule '{environment}:proxy/{name}:use'");
        match self {
            Caller::User => format!("use a token that is valid in {environment}, and ask an administrator for {policy}"),
            Caller::DevSession => format!(
                "the development session needs {policy}. Get one, add it to `policies` if {PROJECT_FILE} has that setting, and run \
                 `holdfast session end` and `holdfast session start`"
            ),
        }
    }
}

/// Splits `NAME` or `NAME=/PATH`.
fn split_url_variable(entry: &str) -> (&str, &str) {
    entry.split_once('=').unwrap_or((entry, ""))
}

fn cannot_use(proxy: &v1::Proxy, exit: Exit, why: impl Into<String>) -> Failure {
    Failure::new(exit, format!("cannot use proxy {}", proxy.name), why)
}

fn warn_of_reader(out: &Output, reader: &str, proxy: &v1::Proxy) {
    let v1::Proxy { environment, name, secret, .. } = proxy;
    out.warn(&format!(
        "{reader} can read {secret}, the key of proxy {name}, and the program runs as you, so it could find that token. To prevent \
         that, run it as a user who has only a token from `holdfast token create --use-only --proxy {environment}:{name}`"
    ));
}
