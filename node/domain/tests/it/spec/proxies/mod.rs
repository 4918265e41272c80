//! Credential proxies. `openai` sends the secret `ai/key`, and `agent` may only use it.

mod calls;
mod definitions;
mod golden;
mod lifecycle;
mod rate_limit;
mod rules;
mod settings;

use super::matrix::samples::Sample;
use super::matrix::ways::{DisclosurePath, RequiredAccess};
use super::world::{Asked, HOME, STAGING};
use super::*;
use node_domain::areas::proxies::{ProxiesCommand, ProxiesSystemCommand, Proxy, ProxyRequest, ProxySettings, SettingsText};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::decide::ProxyCall;
use node_domain::ids::IdentityName;
use node_domain::operation::Operation;
use node_domain::{Command, CommandReply};

const KEY: &str = "ai/key";
const NAME: &str = "openai";
const URL: &str = "https://api.example.test";

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let with_proxy = |request: Request| -> Request {
        Box::new(|world| {
            world.establish_all([put_proxy("live", settings())]);
            request(world)
        })
    };
    let way = |discloses, capabilities| {
        vec![DisclosurePath { discloses, requires: RequiredAccess::Permission(Some(HOME), capabilities) }]
    };
    let showing = || way("the origin, rules and secret path of a proxy", "use metadata governance audit");
    Some(match operation {
        Operation::ProxyPut => {
            (Sample::Asked(put_proxy("live", settings())), way("the value, to the server that it names", "read"))
        }
        Operation::ProxyRead => (Sample::Asked(with_proxy(read_proxy())), showing()),
        Operation::ProxyList => (Sample::Asked(with_proxy(list_proxies())), showing()),
        Operation::ProxyDelete => (Sample::Asked(with_proxy(delete_proxy(NAME))), Vec::new()),
        Operation::SecretUse => (Sample::Asked(with_proxy(call())), way("what the upstream server answers to the key", "use")),
        Operation::ProxyEcho => (Sample::Itself(with_proxy(echo())), Vec::new()),
        _ => return None,
    })
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["proxies"],
    prepare: |world| world.establish_all([put(KEY)]),
    create: |world, number| world.establish_all([put_named(item(number), KEY, settings())]),
    delete: |world, number| world.establish_all([delete_proxy(item(number))]),
}];

fn with_proxy() -> World {
    with_settings(settings())
}

fn with_settings(settings: ProxySettings) -> World {
    given([added(KEY, 1), done(put_proxy(KEY, settings)), granted_in(HOME, "agent", "use", "proxy/openai")])
}

pub(super) fn settings() -> ProxySettings {
    allowing(&["POST /v1/*"])
}

fn allowing(rules: &[&str]) -> ProxySettings {
    ProxySettings::parse(&SettingsText { url: URL, allow: &texts(rules), ..SettingsText::default() }).unwrap()
}

fn texts(items: &[&str]) -> Vec<String> {
    items.iter().map(|item| (*item).to_owned()).collect()
}

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn ask(command: ProxiesCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Proxies(command))))
}

pub(super) fn put_proxy(secret: &str, settings: ProxySettings) -> Request {
    put_named(NAME, secret, settings)
}

fn put_named(proxy: &str, secret: &str, settings: ProxySettings) -> Request {
    ask(ProxiesCommand::Put {
        environment: environment(HOME),
        name: name(proxy),
        secret: path(secret),
        settings: Box::new(settings),
    })
}

fn read_proxy() -> Request {
    ask(ProxiesCommand::Read { environment: environment(HOME), name: name(NAME) })
}

fn list_proxies() -> Request {
    ask(ProxiesCommand::List { environment: environment(HOME) })
}

fn delete_proxy(proxy: &str) -> Request {
    ask(ProxiesCommand::Delete { environment: environment(HOME), name: name(proxy) })
}

pub(super) fn call() -> Request {
    send("POST", "/v1/chat")
}

fn send(method: &str, target: &str) -> Request {
    let request = ProxyRequest::parse(method, target).unwrap();
    ask(ProxiesCommand::Use { environment: environment(HOME), name: name(NAME), request, origin: None })
}

fn echo() -> Request {
    let echo = ProxiesSystemCommand::RecordEcho {
        environment: environment(HOME),
        name: name(NAME),
        caller: principal("agent"),
        record: 7,
    };
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Proxies(echo)))))
}

fn proxy(world: &World) -> &Proxy {
    world.state.areas().proxies.get(&environment(HOME), &name(NAME)).expect("the proxy exists")
}

#[track_caller]
fn cleared(outcome: &Asked) -> &ProxyCall {
    let Ok(CommandReply::Proxy(call)) = &outcome.answer else { panic!("the call is not cleared: {:?}", outcome.answer) };
    call
}
