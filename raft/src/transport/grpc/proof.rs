//! The exchange of membership proofs, between the TLS handshake and HTTP/2.
//!
//! ```text
//! client → server: level u32 | length u16 | proof
//! server → client: level u32 | length u16 | proof        length 0: the client was rejected
//! ```
//! Each proof answers a challenge from the TLS exporter, bound to the connection, the direction and both node ids. So it cannot
//! be replayed, and no state is needed. ALPN negotiates whether the [levels](super::level) are sent.

use std::{io, sync::Arc};

use rustls::{ClientConnection, ServerConnection};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Bytes of a challenge.
pub const CHALLENGE_BYTES: usize = 32;
/// The longest proof that is read.
pub const PROOF_BYTES_MAX: usize = 4096;

const LABEL: &[u8] = b"EXPORTER-holdfast-ring-1";

/// The challenge that a proof must answer.
pub type Challenge = [u8; CHALLENGE_BYTES];

/// Creates and verifies proofs of cluster membership.
pub trait Proof: Send + Sync + 'static {
    /// Returns this node's response to `challenge`: 1 to [`PROOF_BYTES_MAX`] bytes.
    fn prove(&self, challenge: &Challenge) -> Vec<u8>;

    /// Verifies a peer's `response` to `challenge`.
    ///
    /// # Errors
    /// The reason, phrased to follow "node 2 is not accepted: ".
    fn verify(&self, challenge: &Challenge, response: &[u8]) -> Result<(), String>;
}

/// The peer has a valid certificate, but one side rejected the other's membership proof or release.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotAccepted {
    #[error("node {0} is not accepted: {1}")]
    ByThisNode(u64, String),
    #[error("node {0} rejected this node's proof of membership or its release: see its log")]
    ByPeer(u64),
}

impl NotAccepted {
    pub(super) fn by_this_node(peer: u64, why: impl Into<String>) -> io::Error {
        io::Error::new(io::ErrorKind::PermissionDenied, NotAccepted::ByThisNode(peer, why.into()))
    }

    fn by_peer(peer: u64) -> io::Error {
        io::Error::new(io::ErrorKind::PermissionDenied, NotAccepted::ByPeer(peer))
    }
}

/// The challenges for both ends of one connection.
pub(super) struct Challenges {
    client: Challenge,
    server: Challenge,
}

impl Challenges {
    /// Derives the challenges on the client, node `from`.
    pub(super) fn on_client(connection: &ClientConnection, from: u64, to: u64) -> io::Result<Challenges> {
        Challenges::derive(from, to, |context| connection.export_keying_material([0; CHALLENGE_BYTES], LABEL, Some(context)))
    }

    /// Derives the challenges on the server, node `to`.
    pub(super) fn on_server(connection: &ServerConnection, from: u64, to: u64) -> io::Result<Challenges> {
        Challenges::derive(from, to, |context| connection.export_keying_material([0; CHALLENGE_BYTES], LABEL, Some(context)))
    }

    fn derive(from: u64, to: u64, export: impl Fn(&[u8]) -> Result<Challenge, rustls::Error>) -> io::Result<Challenges> {
        let challenge = |side: u8| {
            let context = [&[side][..], &from.to_be_bytes(), &to.to_be_bytes()].concat();
            export(&context).map_err(io::Error::other)
        };
        Ok(Challenges { client: challenge(1)?, server: challenge(2)? })
    }
}

/// Sends this node's level and proof, then verifies the server's proof. Returns the server's level, if levels are sent.
pub(super) async fn exchange_as_client(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    proof: &Arc<dyn Proof>,
    challenges: &Challenges,
    own_level: Option<u32>,
    peer: u64,
) -> io::Result<Option<u32>> {
    write(stream, own_level, &proof.prove(&challenges.client)).await?;
    let (level, response) = read(stream, own_level.is_some(), peer).await?;
    if response.is_empty() {
        return Err(NotAccepted::by_peer(peer));
    }
    proof.verify(&challenges.server, &response).map_err(|why| NotAccepted::by_this_node(peer, why))?;
    Ok(level)
}

/// Verifies the client's proof and level, and only then sends this node's proof. Returns the client's level, if levels are sent.
pub(super) async fn exchange_as_server(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    proof: &Arc<dyn Proof>,
    challenges: &Challenges,
    own_level: Option<u32>,
    peer: u64,
    check_level: impl FnOnce(Option<u32>) -> Result<(), String>,
) -> io::Result<Option<u32>> {
    let (level, response) = read(stream, own_level.is_some(), peer).await?;
    if let Err(why) = proof.verify(&challenges.client, &response).and_then(|()| check_level(level)) {
        // Best effort: lets the peer log the rejection.
        let _ = write(stream, own_level, &[]).await;
        let _ = stream.shutdown().await;
        return Err(NotAccepted::by_this_node(peer, why));
    }
    write(stream, own_level, &proof.prove(&challenges.server)).await?;
    Ok(level)
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), level: Option<u32>, response: &[u8]) -> io::Result<()> {
    let length = u16::try_from(response.len()).map_err(io::Error::other)?;
    let level = level.map_or_default(|level| level.to_be_bytes().to_vec());
    stream.write_all(&[&level[..], &length.to_be_bytes(), response].concat()).await?;
    stream.flush().await
}

