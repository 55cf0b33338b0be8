"""Parses and renders one page as CommonMark with tables, as a repository's viewer does."""

import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from html import escape
from urllib.parse import unquote, urlsplit

import pygments
from markdown_it import MarkdownIt
from markdown_it.token import Token
from mdit_py_plugins.anchors.index import anchors_plugin
from pygments import formatters, lexers, util

COMMENT = re.compile("<!--[^>]*-->")
URL_ATTRIBUTES = {"link_open": "href", "image": "src"}


@dataclass(frozen=True)
class Link:
    path: str  # relative to the repository
    anchor: str


@dataclass(frozen=True)
class Heading:
    level: int
    text: str
    anchor: str


def highlight(code: str, language: str, _attributes: str) -> str:
    try:
        lexer = lexers.get_lexer_by_name(language)
        html = pygments.highlight(code, lexer, formatters.HtmlFormatter(nowrap=True))
    except util.ClassNotFound:
        html = escape(code)
    return f'<pre class="highlight"><code>{html}</code></pre>'


PARSER = MarkdownIt("js-default", {"html": False, "highlight": highlight})
PARSER.use(anchors_plugin, max_level=6)


def literal(text: str) -> str:
    """Returns Markdown that shows the text unchanged, on one line."""
    return re.sub(r"[!-/:-@\[-`{-~]", r"\\\g<0>", " ".join(text.split()))


def plain(tokens: list[Token]) -> str:
    return "".join(" " if token.type == "softbreak" else token.content for token in tokens)


class Document:
    def __init__(self, path: str, markdown: str) -> None:
        self.path = path
        self.tokens = PARSER.parse(markdown)
        for at, token in enumerate(self.tokens):
            if token.type == "paragraph_open" and COMMENT.fullmatch(self.tokens[at + 1].content):
                self.tokens[at + 1].children = []
                token.hidden = self.tokens[at + 2].hidden = True
        self.headings = [
            Heading(int(token.tag[1]), plain(inline.children or []), str(token.attrs["id"]))
            for token, inline in zip(self.tokens, self.tokens[1:]) if token.type == "heading_open"]
        self.title = self.headings[0].text if self.headings else path
        self._links = [(child, link) for token in self.tokens for child in token.children or []
                       if (link := self.link_of(child))]

    def link_of(self, token: Token) -> Link | None:
        """Returns the target of a link or an image, if it is in the repository."""
        if token.type not in URL_ATTRIBUTES:
            return None
        url = urlsplit(str(token.attrs[URL_ATTRIBUTES[token.type]]))
        if url.scheme or url.netloc:
            return None
        path = posixpath.join(posixpath.dirname(self.path), unquote(url.path))
        return Link(posixpath.normpath(path) if url.path else self.path, unquote(url.fragment))

    def links(self) -> Iterator[Link]:
        return (link for _, link in self._links)

    def render(self, url_of: Callable[[Link], str]) -> str:
        for token, link in self._links:
            token.attrs[URL_ATTRIBUTES[token.type]] = url_of(link)
        html: str = PARSER.renderer.render(self.tokens, PARSER.options, {})
        return html
