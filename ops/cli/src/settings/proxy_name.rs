//! The name of a proxy on the command line and in the project file: `NAME`, or `ENVIRONMENT:NAME`.

use super::Session;
use crate::{
    exit::Failure,
    expression::NAME_BYTES_MAX,
    secret_path::{is_path_character, may_be_environment},
};

/// A proxy with its environment.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProxyName {
    pub(crate) environment: String,
    pub(crate) name: String,
}

impl ProxyName {
    /// Splits off the environment, if `text` names one.
    pub(crate) fn split(text: &str) -> (Option<&str>, &str) {
        let named = text.split_once(':').filter(|(environment, _)| may_be_environment(environment));
        named.map_or((None, text), |(environment, name)| (Some(environment), name))
    }

    /// Whether the name in `text` can be one segment of a base URL. The cluster has the exact rules.
    pub(crate) fn is_valid(text: &str) -> bool {
        let (_, name) = ProxyName::split(text);
        name.len() <= NAME_BYTES_MAX
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(|character| is_path_character(character) && character != '/')
    }

    /// A name without an environment is in `default`.
    pub(crate) fn with_default(text: &str, default: &str) -> ProxyName {
        let (environment, name) = ProxyName::split(text);
        ProxyName { environment: environment.unwrap_or(default).to_owned(), name: name.to_owned() }
    }

    /// The proxies of a program, each once. Only a name without an environment needs the one in use.
    pub(crate) fn resolve_all(texts: &[String], settings: &Session) -> Result<Vec<ProxyName>, Failure> {
        if let Some(text) = texts.iter().find(|text| !ProxyName::is_valid(text)) {
            let hint = "write NAME or ENVIRONMENT:NAME; `holdfast proxy list` shows the names";
            return Err(Failure::usage(format!("cannot use proxy {text:?}"), "that is not the name of a proxy", hint));
        }
        let mut names = texts.iter().map(|text| ProxyName::resolve(text, settings)).collect::<Result<Vec<_>, _>>()?;
        names.sort_unstable();
        names.dedup();
        Ok(names)
    }

    /// The one proxy that a command manages. `-e` would have no effect if it named another environment, so that is refused.
    pub(crate) fn resolve_subject(text: &str, settings: &Session) -> Result<ProxyName, Failure> {
        let proxy = ProxyName::resolve(text, settings)?;
        let Some(given) = settings.environment_flag().filter(|given| *given != proxy.environment) else { return Ok(proxy) };
        Err(Failure::usage(format!("{text} is not in {given}"), format!("it names {}", proxy.environment), "leave out -e"))
    }

    fn resolve(text: &str, settings: &Session) -> Result<ProxyName, Failure> {
        let (environment, name) = ProxyName::split(text);
        let environment = environment.map_or_else(|| settings.environment(), |named| Ok(named.to_owned()))?;
        Ok(ProxyName { environment, name: name.to_owned() })
    }
}

impl std::fmt::Display for ProxyName {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.environment, self.name)
    }
}
