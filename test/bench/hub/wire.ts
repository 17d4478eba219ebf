import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

// The load and the mock channel share the cores with the hub. They use bare sockets, which take a fraction of the
// CPU time of `node:http`. Every message must have a Content-Length or no body.

function readMessages(socket: Socket, onMessage: (head: string, body: string) => void): void {
  let buffered = "";
  socket.setNoDelay().setEncoding("latin1");
  socket.on("data", (chunk: string) => {
    buffered += chunk;
    for (let headEnd; (headEnd = buffered.indexOf("\r\n\r\n")) >= 0;) {
      const head = buffered.slice(0, headEnd);
      assert.doesNotMatch(head, /^transfer-encoding:/im);
      const end = headEnd + 4 + Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
      if (buffered.length < end) return;
      const body = buffered.slice(headEnd + 4, end);
      buffered = buffered.slice(end);
      onMessage(head, body);
    }
  });
}

const withBody = (head: string, body: string): string =>
  `${head}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

export type Post = readonly [path: string, header: string, body: string];
export type Reply = readonly [status: number, body: string];

export async function serveBare(respond: (head: string, body: string) => Reply) {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => undefined));
    readMessages(socket, (head, body) => {
      const [status, json] = respond(head, body);
      socket.write(withBody(`HTTP/1.1 ${status} Mock`, json));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

interface Connection {
  readonly socket: Socket;
  settle?: (reply: Reply | Error) => void;
}

/** Keeps its connections, and opens another one whenever all are busy. */
export class BareClient implements Disposable {
  readonly #port: number;
  #idle: Connection[] = [];

  constructor(port: number) {
    this.#port = port;
  }

  /**
   * Retries a request that the hub sheds or whose outcome is unknown, and returns the number of retries.
   *
   * @param header - header lines, without the final line break
   */
  async postUntilAccepted(path: string, header: string, body: string): Promise<number> {
    for (let shed = 0; ; shed++) {
      const [status, text] = await this.#post(path, header, body);
      if (status < 300) return shed;
      if (status !== 503 && status !== 504) throw new Error(`POST ${path}: ${text}`);
      await delay(10);
    }
  }

  #post(path: string, header: string, body: string): Promise<Reply> {
    const connection = this.#idle.shift() ?? this.#connect();
    connection.socket.write(withBody(`POST ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\n${header}`, body));
    return new Promise((resolve, reject) => {
      connection.settle = (reply) => (reply instanceof Error ? reject(reply) : resolve(reply));
    });
  }

  [Symbol.dispose](): void {
    for (const { socket } of this.#idle) socket.destroy();
  }

  #connect(): Connection {
    const connection: Connection = { socket: connect(this.#port, "127.0.0.1") };
    readMessages(connection.socket, (head, body) => {
      this.#idle.push(connection);
      connection.settle?.([Number(head.slice(9, 12)), body]);
    });
    connection.socket.on("error", (error) => connection.settle?.(error));
    connection.socket.on("close", () => {
      this.#idle = this.#idle.filter((other) => other !== connection);
      connection.settle?.(new Error("The server closed the connection before its response"));
    });
    return connection;
  }
}
