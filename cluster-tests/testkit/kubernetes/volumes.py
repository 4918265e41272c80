"""The default StorageClass, with empty volumes that follow their pods like cloud disks."""

from pathlib import Path
from typing import Any

# A released volume is not used again, so these must last for all tests of a cluster.
COUNT = 100


def create_volumes(folder: Path) -> list[dict[str, Any]]:
    """Creates their folders, and returns the objects for Kubernetes."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        # A claim may ask for more. Nothing is resized.
        "allowVolumeExpansion": True,
    }
    return [storage_class, *(_create_volume(folder / f"volume-{number}") for number in range(COUNT))]


def _create_volume(folder: Path) -> dict[str, Any]:
    (folder / "lost+found").mkdir(mode=0o700, parents=True)
    any_machine = {"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": folder.name},
        "spec": {
            "storageClassName": "standard",
            "capacity": {"storage": "100Gi"},
            "accessModes": ["ReadWriteOnce"],
            # Unlike hostPath, this honors fsGroup.
            "local": {"path": str(folder)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [any_machine]}},
        },
    }
