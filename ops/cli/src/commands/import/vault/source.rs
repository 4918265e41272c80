//! The client for the source Vault or OpenBao. It is configured by flags, or else by the `BAO_*` and `VAULT_*` environment
//! variables.

use std::{path::PathBuf, time::Duration};

use bytes::Bytes;
use clap::Args;
use reqwest::{
    Certificate, Client, Url,
    header::{CONTENT_TYPE, HeaderMap, HeaderValue, RETRY_AFTER},
    redirect::Policy,
};
use zeroize::Zeroizing;

use super::api::{RawResponse, VaultApi, root_cause};
use crate::{exit::Failure, input, settings::EnvLookup};

const ADDRESS_DEFAULT: &str = "https://127.0.0.1:8200";
/// Timeout for one request. Listing a large folder can be slow.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Where `vault login` and `bao login` keep the token.
const TOKEN_FILE: &str = ".vault-token";
/// Standby nodes may redirect to the active node.
const REDIRECTS_MAX: usize = 3;

/// Connection flags for the source Vault: address, token, CA and namespace.
#[derive(Args, Debug, Default)]
pub(super) struct SourceArgs {
    /// Address of Vault or OpenBao (default: BAO_ADDR, VAULT_ADDR, or https://127.0.0.1:8200).
    #[arg(long, value_name = "URL")]
    vault_addr: Option<String>,
    /// File with the Vault token (default: BAO_TOKEN, VAULT_TOKEN, or the token of the last `vault login`).
    #[arg(long, value_name = "FILE")]
    vault_token_file: Option<PathBuf>,
    /// Additional CA certificates (PEM) for verifying Vault (default: BAO_CACERT or VAULT_CACERT).
    #[arg(long, value_name = "FILE")]
    vault_ca_file: Option<PathBuf>,
    /// The Vault namespace (default: BAO_NAMESPACE or VAULT_NAMESPACE).
    #[arg(long, value_name = "NAME")]
    vault_namespace: Option<String>,
}

/// An HTTP client for the source server.
pub(super) struct Source {
    http: Client,
    pub(super) address: String,
    /// Whether it uses plain HTTP to a host other than loopback.
    pub(super) is_insecure: bool,
}

impl SourceArgs {
    pub(super) fn into_source(self, variables: EnvLookup<'_>) -> Result<Source, Failure> {
        let variable = |name: &str| {
            let set = ["BAO", "VAULT"].into_iter().filter_map(|tool| variables(&format!("{tool}_{name}")));
            set.map(|text| text.trim().to_owned()).find(|text| !text.is_empty())
        };
        let address = self.vault_addr.or_else(|| variable("ADDR")).unwrap_or_else(|| ADDRESS_DEFAULT.to_owned());
        let address = address.trim_end_matches('/').to_owned();
        let invalid = |why: &str| Failure::usage(format!("cannot use the address {address}"), why, "write https://HOST:PORT");
        let url = Url::parse(&address).map_err(|error| invalid(&error.to_string()))?;
        if !["http", "https"].contains(&url.scheme()) || url.host_str().is_none() {
            return Err(invalid("it is not a valid server URL"));
        }
        let token = match self.vault_token_file {
            Some(file) => input::read_text_file(&file)?,
            None => match variable("TOKEN") {
                Some(text) => Zeroizing::new(text),
                None => read_saved_token(variables)?,
            },
        };
        let namespace = self.vault_namespace.or_else(|| variable("NAMESPACE"));
        let mut builder =
            crate::http_client::builder(TIMEOUT).redirect(redirect_policy()).default_headers(headers(&token, namespace)?);
        let is_loopback = url.host_str().is_some_and(|host| {
            host == "localhost" || host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok_and(|host| host.is_loopback())
        });
        if is_loopback {
            builder = builder.no_proxy();
        }
        if let Some(file) = self.vault_ca_file.or_else(|| variable("CACERT").map(PathBuf::from)) {
            let pem = input::read_text_file(&file)?;
            let unusable = |why: String| {
                Failure::usage(format!("cannot use {}", file.display()), why, "name a file with certificates in PEM")
            };
            let ca_certs = Certificate::from_pem_bundle(pem.as_bytes()).map_err(|error| unusable(root_cause(&error)))?;
            builder = builder.tls_certs_merge(ca_certs);
        }
        let http = builder.build().map_err(|error| invalid(&root_cause(&error)))?;
        Ok(Source { http, is_insecure: url.scheme() == "http" && !is_loopback, address })
    }
}

