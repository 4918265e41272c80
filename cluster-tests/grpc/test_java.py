"""The contract that the package ships for Java. Needs Debian's default-jdk-headless, protobuf-compiler and libprotobuf-java."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

PROTO = Path(__file__).resolve().parents[2] / "proto"
RUNTIME = Path("/usr/share/java/protobuf.jar")


class Java(unittest.TestCase):
    def test_the_generated_messages_compile(self):
        if not (shutil.which("protoc") and shutil.which("javac") and RUNTIME.exists()):
            self.skipTest("the Java tools are missing")
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([PROTO / "java-contract.sh", home], check=True)
        subprocess.run(["protoc", f"-I{home}", f"--java_out={home}", *home.rglob("*.proto")], check=True)
        # In one short run, the optimizing JIT compiler costs more than it saves.
        subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-nowarn", "-cp", RUNTIME, *home.rglob("*.java")], check=True)
