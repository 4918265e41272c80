//! Passwords and keys that only their name reveals, and the values that merely look like them.

use ops_scan::Source;

use crate::fixtures::{Repository, SCANNER, scan, text};

/// `@@` is replaced by the value.
const FORMS: &[(&str, &str)] = &[
    (".env", "DB_PASSWORD=@@"),
    (".env", "export SMTP_PASS='@@' # mail"),
    (".env", "JWT_SECRET_PROD=\"@@\""),
    ("a.sh", "PGPASSWORD=@@ psql -h db"),
    ("a.sh", "tool --password @@ --verbose"),
    ("a.sh", ": \"${API_TOKEN:=@@}\""),
    ("a.sh", "curl -H \"Authorization: Bearer @@\" https://api.internal"),
    ("a.sh", "curl -H 'X-Api-Key: @@' https://api.internal"),
    ("a.yml", "db:\n  password: @@\n"),
    ("a.yml", "password: >-\n  @@\n"),
    ("a.yml", "- name: DB_PASSWORD\n  value: \"@@\"\n"),
    ("a.yml", "POSTGRES_PASSWORD: ${DB_PASSWORD:-@@}"),
    ("a.json", "{\"clientSecret\":\"@@\",\"a\":1}"),
    ("a.json", "{\"name\": \"API_KEY\", \"value\": \"@@\"}"),
    ("a.json", "{\"body\": \"{\\\"password\\\": \\\"@@\\\"}\"}"),
    ("a.json", "\"Default\": \"Server=db;User Id=app;Password=@@;Encrypt=true\""),
    ("a.xml", "<password>@@</password>"),
    ("a.config", "<add key=\"ApiKey\" value=\"@@\"/>"),
    ("a.plist", "<key>AuthToken</key>\n<string>@@</string>"),
    ("a.properties", "spring.datasource.password = @@"),
    ("a.properties", "app.secret.key.base=@@"),
    ("a.tf", "variable \"db_password\" {\n  type = string\n  default = \"@@\"\n}"),
    ("Dockerfile", "ENV ADMIN_PASSWORD @@"),
    ("redis.conf", "requirepass @@"),
    (".netrc", "machine api.internal login app password @@"),
    (".npmrc", "//registry.internal/:_authToken=@@"),
    ("a.log", "GET /v1/orders?access_token=@@&page=2 200"),
    ("a.md", "The password is `@@`."),
    ("a.rs", "const API_KEY: &str = \"@@\";"),
    ("a.go", "password := \"@@\""),
    ("a.py", "SECRET_KEY = os.environ.get('SECRET_KEY', '@@')"),
    ("a.py", "connect(user='app', password='@@')"),
    ("a.py", "app.config['SECRET_KEY'] = '@@'"),
    ("a.js", "const token = process.env.TOKEN || '@@';"),
    ("a.js", "const apiKey =\n  '@@';"),
    ("a.java", "source.setPassword(\"@@\");"),
    ("a.php", "define('DB_PASSWORD', '@@');"),
    ("a.php", "'secret' => '@@',"),
    ("a.c", "#define WIFI_PASSWORD \"@@\""),
    ("a.sql", "ALTER ROLE app WITH PASSWORD '@@';"),
    ("a.sql", "CREATE LOGIN app WITH PASSWORD = N'@@';"),
    (".env", "PASSWORD_DB=@@"),
    (".env", "SECRET_KEY_JWT=@@"),
    (".env", "PASSWORD_PEPPER=@@"),
    ("a.txt", "API key: @@"),
    ("a.yml", "api:\n  key: @@"),
    ("a.yml", "api_keys:\n  - @@"),
    ("a.yml", "args:\n  - --api-key\n  - @@"),
    ("a.yml", "password: !!str @@"),
    ("a.yml", "password: &shared @@"),
    ("a.yml", "DBPassword:\n  Type: String\n  NoEcho: true\n  Default: @@"),
    ("a.json", "{\"Jwt\": {\"Key\": \"@@\"}}"),
    ("a.json", "{\"apiKeys\": [\"@@\"]}"),
    ("a.json", "{\"adminPassword\": {\n  \"value\": \"@@\"}}"),
    ("a.json", "{\"ParameterKey\": \"DBPassword\", \"ParameterValue\": \"@@\"}"),
    ("a.xml", "<string name=\"client_secret\" translatable=\"false\">@@</string>"),
    ("a.xml", "<meta-data android:name=\"com.acme.API_KEY\" android:value=\"@@\" />"),
    ("a.xml", "<setting name=\"ApiKey\" serializeAs=\"String\">\n  <value>@@</value>"),
    ("a.xml", "<url>jdbc:mysql://db/app?user=app&amp;password=@@</url>"),
    ("a.cs", "public string ApiKey { get; set; } = @\"@@\";"),
    ("a.cs", "Open(\"Server=db;User Id=app;Password=@@;\");"),
    ("a.ts", "const apiKey: string = `@@`;"),
    ("a.py", "password: str | None = (\n    \"@@\"\n)"),
    ("a.py", "api_key: str = Field(default=\"@@\")"),
    ("a.py", "headers = {\"Authorization\": \"Bearer \" + \"@@\"}"),
    ("a.rb", "@token ||= \"@@\""),
    ("a.rb", "ENV.fetch(\"API_TOKEN\") { \"@@\" }"),
    ("a.c", "char password[64] = \"@@\";"),
    ("a.cpp", "const std::string api_key{\"@@\"};"),
    ("a.java", "if (password.equals(\"@@\")) {"),
    ("a.kt", "buildConfigField(\"String\", \"API_KEY\", \"\\\"@@\\\"\")"),
    ("a.csv", "name,password,note\r\n\"Smith, A\",@@,none\r\n"),
    ("a.csv", "\"User\";\"API key\"\n\"app\";\"@@\""),
    ("a.js", "const secret = Buffer.from('@@', 'base64');"),
    ("a.jsx", "<Map apiKey={\"@@\"} />"),
    ("a.cs", "var secret = Encoding.UTF8.GetBytes(\"@@\");"),
    ("a.java", "String password = new String(\"@@\");"),
    ("a.rs", "let secret = SecretString::new(\"@@\".into());"),
    ("a.conf", "bindpw @@"),
    ("a.xml", "<password><![CDATA[@@]]></password>"),
    ("config/master.key", "@@\n"),
    ("secrets/db_password.txt", "@@"),
];

