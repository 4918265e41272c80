# Gives a GitLab job one run of a Holdfast pipeline. The job's image or runner needs the holdfast program.
#
#   include:
#     - local: ci/holdfast.yml
#
#   deploy:
#     extends: .holdfast
#     variables:
#       HOLDFAST_PIPELINE: shop
#     script:
#       - holdfast pipeline run "$HOLDFAST_PIPELINE" -- ./migrate.sh
#       - holdfast pipeline deploy app/api-key @key.txt --verify ./smoke.sh
#
# HOLDFAST_PIPELINE  The name of the pipeline. Required.
# HOLDFAST_ADDR      URLs of the cluster's nodes, separated by commas.
# HOLDFAST_CA_FILE   A file with the CA certificates of the nodes. A CI/CD variable of the type File works.
#
# GitLab cannot mask a value that a job fetches. So nothing is exported: `holdfast pipeline run` gives the secrets to one command, and
# masks its output. Never write them to a dotenv artifact, which other users can download. Only that command gets the pipeline's proxies.
#
# A job's own before_script or after_script replaces the one below. Keep it with `- !reference [.holdfast, before_script]` or
# `- !reference [.holdfast, after_script]`. For another audience, repeat id_tokens in the job.
.holdfast:
  id_tokens:
    HOLDFAST_ID_TOKEN:
      aud: holdfast
  before_script:
    - command -v holdfast > /dev/null || { echo "holdfast is not installed. Add it to the job's image or runner." >&2; exit 127; }
    - holdfast pipeline begin -- "${HOLDFAST_PIPELINE:?set this variable to the name of a Holdfast pipeline}"
  after_script:
    - holdfast pipeline end --outcome "${CI_JOB_STATUS:-cancelled}"
