//! Values that their document declares to be secret, whatever their key is: Kubernetes Secrets, Terraform state and parameters.
//!
//! Documents are recognized by their content, so they are also found in backups and in the output of commands.

use std::{ops::Range, sync::LazyLock};

use memchr::memmem::Finder;

use crate::{
    credential, decode,
    limits::SENSITIVE_ATTRIBUTES,
    names::{self, Kind},
    outline::{Node, Outline},
    randomness::{is_placeholder, is_random, is_wordy},
    report::Confidence,
    rules::{KUBERNETES_SECRET, SECURE_PARAMETER, TERRAFORM_SECRET},
};

/// The attributes that hold the value of a resource such as `random_password` or `azurerm_key_vault_secret`.
const PAYLOAD_ATTRIBUTES: [&[u8]; 6] = [b"result", b"value", b"plaintext_value", b"plaintext", b"payload", b"data"];

/// A value in a document.
pub(crate) struct DeclaredSecret {
    pub(crate) rule: (&'static str, &'static str),
    pub(crate) confidence: Confidence,
    pub(crate) span: Range<usize>,
    /// Decoded, so that the fingerprint does not depend on the encoding.
    pub(crate) value: Vec<u8>,
    pub(crate) is_base64: bool,
}

pub(crate) fn find(text: &[u8]) -> Vec<DeclaredSecret> {
    let mut found = Vec::new();
    if !has_marker(text) {
        return found;
    }
    for node in Outline::parse(text).nodes() {
        if node.field(b"kind") == b"Secret" {
            kubernetes_secret(node, &mut found);
        } else if node.field(b"kind") == b"SecretList" {
            members(node, b"items").for_each(|item| kubernetes_secret(item, &mut found));
        } else if node.field(b"type").eq_ignore_ascii_case(b"SecureString") {
            found.extend(node.child(b"value").or(node.child(b"defaultValue")).and_then(|value| plain(SECURE_PARAMETER, value)));
        } else if node.field(b"sensitive") == b"true" {
            found.extend(node.child(b"value").into_iter().flat_map(sensitive_values));
        } else if matches!(node.field(b"mode"), b"managed" | b"data") {
            terraform_resource(node, &mut found);
        }
    }
    found
}

/// Whether the text is worth parsing.
fn has_marker(text: &[u8]) -> bool {
    static KIND: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("Secret"));
    static OTHERS: LazyLock<[Finder<'_>; 4]> =
        LazyLock::new(|| ["\"instances\"", "sensitive\"", "\"sensitive_", "ecureString"].map(Finder::new));
    let follows_kind = |at: usize| {
        let gap = text[..at].iter().rev().take_while(|byte| b"\"': \t".contains(byte)).count();
        text[..at - gap].ends_with(b"kind")
    };
    KIND.find_iter(text).any(follows_kind) || OTHERS.iter().any(|marker| marker.find(text).is_some())
}

fn kubernetes_secret(secret: Node<'_>, found: &mut Vec<DeclaredSecret>) {
    let values =
        |section: &[u8]| members(secret, section).filter(|entry| !names::is_metadata(entry.key())).filter_map(single_line);
    found.extend(values(b"data").filter_map(encoded));
    found.extend(values(b"stringData").filter_map(|value| plain(KUBERNETES_SECRET, value)));
}

