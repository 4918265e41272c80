//! Findings about what expires, apart from secrets. `register.txt` accounts for every date in the state.

mod authorities;
mod clients;
mod external;

use super::access::begin_section;
use super::finding::Kind;
use super::{Inputs, Survey};
use node_domain::policy::Capability;

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    if begin_section(inputs, &[Kind::TokenExpiring], "tokens", Capability::Tokens, survey) {
        survey.findings.extend(clients::tokens(viewer));
        survey.findings.extend(clients::scim_tokens(viewer));
    }
    if begin_section(inputs, &[Kind::SecretIdExpiring], "logins", Capability::Identities, survey) {
        survey.findings.extend(clients::secret_ids(viewer));
    }
    if begin_section(inputs, &[Kind::Credential], "logins", Capability::Identities, survey) {
        survey.findings.extend(external::credentials(viewer));
    }
    if begin_section(inputs, &[Kind::CaExpiring], "CAs", Capability::Audit, survey) {
        survey.findings.extend(external::login_authorities(viewer));
        for env in viewer.state().environments() {
            survey.findings.extend(authorities::expiring(viewer, &env.metadata.name));
            survey.findings.extend(external::trusted_authorities(viewer, &env.metadata.name));
        }
    }
}
