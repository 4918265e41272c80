"""Helm installs the chart on a real API server. No pod runs here, so it needs no root: ../kubelets runs them."""

import json
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

from testkit import REPOSITORY, until
from testkit.api_server import ApiServer, Etcd

CHART = REPOSITORY / "ops/deploy/kubernetes/holdfast"
INSTALL = f"helm install holdfast {CHART} --set allowNoBackups=true"
EVERYTHING = {
    "enabled": True,
    "settings": {"backup.to": "/backups", "seal.vault_role": "holdfast"},
    "serviceAccount": {"create": True, "annotations": {"a/b": "c"}},
    "service": {"type": "LoadBalancer"},
    "ingress": {"enabled": True, "className": "edge", "hosts": ["secrets.example.org"], "tls": [{"secretName": "edge"}]},
    "updateStrategy": {"type": "OnDelete"},
    "podSecurityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
    "extraEnv": [{"name": "TZ", "value": "UTC"}],
    "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
    "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
    "extraContainers": [
        {
            "name": "side",
            "image": "side",
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        }
    ],
    "affinity": {"podAntiAffinity": {}},
    "commonLabels": {"team": "a"},
    "tls": {"publicSecretName": "edge"},
    "podLabels": {"tier": "b"},
    "drill": {"schedule": "30 4 * * 0"},
    "readNodes": {"enabled": True},
}


