//! The HTTP/2 frame headers in which the client looks for pings.

#[path = "../../../../proto/client/src/ping_finder.rs"]
mod ping_finder;

use crate::input::Input;
use ping_finder::PingFinder;

/// The input is a read size, then the bytes of a connection. The result must not depend on how they are split.
pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let read_bytes = usize::from(input.byte()) + 1;
    for new_finder in [PingFinder::for_pings, PingFinder::for_acks] {
        let mut whole = new_finder();
        let mut bytewise = new_finder();
        for read in input.0.chunks(read_bytes) {
            let found = read.chunks(1).filter(|byte| bytewise.scan(byte)).count();
            assert_eq!(whole.scan(read), found > 0, "the size of the reads changes the result");
        }
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![
        b"\x07PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x08\x06\0\0\0\0\0abcdefgh".to_vec(),
        b"\xff\0\0\x02\0\0\0\0\0\x01ab\0\0\x08\x06\x01\0\0\0\0abcdefgh".to_vec(),
    ]
}
