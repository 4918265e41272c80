"""Helm installs the chart on a real API server. No pod runs: their commands do, with loopback addresses instead of DNS names."""

import base64
import json
import os
import shutil
import unittest

from testkit import BIN, BUSY_MACHINE, REPOSITORY, OpenBao, node_flags, until
from testkit.api_server import ApiServer, Etcd
from testkit.local_pod import LocalPod

CHART = REPOSITORY / "ops/deploy/kubernetes/holdfast"
CONFIG = "/etc/holdfast/holdfast-0/holdfast.toml"
TIMING = dict(setting.removeprefix("replication.").split("=") for setting in BUSY_MACHINE if setting.startswith("replication."))
TIMEOUTS = {"replication": {name: int(value) for name, value in TIMING.items()}}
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
        cls.api.variables |= {"PATH": f"{BIN}:{os.environ['PATH']}", "HOLDFAST_ENV": "production", "HOLDFAST_TIMEOUT": "60s"}

    def setUp(self):
        self.namespace, self.sh, self.running = f"n{os.urandom(4).hex()}", self.api.sh, []
        self.addCleanup(self.stop)
        self.flags = node_flags([1, 2, 3])
        self.sh(f"""kubectl create namespace {self.namespace}
            kubectl label namespace {self.namespace} pod-security.kubernetes.io/enforce=restricted
            kubectl config set-context --current --namespace {self.namespace}
            kubectl create serviceaccount default""")

    def install(self, values):
        """Also has each pod admitted, which a controller would do."""
        self.sh(f"helm upgrade --install holdfast {CHART} --reset-then-reuse-values --values -", json.dumps(values))
        self.templates = {}
        for workload in self.api.get("statefulsets,deployments,jobs,cronjobs").values():
            template = self.templates[workload["kind"]] = workload["spec"].get("jobTemplate", workload)["spec"]["template"]
            claims = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}] * (workload["kind"] == "StatefulSet")
            spec = {**template["spec"], "volumes": template["spec"]["volumes"] + claims}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
            self.sh("kubectl create --dry-run=server -f -", json.dumps(pod))

    def pod(self, name, kind="StatefulSet"):
        return LocalPod(self.api, self.namespace, name, self.templates[kind]["spec"])

    def start_job(self):
        pod = self.pod("job", "Job")
        process = pod.start(NODES=" ".join(self.flags).replace("--node=", ""))
        self.running.append(process)
        return pod, process

    def run_job(self):
        return LocalPod.finish(*self.start_job())

    def start_nodes(self, count=3, labels=None):
        for at in range(count):
            pod = self.pod(f"holdfast-{at}")
            pod.labels = labels[at] if labels else {}
            pod.initialize()
            self.running.append(pod.start())

    def stop(self):
        for process in self.running:
            process.kill()
            process.wait()

    def secret(self, name, key):
        return base64.b64decode(self.api.get("secrets")[name]["data"][key])

    def bootstrap(self):
        pod, process = self.start_job()
        until("the Job waits for the nodes", lambda: process.poll() is not None or "waiting" in pod.log.read_text())
        self.assertIsNone(process.poll(), pod.log.read_text())
        self.stop()
        self.export_kit()
        self.start_nodes()
        log = self.run_job()
        self.password = self.secret("holdfast-admin", "password").decode()
        self.assertNotIn(self.password, log)
        (self.api.home / "trusted.pem").write_bytes(self.secret("holdfast-admin", "ca.crt"))
        self.log_in()

    def export_kit(self):
        self.sh(r"rm -rf kit; kubectl get secret holdfast-kit -o jsonpath='{.data.kit\.tgz}' | base64 -d | tar xz")

    def log_in(self):
        self.address = "https://" + self.flags[0].split("client=")[1].split(",")[0]
        self.api.variables |= {"HOLDFAST_ADDR": self.address, "HOLDFAST_CA_FILE": "trusted.pem"}
        until("the node is ready", lambda: self.sh(f"curl -sf --cacert trusted.pem {self.address}/health/ready || true"))
        self.sh("holdfast login admin --password-file -", self.password)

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
        # No node starts here, so the Job can keep its DNS names. With shares, it ends once the Secrets exist.
        self.install({"sealKey": False})
        job = self.pod("job", "Job")
        self.assertIn("operator init", job.finish(job.start()))
        names = self.sh("openssl x509 -noout -ext subjectAltName", self.secret("holdfast-2", "client.pem").decode())
        for name in (f"holdfast-2.holdfast-nodes.{self.namespace}.svc", f"holdfast.{self.namespace}.svc", "secrets.example.org"):
            self.assertIn(name, names)
        self.sh("kubectl delete secret holdfast-kit holdfast-0")
        self.assertIn("nothing to do", self.run_job())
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

    def test_a_release_of_0_3_0_upgrades_and_gets_real_zones(self):
        self.sh(f"""git -C {REPOSITORY} archive c2d100c9 ops/deploy | tar x
            helm install holdfast ops/deploy/kubernetes/holdfast
            helm upgrade holdfast {CHART} --reuse-values""")
        self.install({"settings": TIMEOUTS})
        self.assertEqual(self.anti_affinity(), {"preferred": 1})
        self.flags = [flag.replace("zone=z", "zone=") for flag in self.flags]
        self.bootstrap()
        self.await_zones("is unknown")
        self.stop()
        self.start_nodes(labels=[self.labels_on_a_machine_in(zone) for zone in ("east", "east", "west")])
        self.await_zones("zone east holds 2 of 3 votes")
        self.stop()
        self.install({"zones": ["a", "b", "c"], "antiAffinity": "required"})
        self.assertEqual(self.anti_affinity(), {"required": 1})
        self.start_nodes()
        self.await_zones("spread over zones")

    def await_zones(self, text):
        until(text, lambda: text in self.sh("holdfast cluster health -o json || true"), pause=0.5)

    def labels_on_a_machine_in(self, zone):
        """The labels that the API server gives a pod there."""
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": zone, "labels": {"topology.kubernetes.io/zone": zone}}}
        self.sh("kubectl apply -f -", json.dumps(node))
        spec = {**self.templates["Job"]["spec"], "nodeName": zone}
        pod = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec})
        create = "kubectl create --dry-run=server -o json -f -"
        return until("the pod has labels", lambda: json.loads(self.sh(create, pod))["metadata"].get("labels"))

    def test_a_kms_seal_and_a_foreign_certificate_need_no_person(self):
        bao = self.enterContext(OpenBao())
        self.sh(f"""export BAO_ADDR={bao.url} BAO_TOKEN={bao.token}
            {bao.program()} secrets enable transit; {bao.program()} write -f transit/keys/seal
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=issuer -keyout issuer.key -out issuer.crt
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=holdfast -CA issuer.crt -CAkey issuer.key -keyout tls.key \\
                -out tls.crt -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
            kubectl create secret generic issued --from-file tls.crt --from-file tls.key --from-file ca.crt=issuer.crt""")
        self.install(
            {
                "sealKey": False,
                "bootstrap": {"kms": ["vault:transit/seal"]},
                "tls": {"secretName": "issued"},
                "settings": {**TIMEOUTS, "seal.vault_address": bao.url},
                "extraEnv": [{"name": "VAULT_TOKEN", "value": bao.token}],
            }
        )
        self.bootstrap()
        self.assertIn("vault-transit", self.sh("holdfast key status --ca-file issuer.crt"))

    def test_a_cluster_is_set_up_once_then_recovered_and_restored(self):
        backups = str(self.api.home / "backups")
        self.install({"settings": {**TIMEOUTS, "backup.to": backups}})
        self.bootstrap()
        before = self.api.get("secrets")
        self.run_job()
        self.assertEqual(self.api.get("secrets"), before)
        self.assertEqual([name for name in before if name.endswith("-first")], [])
        self.assertEqual(self.sh("holdfast env list --token-file kit/root-token || echo $?"), "5\n")
        account = f"system:serviceaccount:{self.namespace}:holdfast-bootstrap"
        self.assertEqual(self.sh(f"kubectl auth can-i get secret/holdfast-0 --as {account} || true"), "no\n")
        self.sh("printf kept | holdfast put app/db -; holdfast get app/db")
        self.recover()
        self.sh("holdfast snapshot save")
        self.restore(backups)

    def recover(self):
        self.stop()
        shutil.rmtree(self.pod("holdfast-1").home)
        with self.assertRaisesRegex(RuntimeError, "is empty"):
            self.pod("holdfast-1").initialize()
        self.in_maintenance("holdfast", "operator", "recover", "--server-config", CONFIG, "--i-accept-loss", "--yes")
        self.start_nodes(1)
        self.log_in()
        self.assertEqual(self.sh("holdfast get app/db -o raw"), "kept")

    def restore(self, backups):
        self.stop()
        self.setUp()
        self.flags = node_flags([11, 12, 13])
        self.sh(f"""holdfastd kit --out new --around kit/node1 {" ".join(self.flags)}; cp new/ca.pem trusted.pem
            for at in 0 1 2; do
                home=new/node$((at + 11))
                kubectl create secret generic holdfast-$at --from-file=$home --from-file=$home/tls
                kubectl create secret generic holdfast-$at-first --from-file=$home/data --from-file=$home/seal.json
            done""")
        self.install({"settings": TIMEOUTS, "maintenance": True})
        token = "--token-file=/var/lib/holdfast/root-token"
        self.in_maintenance("holdfastd", "restore", "--config", CONFIG, "--from", backups, token, *self.flags[1:])
        self.assertIn("nothing to do", self.run_job())
        self.start_nodes()
        self.log_in()
        self.assertEqual(self.sh("holdfast get app/db -o raw"), "kept")

    def in_maintenance(self, *command):
        self.install({"maintenance": True})
        pod = self.pod("holdfast-0")
        self.assertFalse({"args", "livenessProbe"} & pod.spec["containers"][0].keys())
        pod.initialize()
        pod.finish(pod.start(*command))
        self.install({"maintenance": False})
