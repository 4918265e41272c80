//! The partitions of AWS, as in botocore's `partitions.json`.

/// For each partition: its region prefix, its name in ARNs, and its DNS suffix.
const PARTITIONS: [(&str, &str, &str); 7] = [
    ("cn-", "aws-cn", "amazonaws.com.cn"),
    ("eusc-", "aws-eusc", "amazonaws.eu"),
    ("us-gov-", "aws-us-gov", "amazonaws.com"),
    ("us-iso-", "aws-iso", "c2s.ic.gov"),
    ("us-isob-", "aws-iso-b", "sc2s.sgov.gov"),
    ("eu-isoe-", "aws-iso-e", "cloud.adc-e.uk"),
    ("us-isof-", "aws-iso-f", "csp.hci.ic.gov"),
];

pub struct Partition {
    pub name: &'static str,
    pub dns_suffix: &'static str,
}

impl Partition {
    /// Returns the partition of a region. As in the AWS SDKs, an unknown region is assumed to be in the commercial partition.
    pub fn of(region: &str) -> Partition {
        let found = PARTITIONS.into_iter().find(|(start, ..)| region.starts_with(start));
        let (_, name, dns_suffix) = found.unwrap_or(("", "aws", "amazonaws.com"));
        Partition { name, dns_suffix }
    }
}

/// The public endpoint of a service in a region.
pub fn service_address(service: &str, region: &str) -> String {
    format!("https://{service}.{region}.{}", Partition::of(region).dns_suffix)
}
