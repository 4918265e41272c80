//! `holdfast NOUN update`: changes the named fields of an object, which the server merges with the others.

use std::{collections::BTreeMap, path::Path};

use clap::{Arg, ArgAction, ArgMatches, Command};
use proto_client::{
    Client,
    v1::{self, FieldAction, admin_request},
};
use proto_text::expand_home;
use serde_json::json;

use super::kinds::{Flag, FlagType, KINDS, Kind};
use crate::{
    commands::{
        change::Proposal,
        policy::{self, propose},
        proxy::RateLimit,
        resolve_in,
    },
    exit::{ErrorContext, Failure},
    input,
    output::time,
    resolver::{self, Purpose},
    settings::{ProxyName, Session},
};

const KEY_ARGS: [&str; 2] = ["authority", "name"];

/// Builds the `update` subcommand, reusing the argument names of `base`.
pub(super) fn command(kind: &Kind, base: &Command) -> Command {
    let base_arg = |id: &str| base.get_arguments().find(|argument| argument.get_id() == id);
    let keys = KEY_ARGS.into_iter().filter_map(base_arg).cloned();
    let flags = kind
        .flags()
        .flat_map(|(id, _, flag_type)| arguments(id, flag_type, base_arg(id).expect("the table names flags that exist")));
    let repeated = |name: &'static str| Arg::new(name).long(name).action(ArgAction::Append);
    let unset = repeated("unset").value_name("FLAG").value_delimiter(',').help("Remove what this flag has set");
    let set = repeated("set").value_name("FIELD=VALUE").help("Set a field of the API that has no flag; repeat it for a list");
    let has_lists = kind.flags().any(|(_, _, flag_type)| flag_type == FlagType::List);
    let lists =
        if has_lists { "\n\nA flag replaces its whole list; --add-FLAG and --remove-FLAG change single items." } else { "" };
    Command::new("update")
        .about("Change some fields, and keep all others")
        .after_help(format!("Examples:\n  holdfast {} update {}{lists}", kind.noun, kind.example))
        .args(keys.chain(flags).chain((kind.api_name != "policy").then_some(unset)).chain(kind.has_more_fields.then_some(set)))
        .args(proposal_arguments(kind))
}

/// Returns `--propose` and `--reason` for policies and for the identities that they are granted to.
fn proposal_arguments(kind: &Kind) -> Vec<Arg> {
    let is_common = ["policy", "user", "entity", "group"].contains(&kind.api_name);
    if !is_common && !["machine", "issuer", "cert-role"].contains(&kind.api_name) {
        return Vec::new();
    }
    let propose = Arg::new("propose").long("propose").action(ArgAction::SetTrue).help("Request approval instead");
    let reason = Arg::new("reason").long("reason").value_name("TEXT").requires("propose").help("Why, for the approvers");
    vec![propose.hide(!is_common), reason.hide(!is_common)]
}

pub(super) fn is_proposal(matches: &ArgMatches) -> bool {
    matches!(matches.try_get_one::<bool>("propose"), Ok(Some(true)))
}

/// Returns the actions that a flag type supports. Each gets its own argument.
fn actions(flag_type: FlagType) -> &'static [FieldAction] {
    match flag_type {
        FlagType::List | FlagType::Names => &[FieldAction::Set, FieldAction::Add, FieldAction::Remove],
        FlagType::Entries => &[FieldAction::Set, FieldAction::Remove],
        FlagType::Rules => &[FieldAction::Remove, FieldAction::Add],
        _ => &[FieldAction::Set],
    }
}

fn arguments(id: &'static str, flag_type: FlagType, base: &Arg) -> impl Iterator<Item = Arg> {
    // clap requires `'static` names.
    let leak = |text: String| -> &'static str { text.leak() };
    actions(flag_type).iter().map(move |action| {
        let long = base.get_long().unwrap_or(id);
        let argument = Arg::new(leak(format!("{action}:{id}")));
        let argument = match (*action, flag_type) {
            // An omitted flag keeps its value here, so the base command's default does not apply.
            (FieldAction::Set, _) => {
                let help = base.get_help().map(ToString::to_string).unwrap_or_default();
                let end = [" (default", "; ", ". "].into_iter().filter_map(|mark| help.find(mark)).min().unwrap_or(help.len());
                argument.long(leak(long.to_owned())).help(help[..end].to_owned())
            }
            _ => argument
                .long(leak(format!("{action}-{long}")))
                .help(format!(
                    "{} this {}{}",
                    if *action == FieldAction::Add { "Add" } else { "Remove" },
                    long,
                    if flag_type == FlagType::Rules || long == "allow" { " rule" } else { "" }
                ))
                .hide(flag_type == FlagType::List && !["policy", "proxy", "allow"].contains(&long)),
        };
        if matches!(flag_type, FlagType::Switch | FlagType::Credential) {
            return argument.action(ArgAction::SetTrue);
        }
        let names = base.get_value_names().filter(|_| (*action, flag_type) != (FieldAction::Remove, FlagType::Entries));
        argument
            .action(base.get_action().clone())
            .value_name(names.and_then(<[_]>::first).cloned().unwrap_or_else(|| "NAME".into()))
            .value_delimiter(base.get_value_delimiter())
    })
}

