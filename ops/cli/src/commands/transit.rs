//! `holdfast transit`.

use bytes::Bytes;
use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    documents::node::Node,
    exit::{Doing, Exit, Failure},
    input,
    output::{Format, mask::harmless_lines, table, time},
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

/// Keys that encrypt and sign, and never leave.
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
    Show {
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
    Encrypt(Given),
    /// Decrypt a ciphertext.
    #[command(after_help = DECRYPT_EXAMPLES)]
    Decrypt(Given),
    /// Sign data.
    #[command(after_help = SIGN_EXAMPLES)]
    Sign(Sign),
    /// Verify a signature; exits 6 if it is not valid.
    #[command(after_help = VERIFY_EXAMPLES)]
    Verify {
        #[command(flatten)]
        signed: Sign,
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
    #[arg(long, value_name = "DURATION", value_parser = time::parse_bound_ms)]
    rotate_every: Option<u64>,
}

/// What a key is used on.
#[derive(Args)]
pub(crate) struct Given {
    /// Name of the key.
    name: String,
    /// Where to read the input: @FILE, or - for standard input.
    #[arg(value_name = "FROM")]
    from: String,
    /// The context for a derived key; use the same one to encrypt and decrypt.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    context: String,
}

/// What is signed, and how.
#[derive(Args)]
pub(crate) struct Sign {
    #[command(flatten)]
    given: Given,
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
            Command::Show { name } => show(session, name).await,
            Command::Rotate { name } => rotate(session, name).await,
            Command::Encrypt(given) => encrypt(session, given).await,
            Command::Decrypt(given) => decrypt(session, given).await,
            Command::Sign(signed) => sign(session, signed).await,
            Command::Verify { signed, signature } => verify(session, signed, &signature).await,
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
        let key = key.doing(|| format!("create the key {}", self.name))?;
        session.out.done(&document(&key), &format!("created the key {} of type {}", key.name, key.r#type))
    }
}

async fn list(session: &Session, prefix: String) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::ListTransitKeysRequest { environment: environment.clone(), prefix };
    let answer = session.client().await?.transit().list(request).await;
    let answer = answer.doing(|| format!("list the transit keys of {environment}"))?;
    session.out.show(&json!({ "keys": answer.names, "index": answer.index }), |out| {
        table::rows(out, &["KEY"], answer.names.iter().map(|name| [name.clone()]))
    })
}

async fn show(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::TransitKeyRequest { environment: session.environment()?, name: name.clone() };
    let key = session.client().await?.transit().get(request).await.doing(|| format!("show the key {name}"))?;
    session.out.show(&document(&key), |out| {
        let every = if key.rotate_every_ms == 0 { String::new() } else { time::span(key.rotate_every_ms) };
        let facts = [
            ("name", key.name.clone()),
            ("type", key.r#type.clone()),
            ("derived", if key.derived { "yes".to_owned() } else { String::new() }),
            ("new version every", every),
            ("decrypts from", format!("v{}", key.min_decryption_version)),
        ];
        table::facts(out, facts)?;
        let row = |version: &v1::TransitKeyVersion| [format!("v{}", version.version), time::local(version.created_at_ms)];
        table::rows(out, &["VERSION", "CREATED"], key.versions.iter().map(row))?;
        let newest = key.versions.last().map(|version| version.public_key.trim()).unwrap_or_default();
        if newest.is_empty() { Ok(()) } else { writeln!(out, "{newest}") }
    })
}

async fn rotate(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::TransitKeyRequest { environment: session.environment()?, name: name.clone() };
    let key = session.client().await?.transit().rotate(request).await.doing(|| format!("rotate the key {name}"))?;
    session.out.done(&document(&key), &format!("the key {name} is at v{}", key.newest_version))
}

impl Given {
    /// The bytes that are encrypted or signed.
    fn text(&self) -> Result<Bytes, Failure> {
        Ok(Bytes::from_owner(input::bytes_from(&self.from, "text")?))
    }

    fn context(&self) -> Bytes {
        Bytes::copy_from_slice(self.context.as_bytes())
    }
}

async fn encrypt(session: &Session, given: Given) -> Result<(), Failure> {
    let item = v1::PlainText { text: given.text()?, context: given.context(), ..Default::default() };
    let request = v1::EncryptRequest { environment: session.environment()?, name: given.name.clone(), items: vec![item] };
    let doing = || format!("encrypt with the key {}", given.name);
    let answer = session.client().await?.transit().encrypt(request).await.doing(doing)?;
    let sealed = answer.items.into_iter().next().unwrap_or_default();
    refused(&sealed.error, doing)?;
    let shown = json!({ "ciphertext": sealed.ciphertext, "key_version": sealed.key_version });
    show_text(session, &sealed.ciphertext, &shown)
}

async fn decrypt(session: &Session, given: Given) -> Result<(), Failure> {
    let ciphertext = input::text(&given.from)?.trim().to_owned();
    let item = v1::SealedText { ciphertext, context: given.context(), ..Default::default() };
    let request = v1::DecryptRequest { environment: session.environment()?, name: given.name.clone(), items: vec![item] };
    let doing = || format!("decrypt with the key {}", given.name);
    let answer = session.client().await?.transit().decrypt(request).await.doing(doing)?;
    let opened = answer.items.into_iter().next().unwrap_or_default();
    refused(&opened.error, doing)?;
    let plain = Plain::bytes(opened.text);
    if session.out.format_of_value() == Format::Raw {
        return session.out.raw(&plain.raw());
    }
    let shown = Node::from(&json!({})).with("text", plain.node());
    session.out.show_values(shown, |out| writeln!(out, "{}", harmless_lines(&plain.readable())))
}

impl Sign {
    /// The request to sign, or to see whether `signature` is right.
    fn request(&self, session: &Session, signature: String) -> Result<v1::SignRequest, Failure> {
        let item = v1::SignedText { text: self.given.text()?, context: self.given.context(), signature };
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

async fn sign(session: &Session, signed: Sign) -> Result<(), Failure> {
    let request = signed.request(session, String::new())?;
    let doing = || format!("sign with the key {}", signed.given.name);
    let answer = session.client().await?.transit().sign(request).await.doing(doing)?;
    let made = answer.items.into_iter().next().unwrap_or_default();
    refused(&made.error, doing)?;
    show_text(session, &made.signature, &json!({ "signature": made.signature, "key_version": made.key_version }))
}

async fn verify(session: &Session, signed: Sign, signature: &str) -> Result<(), Failure> {
    let signature = input::text(signature)?.trim().to_owned();
    let request = signed.request(session, signature)?;
    let doing = || format!("verify with the key {}", signed.given.name);
    let answer = session.client().await?.transit().verify(request).await.doing(doing)?;
    let seen = answer.items.into_iter().next().unwrap_or_default();
    refused(&seen.error, doing)?;
    let sentence = if seen.valid { "the signature is valid" } else { "the signature does not match this input and key" };
    session.out.done(&json!({ "valid": seen.valid }), sentence)?;
    if seen.valid { Ok(()) } else { Err(Failure::told(Exit::Conflict)) }
}

/// Each text is answered, or refused, by itself.
fn refused(error: &str, doing: impl FnOnce() -> String) -> Result<(), Failure> {
    if error.is_empty() { Ok(()) } else { Err(Failure::new(Exit::Usage, format!("cannot {}", doing()), error)) }
}

/// A ciphertext or a signature: a pipe gets it alone.
fn show_text(session: &Session, text: &str, shown: &Value) -> Result<(), Failure> {
    if session.out.format_of_value() == Format::Raw {
        return session.out.text(text);
    }
    session.out.show(shown, |out| writeln!(out, "{text}"))
}

fn document(key: &v1::TransitKey) -> Value {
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
