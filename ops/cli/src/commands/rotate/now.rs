//! `holdfast rotate now`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::{Client, ObjectKind, Reason, v1};
use serde_json::json;

use super::{
    emergency,
    revocation::{self, Outcome},
};
use crate::{
    commands::{count_secrets, pipeline::secrets_read, route},
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    resolver::{Purpose, resolve},
    risk::{self, Risk},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast rotate now db/orders db/billing -e production
  holdfast rotate now --prefix db --type password -e production
  holdfast rotate now --run 57
  holdfast rotate now rds/main -e production --by-store
  holdfast rotate now --seen-by ci/build --since 3d -e production --emergency --reason 'the build server was broken into'

--prefix, --type, --seen-by and --run rotate only what a schedule allows, and list the rest. A generated value without a schedule is
rotated only if you name its path. An entered value needs a schedule with --connection or --generate.

In an emergency these secrets are rotated first, old values are revoked without a grace period, and an alert is raised.
If the environment requires approvals for that (`holdfast env update production --emergency-approvals 1`), it waits for another person.
The exit code is 9 if some secrets cannot be rotated, and 2, 3 or 6 if none can.";

/// The arguments of `holdfast rotate now`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Now {
    /// Secrets to rotate, at most 1,000.
    #[arg(value_name = "PATH", required_unless_present_any = ["folder", "kind", "seen_by", "run"])]
    paths: Vec<String>,
    /// Also rotate all secrets below this folder.
    #[arg(long = "prefix")]
    folder: Option<String>,
    /// Also rotate all secrets of this type; with --prefix, only those below it.
    #[arg(long = "type", value_name = "TYPE", value_parser = NonEmptyStringValueParser::new())]
    kind: Option<String>,
    /// Also rotate all secrets in this environment that this person or principal has read, such as ana@example.org or ci/build.
    #[arg(long, value_name = "PRINCIPAL", value_parser = NonEmptyStringValueParser::new())]
    seen_by: Option<String>,
    /// With --seen-by: only reads since this time: 3d (ago), 2026-11-22, or RFC 3339 (default: all).
    #[arg(long, value_name = "TIME", value_parser = time::parse_time, requires = "seen_by")]
    since: Option<u64>,
    /// Also rotate all secrets that this pipeline run has read, in its environment.
    #[arg(long, value_name = "RUN")]
    run: Option<u64>,
    /// The values may be compromised: rotate them first, and revoke the old values immediately.
    #[arg(long, requires = "reason")]
    emergency: bool,
    /// The reason, which is recorded in the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Ask the store that these secrets are pulled from to rotate them, and wait for the new values.
    #[arg(long, conflicts_with_all = ["folder", "kind", "seen_by", "since", "run", "emergency", "reason"])]
    by_store: bool,
}

impl Now {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.by_store {
            return route::rotate_now(session, &self.paths).await;
        }
        let client = session.client().await?;
        let request = self.build_request(session, &client).await?;
        let environment = request.environment.clone();
        let is_emergency = request.emergency;
        if request.emergency {
            let question = format!(
                "Old values in {environment} are revoked immediately: clients that use them will fail until they read the new \
                 ones."
            );
            risk::confirm(session, &Risk::Disruption(question))?;
        }
        let response = client.rotations().now(request).await.context(|| format!("rotate secrets of {environment}"));
        let response = response.map_err(with_schedule_hint)?;
        if is_emergency {
            report_emergency(session, &client, &environment, &response).await
        } else {
            print_result(session, &environment, &response, &[])
        }
    }

    async fn build_request(self, session: &Session, client: &Client) -> Result<v1::RotateNowRequest, Failure> {
        let mut environment = None;
        let mut paths = Vec::new();
        for (index, text) in self.paths.iter().chain(&self.folder).enumerate() {
            let purpose = if index < self.paths.len() { Purpose::Lookup } else { Purpose::Folder };
            let (path_env, path) = resolve(session, client, text, purpose).await?;
            if path.is_empty() {
                let why = "an empty path would select the whole environment, and may come from an unset variable";
                return Err(Failure::usage("an empty path was given", why, "name the folders: `holdfast ls` shows them"));
            }
            if environment.get_or_insert_with(|| path_env.clone()) != &path_env {
                let why = "they are in several environments";
                return Err(Failure::usage("cannot rotate them together", why, "name one environment at a time"));
            }
            paths.push(path);
        }
        let folder = self.folder.and_then(|_| paths.pop());
        if let Some(id) = self.run {
            let (path_env, read) = secrets_read(client, id).await?;
            if environment.as_deref().or(session.explicit_environment()).is_some_and(|text| text != path_env) {
                return Err(Failure::usage(
                    "cannot rotate them together",
                    format!("run {id} has read in {path_env}"),
                    format!("give -e {path_env}"),
                ));
            }
            if read.is_empty() {
                return Err(Failure::new(Exit::NotFound, "there is nothing to rotate", format!("run {id} has read no secret"))
                    .hint(format!("`holdfast pipeline history get {id}` lists what it did")));
            }
            paths = read.into_iter().chain(paths).collect::<BTreeSet<_>>().into_iter().collect();
            environment = Some(path_env);
        }
        let environment = match environment {
            Some(environment) => environment,
            None => session.environment()?,
        };
        Ok(v1::RotateNowRequest {
            environment,
            paths,
            folder: folder.unwrap_or_default(),
            r#type: self.kind.unwrap_or_default(),
            seen_by: self.seen_by.unwrap_or_default(),
            from_ms: self.since.unwrap_or(0),
            emergency: self.emergency,
            reason: self.reason.unwrap_or_default(),
            replaceable_only: self.run.is_some(),
            offboarding: false,
        })
    }
}

