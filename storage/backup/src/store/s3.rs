//! Amazon S3, and stores with its API.

use super::cloud::{REQUEST_TIMEOUT, SettingsError, Variables, retries};
use crate::env_vars::{S3_PREFIX, trim_value};
use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};
use proto_cloud::aws::partition::Partition;

const VARIABLES: Variables<Key> = Variables { own: S3_PREFIX, standard: "AWS_", key, group };

/// Obeying `AWS_USE_DUALSTACK_ENDPOINT` would send existing installations' backups to another host.
fn key(name: &str) -> Option<Key> {
    format!("aws_{name}").parse().ok().filter(|key| *key != Key::UseDualstackEndpoint)
}

fn group(key: Key) -> Option<u8> {
    match key {
        Key::AccessKeyId | Key::SecretAccessKey | Key::Token => Some(0),
        Key::Endpoint | Key::S3Endpoint => Some(1),
        Key::Region | Key::DefaultRegion => Some(2),
        _ => None,
    }
}

pub(super) fn builder(bucket: &str, variables: impl Iterator<Item = (String, String)>) -> Result<AmazonS3Builder, SettingsError> {
    let variables: Vec<(String, String)> = variables.collect();
    let is_on =
        |wanted: &str| variables.iter().any(|(name, value)| name == wanted && trim_value(value).eq_ignore_ascii_case("true"));
    let mut settings = VARIABLES.read(variables.iter().cloned())?;
    // Buckets with Object Lock require a checksum, while some other stores reject one.
    if !settings.iter().any(|(key, _)| *key == Key::Checksum) {
        settings.push((Key::Checksum, "sha256".to_owned()));
    }
    settings.retain(|(key, value)| *key != Key::Checksum || !value.eq_ignore_ascii_case("none"));
    let defaults =
        AmazonS3Builder::new().with_config(Key::Client(ClientConfigKey::Timeout), REQUEST_TIMEOUT).with_retry(retries());
    let builder = settings.into_iter().fold(defaults, |builder, (key, value)| builder.with_config(key, value));
    if is_on("AWS_EC2_METADATA_DISABLED") && needs_instance_role(&builder) {
        return Err(SettingsError::MetadataDisabled);
    }
    Ok(with_endpoints(builder, bucket, is_on("AWS_USE_FIPS_ENDPOINT")))
}

fn needs_instance_role(builder: &AmazonS3Builder) -> bool {
    let sources: [&[Key]; 4] = [
        &[Key::AccessKeyId],
        &[Key::WebIdentityTokenFile, Key::RoleArn],
        &[Key::ContainerCredentialsRelativeUri],
        &[Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile],
    ];
    let is_signed = builder.get_config_value(&Key::SkipSignature).as_deref() == Some("false");
    is_signed && !sources.iter().any(|keys| keys.iter().all(|key| builder.get_config_value(key).is_some()))
}

