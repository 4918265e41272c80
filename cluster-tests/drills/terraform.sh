#!/usr/bin/env bash
# Runs the configuration in cluster-tests/drills/terraform with OpenTofu and the Vault provider: apply, an empty plan, a change, an empty plan and
# destroy. It does so against a fresh Holdfast and, as the control, a fresh OpenBao. Exits with 1 if a resource fails or drifts.
#
#   cluster-tests/drills/terraform.sh                          all files, on both servers
#   cluster-tests/drills/terraform.sh --only holdfast          or openbao
#   cluster-tests/drills/terraform.sh policies.tf my/own.tf    main.tf and these files: names in cluster-tests/drills/terraform, or paths
#
# HOLDFAST_BIN: the directory with holdfastd (default: target/debug).
# HOLDFAST_TERRAFORM_LOGS: a directory that gets the provider's requests and the servers' responses (default: none).
# TOFU_HOME: a conda environment with opentofu and terraform-provider-vault (default: target/tools/terraform, installed with micromamba).
set -euo pipefail
configuration=$(dirname "$(realpath "$0")")/terraform
logs=${HOLDFAST_TERRAFORM_LOGS:+$(realpath -m "$HOLDFAST_TERRAFORM_LOGS")}
servers=(openbao holdfast) files=() minimum=1
while [ $# != 0 ]; do
    if [ "$1" = --only ] && [[ ${2:-} =~ ^(holdfast|openbao)$ ]]; then
        servers=("$2")
        shift
    elif [ -f "$configuration/$1" ]; then
        files+=("$configuration/$1")
    elif [ -f "$1" ]; then
        files+=("$(realpath "$1")")
    else
        echo "error: \"$1\" is not a file. Usage: $0 [--only holdfast|openbao] [FILE.tf...]" >&2
        exit 2
    fi
    shift
done
if [ ${#files[@]} = 0 ]; then files=("$configuration"/*.tf) minimum=100; fi

# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../testkit/kit.sh"

require initdb psql
[ -n "${TOFU_HOME:-}" ] || require micromamba
tofu_home=${TOFU_HOME:-$(tool terraform)}
[ -x "$tofu_home/bin/tofu" ] || fail "$tofu_home does not contain bin/tofu"

unset "${!VAULT_@}" "${!TF_@}"
export CHECKPOINT_DISABLE=1 TF_CLI_CONFIG_FILE=$home/tofurc TF_IN_AUTOMATION=1 TF_INPUT=0

# The mirror is the only source of providers, so OpenTofu asks no registry.
cat > "$home/tofurc" << END
disable_checkpoint = true
provider_installation {
  filesystem_mirror { path = "$home/mirror" }
}
END
# Terraform and OpenTofu expand hashicorp/vault to different hosts.
mkdir "$home/mirror"
cp -Rs "$(realpath "$tofu_home/plugins/registry.terraform.io")" "$home/mirror/registry.opentofu.org"
echo "$("$tofu_home/bin/tofu" version | sed -n 1p), Vault provider $(ls "$home/mirror/registry.opentofu.org/hashicorp/vault")"

postgres_user=terraform postgres_password=terraform-password status=0
for server in "${servers[@]}"; do
    say "$server"
    if [ "$server" = openbao ]; then
        echo 'unsafe_allow_api_audit_creation = true' > "$home/bao.hcl"
        start_bao -config="$home/bao.hcl"
        client=(VAULT_ADDR="$bao_url" VAULT_TOKEN=root)
    else
        start_dev "$cheap_hashes"
        client=(VAULT_ADDR="$address" VAULT_TOKEN="$(cat "$home/dev/root-token")" VAULT_CACERT="$home/dev/ca.pem")
    fi
    start_postgres
    sql postgres owner-password "CREATE ROLE $postgres_user SUPERUSER LOGIN PASSWORD '$postgres_password'; $(< "$configuration/users.sql")"
    mkdir "$home/$server"
    cp "$configuration/main.tf" "$home/$server"
    cp "${files[@]}" "$home/$server"
    (
        if [ -n "$logs" ]; then mkdir -p "$logs" && export TF_LOG_PROVIDER=debug TERRAFORM_VAULT_LOG_BODY=true TF_LOG_PATH=$logs/$server.log; fi
        export "${client[@]}" TF_VAR_postgres_user=$postgres_user TF_VAR_postgres_password=$postgres_password \
            TF_VAR_postgres_url="postgresql://{{username}}:{{password}}@127.0.0.1:$database_port/postgres?sslmode=disable"
        python3 -B "$configuration/lifecycle.py" "$tofu_home/bin/tofu" "$home/$server" "$minimum"
    ) || status=1
done
exit $status