async fn read(stream: &mut (impl AsyncRead + Unpin), has_level: bool, peer: u64) -> io::Result<(Option<u32>, Vec<u8>)> {
    let level = if has_level { Some(stream.read_u32().await?) } else { None };
    let length = usize::from(stream.read_u16().await?);
    if length > PROOF_BYTES_MAX {
        return Err(NotAccepted::by_this_node(
            peer,
            format!("its proof of membership has {length} bytes; the limit is {PROOF_BYTES_MAX}"),
        ));
    }
    let mut response = vec![0; length];
    stream.read_exact(&mut response).await?;
    Ok((level, response))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proptest::prelude::*;

    /// Whoever knows a word answers with it and the challenge.
    struct Word(u8);

    impl Proof for Word {
        fn prove(&self, challenge: &Challenge) -> Vec<u8> {
            [&[self.0], &challenge[..]].concat()
        }

        fn verify(&self, challenge: &Challenge, shown: &[u8]) -> Result<(), String> {
            if shown == self.prove(challenge) { Ok(()) } else { Err("it says another word".to_owned()) }
        }
    }

    const CHALLENGES: Challenges = Challenges { client: [1; CHALLENGE_BYTES], server: [2; CHALLENGE_BYTES] };

    fn word(word: u8) -> Arc<dyn Proof> {
        Arc::new(Word(word))
    }

    /// What node 1, which knows `own`, makes of a caller that sends `bytes` and waits; and what it sends back.
    fn answered(own: u8, bytes: &[u8]) -> (Option<io::Result<Option<u32>>>, Vec<u8>) {
        let (mut here, mut there) = tokio::io::duplex(2 * PROOF_BYTES_MAX);
        there.write_all(bytes).now_or_never().expect("there is room").expect("nobody has closed it");
        let outcome = exchange_as_server(&mut here, &word(own), &CHALLENGES, None, 2, |_| Ok(())).now_or_never();
        drop(here);
        let mut back = Vec::new();
        there.read_to_end(&mut back).now_or_never().expect("it is closed").expect("it can be read");
        (outcome, back)
    }

    fn frame(shown: &[u8]) -> Vec<u8> {
        [&u16::try_from(shown.len()).unwrap().to_be_bytes(), shown].concat()
    }

    #[tokio::test]
    async fn both_sides_know_the_word_or_neither_goes_on() {
        for (caller, called, accepted) in [(7, 7, true), (7, 8, false)] {
            let (mut one, mut other) = tokio::io::duplex(PROOF_BYTES_MAX);
            let caller = word(caller);
            let called = word(called);
            let (calls, answers) = tokio::join!(
                exchange_as_client(&mut one, &caller, &CHALLENGES, Some(20), 2),
                exchange_as_server(&mut other, &called, &CHALLENGES, Some(21), 1, |_| Ok(()))
            );
            assert_eq!((calls.ok(), answers.ok()), (accepted.then_some(Some(21)), accepted.then_some(Some(20))));
        }
    }

    #[test]
    fn what_was_shown_cannot_be_shown_back() {
        let (mut here, mut there) = tokio::io::duplex(PROOF_BYTES_MAX);
        // The node that was called knows no word, and sends back what it was shown.
        let own = frame(&Word(7).prove(&CHALLENGES.client));
        there.write_all(&own).now_or_never().unwrap().unwrap();
        let refused = exchange_as_client(&mut here, &word(7), &CHALLENGES, None, 2).now_or_never().unwrap().unwrap_err();
        assert_eq!(refused.to_string(), "node 2 is not accepted: it says another word");
    }

    #[test]
    fn a_rejected_peer_receives_only_the_rejection() {
        let (outcome, back) = answered(7, &frame(&Word(8).prove(&CHALLENGES.client)));
        assert_eq!(outcome.unwrap().unwrap_err().to_string(), "node 2 is not accepted: it says another word");
        assert_eq!(back, [0, 0]);
    }

    proptest! {
        /// Short, long, cut off or made up: nobody gets in, nothing panics, and nothing of this node's proof is shown.
        #[test]
        fn no_bytes_but_a_proof_are_accepted(bytes in prop::collection::vec(any::<u8>(), 0..PROOF_BYTES_MAX + 64), framed: bool) {
            let bytes = if framed { frame(&bytes) } else { bytes };
            let (outcome, back) = answered(7, &bytes);
            // It waits for the rest of what was announced: for how long is for the peer port to say.
            prop_assert!(outcome.is_none_or(|outcome| outcome.is_err()));
            prop_assert!(back.is_empty() || back == [0, 0]);
        }

        #[test]
        fn a_proof_that_is_cut_off_is_waited_for(cut in 0..35_usize) {
            let whole = frame(&Word(7).prove(&CHALLENGES.client));
            let (outcome, back) = answered(7, &whole[..cut]);
            prop_assert!(outcome.is_none() && back.is_empty());
        }
    }
}
