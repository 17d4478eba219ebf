import { join, resolve } from "node:path";
import { setup } from "../../tools/test/fresh-program.ts";
import { Child } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { requirementsIn, virtualEnvironment } from "../support/python.ts";
import { type Product, PRODUCTS, startMock, startServer } from "./servers.ts";

/**
 * `npm run contract` checks the store and the hub against their own OpenAPI documents, and `npm run contract -- hub`
 * checks one of them. Schemathesis sends valid and invalid requests to every operation, and validates every response.
 * If `CONCORD_TEST_REPORTS` names a folder, each run writes a JUnit report there.
 */
const HERE = import.meta.dirname;

process.exitCode = await main(process.argv.slice(2));

async function main(names: readonly string[]): Promise<number> {
  const products = PRODUCTS.filter((product) => names.length === 0 || names.includes(product));
  if (products.length < names.length) {
    console.error("Usage: npm run contract [-- store | hub]");
    return 2;
  }
  const environment = await virtualEnvironment(requirementsIn(join(HERE, "requirements.txt")));
  await setup();
  await using mock = await startMock();
  const results = await Promise.allSettled(products.map((product) => check(product, mock.url, environment)));
  for (const result of results) if (result.status === "rejected") console.error((result.reason as Error).message);
  const verdicts = results.map(
    ({ status }, at) => `the ${products[at]} ${status === "rejected" ? "failed" : "passed"}`,
  );
  console.log(`OpenAPI contract: ${verdicts.join(", ")}`);
  return results.some(({ status }) => status === "rejected") ? 1 : 0;
}

/** Runs Schemathesis with the settings in `<product>.toml` and the hooks in `<product>.py`. */
async function check(product: Product, mockUrl: string, environment: string): Promise<void> {
  const folder = temporaryFolder();
  await using server = await startServer(product, folder);
  const reports = process.env["CONCORD_TEST_REPORTS"];
  const parameters = [
    ...["--config-file", join(HERE, `${product}.toml`), "run", server.documentUrl, "--no-color"],
    ...["--checks", "all", "--continue-on-failure", "--request-timeout", "60"],
    // Nothing may depend on the clock, so that every run sends the same requests, even on a busy machine.
    ...["--generation-deterministic", "--no-shrink", "--suppress-health-check", "all"],
    ...(reports ? ["--report-junit-path", resolve(reports, `contract-${product}.xml`)] : []),
  ];
  const env = {
    PYTHONPATH: HERE,
    PYTHONHASHSEED: "0",
    PYTHONUTF8: "1",
    PYTHONDONTWRITEBYTECODE: "1",
    SCHEMATHESIS_HOOKS: product,
    CONTRACT_URL: server.url,
    CONTRACT_TOKEN: server.token,
    CONTRACT_MOCK_URL: mockUrl,
    CONTRACT_FOLDER: folder,
  };
  const schemathesis = join(environment, "bin/schemathesis");
  const { status, out, err } = await new Child(schemathesis, parameters, { cwd: folder, env }).exited;
  // Both products run at once, so each one's output is printed as a whole.
  console.log(`The ${product}\n\n${out}${err}`);
  await server.ready();
  if (status !== 0) throw new Error(`Schemathesis found faults in the ${product}. See its output above`);
}
