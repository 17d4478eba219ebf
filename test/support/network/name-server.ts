import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

const A = 1;
const AAAA = 28;
const SRV = 33;

/** The records of a name server. They may change while it runs. */
export interface Zone {
  /** Addresses separated by spaces, with all eight groups of IPv6. An empty string is a name without an address. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly services?: Readonly<Record<string, readonly { readonly host: string; readonly port: number }[]>>;
  /** Names that get SERVFAIL. */
  readonly failing?: readonly string[];
}

/**
 * A DNS server, by default on loopback. It serves A, AAAA and SRV records, and NXDOMAIN for unknown names.
 */
export class NameServer {
  readonly #socket: Socket;
  /** The names queried, in order. */
  readonly queries: string[] = [];

  private constructor(socket: Socket, zone: Zone) {
    this.#socket = socket;
    socket.on("message", (query, from) => {
      const { name, answer } = responseTo(query, zone);
      this.queries.push(name);
      socket.send(answer, from.port, from.address);
    });
  }

  static async start(zone: Zone, port = 0, host = "127.0.0.1"): Promise<NameServer> {
    const socket = createSocket("udp4");
    const server = new NameServer(socket, zone);
    socket.bind(port, host);
    await once(socket, "listening");
    return server;
  }

  get address(): string {
    const { address, port } = this.#socket.address();
    return `${address}:${port}`;
  }

  async close(): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.close(resolve));
  }
}

function responseTo(
  query: Buffer,
  { addresses = {}, services = {}, failing = [] }: Zone,
): { name: string; answer: Buffer } {
  const labels: string[] = [];
  let at = 12;
  for (let length = query[at]!; length > 0; length = query[at]!) {
    labels.push(query.subarray(at + 1, at + 1 + length).toString());
    at += 1 + length;
  }
  const name = labels.join(".").toLowerCase();
  const type = query.readUInt16BE(at + 1);
  const address = addresses[name];
  const targets = services[name];
  const records: Buffer[] = [];
  for (const each of address?.split(" ") ?? []) {
    if (type === A && each.includes(".")) records.push(record(A, Buffer.from(each.split(".").map(Number))));
    const groups = each.split(":").map((group) => group.padStart(4, "0"));
    if (type === AAAA && groups.length === 8) records.push(record(AAAA, Buffer.from(groups.join(""), "hex")));
  }
  if (type === SRV) for (const { host, port } of targets ?? []) records.push(record(SRV, srvData(host, port)));
  const header = Buffer.alloc(12);
  query.copy(header, 0, 0, 2);
  const flags = address === undefined && targets === undefined ? 0x8183 : 0x8180;
  header.writeUInt16BE(failing.includes(name) ? 0x8182 : flags, 2);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(records.length, 6);
  return { name, answer: Buffer.concat([header, query.subarray(12, at + 5), ...records]) };
}

/** Encodes a record for the queried name, which is at offset 12 of the message. */
function record(type: number, data: Buffer): Buffer {
  const head = Buffer.of(0xc0, 12, 0, type, 0, 1, 0, 0, 0, 0, 0, 0);
  head.writeUInt16BE(data.length, 10);
  return Buffer.concat([head, data]);
}

function srvData(host: string, port: number): Buffer {
  const head = Buffer.alloc(6);
  head.writeUInt16BE(port, 4);
  const labels = host.split(".").map((label) => Buffer.concat([Buffer.of(label.length), Buffer.from(label)]));
  return Buffer.concat([head, ...labels, Buffer.of(0)]);
}
