import { batch, computed } from "@preact/signals";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { failureOf } from "../../common/console/requests/api.ts";
import { generation } from "../../common/console/requests/connection.ts";
import * as tabs from "../../common/console/requests/token.ts";
import { Command } from "../../common/console/parts/command.tsx";
import { Field, Form } from "../../common/console/parts/form.tsx";
import { Note } from "../../common/console/parts/state.tsx";
import { describeError } from "../../common/console/text/failures.ts";
import { ConcordError } from "../../common/errors.ts";
import { call, rejectedToken } from "./api.ts";
import { authorName } from "./author.ts";

export const PRINT_ROOT_TOKEN = "cat .concord/hub/store/root-token";

export const hasValidToken = computed(() => ![undefined, rejectedToken.value].includes(tabs.token.value));

async function signIn(token: string): Promise<void> {
  // `fetch` would reject any other header value with an error that looks like a lost connection.
  if (!/^[!-~]+$/.test(token)) throw new ConcordError("CONCORD_TOKEN_INVALID");
  await call("GET", "v1/status", { token }).catch((error: unknown) => {
    // A token that lacks this permission is still valid.
    if (failureOf(error).code !== "CONCORD_PERMISSION_DENIED") throw error;
  });
  batch(() => {
    tabs.setToken(token);
    rejectedToken.value = undefined;
    generation.value += 1;
  });
  tabs.offerToken(token);
}

/** A reload leaves no message in memory for the next user. */
function forget(): void {
  tabs.setToken(undefined);
  authorName.value = "";
  location.reload();
}

export function signOut(): void {
  tabs.signOutOtherTabs();
  forget();
}

tabs.listenToOtherTabs({
  offered: (token) => void (hasValidToken.value || signIn(token).catch(() => undefined)),
  signedOut: forget,
});
if (!hasValidToken.value) tabs.requestFromOtherTabs();

export function SignInForm(): VNode {
  const [token, setToken] = useState("");
  const [error, setError] = useState<ConcordError>();
  return (
    <Form onSubmit={() => signIn(token.trim()).catch((thrown: unknown) => setError(failureOf(thrown)))}>
      {!isSecureContext && <Note>This connection is not encrypted: others on the network can read what you send.</Note>}
      {error !== undefined && <Note tone="bad">{describeError(error)}</Note>}
      <Field label="Token" type="password" value={token} onInput={setToken} placeholder="cnc_…" required autofocus />
      <button class="primary">Sign in</button>
      <p class="muted small">Root's token is in the hub's data directory. With the default directory, run:</p>
      <Command text={PRINT_ROOT_TOKEN} />
    </Form>
  );
}
