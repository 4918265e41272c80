name: Holdfast
description: >-
  Opens a run of a Holdfast pipeline with the job's identity token, exports its secrets masked, and ends the run after the job.
  A step that needs the pipeline's proxies must be started with `holdfast pipeline run`.
  The job needs `permissions: id-token: write`, and the runner needs the holdfast program.

inputs:
  pipeline:
    description: The name of the pipeline, as given to `holdfast pipeline put`.
    required: true
  address:
    description: URLs of the cluster's nodes, separated by commas or line breaks. The default is HOLDFAST_ADDR.
  ca-certificate:
    description: CA certificates for verifying the nodes, as PEM text.
  ca-file:
    description: A file with those certificates, instead of `ca-certificate`. The default is HOLDFAST_CA_FILE.
  audience:
    description: The audience of the identity token. The default is `holdfast`.
  export:
    description: >-
      Whether the secrets become variables of all later steps. With `false`, a step gets them from `holdfast pipeline run`.
    default: "true"
  only:
    description: Export only these variables, separated by commas or line breaks. Nothing else is read.
  unmasked:
    description: Do not mask the values of these variables, such as a user name or a port.
  allow:
    description: Export these variables although they control how programs run.
  env-file:
    description: Dotenv files whose values are holdfast:// references or plain text, one file per line.
  keep-case:
    description: Do not convert the names of variables to upper case.
    default: "false"
  hold:
    description: With `false`, the access of a failed run is revoked at once, even if its pipeline has a hold time.
    default: "true"
  program:
    description: The holdfast program, as a path or a name in PATH.
    default: holdfast
  job-status:
    description: The outcome to record. Leave it unset, because the runner evaluates the default again after the job.
    default: ${{ job.status }}

outputs:
  run-id:
    description: The id of the run, for `holdfast pipeline history get`.

runs:
  using: node24
  main: main.mjs
  post: post.mjs
  post-if: always()
