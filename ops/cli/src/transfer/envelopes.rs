//! What other managers answer with, and files of other programs: the secrets are inside, and the rest is about them.

use crate::documents::{
    Flaw,
    dotenv::is_entry,
    node::{Kind, Member, Node},
};

/// What such a document is, and how its secrets are had.
enum Origin {
    /// The answer of another manager, and what prints the secrets alone.
    Answer(&'static str, &'static str),
    /// A file for another program, with what can be done.
    File(&'static str),
}

use Origin::{Answer, File};

const AWS: &str = "AWS Secrets Manager";
const PARAMETERS: &str = "AWS Parameter Store";

/// Members that only this document has.
const ENVELOPES: [(&[&str], Origin); 17] = [
    (&["request_id", "lease_id", "data"], Answer("Vault", "`vault kv get -format=json PATH | jq '.data.data // .data'`")),
    (
        &["ARN", "SecretString", "VersionId"],
        Answer(AWS, "`aws secretsmanager get-secret-value … --query SecretString --output text`"),
    ),
    (
        &["ARN", "SecretBinary", "VersionId"],
        Answer(AWS, "`aws secretsmanager get-secret-value … --query SecretBinary --output text | base64 --decode`"),
    ),
    (
        &["SecretValues", "Errors"],
        Answer(AWS, "`aws secretsmanager batch-get-secret-value … | jq '.SecretValues | map({(.Name): .SecretString}) | add'`"),
    ),
    (&["Parameters", "InvalidParameters"], OF_PARAMETERS),
    (&["Parameters", "NextToken"], OF_PARAMETERS),
    (
        &["attributes", "contentType", "value"],
        Answer("Azure Key Vault", "`az keyvault secret show … --query value --output tsv`"),
    ),
    (&["IsEncrypted", "Values"], File("these are settings of Azure Functions: import what `jq .Values FILE` prints")),
    (
        &["id", "vault", "category", "fields"],
        Answer("1Password", "`op item get … --format json | jq '.fields | map({(.label): .value}) | add'`"),
    ),
    (&["label", "reference", "value"], Answer("1Password", "`op read REFERENCE`")),
    (&["encrypted", "items"], Answer("Bitwarden", "`jq '.items | map({(.name): .login.password}) | add' FILE`")),
    (&["terraform_version", "lineage"], OF_TERRAFORM),
    (&["terraform_version", "format_version"], OF_TERRAFORM),
    (&["KeyId", "Plaintext"], Answer("AWS KMS", "`aws kms decrypt … --query Plaintext --output text | base64 --decode`")),
    (&["header", "kvs"], Answer("etcd", "`jq '.kvs | map({(.key | @base64d): (.value | @base64d)}) | add' FILE`")),
    (
        &["SecretList"],
        File("this lists AWS secrets without their values: get them with `aws secretsmanager batch-get-secret-value`"),
    ),
    (
        &["type", "project_id", "private_key_id", "private_key"],
        File("this is a Google Cloud key, which only works as a whole: store it with `holdfast put PATH @FILE`"),
    ),
];

const OF_TERRAFORM: Origin = Answer("Terraform", "`terraform output -json | jq 'map_values(.value)'`");
const OF_PARAMETERS: Origin = Answer(PARAMETERS, "`aws ssm get-parameters … | jq '.Parameters | map({(.Name): .Value}) | add'`");

/// Members that each member of this document has.
const WRAPPED: [(&[&str], Origin); 3] = [
    (&["raw", "computed"], Answer("Doppler", "`doppler secrets download --no-file --format json`")),
    (&["sensitive", "type", "value"], OF_TERRAFORM),
    (&["Name", "Type", "Value"], Answer(PARAMETERS, "`aws ssm get-parameter … --query Parameter.Value --output text`")),
];

/// Members that this one member of the document has, or one of its members.
const INSIDE: [(&str, &[&str], Origin); 3] = [
    (
        "payload",
        &["data", "dataCrc32c"],
        Answer("Google Secret Manager", "`gcloud secrets versions access VERSION --secret NAME`"),
    ),
    ("services", &["image"], OF_COMPOSE),
    ("services", &["build"], OF_COMPOSE),
];

const OF_COMPOSE: Origin =
    File("this is a Compose file: import the file that `env_file` names, or only the entries below `environment`");

/// What the items of a list call the name and the value of a secret.
const LISTED: [[&str; 2]; 4] = [["name", "value"], ["key", "value"], ["Name", "Value"], ["label", "value"]];

impl Origin {
    fn reason(&self) -> String {
        match self {
            Answer(whose, inside) => {
                format!("this is a response from {whose}, with the secrets nested inside: import the output of {inside}")
            }
            File(said) => (*said).to_owned(),
        }
    }
}

/// # Errors
/// When the document is another manager's answer, or a file for another program: its members would become secrets.
pub(super) fn check(members: &[Member], line: usize) -> Result<(), Flaw> {
    let whole = || ENVELOPES.iter().find(|(names, _)| has(members, names)).map(|(_, origin)| origin);
    let wrapped = || {
        let are_wrapped = |names: &[&str]| !members.is_empty() && members.iter().all(|member| holds(&member.value, names));
        WRAPPED.iter().find(|(names, _)| are_wrapped(names)).map(|(_, origin)| origin)
    };
    let inside = || {
        let is_inside = |name: &str, names: &[&str]| {
            let of_name = members.iter().find(|member| member.name == name).map(|member| &member.value);
            of_name.is_some_and(|value| holds(value, names) || members_of(value).iter().any(|inner| holds(&inner.value, names)))
        };
        INSIDE.iter().find(|(name, names, _)| is_inside(name, names)).map(|(.., origin)| origin)
    };
    match (whole().or_else(wrapped).or_else(inside), members) {
        (Some(origin), _) => Err(Flaw::new(line, 0, origin.reason())),
        (None, [Member { value, .. }]) => check_list(value),
        (None, _) => Ok(()),
    }
}

/// # Errors
/// When it is a list of names and values, as many programs have their settings.
pub(super) fn check_list(node: &Node) -> Result<(), Flaw> {
    let Kind::List(items) = &node.kind else { return Ok(()) };
    let listed = LISTED.iter().find(|names| !items.is_empty() && items.iter().all(|item| holds(item, *names)));
    let reason = match listed {
        Some(_) if items.iter().all(|item| holds(item, &["key", "flags", "value"])) => {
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
    Err(Flaw::new(node.line, node.column, reason))
}

fn members_of(node: &Node) -> &[Member] {
    if let Kind::Members(members) = &node.kind { members } else { &[] }
}

fn holds(node: &Node, names: &[&str]) -> bool {
    has(members_of(node), names)
}

fn has(members: &[Member], names: &[&str]) -> bool {
    names.iter().all(|name| members.iter().any(|member| member.name == *name))
}

#[cfg(test)]
mod tests {
    use crate::transfer::Form;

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
            let refused = Form::Json.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string();
            assert!(refused.contains(way) && !refused.contains("hunter2"), "{refused}");
        }
        for plain in [
            r#"{"data":{"a":"b"},"id":"c"}"#,
            r#"{"db":{"name":"a","value":"b"}}"#,
            r#"{"hosts":["a","b"]}"#,
            r#"{"keys":["QUI="]}"#,
            "{}",
        ] {
            assert!(Form::Json.parse(plain).is_ok(), "{plain}");
        }
    }
}
