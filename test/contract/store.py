"""Schemathesis hooks for the store. They keep its calls on loopback, and seed the data that requests refer to."""

from urllib.parse import urlsplit

import requests
import schemathesis
from schemathesis import Case

import hooks
from hooks import MOCK_URL, call, new_name, shared


def new_key() -> dict[str, str]:
    key = new_name()
    call("PUT", f"/api/v1/kv/{key}?ttlSeconds=3600", json={}, headers={"Idempotency-Key": key})
    return {"key": key}


def new_lease() -> dict[str, str]:
    return {"id": call("POST", "/api/v1/leases", json={"ttlSeconds": 3600})["id"]}


def new_holder(collection: str) -> dict[str, str]:
    """Acquires a lock, or wins an election."""
    name, lease = new_name(), new_lease()["id"]
    value = {"valueText": "leader"} if collection == "elections" else {}
    held = call("POST", f"/api/v1/{collection}/{name}", json={"leaseId": lease, **value})
    return {**held, "name": name, "leaseId": lease}


def put_named(collection: str, body: dict, name: str = "seeded") -> dict[str, str]:
    """Creates or resets a user, role, issuer or tenant."""
    call("PUT", f"/admin/v1/{collection}/{name}", json=body)
    return {"name": name}


def new_token() -> dict[str, str]:
    return call("POST", "/admin/v1/tokens", json={"user": put_named("users", {"roles": []}, new_name())["name"]})


# This public key is the base point of Ed25519.
KEYS = [{"kty": "OKP", "crv": "Ed25519", "x": "WGZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY"}]
ITEM = {"keyText": "shared"}
WRITE = {**ITEM, "valueText": "1"}
# Revision 5 is above those that the coverage phase compacts.
QUERIES = {
    **dict.fromkeys(["deleteRange", "watch", "listKeys"], {"prefix": "shared"}),
    "diff": {"prefix": "shared", "from": 5},
    "revert": {"prefix": "shared", "revision": 5},
    "checkAccess": {"user": "owner", "action": "read", "prefix": "shared"},
    "touchKey": {"ttlSeconds": 3600},
}
BODIES = {
    "getKeys": {"keys": [ITEM]},
    "deleteKeys": {"keys": [ITEM]},
    "putKeys": {"items": [WRITE]},
    "touchKeys": {"items": [{**ITEM, "ttlSeconds": 3600}]},
    "lookUpChanges": {"changes": [{**ITEM, "revision": 1}]},
    "txn": {"success": [{"put": WRITE}]},
    "acquireLock": {"ttlSeconds": 3600},
    "campaign": {"ttlSeconds": 3600, "valueText": "1"},
    "proclaim": {"valueText": "1"},
    "createToken": {"user": "owner"},
    "putUser": {"roles": []},
    "putIssuer": {"url": MOCK_URL, "audiences": ["store"], "keys": KEYS},
}
SEEDS = {
    "/api/v1/kv/": new_key,
    "/api/v1/merge/": new_key,
    "/api/v1/history/": new_key,
    "/api/v1/idempotency/": new_key,
    "/api/v1/leases/": new_lease,
    "/api/v1/locks/{name}/": lambda: new_holder("locks"),
    "/api/v1/elections/": lambda: new_holder("elections"),
    "/admin/v1/users/": lambda: put_named("users", BODIES["putUser"]),
    "/admin/v1/roles/": lambda: put_named("roles", {"permissions": []}),
    "/api/v1/me/tokens/": new_token,
    "/admin/v1/tokens/": new_token,
    "/admin/v1/issuers/": lambda: put_named("issuers", BODIES["putIssuer"]),
    "/admin/v1/tenants/": lambda: put_named("tenants", {"prefix": f"{new_name()}/"}, new_name()),
    "/console/{file}": lambda: {"file": "index.html"},
}


@schemathesis.hook
def before_call(context, case: Case, kwargs) -> None:
    if hooks.takes_seeded_data(case):
        seed(case)
    confine(case)


def confine(case: Case) -> None:
    """Replaces each address that the member would call, and each value that would hold up requests or race a clock."""
    operation, body = hooks.operation_of(case), case.body
    for field in ("peerUrls", "url", "keysUrl"):
        hooks.pin(body, field, MOCK_URL)
    if operation == "setAuth" and isinstance(body, dict) and body.get("mode") == "on":
        body["mode"] = "off"
    if isinstance(body, dict) and isinstance(body.get("waitMs"), (int, float)) and 100 < body["waitMs"] <= 60_000:
        body["waitMs"] = 100
    # Whether a page meets a short deadline depends on the machine's speed. The tests of queries cover the shortest.
    if hooks.is_valid(case, "query") and "timeoutMs" in case.query:
        case.query["timeoutMs"] = max(int(case.query["timeoutMs"]), 30_000)


def seed(case: Case) -> None:
    """Makes a request refer to data that exists."""
    operation = hooks.operation_of(case)
    # The prefixes of tenants must not overlap.
    body = {"prefix": f"{new_name()}/"} if operation == "putTenant" else BODIES.get(operation)
    hooks.narrow(case, QUERIES.get(operation, {}), body)
    if "/me/tokens" in case.operation.path:
        case.headers["Authorization"] = f"Bearer {shared(new_token)['token']}"
    if operation in ("acquireLock", "campaign", "putTenant"):
        hooks.set_names(case, {"name": new_name()})
        return
    for prefix, create in SEEDS.items():
        if case.operation.path.startswith(prefix):
            names = shared(create)
            hooks.set_names(case, names)
            if operation == "proclaim" and isinstance(case.body, dict) and hooks.is_valid(case, "body"):
                case.body["fencingToken"] = names["fencingToken"]


def start_of(response: requests.Response) -> bytes | None:
    """Reads the first message of a watch or of the log."""
    if hooks.is_event_stream(response):
        return hooks.first_event(response)
    return response.raw.read1() if urlsplit(response.url).path == "/admin/v1/log" else None


@schemathesis.check
def documented_error_code(context, response, case: Case) -> None:
    """The code of an error must be in the `x-error-codes` of its response."""
    reference = case.operation.definition.raw["responses"].get(str(response.status_code), {}).get("$ref")
    if reference is None or case.method.upper() != case.operation.method.upper() or not response.content:
        return
    codes = case.operation.schema.raw_schema["components"]["responses"][reference.split("/")[-1]]["x-error-codes"]
    code = response.json()["code"]
    assert code in codes, f"{code} is not among the documented codes {codes}"


hooks.end_streams(start_of)
hooks.require_success(
    {
        "a second member": ["addMember", "getMemberHash", "promoteMember", "removeMember", "transferLeadership"],
        "a member that waits to join a cluster": ["grant", "restore"],
        "auth, which would let generated requests lock out the later ones": ["logIn", "changeOwnPassword"],
        "a WebSocket": ["openSession"],
    }
)
put_named("users", BODIES["putUser"], "owner")
