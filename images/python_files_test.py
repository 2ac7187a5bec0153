import io
import zipfile

from images import python_files

WHEEL = {
    "tool/__init__.py": "",
    "tool-1.0.dist-info/METADATA": "Name: tool\nVersion: 1.0\n",
    "tool-1.0.dist-info/RECORD": "tool/__init__.py,sha256=x,0\n",
    "tool-1.0.dist-info/entry_points.txt": "[console_scripts]\ntool = tool.cli:main\n",
}


def test_a_wheels_commands_are_programs_of_the_image():
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as archive:
        for name, text in WHEEL.items():
            archive.writestr(name, text)
    found = python_files.unpacked(stream.getvalue())

    packages = "usr/local/lib/python3.13/dist-packages"
    assert set(found) == {
        "usr/local/bin/tool",
        *(f"{packages}/{name}" for name in WHEEL if "RECORD" not in name),
    }
    program = found["usr/local/bin/tool"]
    assert program.mode == 0o755
    assert program.data.decode().endswith("from tool.cli import main\n\nsys.exit(main())\n")
