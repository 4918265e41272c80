//! What callers may take before a token of theirs is known to be valid: small, fixed shares of memory, connections, files, processor time
//! and records, whatever `limits` in the settings says.
//!
//! Callers with a valid token take nothing from them, and a login that succeeds gives back what it took.

pub mod known_networks;
pub mod poll_limit;
pub mod rate_limit;
pub mod slots;
pub mod threads;

use rate_limit::{NetworkLimits, Rate};
use slots::SlotPool;
use std::sync::Arc;
use std::time::Duration;

/// Connections of strangers at a time. Each takes about 50 KiB.
pub const CONNECTIONS_MAX: usize = 768;
/// Connections that wait to be let in. Each takes an open file and about 1 KiB.
pub const WAITING_MAX: usize = 8192;
/// Connections to the port for health.
pub const HEALTH_CONNECTIONS_MAX: usize = 96;
/// How long a stranger's connection may lie idle.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Calls of strangers under way at a time.
pub const CALLS_MAX: usize = 1536;
/// Those of them that take much: streams, and descriptions of the services. Up to 4 MiB that came wait until a stream goes on, and up to
/// 400 KiB of an answer for who reads slowly.
pub const STREAMS_MAX: usize = 24;
/// Bytes that a stranger may send with one call: more than any login needs.
pub const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Fields that a message of these bytes may have, however deep. Each takes up to 0.4 KiB when it is decoded.
pub const FIELDS_MAX: usize = 1024;
/// As `FIELDS_MAX`, for values of JSON.
pub const VALUES_MAX: usize = 256;
/// How long a message may take to arrive.
pub const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an answer may wait until its caller takes it.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Calls without a valid token, in a row or at the same time, after which a connection is closed, once its network has used up `ANSWERS`.
pub const TOKENLESS_CALLS_MAX: u32 = 16;

/// Handshakes, each about 0.3 ms of processor time. A connection that shows a valid token gives its own back.
pub const HANDSHAKES: NetworkLimits = NetworkLimits {
    global: Rate { burst: 1024.0, per_second: 40.0 },
    per_network: Rate { burst: 512.0, per_second: 15.0 },
    reserve: Rate { burst: 128.0, per_second: 20.0 },
    reserve_per_network: Rate { burst: 16.0, per_second: 1.0 },
};

/// Handshakes that a network loses for a connection that was closed because of its calls: they have cost about as much.
pub const CLOSE_PENALTY: f64 = 20.0;

/// Password hashes at normal priority. Each takes about 0.2 s at the default cost, so this rate is a tenth of one processor.
pub const PASSWORD_HASHES: Rate = Rate { burst: 16.0, per_second: 0.5 };

/// Answers to strangers, each about 0.05 ms of processor time. Beyond them the connections on which the calls come are closed.
pub const RESPONSES: NetworkLimits = NetworkLimits {
    global: Rate { burst: 4000.0, per_second: 250.0 },
    per_network: Rate { burst: 2000.0, per_second: 30.0 },
    reserve: Rate { burst: 400.0, per_second: 100.0 },
    reserve_per_network: Rate { burst: 100.0, per_second: 1.0 },
};

/// Records of refused calls. Each node has this measure: five minutes at three nodes are fewer than 1,000 records.
pub const RECORDS: NetworkLimits = NetworkLimits {
    global: Rate { burst: 100.0, per_second: 0.25 },
    per_network: Rate { burst: 100.0, per_second: 0.25 },
    reserve: Rate { burst: 30.0, per_second: 0.1 },
    reserve_per_network: Rate { burst: 4.0, per_second: 1.0 / 60.0 },
};

const _: () = {
    let sustained = RECORDS.global.per_second + RECORDS.reserve.per_second;
    assert!(3.0 * (RECORDS.global.burst + RECORDS.reserve.burst + 300.0 * sustained) < 800.0);
};

/// `all` places, two thirds of them for one network at most.
pub fn slot_pool(capacity: usize) -> Arc<SlotPool> {
    SlotPool::new(capacity, capacity * 2 / 3)
}