/// A parsed `update`.
pub(crate) struct Update {
    kind: &'static Kind,
    matches: ArgMatches,
    /// The flags by their names, for `--unset`.
    names: BTreeMap<String, Flag>,
}

impl Update {
    /// Parses an `update` subcommand. Returns `None` for any other command.
    pub(crate) fn from_matches(path: &[&str], command: &Command, matches: &ArgMatches) -> Option<Update> {
        let noun = path.strip_suffix(&["update"])?.join(" ");
        let kind = KINDS.iter().find(|kind| kind.noun == noun)?;
        let named = |flag: Flag| {
            let argument = command.get_arguments().find(|argument| argument.get_id().as_str() == format!("set:{}", flag.0))?;
            Some((argument.get_long()?.to_owned(), flag))
        };
        Some(Update { kind, matches: matches.clone(), names: kind.flags().filter_map(named).collect() })
    }

    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let mut key: BTreeMap<_, _> =
            KEY_ARGS.into_iter().filter_map(|id| Some((id.to_owned(), self.values(id).pop()?))).collect();
        let mut session = session.clone();
        if self.kind.api_name == "proxy" {
            let proxy = ProxyName::resolve_subject(&self.values("name").concat(), &session)?;
            session = session.with_environment(&proxy.environment);
            key.insert("name".to_owned(), proxy.name);
        }
        let session = &session;
        if self.kind.is_in_environment {
            key.insert("environment".to_owned(), session.environment()?);
        }
        let client = session.client().await?;
        let mut updates = self.other_fields()?;
        for flag in self.kind.flags() {
            for &action in actions(flag.2) {
                updates.extend(self.flag_updates(session, &client, flag, action).await?);
            }
        }
        for name in self.values("unset") {
            let flag = self.names.get(name.trim_start_matches('-'));
            let field = match flag {
                Some(&(_, field, flag_type)) => self.field(&client, field, flag_type).await?,
                None if self.kind.has_more_fields => name.as_str(),
                None => {
                    return Err(self.usage_error(format!(
                        "--unset takes one of: {}",
                        Vec::from_iter(self.names.keys().cloned()).join(", ")
                    )));
                }
            };
            if updates.iter().any(|other| {
                other.action() != Some(FieldAction::Unset) && format!("{}.", other.field).starts_with(&format!("{field}."))
            }) {
                return Err(self.usage_error(format!("{name} is both given and unset")));
            }
            updates.push(update(field, FieldAction::Unset, Vec::new()));
            if let Some((_, _, FlagType::Rate(window))) = flag {
                updates.push(update(window, FieldAction::Unset, Vec::new()));
            }
        }
        if updates.is_empty() {
            return Err(self.usage_error("no flag says what to change"));
        }
        if is_proposal(&self.matches) {
            let proposal = Proposal { propose: true, reason: self.values("reason").pop() };
            let kind = self.build_proposal(&client, &updates).await?;
            return propose::submit(session, &proposal, kind).await;
        }
        let name = key.get("name").cloned().unwrap_or_default();
        let request = v1::UpdateObjectRequest { kind: self.kind.api_name.to_owned(), key, updates, options: None };
        let report = client.update_object(request).await.context(|| format!("update {}", self.subject()))?;
        session.out.done(&json!({ "kind": report.kind, "name": name }), &format!("updated {}", self.subject()))
    }

    /// Builds the change request for these updates.
    async fn build_proposal(&self, client: &Client, updates: &[v1::FieldUpdate]) -> Result<admin_request::Kind, Failure> {
        let name = self.values("name").concat();
        if self.kind.api_name == "policy" {
            let stored =
                client.policies().get(v1::GetPolicyRequest { name }).await.context(|| format!("read {}", self.subject()))?;
            let removed = [self.rules(FieldAction::Remove, "allow")?, self.rules(FieldAction::Remove, "deny")?].concat();
            return propose::update(
                stored,
                &removed,
                [self.rules(FieldAction::Add, "allow")?, self.rules(FieldAction::Add, "deny")?].concat(),
            );
        }
        let grantee = format!("{}/{name}", self.kind.api_name);
        let added = self.values("add:policies");
        let removed = self.values("remove:policies");
        match updates {
            [_] if !added.is_empty() => {
                Ok(admin_request::Kind::Grant(v1::GrantPoliciesRequest { grantee, policies: added, ttl_ms: 0 }))
            }
            [_] if !removed.is_empty() => {
                Ok(admin_request::Kind::RemovePolicies(v1::ProposedRemoval { grantee, policies: removed }))
            }
            _ => Err(self.usage_error("--propose takes either --add-policy or --remove-policy, and no other change")),
        }
    }

    /// The rules of a flag such as `--add-allow`.
    fn rules(&self, action: FieldAction, effect: &str) -> Result<Vec<v1::Rule>, Failure> {
        // When a rule is replaced, `--when` applies only to the new rule.
        let is_replaced = action == FieldAction::Remove && ["add:allow", "add:deny"].iter().any(|id| !self.values(id).is_empty());
        let when = if is_replaced { Vec::new() } else { self.values("set:when") };
        self.values(&format!("{action}:{effect}")).iter().map(|rule| policy::parse_rule(rule, effect == "deny", &when)).collect()
    }

    async fn flag_updates(
        &self,
        session: &Session,
        client: &Client,
        flag: Flag,
        action: FieldAction,
    ) -> Result<Vec<v1::FieldUpdate>, Failure> {
        let (id, _, flag_type) = flag;
        let argument = format!("{action}:{id}");
        let values = match flag_type {
            FlagType::Switch | FlagType::Credential => {
                Vec::from_iter(self.matches.get_flag(&argument).then(|| "true".to_owned()))
            }
            _ => self.values(&argument),
        };
        let Some(first) = values.first().cloned() else { return Ok(Vec::new()) };
        let field = self.field(client, flag.1, flag.2).await?;
        // An empty value is usually an unset shell variable, and would drop a restriction.
        if values.iter().any(|value| value.trim().is_empty()) {
            return Err(self.usage_error(format!("a value for {field} is empty; to remove it, use --unset")));
        }
        let set = |field: &str, value: &str| update(field, FieldAction::Set, vec![value.to_owned()]);
        let unset = |field: &str| update(field, FieldAction::Unset, Vec::new());
        let replace =
            |other: &str, value: &str| (!other.is_empty()).then(|| unset(other)).into_iter().chain([set(field, value)]).collect();
        Ok(match flag_type {
            FlagType::List if field.ends_with("_folders") => {
                let full =
                    |text: &String| resolver::check_text(text).and_then(|()| resolver::full_path(session, text, Purpose::Folder));
                vec![update(field, action, values.iter().map(full).collect::<Result<_, _>>()?)]
            }
            FlagType::List if field == "proxies" && values.iter().any(|text| ProxyName::split(text).0.is_some()) => {
                let why = "a pipeline can have only the proxies of its own environment";
                return Err(self.usage_error(why).hint("name the proxy without an environment"));
            }
            FlagType::Text | FlagType::Switch | FlagType::List => vec![update(field, action, values)],
            FlagType::Replaces(other) => replace(other, &first),
            FlagType::File(other) => replace(other, &input::read_text(&first)?),
            FlagType::Pem => vec![set(field, &input::read_pem(&expand_home(Path::new(&first)))?)],
            FlagType::Credential => vec![set(field, &input::read_secret_line("-")?)],
            FlagType::Receiver => vec![set("kind", id), set(field, &first)],
            FlagType::Path => vec![set(field, &self.resolve_path(session, client, field, &first).await?)],
            FlagType::Duration => {
                vec![set(field, &time::parse_nonzero_ms(&first).map_err(|why| self.usage_error(why))?.to_string())]
            }
            FlagType::Rate(window) => {
                let limit = RateLimit::parse(&first).map_err(|why| self.usage_error(why))?;
                vec![set(field, &limit.calls.to_string()), set(window, &limit.window_ms.to_string())]
            }
            FlagType::Names => {
                vec![update(field, action, values.iter().map(|name| json!({ "name": name }).to_string()).collect())]
            }
            FlagType::SshUsers => {
                vec![set("default_user", if first == "*" { "" } else { &first }), update(field, action, values)]
            }
            FlagType::HostAndPort => {
                let (host, port) = first.rsplit_once(':').ok_or_else(|| self.usage_error(format!("{first} has no port")))?;
                vec![set(&format!("{field}.host"), host), set(&format!("{field}.port"), port)]
            }
            FlagType::Entries if action == FieldAction::Remove => {
                values.iter().map(|name| unset(&format!("{field}.{name}"))).collect()
            }
            FlagType::Entries => {
                let pairs =
                    values.iter().map(|pair| self.parse_pair(pair).map(|(name, value)| set(&format!("{field}.{name}"), value)));
                pairs.collect::<Result<_, _>>()?
            }
            FlagType::Rules => {
                vec![update(field, action, self.rules(action, id)?.into_iter().map(policy::rule_as_json).collect())]
            }
            FlagType::Conditions => Vec::new(),
        })
    }

    /// Returns the API field of a flag. For an alert sink's credential, it depends on the kind of sink.
    async fn field(&self, client: &Client, field: &'static str, flag_type: FlagType) -> Result<&'static str, Failure> {
        if flag_type != FlagType::Credential || !field.is_empty() {
            return Ok(field);
        }
        let sinks =
            client.alerts().list_sinks(v1::ListSinksRequest {}).await.context(|| format!("update {}", self.subject()))?.sinks;
        let stored = sinks.iter().find(|sink| sink.name == self.values("name").concat()).map(|sink| sink.kind.as_str());
        let given = ["webhook", "smtp"].into_iter().find(|kind| !self.values(&format!("set:{kind}")).is_empty());
        match given.or(stored) {
            Some("smtp") => Ok("smtp.password"),
            Some("slack") => Ok("slack.url"),
            Some("teams") => Ok("teams.url"),
            Some("pagerduty") => Ok("pagerduty.routing_key"),
            // The server reports a sink that does not exist.
            Some("webhook") | None => Ok("webhook.secret"),
            Some(_) => Err(self.usage_error("this sink has no credential")),
        }
    }

    fn other_fields(&self) -> Result<Vec<v1::FieldUpdate>, Failure> {
        let mut fields = BTreeMap::<String, Vec<String>>::new();
        for pair in self.values("set") {
            let (field, value) = self.parse_pair(&pair)?;
            fields.entry(field.to_owned()).or_default().push(value.to_owned());
        }
        Ok(fields.into_iter().map(|(field, values)| update(&field, FieldAction::Set, values)).collect())
    }

    fn parse_pair<'a>(&self, text: &'a str) -> Result<(&'a str, &'a str), Failure> {
        let pair = text.split_once('=').map(|(name, value)| (name.trim(), value));
        pair.filter(|(name, value)| !name.is_empty() && !value.is_empty())
            .ok_or_else(|| self.usage_error(format!("{text:?} is not NAME=VALUE")))
    }

    fn values(&self, id: &str) -> Vec<String> {
        self.matches.try_get_many::<String>(id).ok().flatten().into_iter().flatten().cloned().collect()
    }

    fn subject(&self) -> String {
        format!("{} {}", self.kind.noun, self.values("name").concat())
    }

    /// Resolves the path for a field. To the API, the prefix `/` means the whole environment, but it is also what `"$APP/"` becomes
    /// if the variable is unset.
    async fn resolve_path(&self, session: &Session, client: &Client, field: &str, text: &str) -> Result<String, Failure> {
        let is_folder = field == "prefix";
        let purpose = if is_folder { Purpose::Folder } else { Purpose::Lookup };
        let path = resolve_in(session, client, &session.environment()?, text, purpose).await?;
        if is_folder && path.trim_matches('/').is_empty() {
            let hint = "name a folder. For the whole environment, run `holdfast route put` with --all";
            return Err(self.usage_error("--prefix names no folder").hint(hint));
        }
        Ok(path)
    }

    fn usage_error(&self, why: impl Into<String>) -> Failure {
        Failure::usage(
            format!("cannot update {}", self.subject()),
            why,
            format!("see `holdfast {} update --help`", self.kind.noun),
        )
    }
}

fn update(field: &str, action: FieldAction, values: Vec<String>) -> v1::FieldUpdate {
    v1::FieldUpdate { field: field.to_owned(), action: action.to_string(), values }
}
