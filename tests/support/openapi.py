"""Checks responses against openapi.json and the list of error codes.

The document leaves its objects open, so that clients accept the fields of later versions. This
check closes them, so that an undocumented field fails.
"""
import json
import re
import tomllib
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import jsonschema

ROOT = Path(__file__).resolve().parents[2]
DOCUMENT = json.loads((ROOT / "core/http/system/openapi.json").read_text())
OPERATIONS = {f"{method.upper()} {path}": operation
              for path, methods in DOCUMENT["paths"].items()
              for method, operation in methods.items()}

_ERRORS = tomllib.loads((ROOT / "tools/reference/errors.toml").read_text())
_CODES = _ERRORS["codes"] | _ERRORS["reasons"]
# As in the router, a literal segment wins over a parameter, and a key may contain slashes.
_PATTERNS = {
    route: re.compile(re.sub(r"{\w+}", "[^/]*", re.sub(r"{(key|timerKey|file)}$", ".*", route)))
    for route in sorted(OPERATIONS)}

Schema = dict[str, Any]


def closed(schema: Schema) -> Schema:
    """A copy without `$ref` and `allOf`, whose objects allow only the fields that they list."""
    result = dict(schema)
    if reference := result.pop("$ref", None):
        return closed(DOCUMENT["components"]["schemas"][reference.split("/")[-1]] | result)
    for part in map(closed, result.pop("allOf", [])):
        result["properties"] = part["properties"] | result.get("properties", {})
        result["required"] = part.get("required", []) + result.get("required", [])
    if "properties" in result:
        result["properties"] = {name: closed(each) for name, each in result["properties"].items()}
        result.setdefault("additionalProperties", False)
    for keyword in ("items", "additionalProperties"):
        if isinstance(result.get(keyword), dict):
            result[keyword] = closed(result[keyword])
    for keyword in {"oneOf", "anyOf"} & result.keys():
        result[keyword] = [closed(each) for each in result[keyword]]
    return result


def find_route(method: str, target: str) -> str | None:
    request = f"{method} {target.partition('?')[0]}"
    return next((route for route, pattern in _PATTERNS.items() if pattern.fullmatch(request)), None)


def _items(validator: Any, item: Schema, value: Any, _: Schema) -> Iterator[Any]:
    """Checks only the ends of a long list, which would slow down the tests that make one."""
    if isinstance(value, list):
        indexes = range(len(value))
        for index in {*indexes[:10], *indexes[-10:]}:
            yield from validator.descend(value[index], item, path=index)


def _properties(validator: Any, fields: Schema, value: Any, _: Schema) -> Iterator[Any]:
    """Most scalars recur in every response, so a field's schema remembers those that passed."""
    for name in fields.keys() & value.keys() if isinstance(value, dict) else ():
        passed = fields[name].setdefault("x-passed", set())
        # In Python, 1 equals True.
        key = None if isinstance(value[name], (dict, list)) else (type(value[name]), value[name])
        if key not in passed:
            errors = list(validator.descend(value[name], fields[name], path=name))
            if key and not errors:
                passed.add(key)
            yield from errors


_Validator = jsonschema.validators.extend(
    jsonschema.Draft202012Validator, {"items": _items, "properties": _properties})


@cache
def _validator(route: str, status: int) -> Any:
    """None if the response is not JSON."""
    responses = OPERATIONS[route]["responses"]
    response = responses.get(str(status)) or responses.get(f"{status // 100}XX")
    assert response, f"openapi.json lacks the status {status} of {route}"
    content = response.get("content", {}).get("application/json")
    return content and _Validator(closed(content["schema"]))


def _explain(error: Any) -> str:
    return "\n".join(map(_explain, error.context)) or f"{error.json_path}: {error.message:.200}"


def check(method: str, target: str, status: int, text: str) -> None:
    """Fails if a response contradicts the document. Ignores other routes, such as those of SQS."""
    route = find_route(method, target)
    if not route or not (validator := _validator(route, status)):
        return
    body = json.loads(text)
    errors = "\n".join(map(_explain, validator.iter_errors(body)))
    assert not errors, f"openapi.json does not describe this {status} of {route}:\n{errors}"
    if status >= 400 and isinstance(body, dict) and (code := body.get("code")):
        assert code in _CODES and status in _CODES[code]["status"], \
            f"errors.toml lacks {code} with the status {status}, which {route} returned"
