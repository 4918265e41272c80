//! Fingerprints mutating requests with keyed hashes, by which the leader recognizes retries.

use super::{Call, Caller, RequestScope, ServiceContext};
use node_domain::operation::Operation;
use storage_crypto::secret_bytes::SecretBytes;

impl ServiceContext {
    /// Like `receive`, for a mutating call. Adds a fingerprint, so that the same id with different content is not treated as a
    /// retry.
    pub fn receive_change<T: prost::Message + RequestScope>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (caller, message) = self.receive(call, operation);
        (self.add_fingerprint(caller, &message), message)
    }

    /// Like `receive_change`, for a message with a password. `redact` removes it, so that no fast hash of it is stored in the log
    /// or in receipts.
    pub fn receive_sensitive<T: prost::Message + Clone + RequestScope>(
        &self,
        call: Call<T>,
        operation: Operation,
        redact: impl FnOnce(&mut T),
    ) -> (Caller, T) {
        // The request hash includes the password, so that a corrected password is not taken for a retry. It also includes the
        // token's text, which is stored nowhere, so it cannot be used to guess the password.
        let token = call.bearer_token().map(|token| zeroize::Zeroizing::new(token.to_owned()));
        let (mut caller, message) = self.receive(call, operation);
        if let Some(token) = token {
            self.set_request_hash(&mut caller, &[token.as_bytes(), &zeroize::Zeroizing::new(message.encode_to_vec())]);
        }
        let mut redacted = message.clone();
        redact(&mut redacted);
        (self.add_fingerprint(caller, &redacted), message)
    }

    fn add_fingerprint<T: prost::Message>(&self, mut caller: Caller, message: &T) -> Caller {
        // Two methods may share a message type, so the operation is part of the fingerprint. Earlier releases fingerprint a patch
        // as `SecretSetMetadata`, and retries of one request may reach both old and new nodes.
        let operation = match caller.operation {
            Operation::SecretPatch => Operation::SecretSetMetadata,
            operation => operation,
        };
        let mut encoded = Vec::with_capacity(size_of::<u16>() + message.encoded_len());
        encoded.extend_from_slice(&(operation as u16).to_be_bytes());
        message.encode(&mut encoded).expect("a vector takes every byte");
        let encoded = SecretBytes::from(encoded);
        caller.meta.fingerprint = self.barrier.fingerprint(encoded.expose());
        if caller.edit.as_ref().is_some_and(|edit| !edit.is_direct) {
            self.set_request_hash(&mut caller, &[encoded.expose()]);
        }
        caller
    }

    /// Sets the request hash, which covers more than the fingerprint, unless an outer call has set it. It includes the edit
    /// options, so that a confirmed edit is not taken for a retry of the unconfirmed one.
    fn set_request_hash(&self, caller: &mut Caller, content: &[&[u8]]) {
        let options = caller.edit.as_ref().map(|edit| prost::Message::encode_to_vec(&edit.options)).unwrap_or_default();
        let call: [&[u8]; 3] = [&caller.meta.request, caller.operation.word().as_bytes(), &options];
        let whole = zeroize::Zeroizing::new([&call[..], content].concat().join(&0));
        caller.attempt.request_hash.get_or_insert_with(|| self.barrier.fingerprint(&whole));
    }
}
