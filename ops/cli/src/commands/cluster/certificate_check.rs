//! Warns if clients may reject a new node, because the members present a public certificate that the kit does not contain.

use base64::{Engine, engine::general_purpose::STANDARD};
use proto::tls::KIT_CA_NAME;
use proto_client::{Client, v1};
use serde::Deserialize;

use crate::{
    documents::{deserialize, toml},
    node_files::{NodeFiles, PUBLIC_CERTIFICATE, SETTINGS},
    output::Output,
};

const KIT_CERTIFICATE: &str = "tls/client.pem";

/// Warns if the new node's files lack the public certificate that a member presents. It is not an error, because the new machine
/// may configure the certificate through environment variables.
pub(super) async fn warn_if_missing(client: &Client, files: &NodeFiles, out: &Output) {
    if only_kit_certificate(files).is_none() {
        return;
    }
    let Ok(health) = client.cluster().health(v1::HealthRequest::default()).await else { return };
    if health.has_external_certificate() {
        out.warn(&format!(
            "node {} presents a certificate from another CA, but the kit does not have it, so clients may reject the new node. Before \
             the node starts, put the certificate and its key into its tls directory as public-certificate.pem and public-certificate.key",
            health.node_id
        ));
    }
}

#[derive(Deserialize)]
struct Settings {
    tls: Tls,
}

#[derive(Deserialize)]
struct Tls {
    client_certificate: String,
    public_certificate: Option<String>,
}

/// The node's certificate as DER, if it is from the kit's CA and the node has no other for clients.
pub(super) fn only_kit_certificate(files: &NodeFiles) -> Option<Vec<u8>> {
    let Settings { tls } = toml::read(std::str::from_utf8(files.file(SETTINGS)?).ok()?).and_then(deserialize::from_node).ok()?;
    let body = std::str::from_utf8(files.file(KIT_CERTIFICATE)?).ok()?.split("-----").nth(2)?;
    let der = STANDARD.decode(body.split_whitespace().collect::<String>()).ok()?;
    let has_public = tls.public_certificate.is_some() || files.file(PUBLIC_CERTIFICATE).is_some();
    (!has_public && tls.client_certificate == KIT_CERTIFICATE && String::from_utf8_lossy(&der).contains(KIT_CA_NAME))
        .then_some(der)
}
