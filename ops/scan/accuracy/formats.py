"""Providers' credentials, written from memory of their formats and apart from the scanner's rules."""

import struct
import zlib
from collections.abc import Callable
from random import Random

from patterns import ALNUM, b64, b64url, expand, in_base, json_segment
from private_keys import bech32

# The name that a program would give the value, and its pattern. These can be recognized without that name.
PREFIXED = {
    "ADOBE_CLIENT_SECRET": "p8e-<alnum:32>",
    "AIRTABLE_TOKEN": "pat<alnum:14>.<hex:64>",
    "ANTHROPIC_API_KEY": "sk-ant-api03-<url:93>AA",
    "ARTIFACTORY_API_KEY": "AKCp<alnum:69>",
    "AZURE_CLIENT_SECRET": "<alnum:3>8Q~<url:34>",
    "BREVO_API_KEY": "xkeysib-<hex:64>-<alnum:16>",
    "BUILDKITE_API_TOKEN": "bkua_<hex:40>",
    "CARGO_REGISTRY_TOKEN": "cio<alnum:32>",
    "CIRCLECI_TOKEN": "CCIPAT_<alnum:22>_<hex:40>",
    "CLOJARS_TOKEN": "CLOJARS_<hex:60>",
    "DATABRICKS_TOKEN": "dapi<hex:32>",
    "DIGITALOCEAN_TOKEN": "dop_v1_<hex:64>",
    "DISCORD_WEBHOOK": "https://discord.com/api/webhooks/1<digit:18>/<url:68>",
    "DOCKERHUB_TOKEN": "dckr_pat_<url:27>",
    "DOPPLER_TOKEN": "dp.st.prd.<alnum:43>",
    "DROPBOX_TOKEN": "sl.<url:138>",
    "DUFFEL_TOKEN": "duffel_live_<url:43>",
    "DYNATRACE_TOKEN": "dt0c01.<b32:24>.<b32:64>",
    "EASYPOST_API_KEY": "EZAK<hex:32><alnum:22>",
    "FIGMA_TOKEN": "figd_<url:40>",
    "FLUTTERWAVE_SECRET_KEY": "FLWSECK-<hex:32>-X",
    "GITHUB_FINE_GRAINED_TOKEN": "github_pat_11<upper:7>0<alnum:12>_<alnum:59>",
    "GITLAB_TOKEN": "glpat-<url:20>",
    "GITLAB_RUNNER_TOKEN": "glrt-<url:20>",
    "GITLAB_TRIGGER_TOKEN": "glptt-<hex:40>",
    "GOOGLE_API_KEY": "AIzaSy<url:33>",
    "GOOGLE_CLIENT_SECRET": "GOCSPX-<url:28>",
    "GOOGLE_ACCESS_TOKEN": "ya29.a0<url:160>",
    "GROQ_API_KEY": "gsk_<alnum:20>WGdyb3FY<alnum:24>",
    "HEROKU_API_KEY": "HRKU-AA<url:58>",
    "HUBSPOT_TOKEN": "pat-na1-<uuid>",
    "HUGGING_FACE_TOKEN": "hf_<alpha:34>",
    "LANGSMITH_API_KEY": "lsv2_pt_<hex:32>_<hex:10>",
    "LINEAR_API_KEY": "lin_api_<alnum:40>",
    "MAILCHIMP_API_KEY": "<hex:32>-us14",
    "MAILGUN_API_KEY": "key-<hex:32>",
    "NETLIFY_AUTH_TOKEN": "nfp_<alnum:36>",
    "NEW_RELIC_API_KEY": "NRAK-<upper:27>",
    "NOTION_TOKEN": "ntn_<digit:11><alnum:35>",
    "NUGET_API_KEY": "oy2<lower:43>",
    "OPENAI_API_KEY": "sk-proj-<url:74>T3BlbkFJ<url:74>",
    "OPENAI_LEGACY_KEY": "sk-<alnum:20>T3BlbkFJ<alnum:20>",
    "OPENROUTER_API_KEY": "sk-or-v1-<hex:64>",
    "PERPLEXITY_API_KEY": "pplx-<alnum:48>",
    "PLANETSCALE_TOKEN": "pscale_tkn_<url:43>",
    "POSTMAN_API_KEY": "PMAK-<hex:24>-<hex:34>",
    "PREFECT_API_KEY": "pnu_<alnum:36>",
    "PULUMI_ACCESS_TOKEN": "pul-<hex:40>",
    "RENDER_API_KEY": "rnd_<alnum:28>",
    "REPLICATE_API_TOKEN": "r8_<alnum:37>",
    "RESEND_API_KEY": "re_<alnum:8>_<alnum:24>",
    "RUBYGEMS_API_KEY": "rubygems_<hex:48>",
    "SENDGRID_API_KEY": "SG.<url:22>.<url:43>",
    "SENTRY_AUTH_TOKEN": "sntryu_<hex:64>",
    "SHIPPO_TOKEN": "shippo_live_<hex:40>",
    "SHOPIFY_ACCESS_TOKEN": "shpat_<hex:32>",
    "SLACK_APP_TOKEN": "xapp-1-A0<upper:9>-<digit:13>-<hex:64>",
    "SLACK_BOT_TOKEN": "xoxb-<digit:13>-<digit:13>-<alnum:24>",
    "SLACK_USER_TOKEN": "xoxp-<digit:12>-<digit:13>-<digit:13>-<hex:32>",
    "SLACK_WEBHOOK": "https://hooks.slack.com/services/T0<upper:9>/B0<upper:9>/<alnum:24>",
    "SONAR_TOKEN": "squ_<hex:40>",
    "SQUARE_ACCESS_TOKEN": "sq0atp-<url:22>",
    "STRIPE_RESTRICTED_KEY": "rk_live_51<alnum:97>",
    "STRIPE_SECRET_KEY": "sk_live_<alnum:24>",
    "STRIPE_WEBHOOK_SECRET": "whsec_<alnum:32>",
    "SUPABASE_ACCESS_TOKEN": "sbp_<hex:40>",
    "TAILSCALE_AUTH_KEY": "tskey-auth-k<alnum:10>CNTRL-<alnum:33>",
    "TELEGRAM_BOT_TOKEN": "7<digit:9>:AA<url:33>",
    "TERRAFORM_CLOUD_TOKEN": "<alnum:14>.atlasv1.<alnum:67>",
    "VAULT_TOKEN": "hvs.CAESI<url:90>",
    "XAI_API_KEY": "xai-<alnum:80>",
    "ADAFRUIT_IO_KEY": "aio_<alnum:28>",
    "APIFY_TOKEN": "apify_api_<alnum:36>",
    "ASANA_TOKEN": "2/1<digit:15>/1<digit:15>:<hex:32>",
    "BITBUCKET_APP_PASSWORD": "ATBB<alnum:24><HEX:8>",
    "BRAINTREE_TOKEN": "access_token$production$<lower:16>$<hex:32>",
    "CLOUDINARY_URL": "cloudinary://<digit:15>:<url:27>@shopmedia",
    "CONTENTFUL_TOKEN": "CFPAT-<url:43>",
    "FCM_SERVER_KEY": "AAAA<url:7>:APA91b<url:134>",
    "FLY_API_TOKEN": "fo1_<url:43>",
    "FRAMEIO_TOKEN": "fio-u-<url:64>",
    "GOOGLE_REFRESH_TOKEN": "1//0g<url:98>",
    "MAILERSEND_TOKEN": "mlsn.<hex:64>",
    "NVIDIA_API_KEY": "nvapi-<url:64>",
    "OPENSHIFT_TOKEN": "sha256~<url:43>",
    "PINECONE_API_KEY": "pcsk_<alnum:6>_<alnum:63>",
    "POSTHOG_PERSONAL_KEY": "phx_<alnum:47>",
    "README_API_KEY": "rdme_<lower:70>",
    "SALESFORCE_TOKEN": "00D<alnum:12>!AQ<alnum:94>",
    "SOURCEGRAPH_TOKEN": "sgp_<hex:16>_<hex:40>",
    "SQUARE_APP_SECRET": "sq0csp-<url:43>",
    "TEAMS_WEBHOOK": "https://shop.webhook.office.com/webhookb2/<uuid>@<uuid>/IncomingWebhook/<hex:32>/<uuid>",
    "TYPEFORM_TOKEN": "tfp_<alnum:44>_<alnum:14>",
    "BLOB_SAS_URL": "https://shop.blob.core.windows.net/exports?sv=2022-11-02&sp=rw&se=2031-01-01&sig=<alnum:43>%3D",
    "ORACLE_URL": "jdbc:oracle:thin:orders/<alnum:16>@db.shop.internal:1521/orders",
    "GO_MYSQL_DSN": "orders:<alnum:18>@tcp(db.shop.internal:3306)/orders",
    "LIBPQ_DSN": "host=db.shop.internal user=orders password=<alnum:18> dbname=orders",
    "AZURE_STORAGE": "DefaultEndpointsProtocol=https;AccountName=shop<lower:6>;AccountKey=<bytes:64>",
    "SERVICE_BUS": "Endpoint=sb://shop.servicebus.windows.net/;SharedAccessKeyName=send;SharedAccessKey=<bytes:32>",
    "SQL_SERVER": "Server=tcp:orders.database.windows.net,1433;Database=orders;User ID=app;Password=<symbol:18>;",
    "DATABASE_URL": "postgres://orders:<alnum:20>@db.shop.internal:5432/orders",
    "MYSQL_URL": "mysql://billing:<alnum:7>%21<alnum:7>@10.2.0.14/billing",
    "MONGODB_URI": "mongodb+srv://app:<alnum:16>@cluster0.<lower:5>.mongodb.net/shop?retryWrites=true",
    "REDIS_URL": "rediss://:<hex:40>@cache.shop.internal:6380/0",
    "BROKER_URL": "amqps://worker:<url:32>@mq.shop.internal/jobs",
    "JDBC_URL": "jdbc:postgresql://db.shop.internal/orders?user=app&password=<alnum:18>",
    "PACKAGE_INDEX": "https://ci:<alnum:24>@packages.shop.internal/simple",
}

