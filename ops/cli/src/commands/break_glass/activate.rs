//! `holdfast break-glass activate`: waits for approval, starts the grant, and stores its token.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use zeroize::Zeroizing;

use super::status;
use crate::{
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::{Format, time},
    secret_file::ReservedFile,
    settings::{GRANTS_FOLDER, Session, state_home},
};

/// Each poll creates an audit record, so this is only as short as it must be to feel responsive.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

const EXAMPLES: &str = "\
Examples:
  holdfast break-glass activate 57 --wait
  holdfast break-glass activate 57 --out grant.token
  TOKEN=$(holdfast break-glass activate 57 -o raw)

The grant has its own token, which is stored in a private file. Your login stays as it is.";

/// Start an approved grant and store its token.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Activate {
    /// The id of the request.
    #[arg(value_parser = numbers::parse_id)]
    pub(super) id: u64,
    /// Wait until the request is approved.
    #[arg(long)]
    pub(super) wait: bool,
    /// Store the grant's token in this new file instead of the default location.
    #[arg(long, value_name = "FILE")]
    pub(super) out: Option<PathBuf>,
}

impl Activate {
    /// Checks that the token can be delivered.
    pub(super) fn check_output(&self, session: &Session) -> Result<(), Failure> {
        match (session.out.format(), &self.out) {
            (Format::Env, _) => {
                Err(Failure::usage("nothing was done", "-o env is only for secrets", "use -o raw to print the token"))
            }
            (Format::Raw, _) => Ok(()),
            (_, Some(path)) => reserve(path.clone()).map(drop),
            (_, None) => grants_folder().map(drop),
        }
    }

    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let id = self.id;
        let request = if self.wait { await_approval(session, client, id).await? } else { status::fetch(client, id).await? };
        let is_drill = request.kind() == Some(v1::BreakGlassKind::Drill);
        // A grant can be activated only once, so create its token file first.
        let file = if is_drill || session.out.format() == Format::Raw { None } else { Some(self.token_file(session)?) };
        let response = client.break_glass().activate(v1::ActivateBreakGlassRequest { id }).await;
        let response =
            response.context(|| format!("activate the request {id}")).map_err(|failure| with_hint(failure, &request))?;
        let token = Zeroizing::new(response.token);
        let request = response.request.unwrap_or_default();
        response.warnings.iter().for_each(|warning| session.out.warn(warning));
        match file {
            Some(file) => {
                let what = format!("the grant is active, but its token cannot be stored in {}", file.path().display());
                let next = format!("run `holdfast break-glass end {id}` and request again");
                file.write_line(&token).map_err(|failure| Failure::new(failure.exit, what, failure.why()).hint(next))?;
                print_grant(session, &request, file.path())
            }
            None if is_drill => status::print_change(session, &request),
            None => session.out.for_secret()?.text(&token),
        }
    }

    fn token_file(&self, session: &Session) -> Result<ReservedFile, Failure> {
        self.check_output(session)?;
        match &self.out {
            Some(path) => reserve(path.clone()),
            // The suffix avoids collisions between clusters and between attempts.
            None => reserve(grants_folder()?.join(format!("{}-{:04x}.token", self.id, time::now_ms() % 0x1_0000))),
        }
    }
}

fn with_hint(failure: Failure, request: &v1::BreakGlassRequest) -> Failure {
    match request.state() {
        Some(v1::BreakGlassState::Pending) => {
            failure.hint(format!("wait for the approvals with `holdfast break-glass activate {} --wait`", request.id))
        }
        Some(v1::BreakGlassState::Active) => failure.hint(format!(
            "use the token that you received; if it is lost, run `holdfast break-glass end {}` and request again",
            request.id
        )),
        _ => failure,
    }
}

/// Polls until the request is no longer pending. The cluster expires it, so the wait is bounded while the cluster answers.
async fn await_approval(session: &Session, client: &Client, id: u64) -> Result<v1::BreakGlassRequest, Failure> {
    let resume = format!("`holdfast break-glass activate {id} --wait`");
    let mut last_progress = String::new();
    let mut expires_at_ms = 0;
    loop {
        let progress = match status::fetch(client, id).await {
            Ok(request) if request.state() == Some(v1::BreakGlassState::Pending) => {
                if expires_at_ms == 0 {
                    expires_at_ms = request.expires_at_ms;
                    session.out.note(&format!("send this to the approvers: holdfast break-glass approve {id}"));
                    session.out.note(&format!("Ctrl-C leaves the request open, and {resume} continues"));
                }
                status::summary(&request)
            }
            Ok(request)
                if matches!(
                    request.state(),
                    Some(v1::BreakGlassState::Denied | v1::BreakGlassState::Withdrawn | v1::BreakGlassState::Expired)
                ) =>
            {
                let exit = if request.state() == Some(v1::BreakGlassState::Denied) { Exit::Denied } else { Exit::Conflict };
                let failure = Failure::new(exit, "no access was granted", status::summary(&request));
                return Err(failure.hint("talk to the approvers; `holdfast break-glass request` starts a new request"));
            }
            Ok(request) => return Ok(request),
            // Keep polling through temporary errors: during an incident, the cluster may be electing a leader.
            Err(failure) if matches!(failure.exit, Exit::Unavailable | Exit::OverLimit) && time::now_ms() < expires_at_ms => {
                "the cluster does not answer; still trying".to_owned()
            }
            Err(failure) if failure.exit == Exit::Unavailable => return Err(failure.hint(format!("continue with {resume}"))),
            Err(failure) => return Err(failure),
        };
        if progress != last_progress {
            session.out.note(&progress);
            last_progress = progress;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn print_grant(session: &Session, request: &v1::BreakGlassRequest, path: &Path) -> Result<(), Failure> {
    let file = proto_text::shell_word(&path.display().to_string());
    let unset = if session.token_variable == Some("HOLDFAST_TOKEN") { "unset HOLDFAST_TOKEN; " } else { "" };
    let steps = [
        ("Use it in this shell", format!("{unset}export HOLDFAST_TOKEN_FILE={file}")),
        ("Or for one command", format!("holdfast --token-file {file} get ENVIRONMENT:PATH --reveal")),
        ("When you are done", format!("holdfast break-glass end {}; unset HOLDFAST_TOKEN_FILE", request.id)),
    ];
    let message = format!(
        "{} (ends {}), with the policies {}\nEverything that you do with it is reported, and every secret that you read must be replaced.{}",
        status::summary(request),
        time::relative(request.ends_at_ms),
        request.policies.join(", "),
        status::steps_text(&steps.map(|(what, command)| (what.to_owned(), command))),
    );
    let mut document = status::to_json(request);
    document["token_file"] = json!(path.display().to_string());
    session.out.done(&document, &message)
}

fn grants_folder() -> Result<PathBuf, Failure> {
    let no_home = || {
        Failure::usage(
            "there is no place to store the token",
            "neither XDG_STATE_HOME nor HOME is set",
            "give --out FILE, or -o raw",
        )
    };
    let folder = state_home().ok_or_else(no_home)?.join(GRANTS_FOLDER);
    let created = std::os::unix::fs::DirBuilderExt::mode(std::fs::DirBuilder::new().recursive(true), 0o700).create(&folder);
    created
        .map_err(|error| Failure::io(format!("cannot create {}", folder.display()), &error).hint("give --out FILE, or -o raw"))?;
    Ok(folder)
}

/// The path is made absolute, because the printed commands must work in any directory.
fn reserve(path: PathBuf) -> Result<ReservedFile, Failure> {
    ReservedFile::create(&std::path::absolute(&path).unwrap_or(path))
}
