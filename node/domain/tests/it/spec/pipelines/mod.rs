//! CI pipelines. The holder `job` presents the token of the newest run.
//!
//! A *pipeline* binds the identity tokens of a CI system to a deployment target. A *run* is the access of one job.

mod definitions;
mod golden;
mod runs;

use super::world::HOME;
use super::*;
use matrix::samples::Sample;
use matrix::ways::{DisclosurePath, RequiredAccess};
use node_domain::Command;
use node_domain::areas::pipelines::{
    BeginRun, Deployment, DeploymentResult, IdentityToken, Job, Outcome, Pipeline, PipelinesCommand, PipelinesSystemCommand,
    Provider, Run,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::{IssuerKeys, LoginCommand};
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;

const MINUTE_MS: u64 = 60_000;

/// No capability is enough for these: they need the token of the run.
pub(super) const NEEDS_RUN_TOKEN: &[Operation] = &[Operation::PipelineDeploy];

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let sample = match operation {
        O::PipelinePut => {
            let way = DisclosurePath {
                discloses: "values of its folders, to CI jobs",
                requires: RequiredAccess::Permission(Some(HOME), "read"),
            };
            return Some((Sample::Asked(put_pipeline(shop_pipeline())), vec![way]));
        }
        O::PipelineList => Sample::Asked(ask(PipelinesCommand::List)),
        O::PipelineDelete => Sample::Asked(after([], delete_pipeline())),
        O::PipelineBegin => Sample::Open(after([], begin(1))),
        O::PipelineEnd => Sample::Asked(after([run_started(1)], end(Outcome::Cancelled))),
        O::PipelineRelease => Sample::Asked(after([run_started(1), done(end(Outcome::Failed))], release())),
        O::PipelineDeploy => Sample::Asked(after([run_started(1)], record(DeploymentResult::Verified))),
        O::PipelineExpire => Sample::Itself(after([run_started(1), later_ms(21 * MINUTE_MS)], expire())),
        O::PipelineRunList => Sample::Asked(ask(PipelinesCommand::ListRuns)),
        O::PipelineRunRead => Sample::Asked(after([run_started(1)], on_newest(|id| PipelinesCommand::ReadRun { id }))),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

/// Creates the pipeline and applies these facts, then builds the request.
fn after<const N: usize>(facts: [Fact; N], request: Request) -> Request {
    Box::new(|world| {
        done(put_pipeline(shop_pipeline()))(world);
        facts.into_iter().for_each(|fact| fact(world));
        request(world)
    })
}

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn binding(claims: &[(&str, &str)]) -> std::collections::BTreeMap<String, Vec<String>> {
    claims.iter().map(|(name, wanted)| ((*name).to_owned(), wanted.split('|').map(str::to_owned).collect())).collect()
}

pub(super) fn shop_pipeline() -> Pipeline {
    Pipeline {
        name: name("shop"),
        provider: Provider::GitHub,
        url: "https://token.actions.githubusercontent.com".into(),
        keys: IssuerKeys::Url("https://token.actions.githubusercontent.com/.well-known/jwks".into()),
        audiences: vec!["holdfast".into()],
        bound_claims: binding(&[("repository_id", "4711")]),
        allow_pull_requests: false,
        environment: environment(HOME),
        read_folders: vec!["app/".into()],
        write_folders: vec!["app/release/".into()],
        policies: Vec::new(),
        networks: Vec::new(),
        ttl_ms: 20 * MINUTE_MS,
        hold_ms: 10 * MINUTE_MS,
        version: 0,
        updated: Stamp(0),
    }
}

fn ask(command: PipelinesCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Pipelines(command))))
}

pub(super) fn put_pipeline(pipeline: Pipeline) -> Request {
    ask(PipelinesCommand::Put { pipeline: Box::new(pipeline) })
}

pub(super) fn delete_pipeline() -> Request {
    ask(PipelinesCommand::Delete { name: name("shop") })
}

/// A job presents the identity token with this number, which is valid for five minutes.
pub(super) fn begin(identity: u8) -> Request {
    begin_with(identity, |_| {})
}

fn begin_with(identity: u8, change: impl FnOnce(&mut BeginRun) + 'static) -> Request {
    Box::new(move |world| {
        let version = world.state.areas().pipelines.get(&name("shop")).map_or(0, |pipeline| pipeline.version);
        let identity = IdentityToken { digest: [identity; 16], expires: world.now.plus_ms(5 * MINUTE_MS).as_clock_time() };
        let job = Job { repository: "acme/shop".into(), ..Job::default() };
        let mut login = BeginRun {
            pipeline: name("shop"),
            version,
            verdict: Ok((identity, job)),
            heartbeat_ms: 0,
            token: world.next_token_hash(),
        };
        change(&mut login);
        world.use_token("job", login.token);
        Command::Login(Box::new(LoginCommand::Pipeline(Box::new(login))))
    })
}

fn run_started(identity: u8) -> Fact {
    done(begin(identity))
}

fn newest_run(world: &World) -> &Run {
    world.state.areas().pipelines.runs().next_back().expect("there is a run")
}

fn on_newest(step: impl FnOnce(u64) -> PipelinesCommand + 'static) -> Request {
    Box::new(|world| ask(step(newest_run(world).id))(world))
}

pub(super) fn end(outcome: Outcome) -> Request {
    on_newest(move |id| PipelinesCommand::End { id, outcome, may_hold: true })
}

fn release() -> Request {
    on_newest(|id| PipelinesCommand::Release { id })
}

fn record(result: DeploymentResult) -> Request {
    on_newest(move |id| PipelinesCommand::RecordDeployment { id, deployment: Deployment { record: id + 1, result } })
}

fn expire() -> Request {
    Box::new(|world| {
        Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Pipelines(PipelinesSystemCommand::Expire {
            id: newest_run(world).id,
        }))))
    })
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["pipelines"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put_pipeline(Pipeline { name: name(item(number)), ..shop_pipeline() })]),
        delete: |world, number| world.establish_all([ask(PipelinesCommand::Delete { name: name(item(number)) })]),
    },
    CapacityFixture {
        caps: &["open-pipeline-runs"],
        prepare: |world| world.establish_all([put_pipeline(shop_pipeline())]),
        create: |world, number| {
            let digest = u128::from(number).to_be_bytes();
            world.establish_all([begin_with(0, move |run| run.verdict.as_mut().unwrap().0.digest = digest)]);
        },
        delete: |world, _| world.establish_all([end(Outcome::Succeeded)]),
    },
];
