//! One step of a job: the run's secrets as variables, and a program that gets them.

use std::{ffi::OsString, path::PathBuf, pin::pin, process::ExitStatus, time::Duration};

use clap::Args;
use futures::FutureExt;
use zeroize::Zeroizing;

use super::{identity, open_run::OpenRun, project};
use crate::{
    commands::run::{
        launch::{self, Launch},
        proxies::{self, ServedProxies},
    },
    delivery::{Reader, Selection},
    exit::Failure,
    masking::{Mask, Scope},
    process::{Child, Signals, is_stop},
    proxy::ProxySet,
    settings::{ProxyName, Session},
    variables::Variables,
};

/// Between SIGTERM and SIGKILL. GitHub kills a cancelled step after 10 seconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// Which variables a step gets.
#[derive(Args)]
pub(super) struct VariableFlags {
    /// A dotenv file whose values are holdfast:// references or plain text. It overrides the pipeline's folders.
    #[arg(long, value_name = "FILE")]
    env_file: Vec<PathBuf>,
    /// Set only these variables. Nothing else is read.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    only: Vec<String>,
    /// Let folders and proxies set these variables although they control how programs run.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allow: Vec<String>,
    /// Folders that may have no secrets.
    #[arg(long, value_name = "FOLDER", value_delimiter = ',')]
    optional: Vec<String>,
    /// Do not convert names to upper case, as TF_VAR_db_password needs.
    #[arg(long)]
    keep_case: bool,
    /// Do not mask the values of these variables, such as a user name or a port.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    unmasked: Vec<String>,
}

/// The variables of a step, and the values to hide in its output.
pub(super) struct Secrets {
    pub(super) variables: Variables,
    pub(super) masked: Vec<Zeroizing<Vec<u8>>>,
    pub(super) proxies: ProxySet,
    /// The protected variables that those may set.
    allow: Vec<String>,
}

/// Why a program runs.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    /// A normal step: signals are forwarded to the program, which decides how to handle them.
    Step { passes_token: bool, masking: Option<Scope> },
    /// The verification of a deployment. When the job is cancelled, the program is stopped with all its children, so that the
    /// rollback has time to finish.
    Verification,
}

/// How a step's program ended.
pub(super) struct StepExit {
    pub(super) status: ExitStatus,
    /// Whether this process was asked to stop meanwhile.
    pub(super) is_cancelled: bool,
}

impl VariableFlags {
    /// Builds the selection and reads the env files and the project file. Call it before opening the run, so that a mistake in a file does not consume
    /// the job's identity token.
    pub(super) fn selection(&self, session: &Session) -> Result<Selection, Failure> {
        project::read_file(session)?;
        let only = self.only.clone();
        let allow = self.allow.clone();
        let mut selection = Selection { only, allow, keep_case: self.keep_case, ..Selection::default() };
        self.env_file.iter().try_for_each(|file| selection.add_env_file(file))?;
        Ok(selection)
    }

    pub(super) async fn read(&self, mut selection: Selection, run: &OpenRun) -> Result<Secrets, Failure> {
        let out = &run.session.out;
        let mut reader = Reader::online(&run.session, &run.client);
        selection.prefixes =
            run.record.read_folders.iter().map(|folder| Some(folder.clone()).filter(|folder| !folder.is_empty())).collect();
        let mut selection = project::apply(selection, run)?;
        selection.allow_empty(&self.optional)?;
        let name = |name: &String| ProxyName { environment: run.record.environment.clone(), name: name.clone() };
        let names = Vec::from_iter(run.record.proxies.iter().map(name));
        let proxies = ProxySet::load(&mut reader, &names, None).await.map_err(|failure| run.with_hint(failure))?;
        let selected = selection.read(&mut reader).await.map_err(|failure| run.with_hint(failure))?;
        selected.report(out);
        let variables = selected.variables;
        let mut unmasked = Vec::new();
        launch::check_no_nul(&variables)?;
        for name in &self.unmasked {
            match variables.iter().find(|(variable, _)| variable == name) {
                Some((_, value)) => unmasked.push(value.as_slice()),
                None => out.warn(&format!("--unmasked names {name}, but there is no such variable")),
            }
        }
        let mut masked = launch::masked_values(out, &reader.snapshot, &unmasked);
        masked.extend(selected.masked.into_iter().filter(|value| !unmasked.contains(&value.as_slice())));
        masked.push(Zeroizing::new(run.token.expose().as_bytes().to_vec()));
        Ok(Secrets { variables, masked, proxies, allow: selection.allow })
    }
}

impl StepExit {
    pub(super) fn outcome(&self) -> &'static str {
        match (self.is_cancelled, self.status.success()) {
            (true, _) => "cancelled",
            (false, true) => "succeeded",
            (false, false) => "failed",
        }
    }
}

/// Runs a program to its end, with its output masked, and passes signals on to it.
pub(super) async fn execute(
    run: &OpenRun,
    argv: &[OsString],
    purpose: Purpose,
    secrets: &Secrets,
    signals: &mut Signals,
) -> Result<StepExit, Failure> {
    let (passes_token, masking) = match purpose {
        Purpose::Step { passes_token, masking } => (passes_token, masking),
        Purpose::Verification => (false, Some(Scope::All)),
    };
    proxies::check_no_token(&run.record.proxies, passes_token)?;
    secrets.proxies.check_usable()?;
    secrets.proxies.check_settings(&secrets.allow)?;
    let mut launch = Launch::new(argv, Some(&run.token), passes_token)?;
    let served = ServedProxies::start(&secrets.proxies, &mut launch, &run.client, &secrets.variables, &run.session.out).await?;
    launch::note_overrides(&run.session.out, &secrets.variables);
    let mut command = launch.command(&secrets.variables)?;
    command.env_remove(identity::VARIABLE);
    command.env("HOLDFAST_ENV", &run.record.environment);
    let mask = masking.map(|scope| Mask::new(&run.session.out, scope, &secrets.masked));
    let mut child = Child::spawn(command, mask.as_ref()).map_err(|error| launch.failure(&error))?;
    let mut heartbeat = pin!(run.keep_alive());
    let mut is_cancelled = false;
    let mut status = loop {
        tokio::select! {
            status = child.wait() => break status.map_err(|error| Failure::io("cannot wait for the program", &error))?,
            signal = signals.next() => {
                is_cancelled |= is_stop(signal);
                if is_cancelled && matches!(purpose, Purpose::Verification) {
                    // The next iteration of the loop collects the exit status.
                    let _ = child.stop(STOP_TIMEOUT).await;
                }
                child.forward(signal);
            }
            never = &mut heartbeat => match never {},
        }
    };
    drop(served);
    // A signal to the whole process group may terminate the program before this process has handled the same signal.
    is_cancelled |= !status.success() && tokio::time::timeout(Duration::from_millis(20), signals.next_stop()).await.is_ok();
    let stop = async {
        if !is_cancelled {
            signals.next_stop().await;
        }
    };
    tokio::select! {
        drained = child.drain(status) => status = drained,
        // The reader of the output may have stalled.
        () = stop.then(|()| tokio::time::sleep(Duration::from_secs(2))) => {}
    }
    Ok(StepExit { status, is_cancelled })
}