# These are secrets only because of their names.
NAMED = {
    "ALGOLIA_ADMIN_KEY": "<hex:32>",
    "AUTH0_CLIENT_SECRET": "<url:64>",
    "AWS_SECRET_ACCESS_KEY": "<b64:40>",
    "CLOUDFLARE_API_TOKEN": "<url:40>",
    "CODECOV_TOKEN": "<uuid>",
    "COHERE_API_KEY": "<alnum:40>",
    "DATADOG_API_KEY": "<hex:32>",
    "DB_PASSWORD": "<symbol:16>",
    "FACEBOOK_APP_SECRET": "<hex:32>",
    "FASTLY_API_TOKEN": "<url:32>",
    "JWT_SECRET": "<bytes:32>",
    "MISTRAL_API_KEY": "<alnum:32>",
    "OKTA_API_TOKEN": "00<url:40>",
    "SECRET_KEY_BASE": "<hex:128>",
    "SMTP_PASSWORD": "<alnum:20>",
    "SNYK_TOKEN": "<uuid>",
    "TWILIO_AUTH_TOKEN": "<hex:32>",
    "ADMIN_PASS": "Winter<digit:4>!<alpha:5>",
    "DEPLOYER_PRIVATE_KEY": "0x<hex:64>",
    "ENCRYPTION_KEY": "<hex:64>",
    "KEYSTORE_PASSPHRASE": "<alnum:14>",
    "MYSQL_PWD": "<alnum:12>",
    "RAILS_MASTER_KEY": "<hex:32>",
    "APP_KEY": "base64:<bytes:32>",
    "VERCEL_TOKEN": "<alnum:24>",
}


