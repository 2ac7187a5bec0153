"""Read YAML with the real decoder of kubectl, and generate words that parsers disagree on."""

import json
import random
import subprocess

from tests.repository import ROOT


def random_words(count):
    rng = random.Random(2)
    parts = (*"0011789__..+-eExXoObBfa:", "00", "9" * 9, "7" * 10, "2020-01-01", "inf")
    return ["".join(rng.choices(parts, k=rng.randint(1, 6))) for _ in range(count)]


def read_with_kubectl(files):
    """Return the documents of each file as `sigs.k8s.io/yaml` reads them, or None if it refuses the file."""
    tool = ROOT / ".novacron/bin/yaml-to-json"
    process = subprocess.run([tool], input=json.dumps(files), capture_output=True, text=True, check=True)
    return json.loads(process.stdout, parse_int=lambda text: int(text) if is_int64(text) else float(text))


def is_int64(text):
    return -(2**63) <= int(text) < 2**63