class Chart(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.api = cls.enterClassContext(ApiServer(cls.enterClassContext(Etcd())))

    def setUp(self):
        self.namespace = f"n{os.urandom(4).hex()}"
        self.sh = self.api.sh
        self.sh(f"""kubectl create namespace {self.namespace}
            kubectl label namespace {self.namespace} pod-security.kubernetes.io/enforce=restricted
            kubectl config set-context --current --namespace {self.namespace}
            kubectl create serviceaccount default""")

    def install(self, values):
        """Also has each pod admitted, which a controller would do."""
        self.sh(
            f"helm upgrade --install holdfast {CHART} --reset-then-reuse-values --set allowNoBackups=true --values -",
            json.dumps(values),
        )
        self.templates = {}
        for workload in self.api.get("statefulsets,deployments,jobs,cronjobs").values():
            template = self.templates[workload["kind"]] = workload["spec"].get("jobTemplate", workload)["spec"]["template"]
            claims = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}] * (workload["kind"] == "StatefulSet")
            spec = {**template["spec"], "volumes": template["spec"]["volumes"] + claims}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
            self.sh("kubectl create --dry-run=server -f -", json.dumps(pod))

    def test_the_usual_values_reach_the_pods_and_are_admitted(self):
        self.install(EVERYTHING)
        for kind in ("StatefulSet", "Deployment", "CronJob"):
            spec, labels = self.templates[kind]["spec"], self.templates[kind]["metadata"]["labels"]
            self.assertEqual((spec["serviceAccountName"], spec["automountServiceAccountToken"]), ("holdfast", True))
            self.assertEqual(
                (labels["team"], labels["tier"], spec["securityContext"]), ("a", "b", EVERYTHING["podSecurityContext"])
            )
            self.assertIn(EVERYTHING["extraVolumeMounts"][0], spec["containers"][0]["volumeMounts"])
            self.assertLessEqual({"TZ", "HOLDFAST_SEAL_VAULT_ROLE"}, {one["name"] for one in spec["containers"][0]["env"]})
        self.assertEqual(self.api.get("services")["holdfast"]["spec"]["type"], "LoadBalancer")
        self.assertEqual(self.api.get("statefulsets")["holdfast"]["spec"]["updateStrategy"]["type"], "OnDelete")
        self.assertEqual(self.api.get("ingresses")["holdfast"]["spec"]["rules"][0]["host"], "secrets.example.org")
        with self.assertRaisesRegex(RuntimeError, "violates PodSecurity"):
            self.install({"securityContext": {"runAsUser": 0}})

    def anti_affinity(self):
        rules = self.templates["StatefulSet"]["spec"]["affinity"]["podAntiAffinity"]
        return {name.split("During")[0]: len(terms) for name, terms in rules.items()}

    def test_a_release_of_0_4_0_keeps_its_nodes_apart_through_upgrades(self):
        self.sh(f"""mkdir 0.4.0 && git -C {REPOSITORY} archive e90013cc ops/deploy | tar x -C 0.4.0
            helm install holdfast 0.4.0/ops/deploy/kubernetes/holdfast""")
        self.install({})
        self.assertEqual(self.anti_affinity(), {"required": 1})
        own = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}
        self.install({"affinity": {"podAntiAffinity": own}})
        self.assertEqual(self.anti_affinity(), {"required": 2})
        with self.assertRaisesRegex(RuntimeError, "one entry for each node"):
            self.install({"zones": ["a"]})

    def test_a_release_of_0_3_0_upgrades_once_backups_and_placement_are_chosen(self):
        self.sh(f"""git -C {REPOSITORY} archive c2d100c9 ops/deploy | tar x
            helm install holdfast ops/deploy/kubernetes/holdfast""")
        before = self.api.get("statefulsets")
        with self.assertRaisesRegex(RuntimeError, "(?s)nothing was changed.*settings.backup.to.*antiAffinity=preferred"):
            self.sh(f"helm upgrade holdfast {CHART} --reuse-values")
        self.assertEqual(self.api.get("statefulsets"), before)
        self.sh(f"helm upgrade holdfast {CHART} --reuse-values --set allowNoBackups=true,antiAffinity=preferred")
        self.install({})
        self.assertEqual(self.anti_affinity(), {"preferred": 1})
        self.install({"zones": ["a", "b", "c"], "antiAffinity": "required"})
        self.assertEqual(self.anti_affinity(), {"required": 1})

    def report_pods(self, total: int, ready: int, updated: int | None = None) -> None:
        """Writes the StatefulSet's status, as its controller would."""
        status = {"replicas": total, "readyReplicas": ready, "updatedReplicas": total if updated is None else updated}
        self.sh(f"kubectl patch statefulset holdfast --subresource status --type merge -p '{json.dumps({'status': status})}'")

    def create_deployer(self, *more_kinds: str) -> None:
        """Creates the account `deployer`, which may read neither pods nor volumes."""
        kinds = ",".join(["statefulsets", "services", "secrets", "poddisruptionbudgets", "networkpolicies", *more_kinds])
        self.sh(f"""kubectl create role deployer --verb get,list,create,update,patch,delete --resource {kinds}
            kubectl create rolebinding deployer --role deployer --user deployer""")

    def start_with(self, values: str) -> None:
        self.create_deployer()
        self.sh(f"{INSTALL} --set bootstrap.enabled=false,{values}")

    def test_a_default_install_needs_access_only_to_the_kinds_that_it_creates(self) -> None:
        self.create_deployer("configmaps", "jobs", "serviceaccounts", "roles", "rolebindings")
        self.sh(f"{INSTALL} --kube-as-user deployer")
        self.assertIn("holdfast", self.api.get("statefulsets"))

    def upgrade_as_deployer(self, values: str) -> str:
        return self.sh(f"helm upgrade holdfast {CHART} --kube-as-user deployer --reuse-values --set {values}")

    def test_fewer_nodes_are_refused_while_the_surplus_pods_stay_ready(self) -> None:
        self.start_with("nodes=5")
        self.report_pods(5, ready=5)
        with self.assertRaisesRegex(RuntimeError, "5 pods are ready, so they are still members"):
            self.upgrade_as_deployer("nodes=3")
        self.assertEqual(self.api.get("statefulsets")["holdfast"]["spec"]["replicas"], 5)

    def test_helm_waits_until_the_pods_of_removed_members_are_no_longer_ready(self) -> None:
        def reads() -> int:
            counters = self.sh("kubectl get --raw /metrics | grep '^apiserver_request_total.*statefulsets.*\"GET\"' || true")
            return sum(int(line.split()[-1]) for line in counters.splitlines())

        self.start_with("nodes=3")
        self.report_pods(3, ready=3)
        before = reads()
        with ThreadPoolExecutor() as pool:
            upgrade = pool.submit(self.upgrade_as_deployer, "nodes=1")
            # The other templates read it fewer times.
            until("Helm waits", lambda: upgrade.done() or reads() > before + 8)
            self.report_pods(3, ready=1)
        self.assertIn("WARNING: the cluster had more pods than nodes=1", upgrade.result())

    def test_fewer_nodes_only_get_a_warning_unless_ready_members_would_lose_their_majority(self) -> None:
        self.start_with("nodes=7")
        self.report_pods(7, ready=7)
        self.assertIn("lists holdfast-5 or a later pod", self.upgrade_as_deployer("nodes=5"))
        self.report_pods(5, ready=5)
        self.assertNotIn("WARNING", self.upgrade_as_deployer("maintenance=true"))
        # Pods in maintenance are ready, whether they are members or not.
        self.assertIn("WARNING", self.upgrade_as_deployer("nodes=3,maintenance=false"))
        self.report_pods(3, ready=3, updated=0)
        self.assertIn("WARNING", self.upgrade_as_deployer("nodes=2"))
        self.report_pods(2, ready=1)
        self.assertNotIn("No majority", self.upgrade_as_deployer("nodes=1"))

    def test_an_install_over_old_secrets_proceeds_with_warnings(self) -> None:
        self.sh("kubectl create secret generic holdfast-admin")
        notes = self.sh(f"{INSTALL} --dry-run=server")
        self.assertNotIn("WARNING", notes)
        self.assertNotIn("earlier cluster", notes)
        notes = self.sh(f"for at in 0 1 2 3; do kubectl create secret generic holdfast-$at; done; {INSTALL}")
        self.assertIn("the Secrets of an earlier cluster", notes)
        self.assertIn("lists holdfast-3 or a later pod", notes)
