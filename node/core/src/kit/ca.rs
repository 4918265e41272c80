//! The kit's CA, and its replacement in three steps. Nodes that are one step apart trust each other, and a step that was interrupted can be repeated.
//!
//! | after | `ca.pem` | `ca.key` | `ca-next.key` |
//! |---|---|---|---|
//! | prepare | old, new | old | the new key and certificate |
//! | switch | old, new | new | |
//! | finish | new | new | |

use super::issue::{new_ca_named, node_ids, renew, replace};
use super::{KitError, node_directory, read};
use crate::certificates::renewal::kit_issuer;
use crate::certificates::{CaStep, today};
use proto::tls::KIT_CA_NAME;
use rcgen::KeyPair;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::path::{Path, PathBuf};
use storage_crypto::entropy::{Entropy, random};
use x509_parser::parse_x509_certificate;

pub(super) const NEXT_KEY_FILE: &str = "ca-next.key";
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// Performs one step in the kit, and returns the nodes whose `tls` directory must be copied again.
///
/// # Errors
/// If the step is out of order, the nodes use a CA that no kit generated, or the kit is incomplete.
pub fn replace_ca(directory: &Path, step: CaStep, entropy: &dyn Entropy) -> Result<Vec<u64>, KitError> {
    let ids = node_ids(directory)?;
    let node_files = |name: &str| ids.iter().map(|id| node_directory(directory, *id).join("tls").join(name)).collect::<Vec<_>>();
    let issuers = node_files("peer.pem").iter().map(|path| issuer_in(path)).collect::<Result<Vec<_>, _>>()?;
    let kit_bundle = directory.join("ca.pem");
    let next = directory.join(NEXT_KEY_FILE);
    let trusted: Vec<String> = Bundle::read(&kit_bundle)?.certificates().iter().filter_map(kit_issuer).collect();
    let is_switched = !next.exists() && trusted.first() != trusted.last();
    // The kit's own `ca.pem` comes last, because it records that `finish` is complete.
    let bundles: Vec<PathBuf> = node_files("ca.pem").into_iter().chain([kit_bundle]).collect();
    let out_of_order =
        |step: &str| KitError::Plan(format!("the steps are prepare, switch and finish: run --replace-ca {step} first"));
    match step {
        CaStep::Prepare if is_switched => return Err(out_of_order("finish")),
        CaStep::Prepare => prepare(&next, &bundles, entropy)?,
        CaStep::Switch => {
            if !is_switched {
                if !next.exists() || !trusted.contains(&issuer_in(&next)?) {
                    return Err(out_of_order("prepare"));
                }
                let moved = std::fs::rename(&next, directory.join("ca.key"));
                moved.map_err(|cause| KitError::File { action: "move", path: next, cause })?;
            }
            renew(directory, &[])?;
        }
        CaStep::Finish if !is_switched && !next.exists() => {
            return Err(KitError::Plan(
                "no replacement of the CA is in progress: copy the kit's tls to any node that still has the old CA".to_owned(),
            ));
        }
        CaStep::Finish => {
            if !is_switched {
                return Err(out_of_order("switch"));
            }
            let (new, _) = signer(directory)?;
            if issuers.into_iter().any(|issuer| Some(issuer) != kit_issuer(&new)) {
                return Err(out_of_order("switch"));
            }
            bundles.iter().try_for_each(|path| remove_older(path, &new))?;
        }
    }
    Ok(ids)
}

/// The certificate in `ca.pem` that belongs to `ca.key`, and that key.
pub(super) fn signer(directory: &Path) -> Result<(CertificateDer<'static>, KeyPair), KitError> {
    let key = KeyPair::from_pem(&zeroize::Zeroizing::new(Bundle::read(&directory.join("ca.key"))?.text))?;
    let has_key = |der: &CertificateDer<'static>| {
        parse_x509_certificate(der).is_ok_and(|(_, parsed)| *parsed.public_key().subject_public_key.data == *key.public_key_raw())
    };
    let found = Bundle::read(&directory.join("ca.pem"))?.certificates().into_iter().find(has_key);
    let mismatch = || KitError::Plan(format!("ca.key in {} belongs to no certificate in its ca.pem", directory.display()));
    Ok((found.ok_or_else(mismatch)?, key))
}

pub(super) fn days_left(certificate: &CertificateDer<'_>) -> i64 {
    parse_x509_certificate(certificate).map_or(0, |(_, parsed)| parsed.validity().not_after.timestamp() / 86_400 - today())
}

/// A PEM file, with its encoding and line endings normalized.
pub(super) struct Bundle {
    pub(super) text: String,
}

impl Bundle {
    pub(super) fn read(path: &Path) -> Result<Bundle, KitError> {
        let bytes = zeroize::Zeroizing::new(read(path.to_owned())?);
        let text = proto_text::decode(&bytes).map_err(|_| KitError::Plan(format!("{} is not a PEM file", path.display())))?;
        Ok(Bundle { text: text.replace("\r\n", "\n") })
    }

    pub(super) fn certificates(&self) -> Vec<CertificateDer<'static>> {
        CertificateDer::pem_slice_iter(self.text.as_bytes()).map_while(Result::ok).collect()
    }
}

fn issuer_in(path: &Path) -> Result<String, KitError> {
    Bundle::read(path)?.certificates().first().and_then(kit_issuer).ok_or_else(|| {
        KitError::Plan(format!(
            "{} is not from a CA that a kit generated: replace your own CA with your own tools",
            path.display()
        ))
    })
}

/// Generates the new CA and adds it to the trust bundles. The old CA's key, which may be lost, is not needed.
fn prepare(next: &Path, bundles: &[PathBuf], entropy: &dyn Entropy) -> Result<(), KitError> {
    if !next.exists() {
        // Some clients find an issuer by its name alone.
        let suffix: [u8; 4] = random(entropy);
        let new = new_ca_named(&format!("{KIT_CA_NAME} {}", storage_crypto::hex::encode(&suffix)))?;
        replace(next, [new.key().serialize_pem(), new.pem()].concat().as_bytes(), 0o600)?;
    }
    let both = zeroize::Zeroizing::new(Bundle::read(next)?.text);
    let body = both.split_once(BEGIN).and_then(|(_, rest)| rest.split_once(END));
    let (body, _) = body.ok_or_else(|| KitError::Plan(format!("{} is damaged: it has no certificate", next.display())))?;
    for path in bundles {
        let text = Bundle::read(path)?.text;
        if !text.contains(body) {
            replace(path, format!("{}\n{BEGIN}{body}{END}\n", text.trim_end()).as_bytes(), 0o644)?;
        }
    }
    Ok(())
}

/// Removes earlier kit CAs from a trust bundle. CAs that the operator added stay.
fn remove_older(path: &Path, new: &CertificateDer<'static>) -> Result<(), KitError> {
    let is_older =
        |block: &str| CertificateDer::from_pem_slice(block.as_bytes()).is_ok_and(|der| der != *new && kit_issuer(&der).is_some());
    let kept: String = Bundle::read(path)?.text.split_inclusive(END).filter(|block| !is_older(block)).collect();
    replace(path, kept.trim_start().as_bytes(), 0o644)
}
