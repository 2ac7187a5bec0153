from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from tools.docgen.cli import command


def test_command_documents_arguments_aliases_example_and_exit_codes():
    parser = CommandParser(prog="tool", description="A tool.")
    copy = parser.add_subparsers(required=True).add_parser(
        "copy",
        aliases=["cp"],
        help="copy files",
        example="tool copy a",
        exit_codes=[ExitCode(4, "disk full")],
    )
    copy.add_argument("-t", "--timeout", metavar="N", default=5, help="see --retry (default: %(default)s)")
    copy.add_argument("files", nargs="+", metavar="FILE", help="the files")
    page = "\n".join(command(parser, "tool"))
    assert "| [`tool copy`](#tool-copy), alias `cp` | Copy files. |" in page
    assert page.count("### ") == 1
    assert "\ntool copy [OPTIONS] FILE ...\n" in page
    assert "| `FILE` | The files. |\n| `-t`, `--timeout N` | See `--retry` (default: 5). |" in page
    assert "```bash\ntool copy a\n```" in page
    assert "| 4 | Disk full. |" in page
    assert "--version" not in page


def test_option_is_shared_only_by_the_commands_in_which_it_means_the_same():
    parser = CommandParser(prog="tool", description="A tool.")
    commands = parser.add_subparsers(required=True)
    for name, meaning in (("a", "print JSON"), ("b", "print JSON"), ("c", "print JSON"), ("d", "read JSON")):
        subparser = commands.add_parser(name, help=name, example=f"tool {name}")
        subparser.add_argument("--json", action="store_true", help=meaning)
    program, *sections = "\n".join(command(parser, "tool")).split("### ")
    assert "| `--json` | Print JSON. |" in program
    assert ["[Shared options](#tool): `--json`." in section for section in sections] == [True] * 3 + [False]
    assert "| `--json` | Read JSON. |" in sections[-1]


def test_subcommand_refers_to_identical_options_and_exit_codes():
    parser = CommandParser(prog="tool", description="A tool.")
    serve = parser.add_subparsers().add_parser("serve", help="serve", example="tool serve")
    serve.add_argument("--data", help="the data")
    commands = serve.add_subparsers()
    for name, meaning in (("save", "the data"), ("load", "the snapshot")):
        exit_codes = [ExitCode(4, "disk full")]
        subparser = commands.add_parser(name, help=name, example=f"tool serve {name}", exit_codes=exit_codes)
        subparser.add_argument("--data", help=meaning)
    _, _, save, load = "\n".join(command(parser, "tool")).split("### ")
    assert "Options as for [`tool serve`](#tool-serve): `--data`." in save
    assert "| 4 | Disk full. |" in save
    assert "| `--data DATA` | The snapshot. |" in load
    assert "The exit codes are those of [`tool serve save`](#tool-serve-save)." in load
