"""openapi.json describes the response of every route. The harness checks each response."""
import json
import unittest
from collections.abc import Iterator
from unittest import mock

import jsonschema

import openapi_tour
from harness import Broker
from support import openapi


def gaps(schema: openapi.Schema, place: str) -> Iterator[str]:
    """Yields what a schema leaves unsaid. An object with any fields must say so."""
    types = schema.get("type", [])
    if "object" in types and "additionalProperties" not in schema:
        yield f"{place} has no fields"
    if "array" in types and "items" not in schema:
        yield f"{place} has no items"
    for name, field in schema.get("properties", {}).items():
        if not field.get("description"):
            yield f"{place}.{name} has no description"
        yield from gaps(field, f"{place}.{name}")
    for part in (schema.get("items"), schema.get("additionalProperties"),
                 *schema.get("oneOf", []), *schema.get("anyOf", [])):
        if isinstance(part, dict):
            yield from gaps(part, place)


class Document(unittest.TestCase):
    maxDiff = None

    def test_every_response_field_has_a_description(self) -> None:
        schemas = {json.dumps(content["schema"]): f"{route} {status}: $"
                   for route, operation in openapi.OPERATIONS.items()
                   for status, response in operation["responses"].items()
                   for content in response.get("content", {}).values()}
        for text, place in schemas.items():
            with self.subTest(place):
                schema = openapi.closed(json.loads(text))
                self.assertTrue(schema.keys() & {"type", "oneOf", "anyOf"})
                self.assertEqual(list(gaps(schema, place)), [])
                jsonschema.Draft202012Validator.check_schema(schema)

    def test_the_check_rejects_a_response_that_differs(self) -> None:
        for status, body, complaint in (
                (200, {"surprise": 1}, "'surprise' was unexpected"),
                (200, {"errors": [{"surprise": 1}]}, "'surprise' was unexpected"),
                (200, {"attempts": "1"}, "not of type 'integer'"),
                (200, {"state": "asleep"}, "not one of"),
                (202, {}, "lacks the status 202"),
                (404, {"code": "not_found"}, "'error' is a required"),
                (404, {"error": "", "code": "surprise"}, "lacks surprise"),
                (409, {"error": "", "code": "not_found"}, "lacks not_found with the status 409")):
            with self.subTest(body), self.assertRaisesRegex(AssertionError, complaint):
                openapi.check("GET", "/api/v1/jobs/q/j?wait=false", status, json.dumps(body))

    def test_every_route_responds_as_described(self) -> None:
        broker = Broker(openapi_tour.CONFIG)
        with mock.patch.object(openapi, "check", wraps=openapi.check) as check:
            for stage in openapi_tour.STAGES:
                with self.subTest(stage.__name__):
                    stage(broker)
        succeeded = {openapi.find_route(method, target)
                     for (method, target, status, _), _ in check.call_args_list
                     if status in (200, 201)}
        # The console is optional, has no JSON, and has tests of its own.
        missing = openapi.OPERATIONS.keys() - succeeded - {"GET /", "GET /console/{file}"}
        self.assertEqual(missing, set(), "call these routes in openapi_tour.py")