def crc(text: str) -> int:
    return zlib.crc32(text.encode())


def with_base62_checksum(prefix: str) -> Callable[[Random], str]:
    return lambda rng: prefix + (body := expand(rng, "<alnum:30>")) + in_base(crc(body), ALNUM, 6)


def jwt(rng: Random) -> str:
    claims = {"sub": expand(rng, "<uuid>"), "role": "service", "iat": 1_790_000_000, "exp": 4_000_000_000}
    return ".".join([json_segment({"alg": "HS256", "typ": "JWT"}), json_segment(claims), b64url(rng.randbytes(32))])


def pypi(rng: Random) -> str:
    caveat = expand(rng, '[3,"<uuid>"]').encode()
    head = b"\2\1\x08pypi.org\2\x24" + expand(rng, "<uuid>").encode() + b"\0\2" + bytes([len(caveat)])
    return "pypi-" + b64url(head + caveat + b"\0\0\6\x20" + rng.randbytes(32))


def grafana(rng: Random) -> str:
    text = expand(rng, "glsa_<alnum:32>")
    return f"{text}_{struct.pack('<I', crc(text)).hex()}"


def mapbox(rng: Random) -> str:
    return f"sk.{json_segment({'u': 'shopmaps', 'a': expand(rng, 'cl<lower:23>')})}.{b64url(rng.randbytes(16))}"


