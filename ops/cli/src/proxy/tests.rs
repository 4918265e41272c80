use std::{collections::BTreeMap, ffi::OsString, sync::Arc};

use proptest::{prelude::*, test_runner::RngSeed};
use proto_client::v1;
use tokio_rustls::{
    TlsConnector,
    rustls::{
        ClientConfig, RootCertStore,
        crypto::aws_lc_rs,
        pki_types::{CertificateDer, ServerName, pem::PemObject},
    },
};

use super::{ProxySet, certificates::Certificates, environment, links::Links, origin::Origin, trust};
use crate::{exit::Exit, output::Output};

const BASE: &str = "http://127.0.0.1:9/KEY/api";

fn origin(authority: &str) -> Origin {
    Origin::from_authority(authority).unwrap()
}

fn proxy(name: &str, host: &str, variable: &str) -> v1::Proxy {
    let url = format!("https://{host}");
    v1::Proxy { name: name.into(), url, variables: vec![variable.into()], caller_can_use: true, ..Default::default() }
}

fn lookup<'a>(variables: &'a [(&'a str, &'a str)]) -> impl Fn(&str) -> Option<OsString> + 'a {
    move |name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| OsString::from(*value))
}

/// The changed variables, with `-` for one that is unset.
fn settings(host: &str, inherited: &[(&str, &str)]) -> BTreeMap<&'static str, String> {
    let changed = environment::route_settings("127.0.0.1:9".parse().unwrap(), "KEY", &[&origin(host)], &lookup(inherited));
    changed.into_iter().map(|(name, value)| (name, value.map_or("-".to_owned(), |value| value.into_string().unwrap()))).collect()
}

#[test]
fn all_spellings_of_a_server_are_one_origin() {
    for text in ["API.example.test", "api.example.test:443", "api.example.test.", "api.example.test:"] {
        assert_eq!(origin(text).to_string(), "https://api.example.test");
    }
    assert_eq!(origin("[0::1]:8443").to_string(), "https://[::1]:8443");
    for text in ["", ":443", "user@api.example.test", "api.example.test:70000", "api.example.test/v1", "a b"] {
        assert_eq!(Origin::from_authority(text), None, "{text}");
    }
}

#[test]
fn only_links_to_the_origin_are_rewritten() {
    let links = Links { origin: &origin("api.test"), base_url: BASE };
    for url in ["https://api.test/a?b", "HTTPS://API.test:443/a?b", "//api.test/a?b", "/a?b"] {
        assert_eq!(links.rewrite_url(url), format!("{BASE}/a?b"));
    }
    for url in
        ["https://api.test.other.test/", "https://api.test@other.test/", "https://api.test:8/", "http://api.test/", "//x/", "a"]
    {
        assert_eq!(links.rewrite_url(url), url);
    }
    let header = r#"<https://api.test/?page=2,3>; title="\"</a>", <https://other.test/>; rel=x, </b>"#;
    assert_eq!(
        links.rewrite_list(header),
        format!(r#"<{BASE}/?page=2,3>; title="\"</a>", <https://other.test/>; rel=x, <{BASE}/b>"#)
    );
}

#[test]
fn no_proxy_keeps_only_the_entries_that_exempt_no_proxied_host() {
    let listed = "localhost, .example.test,*.example.test,api.example.test:443,ple.test,other.test,10.0.0.0/8";
    let changed = settings("api.example.test", &[("NO_PROXY", listed)]);
    assert_eq!([&changed["no_proxy"], &changed["NO_PROXY"]], ["localhost,other.test,10.0.0.0/8"; 2]);
    assert_eq!(changed["https_proxy"], "http://holdfast:KEY@127.0.0.1:9");
    assert_eq!(settings("10.1.2.3:8443", &[("no_proxy", "10.0.0.0/8,10.1.2.3,::1")])["no_proxy"], "::1");
}

#[test]
fn plain_http_stays_direct_where_it_was_and_for_base_urls() {
    let corporate = ("HTTP_PROXY", "http://proxy.test:3128");
    let changed = settings("api.test", &[corporate, ("no_proxy", "*")]);
    assert_eq!([&changed["no_proxy"], &changed["HTTP_PROXY"]], ["-", "-"]);
    let changed = settings("api.test", &[corporate]);
    assert_eq!((changed["NO_PROXY"].as_str(), changed.get("HTTP_PROXY")), ("127.0.0.1", None));
    assert_eq!(settings("127.0.0.1:8443", &[corporate])["NO_PROXY"], "127.0.0.1:9");
}

#[test]
fn a_forward_proxy_that_cannot_be_used_is_not_bypassed() {
    for (url, is_usable) in
        [("http://user:password@proxy.test:3128", true), ("proxy.test:3128", true), ("socks5://proxy.test", false)]
    {
        assert_eq!(environment::tunnels(&lookup(&[("HTTPS_PROXY", url)])).is_ok(), is_usable, "{url}");
    }
}

#[test]
fn proxies_that_conflict_or_set_protected_variables_are_refused() {
    let check = |proxies: &[v1::Proxy], allow: &str| ProxySet::new(proxies.to_vec()).unwrap().check_settings(&[allow.to_owned()]);
    let first = proxy("a-b", "a.test", "A_KEY");
    check(&[first.clone(), proxy("b", "a.test:8443", "B_KEY")], "").unwrap();
    check(&[proxy("npm", "a.test", "NPM_CONFIG_TOKEN")], "NPM_CONFIG_TOKEN").unwrap();
    for (second, why) in [
        (proxy("b", "A.test:443", "B_KEY"), "is also for https://a.test"),
        (proxy("b", "b.test", "A_KEY"), "would both be A_KEY"),
        (proxy("a_b", "b.test", "B_KEY"), "would both be HOLDFAST_PROXY_URL_A_B"),
        (proxy("b", "b.test", "LD_PRELOAD"), "--allow LD_PRELOAD"),
        (proxy("b", "b.test", "HOLDFAST_ADDR"), "--allow HOLDFAST_ADDR"),
        (v1::Proxy { url_variables: vec!["PATH=/bin".into()], ..proxy("b", "b.test", "B_KEY") }, "--allow PATH"),
        (proxy("b", "b.test", "no_proxy"), "cannot set the variable no_proxy"),
    ] {
        let failure = check(&[first.clone(), second], "no_proxy").unwrap_err();
        assert!(failure.exit == Exit::Usage && failure.to_string().contains(why), "{failure}");
    }
}

#[test]
fn a_proxy_that_would_refuse_every_call_is_not_served() {
    let usable = proxy("a", "a.test", "A_KEY");
    let exit = |proxy| ProxySet::new(vec![proxy]).unwrap().check_usable().err().map(|failure| failure.exit);
    assert_eq!(exit(v1::Proxy { caller_can_use: false, ..usable.clone() }), Some(Exit::Denied));
    assert_eq!(exit(v1::Proxy { paused: true, ..usable.clone() }), Some(Exit::Conflict));
    assert_eq!(exit(v1::Proxy { blocked: "its secret was deleted".into(), ..usable.clone() }), Some(Exit::Conflict));
    assert_eq!(exit(usable), None);
}

#[tokio::test]
async fn each_certificate_is_valid_only_for_its_host() {
    let hosts = ["api.test", "10.1.2.3", "::1"];
    let certificates = Certificates::generate(&[&origin("api.test"), &origin("10.1.2.3"), &origin("[::1]")]).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(certificates.ca_pem.as_bytes()).unwrap()).unwrap();
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = builder.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots).with_no_client_auth();
    let connector = TlsConnector::from(Arc::new(config));
    for (acceptor, own) in certificates.acceptors.iter().zip(hosts) {
        for host in hosts {
            let (client, server) = tokio::io::duplex(64 << 10);
            let (connected, _) =
                tokio::join!(connector.connect(ServerName::try_from(host).unwrap(), client), acceptor.accept(server));
            assert_eq!(connected.is_ok(), host == own, "{host} at {own}");
        }
    }
}

