//! A node that is allowed to dump core. It is the control in the test that `holdfastd` is not.
//!
//! It uses the same [`Node::boot`] and the same allocator as `holdfastd`, so a test can search its core file for the secrets that
//! it handled. `--marker TEXT` keeps the reversed bytes of TEXT in memory, which proves that the search can find something.

use node::boot::{Node, Platform};
use node::config::Config;
use std::path::PathBuf;

#[global_allocator]
static ALLOCATOR: node::memory::Allocator = node::memory::ALLOCATOR;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let mut config = PathBuf::new();
    let mut settings = Vec::new();
    let mut marker = Vec::new();
    while let Some(argument) = arguments.next() {
        let value = arguments.next().ok_or("every argument needs a value")?;
        match argument.as_str() {
            "--config" => config = value.into(),
            "--set" => settings.push(value),
            "--marker" => marker = value.into_bytes().into_iter().rev().collect(),
            other => return Err(format!("unknown argument {other}").into()),
        }
    }
    let unlimited = rustix::process::Rlimit { current: None, maximum: None };
    rustix::process::setrlimit(rustix::process::Resource::Core, unlimited)?;
    let config = Config::load(&config, std::env::vars(), &settings)?;
    node::logging::start(&config.log)?;
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let mut node = Node::boot(config, Platform::real()).await?;
        let reason = node.wait_for_failure().await;
        drop(marker);
        Err(reason.into())
    })
}
