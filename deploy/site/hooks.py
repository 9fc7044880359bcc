# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that turn the pages of deploy/docs, which are written for GitHub, into a website.

The tables of index.md give the navigation and each page's search keywords. Linked examples become pages of the site.
Other links that leave deploy/docs lead to the repository.
"""

import logging
import re
from pathlib import Path

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "deploy/docs"
REPOSITORY = "https://github.com/fleetgate/fleetgate/blob/main/"
INCLUDED = [ROOT / "deploy/examples", ROOT / "deploy/chart/values.yaml"]

ROW = re.compile(r"^\| \[(.+?)\]\((\S+\.md)\) \| (.+) \|$", re.MULTILINE)
OUTSIDE_LINK = re.compile(r"\]\((\.\./[^)#\s]*)(#[^)\s]*)?\)")

log = logging.getLogger("mkdocs.hooks")


def sections():
    """Yields each section of the index: its heading, and the title, file and topics of its pages."""
    for section in (DOCS / "index.md").read_text(encoding="utf-8").split("\n## ")[1:]:
        yield section.partition("\n")[0], ROW.findall(section)


def included_page(target):
    """Returns the page of the site that shows a file or directory of the repository, or None."""
    if target.exists() and any(target.is_relative_to(path) for path in INCLUDED):
        return f"files/{target.relative_to(ROOT).as_posix()}.md"
    return None


def listing(target):
    """Returns a page with the text of a manifest, or of all manifests in a directory."""
    text = f"# {target.relative_to(ROOT)}\n"
    for file in sorted(target.rglob("*.yaml")) if target.is_dir() else [target]:
        if file != target:
            text += f"\n## {file.relative_to(target)}\n"
        text += f"\n```yaml\n{file.read_text(encoding='utf-8').rstrip()}\n```\n"
    return text


def on_config(config):
    config.nav = [{"Home": "index.md"}]
    for heading, rows in sections():
        config.nav.append({heading: [{title: file} for title, file, _ in rows]})


def on_files(files, config):
    links = [link for page in files.documentation_pages() for link, _ in OUTSIDE_LINK.findall(page.content_string)]
    for target in sorted({(DOCS / link).resolve() for link in links}):
        if name := included_page(target):
            files.append(File.generated(config, name, content=listing(target)))


def search_settings(name):
    """Returns the metadata with which the search ranks a page. Tasks rank above references and internals."""
    for heading, rows in sections():
        for _, file, topics in rows:
            if file == name:
                boost = {"Reference": 0.5, "Migrate": 0.5, "Contribute": 0.25}.get(heading, 1)
                return {"tags": topics.split(", "), "search": {"boost": boost}}
    return {"search": {"exclude": True}}


def on_page_markdown(markdown, page, **_):
    def relink(link):
        target = (DOCS / link[1]).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            log.warning("%s links to %s, which is not in the repository", page.file.src_uri, link[1])
            return link[0]
        address = included_page(target) or REPOSITORY + target.relative_to(ROOT).as_posix()
        return f"]({address}{link[2] or ''})"

    page.meta.update(search_settings(page.file.src_uri))
    return OUTSIDE_LINK.sub(relink, re.sub(r"^<!--.*-->\n", "", markdown, flags=re.MULTILINE))


def on_page_content(html, **_):
    # In a table, GitHub reads \| as | even inside code.
    html = re.sub(r"<td>.*</td>", lambda cell: cell[0].replace("\\|", "|"), html)
    # The path of a field may wrap after each dot.
    return re.sub(r"<td><code>spec\.[^<]*", lambda path: path[0].replace(".", ".<wbr>"), html)
