//! Receives a change, with the keyed hashes by which the leader recognizes its other attempts.

use super::{Asked, Call, Caller, ServiceContext};
use node_domain::operation::Operation;

impl ServiceContext {
    /// Takes a call in that changes something: the same id with another content is not the same request.
    pub fn receive_change<T: prost::Message + Asked>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (caller, message) = self.receive(call, operation);
        (self.fingerprinted(caller, &message), message)
    }

    /// As `receive_change`, for what holds a password: `without` takes it out, so that no fast hash of it is kept in log and receipts.
    pub fn receive_secretive<T: prost::Message + Clone + Asked>(
        &self,
        call: Call<T>,
        operation: Operation,
        without: impl FnOnce(&mut T),
    ) -> (Caller, T) {
        // A corrected password is another request. The token's text is stored nowhere, so a hash that includes it reveals nothing.
        let token = call.bearer_token().map(|token| zeroize::Zeroizing::new(token.to_owned()));
        let (mut caller, message) = self.receive(call, operation);
        if let Some(token) = token {
            self.identify(&mut caller, &[token.as_bytes(), &zeroize::Zeroizing::new(message.encode_to_vec())]);
        }
        let mut rest = message.clone();
        without(&mut rest);
        (self.fingerprinted(caller, &rest), message)
    }

    fn fingerprinted<T: prost::Message>(&self, mut caller: Caller, message: &T) -> Caller {
        // Two methods may take the same message: which one was called is part of what was asked. Nodes of earlier releases have patches
        // under this number, and the same request may come to them and to this one.
        let operation = match caller.operation {
            Operation::SecretPatch => Operation::SecretSetMetadata,
            operation => operation,
        };
        let mut asked = zeroize::Zeroizing::new(Vec::<u8>::with_capacity(size_of::<u16>() + message.encoded_len()));
        asked.extend_from_slice(&(operation as u16).to_be_bytes());
        message.encode(&mut *asked).expect("a vector takes every byte");
        caller.ask.fingerprint = self.sealing.fingerprint(&asked);
        if caller.edit.is_some() {
            self.identify(&mut caller, &[&asked]);
        }
        caller
    }

    /// Identifies a request by more than its fingerprint covers, unless an outer call has done so. A confirmed edit is another request than
    /// the unconfirmed one.
    fn identify(&self, caller: &mut Caller, content: &[&[u8]]) {
        let options = caller.edit.as_ref().map(|edit| prost::Message::encode_to_vec(&edit.options)).unwrap_or_default();
        let call: [&[u8]; 3] = [&caller.ask.request, caller.operation.word().as_bytes(), &options];
        let whole = zeroize::Zeroizing::new([&call[..], content].concat().join(&0));
        caller.attempt.request_hash.get_or_insert_with(|| self.sealing.fingerprint(&whole));
    }
}