/// The library knows only the ordinary endpoints below `amazonaws.com`. One that the user has set is kept.
fn with_endpoints(mut builder: AmazonS3Builder, bucket: &str, is_fips: bool) -> AmazonS3Builder {
    let region = builder.get_config_value(&Key::Region).unwrap_or_else(|| "us-east-1".to_owned());
    let domain = Partition::of(&region).dns_suffix;
    let fips = if is_fips { "-fips" } else { "" };
    if !is_fips && domain == "amazonaws.com" {
        return builder;
    }
    if builder.get_config_value(&Key::StsEndpoint).is_none() {
        // In GovCloud, the ordinary address of STS is its FIPS endpoint.
        let fips = if region.starts_with("us-gov-") { "" } else { fips };
        builder = builder.with_config(Key::StsEndpoint, format!("https://sts{fips}.{region}.{domain}"));
    }
    if [Key::Endpoint, Key::S3Endpoint].iter().any(|key| builder.get_config_value(key).is_some()) {
        return builder;
    }
    // FIPS endpoints need the bucket in the host name. The certificate covers no bucket with a dot there.
    let is_in_host = is_fips || !bucket.contains('.');
    let start = if is_in_host { format!("{bucket}.") } else { String::new() };
    builder.with_virtual_hosted_style_request(is_in_host).with_endpoint(format!("https://{start}s3{fips}.{region}.{domain}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Store, entry::tests::full, store::PART_BYTES};
    use object_store::path::Path as Location;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::{TcpListener, TcpStream};

    fn value(variables: &[(&str, &str)], key: Key) -> Option<String> {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        builder("bucket", variables).unwrap().get_config_value(&key)
    }

    #[test]
    fn the_variables_of_the_store_come_before_those_of_aws() {
        let both = [
            ("AWS_ACCESS_KEY_ID", "of-kms"),
            ("AWS_SESSION_TOKEN", "of-kms"),
            ("AWS_ENDPOINT_URL", "https://kms"),
            ("AWS_REGION", "eu-west-1"),
            ("HOLDFAST_S3_ACCESS_KEY_ID", "of-store"),
            ("HOLDFAST_S3_ENDPOINT", "https://store"),
        ];
        assert_eq!(value(&both, Key::AccessKeyId).as_deref(), Some("of-store"));
        assert_eq!(value(&both, Key::Token), None, "a session of somebody else does not go with these keys");
        assert_eq!(value(&both, Key::Endpoint).as_deref(), Some("https://store"));
        assert_eq!(value(&both, Key::Region).as_deref(), Some("eu-west-1"));
        assert_eq!(value(&both[..4], Key::AccessKeyId).as_deref(), Some("of-kms"));
    }

    #[test]
    fn checksums_are_sent_unless_they_are_turned_off() {
        assert_eq!(value(&[], Key::Checksum).as_deref(), Some("sha256"));
        assert_eq!(value(&[("HOLDFAST_S3_CHECKSUM_ALGORITHM", "None")], Key::Checksum), None);
    }

    #[test]
    fn endpoints_follow_the_partition_and_the_fips_setting() {
        for (region, fips, s3, sts) in [
            ("cn-north-1", "false", "bucket.s3.cn-north-1.amazonaws.com.cn", "sts.cn-north-1.amazonaws.com.cn"),
            ("us-east-2", "True", "bucket.s3-fips.us-east-2.amazonaws.com", "sts-fips.us-east-2.amazonaws.com"),
            ("us-gov-west-1", "true", "bucket.s3-fips.us-gov-west-1.amazonaws.com", "sts.us-gov-west-1.amazonaws.com"),
        ] {
            let set = [("AWS_REGION", region), ("AWS_USE_FIPS_ENDPOINT", fips), ("HOLDFAST_S3_ENDPOINT", "https://store")];
            assert_eq!(value(&set[..2], Key::Endpoint), Some(format!("https://{s3}")));
            assert_eq!(value(&set[..2], Key::StsEndpoint), Some(format!("https://{sts}")));
            assert_eq!(value(&set, Key::Endpoint).as_deref(), Some("https://store"));
        }
        assert_eq!(value(&[("AWS_REGION", "eu-west-1")], Key::Endpoint), None);
    }

    #[test]
    fn the_dual_stack_setting_of_a_kms_seal_does_not_apply_to_backups() {
        for setting in ["true", "not a boolean"] {
            let variables = [("AWS_REGION", "eu-west-1"), ("AWS_USE_DUALSTACK_ENDPOINT", setting)];
            assert_eq!(value(&variables, Key::UseDualstackEndpoint).as_deref(), Some("false"));
        }
    }

    #[test]
    fn a_disabled_metadata_service_is_no_source_of_credentials() {
        let set = [("AWS_EC2_METADATA_DISABLED", "true"), ("AWS_ROLE_ARN", "role"), ("AWS_WEB_IDENTITY_TOKEN_FILE", "file")];
        let with = |count: usize| builder("bucket", crate::store::cloud::tests::variables(&set[..count]));
        assert!(matches!(with(2), Err(SettingsError::MetadataDisabled)));
        assert!(with(0).is_ok() && with(3).is_ok());
    }

    #[test]
    fn every_variable_of_the_manual_is_known() {
        let page =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../ops/docs/operate/object-stores.md")).unwrap();
        let quoted = page.split('`').skip(1).step_by(2).filter(|text| text.starts_with(S3_PREFIX));
        let named: Vec<(&str, &str)> = quoted.map(|text| text.split_once('=').unwrap_or((text, "x"))).collect();
        assert_eq!(named.len(), 7, "{named:?}");
        assert_eq!(value(&named, Key::Region).as_deref(), Some("x"));
        let key = |name: &str| name.parse::<Key>().unwrap();
        assert_eq!(value(&named, key("aws_allow_http")).as_deref(), Some("true"));
        assert_eq!(value(&named, key("aws_disable_bulk_delete")).as_deref(), Some("true"));
    }

    #[test]
    fn what_compose_docker_windows_and_kubernetes_add_does_no_harm() {
        let variables = [
            ("AWS_REGION", "eu-west-1"),
            ("HOLDFAST_S3_ACCESS_KEY_ID", "\"of-store\""),
            ("HOLDFAST_S3_REGION", ""),
            ("HOLDFAST_S3_ENDPOINT", "https://store\r"),
            ("HOLDFAST_S3_SERVICE_HOST", "10.0.0.1"),
            ("HOLDFAST_S3_PORT_9000_TCP_ADDR", "10.0.0.1"),
        ];
        assert_eq!(value(&variables, Key::Region).as_deref(), Some("eu-west-1"));
        assert_eq!(value(&variables, Key::Endpoint).as_deref(), Some("https://store"));
        assert_eq!(value(&variables, Key::AccessKeyId).as_deref(), Some("of-store"));
    }

    #[test]
    fn a_variable_of_the_store_that_is_not_known_is_refused() {
        let misspelt = [("HOLDFAST_S3_ACESS_KEY".to_owned(), "secret".to_owned())];
        let refused = builder("bucket", misspelt.into_iter()).unwrap_err().to_string();
        assert!(refused.contains("HOLDFAST_S3_ACESS_KEY") && !refused.contains("secret"), "{refused}");
    }

    /// An object store over a link that carries 10 MiB a second for each connection, with one object. It answers as S3 does, and notes what it
    /// was asked.
    async fn slow_store(object: Arc<Vec<u8>>) -> (Store, Arc<Mutex<Vec<String>>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let settings = [
            ("ENDPOINT", format!("http://{}", listener.local_addr().unwrap())),
            ("ALLOW_HTTP", "true".to_owned()),
            ("ACCESS_KEY_ID", "nobody".to_owned()),
            ("SECRET_ACCESS_KEY", "nobody's".to_owned()),
            ("DISABLE_BULK_DELETE", "true".to_owned()),
            // The whole object takes longer, a part of it does not.
            ("TIMEOUT", "2 seconds".to_owned()),
        ];
        let settings = settings.into_iter().map(|(name, value)| (format!("{S3_PREFIX}{name}"), value));
        let objects = builder("bucket", settings).unwrap().with_url("s3://bucket").build().unwrap();
        let store = Store::new(Arc::new(objects), Location::default(), "s3://bucket".to_owned());
        let asked = Arc::new(Mutex::new(Vec::new()));
        let notes = asked.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(answer(stream, object.clone(), notes.clone()));
            }
        });
        (store, asked)
    }

    async fn answer(stream: TcpStream, object: Arc<Vec<u8>>, notes: Arc<Mutex<Vec<String>>>) -> std::io::Result<()> {
        const STEP: usize = 256 << 10;
        let mut stream = BufReader::new(stream);
        loop {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                if stream.read_line(&mut head).await? == 0 {
                    return Ok(());
                }
            }
            let method = head.split(' ').next().unwrap_or_default().to_owned();
            let range = head.lines().find_map(|line| line.to_lowercase().strip_prefix("range: bytes=").map(str::to_owned));
            let ends = range
                .as_deref()
                .and_then(|range| range.split_once('-'))
                .map(|(from, to)| (from.parse::<usize>(), to.parse::<usize>()));
            let (from, to) = if let Some((Ok(from), Ok(to))) = ends { (from, to) } else { (0, object.len() - 1) };
            notes.lock().unwrap().push(format!("{method} {}", to - from + 1));
            let about = "etag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n";
            let (status, length) = match method.as_str() {
                "DELETE" => ("204 No Content".to_owned(), 0),
                _ if range.is_some() => {
                    (format!("206 Partial Content\r\ncontent-range: bytes {from}-{to}/{}", object.len()), to - from + 1)
                }
                _ => ("200 OK".to_owned(), object.len()),
            };
            stream.write_all(format!("HTTP/1.1 {status}\r\n{about}content-length: {length}\r\n\r\n").as_bytes()).await?;
            for step in object[from..=to].chunks(STEP).take(if method == "GET" { usize::MAX } else { 0 }) {
                stream.write_all(step).await?;
                tokio::time::sleep(Duration::from_millis(25)).await;
            }
        }
    }

    #[tokio::test]
    async fn a_snapshot_comes_over_a_slow_link_though_all_of_it_takes_longer_than_a_request_may() {
        let part = usize::try_from(PART_BYTES).unwrap();
        let object = Arc::new([vec![1_u8; part], vec![2; part], vec![3; part], vec![4; 5]].concat());
        let (store, asked) = slow_store(object.clone()).await;
        let directory = tempfile::tempdir().unwrap();
        let entry = full(1);
        store.fetch(&entry, &directory.path().join("copy"), |_| {}).await.unwrap();
        assert!(std::fs::read(directory.path().join("copy")).unwrap() == *object);
        let largest = || asked.lock().unwrap().iter().filter_map(|asked| asked.strip_prefix("GET ")?.parse::<usize>().ok()).max();
        assert_eq!(largest(), Some(part), "{:?}", asked.lock().unwrap());
        // Google Cloud Storage does not know how to delete several at once.
        store.remove(&entry).await.unwrap();
        let deleted = asked.lock().unwrap().iter().filter(|asked| asked.starts_with("DELETE")).count();
        assert_eq!(deleted, 2, "{:?}", asked.lock().unwrap());
    }
}
