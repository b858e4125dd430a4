"""A retry hides an error. These errors show that the product rejected or delayed work, so a test must declare them:

    @pytest.mark.expects("storage_full")

tests/conftest.py sets `expected` for each test, and fails it if `unexpected` is not empty.
"""

CODES = {"overloaded", "storage_full", "outcome_unknown"}

expected = set(CODES)  # Programs that are not tests, such as benchmarks, accept all of them.
unexpected = []  # An exception alone would get lost in a background thread.


def check(method, path, response):
    status, _, body = response
    if status >= 500 and isinstance(body, dict) and body.get("code") in CODES - expected:
        complaint = f"{method} {path[:200]} failed with {body['code']}, which the test does not expect: {body.get('detail')}"
        unexpected.append(complaint)
        raise AssertionError(complaint)