#[test]
fn each_client_keeps_the_cas_that_it_trusted() {
    let folder = tempfile::tempdir().unwrap();
    let [old, new] = [(); 2].map(|()| Certificates::generate(&[&origin("api.test")]).unwrap().ca_pem);
    let old_file = folder.path().join("old.pem");
    std::fs::write(&old_file, &old).unwrap();
    let inherited = [("CURL_CA_BUNDLE", old_file.to_str().unwrap())];
    for (name, path) in trust::write_bundles(folder.path(), &new, &lookup(&inherited), &Output::new(None, true)).unwrap() {
        let bundle = std::fs::read_to_string(path).unwrap();
        assert!(bundle.ends_with(&new), "{name}");
        assert_eq!(bundle.contains(&old), ["CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"].contains(&name), "{name}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(118), ..ProptestConfig::default() })]

    #[test]
    fn an_origin_is_read_as_it_was_written(text in "[a-cA.:@/?#0-9\\[\\]é]{0,12}") {
        if let Some((origin, _)) = Origin::split_url(&format!("https://{text}")) {
            let written = origin.to_string();
            prop_assert_eq!(Origin::split_url(&written), Some((origin, "")));
        }
    }

    #[test]
    fn a_link_header_changes_only_in_its_links_to_the_origin(
        entries in prop::collection::vec((any::<bool>(), "/[a-z,;\"?=]{0,8}", "([a-z<>/,é]|\\\\[\"\\\\]){0,8}"), 0..4),
    ) {
        let header = |own: &str| {
            let host = |is_own: bool| if is_own { own } else { "https://other.test" };
            Vec::from_iter(entries.iter().map(|(is_own, path, title)| format!("<{}{path}>; title=\"{title}\"", host(*is_own)))).join(", ")
        };
        let links = Links { origin: &origin("api.test"), base_url: BASE };
        prop_assert_eq!(links.rewrite_list(&header("https://api.test")), header(BASE));
    }

    #[test]
    fn a_header_without_a_link_to_the_origin_is_unchanged(header in "[<>\"\\\\,;:aé ]{0,16}") {
        prop_assert_eq!(Links { origin: &origin("api.test"), base_url: BASE }.rewrite_list(&header), header);
    }
}
