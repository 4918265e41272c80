//! The node's AWS settings: environment variables, and the profiles in the shared files.

use zeroize::Zeroizing;

use super::partition::service_address;
use super::shared_file::{self, Values};
use crate::context::{Node, read_token_file};
use crate::{Options, StoreError};

/// Bounds a chain of `source_profile`, which may be a loop.
pub const PROFILE_DEPTH_MAX: usize = 16;
/// The domain of each partition, and its domain for IPv4 and IPv6: botocore's `partitions.json`.
const DUAL_STACK: [(&str, &str); 7] = [
    ("amazonaws.com", "api.aws"),
    ("amazonaws.com.cn", "api.amazonwebservices.com.cn"),
    ("amazonaws.eu", "api.amazonwebservices.eu"),
    ("c2s.ic.gov", "api.aws.ic.gov"),
    ("sc2s.sgov.gov", "api.aws.scloud"),
    ("cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
    ("csp.hci.ic.gov", "api.aws.hci.ic.gov"),
];

/// The feature that reads the settings. The two were released with different rules, and an upgrade must not change the identity
/// of either.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Has its own region, endpoint and role, so it ignores `~/.aws/config` and `AWS_ENDPOINT_URL`.
    Store,
    /// Follows the AWS SDK for Rust. Workload logins have the same rules.
    Seal,
}

pub struct Config {
    pub node: Node,
    pub purpose: Purpose,
    values: Values,
}

impl Config {
    /// The environment variables alone.
    pub fn new(node: Node, purpose: Purpose) -> Config {
        Config { node, purpose, values: Values::new() }
    }

    /// Returns a copy that also includes the current contents of the shared AWS files.
    pub async fn with_files(&self) -> Result<Config, StoreError> {
        let mut config = Config::new(self.node.clone(), self.purpose);
        if self.purpose == Purpose::Seal {
            shared_file::parse(&mut config.values, &self.read("AWS_CONFIG_FILE", "~/.aws/config").await?, false);
        }
        shared_file::parse(&mut config.values, &self.read("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials").await?, true);
        Ok(config)
    }

