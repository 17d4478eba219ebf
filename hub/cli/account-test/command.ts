import type { Command } from "commander";
import { usageError } from "../../../common/errors.ts";
import { durationMs } from "../../../common/text/units.ts";
import { examples, print } from "../../../node/cli/output.ts";
import type { StreamingIo } from "../../../node/cli/program.ts";
import { clientCommand, type ClientFlags, withHub } from "../client.ts";
import { oneLine } from "../format.ts";
import { option, type Parser, TEXT } from "../options.ts";
import type { Step, TrialOptions } from "./trial.ts";

interface TestFlags extends ClientFlags {
  readonly to?: string;
  readonly timeout: number;
  readonly template?: TrialOptions["template"];
}

const HOUR_MS = 3_600_000;

const TIMEOUT: Parser = {
  expected: "a positive duration of up to an hour, such as 30s or 5m",
  parse(text) {
    const ms = durationMs(text);
    return ms && ms <= HOUR_MS ? ms : undefined;
  },
};

const TEMPLATE: Parser = {
  expected: "a name and a language, such as hello_world:en_US",
  parse(text) {
    const [, name, language] = /^([^:]+):([^:]+)$/.exec(text) ?? [];
    return name && { name, language };
  },
};

/** Adds `test` to the command `account`. */
export function registerAccountTest(parent: Command, io: StreamingIo, setStatus: (status: number) => void): void {
  clientCommand(parent, "test <name>", "check an account's setup, send each kind of message, and wait for a reply")
    .addOption(option("--to <address>", "your own address on the channel, which gets the messages; required", TEXT))
    .addOption(option("--timeout <duration>", "longest wait for a message to be sent, or for a reply", TIMEOUT, "1m"))
    .addOption(option("--template <name:language>", "also send this WhatsApp template, without parameters", TEMPLATE))
    .addHelpText("after", examples("hub account test bot --to 4711", "hub account test shop --to +15555550101"))
    .action(async (account: string, { to, timeout: timeoutMs, template, ...flags }: TestFlags) => {
      if (to === undefined) throw usageError("The test needs a recipient. Pass your own address with --to");
      const { Trial } = await import("./trial.ts");
      const steps: Step[] = [];
      const report = (step: Step): void => {
        steps.push(step);
        if (flags.output !== "json") io.stdout(formatStep(step));
      };
      const prompt = (text: string): void => io.stderr(`${oneLine(text)}\n`);
      const options = { account, to, template, timeoutMs, signal: io.interrupted(), report, prompt };
      await withHub(flags, (hub) => new Trial(hub, options).run());
      const failed = steps.filter(({ result }) => result === "failed").map(({ step }) => step);
      const summary = failed.length === 0 ? "passed the test" : `failed these steps: ${failed.join(", ")}`;
      const text = `The account "${oneLine(account)}" ${summary}\n`;
      print(io, flags.output, { account, to, passed: failed.length === 0, steps }, () => text);
      if (failed.length > 0) setStatus(1);
    });
}

const formatStep = ({ step, result, detail }: Step): string =>
  `${oneLine(`${result.padEnd(9)}${step.padEnd(13)}${detail}`)}\n`;
