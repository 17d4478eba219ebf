import { homedir } from "node:os";
import { loadConfig } from "@smithy/core/config";
import { ConcordError } from "../../errors.ts";
import type { Environment } from "./credentials.ts";

/** The addressing of a bucket's requests. */
export interface Settings {
  readonly region: string;
  /** Undefined selects Amazon's endpoint for the region. */
  readonly endpoint: string | undefined;
  /** Whether the bucket name is in the URL's path instead of its host. */
  readonly pathStyle: boolean;
  /** Whether the host in `AWS_ENDPOINT_URL` includes the bucket name. */
  readonly hasBucketInHost: boolean;
}

const STYLE_VARIABLE = "CONCORD_S3_ADDRESSING_STYLE";
/** Alibaba Cloud, Tencent Cloud, CoreWeave and Huawei Cloud reject path-style requests with these codes. */
const NEEDS_VIRTUAL_HOST = [
  "SecondLevelDomainForbidden",
  "PathStyleDomainForbidden",
  "PathStyleRequestNotAllowed",
  "VirtualHostDomainRequired",
];
const REGION_DEFAULT = "us-east-1";
const BUCKET_AT_AMAZON = /^([a-z0-9][a-z0-9.-]*)\.(s3[.-][a-z0-9.-]*amazonaws\.com(?:\.cn)?)$/;

/**
 * Reads the settings from the standard AWS variables, and then from the profile.
 *
 * @throws ConcordError `CONCORD_USAGE` if the endpoint is not a URL.
 */
export async function settingsOf(bucket: string, env: Environment): Promise<Settings> {
  const given = (...names: readonly string[]): string | undefined => {
    const name = names.find((each) => (env[each] ?? "") !== "");
    return name === undefined ? undefined : (env[name] ?? "").trim();
  };
  const region = given("AWS_REGION", "AWS_DEFAULT_REGION") ?? (await inProfile((profile) => profile["region"]));
  const endpoint =
    given("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ??
    (await inProfile((profile, file) => {
      const services = file?.[`services.${profile["services"]}`];
      return services?.["s3.endpoint_url"] ?? profile["endpoint_url"];
    }));
  const style = styleOf(given(STYLE_VARIABLE));
  const settings = { region: region ?? REGION_DEFAULT, endpoint: undefined, hasBucketInHost: false };
  if (endpoint === undefined) return { ...settings, pathStyle: style === "path" };
  const url = urlOf(endpoint);
  const [, named, host] = BUCKET_AT_AMAZON.exec(url.hostname) ?? [];
  if (named === bucket && host !== undefined)
    return { ...settings, endpoint: `${url.protocol}//${host}`, pathStyle: false, hasBucketInHost: true };
  return { ...settings, endpoint: url.href.replace(/\/+$/, ""), pathStyle: style !== "virtual" };
}

/** A profile's `addressing_style` does not apply, because a profile that was written for Amazon may be used elsewhere. */
function styleOf(variable = "auto"): string {
  if (/^(auto|path|virtual)$/i.test(variable)) return variable.toLowerCase();
  throw new ConcordError("CONCORD_USAGE", `${STYLE_VARIABLE} is "${variable}", expected auto, path or virtual`);
}

/** Converts the settings for the SDK, which knows Amazon's endpoints in all partitions. */
export const addressing = ({ region, endpoint, pathStyle }: Settings) => ({
  region,
  ...(endpoint === undefined ? {} : { endpoint }),
  forcePathStyle: pathStyle,
});

/** Returns new settings if the response names another region or addressing style, and otherwise undefined. */
export function corrected(settings: Settings, error: unknown): Settings | undefined {
  const { name, Region, $metadata, $response } = error as {
    readonly name?: string;
    readonly Region?: unknown;
    readonly $metadata?: { readonly httpStatusCode?: number };
    readonly $response?: { readonly headers?: Readonly<Record<string, string | undefined>> };
  };
  const region = $response?.headers?.["x-amz-bucket-region"] ?? Region;
  const isElsewhere = [301, 307, 400].includes($metadata?.httpStatusCode ?? 0);
  if (isElsewhere && typeof region === "string" && region !== "" && region !== settings.region)
    return { ...settings, region };
  if (settings.pathStyle && NEEDS_VIRTUAL_HOST.includes(name ?? "")) return { ...settings, pathStyle: false };
  return undefined;
}

/** The profile's `ca_bundle`. As in the AWS CLI, `~` stands for the home directory. */
export async function profileCaBundle(): Promise<string | undefined> {
  return (await inProfile((profile) => profile["ca_bundle"]))?.replace(/^~(?=\/)/, () => homedir());
}

type Selector = NonNullable<Parameters<typeof loadConfig<string | undefined>>[0]["configFileSelector"]>;

const inProfile = (select: Selector): Promise<string | undefined> =>
  loadConfig<string | undefined>({
    environmentVariableSelector: () => undefined,
    configFileSelector: select,
    default: undefined,
  })();

function urlOf(endpoint: string): URL {
  const url = URL.parse(endpoint);
  if (url !== null && /^https?:$/.test(url.protocol) && url.hostname !== "") return url;
  throw new ConcordError(
    "CONCORD_USAGE",
    `The S3 endpoint (AWS_ENDPOINT_URL) is "${endpoint}", expected a URL like https://s3.example.com:9000`,
  );
}
