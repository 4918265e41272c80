//! `holdfast pki`: common operations of an X.509 certificate authority (CA).

mod issue;
mod renew;
mod role;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

/// CAs and their certificates.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a root CA, whose key stays in the cluster.
    Create(Create),
    /// Renew the certificate of a CA, with the same key and subject.
    Renew(renew::Renew),
    /// Manage roles, which limit the names and lifetimes of certificates.
    #[command(subcommand)]
    Role(role::Command),
    /// Generate a key and its certificate, and write both to files.
    Issue(issue::Issue),
    /// Sign a certificate signing request (CSR), and print the certificate with its chain.
    Sign(issue::Sign),
    /// List the CAs of an environment, or the certificates of one.
    #[command(after_help = "Examples:\n  holdfast pki list -e production\n  holdfast pki list web -e production")]
    List {
        /// Name of the CA.
        authority: Option<String>,
    },
    /// Revoke a certificate.
    #[command(after_help = "Examples:\n  holdfast pki revoke web 3a:f1:09:5c")]
    Revoke {
        /// Name of the CA.
        authority: String,
        /// The serial number, as `pki list` or `openssl x509 -serial` shows it.
        serial: String,
    },
    /// Print the certificate of a CA, for clients to trust.
    #[command(after_help = "Examples:\n  holdfast pki ca web > web-ca.pem")]
    Ca {
        /// Name of the CA.
        authority: String,
    },
    /// Print the certificate revocation list (CRL) of a CA.
    #[command(after_help = "Examples:\n  holdfast pki crl web > web.crl")]
    Crl {
        /// Name of the CA.
        authority: String,
    },
}

/// A new root CA.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast pki create web --common-name 'Example root' -e production")]
pub(crate) struct Create {
    /// Name of the CA.
    authority: String,
    /// The common name in its certificate.
    #[arg(long, value_name = "NAME")]
    common_name: String,
    /// Lifetime of the CA. No certificate can outlive it.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, default_value = "3650d")]
    ttl: u64,
    /// The key type.
    #[arg(long = "type", value_name = "TYPE", default_value = "ec", value_parser = ["ec", "rsa", "ed25519"])]
    kind: String,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create(command) => command.run(session).await,
            Command::Renew(command) => command.run(session).await,
            Command::Role(command) => command.run(session).await,
            Command::Issue(command) => command.run(session).await,
            Command::Sign(command) => command.run(session).await,
            Command::List { authority: Some(authority) } => list_certificates(session, authority).await,
            Command::List { authority: None } => {
                let names = list_authorities(session).await?;
                session.out.show(&json!({ "authorities": names }), |out| {
                    table::rows(out, &["CA"], names.iter().map(|name| [name.clone()]))
                })
            }
            Command::Revoke { authority, serial } => revoke(session, authority, serial).await,
            Command::Ca { authority } => {
                let v1::PublishedResponse { certificate, chain, .. } = fetch_published(session, &authority).await?;
                session.out.show(&json!({ "certificate": certificate, "chain": chain }), |out| {
                    writeln!(out, "{}", certificate.trim_end())
                })
            }
            Command::Crl { authority } => {
                let crl = fetch_published(session, &authority).await?.crl;
                if crl.is_empty() {
                    return Err(Failure::new(
                        Exit::NotFound,
                        format!("{authority} has no CRL"),
                        "it lacks the key of its issuer",
                    ));
                }
                session.out.show(&json!({ "crl": crl }), |out| writeln!(out, "{}", crl.trim_end()))
            }
        }
    }
}

impl Create {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let Create { authority, common_name, ttl, kind } = self;
        // For an existing CA, the API would add a second root certificate instead of failing.
        if list_authorities(session).await?.contains(&authority) {
            let failure = Failure::new(Exit::Conflict, format!("cannot create the CA {authority}"), "it already exists");
            return Err(failure.hint(format!("`holdfast pki ca {authority}` prints its certificate")));
        }
        let subject = [("common_name".to_owned(), common_name)].into();
        let request = v1::CreatePkiRequest {
            environment: session.environment()?,
            authority: authority.clone(),
            wish: Some(v1::CertificateWish { subject, ttl_ms: ttl, excludes_common_name: true, ..Default::default() }),
            r#type: kind,
            ..Default::default()
        };
        let created = session.client().await?.pki().create(request).await.context(|| format!("create the CA {authority}"))?;
        let issuer = created.issuer.unwrap_or_default();
        let body = json!({ "name": authority, "certificate": issuer.certificate, "expires": time::utc(issuer.ends_at_ms) });
        session.out.done(&body, &format!("created the CA {authority}, valid until {}", time::local(issuer.ends_at_ms)))
    }
}

async fn list_authorities(session: &Session) -> Result<Vec<String>, Failure> {
    let request = v1::ListPkiRequest { environment: session.environment()? };
    Ok(session.client().await?.pki().list(request).await.context(|| "list the CAs".to_owned())?.names)
}

async fn fetch_published(session: &Session, authority: &str) -> Result<v1::PublishedResponse, Failure> {
    let request =
        v1::PublishedRequest { environment: session.environment()?, authority: authority.to_owned(), issuer: String::new() };
    session.client().await?.pki().published(request).await.context(|| format!("read the CA {authority}"))
}

async fn list_certificates(session: &Session, authority: String) -> Result<(), Failure> {
    let mut request = v1::ListCertificatesRequest { environment: session.environment()?, authority, ..Default::default() };
    let client = session.client().await?;
    let mut certificates = Vec::new();
    loop {
        let page = client.pki().list_certificates(request.clone()).await.context(|| "list the certificates".to_owned())?;
        certificates.extend(page.certificates);
        if page.next_cursor.is_empty() {
            break;
        }
        request.cursor = page.next_cursor;
    }
    // The API returns an empty list for a CA that does not exist, so fetch the CA to get a not-found error.
    if certificates.is_empty() {
        fetch_published(session, &request.authority).await?;
    }
    let row = |cert: &v1::Certificate| {
        [
            cert.serial.clone(),
            cert.common_name.clone(),
            cert.role.clone(),
            time::local(cert.ends_at_ms),
            time::local(cert.revoked_at_ms),
        ]
    };
    session.out.show(&json!({ "certificates": certificates.iter().map(to_json).collect::<Vec<_>>() }), |out| {
        table::rows(out, &["SERIAL", "NAME", "ROLE", "EXPIRES", "REVOKED"], certificates.iter().map(row))
    })
}

async fn revoke(session: &Session, authority: String, serial: String) -> Result<(), Failure> {
    let request = v1::CertificateRequest { environment: session.environment()?, authority, serial: normalize_serial(&serial) };
    risk::confirm(session, &Risk::Loss(format!("Revoking the certificate {serial} cannot be undone.")))?;
    let revoked = session.client().await?.pki().revoke(request).await.context(|| format!("revoke the certificate {serial}"))?;
    session.out.done(&to_json(&revoked), &format!("revoked the certificate {serial} of {}", revoked.common_name))
}

/// OpenSSL prints `serial=3AF1`, and the API takes `3a:f1`.
fn normalize_serial(serial: &str) -> String {
    let digits: Vec<char> = serial.trim_start_matches("serial=").replace([':', '-'], "").to_ascii_lowercase().chars().collect();
    digits.chunks(2).map(String::from_iter).collect::<Vec<_>>().join(":")
}

fn to_json(certificate: &v1::Certificate) -> Value {
    json!({
        "serial": certificate.serial,
        "common_name": certificate.common_name,
        "role": certificate.role,
        "expires": time::utc(certificate.ends_at_ms),
        "revoked": time::utc(certificate.revoked_at_ms),
    })
}
