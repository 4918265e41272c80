//! `holdfast pki issue` and `sign`.

use std::{net::IpAddr, path::PathBuf};

use clap::Args;
use proto_client::v1;

use super::to_json;
use crate::{
    delivery::Destination,
    exit::{ErrorContext, Exit, Failure},
    input,
    output::time,
    settings::Session,
};

/// The CA, role and TTL arguments that `issue` and `sign` share.
#[derive(Args)]
struct Signer {
    /// Name of the CA.
    authority: String,
    /// The role that allows the certificate.
    role: String,
    /// Lifetime of the certificate (default: the role's).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
}

/// A new key with its certificate.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast pki issue web server shop.example.org --out shop.pem --key-out shop.key")]
pub(crate) struct Issue {
    #[command(flatten)]
    signer: Signer,
    /// The common name, followed by further DNS names, IP addresses and URIs.
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Write the certificate and its chain to this file, replacing it.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// Write the private key to this file, replacing it. Only its owner can read it.
    #[arg(long, value_name = "FILE")]
    key_out: PathBuf,
}

/// A certificate for a key that the caller has.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast pki sign web server shop.csr > shop.pem")]
pub(crate) struct Sign {
    #[command(flatten)]
    signer: Signer,
    /// The file with the CSR as PEM, or - for standard input.
    csr: String,
}

impl Issue {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Signer { authority, role, ttl } = self.signer;
        if std::path::absolute(&self.out)? == std::path::absolute(&self.key_out)? {
            return Err(Failure::usage("cannot issue a certificate", "--out and --key-out are the same file", "name two files"));
        }
        if self.key_out.is_file() && !self.out.exists() {
            let why = format!(
                "{} exists without {}, so it may be the key of another certificate",
                self.key_out.display(),
                self.out.display()
            );
            return Err(Failure::usage("cannot issue a certificate", why, "name another file for the key, or delete it first"));
        }
        let public = Destination::without_secret(self.out, 0o644);
        let private = Destination::new(self.key_out, None, None, None)?;
        // The key is returned only once, so find out first whether it can be written.
        for file in [&public, &private] {
            file.stage(b"\n", None)?;
        }
        let spec = Some(certificate_spec(self.names, ttl));
        let request = v1::IssueCertificateRequest {
            environment: session.environment()?,
            authority,
            role,
            wish: spec,
            ..Default::default()
        };
        let issued = session.client().await?.pki().issue(request).await.context(|| "issue a certificate".to_owned())?;
        let (certificate, pem) = extract_certificate(session, &issued);
        if issued.private_key.is_empty() {
            let failure = Failure::new(Exit::Partial, "no file was written", "the response with the private key was lost");
            return Err(failure.hint(format!("run the command again, and revoke the certificate {}", certificate.serial)));
        }
        let key = format!("{}\n", issued.private_key.trim_end());
        for staged in [private.stage(key.as_bytes(), None)?, public.stage(pem.as_bytes(), None)?] {
            staged.warnings.iter().for_each(|warning| session.out.warn(warning));
            staged.commit()?;
        }
        let public = public.path.display();
        let private = private.path.display();
        let until = time::local(certificate.ends_at_ms);
        session.out.done(&to_json(&certificate), &format!("wrote {public} and {private}, valid until {until}"))
    }
}

impl Sign {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Signer { authority, role, ttl } = self.signer;
        let request = v1::SignCertificateRequest {
            environment: session.environment()?,
            authority,
            role,
            request: input::read_text(&self.csr)?.to_string(),
            wish: Some(certificate_spec(Vec::new(), ttl)),
            ..Default::default()
        };
        let issued = session.client().await?.pki().sign(request).await.context(|| format!("sign {}", self.csr))?;
        let (certificate, pem) = extract_certificate(session, &issued);
        let mut body = to_json(&certificate);
        body["certificate"] = certificate.certificate.into();
        body["chain"] = issued.chain.into();
        session.out.show(&body, |out| out.write_all(pem.as_bytes()))
    }
}

/// The common name is the first name that is neither an address nor a URI.
fn certificate_spec(names: Vec<String>, ttl_ms: Option<u64>) -> v1::CertificateWish {
    let mut spec = v1::CertificateWish { ttl_ms: ttl_ms.unwrap_or(0), ..Default::default() };
    for name in names {
        if name.parse::<IpAddr>().is_ok() {
            spec.ips.push(name);
        } else if name.contains("://") {
            spec.uris.push(name);
        } else if spec.subject.is_empty() {
            spec.subject.insert("common_name".to_owned(), name);
        } else {
            spec.names.push(name);
        }
    }
    spec
}

/// Shows the server's warnings, and returns the certificate, and its PEM followed by its chain.
fn extract_certificate(session: &Session, issued: &v1::IssuedCertificate) -> (v1::Certificate, String) {
    issued.warnings.iter().for_each(|warning| session.out.warn(warning));
    let certificate = issued.certificate.clone().unwrap_or_default();
    let pem = std::iter::once(&certificate.certificate).chain(&issued.chain).flat_map(|pem| [pem.trim_end(), "\n"]).collect();
    (certificate, pem)
}
