//! The defaults of single sign-on, and the requests that take a mount from its stored settings to the requested ones.

use node_domain::identity::has_no_identity_claim;
use node_services::authn::claims::{as_patterns, parse_bound, texts};
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const URL: &str = "oidc_discovery_url";
pub(super) const CA: &str = "oidc_discovery_ca_pem";
const CLIENT_ID: &str = "oidc_client_id";
const POLICIES: &str = "token_policies";
const REQUIRED_CLAIMS: &str = "bound_claims";
const REDIRECT_URIS: &str = "allowed_redirect_uris";

const DEFAULT_ROLE: &str = "people";
/// Where `holdfast login` and Vault's command line receive the provider's response.
const CLI_REDIRECT: &str = "http://localhost:8250/oidc/callback";
const LISTED: &str = "unauth";

/// What the Vault API returns for a mount. A part that does not exist is `null`.
#[derive(Default)]
pub(super) struct Settings {
    pub(super) mount: Value,
    pub(super) config: Value,
    /// The mount's default role.
    pub(super) role: Value,
    /// Whether that role allows logins.
    pub(super) is_enabled: bool,
}

/// What to write.
pub(super) struct Plan {
    /// The whole configuration, if it changes.
    pub(super) config: Option<Value>,
    /// The fields to merge into the role. A new role still lacks its default scopes, which depend on the provider.
    pub(super) role: Value,
    /// Whether the role must not get the policy `default` in place of none.
    pub(super) omits_default: bool,
    /// The mount's `listing_visibility`, if it changes.
    pub(super) visibility: Option<&'static str>,
}

impl Settings {
    /// Checks a request before anything is written. `public_url` is the cluster's.
    pub(super) fn plan(&self, mount: &str, request: &v1::ConfigureSsoRequest, public_url: Option<&str>) -> Result<Plan, String> {
        if self.mount.is_null() && !is_valid_mount(mount) {
            return Err("the path of an auth mount has letters, digits, - and _, and may have / between such parts".to_owned());
        }
        let config = self.new_config(request)?;
        let role = self.role_update(request, public_url)?;
        let is_other_provider = config.as_ref().is_some_and(|config| config[URL] != self.config[URL]);
        let changes_access = is_other_provider || request.policies.is_some() || request.required_claims.is_some();
        if changes_access && !request.allow_any_account && self.grants_to_any_account(&role)? {
            let why = "every account at the provider would get these policies. Require a claim, or allow any account";
            return Err(why.to_owned());
        }
        let is_listed = request.listed.unwrap_or(self.is_listed() || !self.is_enabled);
        Ok(Plan {
            config,
            role,
            // A role that the Vault API has activated without policies may grant `default`, and keeps it.
            omits_default: !self.is_enabled || !texts(&self.role[POLICIES]).is_empty(),
            visibility: (is_listed != self.is_listed()).then_some(if is_listed { LISTED } else { "hidden" }),
        })
    }

    pub(super) fn role_name(&self) -> &str {
        nonempty(text(&self.config["default_role"])).unwrap_or(DEFAULT_ROLE)
    }

    pub(super) fn to_proto(&self, mount: &str) -> v1::SsoProvider {
        let Settings { config, role, .. } = self;
        let ms = |name: &str| role[name].as_u64().unwrap_or(0).saturating_mul(1000);
        v1::SsoProvider {
            mount: mount.to_owned(),
            url: text(&config[URL]).to_owned(),
            client_id: text(&config[CLIENT_ID]).to_owned(),
            ca_pem: text(&config[CA]).to_owned(),
            role: if role.is_null() { String::new() } else { self.role_name().to_owned() },
            user_claim: text(&role["user_claim"]).to_owned(),
            groups_claim: text(&role["groups_claim"]).to_owned(),
            scopes: texts(&role["oidc_scopes"]),
            required_claims: claim_lines(&role[REQUIRED_CLAIMS]),
            mfa_claims: claim_lines(&role["mfa_claims"]),
            policies: texts(&role[POLICIES]),
            ttl_ms: ms("token_ttl"),
            ttl_ms_max: ms("token_max_ttl"),
            redirect_uris: texts(&role[REDIRECT_URIS]),
            listed: self.is_listed(),
            enabled: self.is_enabled,
        }
    }

    fn is_listed(&self) -> bool {
        self.mount["config"]["listing_visibility"] == LISTED
    }

