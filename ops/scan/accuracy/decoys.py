"""Text that resembles a secret and is none: placeholders, references, identifiers, digests, ciphertext and public keys."""

from random import Random

from formats import COMPUTED
from patterns import armor, b64, expand
from private_keys import PRIVATE, bech32, der, ssh_strings

# Names and patterns of values that are assigned like secrets.
ASSIGNED = [
    ("API_KEY", "your-api-key-here"),
    ("API_TOKEN", "<YOUR_API_TOKEN>"),
    ("AUTH_TOKEN", "REPLACE_WITH_YOUR_TOKEN"),
    ("CLIENT_SECRET", "{{ vault_client_secret }}"),
    ("DB_PASSWORD", "${DB_PASSWORD}"),
    ("DB_PASSWORD", "changeme"),
    ("SMTP_PASSWORD", "*" * 16),
    ("API_SECRET", "[REDACTED]"),
    ("GITHUB_TOKEN", "ghp_" + "x" * 36),
    ("GITLAB_TOKEN", "glpat-" + "X" * 20),
    ("OPENAI_API_KEY", "sk-proj-..."),
    ("SLACK_BOT_TOKEN", "xoxb-your-bot-token"),
    ("SLACK_WEBHOOK", "https://hooks.slack.com/services/T00000000/B00000000/" + "X" * 24),
    ("STRIPE_SECRET_KEY", "sk_live_" + "0" * 24),
    ("SENDGRID_API_KEY", "SG." + "x" * 22 + "." + "y" * 43),
    ("AWS_ACCESS_KEY_ID", "AKIA" + "IOSFODNN7EXAMPLE"),
    ("AWS_SECRET_ACCESS_KEY", "wJalr" + "XUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"),
    ("DATABASE_URL", "postgres://user:password@localhost:5432/app"),
    ("DATABASE_URL", "postgres://orders:${PGPASSWORD}@db.shop.internal/orders"),
    ("MONGODB_URI", "mongodb+srv://app:<password>@cluster0.<lower:5>.mongodb.net/shop"),
    ("REDIS_URL", "redis://cache.shop.internal:6379/0"),
    ("STRIPE_PUBLISHABLE_KEY", "pk_live_<alnum:24>"),
    ("RECAPTCHA_SITE_KEY", "6L<url:38>"),
    ("GOOGLE_CLIENT_ID", "<digit:12>-<lower:32>.apps.googleusercontent.com"),
    ("AZURE_TENANT_ID", "<uuid>"),
    ("KMS_KEY_ID", "arn:aws:kms:eu-west-1:<digit:12>:key/<uuid>"),
    ("DB_SECRET_ARN", "arn:aws:secretsmanager:eu-west-1:<digit:12>:secret:orders/db-<alnum:6>"),
    ("TLS_SECRET_NAME", "orders-api-tls-2026"),
    ("PASSWORD_FILE", "/run/secrets/db_password"),
    ("PRIVATE_KEY_PATH", "/etc/ssl/private/shop-2026.key"),
    ("TOKEN_URL", "https://login.shop.internal/oauth2/v2.0/token"),
    ("API_KEY_HEADER", "X-Shop-Api-Key"),
    ("API_TOKEN", "op://production/orders/credential"),
    ("PASSWORD_HASH", "$2b$12$<alnum:53>"),
    ("ADMIN_PASSWORD", "$argon2id$v=19$m=65536,t=3,p=4$<b64:22>$<b64:43>"),
    ("DB_PASSWORD", "ENC[AES256_GCM,data:<bytes:18>,iv:<bytes:32>,tag:<bytes:16>,type:str]"),
    ("DATASOURCE_PASSWORD", "ENC(<bytes:32>)"),
    ("API_TOKEN", "vault:v1:<bytes:60>"),
    ("CACHE_KEY", "deps-v3-<hex:40>"),
    ("IDEMPOTENCY_KEY", "<uuid>"),
    ("GPG_KEY_FINGERPRINT", "<HEX:40>"),
    ("PUBLIC_KEY", "<bytes:32>"),
    ("GIT_COMMIT", "<hex:40>"),
    ("ARCHIVE_SHA256", "<hex:64>"),
    ("TOKEN_CONTRACT_ADDRESS", "0x<hex:40>"),
    ("PASSWORD_LABEL", "Enter your password to continue"),
    ("TOKEN_ALPHABET", "abcdefghijklmnopqrstuvwxyz0123456789"),
    ("TOKENIZER_MODEL", "sentence-transformers/all-MiniLM-L6-v2"),
    ("NEXT_PAGE_TOKEN", "<url:44>"),
    ("API_KEY_ID", "<uuid>"),
    ("SECRET_CHECKSUM", "<hex:64>"),
    ("PASSWORD_PATTERN", "^(?=.*[A-Z])(?=.*[0-9]).{12,64}$"),
    ("SECRET_KEY", "dev-only-not-for-production"),
    ("API_KEY", "0123456789abcdef0123456789abcdef"),
    ("API_TOKEN", "00000000-0000-0000-0000-000000000000"),
    ("CLIENT_SECRET", "@Microsoft.KeyVault(VaultName=shop;SecretName=orders2026)"),
    ("DB_PASSWORD", "projects/<digit:12>/secrets/orders-db/versions/3"),
    ("ROOT_PASSWORD", "$6$<alnum:16>$<alnum:86>"),
    ("DB_PASSWORD", "{cipher}AQB<b64:120>"),
    ("TWILIO_ACCOUNT_SID", "AC<hex:32>"),
    ("HOST_KEY", "SHA256:<b64:43>"),
    ("STRIPE_PRICE", "price_1<alnum:23>"),
]

