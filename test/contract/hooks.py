"""Schemathesis hooks for behavior that OpenAPI cannot describe."""

from urllib.parse import urlsplit

from requests.adapters import HTTPAdapter
import schemathesis

send = HTTPAdapter.send


def send_and_end_streams(self, request, **options):
    """Event streams and the log stream never end, so their first message counts as the response."""
    response = send(self, request, **options)
    if response.headers.get("content-type") == "text/event-stream":
        lines = []
        for line in response.iter_lines():
            lines.append(line)
            if line == b"":
                break
        response.close()
        response._content = b"\n".join([*lines, b""])
        response._content_consumed = True
    elif response.ok and urlsplit(request.url).path == "/admin/v1/log":
        response._content = next(response.iter_content(None), b"")
        response.close()
        response._content_consumed = True
    return response


HTTPAdapter.send = send_and_end_streams


@schemathesis.hook
def map_body(context, body):
    """Points new members at a closed loopback port, and limits the wait for locks and elections."""
    operation = context.operation.definition.raw.get("operationId")
    if operation in ("acquireLock", "campaign") and isinstance(body, dict) and isinstance(body.get("waitMs"), int):
        body = {**body, "waitMs": min(body["waitMs"], 100)}
    if operation == "addMember" and isinstance(body, dict):
        if isinstance(body.get("peerUrls"), list) and all(isinstance(url, str) for url in body["peerUrls"]):
            body = {**body, "peerUrls": ["http://127.0.0.1:1" for _ in body["peerUrls"]]}
    return body


@schemathesis.hook
def map_headers(context, headers):
    """Drops the idempotency key of a revocation, because a replayed one would not revoke a new lease."""
    if context.operation.definition.raw.get("operationId") == "revokeLease" and headers:
        return {name: value for name, value in headers.items() if name.lower() != "idempotency-key"}
    return headers


@schemathesis.check
def documented_error_code(context, response, case):
    """The code of an error must be in the `x-error-codes` of its response."""
    reference = case.operation.definition.raw["responses"].get(str(response.status_code), {}).get("$ref")
    if reference is None or case.method.upper() != case.operation.method.upper() or not response.content:
        return
    codes = case.operation.schema.raw_schema["components"]["responses"][reference.split("/")[-1]]["x-error-codes"]
    code = response.json()["code"]
    assert code in codes, f"{code} is not among the documented codes {codes}"
