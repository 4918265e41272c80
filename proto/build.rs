//! Generates the gRPC code with protox (a protobuf compiler in Rust) and keeps the descriptors for reflection.

#[path = "build/service_macros.rs"]
mod service_macros;

use prost::Message;

/// The protobuf packages: the client API and the peer API.
const FOLDERS: [&str; 2] = ["proto/holdfast/v1", "proto/holdfast/peer/v1"];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    println!("cargo:rerun-if-changed=build.rs");
    let mut files = Vec::new();
    for folder in FOLDERS {
        let entries = std::fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
        files.extend(entries.collect::<Result<Vec<_>, _>>()?);
    }
    files.retain(|file| file.extension().is_some_and(|extension| extension == "proto"));
    // Directory order varies between file systems; sorting keeps the build reproducible.
    files.sort();
    let descriptors = protox::compile(files, ["proto"])?;
    // Only comments are used. The other source locations are most of the descriptors, which a node decodes at each start.
    let mut embedded = descriptors.clone();
    for source in embedded.file.iter_mut().filter_map(|file| file.source_code_info.as_mut()) {
        source.location.retain(|at| {
            at.leading_comments.is_some() || at.trailing_comments.is_some() || !at.leading_detached_comments.is_empty()
        });
    }
    let out = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptor.bin"), embedded.encode_to_vec())?;
    std::fs::write(out.join("service_macros.rs"), service_macros::generate(&descriptors)?)?;
    let methods = descriptors.file.iter().flat_map(|file| &file.service).flat_map(|service| &service.method);
    let unary = methods.filter(|method| !method.client_streaming() && !method.server_streaming()).count();
    // Ordered maps make encoding deterministic. Otherwise a retry would look like a different request.
    tonic_prost_build::configure().bytes(".").btree_map(".").skip_debug(SECRETS).compile_fds(descriptors)?;
    let mut found = [0; 2];
    for package in FOLDERS {
        let file = out.join(format!("{}.rs", package.trim_start_matches("proto/").replace('/', ".")));
        let mut code = std::fs::read_to_string(&file)?;
        for ((call, instead), found) in UNARY.into_iter().zip(&mut found) {
            *found += code.matches(call).count();
            code = untyped(&code, call, instead)?;
        }
        std::fs::write(file, code)?;
    }
    if found != [unary; 2] {
        return Err(
            format!("tonic writes its calls in another way: of {unary}, {found:?} were found in clients and servers").into()
        );
    }
    Ok(())
}

/// The unary calls that tonic generates for clients and servers, each with its replacement. `src/unary.rs` says why.
const UNARY: [(&str, &str); 2] = [
    ("self.inner.unary(req, path, codec)", "crate::unary::ask(&mut self.inner, req, path, codec)"),
    ("grpc.unary(method, req)", "crate::unary::serve(&mut grpc, method, req)"),
];

/// Replaces each `call` with `instead`, and the codec created just before it with that of `src/unary.rs`.
fn untyped(code: &str, call: &str, instead: &str) -> Result<String, &'static str> {
    let mut changed = String::with_capacity(code.len());
    let mut rest = code;
    while let Some((before, after)) = rest.split_once(call) {
        let (start, between) =
            before.rsplit_once("tonic_prost::ProstCodec::default()").ok_or("tonic makes its codec in another way")?;
        changed.extend([start, "crate::unary::Untyped", between, instead]);
        rest = after;
    }
    Ok(changed + rest)
}

/// Messages that carry a plaintext value or a token: they must not be printable. `src/redacted.rs` gives each a `Debug` that
/// shows no content.
const SECRETS: &[&str] = &[
    "holdfast.v1.Value",
    "holdfast.v1.Value.kind",
    "holdfast.v1.Fields",
    "holdfast.v1.CreateTokenResponse",
    "holdfast.v1.EnableScimResponse",
    "holdfast.v1.ActivateBreakGlassResponse",
    "holdfast.v1.BeginPipelineRunRequest",
    "holdfast.v1.BeginPipelineRunResponse",
    "holdfast.v1.PutAuditStreamRequest",
    "holdfast.v1.ConfigureSsoRequest",
    "holdfast.v1.ApplyEditRequest",
    "holdfast.v1.FieldUpdate",
    "holdfast.v1.WebhookSink",
    "holdfast.v1.SmtpSink",
    "holdfast.v1.SlackSink",
    "holdfast.v1.TeamsSink",
    "holdfast.v1.PagerDutySink",
    // Shares, passphrases, keys.
    "holdfast.v1.InitRequest",
    "holdfast.v1.InitResponse",
    "holdfast.v1.AdoptRequest",
    "holdfast.v1.UnsealRequest",
    "holdfast.v1.RekeyRequest",
    "holdfast.v1.RekeyResponse",
    "holdfast.v1.ConfirmRekeyRequest",
    "holdfast.v1.RootTokenRequest",
    "holdfast.v1.RootTokenResponse",
    "holdfast.v1.PromoteStandbysRequest",
    "holdfast.v1.WrapToken",
    "holdfast.v1.LoginPasswordRequest",
    "holdfast.v1.LoginMachineRequest",
    "holdfast.v1.LoginJwtRequest",
    "holdfast.v1.LoginResponse",
    "holdfast.v1.CreateUserRequest",
    "holdfast.v1.SetPasswordRequest",
    "holdfast.v1.EnrolTotpResponse",
    "holdfast.v1.ConfirmTotpRequest",
    "holdfast.v1.Invitation",
    "holdfast.v1.LookupInvitationRequest",
    "holdfast.v1.LookupInvitationResponse",
    "holdfast.v1.AcceptInvitationRequest",
    "holdfast.v1.AcceptInvitationResponse",
    "holdfast.v1.IssueSecretIdRequest",
    "holdfast.v1.IssueSecretIdResponse",
    "holdfast.v1.UnwrapRequest",
    "holdfast.v1.WrapRequest",
    "holdfast.v1.CreateCredentialsResponse",
    "holdfast.v1.UnwrapResponse",
    // Transit plaintexts and keys.
    "holdfast.v1.PlainText",
    "holdfast.v1.OpenedText",
    "holdfast.v1.SignedText",
    "holdfast.v1.DataKeyResponse",
    "holdfast.v1.ExportedKey",
    "holdfast.v1.BackupTransitKeyResponse",
    "holdfast.v1.RestoreTransitKeyRequest",
    // Keys and passwords for SSH.
    "holdfast.v1.PutSshAuthorityRequest",
    "holdfast.v1.SshCertificate",
    "holdfast.v1.CreateSshPasswordResponse",
    "holdfast.v1.UseSshPasswordRequest",
    // Private keys of certificates.
    "holdfast.v1.CreatePkiResponse",
    "holdfast.v1.ImportPkiRequest",
    "holdfast.v1.IssuedCertificate",
    // The targets, headers and bodies of proxied requests.
    "holdfast.v1.ProxyCallRequest",
    "holdfast.v1.ProxyRequestHead",
    "holdfast.v1.ProxyCallResponse",
    "holdfast.v1.ProxyHeader",
];
