//! Resource limits for clients that have not yet presented a valid token: small, fixed budgets of memory, connections, files, CPU
//! time and audit records, independent of the `limits` settings.
//!
//! Authenticated callers do not use these budgets, and a successful login is refunded.
//!
//! A connection takes one of 768 slots. A call may take 64 KiB, about a thousand fields, and ten seconds. Records of denials are
//! rate-limited. Each network has a share of each, and a new connection evicts the oldest. A call is read whole, and its token
//! looked up again, before any of it is decoded (`node/services/src/connections`).
//!
//! TLS handshakes run on one low-priority thread (`threads`), and a node works on one unauthenticated call at a time
//! (`poll_limit`). It reads them 512 bytes at a time, so it can close a connection before it has decoded a burst of calls. A
//! handshake stays on the worker threads if authenticated callers have recently come from the same network, and on a sealed node.

pub mod known_networks;
pub mod poll_limit;
pub mod rate_limit;
pub mod slots;
pub mod threads;

use rate_limit::{NetworkLimits, Rate};
use slots::SlotPool;
use std::sync::Arc;
use std::time::Duration;

/// Maximum concurrent unauthenticated connections. Each takes about 50 KiB.
pub const CONNECTIONS_MAX: usize = 768;
/// Maximum connections waiting for admission. Each takes a file descriptor and about 1 KiB.
pub const WAITING_MAX: usize = 8192;
/// Maximum connections to the health port.
pub const HEALTH_CONNECTIONS_MAX: usize = 96;
/// How long an unauthenticated connection may be idle.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum unauthenticated calls in flight.
pub const CALLS_MAX: usize = 1536;
/// Maximum expensive calls among those: streams and service descriptions. Each may buffer up to 4 MiB of input, and up to 400 KiB
/// of output for a slow reader.
pub const STREAMS_MAX: usize = 24;
/// Maximum size of an unauthenticated request: more than any login needs.
pub const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Maximum fields in such a request, at any depth. Each takes up to 0.4 KiB when decoded.
pub const FIELDS_MAX: usize = 1024;
/// Like `FIELDS_MAX`, for JSON values.
pub const VALUES_MAX: usize = 256;
/// How long a message may take to arrive.
pub const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a response may wait for the client to read it.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection is closed after this many consecutive or concurrent calls without a valid token, once its network has used up
/// `RESPONSES`.
pub const TOKENLESS_CALLS_MAX: u32 = 16;

/// Rate limits for TLS handshakes, each about 0.3 ms of CPU time. A connection that presents a valid token is refunded.
pub const HANDSHAKES: NetworkLimits = NetworkLimits {
    global: Rate { burst: 1024.0, per_second: 40.0 },
    per_network: Rate { burst: 512.0, per_second: 15.0 },
    reserve: Rate { burst: 128.0, per_second: 20.0 },
    reserve_per_network: Rate { burst: 16.0, per_second: 1.0 },
};

/// Handshakes charged to a network when a connection is closed because of its calls, which have cost about as much.
pub const CLOSE_PENALTY: f64 = 20.0;

/// Password hashes at normal priority. Each takes about 0.2 s at the default cost, so this rate is a tenth of one processor.
pub const PASSWORD_HASHES: Rate = Rate { burst: 16.0, per_second: 0.5 };

/// Rate limits for responses to unauthenticated calls, each about 0.05 ms of CPU time. Connections that exceed them are closed.
pub const RESPONSES: NetworkLimits = NetworkLimits {
    global: Rate { burst: 4000.0, per_second: 250.0 },
    per_network: Rate { burst: 2000.0, per_second: 30.0 },
    reserve: Rate { burst: 400.0, per_second: 100.0 },
    reserve_per_network: Rate { burst: 100.0, per_second: 1.0 },
};

/// Per-node rate limits for audit records of refused calls. Three nodes write fewer than 1,000 records in five minutes.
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

/// Creates a pool of `capacity` slots, of which one network may hold at most two thirds.
pub fn slot_pool(capacity: usize) -> Arc<SlotPool> {
    SlotPool::new(capacity, capacity * 2 / 3)
}
