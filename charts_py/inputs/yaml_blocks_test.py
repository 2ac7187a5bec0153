import json
import random

from charts_py.inputs import yaml_blocks
from charts_py.inputs.yaml_loader import load_documents
from tests.repository import ROOT

FILES = sorted((ROOT / "generated/production/us-east-1").rglob("*.yaml"))
INSERTIONS = (
    *(b"\n", b" ", b"  ", b"- ", b"'", b'"', b"[", b"{", b"#", b"\t", b": ", b"? ", b"|\n", b">-\n"),
    *(b"\nkind: x\n", b"\n  name: x\n", b"\n  - x\n", b"\n...\n", b"<<: {a: 1}\n", b"!!set "),
    *(b"\non: 1\n", b"2020-01-01", b"&a ", b"*a ", b"\n# note\n"),
)


def parsed_as_a_whole(content):
    (document,) = load_documents(content)
    assert not document.duplicate_keys
    return document.value


def parse_by_block(content):
    result = yaml_blocks.parse_by_block(content.decode())
    return result and result[1]


def test_generated_files_give_the_same_result_as_the_whole_file():
    for file in FILES:
        content = file.read_bytes()
        assert json.dumps(parse_by_block(content)) == json.dumps(parsed_as_a_whole(content)), file.name


def test_edited_file_is_declined_or_gives_the_same_result_as_the_whole_file():
    edits = 1000
    rng = random.Random(1)
    contents = [file.read_bytes() for file in FILES if file.stat().st_size < 3000]
    accepted = 0
    for _ in range(edits):
        lines = rng.choice(contents).splitlines(keepends=True)
        for index in rng.sample(range(len(lines)), rng.randint(1, 2)):
            line = lines[index]
            column = rng.choice((0, len(line) - len(line.lstrip()), len(line) - 1, rng.randrange(len(line))))
            inserted = line[:column] + rng.choice(INSERTIONS) + line[column:]
            lines[index] = rng.choice((inserted, inserted, line[1:], line[2:], line * 2, b""))
        content = b"".join(lines).removesuffix(b"\n") + b"\n"
        document = parse_by_block(content)
        if document is not None:
            accepted += 1
            assert json.dumps(document) == json.dumps(parsed_as_a_whole(content)), content.decode()
    assert edits / 5 < accepted < edits


def test_files_share_the_blocks_that_they_have_in_common():
    content = next(file for file in FILES if file.name.startswith("Deployment")).read_bytes()
    labeled = content.replace(b"\n  labels:\n", b"\n  labels:\n    team: shop\n")
    old, new = parse_by_block(content), parse_by_block(labeled)
    assert old["metadata"] != new["metadata"]
    assert old["spec"] is new["spec"]
