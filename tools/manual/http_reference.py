"""Turns openapi.json into Markdown pages, which the site's search then covers."""

import posixpath
import re
from collections.abc import Iterator

from manual.document import literal
from manual.schemas import Json, code, fields, notes, sentence, table, type_of

SOURCE = "core/http/system/openapi.json"  # a link to this file opens the overview
FOLDER = "docs/reference/http"


def body(title: str, message: Json) -> Iterator[str]:
    lead = f"**{title}.** {sentence(message.get('description', ''))}"
    if not message.get("content"):
        yield lead
    for media_type, content in message.get("content", {}).items():
        schema = content.get("schema", {})
        kind = type_of(schema) if media_type == "application/json" else code(media_type)
        yield f"{lead} Type: {kind}. {notes(schema)}"
        yield fields(schema)


def route(name: str, operation: Json) -> Iterator[str]:
    yield f"## {literal(name)}"
    yield f"{sentence(operation['summary'])} {sentence(operation.get('description', ''))}"
    strict = " Unknown parameters and fields are rejected." if operation.get("x-strict") else ""
    yield f"Role: {code(operation['x-level'])}.{strict}"
    yield table(["Parameter", "In", "Type", "Description"], (
        [code(parameter["name"]), literal(parameter["in"]),
         type_of(parameter["schema"]) + (", required" if parameter.get("required") else ""),
         f"{sentence(parameter.get('description', ''))} {notes(parameter['schema'])}"]
        for parameter in operation.get("parameters", [])))
    if request := operation.get("requestBody"):
        yield from body("Request body" + ("" if request.get("required") else ", optional"), request)
    for status, response in operation["responses"].items():
        yield from body(f"Response {literal(status)}", response)


def slug(text: str) -> str:
    return re.sub(r"[^\w-]", "", text.lower().replace(" ", "-"))


def pages(api: Json) -> dict[str, str]:
    """Returns an overview, a page for each tag and a page of schemas, by path."""
    tags: dict[str, dict[str, Json]] = {}
    for path, methods in api["paths"].items():
        for method, operation in methods.items():
            tags.setdefault(operation["tags"][0], {})[f"{method.upper()} {path}"] = operation

    folder = posixpath.relpath(FOLDER, posixpath.dirname(SOURCE))
    overview = ["# HTTP reference",
                "These pages are generated from the file that a broker serves at `/openapi.json`.",
                literal(api["info"]["description"])]
    blocks = {SOURCE: overview}
    for tag, routes in tags.items():
        title, file = f"Routes: {literal(tag)}", f"{slug(tag)}.md"
        overview += [f"## {title}", table(["Route", "Purpose"], (
            [f"[{code(name)}]({folder}/{file}#{slug(name)})", literal(operation["summary"])]
            for name, operation in routes.items()))]
        blocks[f"{FOLDER}/{file}"] = [
            f"# {title}", *(block for item in routes.items() for block in route(*item))]

    overview.append(f"[Schemas]({folder}/schemas.md) describes the objects that routes share.")
    schemas = blocks[f"{FOLDER}/schemas.md"] = ["# Schemas"]
    for name, schema in sorted(api["components"]["schemas"].items()):
        schemas += [f"## {literal(name)}", f"{notes(schema)} Type: {type_of(schema)}.",
                    fields(schema)]
    return {path: "\n\n".join(texts) for path, texts in blocks.items()}
