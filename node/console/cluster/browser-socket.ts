import { computed, signal } from "@preact/signals";
import { unreachable } from "../../client/session/member-connection.ts";
import { closedError, type Dial } from "../../client/session/socket.ts";
import { SESSION_PATH, SUBPROTOCOL } from "../../contract/wire/requests.ts";
import { call, urlOf } from "../../../common/console/requests/api.ts";

/** Counts the handshakes in a row that failed although the member responded to a REST request. */
const refusals = signal(0);
/** Browsers hide why a handshake failed. One failure proves nothing, because the member may have just started. */
export const isSocketBlocked = computed(() => refusals.value > 1);
let lastOpened: WebSocket | undefined;

async function diagnose(): Promise<void> {
  const openedBefore = lastOpened;
  const responds = await call("GET", "api/v1/me").then(
    () => true,
    () => false,
  );
  if (lastOpened === openedBefore) refusals.value = responds ? refusals.peek() + 1 : 0;
}

/** Opens a session's WebSocket to the member that serves this page. */
export const dialMember: Dial = (listener) => {
  const socket = new WebSocket(urlOf(SESSION_PATH.slice(1)).href.replace(/^http/, "ws"), SUBPROTOCOL);
  socket.binaryType = "arraybuffer";
  socket.onopen = () => {
    [lastOpened, refusals.value] = [socket, 0];
    listener.opened();
  };
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => listener.received(new Uint8Array(data));
  socket.onclose = ({ code, reason }) => {
    if (socket !== lastOpened) void diagnose();
    listener.ended(unreachable(location.host, closedError(code, reason)));
  };
  return {
    send: (frame) => socket.send(frame as Uint8Array<ArrayBuffer>),
    close() {
      socket.onopen = socket.onmessage = null;
      socket.close();
    },
  };
};
