"""Uses a hub through the client that openapi-python-client has generated. Arguments: the hub's URL and a token."""

import io
import sys
import time
import zipfile

from concord_hub_client import AuthenticatedClient
from concord_hub_client.api.accounts import list_accounts, list_failed_messages, put_account
from concord_hub_client.api.endpoints import delete_endpoint, put_endpoint
from concord_hub_client.api.history import download, export, list_, upload
from concord_hub_client.api.operations import status
from concord_hub_client.api.sending import send
from concord_hub_client.models import (
    AccountRequest,
    Choice,
    EndpointRequest,
    FileReference,
    SendBatch,
    SendRequest,
)
from concord_hub_client.types import File

url, token = sys.argv[1:]
client = AuthenticatedClient(url, token=token)

account = put_account.sync("shop", client=client, body=AccountRequest(type_="sandbox", per_second=50))
print("account", account.name, account.state, account.per_second)
print("accounts", [each.name for each in list_accounts.sync(client=client).items])
endpoint = put_endpoint.sync("app", client=client, body=EndpointRequest(url=f"{url}/nowhere"))
print("endpoint", endpoint.state, endpoint.secret[:6], delete_endpoint.sync_detailed("app", client=client).status_code.value)

content = bytes(range(256))
file = upload.sync("sandbox:ann", client=client, body=File(io.BytesIO(content)), name="map.png", type_="image/png")
copy = download.sync("sandbox:ann", file.id, client=client)
print("file", file.name, file.type_, file.bytes_, copy.payload.read() == content)

files, choices = [FileReference(id=file.id)], [Choice(id="ok", text="OK")]
request = SendRequest(account="shop", to="ann", text="On its way", files=files, choices=choices)
sent = send.sync_detailed(client=client, body=request, idempotency_key="order-17")
print("sent", sent.status_code.value, sent.parsed.person, sent.parsed.status)
again = send.sync_detailed(client=client, body=request, idempotency_key="order-17")
print("replayed", again.headers["concord-replayed"], again.parsed.id == sent.parsed.id)
batch = SendBatch(messages=[SendRequest(account="shop", to=to, text="Hello") for to in (4711, "unreachable")])
print("batch", [each.address for each in send.sync(client=client, body=batch).messages])
print("problem", send.sync(client=client, body=SendRequest(account="none", to="ann", text="Hello")).code)

while status.sync(client=client).queued_messages > 0 or not list_failed_messages.sync("shop", client=client).items:
    time.sleep(0.01)
print("failed", [str(each.error.reason) for each in list_failed_messages.sync("shop", client=client).items])
print("list", [(each.text, str(each.status)) for each in list_.sync("sandbox:ann", client=client).items])
print("export", "messages.jsonl" in zipfile.ZipFile(export.sync("sandbox:ann", client=client).payload).namelist())
