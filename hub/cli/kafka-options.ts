import type { Option } from "commander";
import { MECHANISMS } from "../journal/kafka-settings.ts";
import { integer, option, type Parser, repeatable, switchOption, TEXT } from "./options.ts";

const BROKERS: Parser = {
  expected: "addresses such as kafka-1:9092,kafka-2:9092, without a scheme",
  parse(text) {
    const addresses = text.split(/[\s,]+/).filter((address) => address !== "");
    const ports = addresses.map((address) => Number(/^(?:\[[\da-f:.]+\]|[\w.-]+):(\d+)$/i.exec(address)?.[1]));
    return ports.length > 0 && ports.every((port) => port >= 1 && port <= 65_535) ? addresses : undefined;
  },
};
const TOPIC: Parser = {
  expected: "up to 249 letters, digits, dots, underscores and hyphens",
  parse: (text) => /^(?!\.\.?$)[\w.-]{1,249}$/.exec(text)?.[0],
};
const MECHANISM: Parser = {
  expected: "plain, scram-sha-256 or scram-sha-512",
  parse: (text) => MECHANISMS.find((name) => name === text.toUpperCase()),
};

/** The flags that put the journal into Kafka. */
export const kafkaOptions = (): Option[] => [
  repeatable("--kafka <host:port,...>", "keep the journal in Kafka, at these brokers", BROKERS),
  option("--kafka-topic <name>", "topic of the journal; by default, concord-hub-<id of the history>", TOPIC),
  option("--kafka-replicas <number>", "replicas of the topic; by default 3, if there are 3 brokers", integer(1, 99)),
  switchOption("--kafka-tls [boolean]", "connect to Kafka with TLS; a CA or a certificate implies it"),
  option("--kafka-cacert <path>", "CA of the brokers' certificates (PEM); by default, the public CAs", TEXT),
  option("--kafka-cert <path>", "client certificate for Kafka (PEM)", TEXT),
  option("--kafka-key <path>", "private key of that certificate (PEM)", TEXT),
  option("--kafka-sasl <mechanism>", "authenticate to Kafka with plain, scram-sha-256 or scram-sha-512", MECHANISM),
  option("--kafka-user <name>", "user name for SASL", TEXT),
  option("--kafka-password-file <path>", "file with that user's password", TEXT),
];
