//! `holdfast transit`.

use bytes::Bytes;
use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    documents::node::Node,
    exit::{ErrorContext, Exit, Failure},
    input,
    output::{Format, mask::sanitize_lines, table, time},
    settings::Session,
    value::Plain,
};

const CREATE_EXAMPLES: &str = "\
Examples:
  holdfast transit create cards -e production
  holdfast transit create releases -e production --type ed25519
  holdfast transit create sessions -e production --rotate-every 30d";

const ENCRYPT_EXAMPLES: &str = "\
Examples:
  holdfast transit encrypt cards @order.json > order.sealed
  generate-key | holdfast transit encrypt cards -

The input can be at most 1 MiB. Encrypt larger files with another tool, and encrypt their key here.";

const DECRYPT_EXAMPLES: &str = "\
Examples:
  holdfast transit decrypt cards @order.sealed > order.json
  psql -Atc 'SELECT card FROM orders LIMIT 1' | holdfast transit decrypt cards -";

const SIGN_EXAMPLES: &str = "\
Examples:
  holdfast transit sign releases @app.tar > app.tar.sig
  openssl dgst -sha256 -binary disk.img | holdfast transit sign images - --prehashed > disk.img.sig";

const VERIFY_EXAMPLES: &str = "\
Examples:
  holdfast transit verify releases @app.tar --signature app.tar.sig";

/// The subcommands of `holdfast transit` (encryption as a service).
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a transit key.
    Create(Create),
    /// List the keys of an environment.
    #[command(after_help = "Examples:\n  holdfast transit list -e production")]
    List {
        /// List only keys whose names start with this prefix.
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
    },
    /// Show a key's settings, versions and public keys.
    #[command(after_help = "Examples:\n  holdfast transit get releases -e production -o json")]
    Get {
        /// The name.
        name: String,
    },
    /// Add a key version for all new encryption and signing. Older versions still decrypt and verify.
    #[command(after_help = "Examples:\n  holdfast transit rotate cards -e production")]
    Rotate {
        /// The name.
        name: String,
    },
    /// Encrypt data.
    #[command(after_help = ENCRYPT_EXAMPLES)]
    Encrypt(InputArgs),
    /// Decrypt a ciphertext.
    #[command(after_help = DECRYPT_EXAMPLES)]
    Decrypt(InputArgs),
    /// Sign data.
    #[command(after_help = SIGN_EXAMPLES)]
    Sign(SignArgs),
    /// Verify a signature; exits 6 if it is not valid.
    #[command(after_help = VERIFY_EXAMPLES)]
    Verify {
        #[command(flatten)]
        signed: SignArgs,
        /// The file that holds the signature.
        #[arg(long, value_name = "FILE")]
        signature: String,
    },
}

/// A new key.
#[derive(Args)]
#[command(after_help = CREATE_EXAMPLES)]
pub(crate) struct Create {
    /// Name of the key, such as cards. Policies address it by paths such as transit/encrypt/cards.
    name: String,
    /// aes256-gcm96, aes128-gcm96 or chacha20-poly1305 to encrypt; ed25519, ecdsa-p256, ecdsa-p384 or ecdsa-p521 to sign; rsa-2048,
    /// rsa-3072 or rsa-4096 for both.
    #[arg(long = "type", value_name = "TYPE", default_value = "aes256-gcm96")]
    kind: String,
    /// Enable key derivation: each use gives a context, from which a separate key is derived.
    #[arg(long)]
    derived: bool,
    /// Rotate the key automatically at this interval.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    rotate_every: Option<u64>,
}

/// The key, the input and the derivation context of an operation.
#[derive(Args)]
pub(crate) struct InputArgs {
    /// Name of the key.
    name: String,
    /// Where to read the input: @FILE, or - for standard input.
    #[arg(value_name = "FROM")]
    from: String,
    /// The context for a derived key; use the same one to encrypt and decrypt.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    context: String,
}

