"""Resolves a project file into the variables that `holdfast run` gives.

The command line has the same rules in `ops/cli/src/project_view`. The tests of both run `proto/tests/vectors/project.json`.
"""
