import type { BackupDestination } from "../api/v1alpha1/backup.ts";
import { accessTo, encryptionFlags } from "./destination.ts";
import { LABEL, MANAGED_BY } from "./labels.ts";
import { clientUrl, type ClusterName } from "./names.ts";
import { compact, type KubernetesObject, type OwnerReference } from "./object.ts";
import { CONTAINER_SECURITY, podSecurity } from "./pod-security.ts";

export const TLS_PATH = "/tls";
const TERMINATION_MESSAGE_PATH = "/dev/termination-log";

const TIMEOUT_SECONDS = 3600;
const BACKOFF_LIMIT = 3;
/** TTL of a finished Job. Its result is in the status by then, but its log may still be useful. */
const FINISHED_TTL_SECONDS = 86_400;

/** A run of `concord snapshot` in its own pod, so that members never need access to a bucket. */
export interface SnapshotJob {
  readonly name: string;
  readonly namespace: string;
  readonly owner: OwnerReference;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly image: string;
  /** Whether the platform assigns the user IDs of pods. */
  readonly assignsUserIds: boolean;
  /** Undefined if the Job needs no access to a destination. */
  readonly destination: BackupDestination | undefined;
  /** The arguments after `concord snapshot`. */
  readonly command: readonly string[];
  /** Options that an older image can safely ignore. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** The Secret with the client certificate, if the Job connects to members. */
  readonly tlsSecret?: string | undefined;
  /** Total time limit, including retries. @default 3600 */
  readonly timeoutSeconds?: number | undefined;
  /** Number of retries after a failure. @default 3 */
  readonly backoffLimit?: number | undefined;
}

export function buildSnapshotJob(job: SnapshotJob): KubernetesObject {
  const labels = { [LABEL.name]: "concord-snapshot", [LABEL.managedBy]: MANAGED_BY };
  return compact({
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: {
      name: job.name,
      namespace: job.namespace,
      labels,
      ...(job.annotations === undefined ? {} : { annotations: job.annotations }),
      ownerReferences: [job.owner],
    },
    spec: {
      activeDeadlineSeconds: job.timeoutSeconds ?? TIMEOUT_SECONDS,
      backoffLimit: job.backoffLimit ?? BACKOFF_LIMIT,
      ttlSecondsAfterFinished: FINISHED_TTL_SECONDS,
      template: { metadata: { labels }, spec: podSpec(job) },
    },
  });
}

function podSpec({
  namespace,
  image,
  assignsUserIds,
  destination,
  command,
  env = {},
  tlsSecret,
}: SnapshotJob): Record<string, unknown> {
  const access = accessTo(destination);
  const tls = tlsSecret === undefined ? [] : [{ name: "tls", secret: { secretName: tlsSecret } }];
  return {
    restartPolicy: "Never",
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurity(assignsUserIds, namespace),
    containers: [
      {
        name: "snapshot",
        image,
        command: ["concord", "snapshot", ...command, ...encryptionFlags(destination)],
        env: [
          ...access.env,
          ...Object.entries(env).flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }])),
        ],
        // On failure, the end of the log becomes the termination message.
        terminationMessagePath: TERMINATION_MESSAGE_PATH,
        terminationMessagePolicy: "FallbackToLogsOnError",
        resources: { requests: { cpu: "100m", memory: "128Mi" } },
        securityContext: CONTAINER_SECURITY,
        volumeMounts: [
          ...access.volumeMounts,
          ...tls.map(({ name }) => ({ name, mountPath: TLS_PATH, readOnly: true })),
        ],
      },
    ],
    volumes: [...access.volumes, ...tls],
    serviceAccountName: access.serviceAccountName,
  };
}

/** Returns the flags that connect a command to the members with its pod's certificate. */
export function connectionFlags(cluster: ClusterName, members: readonly string[]): readonly string[] {
  return [
    `--endpoints=${members.map((member) => clientUrl(cluster, member)).join(",")}`,
    `--cacert=${TLS_PATH}/ca.crt`,
    `--cert=${TLS_PATH}/tls.crt`,
    `--key=${TLS_PATH}/tls.key`,
  ];
}

/** Writes the command's result to the termination message, where the kubelet picks it up. */
export const REPORT_FLAG = `--report=${TERMINATION_MESSAGE_PATH}`;
