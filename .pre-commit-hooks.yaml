# For the pre-commit framework. `holdfast` must be on the PATH.
- id: holdfast-scan
  name: holdfast scan
  description: Refuses a commit that adds a secret.
  entry: holdfast scan --staged
  language: system
  pass_filenames: false
  always_run: true
  stages: [pre-commit]
