"""A batch accepts every operation that a transaction accepts, and its responses match the OpenAPI specification."""

import re

from tests.support.document import SYNTAX, Maker, check, of_operation, situation, without_waiting


def test_every_operation_runs_in_a_batch(client, name):
    document = client.request("GET", "/v1/openapi.json")[2]
    schemas = document["components"]["schemas"]
    for operation in (each[3:] for each in schemas if each.startswith("op.")):
        known = of_operation(situation(client, f"{name}-{operation}", operation), operation)
        known |= {"wait": 0, "if": [], "then": [], "else": []}
        item = Maker(document, operation, known).object(schemas["op." + operation])
        without_waiting(item, 0)
        if "wait" in schemas["op." + operation]["properties"]:  # Some operations wait by default.
            item["wait"] = 0
        status, _, body = client.request("POST", "/v1/batch", {"requests": [item]}, {"Idempotency-Key": name + operation})
        assert status == 200, body
        check(document, schemas["batch_responses"], body, operation)
        response, = body["responses"]
        assert response["status"] < 500, (item, response)
        assert response["status"] != 400 or re.split(r"[.\[]", response["body"]["field"])[-1] in SYNTAX, (item, response)
