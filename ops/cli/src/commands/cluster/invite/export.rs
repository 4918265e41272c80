//! What the running cluster exports for a new node, and its comparison with files that a kit created without it.

use std::net::IpAddr;

use proto_client::{Client, v1};
use serde_json::Value;
use storage_crypto::{SealKind, seal_file::SealFile};

use crate::{
    commands::cluster::certificate_check::only_kit_certificate,
    exit::{ErrorContext, Exit, Failure},
    node_files::{NodeFiles, SEAL},
    output::Output,
};

/// The DER tags of a subject alternative name (RFC 5280, 4.2.1.6).
const DNS_NAME_TAG: u8 = 0x82;
const IP_ADDRESS_TAG: u8 = 0x87;

/// The JSON object of `Cluster.ExportSettings`. Its other fields are for `holdfastd kit`.
pub(super) struct Export(serde_json::Map<String, Value>);

impl Export {
    pub(super) async fn fetch(client: &Client, is_standby: bool) -> Result<Export, Failure> {
        let response = client.cluster().export_settings(v1::ExportSettingsRequest {}).await;
        let response = response.context(|| "read the cluster's settings".to_owned())?;
        let mut export = serde_json::from_str(&response.settings)
            .map(Export)
            .map_err(|_| Failure::new(Exit::Unexpected, "cannot read the cluster's settings", "they are not a JSON object"))?;
        if is_standby {
            export.0.insert("group".into(), "standbys".into());
        }
        Ok(export)
    }

    pub(super) fn to_json(&self) -> String {
        Value::Object(self.0.clone()).to_string()
    }

    /// Refuses files whose key file would bypass the cluster's seal, and warns of certificate names that they lack.
    pub(super) fn check(&self, files: &NodeFiles, out: &Output) -> Result<(), Failure> {
        let current = self.0.get("seal_kind").and_then(|kind| serde_json::from_value::<SealKind>(kind.clone()).ok());
        let in_files = files.file(SEAL).and_then(|bytes| SealFile::parse(bytes).ok()).map(|seal| seal.kind());
        if in_files == Some(SealKind::KeyFile) && current.is_some_and(|kind| kind != SealKind::KeyFile) {
            let why = "its files have a retired key file, because the cluster has changed to another kind of seal";
            let hint = "delete this directory, and run `holdfast cluster invite KIT --host HOST`";
            return Err(Failure::new(Exit::Conflict, "cannot invite the node", why).hint(hint));
        }
        let Some(certificate) = only_kit_certificate(files) else { return Ok(()) };
        let shared = self.0.get("shared_names").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        let missing: Vec<&str> = shared.filter(|name| !has_name(&certificate, name)).collect();
        if !missing.is_empty() {
            out.warn(&format!(
                "the node's certificate lacks {}, which the members have, so clients may reject it. Run `holdfastd kit --out kit \
                 --renew --name NAME`, and copy the node's tls directory to it",
                missing.join(", ")
            ));
        }
        Ok(())
    }
}

fn has_name(certificate: &[u8], name: &str) -> bool {
    let (tag, value) = match name.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => (IP_ADDRESS_TAG, address.octets().to_vec()),
        Ok(IpAddr::V6(address)) => (IP_ADDRESS_TAG, address.octets().to_vec()),
        Err(_) => (DNS_NAME_TAG, name.as_bytes().to_vec()),
    };
    let Ok(length) = u8::try_from(value.len()) else { return false };
    let header = if length < 0x80 { vec![tag, length] } else { vec![tag, 0x81, length] };
    let encoded = [header, value].concat();
    certificate.windows(encoded.len()).any(|bytes| bytes.eq_ignore_ascii_case(&encoded))
}
