//! All members compare the digest of the state, whatever their release.

use node_domain::record::Digest;
use proto_record::codec::{self, Kind};

#[test]
fn what_a_row_adds_never_drifts_and_an_idle_digest_stays_as_it_is() {
    let mut digest = Digest::default();
    digest.add(7, &("a row", 300_u64));
    let mut hasher = blake3::Hasher::new_derive_key("holdfast/v1/state-row");
    hasher.update(&[7]).update(&codec::encode(Kind::Row, &("a row", 300_u64)));
    assert_eq!(digest.bytes(), *hasher.finalize().as_bytes());
    let lanes: Vec<u64> =
        digest.bytes().chunks(8).map(|lane| lane.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte))).collect();
    let [one, two, three, four] = lanes[..] else { panic!("{lanes:?}") };
    assert_eq!(codec::encode(Kind::Row, &digest), codec::encode(Kind::Row, &[one, two, three, four]), "as snapshots have it");
    let noted = digest.add_cached(8, &"another");
    digest.subtract_cached(8, &"what is known is not hashed", &noted);
    assert_eq!(digest.bytes(), *hasher.finalize().as_bytes());
    let mut idle = Digest::disabled();
    idle.add(7, &"a row");
    assert_eq!(idle.bytes(), [0; 32]);
}
