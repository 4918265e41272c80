//! Does nothing. It names the build dependencies, which are there only for their features: see `Cargo.toml`.

use {bytes as _, libc as _, memchr as _, rustix as _, serde as _, serde_core as _};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
