//! Receives a change, with the keyed hashes by which the leader recognizes its other attempts.

use super::{Call, Caller, RequestScope, ServiceContext};
use node_domain::operation::Operation;

impl ServiceContext {
    /// Takes a call in that changes something: the same id with another content is not the same request.
    pub fn receive_change<T: prost::Message + RequestScope>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (caller, message) = self.receive(call, operation);
        (self.add_fingerprint(caller, &message), message)
    }

    /// As `receive_change`, for what holds a password: `without` takes it out, so that no fast hash of it is kept in log and receipts.
    pub fn receive_sensitive<T: prost::Message + Clone + RequestScope>(
        &self,
        call: Call<T>,
        operation: Operation,
        redact: impl FnOnce(&mut T),
    ) -> (Caller, T) {
        // A corrected password is another request. The token's text is stored nowhere, so a hash that includes it reveals nothing.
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
        // Two methods may take the same message: which one was called is part of what was asked. Nodes of earlier releases have patches
        // under this number, and the same request may come to them and to this one.
        let operation = match caller.operation {
            Operation::SecretPatch => Operation::SecretSetMetadata,
            operation => operation,
        };
        let mut encoded = zeroize::Zeroizing::new(Vec::<u8>::with_capacity(size_of::<u16>() + message.encoded_len()));
        encoded.extend_from_slice(&(operation as u16).to_be_bytes());
        message.encode(&mut *encoded).expect("a vector takes every byte");
        caller.meta.fingerprint = self.barrier.fingerprint(&encoded);
        if caller.edit.is_some() {
            self.set_request_hash(&mut caller, &[&encoded]);
        }
        caller
    }

    /// Identifies a request by more than its fingerprint covers, unless an outer call has done so. A confirmed edit is another request than
    /// the unconfirmed one.
    fn set_request_hash(&self, caller: &mut Caller, content: &[&[u8]]) {
        let options = caller.edit.as_ref().map(|edit| prost::Message::encode_to_vec(&edit.options)).unwrap_or_default();
        let call: [&[u8]; 3] = [&caller.meta.request, caller.operation.word().as_bytes(), &options];
        let whole = zeroize::Zeroizing::new([&call[..], content].concat().join(&0));
        caller.attempt.request_hash.get_or_insert_with(|| self.barrier.fingerprint(&whole));
    }
}