# File names and patterns of their lines.
FILES = [
    ("package-lock.json", '"node_modules/js-tokens": {\n  "version": "4.0.0",\n  "integrity": "sha512-<bytes:64>"\n}'),
    ("Cargo.lock", '[[package]]\nname = "secrecy"\nversion = "0.10.3"\nchecksum = "<hex:64>"'),
    ("go.sum", "golang.org/x/oauth2 v0.21.0 h1:<bytes:32>\ngithub.com/shop/secret v1.2.0/go.mod h1:<bytes:32>"),
    ("requirements.txt", "secretstorage==3.3.3 \\\n    --hash=sha256:<hex:64>"),
    ("Gemfile.lock", "GIT\n  remote: https://git.shop.internal/auth-token.git\n  revision: <hex:40>"),
    ("Dockerfile", "FROM registry.shop.internal/token-service@sha256:<hex:64>\nARG NPM_TOKEN"),
    ("release.yml", "- uses: shop/create-token@<hex:40>\n  with:\n    token: ${{ secrets.RELEASE_TOKEN }}"),
    ("sealed.yaml", "kind: SealedSecret\nspec:\n  encryptedData:\n    password: AgB<b64:701>"),
    ("vault.yml", "db_password: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  <digit:80>\n  <digit:80>"),
    (".travis.yml", "deploy:\n  api_key:\n    secure: <bytes:256>"),
    ("pod.yaml", "- name: DB_PASSWORD\n  valueFrom:\n    secretKeyRef:\n      name: orders-db-<lower:10>\n      key: password"),
    ("index.html", '<script src="/auth.js" integrity="sha384-<bytes:48>" nonce="<bytes:16>"></script>'),
    ("logo.css", ".key-icon { background: url(data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAA<b64:1200>); }"),
    ("spinner.css", ".sk-fading-circle-container-wrapper-large .sk-circle12-before { opacity: 0; }"),
    ("App.csproj", '<Reference Include="System.Web, Version=4.0.0.0, Culture=neutral, PublicKeyToken=<hex:16>" />'),
    ("access.log", "GET /v1/token 200 request_id=<uuid> traceparent=00-<hex:32>-<hex:16>-01 etag=<hex:32>"),
    ("settings.py", 'SECRET_KEY = os.environ["DJANGO_SECRET_KEY"]\npassword = getpass.getpass("Password: ")'),
    ("session.ts", "const accessToken = response.data.authenticationResult.accessToken;\nlet apiKey: Base64EncodedString;"),
    ("Auth.java", 'static final String PASSWORD_PROPERTY = "spring.datasource.password";\nthis.secret = pbkdf2Sha256Secret;'),
    ("lexer.rs", 'let token = self.next_token_or_eof()?;\nconst KEY_USAGE: &str = "1.3.6.1.5.5.7.3.1";'),
    ("main.tf", "password = random_password.orders_db_2026.result\ntoken    = var.cloudflare_api_token"),
    ("redact.py", 'PATTERNS = [r"ghp_[A-Za-z0-9]{36}", r"AKIA[0-9A-Z]{16}", r"xox[bp]-[0-9A-Za-z-]+"]'),
    ("de.json", '{"password": "Passwort", "resetPassword": "Passwort-Wiederherstellung", "apiKey": "API-Schlüssel"}'),
    ("load.py", "hf_hub_download_with_retry_and_progress(repository)\nnpm_config_registry_authentication_mode = None"),
    ("wg0.conf", "[Peer]\nPublicKey = <bytes:32>\nAllowedIPs = 10.8.0.0/24"),
    ("bundle.min.js", 'var t={key:"<alnum:8>",chunk:"<hex:20>"},token=e.token||n.defaults.token,password=r.password;'),
]


def wrong_checksums(rng: Random) -> list[tuple[str, str]]:
    """Tokens with a changed character, as in documentation. Their names say nothing."""
    tokens = [COMPUTED[name](rng) for name in ["GITHUB_TOKEN", "GITHUB_OAUTH_TOKEN", "NPM_TOKEN", "GRAFANA_TOKEN"]]
    return [("SAMPLE", token[:12] + ("a" if token[12] != "a" else "b") + token[13:]) for token in tokens]


def files(rng: Random) -> list[tuple[str, str]]:
    """File names and texts."""
    dashes = "-" * 5
    begin, end = f"{dashes}BEGIN RSA {PRIVATE}{dashes}", f"{dashes}END RSA {PRIVATE}{dashes}"
    return [
        *((name, expand(rng, text)) for name, text in FILES),
        ("authorized_keys", f"ssh-ed25519 {b64(ssh_strings(b'ssh-ed25519', rng.randbytes(32)))} deploy@build"),
        ("signing.pub", armor("PUBLIC KEY", bytes.fromhex("302a300506032b6570032100") + rng.randbytes(32))),
        ("ca.crt", armor("CERTIFICATE", der(0x30, der(0x30, rng.randbytes(500)), der(3, rng.randbytes(257))))),
        (".sops.yaml", f"creation_rules:\n  - age: {bech32('age', rng.randbytes(32))}"),
        ("keys.md", f"Paste your key:\n\n{begin}\n...\n{end}"),
        ("pem.go", f'if strings.HasPrefix(text, "{begin}") {{\n\treturn parsePKCS1(text)\n}}'),
    ]
