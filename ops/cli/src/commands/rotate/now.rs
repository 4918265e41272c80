//! `holdfast rotate now`.

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::{Client, v1};
use serde_json::json;

use super::emergency;
use crate::{
    commands::{confirm, located, secrets},
    exit::{Doing, Exit, Failure},
    output::{table, time},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast rotate now db/orders db/billing -e production
  holdfast rotate now --folder db --type password -e production
  holdfast rotate now --seen-by ci/build --since 3d -e production --emergency --reason 'the build server was broken into'

In an emergency these secrets come before all others, old values end without grace, and an alert tells everybody who takes them.
Where the environment wants approvals for that (`holdfast env set production --emergency-approvals 1`), it waits for another person.
The exit code is 9 where some secrets cannot be changed, and 6 where none can.";

/// Secrets that somebody wants changed.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Now {
    /// Secrets to change, 1,000 at most.
    #[arg(value_name = "PATH", required_unless_present_any = ["folder", "kind", "seen_by"])]
    paths: Vec<String>,
    /// All below this folder, too.
    #[arg(long)]
    folder: Option<String>,
    /// All of this type, too; with --folder, those of them that are below it.
    #[arg(long = "type", value_name = "TYPE", value_parser = NonEmptyStringValueParser::new())]
    kind: Option<String>,
    /// All in this environment that this user or program has read, too, such as ci/build.
    #[arg(long, value_name = "PRINCIPAL", value_parser = NonEmptyStringValueParser::new())]
    seen_by: Option<String>,
    /// What it has read from this time on: 3d (ago), 2026-11-22, or RFC 3339; everything when left out.
    #[arg(long, value_name = "TIME", value_parser = time::parse_moment, requires = "seen_by")]
    since: Option<u64>,
    /// Somebody may know the values.
    #[arg(long, requires = "reason")]
    emergency: bool,
    /// Why; it stands in the journal.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

impl Now {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let request = self.request(session, &client).await?;
        let environment = request.environment.clone();
        if request.emergency {
            let question =
                format!("Old values in {environment} end at once: whoever uses them fails until it has read the new ones.");
            confirm(session, &question)?;
        }
        if !request.seen_by.is_empty() {
            let reader = &request.seen_by;
            session
                .out
                .note(&format!("this covers {environment} only; `holdfast audit seen {reader}` shows what else it has read"));
        }
        let answer = client.rotations().now(request).await.doing(|| format!("change secrets of {environment}"))?;
        tell(session, &environment, &answer)
    }

    async fn request(self, session: &Session, client: &Client) -> Result<v1::RotateNowRequest, Failure> {
        let mut environment = None;
        let mut places = Vec::new();
        for named in self.paths.iter().chain(&self.folder) {
            let (place, path) = located(session, client, named).await?;
            if path.is_empty() {
                let why = "it would mean the whole environment, which an unset variable should not";
                return Err(Failure::usage("an empty path is named", why, "name the folders: `holdfast ls` shows them"));
            }
            if environment.get_or_insert_with(|| place.clone()) != &place {
                let why = "they are in several environments";
                return Err(Failure::usage("cannot change them together", why, "name one environment at a time"));
            }
            places.push(path);
        }
        let environment = match environment {
            Some(environment) => environment,
            None => session.environment()?,
        };
        let folder = self.folder.and_then(|_| places.pop());
        Ok(v1::RotateNowRequest {
            environment,
            paths: places,
            folder: folder.unwrap_or_default(),
            r#type: self.kind.unwrap_or_default(),
            seen_by: self.seen_by.unwrap_or_default(),
            from_ms: self.since.unwrap_or(0),
            emergency: self.emergency,
            reason: self.reason.unwrap_or_default(),
        })
    }
}

/// Says which secrets change now, which do not, and which wait for others.
pub(super) fn tell(session: &Session, environment: &str, answer: &v1::RotateNowResponse) -> Result<(), Failure> {
    let refused = |refused: &v1::RotationRefusal| json!({ "path": refused.path, "why": refused.why });
    let body = json!({
        "environment": environment,
        "paths": answer.paths,
        "refused": answer.refused.iter().map(refused).collect::<Vec<_>>(),
        "emergency": answer.emergency.as_ref().map(emergency::document),
        "index": answer.index,
    });
    let is_taken = answer.emergency.is_some() || !answer.paths.is_empty();
    if is_taken && answer.refused.is_empty() {
        let count = secrets(answer.paths.len());
        let sentence = answer.emergency.as_ref().map_or_else(
            || format!("{count} of {environment} will change now; `holdfast rotate status` shows how far that is"),
            emergency::sentence,
        );
        return session.out.done(&body, &sentence);
    }
    session.out.show(&body, |out| {
        let taken = answer.paths.iter().map(|path| [path.clone(), "will change now".to_owned()]);
        let waiting = answer.emergency.iter().flat_map(|emergency| &emergency.paths);
        let waiting = waiting.map(|path| [path.clone(), "waits for approval".to_owned()]);
        let refused = answer.refused.iter().map(|refused| [refused.path.clone(), format!("refused: {}", refused.why)]);
        table::rows(out, &["PATH", "ANSWER"], taken.chain(waiting).chain(refused))
    })?;
    if let Some(emergency) = &answer.emergency {
        session.out.note(&emergency::sentence(emergency));
    }
    Err(Failure::told(if is_taken { Exit::Partial } else { Exit::Conflict }))
}