const PLACEHOLDERS: &[&str] = &[
    "changeme",
    "password123",
    "your-api-key-here",
    "xxxxxxxxxxxxxxxxxxxxxxxx",
    "************",
    "REPLACE_WITH_YOUR_KEY",
    "${DB_PASSWORD}",
    "$DB_PASSWORD",
    "{{db_password}}",
    "%DB_PASSWORD%",
    "/run/secrets/db_password",
    "db-credentials-v2",
    "0123456789abcdef0123456789abcdef",
    "00000000-0000-0000-0000-000000000000",
    "cGFzc3dvcmQ=",
];

fn count(path: &str, content: &str) -> usize {
    scan(path, content).findings.len()
}

#[test]
fn a_generated_value_is_found_once_in_every_form() {
    let mut missed = Vec::new();
    for (seed, (path, form)) in (0..).zip(FORMS) {
        for value in ["<alnum:24>", "<hex:32>", "<lower:20>", "<url:43>", "<uuid>", "<alnum:9>!<alnum:4>#<digit:2>"] {
            if count(path, &form.replace("@@", &text(value, seed))) != 1 {
                missed.push((form, value));
            }
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

#[test]
fn a_placeholder_is_found_in_no_form() {
    let all = FORMS.iter().flat_map(|(path, form)| PLACEHOLDERS.iter().map(move |value| (path, form.replace("@@", value))));
    let found: Vec<_> = all.filter(|(path, line)| count(path, line) > 0).collect();
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn nearly_all_generated_passwords_are_found() {
    for value in [
        "<alnum:10>",
        "<alnum:5>%fE<alnum:8>",
        "<lower:9>(<lower:9>#<lower:9>=<lower:9>^",
        "<alnum:12>",
        "<alnum:16>",
        "<alpha:20>",
        "<lower:16>",
        "<base64:24>",
        "<base64:43>=",
        "<upper:20>",
    ] {
        let found: usize = (0..300).map(|seed| count("a.yml", &text(&format!("password: \"{value}\""), seed))).sum();
        assert!(found >= 294, "{value}: {found} of 300");
    }
}

#[test]
fn a_password_that_a_person_chose_is_found() {
    for parts in [["Harbor", "Lantern", "47!"], ["Wint3r", "-Orchard-", "2031"], ["maple-otter", "-violin", "-candle"]] {
        assert_eq!(count("a.yml", &format!("password: {}", parts.concat())), 1, "{parts:?}");
    }
}

#[test]
fn a_variable_that_is_only_called_key_needs_a_long_value_that_is_no_digest() {
    for (template, expected) in [("KEY=<base64:43>=", 1), ("key = \"<alnum:40>\"", 1), ("KEY=<hex:40>", 0), ("KEY=<alnum:20>", 0)]
    {
        assert_eq!(count("a", &text(template, 1)), expected, "{template}");
    }
}

#[test]
fn ciphertext_digests_public_keys_and_code_are_not_secrets() {
    for (path, template) in [
        ("a.yml", "encryptedData:\n  password: AgB<base64:700>"),
        ("a.yml", "password: ENC[AES256_GCM,data:<base64:24>,iv:<base64:43>=,tag:<base64:22>==,type:str]"),
        ("a.yml", "password: $2b$12$<alnum:53>"),
        ("a.yml", "password_hash: <hex:64>"),
        ("a.yml", "token: vault:v1:<base64:60>"),
        ("a.yml", "public_key: <base64:43>="),
        ("a.yml", "deploy_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5<base64:48>"),
        ("a.yml", "cache_key: <hex:40>"),
        ("a.yml", "checksum/secret: <hex:64>"),
        ("a.yml", "uses: acme/create-token@<hex:40>"),
        ("a.json", "\"nextPageToken\": \"<alnum:40>\""),
        ("a.json", "\"js-tokens\": {\"integrity\": \"sha512-<base64:86>==\"}"),
        ("go.sum", "github.com/acme/token v1.2.0 h1:<base64:43>="),
        ("a.env", "STRIPE_KEY=pk_live_<alnum:24>"),
        ("a.env", "DB_SECRET_ARN=arn:aws:secretsmanager:eu-west-1:<digit:12>:secret:prod/db-<alnum:6>"),
        ("a.yml", "token: dmF1bHQ6djE6azdIcTJ4UDltVjRzTDh3WjNuQjZ0UjVj"),
        ("Podfile.lock", "SPEC CHECKSUMS:\n  FirebaseAuth: <hex:40>"),
        (".gitconfig", "signingkey = <HEX:40>"),
        ("a.tf", "kms_key = \"<uuid>\""),
        ("a.json", "\"productKey\": \"<uuid>\""),
        ("a.yml", "password: md5<hex:32>"),
        ("a.yml", "md5_password: <hex:32>"),
        ("a.yml", "wrapped_key: <base64:54>=="),
        ("a.yml", "imagePullSecret: regcred-<lower:10>"),
        ("a.yml", "cache:\n  key: <hex:40>"),
        ("a.yml", "DBPassword:\n  Type: String\nBucket:\n  Default: <alnum:20>"),
        ("a.env", "API_KEY_ID=<hex:32>"),
        ("a.env", "SECRET_KEY=generate-with-openssl-rand-hex-32"),
        ("a.py", "token = \"pm_<alnum:24>\""),
        ("Jenkinsfile", "TOKEN = credentials('<uuid>')"),
        ("a.csv", "id,password_hash,password\n<hex:32>,<hex:64>,"),
        ("a.py", "password = f\"by-hand-{uuid.uuid4()}\""),
        ("a.txt", "Signing key: <HEX:40>"),
        ("a.json", "{\"auth\": \"<hex:40>\", \"token\": \"token.<hex:16>.css\"}"),
        ("a.html", "<span class=\"token\"><hex:40></span>"),
        ("a.def", "MODULE_PASS(\"pre-isel-intrinsic-lowering\", Lowering)"),
        ("a.h", "user_pwd *SRP_VBASE_get1_by_user(SRP_VBASE *base);"),
        ("a.pm", "my $pwd = CPAN::anycwd();"),
        ("a.java", "password = bundle.getString(\"<alnum:20>\");"),
        ("a.txt", "mongodb+srv://app:<password>@cluster0.<lower:5>.<lower:5>/shop"),
        ("a.yml", "app:\n  key: <uuid>"),
        ("a.rs", "let secret = b\"\\x9b\\xbe\\x43\\x6b\\xa9\\x40\\xf0\\x17\";"),
        ("public.key", "<base64:43>="),
        ("a.log", "PASS: ld-x86-64/pr23486b"),
        ("a.txt", "Even though we pass PEM_STRING_PKCS7 as the type"),
        ("a.txt", "{password:!0,range:!0,search:!0}"),
        ("a.py", "password = settings.database_password2"),
        ("a.py", "token = base64.b64encode(raw_token_v2)"),
        ("a.rs", "let key: Ed25519KeyPair2048 = load();"),
        ("a.json", "\"password\": \"Passwort vergessen?\""),
    ] {
        assert_eq!(count(path, &text(template, 1)), 0, "{template}");
    }
}

#[test]
fn a_hex_value_is_a_test_vector_only_in_the_tests_of_the_scanned_project() {
    let repository = Repository::new();
    repository.git("init -q test/project");
    for path in ["test/project/a.json", "test/project/tests/a.json"] {
        repository.write(path, text("\"secret\": \"<hex:32>\"", 1));
    }
    let report = SCANNER.scan(&Source::Paths(vec![repository.path().join("test/project")]));
    assert_eq!((report.findings.len(), report.summary.below_confidence), (1, 1));
}