/// The value beside the key, or on the next line. A longer one is a file, which the other rules search.
fn single_line(entry: Node<'_>) -> Option<Node<'_>> {
    let mut lines = entry.children();
    match (lines.next(), lines.next()) {
        (None, _) => Some(entry),
        (Some(line), None) if line.key().is_empty() => Some(line),
        _ => None,
    }
}

/// A resource in a state file, or in the output of `terraform show -json` for a state or a plan.
fn terraform_resource(resource: Node<'_>, found: &mut Vec<DeclaredSecret>) {
    let kind = resource.field(b"type");
    let holds_secret = names::words(kind).iter().any(|word| word == "secret" || word == "password")
        || names::classify(resource.field(b"name"))
            .is_some_and(|kind| matches!(kind, Kind::Password | Kind::Secret | Kind::Token));
    let layouts: [(&[u8], &[u8]); 4] = [
        (b"attributes", b"sensitive_attributes"),
        (b"values", b"sensitive_values"),
        (b"before", b"before_sensitive"),
        (b"after", b"after_sensitive"),
    ];
    for instance in members(resource, b"instances").chain(resource.child(b"change")).chain([resource]) {
        for (attributes, marks) in layouts.iter().filter_map(|(key, marks)| Some((instance.child(key)?, *marks))) {
            if kind == b"random_password" {
                found.extend(attributes.child(b"result").and_then(generated));
            // The AWS provider marks every parameter as sensitive. `SecureString` has a rule of its own.
            } else if kind != b"aws_ssm_parameter" {
                let payload = attributes.children().filter(|one| holds_secret && PAYLOAD_ATTRIBUTES.contains(&one.key()));
                let marked = members(instance, marks).take(SENSITIVE_ATTRIBUTES).filter_map(|mark| marked(attributes, mark));
                let mut secrets: Vec<Node<'_>> = payload.chain(marked).collect();
                secrets.sort_by_key(|secret| secret.position());
                secrets.dedup_by_key(|secret| secret.position());
                found.extend(secrets.into_iter().flat_map(sensitive_values));
            }
        }
    }
}

/// The attribute that a mark selects. A mark is `"name": true`, or a path of names and indices.
fn marked<'a>(attributes: Node<'a>, mark: Node<'a>) -> Option<Node<'a>> {
    if !mark.key().is_empty() {
        return attributes.child(mark.key()).filter(|_| mark.value() == b"true");
    }
    mark.children().try_fold(attributes, |parent, step| {
        let selector = step.child(b"value")?;
        let selector = selector.child(b"value").unwrap_or(selector).value();
        parent.child(selector).or_else(|| parent.children().nth(str::from_utf8(selector).ok()?.parse().ok()?))
    })
}

fn sensitive_values(node: Node<'_>) -> impl Iterator<Item = DeclaredSecret> {
    node.subtree()
        .filter(|one| !one.value().is_empty() && !names::is_metadata(one.key()))
        .filter_map(|one| plain(TERRAFORM_SECRET, one))
}

fn members<'a>(node: Node<'a>, key: &[u8]) -> impl Iterator<Item = Node<'a>> + use<'a> {
    node.child(key).into_iter().flat_map(Node::children)
}

fn plain(rule: (&'static str, &'static str), node: Node<'_>) -> Option<DeclaredSecret> {
    let value = unescaped(node.value());
    Some(DeclaredSecret { rule, confidence: evaluate(&value)?, span: node.span(), value, is_base64: false })
}

/// A generated password may have so many symbols that it looks like code.
fn generated(node: Node<'_>) -> Option<DeclaredSecret> {
    let value = Some(unescaped(node.value())).filter(|value| value.len() >= 8 && !is_placeholder(value))?;
    Some(DeclaredSecret { rule: TERRAFORM_SECRET, confidence: Confidence::Medium, span: node.span(), value, is_base64: false })
}

fn encoded(node: Node<'_>) -> Option<DeclaredSecret> {
    let text = node.value();
    if !text.len().is_multiple_of(4) || !text.iter().all(|byte| decode::is_base64(*byte) || *byte == b'=') {
        return plain(KUBERNETES_SECRET, node);
    }
    let bytes = decode::base64(text);
    let (value, confidence) = match str::from_utf8(&bytes) {
        Ok(_) => (bytes.trim_ascii().to_vec(), evaluate(bytes.trim_ascii())?),
        // The sizes of symmetric keys.
        Err(_) if (16..=128).contains(&bytes.len()) && is_random(text) => (bytes, Confidence::Medium),
        Err(_) => return None,
    };
    Some(DeclaredSecret { rule: KUBERNETES_SECRET, confidence, span: node.span(), value, is_base64: true })
}

/// Terraform writes `&`, `<` and `>` as JSON escapes.
fn unescaped(text: &[u8]) -> Vec<u8> {
    serde_json::from_slice::<String>(&[b"\"", text, b"\""].concat()).map_or_else(|_| text.to_vec(), String::into_bytes)
}

/// These documents also hold settings, such as `orders-replica-2`, that would pass for a password under a key that says so.
fn evaluate(value: &[u8]) -> Option<Confidence> {
    let confidence = credential::evaluate(Kind::Password, value)?;
    let has_symbol = value.iter().any(|byte| b"!#$%&*+?@^~".contains(byte));
    let has_random_part = value.split(|byte| !byte.is_ascii_alphanumeric()).any(|part| part.len() >= 10 && !is_wordy(part));
    let is_mixed_case = value.iter().any(u8::is_ascii_lowercase) && value.iter().any(u8::is_ascii_uppercase);
    Some(if has_symbol || has_random_part || is_mixed_case && !is_wordy(value) { confidence } else { Confidence::Low })
}