/// The input (`given`) and the algorithm options for signing or verifying.
#[derive(Args)]
pub(crate) struct SignArgs {
    #[command(flatten)]
    given: InputArgs,
    /// The hash that is signed: sha2-256, sha2-384, sha2-512, sha3-256 and others. Ed25519 has its own.
    #[arg(long, default_value = "sha2-256")]
    hash: String,
    /// The input is already a hash.
    #[arg(long)]
    prehashed: bool,
    /// The RSA signature scheme: pss or pkcs1v15.
    #[arg(long, value_name = "PADDING", default_value = "pss")]
    rsa: String,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create(create) => create.run(session).await,
            Command::List { prefix } => list(session, prefix).await,
            Command::Get { name } => show(session, name).await,
            Command::Rotate { name } => rotate(session, name).await,
            Command::Encrypt(args) => encrypt(session, args).await,
            Command::Decrypt(args) => decrypt(session, args).await,
            Command::Sign(sign_args) => sign(session, sign_args).await,
            Command::Verify { signed: sign_args, signature } => verify(session, sign_args, &signature).await,
        }
    }
}

impl Create {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let request = v1::CreateTransitKeyRequest {
            environment: session.environment()?,
            name: self.name.clone(),
            r#type: self.kind,
            derived: self.derived,
            rotate_every_ms: self.rotate_every.unwrap_or(0),
            ..Default::default()
        };
        let key = session.client().await?.transit().create(request).await;
        let key = key.context(|| format!("create the key {}", self.name))?;
        session.out.done(&to_json(&key), &format!("created the key {} of type {}", key.name, key.r#type))
    }
}

async fn list(session: &Session, prefix: String) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListTransitKeysRequest { environment: environment.clone(), prefix };
    let response = session.client().await?.transit().list(request).await;
    let response = response.context(|| format!("list the transit keys of {environment}"))?;
    session.out.show(&json!({ "keys": response.names, "index": response.index }), |out| {
        table::rows(out, &["KEY"], response.names.iter().map(|name| [name.clone()]))
    })
}

