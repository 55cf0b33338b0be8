"""Describes a JSON schema of openapi.json in Markdown."""

import json
from collections.abc import Iterable, Iterator
from typing import Any

Json = dict[str, Any]

COMBINATIONS = {"allOf": " and ", "oneOf": " or ", "anyOf": " or "}
# Every other keyword is printed with its value, so a new one is not lost.
STRUCTURE = {"$ref", "type", "description", "properties", "required", "items", "x-console",
             *COMBINATIONS}
LABELS = {
    "additionalProperties": "Other fields", "const": "Always", "default": "Default",
    "enum": "One of", "format": "Format", "pattern": "Pattern",
    "minimum": "Minimum", "minItems": "Minimum items", "minLength": "Minimum length",
    "maximum": "Maximum", "maxItems": "Maximum items", "maxLength": "Maximum length",
    "maxProperties": "Maximum fields", "x-confused-with": "Not to be confused with",
    "x-guard": "Misspellings are rejected", "x-ops": "Operations", "x-unless": "Overridden by",
}


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    lines = ["| " + " | ".join(" ".join(cell.split()).replace("|", "\\|") for cell in row) + " |"
             for row in rows]
    head = [f"| {' | '.join(header)} |", "|---" * len(header) + "|"]
    return "\n".join(head + lines) if lines else ""


def sentence(text: str) -> str:
    return text.removesuffix(".") + "." if text else ""


def parts(schema: Json) -> Iterator[tuple[str, Json]]:
    """Yields the nested schemas other than named fields, each with its suffix in a field's path."""
    for keyword in COMBINATIONS:
        yield from (("", part) for part in schema.get(keyword, []))
    for keyword, suffix in (("items", "[]"), ("additionalProperties", ".*")):
        if isinstance(schema.get(keyword), dict):
            yield suffix, schema[keyword]


def type_of(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name})"
    for keyword, word in COMBINATIONS.items():
        if keyword in schema:
            return word.join(dict.fromkeys(map(type_of, schema[keyword])))
    names = schema.get("type", "object" if "properties" in schema else "any")
    nested = {suffix: type_of(part) for suffix, part in parts(schema)}
    described = []
    for name in [names] if isinstance(names, str) else names:
        element = nested.get({"array": "[]", "object": ".*"}.get(name, name), "")
        element = f"({element})" if " or " in element or " and " in element else element
        described.append(f"{name} of {element}" if element else name)
    return " or ".join(described)


def notes(schema: Json) -> str:
    found = [sentence(schema.get("description", ""))]
    for keyword, value in schema.items():
        if keyword in STRUCTURE or (keyword == "additionalProperties" and isinstance(value, dict)):
            continue
        values = value if isinstance(value, list) and keyword != "default" else [value]
        shown = ", ".join(f"`{json.dumps(item, ensure_ascii=False)}`" for item in values)
        found.append(f"{LABELS.get(keyword, keyword)}: {shown}.")
    return " ".join(filter(None, [*found, *(notes(part) for _, part in parts(schema))]))


def field_row(name: str, schema: Json, required: bool) -> list[str]:
    return [f"`{name}`", type_of(schema) + (", required" if required else ""), notes(schema)]


def rows(schema: Json, path: str) -> Iterator[list[str]]:
    required = schema.get("required", [])
    for name, field in schema.get("properties", {}).items():
        full = f"{path}.{name}".removeprefix(".")
        yield field_row(full, field, name in required)
        yield from rows(field, full)
    alternatives = [part for keyword in ("oneOf", "anyOf") for part in schema.get(keyword, [])]
    for suffix, part in parts(schema):
        variant = f" (variant {alternatives.index(part) + 1})" if part in alternatives else ""
        yield from ([name + variant, *rest] for name, *rest in rows(part, path + suffix))


def fields(schema: Json) -> str:
    return table(["Field", "Type", "Description"], rows(schema, ""))
