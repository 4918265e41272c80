//! Detects API responses of other secrets managers and files of other programs, in which the secrets are nested among metadata.

use crate::documents::{
    ParseError,
    dotenv::is_entry,
    node::{Kind, Member, Node},
};

/// The source of such a document, and how to extract its secrets.
enum Origin {
    /// Another product's response: the product name, and a command that prints only the secrets.
    Response(&'static str, &'static str),
    /// Another program's file, with the error message to show.
    File(&'static str),
}

use Origin::{File, Response};

const AWS: &str = "AWS Secrets Manager";
const PARAMETER_STORE: &str = "AWS Parameter Store";

/// Sets of top-level keys that identify a document.
const ENVELOPES: [(&[&str], Origin); 17] = [
    (&["request_id", "lease_id", "data"], Response("Vault", "`vault kv get -format=json PATH | jq '.data.data // .data'`")),
    (
        &["ARN", "SecretString", "VersionId"],
        Response(AWS, "`aws secretsmanager get-secret-value … --query SecretString --output text`"),
    ),
    (
        &["ARN", "SecretBinary", "VersionId"],
        Response(AWS, "`aws secretsmanager get-secret-value … --query SecretBinary --output text | base64 --decode`"),
    ),
    (
        &["SecretValues", "Errors"],
        Response(AWS, "`aws secretsmanager batch-get-secret-value … | jq '.SecretValues | map({(.Name): .SecretString}) | add'`"),
    ),
    (&["Parameters", "InvalidParameters"], PARAMETERS_OUTPUT),
    (&["Parameters", "NextToken"], PARAMETERS_OUTPUT),
    (
        &["attributes", "contentType", "value"],
        Response("Azure Key Vault", "`az keyvault secret show … --query value --output tsv`"),
    ),
    (&["IsEncrypted", "Values"], File("these are settings of Azure Functions: import what `jq .Values FILE` prints")),
    (
        &["id", "vault", "category", "fields"],
        Response("1Password", "`op item get … --format json | jq '.fields | map({(.label): .value}) | add'`"),
    ),
    (&["label", "reference", "value"], Response("1Password", "`op read REFERENCE`")),
    (&["encrypted", "items"], Response("Bitwarden", "`jq '.items | map({(.name): .login.password}) | add' FILE`")),
    (&["terraform_version", "lineage"], TERRAFORM_OUTPUT),
    (&["terraform_version", "format_version"], TERRAFORM_OUTPUT),
    (&["KeyId", "Plaintext"], Response("AWS KMS", "`aws kms decrypt … --query Plaintext --output text | base64 --decode`")),
    (&["header", "kvs"], Response("etcd", "`jq '.kvs | map({(.key | @base64d): (.value | @base64d)}) | add' FILE`")),
    (
        &["SecretList"],
        File("this lists AWS secrets without their values: get them with `aws secretsmanager batch-get-secret-value`"),
    ),
    (
        &["type", "project_id", "private_key_id", "private_key"],
        File("this is a Google Cloud key, which only works as a whole: store it with `holdfast put PATH @FILE`"),
    ),
];

const TERRAFORM_OUTPUT: Origin = Response("Terraform", "`terraform output -json | jq 'map_values(.value)'`");
const PARAMETERS_OUTPUT: Origin =
    Response(PARAMETER_STORE, "`aws ssm get-parameters … | jq '.Parameters | map({(.Name): .Value}) | add'`");

/// Sets of keys that identify a document if every top-level value has them.
const ENTRY_KEYS: [(&[&str], Origin); 3] = [
    (&["raw", "computed"], Response("Doppler", "`doppler secrets download --no-file --format json`")),
    (&["sensitive", "type", "value"], TERRAFORM_OUTPUT),
    (&["Name", "Type", "Value"], Response(PARAMETER_STORE, "`aws ssm get-parameter … --query Parameter.Value --output text`")),
];

/// A top-level key, and the keys that identify a document if its value, or a child of that value, has them.
const NESTED_KEYS: [(&str, &[&str], Origin); 3] = [
    (
        "payload",
        &["data", "dataCrc32c"],
        Response("Google Secret Manager", "`gcloud secrets versions access VERSION --secret NAME`"),
    ),
    ("services", &["image"], COMPOSE_FILE),
    ("services", &["build"], COMPOSE_FILE),
];

const COMPOSE_FILE: Origin =
    File("this is a Compose file: import the file that `env_file` names, or only the entries below `environment`");

/// The keys under which list items store a secret's name and value.
const LIST_ITEM_KEYS: [[&str; 2]; 4] = [["name", "value"], ["key", "value"], ["Name", "Value"], ["label", "value"]];

impl Origin {
    fn reason(&self) -> String {
        match self {
            Response(product, command) => {
                format!("this is a response from {product}, with the secrets nested inside: import the output of {command}")
            }
            File(message) => (*message).to_owned(),
        }
    }
}

/// # Errors
/// If the document is another product's response or another program's file, so that its metadata would be imported as secrets.
pub(super) fn check(members: &[Member], line: usize) -> Result<(), ParseError> {
    let top_level = || ENVELOPES.iter().find(|(names, _)| has_keys(members, names)).map(|(_, origin)| origin);
    let wrapped = || {
        let are_wrapped =
            |names: &[&str]| !members.is_empty() && members.iter().all(|member| node_has_keys(&member.value, names));
        ENTRY_KEYS.iter().find(|(names, _)| are_wrapped(names)).map(|(_, origin)| origin)
    };
    let nested = || {
        let is_nested = |name: &str, names: &[&str]| {
            let parent = members.iter().find(|member| member.name == name).map(|member| &member.value);
            parent.is_some_and(|value| {
                node_has_keys(value, names) || object_members(value).iter().any(|inner| node_has_keys(&inner.value, names))
            })
        };
        NESTED_KEYS.iter().find(|(name, names, _)| is_nested(name, names)).map(|(.., origin)| origin)
    };
    match (top_level().or_else(wrapped).or_else(nested), members) {
        (Some(origin), _) => Err(ParseError::new(line, 0, origin.reason())),
        (None, [Member { value, .. }]) => check_list(value),
        (None, _) => Ok(()),
    }
}

/// # Errors
/// If the node is a list of name-value pairs, a common format for settings.
pub(super) fn check_list(node: &Node) -> Result<(), ParseError> {
    let Kind::List(items) = &node.kind else { return Ok(()) };
    let listed = LIST_ITEM_KEYS.iter().find(|names| !items.is_empty() && items.iter().all(|item| node_has_keys(item, *names)));
    let reason = match listed {
        Some(_) if items.iter().all(|item| node_has_keys(item, &["key", "flags", "value"])) => {
            "this is an export of Consul, whose values are base64: convert it with `jq 'map({(.key): (.value | @base64d)}) | \
             add'`"
                .to_owned()
        }
        Some([name, value]) => {
            format!("this is a list of names and values: convert it to an object with `jq 'map({{(.{name}): .{value}}}) | add'`")
        }
        None if !items.is_empty() && items.iter().all(|item| item.text().is_some_and(is_entry)) => {
            "this is a list of NAME=value: put each on its own line, and import it with --format docker".to_owned()
        }
        None => return Ok(()),
    };
    Err(ParseError::new(node.line, node.column, reason))
}

fn object_members(node: &Node) -> &[Member] {
    if let Kind::Object(members) = &node.kind { members } else { &[] }
}

fn node_has_keys(node: &Node, names: &[&str]) -> bool {
    has_keys(object_members(node), names)
}

fn has_keys(members: &[Member], names: &[&str]) -> bool {
    names.iter().all(|name| members.iter().any(|member| member.name == *name))
}

#[cfg(test)]
mod tests {
    use crate::transfer::FileFormat;

