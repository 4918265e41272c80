//! Tests of the generated messages: they stay compatible on the wire, and never print secrets.

mod contract;
mod redacted;
