//! `holdfast policy review`: the permissions that were not used, and smaller policies. `recorded` keeps or removes people and
//! machines.

mod export;
mod recorded;
mod render;

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, Reason, v1};
use serde_json::{Value, json};

use super::{rule, simulate};
use crate::{
    commands::expectation,
    exit::{ErrorContext, Exit, Failure},
    output::{self, coverage, display_names, table, time},
    risk::{self, Risk},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast policy review
  holdfast policy review --principal ci/build --within 30d
  holdfast policy review deploy --apply
  holdfast policy review --start
  holdfast policy review --show --pending
  holdfast policy review --keep ben@example.org,machine/billing --remove raj@example.org --reason 'checked with the team leads'
  holdfast policy review --keep group:engineering --reason 'confirmed by its lead'
  holdfast policy review --finish
  holdfast policy review --show --out review.csv

A proposal keeps what any holder of the policy has used. It drops other capabilities, and narrows `*` to the environments and top-level
folders that were used. Each is checked as by `policy simulate`. It requires `audit`, and --apply also `policies`.
In a recorded review, reviewers keep or remove each person and machine. That requires `identities`, and reading it requires `audit`.
Nobody can review their own access, so it takes two reviewers.";

/// The arguments of `holdfast policy review`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Review {
    /// Only this policy and its holders.
    name: Option<String>,
    /// Only this person or principal, and their policies.
    #[arg(long)]
    principal: Option<String>,
    /// The period to review, up to now.
    #[arg(long, value_name = "DURATION", default_value = "90d", value_parser = time::parse_nonzero_ms)]
    within: u64,
    /// How many of the newest records are replayed against each proposal.
    #[arg(long, value_name = "COUNT", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    last: u32,
    /// Replace the policy with its proposal, unless the replay finds a request that it would deny.
    #[arg(long, requires = "name")]
    apply: bool,
    #[command(flatten)]
    recorded: recorded::Recorded,
}

type Simulation<'a> = (&'a v1::PolicyProposal, v1::SimulatePolicyResponse);

impl Review {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.recorded.is_requested() {
            return self.recorded.run(session).await;
        }
        let client = session.client().await?;
        let policy = self.name.unwrap_or_default();
        let request = v1::ReviewAccessRequest {
            policy: policy.clone(),
            principal: self.principal.unwrap_or_default(),
            within_ms: self.within,
        };
        let review = client.posture().review_access(request).await.context(|| "review the access".to_owned())?;
        let mut results = Vec::new();
        for proposal in &review.proposals {
            let request = v1::SimulatePolicyRequest { policy: Some(to_policy(proposal)), last: self.last };
            let simulated =
                client.policies().simulate(request).await.context(|| format!("simulate the policy {}", proposal.policy))?;
            results.push((proposal, simulated));
        }
        if !self.apply {
            session.out.show(&to_json(&review, &results), |out| write_review(out, &review, &results))?;
            let mut gaps = coverage::describe(&session.out, review.coverage.as_ref());
            gaps.extend((review.omitted > 0).then(|| "not everyone is listed; name a policy or a principal".to_owned()));
            return coverage::require_complete(gaps);
        }
        // A permission may have been used in a gap, so an incomplete review takes none away.
        let covered = coverage::finish(&session.out, review.coverage.as_ref());
        covered.map_err(|failure| failure.hint("nothing was changed; shorten --within, or edit the policy yourself"))?;
        match results.first() {
            Some(results) => apply(session, &client, results).await,
            None => session.out.done(
                &json!({ "name": policy, "changed": false }),
                &format!("there is no smaller policy to propose for {policy}"),
            ),
        }
    }
}

async fn apply(session: &Session, client: &Client, simulation: &Simulation<'_>) -> Result<(), Failure> {
    let (proposal, simulated) = simulation;
    let name = &proposal.policy;
    let mut preview = Vec::new();
    write_proposal(&mut preview, proposal, simulated)?;
    output::to_stderr(String::from_utf8_lossy(&preview).trim_end());
    if simulated.denied > 0 {
        let why = format!("the proposal would deny {} recent requests", simulated.denied);
        let next = format!("review a longer period with --within; `holdfast policy review {name} -o json` lists those requests");
        return Err(Failure::new(Exit::Conflict, format!("the policy {name} was not changed"), why).hint(next));
    }
    risk::confirm(session, &Risk::Disruption(format!("This replaces the policy {name} for all its holders.")))?;
    let request = v1::PutPolicyRequest { policy: Some(to_policy(proposal)), expect: expectation(Some(proposal.version)) };
    let version = match client.policies().put(request).await {
        Err(error) if matches!(error.reason(), Some(Reason::ObjectVersion { .. })) => {
            let failure = Failure::new(Exit::Conflict, format!("the policy {name} was not changed"), error.message);
            return Err(failure.hint("review it again"));
        }
        stored => stored.context(|| format!("put the policy {name}"))?.version,
    };
    let body = json!({ "name": name, "changed": true, "version": version, "proposal": proposal_to_json(proposal, simulated) });
    session.out.done(&body, &format!("the policy {name} is at v{version}"))
}