    #[test]
    fn answers_of_other_managers_are_refused_with_the_way_to_what_is_inside() {
        let answers = [
            (r#"{"request_id":"a","lease_id":"","data":{"data":{"a":"b"}},"warnings":null}"#, "jq '.data.data // .data'"),
            (r#"{"ARN":"a","Name":"b","VersionId":"c","SecretString":"hunter2"}"#, "SecretString"),
            (r#"{"id":"a","vault":{"id":"b"},"category":"LOGIN","fields":[{"label":"c","value":"hunter2"}]}"#, "op item get"),
            (r#"{"A":{"computed":"hunter2","raw":"hunter2"}}"#, "doppler"),
            (r#"{"A":{"sensitive":true,"type":"string","value":"hunter2"}}"#, "terraform output"),
            (r#"{"version":4,"terraform_version":"1.9","lineage":"a","outputs":{}}"#, "terraform output"),
            (r#"{"attributes":{},"contentType":null,"id":"a","value":"hunter2"}"#, "az keyvault"),
            (r#"{"Parameter":{"Name":"/a","Type":"SecureString","Value":"hunter2"}}"#, "aws ssm"),
            (r#"{"Parameters":[{"Name":"/a","Type":"SecureString","Value":"hunter2"}]}"#, "map({(.Name): .Value})"),
            (r#"{"Parameters":[{"Name":"/a","Value":"hunter2"}],"InvalidParameters":[]}"#, "map({(.Name): .Value})"),
            (r#"{"SecretValues":[{"Name":"a","SecretString":"hunter2"}],"Errors":[]}"#, "map({(.Name): .SecretString})"),
            (r#"{"ARN":"a","Name":"b","VersionId":"c","SecretBinary":"aHVudGVyMg=="}"#, "base64 --decode"),
            (r#"{"name":"a","payload":{"data":"aHVudGVyMg==","dataCrc32c":"1"}}"#, "gcloud secrets versions access"),
            (
                r#"{"type":"service_account","project_id":"a","private_key_id":"b","private_key":"hunter2"}"#,
                "holdfast put PATH @FILE",
            ),
            (r#"{"IsEncrypted":false,"Values":{"A":"hunter2"}}"#, "jq .Values"),
            (r#"[{"id":"a","label":"user","value":"hunter2"},{"id":"b","label":"c","value":"d"}]"#, "map({(.label): .value})"),
            (r#"{"id":"a","label":"user","reference":"op://a/b/c","value":"hunter2"}"#, "op read"),
            (r#"{"services":{"web":{"image":"nginx","environment":{"A":"hunter2"}}},"volumes":{}}"#, "env_file"),
            (r#"{"encrypted":false,"folders":[],"items":[{"name":"a","login":{"password":"hunter2"}}]}"#, ".login.password"),
            (r#"{"header":{"revision":1},"kvs":[{"key":"YQ==","value":"aHVudGVyMg=="}],"count":1}"#, "@base64d"),
            (r#"[{"key":"a","flags":0,"value":"aHVudGVyMg=="}]"#, "(.value | @base64d)"),
            (r#"{"KeyId":"a","Plaintext":"aHVudGVyMg==","EncryptionAlgorithm":"b"}"#, "base64 --decode"),
            (r#"["A=hunter2","B=1"]"#, "--format docker"),
            (r#"{"environment":["A=hunter2"]}"#, "--format docker"),
            (r#"[{"name":"A","value":"hunter2"},{"name":"B","value":"hunter2"}]"#, "map({(.name): .value})"),
        ];
        for (text, way) in answers {
            let refused = FileFormat::Json.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string();
            assert!(refused.contains(way) && !refused.contains("hunter2"), "{refused}");
        }
        for plain in [
            r#"{"data":{"a":"b"},"id":"c"}"#,
            r#"{"db":{"name":"a","value":"b"}}"#,
            r#"{"hosts":["a","b"]}"#,
            r#"{"keys":["QUI="]}"#,
            "{}",
        ] {
            assert!(FileFormat::Json.parse(plain).is_ok(), "{plain}");
        }
    }
}