COMPUTED: dict[str, Callable[[Random], str]] = {
    "AGE_IDENTITY": lambda rng: bech32("age-secret-key-", rng.randbytes(32)).upper(),
    "ATLASSIAN_API_TOKEN": lambda rng: (text := expand(rng, "ATATT3xFfGF0<url:171>=")) + f"{crc(text):08X}",
    "DISCORD_BOT_TOKEN": lambda rng: b64url(expand(rng, "1<digit:18>").encode()) + expand(rng, ".G<url:5>.<url:38>"),
    "GITHUB_APP_TOKEN": with_base62_checksum("ghs_"),
    "GITHUB_OAUTH_TOKEN": with_base62_checksum("gho_"),
    "GITHUB_TOKEN": with_base62_checksum("ghp_"),
    "GRAFANA_TOKEN": grafana,
    "HOLDFAST_OLD_TOKEN": lambda rng: expand(rng, "hf_<hex:64>"),
    "HOLDFAST_TOKEN": lambda rng: (text := expand(rng, "hf_401dfa57<hex:48>")) + f"{crc(text):08x}",
    "MAPBOX_SECRET_TOKEN": mapbox,
    "NPM_TOKEN": with_base62_checksum("npm_"),
    "PYPI_TOKEN": pypi,
    "SERVICE_JWT": jwt,
}


def credential_files(rng: Random) -> dict[str, str]:
    """Files of tools that hold one credential each, by file name."""
    login = b64(expand(rng, "deploy:<alnum:22>").encode())
    texts = {
        "credentials": "[default]\naws_access_key_id = AKIA<b32:16>\naws_secret_access_key = <b64:40>",
        ".netrc": "machine git.shop.internal login ci password <alnum:20>",
        ".npmrc": "//npm.shop.internal/:_authToken=<uuid>",
        ".pgpass": "db.shop.internal:5432:orders:app:<alnum:18>",
        ".git-credentials": "https://ci:<alnum:28>@git.shop.internal",
        "config.json": f'{{"auths": {{"registry.shop.internal": {{"auth": "{login}"}}}}}}',
        "settings.xml": "<server>\n  <id>releases</id>\n  <username>ci</username>\n  <password><alnum:18></password>\n</server>",
        "wg0.conf": "[Interface]\nAddress = 10.8.0.2/32\nPrivateKey = <bytes:32>",
        "smoke.sh": 'curl -H "Authorization: Bearer <alnum:40>" https://api.shop.internal/v1/orders',
        "users.sql": "CREATE USER reports WITH PASSWORD '<alnum:18>';",
        "backup.sh": "mysqldump -h db.shop.internal -u backup -p<alnum:16> orders",
        "fetch.sh": "curl -u deploy:<alnum:20> https://packages.shop.internal/app.tgz",
        "login.sh": "docker login -u ci -p <alnum:24> registry.shop.internal",
        "redis.conf": "port 6379\nrequirepass <alnum:32>",
        "request.http": f"GET https://api.shop.internal/v1/orders\nAuthorization: Basic {login}",
        "api.py": 'requests.get(url, headers={"X-Api-Key": "<alnum:32>"})',
        "defaults.py": 'password = os.getenv("DB_PASSWORD", "<alnum:18>")',
        "defaults.js": "const secret = process.env.SESSION_SECRET || '<hex:48>';",
        "application.yml": "spring:\n  datasource:\n    password: ${DB_PASSWORD:<alnum:18>}",
        "Pool.java": 'dataSource.setPassword("<alnum:18>");',
        "variables.tf": 'variable "db_password" {\n  default = "<alnum:18>"\n}',
        "wp-config.php": "define('DB_PASSWORD', '<symbol:20>');",
    }
    return {name: expand(rng, text) for name, text in texts.items()}
