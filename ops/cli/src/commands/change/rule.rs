//! `holdfast change require` and `holdfast change rule`: manage the approval rules of protected folders.

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::json;

use super::{
    Proposal,
    show::{rule_json, rule_text},
};
use crate::{
    commands::location::Location,
    exit::{ErrorContext, Exit, Failure},
    output::table,
    resolver::Purpose,
    settings::Session,
};

#[derive(Args)]
#[command(after_help = "Examples:
  holdfast change require production:payments/ --approvals 2

An existing rule keeps what you leave out. Weakening it needs --propose.")]
pub(crate) struct Require {
    /// A folder or an environment.
    folder: String,
    /// How many other people must approve (new rules: 1).
    #[arg(long, value_name = "COUNT")]
    approvals: Option<u32>,
    /// Exempt a principal, schedule:TARGET or route:NAME.
    #[arg(long, value_name = "NAME")]
    exclude: Vec<String>,
    /// Remove an exception.
    #[arg(long, value_name = "NAME")]
    remove_exclude: Vec<String>,
    /// Apply a request with its last approval, as its requester.
    #[arg(long, conflicts_with = "no_auto_apply")]
    auto_apply: bool,
    /// Turn that off.
    #[arg(long)]
    no_auto_apply: bool,
    #[command(flatten)]
    proposal: Proposal,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// List the protected folders of all environments.
    #[command(after_help = "Examples:\n  holdfast change rule list")]
    List,
    /// Propose to remove a folder's protection.
    #[command(after_help = "Examples:\n  holdfast change rule delete production:payments/ --propose")]
    Delete {
        /// A folder or an environment.
        folder: String,
        #[command(flatten)]
        proposal: Proposal,
    },
}

impl Require {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let location = resolve_folder(session, client, &self.folder).await?;
        let Location { environment, path: folder } = location.clone();
        let listed = client.changes().list_rules(v1::ListChangeRulesRequest { environment: environment.clone() }).await;
        let rules = listed.context(|| format!("read the rule of {location}"))?.rules;
        let current = rules.into_iter().find(|rule| rule.folder == folder).unwrap_or_default();
        if let Some(unknown) = self.remove_exclude.iter().find(|name| !current.exceptions.contains(*name)) {
            let why = format!("the rule of {location} has no such exception");
            return Err(Failure::usage(format!("cannot remove {unknown}"), why, "`holdfast change rule list` shows them"));
        }
        if current.folder != folder && !self.folder.ends_with('/') {
            check_is_folder(client, &location).await?;
        }
        let approvals = self.approvals.unwrap_or(current.approvals.max(1));
        let mut exceptions = [current.exceptions, self.exclude].concat();
        exceptions.retain(|name| !self.remove_exclude.contains(name));
        let auto_apply = (self.auto_apply || self.no_auto_apply).then_some(self.auto_apply);
        if self.proposal.propose {
            let rule = Some(v1::ProposedRule { folder, approvals, exceptions, remove: false, auto_apply });
            return self
                .proposal
                .submit(session, client, v1::ProposeChangeRequest { environment, rule, ..Default::default() })
                .await;
        }
        let request = v1::SetChangeRuleRequest { environment, folder, approvals, exceptions, auto_apply };
        let response = client.changes().set_rule(request).await.context(|| format!("set the rule of {location}"))?;
        response.warnings.iter().for_each(|warning| session.out.warn(warning));
        let rule = response.rule.unwrap_or_default();
        let covers =
            rule.coverage.as_ref().map(|coverage| format!("; secrets covered: {}", coverage_text(coverage))).unwrap_or_default();
        let mut document = rule_json(&rule);
        document["index"] = json!(response.index);
        session
            .out
            .done(&document, &format!("changes in {location} need {} (record {}){covers}", rule_text(&rule), response.index))
    }
}

impl Command {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let Command::Delete { folder, proposal } = self else { return list(session, client).await };
        if !proposal.propose {
            return Err(Failure::usage("cannot remove the rule directly", "that requires approval", "add --propose"));
        }
        let Location { environment, path: folder } = resolve_folder(session, client, &folder).await?;
        let rule = Some(v1::ProposedRule { folder, remove: true, ..Default::default() });
        proposal.submit(session, client, v1::ProposeChangeRequest { environment, rule, ..Default::default() }).await
    }
}

/// Refuses a name without a final slash that may be a secret's. The server can say so only to callers who may see that secret.
async fn check_is_folder(client: &Client, folder: &Location) -> Result<(), Failure> {
    let typed = Location { environment: folder.environment.clone(), path: folder.path.trim_end_matches('/').to_owned() };
    if typed.resolves_to_folder(client).await? {
        return Ok(());
    }
    let why = "rules protect folders, not single secrets, and this is a secret or has none below it that you can see";
    let next = format!("name the folder that contains the secret; if you mean a folder, write {folder}");
    Err(Failure::usage(format!("cannot protect {typed}"), why, next))
}

/// Resolves a folder. A mistyped environment must not become part of the folder name: the intended folder would stay unprotected.
async fn resolve_folder(session: &Session, client: &Client, text: &str) -> Result<Location, Failure> {
    let location = Location::resolve(session, client, text, Purpose::Folder).await?;
    if location.path == text && text.split('/').next().is_some_and(|first| first.contains(':')) {
        let why = format!("{text} does not start with the name of an environment");
        return Err(Failure::new(Exit::NotFound, "cannot find the folder", why).hint("`holdfast env list` shows them"));
    }
    Ok(location.to_folder())
}

async fn list(session: &Session, client: &Client) -> Result<(), Failure> {
    let response = client.changes().list_rules(v1::ListChangeRulesRequest::default()).await;
    let response = response.context(|| "list the protected folders".to_owned())?;
    let rules: Vec<_> = response.rules.iter().map(rule_json).collect();
    session.out.show(&json!({ "rules": rules, "index": response.index }), |out| {
        let row = |rule: &v1::ChangeRule| {
            let folder = if rule.folder.is_empty() { "(all)".to_owned() } else { rule.folder.clone() };
            let covers = rule.coverage.as_ref().map(coverage_text).unwrap_or_default();
            let approvals = format!("{}{}", rule.approvals, if rule.auto_apply { " (auto-apply)" } else { "" });
            [rule.environment.clone(), folder, approvals, rule.exceptions.join(", "), covers]
        };
        table::rows(out, &["ENVIRONMENT", "FOLDER", "APPROVALS", "EXCEPTIONS", "SECRETS"], response.rules.iter().map(row))
    })
}

/// Formats the secrets that a rule covers, such as `12 (pay/a, pay/b, …)`.
fn coverage_text(coverage: &v1::RuleCoverage) -> String {
    let count = format!("{}{}", coverage.secrets, if coverage.truncated { " or more" } else { "" });
    let rest = if coverage.secrets as usize > coverage.paths.len() { ", …" } else { "" };
    if coverage.paths.is_empty() { count } else { format!("{count} ({}{rest})", coverage.paths.join(", ")) }
}
