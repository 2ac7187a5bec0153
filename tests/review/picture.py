"""`python -m tests.review.picture`: render real pull request comments in Chromium.

cmark-gfm, the parser that GitHub uses, converts the Markdown. The style sheet approximates GitHub's.
"""

from __future__ import annotations

import argparse
import re
import tempfile
from pathlib import Path
from typing import Final

import cmarkgfm  # type: ignore[import-untyped]
from cmarkgfm.cmark import Options  # type: ignore[import-untyped]

from tests.in_process_cli import novacron_output
from tests.repository import ROOT
from tests.review.pull_requests import PULL_REQUESTS, open_pull_request, production
from tests.web_ui.harness import browser

PICTURE: Final = ROOT / "docs/pictures/pull-request-comment.png"
_URL: Final = "https://github.com/example/fleet/actions/runs/1"
_WIDTH: Final = 920
_CLASSES: Final = {"+": "added", "-": "removed", "@": "hunk"}
_STYLE: Final = """
body { margin: 8px; background: #fff; color: #1f2328; font: 14px/1.5 "Liberation Sans", Arial, sans-serif }
article { border: 1px solid #d1d9e0; border-radius: 6px; padding: 16px; overflow-wrap: break-word }
h3, h4 { margin: 24px 0 16px; font-weight: 600; line-height: 1.25 } h3 { margin-top: 0; font-size: 1.25em }
p, ul, table, pre, details, blockquote { margin: 0 0 16px } details[open] > summary { margin-bottom: 8px }
ul { padding-left: 2em } li + li { margin-top: .25em } a { color: #0969da }
blockquote { padding: 0 1em; border-left: .25em solid #9a6700 }
table { border-collapse: collapse } th, td { border: 1px solid #d1d9e0; padding: 6px 13px }
tr:nth-child(2n) { background: #f6f8fa }
code { font: 85% "Liberation Mono", monospace; background: #818b981f; border-radius: 6px; padding: .2em .4em }
pre { background: #f6f8fa; border-radius: 6px; padding: 16px; overflow: auto; line-height: 1.3 }
pre code { background: none; padding: 0 }
.added { color: #116329; background: #dafbe1 } .removed { color: #82071e; background: #ffebe9 }
.hunk { color: #8250df; font-weight: bold }
"""


def rendered(markdown: str) -> str:
    """Return the HTML of a comment. Raw HTML is preserved, as it is on GitHub before the sanitizer runs."""
    return str(cmarkgfm.github_flavored_markdown_to_html(markdown, options=Options.CMARK_OPT_UNSAFE))


def _page(markdown: str) -> str:
    def colored(block: re.Match[str]) -> str:
        lines = (
            f'<span class="{_CLASSES.get(line[:1], "")}">{line}</span>' for line in block[1].splitlines()
        )
        return "<pre><code>{}</code></pre>".format("\n".join(lines))

    body = re.sub(r'(?s)<pre lang="diff"><code>(.*?)</code></pre>', colored, rendered(markdown))
    return f'<!doctype html><meta charset="utf-8"><style>{_STYLE}</style><article>{body}</article>'


def take_screenshots(pictures: dict[str, Path]) -> None:
    """Write a picture of the comment for each named pull request."""
    with tempfile.TemporaryDirectory() as directory, browser() as chromium:
        repository = production(Path(directory))
        tab = chromium.new_page(viewport={"width": _WIDTH, "height": 200}, device_scale_factor=1.5)
        for name, file in pictures.items():
            open_pull_request(repository, name)
            tab.set_content(_page(novacron_output(repository, "diff", "--markdown", "--report-url", _URL)))
            tab.screenshot(path=file, full_page=True)
            print(f"Wrote {file}. Look at it before you commit it.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.review.picture", description=__doc__)
    parser.add_argument("--all", type=Path, metavar="DIR", help="write all three examples to DIR instead")
    directory = parser.parse_args().all
    take_screenshots(
        {name: directory / f"{name}.png" for name in PULL_REQUESTS}
        if directory
        else {"dangerous-change": PICTURE}
    )


if __name__ == "__main__":
    main()
