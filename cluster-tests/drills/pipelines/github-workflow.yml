# The drill runs one job at a time under act, in a repository that has the Action in ci/github.
# act does not download actions/checkout: it copies the repository instead.
name: drill
on: push
permissions:
  id-token: write
env:
  HOLDFAST_ADDR: ${{ vars.ADDRESS }}
  HOLDFAST_CA_FILE: ${{ vars.CA_FILE }}

jobs:
  unmasked:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: ./leak.sh --from-files

  success:
    runs-on: ubuntu-latest
    env:
      HOLDFAST_ADDR: ""
      HOLDFAST_CA_FILE: ""
    steps:
      - uses: actions/checkout@v7
      - id: holdfast
        uses: ./ci/github
        with:
          pipeline: github
          address: ${{ vars.ADDRESS }}
          ca-certificate: ${{ vars.CA_CERTIFICATE }}
      - run: echo "the output is run $RUN."
        env:
          RUN: ${{ steps.holdfast.outputs.run-id }}
      - run: ./leak.sh
      - run: holdfast pipeline deploy app/release @release.txt --verify "test \"\$RELEASE\" = $(cat release.txt)"
      # The post step must find the run nevertheless.
      - run: echo "XDG_STATE_HOME=$RUNNER_TEMP/elsewhere" >> "$GITHUB_ENV"

  failure:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: ./ci/github
        with:
          pipeline: github
      - run: ./leak.sh && exit 3

  cancellation:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: ./ci/github
        with:
          pipeline: github
      - run: ./wait-for-cancellation.sh

  rollback:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - id: holdfast
        uses: ./ci/github
        with:
          pipeline: github
          export: false
          hold: false
      - run: test -z "${PLAIN:-}" && echo "the output is run $RUN."
        env:
          RUN: ${{ steps.holdfast.outputs.run-id }}
      - run: holdfast pipeline run github -- ./leak.sh
      - run: >-
          holdfast pipeline deploy app/release @release.txt app/new-github "@$PLANTED/CANDIDATE"
          --verify "CANDIDATE=\$NEW_GITHUB ./leak.sh CANDIDATE && exit 3"

  selection:
    runs-on: ubuntu-latest
    env:
      HOLDFAST_CA_FILE: ""
    steps:
      - uses: actions/checkout@v7
      - uses: ./ci/github
        with:
          pipeline: github
          ca-file: ${{ vars.CA_FILE }}
          audience: second-audience
          keep-case: true
          only: |
            plain
            release
          unmasked: release
      - run: echo "release=$(printenv release) plain=$(printenv plain) long=$(printenv long)."

  bad-input:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: github, program: no-such-program }
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: github, export: maybe }
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: github, export: false, only: PLAIN }
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: github, ca-file: ca.pem, ca-certificate: text }
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: github, audience: another-service }
      - uses: ./ci/github
        continue-on-error: true
        with: { pipeline: "--help; touch $WAITING" }
