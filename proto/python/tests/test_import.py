import os
import subprocess
import sys

import holdfast


def test_every_public_name_exists():
    assert [getattr(holdfast, name).__name__ for name in holdfast.__all__] == holdfast.__all__
    assert not hasattr(holdfast, "dataclass")


def test_importing_the_package_loads_only_what_secrets_need():
    code = "import holdfast, sys; print(*sys.modules)"
    loaded = subprocess.check_output(
        [sys.executable, "-c", code], env={"PYTHONPATH": os.pathsep.join(sys.path)}, text=True
    ).split()
    optional = [name for name in loaded if name.startswith("holdfast._api.") or name.endswith("_models")]
    assert sorted(optional) == ["holdfast._api.secrets", "holdfast._models"]
