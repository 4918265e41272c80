//! `holdfast`: the command line of Holdfast.
//!
//! The tree of commands is in [`cli`], each noun has a file in [`commands`], and all that is printed goes through [`output`].
//!
//! # This program never
//! takes a secret as an argument (but `secrets create --value`, with a warning), shows a value on a terminal unasked, or links the server.

mod accessor;
mod advice;
mod agent;
mod cli;
mod commands;
mod completion;
mod delivery;
mod dev_session;
mod documents;
mod environment_list;
mod exit;
mod expression;
mod flag_rules;
mod help;
mod http_client;
mod input;
mod journal;
mod masking;
mod node_files;
mod nodes;
mod numbers;
mod output;
mod permissions;
mod platform;
mod process;
mod project_view;
mod proxy;
mod resolver;
mod risk;
mod secret_file;
mod secret_path;
mod server;
mod settings;
mod spelling;
mod stream_resume;
mod suggestions;
mod templates;
mod terminal;
mod ticket;
mod transfer;
mod value;
mod variables;
mod xdg;

use std::process::ExitCode;

use tokio::runtime::Builder;

/// Zeroes freed memory, because libraries also hold copies of values and tokens.
#[global_allocator]
static ALLOCATOR: zeroizing_alloc::ZeroAlloc<std::alloc::System> = zeroizing_alloc::ZeroAlloc(std::alloc::System);

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    // This comes first so that it also applies to argument errors. Arguments after `--` belong to another program.
    if arguments.iter().take_while(|argument| *argument != "--").any(|argument| argument == "--no-color") {
        anstream::ColorChoice::Never.write_global();
    }
    completion::complete_if_requested();
    storage_backup::use_disk_temp_dir();
    let cli = match cli::parse(arguments) {
        Ok(parsed) => parsed,
        Err(error) => return cli::print_error(&error),
    };
    // Audit commands print while they receive. A second thread answers the server's pings while a pager blocks the output.
    let mut builder = if matches!(cli.command, commands::Command::Audit(_)) {
        Builder::new_multi_thread()
    } else {
        Builder::new_current_thread()
    };
    let runtime = builder.worker_threads(1).enable_all().build();
    let result = match runtime {
        Ok(runtime) => runtime.block_on(cli::run(cli)),
        Err(error) => Err(exit::Failure::io("cannot start", &error)),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            let text = failure.to_string();
            if !text.is_empty() {
                output::to_stderr(&text);
            }
            ExitCode::from(failure.exit as u8)
        }
    }
}