    /// A write replaces the whole configuration with its secret. So the stored secret is never sent to another provider.
    fn new_config(&self, request: &v1::ConfigureSsoRequest) -> Result<Option<Value>, String> {
        let mut fields = self.config.as_object().cloned().unwrap_or_default();
        // The node discovers these by itself.
        fields.retain(|name, _| !name.starts_with("found_"));
        let mut config = Value::Object(fields);
        let mut is_changed = false;
        for (name, wanted) in [
            (URL, nonempty(&request.url)),
            (CLIENT_ID, nonempty(&request.client_id)),
            (CA, request.ca_pem.as_deref()),
            ("default_role", Some(self.role_name())),
        ] {
            if let Some(wanted) = wanted.filter(|wanted| wanted.trim() != text(&config[name]).trim()) {
                config[name] = wanted.trim().into();
                is_changed = true;
            }
        }
        if text(&config[URL]).is_empty() || text(&config[CLIENT_ID]).is_empty() {
            return Err("the first set-up needs the provider's issuer URL, a client id and a client secret".to_owned());
        }
        let Some(secret) = nonempty(&request.client_secret) else {
            let why = "the client secret is needed to set the issuer URL, the client id, the CA or the default role";
            return if is_changed { Err(why.to_owned()) } else { Ok(None) };
        };
        config["oidc_client_secret"] = secret.into();
        Ok(Some(config))
    }

    fn role_update(&self, request: &v1::ConfigureSsoRequest, public_url: Option<&str>) -> Result<Value, String> {
        let mut role = if self.role.is_null() { default_role() } else { json!({}) };
        let list = |list: &v1::TextList| Value::from(list.items.clone());
        let seconds = |ms: u64| (ms > 0).then(|| Value::from(ms.div_ceil(1000)));
        let given = [
            ("user_claim", nonempty(&request.user_claim).map(Value::from)),
            ("groups_claim", request.groups_claim.as_deref().map(Value::from)),
            ("oidc_scopes", request.scopes.as_ref().map(list)),
            (REQUIRED_CLAIMS, request.required_claims.as_ref().map(parse_claims).transpose()?),
            ("mfa_claims", request.mfa_claims.as_ref().map(parse_claims).transpose()?),
            (POLICIES, request.policies.as_ref().map(list)),
            ("token_ttl", seconds(request.ttl_ms)),
            ("token_max_ttl", seconds(request.ttl_ms_max)),
        ];
        for (name, value) in given {
            if let Some(value) = value {
                role[name] = value;
            }
        }
        let mut uris = texts(&self.role[REDIRECT_URIS]);
        let web_ui = public_url.map(|url| format!("{url}/ui/"));
        for uri in web_ui.into_iter().chain(request.redirect_uris.iter().cloned()).chain([CLI_REDIRECT.to_owned()]) {
            if !uris.contains(&uri) {
                uris.push(uri);
            }
        }
        role[REDIRECT_URIS] = uris.into();
        Ok(role)
    }

    /// Whether the role, after this update, gives policies to everyone whom the provider knows. That may be the whole world.
    fn grants_to_any_account(&self, update: &Value) -> Result<bool, String> {
        let mut claims = parse_bound(update.get(REQUIRED_CLAIMS).unwrap_or(&self.role[REQUIRED_CLAIMS]))?;
        // These say how, when or for which client someone logged in, which every account can do.
        claims.retain(|name, _| !["amr", "acr", "azp", "auth_time"].contains(&name.as_str()));
        if self.role["bound_claims_type"] == "glob" {
            claims.values_mut().for_each(|wanted| *wanted = as_patterns(wanted));
        }
        let is_open = has_no_identity_claim(&claims) && text(&self.role["bound_subject"]).is_empty();
        Ok(is_open && !texts(update.get(POLICIES).unwrap_or(&self.role[POLICIES])).is_empty())
    }
}

/// Without `profile` and `email`, a provider sends neither a name nor an address. Some providers send groups only for the scope
/// `groups`, and others refuse a login that asks for it.
pub(super) fn default_scopes(offered: &[String]) -> Vec<&'static str> {
    let groups = offered.iter().any(|scope| scope == "groups").then_some("groups");
    ["profile", "email"].into_iter().chain(groups).collect()
}

fn default_role() -> Value {
    json!({
        // The only claim that OpenID Connect guarantees to be unique and stable.
        "user_claim": "sub",
        "groups_claim": "groups",
        // RFC 8176. Its other methods can be a login's only factor.
        "mfa_claims": { "amr": ["mfa"] },
        "token_ttl": "8h",
        "token_max_ttl": "24h",
    })
}

/// The path becomes part of the requests' paths, so it must not select another endpoint.
fn is_valid_mount(path: &str) -> bool {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    path.split('/').all(|part| !part.is_empty() && part.bytes().all(is_legal)) && !path.ends_with("/tune")
}

