//! The proxies of a pipeline. `Pipeline` is a released struct, so they are stored only as rules of its generated policy.

use crate::areas::pipelines::Pipeline;
use crate::areas::proxies::{FOLDER, proxy_path};
use crate::decide::RequestContext;
use crate::decide::disclosure::Scope;
use crate::ids::IdentityName;
use crate::policy::{Capability, Conditions, PathPattern, Rule};
use crate::rejection::Rejection;
use crate::state::State;

impl State {
    /// The proxies that the runs of a pipeline may use. Some may have been deleted since it was written.
    #[must_use]
    pub fn pipeline_proxies(&self, pipeline: &Pipeline) -> Vec<IdentityName> {
        let rules = self.policy(&pipeline.policy_name()).map(|policy| policy.native_rules()).unwrap_or_default();
        let name = |rule: &Rule| IdentityName::parse(rule.path.to_string().strip_prefix(FOLDER)?).ok();
        rules.iter().filter(|rule| rule.capabilities.has(Capability::Use)).filter_map(name).collect()
    }
}

/// The rule that lets a run use this proxy. The pipeline's author must have that permission without conditions.
pub(super) fn rule(ctx: &RequestContext<'_>, pipeline: &Pipeline, name: &IdentityName) -> Result<Rule, Rejection> {
    let environment = &pipeline.environment;
    let path = proxy_path(name.as_str());
    ctx.state.authorize(&ctx.access(), Capability::Use, Some(environment), path.as_str())?;
    ctx.check_unconditional(Capability::Use, environment, Scope::Path(&path))?;
    ctx.state.environment(environment)?;
    ctx.state.areas.proxies.named(environment, name)?;
    Ok(Rule {
        environment: Some(environment.clone()),
        path: PathPattern::parse(&path)?,
        capabilities: Capability::Use.into(),
        deny: false,
        conditions: Conditions::default(),
    })
}
