//! The disclosure channels (`Channel`): the requests by which `ana` gets the value of `app/db` out of the cluster.

use super::*;
use node_domain::Command;
use node_domain::areas::stores::{CopyStep, Store};
use node_domain::command::SystemCommand;
use node_domain::guard::{Difference, EnvironmentChange, GuardCommand, PromotionItem};
use node_domain::identity::{IdentityCommand, WrapSpec};
use node_domain::rotation::{Connection, RotationCommand, RotationSystemCommand};

/// An enum with the list of its variants, so that none can be left out of a loop.
macro_rules! listed {
    ($name:ident: $($variant:ident)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum $name { $($variant),* }

        impl $name {
            pub(super) const ALL: &[$name] = &[$($name::$variant),*];
        }
    };
}

pub(super) use listed;

listed!(Channel: Get GetMany CopySecret Promote StoreCredential ConnectionAdmin PutRoute Tag MoveUnderRoute RedirectStore
    PutSchedule RedirectWebhook Unwrap Scan FirstPush LaterPush WebhookCall PipelineRun PutProxy ProxyCall);

impl Channel {
    /// The callers and their requests, in order. The last step discloses the value.
    pub(super) fn steps(self) -> Vec<(&'static str, Request)> {
        let route = |who, route| (who, stores::put_route(route));
        let send = || ("nobody", stores::update("bao", SECRET, CopyStep::Sending, |_, _| {}));
        let store = |name| stores::store(name, StoreKind::Vault);
        match self {
            Channel::Get => vec![("ana", read(SECRET))],
            Channel::GetMany => vec![("ana", read_many(vec![(SECRET, None)]))],
            Channel::CopySecret => vec![("ana", copy(SECRET, "mine/db"))],
            Channel::Promote => vec![("root", without_approvals()), ("ana", plan()), ("ana", apply())],
            Channel::StoreCredential => {
                vec![("ana", stores::put_store(Store { credential: Some(path(SECRET)), ..store("mine") }))]
            }
            Channel::ConnectionAdmin => vec![("ana", rotation::ask(rotation::check_connection(Some(SECRET))))],
            Channel::PutRoute => vec![route("ana", apps_route())],
            Channel::Tag => vec![route("root", route_by_tag()), ("ana", set_metadata(SECRET, tagged(&["partner"])))],
            Channel::MoveUnderRoute => vec![route("root", stores::push("out", "out/", "bao")), ("ana", rename(SECRET, "out/db"))],
            Channel::RedirectStore => {
                let options = [("endpoint".to_owned(), "https://other.example.org".to_owned())].into();
                vec![route("root", apps_route()), ("ana", stores::put_store(Store { options, ..store("bao") }))]
            }
            Channel::PutSchedule => vec![("ana", schedule())],
            Channel::RedirectWebhook => {
                let connection =
                    Box::new(Connection { address: "https://other.example.org".into(), ..*rotation::connection(None) });
                let put = RotationCommand::PutConnection { environment: environment(HOME), connection };
                vec![("root", schedule()), ("ana", rotation::ask(put))]
            }
            Channel::Unwrap => vec![("ana", read(SECRET)), ("ana", wrap([5; 32])), ("nobody", break_glass::unwrap([5; 32]))],
            Channel::Scan => vec![("ana", scan::export(""))],
            Channel::FirstPush => vec![route("ana", apps_route()), send()],
            Channel::LaterPush => {
                let confirm =
                    stores::update("bao", SECRET, CopyStep::Confirmed, |_, update| update.copy.remote = Some("1".into()));
                vec![route("ana", apps_route()), ("nobody", confirm), send()]
            }
            Channel::WebhookCall => vec![("ana", schedule()), ("nobody", call_webhook())],
            Channel::PutProxy => vec![("ana", proxies::put_proxy(SECRET, proxies::settings()))],
            Channel::ProxyCall => vec![("ana", proxies::put_proxy(SECRET, proxies::settings())), ("root", proxies::call())],
            Channel::PipelineRun => {
                vec![
                    ("ana", pipelines::put_pipeline(pipelines::shop_pipeline())),
                    ("nobody", pipelines::begin(1)),
                    ("job", read(SECRET)),
                ]
            }
        }
    }
}

fn without_approvals() -> Request {
    let set =
        GuardCommand::SetEnvironment { environment: environment("staging"), change: EnvironmentChange { approvals: Some(0) } };
    Box::new(|_| Command::Guard(Box::new(set)))
}

fn plan() -> Request {
    let item =
        PromotionItem { from: path(SECRET), from_version: 1, to: path(SECRET), to_version: 0, difference: Difference::default() };
    let plan = GuardCommand::PlanPromotion { from: environment(HOME), to: environment("staging"), items: vec![item] };
    Box::new(|_| Command::Guard(Box::new(plan)))
}

fn apply() -> Request {
    Box::new(|world| {
        let id = (1..=world.state.revision().0).find(|id| world.state.guard().promotions.plan(*id).is_some()).unwrap();
        Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed: vec![world.seal("promoted")] }))
    })
}

pub(super) fn wrap(hash: [u8; 32]) -> Request {
    Box::new(move |world| {
        let payload = world::wrapped_key("value");
        let of = Some((environment(HOME), world.secret(SECRET).id, 1));
        let spec = WrapSpec { hash, payload, about: format!("secret {HOME}:{SECRET}"), ttl_ms: 60_000, of };
        break_glass::identity(IdentityCommand::Wrap(spec))(world)
    })
}

fn call_webhook() -> Request {
    Box::new(|world| {
        let secret = world.secret(SECRET).id;
        let connection = rotation::connection(None).name;
        let disclose = RotationSystemCommand::Disclose { environment: environment(HOME), secret, version: 1, connection };
        Command::System(Box::new(SystemCommand::Rotation(Box::new(disclose))))
    })
}