/// Prints the result of an emergency rotation, after waiting briefly to report whether the old credentials were revoked.
pub(super) async fn report_emergency(
    session: &Session,
    client: &Client,
    environment: &str,
    response: &v1::RotateNowResponse,
) -> Result<(), Failure> {
    let outcomes = revocation::wait(client, environment, &response.paths).await;
    let result = print_result(session, environment, response, &outcomes);
    revocation::report(session, &outcomes);
    result
}

/// Prints which secrets are rotated now, which were refused, and which await approval.
fn print_result(
    session: &Session,
    environment: &str,
    response: &v1::RotateNowResponse,
    outcomes: &[(&str, Outcome)],
) -> Result<(), Failure> {
    let refused = |refused: &v1::RotationRefusal| json!({ "path": refused.path, "why": refused.why });
    let body = json!({
        "environment": environment,
        "paths": response.paths,
        "refused": response.refused.iter().map(refused).collect::<Vec<_>>(),
        "emergency": response.emergency.as_ref().map(emergency::to_json),
        "old_values": outcomes.iter().map(|(path, outcome)| (*path, outcome.word())).collect::<BTreeMap<_, _>>(),
        "warnings": response.warnings,
        "index": response.index,
    });
    response.warnings.iter().for_each(|warning| session.out.warn(warning));
    let is_accepted = response.emergency.is_some() || !response.paths.is_empty();
    if is_accepted && response.refused.is_empty() {
        let count = count_secrets(response.paths.len());
        let message = response.emergency.as_ref().map_or_else(
            || format!("{count} of {environment} will change now; `holdfast rotate status` shows the progress"),
            emergency::describe,
        );
        return session.out.done(&body, &message);
    }
    session.out.show(&body, |out| {
        let accepted = response.paths.iter().map(|path| [path.clone(), "will change now".to_owned()]);
        let waiting = response.emergency.iter().flat_map(|emergency| &emergency.paths);
        let waiting = waiting.map(|path| [path.clone(), "waits for approval".to_owned()]);
        let refused = response.refused.iter().map(|refused| [refused.path.clone(), format!("refused: {}", refused.why)]);
        table::rows(out, &["PATH", "RESULT"], accepted.chain(waiting).chain(refused))
    })?;
    if let Some(emergency) = &response.emergency {
        session.out.note(&emergency::describe(emergency));
    }
    Err(Failure::silent(if is_accepted { Exit::Partial } else { Exit::Conflict }))
}

/// Replaces the hint of a missing-schedule error: the secret exists, so the usual advice to look for it would not help.
fn with_schedule_hint(failure: Failure) -> Failure {
    let path = match failure.reason() {
        Some(Reason::Missing { kind: ObjectKind::RotationSchedule, name }) => name.clone(),
        _ => return failure,
    };
    failure.hint(format!(
        "if another system issues the value, replace it there and store it with `holdfast put {path}`. To have Holdfast generate \
         one, run `holdfast rotate schedule create {path} --never --generate` and repeat this command"
    ))
}
