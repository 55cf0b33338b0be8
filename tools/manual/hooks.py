"""Connects the other modules to the events of MkDocs."""

import shutil
from functools import cache
from html import escape
from pathlib import Path
from urllib.parse import quote

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation
from mkdocs.structure.pages import Page
from mkdocs.structure.toc import AnchorLink, TableOfContents
from mkdocs.utils import get_relative_url

from manual import navigation, search
from manual.contents import Contents, address
from manual.document import Link

ROOT = Path(__file__).resolve().parents[2]
THEME_LICENCE = "/usr/share/doc/mkdocs-material/copyright"


@cache
def contents() -> Contents:
    return Contents(ROOT)


@cache
def entries() -> list[navigation.Entry]:
    return navigation.read(contents().pages)


class SiteFile(File):
    def __init__(self, path: str, site: str) -> None:
        super().__init__(path, str(ROOT), site, use_directory_urls=False)
        self.dest_uri = address(path)
        self.abs_dest_path = str(Path(site, self.dest_uri))
        self.url = quote(self.dest_uri)

    def is_documentation_page(self) -> bool:
        return self.src_uri in contents().pages

    def is_static_page(self) -> bool:
        return False


def on_config(config: MkDocsConfig) -> None:
    sections: dict[str, list[object]] = {}
    groups: dict[tuple[str, str], list[object]] = {}
    for entry in entries():
        target = [{"Overview": entry.path}, *entry.children] if entry.children else entry.path
        items = sections.setdefault(escape(entry.section), [])
        if entry.group:
            group = groups.setdefault((entry.section, entry.group), [])
            if not group:
                items.append({escape(entry.group): group})
            items = group
        items.append({escape(entry.label): target})
    config["nav"] = [{name: items} for name, items in sections.items()]


def on_files(files: Files, config: MkDocsConfig) -> Files:
    theme = [file for file in files if not Path(file.abs_src_path).is_relative_to(config.docs_dir)]
    paths = [*contents().pages, *contents().images]
    return Files([*theme, *(SiteFile(path, config.site_dir) for path in paths)])


def on_nav(nav: Navigation, **_: object) -> None:
    nav.homepage = nav.pages[0]  # the logo's link; MkDocs does not look inside a section


def on_page_read_source(page: Page, **_: object) -> str:
    """Leaves nothing for the parser of MkDocs, which does not follow CommonMark."""
    page.title = page.title or escape(contents().pages[page.file.src_uri].title)
    return ""


def on_page_content(_html: str, page: Page, **_: object) -> str:
    document = contents().pages[page.file.src_uri]
    parents = [AnchorLink("", "", 0)]
    for heading in document.headings:
        item = AnchorLink(escape(heading.text), heading.anchor, heading.level)
        while parents[-1].level >= item.level:
            parents.pop()
        parents[-1].children.append(item)
        parents.append(item)
    page.toc = TableOfContents(parents[0].children)

    def url_of(link: Link) -> str:
        url = get_relative_url(quote(address(link.path)), page.url)
        return f"{url}#{link.anchor}" if link.anchor else url

    return document.render(url_of)


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config.site_dir)
    search.write_script(site, entries())
    shutil.copyfile(ROOT / "LICENSE", site / "LICENSE")
    shutil.copyfile(THEME_LICENCE, site / "assets/LICENSE")
    for name in ("404.html", "sitemap.xml", "sitemap.xml.gz"):  # they need the site's address
        (site / name).unlink()
