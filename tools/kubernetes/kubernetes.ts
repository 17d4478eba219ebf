// Takes this checkout to a Ready cluster in the current kubectl context. docs/operate/kubernetes.md describes it.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { fileURLToPath } from "node:url";
import { load } from "js-yaml";
import { buildImage } from "./build.ts";
import { findBuilder, toolName } from "./builder.ts";
import { type Command, Failure } from "./command.ts";
import { type ClusterNode, localDestination, registryDestination } from "./destination.ts";
import { checkImage, deleteCheckPods } from "./image-check.ts";
import { type Image, imageName } from "./image.ts";
import { instructions } from "./instructions.ts";
import { type Options, parseOptions, USAGE } from "./options.ts";
import * as plan from "./plan.ts";
import { read, run } from "./shell.ts";
import { checkHelm, type Context, currentContext, list, surveyCluster } from "./survey.ts";
import { waitUntilReady } from "./wait.ts";

const { DEMO, HUB, OPERATOR } = plan;

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
try {
  await main(parseOptions(process.argv.slice(2), process.env));
} catch (error) {
  if (!(error instanceof Failure)) throw error;
  console.error(`\n${error.message}`);
  process.exitCode = 1;
}

async function main(options: Options): Promise<void> {
  if (options.help) {
    console.log(USAGE);
    return;
  }
  const context = currentContext();
  checkHelm();
  await (options.remove ? remove : install)(context, surveyCluster(context), options);
}

async function install(target: Context, survey: plan.Survey, options: Options): Promise<void> {
  const { context, namespace } = survey;
  plan.checkOwnership(survey, options.hub);
  plan.checkStorage(list(context, "storageclasses"), list(context, "nodes").length);
  const source = imageSource(target, options);
  await confirm(target, options, "This will:", [
    source.action,
    `Install or update the operator and its CRDs, in the namespace ${OPERATOR.namespace}`,
    plan.demoAction(survey),
    ...(options.hub ? [`Install or update the hub and its own cluster, in the namespace ${HUB.namespace}`] : []),
  ]);

  const image = await source.get();
  const waitFor = (namespace: string, ...names: string[]): Promise<void> =>
    waitUntilReady({ context, namespace, names, image: imageName(image) });
  try {
    // The operator starts first, so an image that does not work never reaches the members.
    runAll(plan.installOperator(survey, image));
    await waitFor(OPERATOR.namespace, `deployment/${OPERATOR.release}`);
    runAll(plan.installDemo(survey, image, load(readFileSync("operator/examples/minimal.yaml", "utf8")) as object));
    if (options.hub) runAll(plan.installHub(survey, image));
    await waitFor(namespace, `concordcluster/${DEMO}`);
    if (options.hub) await waitFor(HUB.namespace, `concordcluster/${HUB.store}`, `deployment/${HUB.release}`);
  } catch (error) {
    if (error instanceof Failure) error.message += "\nTo remove everything instead: npm run kubernetes -- --remove";
    throw error;
  }
  console.log(instructions(context, namespace, options.hub, plan.retentionOf(survey) === "Delete"));
}

/** Checks that the image can be provided, and returns the step that provides it. */
function imageSource(
  { name: context, cluster }: Context,
  { image, repository }: Options,
): { action: string; get: () => Image | Promise<Image> } {
  if (image !== undefined) return { action: `Use the image ${imageName(image)}`, get: () => image };
  const nodes = list<ClusterNode>(context, "nodes");
  const destination =
    repository === undefined ? localDestination(cluster, nodes) : registryDestination(repository, nodes);
  const builder = findBuilder(destination);
  return {
    action: `Build the image with ${toolName(builder.tool)}, and ${destination.action}`,
    get: async () => {
      const built = buildImage(builder, destination);
      // A registry may need pull secrets that only the operator's pod has, so that pod is the check of a pushed image.
      if (repository === undefined) await checkImage(context, imageName(built), destination.isMirrored === true);
      return built;
    },
  };
}

async function remove(target: Context, survey: plan.Survey, options: Options): Promise<void> {
  const { deleted, kept, commands } = plan.planRemoval(survey);
  if (commands.length > 0) await confirm(target, options, "This will permanently delete:", deleted);
  runAll(commands);
  deleteCheckPods(survey.context);
  console.log(commands.length > 0 ? "\nRemoved." : `\nThere is nothing to remove in the context "${target.name}".`);
  if (kept.length > 0) console.log(`Kept:\n${bullets(kept)}`);
}

/** Helm's output is hidden, because the charts' notes describe steps that this script takes itself. */
function runAll(commands: readonly Command[]): void {
  for (const command of commands) (command.argv[0] === "helm" ? read : run)(command);
}

async function confirm(
  { name, server }: Context,
  { yes }: Options,
  heading: string,
  steps: readonly string[],
): Promise<void> {
  console.log(`\nContext: ${name} (${server})\n${heading}\n${bullets(steps)}\n`);
  if (yes) return;
  if (!process.stdin.isTTY) {
    throw new Failure("Cannot ask for confirmation without a terminal, so nothing was changed. Add --yes to continue.");
  }
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  // Ctrl+C and Ctrl+D reject the question.
  const answer = await terminal.question("Continue? [y/N] ").catch(() => "");
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) throw new Failure("Nothing was changed.");
}

function bullets(lines: readonly string[]): string {
  return lines.map((line) => `- ${line}`).join("\n");
}