async fn show(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::TransitKeyRequest { environment: session.environment()?, name: name.clone() };
    let key = session.client().await?.transit().get(request).await.context(|| format!("show the key {name}"))?;
    session.out.show(&to_json(&key), |out| {
        let interval = if key.rotate_every_ms == 0 { String::new() } else { time::span(key.rotate_every_ms) };
        let details = [
            ("name", key.name.clone()),
            ("type", key.r#type.clone()),
            ("derived", if key.derived { "yes".to_owned() } else { String::new() }),
            ("new version every", interval),
            ("decrypts from", format!("v{}", key.min_decryption_version)),
        ];
        table::key_values(out, details)?;
        let row = |version: &v1::TransitKeyVersion| [format!("v{}", version.version), time::local(version.created_at_ms)];
        table::rows(out, &["VERSION", "CREATED"], key.versions.iter().map(row))?;
        let newest = key.versions.last().map(|version| version.public_key.trim()).unwrap_or_default();
        if newest.is_empty() { Ok(()) } else { writeln!(out, "{newest}") }
    })
}

async fn rotate(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::TransitKeyRequest { environment: session.environment()?, name: name.clone() };
    let key = session.client().await?.transit().rotate(request).await.context(|| format!("rotate the key {name}"))?;
    session.out.done(&to_json(&key), &format!("the key {name} is at v{}", key.newest_version))
}

impl InputArgs {
    /// Reads the bytes to encrypt or sign.
    fn read_input(&self) -> Result<Bytes, Failure> {
        Ok(Bytes::from_owner(input::read_bytes(&self.from, "text")?))
    }

    fn context(&self) -> Bytes {
        Bytes::copy_from_slice(self.context.as_bytes())
    }
}

async fn encrypt(session: &Session, args: InputArgs) -> Result<(), Failure> {
    let item = v1::PlainText { text: args.read_input()?, context: args.context(), ..Default::default() };
    let request = v1::EncryptRequest { environment: session.environment()?, name: args.name.clone(), items: vec![item] };
    let action = || format!("encrypt with the key {}", args.name);
    let response = session.client().await?.transit().encrypt(request).await.context(action)?;
    let encrypted = response.items.into_iter().next().unwrap_or_default();
    check_item(&encrypted.error, action)?;
    let body = json!({ "ciphertext": encrypted.ciphertext, "key_version": encrypted.key_version });
    show_text(session, &encrypted.ciphertext, &body)
}

async fn decrypt(session: &Session, args: InputArgs) -> Result<(), Failure> {
    let ciphertext = input::read_text(&args.from)?.trim().to_owned();
    let item = v1::SealedText { ciphertext, context: args.context(), ..Default::default() };
    let request = v1::DecryptRequest { environment: session.environment()?, name: args.name.clone(), items: vec![item] };
    let action = || format!("decrypt with the key {}", args.name);
    let response = session.client().await?.transit().decrypt(request).await.context(action)?;
    let decrypted = response.items.into_iter().next().unwrap_or_default();
    check_item(&decrypted.error, action)?;
    let plain = Plain::bytes(decrypted.text);
    if session.out.value_format() == Format::Raw {
        return session.out.for_secret()?.raw(&plain.raw());
    }
    let body = Node::from(&json!({})).with("text", plain.to_node());
    session.out.show_values(body, |out| writeln!(out, "{}", sanitize_lines(&plain.display_text())))
}

impl SignArgs {
    /// Builds the request to sign, or to verify `signature`.
    fn request(&self, session: &Session, signature: String) -> Result<v1::SignRequest, Failure> {
        let item = v1::SignedText { text: self.given.read_input()?, context: self.given.context(), signature };
        Ok(v1::SignRequest {
            environment: session.environment()?,
            name: self.given.name.clone(),
            hash: self.hash.clone(),
            prehashed: self.prehashed,
            signature_algorithm: self.rsa.clone(),
            items: vec![item],
            ..Default::default()
        })
    }
}

async fn sign(session: &Session, sign_args: SignArgs) -> Result<(), Failure> {
    let request = sign_args.request(session, String::new())?;
    let action = || format!("sign with the key {}", sign_args.given.name);
    let response = session.client().await?.transit().sign(request).await.context(action)?;
    let result = response.items.into_iter().next().unwrap_or_default();
    check_item(&result.error, action)?;
    show_text(session, &result.signature, &json!({ "signature": result.signature, "key_version": result.key_version }))
}

async fn verify(session: &Session, sign_args: SignArgs, signature: &str) -> Result<(), Failure> {
    let signature = input::read_text(signature)?.trim().to_owned();
    let request = sign_args.request(session, signature)?;
    let action = || format!("verify with the key {}", sign_args.given.name);
    let response = session.client().await?.transit().verify(request).await.context(action)?;
    let result = response.items.into_iter().next().unwrap_or_default();
    check_item(&result.error, action)?;
    let message = if result.valid { "the signature is valid" } else { "the signature does not match this input and key" };
    session.out.done(&json!({ "valid": result.valid }), message)?;
    if result.valid { Ok(()) } else { Err(Failure::silent(Exit::Conflict)) }
}

/// Fails if a batch item has an error: each item succeeds or fails separately.
fn check_item(error: &str, action: impl FnOnce() -> String) -> Result<(), Failure> {
    if error.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Usage, format!("cannot {}", action()), error)) }
}

/// Prints a ciphertext or a signature. Raw output contains only `text`.
fn show_text(session: &Session, text: &str, body: &Value) -> Result<(), Failure> {
    if session.out.value_format() == Format::Raw {
        return session.out.text(text);
    }
    session.out.show(body, |out| writeln!(out, "{text}"))
}

fn to_json(key: &v1::TransitKey) -> Value {
    let version = |version: &v1::TransitKeyVersion| {
        json!({
            "version": version.version,
            "created": time::utc(version.created_at_ms),
            "public_key": version.public_key,
        })
    };
    json!({
        "environment": key.environment,
        "name": key.name,
        "type": key.r#type,
        "derived": key.derived,
        "exportable": key.exportable,
        "deletion_allowed": key.deletion_allowed,
        "min_decryption_version": key.min_decryption_version,
        "min_encryption_version": key.min_encryption_version,
        "rotate_every_ms": key.rotate_every_ms,
        "newest_version": key.newest_version,
        "versions": key.versions.iter().map(version).collect::<Vec<_>>(),
        "index": key.index,
    })
}
