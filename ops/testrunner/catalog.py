"""Every suite, in the order in which the queue starts them. ops/docs/develop/testing.md describes the phases."""

from . import previous_release
from .environment import PROCESSORS
from .suites import PRODUCT, Browser, Nextest, Pytest, Script, Suite

CONSUMERS = "cluster-tests/consumers"
DRILLS = "cluster-tests/drills"
JOURNEYS = "cluster-tests/journeys"
RECOVERY = "cluster-tests/recovery"
E2E = "ops/cli/e2e"
STORES = f"{DRILLS}/stores"
XTASK = '"$HOLDFAST_BIN/ops-xtask"'
WITHOUT_CLIPPY = "env -u RUSTC_WORKSPACE_WRAPPER -u CLIPPY_ARGS"
CHAOS = (*PRODUCT, "holdfast-chaos")
LONG_FORM = {"HOLDFAST_DRILLS": "1"}
# The seed gives a commit the same cases in every run. Plain `cargo test` chooses new ones.
ROUNDS = {"HOLDFAST_KILLS": "10", "HOLDFAST_POWER_CUTS": "10", "HOLDFAST_WALKS": "96", "PROPTEST_RNG_SEED": "1"}
SPECIAL_MODULES = ("timed", "slow", "moto", "mysql8", "kube_apiserver", "cloud_account")
SYNC_TESTS = (
    "test_example.py::Example::*",
    "test_conformance.py",
    "test_accounts.py",
    "test_totals.py",
    "test_faults.py::OracleCanFail::*",
    "test_reports.py::Vault::test_a_second_run_without_changes_writes_nothing_and_reads_no_value",
    "test_reports.py::Aws::test_only_what_holdfast_created_is_ever_deleted",
    "test_reports.py::Azure::test_an_empty_page_does_not_end_a_list",
    "test_reports.py::Gcp::test_an_existing_secret_is_taken_over_only_on_request_and_the_losing_value_is_kept",
    "test_behavior.py::Azure::test_an_edit_just_before_a_write_is_not_lost",
    "test_behavior.py::Aws::test_a_pull_fails_over_to_the_backup_and_returns",
)
RECOVERY_DRILLS = (
    "test_random_history.py",
    "test_owner.py",
    "test_restorable.py::FailingUploads::*",
    "test_background_fill.py",
    "test_damaged_backups.py",
    "test_stale_dns.py",
)


def journeys(phase: str, *tests: str, variables: dict[str, str]) -> Pytest:
    return Pytest(phase, JOURNEYS, tests, [f"{DRILLS}/pipelines"], together=True, needs=["bao"], variables=variables)


# These need no compiler, so they run during the build.
CHECKS: list[Suite] = [
    Script("scripts", "ops/checks/scripts.sh", programs=()),
    Script("packages", "ops/checks/deny.sh", "security advisories; ops/checks/deny.sh says why", programs=()),
    Script("alerts", "ops/checks/alerts.sh", "the alert rules; ops/checks/alerts.sh says why", programs=()),
]

# These come next. Their slots give each a whole processor, so that a failure shows within a minute.
CHECKS_AFTER_BUILD: list[Suite] = [
    Script("verify", f"{XTASK} verify --except clippy,doc", programs=["ops-xtask"], slots=3),
    Script("scan", '"$HOLDFAST_BIN/holdfast" scan .', programs=["holdfast"], slots=3),
    Script("web", "ops/checks/web.sh --checks", slots=3),
]

# The longest jobs come first, so that none of them is left to run alone at the end.
DEFAULT: list[Suite] = [
    Nextest("rust", SPECIAL_MODULES, others=True, slots=PROCESSORS + 1, variables=ROUNDS),
    journeys("journeys", "test_*.py", variables={}),
    Pytest("sdk", "proto/python/tests", together=True),
    Browser("web", "quick"),
    Script("released", "ops/released/check.sh"),
    Pytest("released", "ops/released/killed"),
    Pytest("sync", f"{STORES}/tests", SYNC_TESTS, [STORES, E2E], together=True),
    Pytest("recovery", RECOVERY),
    Pytest("issuing", "cluster-tests/issuing", tools="moto"),
    Nextest("aws", ["moto"], slots=2, needs=["moto"]),
    Script("compat", f"{DRILLS}/compat.sh 1 500"),
    Script("rotation", f"{DRILLS}/rotation.sh short"),
    Script("newcomer", f"{DRILLS}/newcomer.sh"),
    Script("tour", f"{DRILLS}/tour.sh"),
    Script("doctests", "cargo test --workspace --doc --quiet"),
    Pytest("released", "ops/released/projects", imports=[E2E]),
    Pytest("released", "ops/released/chart", programs=()),
    Pytest("evidence", "cluster-tests/evidence"),
    Pytest("delivery", E2E),
    Pytest("delivery", CONSUMERS, ["test_consumers.py::Runtimes::*"], [E2E]),
    Pytest("runner", "ops/testrunner/tests", imports=["ops"], programs=()),
    # It keeps the shipped election timeouts, and demands a rate of responses and a time to recover.
    Script("chaos", f"{DRILLS}/chaos-smoke.sh 10s", programs=CHAOS, exclusive=True),
    Nextest("timing", ["timed"], slots=PROCESSORS, exclusive=True),
]