    pub fn profile(&self) -> String {
        self.node.variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned())
    }

    pub(super) fn has_profile(&self, name: &str) -> bool {
        self.values.keys().any(|(section, _)| section.strip_prefix("profile ") == Some(name))
    }

    pub fn in_profile(&self, profile: &str, key: &str) -> Option<&str> {
        self.value(format!("profile {profile}"), key)
    }

    pub fn region(&self) -> Option<String> {
        let profile = self.profile();
        let sources = std::iter::successors(Some(profile.as_str()), |name| self.in_profile(name, "source_profile"));
        let inherited = sources.take(PROFILE_DEPTH_MAX).find_map(|name| self.in_profile(name, "region")).map(str::to_owned);
        self.node.variable("AWS_REGION").or(self.node.variable("AWS_DEFAULT_REGION")).or(inherited)
    }

    /// The endpoint of a service in the region of `settings`.
    pub fn address(&self, service: &str, settings: &Options) -> String {
        let is_seal = self.purpose == Purpose::Seal;
        if let Some(url) = self.endpoint_url(service).filter(|_| is_seal && !self.is_on("ignore_configured_endpoint_urls")) {
            return url;
        }
        let is_dual_stack = is_seal && self.is_on("use_dualstack_endpoint");
        // In GovCloud, the ordinary address of STS is its FIPS endpoint.
        let is_gov_sts = service == "sts" && settings.option("region").is_some_and(|region| region.starts_with("us-gov-"));
        let suffix = if self.is_on("use_fips_endpoint") && (is_dual_stack || !is_gov_sts) { "-fips" } else { "" };
        let address = service_address(&format!("{service}{suffix}"), settings.option("region").unwrap_or_default());
        let dual_stack = DUAL_STACK.iter().find_map(|(domain, dual)| Some(format!("{}{dual}", address.strip_suffix(domain)?)));
        dual_stack.filter(|_| is_dual_stack).unwrap_or(address)
    }

    /// The endpoint of the instance metadata service, unless it is disabled.
    pub fn metadata_address(&self) -> Option<String> {
        let is_ipv6 = self.setting("ec2_metadata_service_endpoint_mode").is_some_and(|mode| mode.eq_ignore_ascii_case("ipv6"));
        let default = if is_ipv6 { "http://[fd00:ec2::254]" } else { "http://169.254.169.254" };
        let address = self.setting("ec2_metadata_service_endpoint");
        (!self.is_on("ec2_metadata_disabled")).then(|| address.as_deref().unwrap_or(default).trim_end_matches('/').to_owned())
    }

    fn endpoint_url(&self, service: &str) -> Option<String> {
        let services = self.in_profile(&self.profile(), "services");
        let listed = services.and_then(|name| self.value(format!("services {name}"), &format!("{service}.endpoint_url")));
        let own = self.node.variable(&format!("AWS_ENDPOINT_URL_{}", service.to_ascii_uppercase()));
        own.or(self.node.variable("AWS_ENDPOINT_URL")).or(listed.map(str::to_owned)).or(self.setting("endpoint_url"))
    }

    /// The variable `AWS_KEY`, or else the key in the selected profile.
    fn setting(&self, key: &str) -> Option<String> {
        let variable = self.node.variable(&format!("AWS_{}", key.to_ascii_uppercase()));
        variable.or_else(|| self.in_profile(&self.profile(), key).map(str::to_owned))
    }

    fn is_on(&self, key: &str) -> bool {
        self.setting(key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    fn value(&self, section: String, key: &str) -> Option<&str> {
        self.values.get(&(section, key.to_owned())).map(|value| value.as_str())
    }

    async fn read(&self, variable: &str, default: &str) -> Result<Zeroizing<String>, StoreError> {
        let mut path = self.node.variable(variable).unwrap_or_else(|| default.to_owned());
        if let (Some(rest), Some(home)) = (path.strip_prefix("~/"), self.node.variable("HOME")) {
            path = format!("{home}/{rest}");
        }
        match read_token_file(&path).await {
            Err(error) if self.purpose == Purpose::Store && tokio::fs::try_exists(&path).await.unwrap_or(false) => Err(error),
            text => Ok(text.unwrap_or_default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::StoreContext;

    #[test]
    fn the_default_section_applies_unless_there_is_a_profile_of_that_name() {
        for (text, region) in [("[default]\nregion=b", "b"), ("[profile default]\nregion=a\n[default]\nregion=b", "a")] {
            let context = StoreContext::new(crate::http_client::builder(), Arc::new(|| 0));
            let mut config = Config::new(context.node, Purpose::Seal);
            shared_file::parse(&mut config.values, text, false);
            assert_eq!(config.in_profile("default", "region"), Some(region));
        }
    }

    #[test]
    fn variables_select_fips_endpoints_and_ipv6_metadata() {
        let variables = BTreeMap::from([
            ("AWS_USE_FIPS_ENDPOINT", "True"),
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6"),
            ("AWS_ENDPOINT_URL", "http://localhost"),
        ]);
        let context = StoreContext::new(crate::http_client::builder(), Arc::new(|| 0));
        let context = context.with_variables(Arc::new(move |name| variables.get(name).map(|value| (*value).to_owned())));
        let config = Config::new(context.node, Purpose::Store);
        let settings = Options::in_region("us-gov-west-1");
        assert_eq!(config.address("secretsmanager", &settings), "https://secretsmanager-fips.us-gov-west-1.amazonaws.com");
        assert_eq!(config.address("sts", &settings), "https://sts.us-gov-west-1.amazonaws.com");
        assert_eq!(config.metadata_address().unwrap(), "http://[fd00:ec2::254]");
    }
}
