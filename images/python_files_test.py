import io
import zipfile

from images import python_files

WHEEL = {
    "tool/__init__.py": "",
    "tool-1.0.dist-info/METADATA": "Name: tool\nVersion: 1.0\n",
    "tool-1.0.dist-info/RECORD": "tool/__init__.py,sha256=x,0\n",
    "tool-1.0.dist-info/entry_points.txt": "[console_scripts]\ntool = tool.cli:main\n",
}


def test_unpacked_wheel_has_a_script_for_each_entry_point_and_no_record():
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as archive:
        for name, text in WHEEL.items():
            archive.writestr(name, text)
    files = python_files.unpack_wheel(stream.getvalue())

    packages = "usr/local/lib/python3.13/dist-packages"
    assert set(files) == {
        "usr/local/bin/tool",
        *(f"{packages}/{name}" for name in WHEEL if "RECORD" not in name),
    }
    program = files["usr/local/bin/tool"]
    assert program.mode == 0o755
    assert program.data.decode().endswith("from tool.cli import main\n\nsys.exit(main())\n")