# These do not fit the time budget, or download several hundred MB.
OPTIONAL: list[Suite] = [
    Nextest("stress", ["slow", "repeated"], slots=4, exclusive=True),
    journeys("decade", "test_ten_years.py", variables=LONG_FORM),
    Pytest("stores", f"{STORES}/tests", ["sdk_*.py", "test_*.py"], [STORES, E2E], "store-sdks", together=True),
    Browser("browser", "(?!quick)"),
    *(
        Script("old-tests", f"ops/released/old_tests.py {file}", "the tests of the last release; they need the Git history")
        for file in previous_release.test_files() or [""]
    ),
    Pytest("buckets", "cluster-tests/buckets", imports=[RECOVERY]),
    Pytest("cloud", "cluster-tests/cloud", imports=[E2E], needs=["test-programs", "moto"]),
    Script("drills", f"{DRILLS}/import-vault.sh", variables=LONG_FORM),
    Script("drills", f"{DRILLS}/break-glass.sh", variables=LONG_FORM),
    Script("drills", f"python3 {DRILLS}/region_loss.py", variables=LONG_FORM),
    Script("drills", f"{DRILLS}/chaos-planted-bugs.sh", programs=CHAOS),
    Script("drills", "HOLDFAST_TRAINING_SECONDS=1 ops/dist/train.sh", programs=["holdfast", "holdfastd", "ops-bench"]),
    Script("drills", "ops/released/check.sh 3dd53686 85061645 cb499b2d", variables=LONG_FORM),
    Pytest("drills", "ops/released/killed", ["test_killed_cluster.py::*go_back*"], variables=LONG_FORM),
    Pytest("drills", RECOVERY, RECOVERY_DRILLS, variables=LONG_FORM),
    Pytest("drills", E2E, ["test_random_projects.py"], variables=LONG_FORM),
    journeys("drills", "test_installation.py::*killed_again*", "test_one_address.py", "test_total_loss.py", variables=LONG_FORM),
    journeys("drills", "test_one_person.py", variables=LONG_FORM),
    Nextest("mysql", ["mysql8"], slots=2, needs=["mysql"]),
    Nextest("kubernetes", ["kube_apiserver"], needs=["kubernetes"]),
    Pytest("kubernetes", "cluster-tests/kubelets", together=True, needs=["kubelet"], slots=PROCESSORS, exclusive=True),
    # Six unoptimized nodes under load miss their election timeouts on a busy machine.
    Script("drills", f"{DRILLS}/chaos-smoke.sh 90s regions", programs=CHAOS, exclusive=True),
    Pytest("chart", "cluster-tests/kubernetes", needs=["helm"]),
    Pytest("witness", E2E, ["test_witnesses.py"], needs=["litewitness"]),
    Pytest("consumers", CONSUMERS, ["test_consumers.py::Tools::*"], [E2E], needs=["compose", "direnv"]),
    Pytest("clients", "cluster-tests/clients", imports=[E2E], tools="client-sdks", needs=["clients"]),
    Script("terraform", f"{DRILLS}/terraform.sh"),
    Pytest("scim", "cluster-tests/scim", tools="scim-testers"),
    Pytest("grpc", "cluster-tests/grpc", needs=["grpc"]),
    Script("policies", f"{DRILLS}/vault-policies.sh 10000 1"),
    Script("pipelines", f"{DRILLS}/pipelines.sh"),
    Script("manual", "ops/manual/build.py", "the built manual; it needs mdbook or micromamba", programs=()),
    Script("fuzz", f"{WITHOUT_CLIPPY} ops/checks/fuzz.sh --check", programs=()),
    Script("rustdoc", f"{WITHOUT_CLIPPY} {XTASK} verify --only doc", programs=["ops-xtask"]),
]

# CI does not run the optional phases, so they are the likelier to fail, and come before the others.
SUITES = CHECKS + CHECKS_AFTER_BUILD + OPTIONAL + DEFAULT

# The phase `build` compiles and lints every target, and runs nothing.
DEFAULT_PHASES = list(dict.fromkeys(["build", *(suite.phase for suite in SUITES if suite not in OPTIONAL)]))
OPTIONAL_PHASES = list(dict.fromkeys(suite.phase for suite in OPTIONAL))
PHASES = OPTIONAL_PHASES + DEFAULT_PHASES

# Names for several others. `golden` is one more, which is found in the sources.
GROUPS = {
    "all": PHASES,
    "optional": OPTIONAL_PHASES,
    "quick": ["rust:node/domain/", "rust:proto/", "rust:chaos/history/", "rust:ops/cli/"],
    "unit": ["rust:/src/"],
}

# The tests of these packages start the programs of other packages.
PACKAGE_PROGRAMS = {"cluster-tests": PRODUCT}