fn to_policy(proposal: &v1::PolicyProposal) -> v1::Policy {
    v1::Policy { name: proposal.policy.clone(), rules: proposal.proposed_rules.clone(), ..Default::default() }
}

fn write_review(out: &mut dyn Write, review: &v1::AccessReview, simulations: &[Simulation<'_>]) -> io::Result<()> {
    let rows = review.principals.iter().flat_map(|access| {
        access.unused.iter().map(move |unused| {
            let [_, environment, path, capabilities, _] = rule::cells(&unused.rule.clone().unwrap_or_default());
            let holder = display_names::lookup(&review.display_names, &access.principal);
            [holder, access.requests.to_string(), unused.policy.clone(), environment, path, capabilities]
        })
    });
    writeln!(out, "permissions that were not used since {}:", time::local(review.counted_from_ms))?;
    table::rows(out, &["PRINCIPAL", "REQUESTS", "POLICY", "ENVIRONMENT", "PATH", "UNUSED"], rows)?;
    for (proposal, simulated) in simulations {
        writeln!(out)?;
        write_proposal(out, proposal, simulated)?;
        if simulated.denied == 0 {
            writeln!(out, "to store it: holdfast policy review {} --apply", proposal.policy)?;
        }
    }
    if review.omitted > 0 {
        writeln!(out, "\n{} more principals and proposals: name a policy or a principal", review.omitted)?;
    }
    Ok(())
}

fn write_proposal(out: &mut dyn Write, proposal: &v1::PolicyProposal, simulated: &v1::SimulatePolicyResponse) -> io::Result<()> {
    writeln!(out, "proposal for {} v{} (holders: {}):", proposal.policy, proposal.version, proposal.holders)?;
    let marked = |mark: &str, rule: &v1::Rule| std::iter::once(mark.to_owned()).chain(rule::cells(rule));
    let current = proposal
        .current_rules
        .iter()
        .map(|rule| marked(if proposal.proposed_rules.contains(rule) { "keep" } else { "remove" }, rule));
    let added =
        proposal.proposed_rules.iter().filter(|rule| !proposal.current_rules.contains(rule)).map(|rule| marked("add", rule));
    table::rows(out, &["CHANGE", "EFFECT", "ENVIRONMENT", "PATH", "CAPABILITIES", "WHEN"], current.chain(added))?;
    writeln!(out, "simulated on {}", simulate::summary(simulated))?;
    proposal.warnings.iter().try_for_each(|warning| writeln!(out, "warning: {warning}"))
}

fn to_json(review: &v1::AccessReview, simulations: &[Simulation<'_>]) -> Value {
    let unused =
        |unused: &v1::UnusedPermission| json!({ "policy": unused.policy, "rule": unused.rule.as_ref().map(rule::to_json) });
    let principal = |access: &v1::PrincipalAccess| {
        let unused: Vec<_> = access.unused.iter().map(unused).collect();
        json!({ "principal": access.principal, "policies": access.policies, "requests": access.requests, "unused": unused })
    };
    let document = json!({
        "counted_from": time::utc(review.counted_from_ms),
        "coverage": coverage::to_json(review.coverage.as_ref()),
        "principals": review.principals.iter().map(principal).collect::<Vec<_>>(),
        "proposals": simulations.iter().map(|(proposal, simulated)| proposal_to_json(proposal, simulated)).collect::<Vec<_>>(),
        "omitted": review.omitted,
        "unattributed": review.unattributed,
        "index": review.index,
    });
    display_names::with_names(document, &review.display_names)
}

fn proposal_to_json(proposal: &v1::PolicyProposal, simulated: &v1::SimulatePolicyResponse) -> Value {
    json!({
        "policy": proposal.policy,
        "version": proposal.version,
        "holders": proposal.holders,
        "current_rules": proposal.current_rules.iter().map(rule::to_json).collect::<Vec<_>>(),
        "rules": proposal.proposed_rules.iter().map(rule::to_json).collect::<Vec<_>>(),
        "warnings": proposal.warnings,
        "simulation": simulate::to_json(simulated),
    })
}
