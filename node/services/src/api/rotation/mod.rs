//! The gRPC services for secret rotation: `Rotations`, `Schedules` and `Connections`.

pub(crate) mod connections;
pub(crate) mod copies;
mod emergencies;
mod schedule_defaults;
pub(crate) mod schedules;
mod seen_by;
mod selection;
mod status;
mod value_check;
pub(crate) mod warnings;

pub use connections::ConnectionsService;
pub(crate) use schedules::SchedulesService;

use crate::api::convert;
use crate::request::{Call, Caller, Committed, Reply, ServiceContext, served};
use crate::rotation::pending_readers;
use copies::SeenValues;
use node_core::status::Refused;
use node_domain::decide::ValueAt;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability};
use node_domain::rotation::{Phase, RotationCommand};
use node_domain::secret::SecretType;
use node_domain::{Command, CommandReply, Rejection, State, limits};
use proto::v1;
use status::{StatusQuery, page, secret_status};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) struct RotationsService(pub(crate) Arc<ServiceContext>);

/// The maximum number of rotations per page whose readers are looked up. Each lookup queries the journal.
const READER_LOOKUPS_MAX: usize = 16;

fn rotation(command: RotationCommand) -> Command {
    Command::Rotation(Box::new(command))
}

impl RotationsService {
    /// Selects the secrets to rotate from this node's view. Returns the command, and the reads that `seen_by` selected.
    /// Adds the secrets that it leaves out to `skipped`.
    async fn build_command(
        &self,
        caller: &Caller,
        message: &v1::RotateNowRequest,
        skipped: &mut Vec<v1::RotationRefusal>,
    ) -> Result<(Result<Command, Rejection>, Option<SeenValues>), Refused> {
        let parse = async || {
            self.0.check_authenticated(caller).await?;
            let (environment, _) = self.0.environment(caller, &message.environment).await?;
            if message.offboarding && message.seen_by.is_empty() {
                return Err(Rejection::invalid("offboarding needs seen_by"));
            }
            convert::check_count("paths", message.paths.len(), limits::ROTATE_NOW_MAX)?;
            let paths = message.paths.iter().map(|path| convert::path(path)).collect::<Result<BTreeSet<_>, _>>()?;
            let kind = convert::optional(&message.r#type, SecretType::parse)?;
            Ok::<_, Rejection>((environment, paths, kind))
        };
        let (environment, mut paths, kind) = match parse().await {
            Ok(parsed) => parsed,
            Err(rejection) => return Ok((Err(rejection), None)),
        };
        if !message.folder.is_empty() || kind.is_some() {
            match self.select_in_folder(caller, &environment, &message.folder, kind) {
                Ok(found) => paths.extend(found),
                Err(rejection) => return Ok((Err(rejection), None)),
            }
        }
        let reads = if message.seen_by.is_empty() { None } else { Some(seen_by::select(&self.0, caller, message).await?) };
        if let Some(reads) = &reads {
            paths.extend(seen_by::paths(reads, &environment, message)?);
        }
        let found = paths.len();
        let max = limits::ROTATE_NOW_MAX;
        if (1..=max).contains(&found) {
            match selection::exclude_kept(&self.0, caller, message, &environment, &mut paths).await {
                Ok(refused) => skipped.extend(refused),
                Err(rejection) => return Ok((Err(rejection), reads)),
            }
        }
        if let Some(reads) = reads.as_ref().filter(|_| !message.offboarding) {
            skipped.extend(seen_by::in_other_environments(caller, reads, &environment));
        }
        if paths.is_empty() || found > max {
            let why = if skipped.is_empty() || found > max {
                format!("{found} secrets were named, but a request can rotate only 1 to {max}")
            } else {
                selection::nothing_to_rotate(skipped)
            };
            let why = reads.iter().flat_map(|reads| &reads.gaps).fold(why, |why, gap| format!("{why}. {gap}"));
            return Ok((Err(Rejection::invalid(why)), reads));
        }
        let paths = paths.into_iter().collect();
        let reason = message.reason.clone();
        let is_emergency = message.emergency;
        Ok((Ok(rotation(RotationCommand::Now { environment, paths, reason, is_emergency })), reads))
    }

    /// Returns the live secrets below a folder, optionally of one type, that the caller may update.
    fn select_in_folder(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        folder: &str,
        kind: Option<SecretType>,
    ) -> Result<Vec<SecretPath>, Rejection> {
        let view = self.0.view();
        let folder = node_domain::folder::Folder::parse(folder)?;
        let access = caller.access(&view, caller.token(&view)?);
        let secrets = view.state.environment(environment)?.under(&folder, "");
        let matching = secrets.filter(|secret| secret.live().is_some() && kind.is_none_or(|kind| kind == secret.about.kind));
        let may_update =
            |path: &SecretPath| view.state.authorize(&access, Capability::Update, Some(environment), path.as_str()).is_ok();
        // One path over the limit is enough to reject the request.
        let paths = matching.map(|secret| secret.path.clone()).filter(may_update).take(limits::ROTATE_NOW_MAX + 1);
        Ok(paths.collect())
    }

    /// Submits a command for one secret's rotation, and returns its status afterwards.
    async fn update(
        &self,
        call: Call<v1::RotationRequest>,
        operation: Operation,
        command: impl FnOnce(EnvironmentName, SecretPath) -> RotationCommand,
    ) -> Reply<v1::Rotation> {
        let (caller, message) = self.0.receive_change(call, operation);
        let parse = || Ok::<_, Rejection>((EnvironmentName::parse(&message.environment)?, convert::path(&message.path)?));
        let parsed = parse();
        let proposal = parsed.clone().map(|(environment, path)| rotation(command(environment, path)));
        let done = self.0.submit(&caller, &message, proposal).await?;
        let (environment, path) = parsed?;
        let env = done.view.state.environment(&environment)?;
        let secret = env.secret(&path)?;
        let mut status = secret_status(&done.view, env, secret, &mut Default::default());
        let token = caller.token_for_reply(&done.view)?;
        redact_if_hidden(&done.view.state, &caller.access(&done.view, token), &environment, &mut status);
        Ok(v1::Rotation { index: done.index, ..status })
    }
}

served! { rotations_server::Rotations for RotationsService }

impl RotationsService {
    async fn now(&self, call: Call<v1::RotateNowRequest>) -> Reply<v1::RotateNowResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::RotationNow);
        let mut skipped = Vec::new();
        let (command, reads) = self.build_command(&caller, &message, &mut skipped).await?;
        let paths = match &command {
            Ok(Command::Rotation(command)) => match &**command {
                RotationCommand::Now { paths, .. } => paths.clone(),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        };
        let done = self.0.submit(&caller, &message, command).await.map_err(|refused| match &reads {
            Some(reads) => reads.explain(&caller, refused),
            None => refused,
        })?;
        let environment = convert::environment(&message.environment)?;
        let mut response =
            build_response(&caller, &done, &environment, Capability::Update, message.emergency, paths, reads.as_ref());
        response.refused.extend(skipped);
        Ok(emergencies::with_pending(&caller, &done, &environment, response))
    }