fn parse_claims(lines: &v1::TextList) -> Result<Value, String> {
    let mut claims: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (number, line) in (1..).zip(&lines.items) {
        let pair = line.split_once('=').and_then(|(name, value)| nonempty(name).zip(nonempty(value)));
        let (name, value) = pair.ok_or_else(|| format!("claim {number} is not CLAIM=VALUE, such as groups=developers"))?;
        claims.entry(name.trim()).or_default().push(value.trim());
    }
    Ok(json!(claims))
}

fn claim_lines(claims: &Value) -> Vec<String> {
    let claims = claims.as_object().into_iter().flatten();
    claims.flat_map(|(name, values)| texts(values).into_iter().map(move |value| format!("{name}={value}"))).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn nonempty(text: &str) -> Option<&str> {
    (!text.trim().is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::v1::ConfigureSsoRequest as Request;

    const PROVIDER: &str = "https://idp.example.org";

    fn list(items: &[&str]) -> Option<v1::TextList> {
        Some(v1::TextList { items: items.iter().map(ToString::to_string).collect() })
    }

    fn first_request() -> Request {
        Request { url: PROVIDER.into(), client_id: "holdfast".into(), client_secret: "hunter2".into(), ..Request::default() }
    }

    /// A provider that was set up through the Vault API, and is not on the login page.
    fn existing() -> Settings {
        Settings {
            mount: json!({ "type": "oidc" }),
            config: json!({
                URL: PROVIDER, CLIENT_ID: "holdfast", "default_role": "staff", "bound_issuer": "a", "found_issuer": "b",
            }),
            role: json!({ REQUIRED_CLAIMS: { "hd": "example.org" }, POLICIES: ["reader"], REDIRECT_URIS: [CLI_REDIRECT] }),
            is_enabled: true,
        }
    }

    #[test]
    fn a_first_set_up_grants_nothing_and_allows_both_redirect_uris() {
        let plan = Settings::default().plan("oidc", &first_request(), Some("https://holdfast.example.org")).unwrap();
        assert_eq!(plan.config.unwrap()["default_role"], "people");
        assert_eq!(plan.role[REDIRECT_URIS], json!(["https://holdfast.example.org/ui/", CLI_REDIRECT]));
        assert_eq!(plan.role["user_claim"], "sub");
        assert!(plan.role[POLICIES].is_null() && plan.omits_default);
        assert_eq!(plan.visibility, Some(LISTED));
        assert_eq!(default_scopes(&[]), ["profile", "email"]);
        assert_eq!(default_scopes(&["groups".to_owned()]), ["profile", "email", "groups"]);
    }

    #[test]
    fn a_new_secret_keeps_all_other_settings() {
        let plan = existing().plan("oidc", &Request { client_secret: "new".into(), ..Request::default() }, None).unwrap();
        let config = json!({
            URL: PROVIDER, CLIENT_ID: "holdfast", "default_role": "staff", "bound_issuer": "a", "oidc_client_secret": "new",
        });
        assert_eq!(plan.config, Some(config));
        assert_eq!(plan.role, json!({ REDIRECT_URIS: [CLI_REDIRECT] }));
        assert_eq!(plan.visibility, None);
    }

    #[test]
    fn only_a_change_of_the_client_needs_its_secret() {
        let with_url = |url: &str| existing().plan("oidc", &Request { url: url.into(), ..Request::default() }, None);
        assert!(with_url(PROVIDER).unwrap().config.is_none());
        assert!(with_url("https://other.example.org").is_err());
    }

    #[test]
    fn policies_for_every_account_must_be_asked_for() {
        let is_accepted = |request: Request| Settings::default().plan("oidc", &request, None).is_ok();
        let with_policy = Request { policies: list(&["reader"]), ..first_request() };
        assert!(!is_accepted(with_policy.clone()));
        assert!(!is_accepted(Request { required_claims: list(&["email_verified=true"]), ..with_policy.clone() }));
        assert!(is_accepted(Request { required_claims: list(&["groups=ops"]), ..with_policy.clone() }));
        assert!(is_accepted(Request { allow_any_account: true, ..with_policy }));
        assert!(existing().plan("oidc", &Request { required_claims: list(&[]), ..Request::default() }, None).is_err());
    }

    #[test]
    fn claims_are_lines_with_one_value_each() {
        let lines = list(&["groups=dev", "groups=cn=ops", "hd=example.org"]).unwrap();
        assert_eq!(claim_lines(&parse_claims(&lines).unwrap()), lines.items);
        for wrong in ["groups", "groups=", " =dev"] {
            assert!(parse_claims(&list(&[wrong]).unwrap()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_path_of_a_new_mount_selects_no_other_endpoint() {
        assert!(is_valid_mount("corp/okta-2"));
        for wrong in ["", "a//b", "../a", "ldap/tune"] {
            assert!(!is_valid_mount(wrong), "{wrong}");
        }
    }
}