fn read_saved_token(variables: EnvLookup<'_>) -> Result<Zeroizing<String>, Failure> {
    let file = variables("HOME").map(|home| PathBuf::from(home).join(TOKEN_FILE)).filter(|file| file.is_file());
    let missing = || {
        let hint = "set VAULT_TOKEN, or give --vault-token-file";
        Failure::usage("there is no token for Vault", "no token was found in a variable or from the last `vault login`", hint)
    };
    input::read_text_file(&file.ok_or_else(missing)?)
}

fn headers(token: &str, namespace: Option<String>) -> Result<HeaderMap, Failure> {
    let invalid = |what: &str| {
        Failure::usage(
            format!("cannot use the {what} for Vault"),
            "it contains characters that are not allowed in an HTTP header",
            "check it for typos and stray characters",
        )
    };
    let mut token = HeaderValue::try_from(token.trim()).map_err(|_| invalid("token"))?;
    token.set_sensitive(true);
    let mut headers = HeaderMap::from_iter([
        ("x-vault-token".parse().expect("it is a name"), token),
        ("x-vault-request".parse().expect("it is a name"), HeaderValue::from_static("true")),
    ]);
    if let Some(name) = namespace {
        headers.insert("x-vault-namespace", HeaderValue::from_bytes(name.as_bytes()).map_err(|_| invalid("namespace"))?);
    }
    Ok(headers)
}

/// Follows redirects with the token, as Vault's own clients do, but never from HTTPS to HTTP.
fn redirect_policy() -> Policy {
    Policy::custom(|attempt| {
        let was_https = attempt.previous().last().is_some_and(|before| before.scheme() == "https");
        let is_downgrade = was_https && attempt.url().scheme() != "https";
        if is_downgrade || attempt.previous().len() > REDIRECTS_MAX { attempt.stop() } else { attempt.follow() }
    })
}

impl VaultApi for Source {
    fn name(&self) -> &'static str {
        "Vault"
    }

    async fn send(&self, uri: &str, body: Option<Bytes>) -> Result<RawResponse, String> {
        let url = format!("{}{uri}", self.address);
        let request = match body {
            None => self.http.get(url),
            Some(body) => self.http.post(url).header(CONTENT_TYPE, "application/json").body(body),
        };
        let response = request.send().await.map_err(|error| root_cause(&error))?;
        let code = response.status().as_u16();
        let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let body = response.bytes().await.map_err(|error| root_cause(&error))?;
        Ok(RawResponse { code, retry_after: seconds.map(Duration::from_secs), body })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    fn open(origin: SourceArgs, variables: &[(&str, &str)]) -> Result<Source, Failure> {
        let known = |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        origin.into_source(&known)
    }

    #[test]
    fn a_flag_counts_before_the_variables_of_openbao_and_these_before_those_of_vault() {
        let variables = [("VAULT_ADDR", "http://10.0.0.1:8200/"), ("VAULT_TOKEN", "s.a")];
        let of_vault = open(SourceArgs::default(), &variables).unwrap();
        assert_eq!((of_vault.address.as_str(), of_vault.is_insecure), ("http://10.0.0.1:8200", true));
        let both = [&variables[..], &[("BAO_ADDR", "http://127.0.0.1:8200")]].concat();
        let of_bao = open(SourceArgs::default(), &both).unwrap();
        assert_eq!((of_bao.address.as_str(), of_bao.is_insecure), ("http://127.0.0.1:8200", false));
        let named = SourceArgs { vault_addr: Some("https://vault.example.org".into()), ..SourceArgs::default() };
        assert_eq!(open(named, &both).unwrap().address, "https://vault.example.org");
    }

    #[test]
    fn missing_or_invalid_settings_are_reported_before_any_request() {
        let folder = tempfile::tempdir().unwrap();
        let home = ("HOME", folder.path().to_str().unwrap());
        let refused = |variables: &[(&str, &str)]| open(SourceArgs::default(), variables).err().unwrap();
        assert!(refused(&[home]).to_string().contains("--vault-token-file"));
        assert!(refused(&[home, ("VAULT_TOKEN", "a\u{1}b")]).to_string().contains("the token"));
        assert_eq!(refused(&[("VAULT_TOKEN", "a"), ("VAULT_ADDR", "vault:8200")]).exit, Exit::Usage);
        std::fs::write(folder.path().join(TOKEN_FILE), "s.kept\n").unwrap();
        assert_eq!(open(SourceArgs::default(), &[home]).unwrap().address, ADDRESS_DEFAULT);
    }
}