    async fn status(&self, call: Call<v1::RotationStatusRequest>) -> Reply<v1::RotationStatusResponse> {
        let (caller, message) = self.0.receive(call, Operation::RotationStatus);
        let parse = || {
            let environment = EnvironmentName::parse(&message.environment)?;
            Ok::<_, Rejection>((environment, StatusQuery::parse(&message)?))
        };
        let parsed = parse();
        let command = parsed.as_ref().map_err(Clone::clone).map(|(environment, query)| {
            let environment = environment.clone();
            let prefix = query.folder.as_str().to_owned();
            rotation(RotationCommand::Status { environment, prefix })
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, query) = parsed?;
        let env = done.view.state.environment(&environment)?;
        let token = caller.token_for_reply(&done.view)?;
        let access = caller.access(&done.view, token);
        let filter = done.view.state.list_filter(&access, &environment);
        let scan = || page(&done.view, env, &query, &filter);
        // This may scan the whole environment, so let the runtime move other tasks off this thread. A simulation has no other
        // threads.
        let (mut rotations, next_cursor) =
            if storage::workers::are_simulated() { scan() } else { tokio::task::block_in_place(scan) };
        rotations.iter_mut().for_each(|status| redact_if_hidden(&done.view.state, &access, &environment, status));
        // A secret's readers come from the journal, so they require `audit`.
        if done.view.state.authorize(&access, Capability::Audit, None, "").is_ok() {
            self.add_readers(&done, &environment, &mut rotations).await;
        }
        let emergencies =
            if message.cursor.is_empty() { emergencies::list_visible(&done, &access, &environment) } else { Vec::new() };
        Ok(v1::RotationStatusResponse { rotations, next_cursor, emergencies, index: done.index })
    }

    async fn set_generator(&self, call: Call<v1::SetGeneratorRequest>) -> Reply<v1::SetGeneratorResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SecretSetMetadata);
        let parse = || {
            let environment = EnvironmentName::parse(&message.environment)?;
            let path = convert::path(&message.path)?;
            let generator = Box::new(schedules::parse_generator(message.generator.as_ref())?);
            Ok::<_, Rejection>(rotation(RotationCommand::SetGenerator { environment, path, version: message.version, generator }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        // Back the value up before responding: the client has just generated it, and starts to use it after the response.
        self.0.backup.save_through(done.view.state.stamp()).await;
        Ok(v1::SetGeneratorResponse { index: done.index })
    }

    async fn resume(&self, call: Call<v1::RotationRequest>) -> Reply<v1::Rotation> {
        let command = |environment, path| RotationCommand::Resume { environment, path };
        self.update(call, Operation::RotationResume, command).await
    }

    async fn cancel(&self, call: Call<v1::RotationRequest>) -> Reply<v1::Rotation> {
        let command = |environment, path| RotationCommand::Cancel { environment, path };
        self.update(call, Operation::RotationCancel, command).await
    }
}

impl RotationsService {
    async fn add_readers(&self, done: &Committed, environment: &EnvironmentName, rotations: &mut [v1::Rotation]) {
        let runs = &done.view.state.rotation().environment(environment).runs;
        let env = done.view.state.environment(environment).ok();
        let run = |status: &v1::Rotation| {
            let path = convert::path(&status.path).ok()?;
            runs.get(&env?.secrets.get(&path)?.id).filter(|run| run.phase == Phase::Grace)
        };
        let waiting = rotations.iter_mut().filter_map(|status| run(status).map(|run| (status, run)));
        for (status, run) in waiting.take(READER_LOOKUPS_MAX) {
            let readers =
                pending_readers(&self.0.engine, &done.view, environment, run, done.view.state.stamp()).await.unwrap_or_default();
            status.waits_for = readers.iter().map(ToString::to_string).collect();
        }
    }
}

/// Redacts the target system's user name unless the caller may see it. The target's error message is redacted too, because it may
/// name the user.
fn redact_if_hidden(state: &State, access: &AccessContext<'_>, environment: &EnvironmentName, status: &mut v1::Rotation) {
    if !convert::path(&status.path).is_ok_and(|path| state.may_see_user(access, environment, &path, &status.user)) {
        redact_user(status);
    }
}

fn redact_user(status: &mut v1::Rotation) {
    status.user.clear();
    if !status.last_failure.is_empty() && !status.connection.is_empty() {
        status.last_failure =
            format!("the rotation failed in {}: the reason is shown only to callers who may read the secret", status.connection);
    }
}

/// Which secrets will rotate, and why the others will not. `capability` is what the caller needed on each of them.
fn build_response(
    caller: &Caller,
    done: &Committed,
    environment: &EnvironmentName,
    capability: Capability,
    is_emergency: bool,
    paths: Vec<SecretPath>,
    reads: Option<&SeenValues>,
) -> v1::RotateNowResponse {
    let mut response = v1::RotateNowResponse { index: done.index, ..Default::default() };
    let results = if let CommandReply::Versions(versions) = &done.reply { versions.as_slice() } else { &[] };
    let state = &done.view.state;
    let why = |path: &SecretPath| {
        let token = caller.token_for_reply(&done.view)?;
        let access = caller.access(&done.view, token);
        state.authorize(&access, capability, Some(environment), path.as_str())?;
        state.may_rotate_now(environment, path, is_emergency).map(drop)
    };
    let mut rotated = Vec::new();
    for (at, path) in paths.into_iter().enumerate() {
        let refusal = match results.get(at) {
            Some(version) if *version > 0 => None,
            Some(_) => {
                Some(why(&path).err().map_or_else(|| "the request was refused: try again".to_owned(), |why| why.to_string()))
            }
            // This is a retry of a completed request.
            None => why(&path).err().map(|why| why.to_string()),
        };
        if let (None, Ok(secret)) = (&refusal, state.environment(environment).and_then(|env| env.secret(&path))) {
            rotated.push(ValueAt { environment, secret, version: results.get(at).copied().unwrap_or(secret.newest) });
        }
        match refusal {
            None => response.paths.push(path.to_string()),
            Some(why) => response.refused.push(v1::RotationRefusal { path: path.to_string(), why }),
        }
    }
    if is_emergency || reads.is_some() {
        response.warnings.extend(rotated.iter().filter_map(|value| warnings::for_exposed(state, value)));
        response.warnings.extend(copies::for_exposed(caller, done, &rotated, reads));
        response.warnings.extend(reads.iter().flat_map(|reads| reads.gaps.iter().cloned()));
    } else {
        response.warnings.extend(copies::for_revoked(caller, done, &rotated));
    }
    response
}

impl crate::request::RequestScope for v1::RotateNowRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.paths.first().unwrap_or(&self.folder)
    }

    fn weight(&self) -> usize {
        self.paths.len().max(1)
    }
}

convert::audited_in_env! { v1::RotationRequest: path, v1::SetGeneratorRequest: path, v1::RotationStatusRequest: folder }

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redacted_username_is_also_removed_from_the_error_of_the_target() {
        let last_failure = "there is no user svc-7f at db:5432".into();
        let user = "svc-7f".into();
        let connection = "orders-db".into();
        let mut shown = v1::Rotation { user, connection, last_failure, ..Default::default() };
        redact_user(&mut shown);
        assert!(!format!("{shown:?}").contains("svc-7f") && shown.last_failure.contains("orders-db"), "{shown:?}");
    }
}
