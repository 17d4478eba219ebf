import { readFileSync } from "node:fs";
import { createCa, issueCertificate } from "../../../common/certificates/pki.ts";
import { CONTAINER_SECURITY, podSecurity } from "../../../operator/resources/pod-security.ts";
import { apply, kubectl, pollFor, run } from "./kubectl.ts";

const NAME = "private-store";
const PORT = 8443;
const WRITER = "backup-writer";
const POLICY = "concord-e2e-workload-identity";

/** An object store as companies run it: behind their own CA, and without static keys. */
export interface PrivateStore extends AsyncDisposable {
  readonly endpoint: string;
  readonly caSecretRef: { readonly name: string };
  /** Only the pods of this ServiceAccount get credentials. */
  readonly serviceAccountName: string;
}

/** @param s3 - the store that keeps the data */
export async function startPrivateStore(
  namespace: string,
  image: string,
  s3: { readonly endpoint: string; readonly accessKey: string; readonly secretKey: string },
): Promise<PrivateStore> {
  const host = `${NAME}.${namespace}.svc`;
  const endpoint = `https://${host}:${PORT}`;
  const ca = await createCa({ commonName: "Private CA", days: 1 });
  const leaf = await issueCertificate(ca, {
    commonName: NAME,
    days: 1,
    dnsNames: [host],
    usages: ["serverAuth"],
  });
  const labels = { app: NAME };
  const object = (kind: string, name: string) => ({ apiVersion: "v1", kind, metadata: { name, namespace, labels } });
  const program = readFileSync(new URL("private-store-server.ts", import.meta.url), "utf8");
  const container = {
    name: "server",
    image,
    command: ["node", "/store/server.mts"],
    args: [s3.endpoint, s3.accessKey, s3.secretKey, `system:serviceaccount:${namespace}:${WRITER}`],
    readinessProbe: { tcpSocket: { port: PORT }, periodSeconds: 1 },
    volumeMounts: [{ name: "store", mountPath: "/store" }],
    securityContext: CONTAINER_SECURITY,
  };
  const spec = {
    terminationGracePeriodSeconds: 1,
    securityContext: podSecurity(false, namespace),
    containers: [container],
    volumes: [{ name: "store", secret: { secretName: NAME } }],
  };
  await apply(
    object("ServiceAccount", WRITER),
    { ...object("Secret", `${NAME}-ca`), stringData: { "ca.crt": ca.certificate } },
    {
      ...object("Secret", NAME),
      stringData: { "server.mts": program, "tls.crt": leaf.certificate, "tls.key": leaf.privateKey },
    },
    { ...object("Service", NAME), spec: { selector: labels, ports: [{ port: PORT }] } },
    { ...object("Pod", NAME), spec },
    ...workloadIdentity(endpoint),
  );
  await kubectl("-n", namespace, "wait", `pod/${NAME}`, "--for=condition=Ready", "--timeout=100s");
  // A pod that is created before the policy takes effect would look for the credentials of its machine.
  const input = JSON.stringify({ ...object("Pod", "trial"), spec: { ...spec, serviceAccountName: WRITER } });
  await pollFor("pods to get an identity", 60_000, async () =>
    (await run("kubectl", ["create", "--dry-run=server", "-o", "json", "-f", "-"], { input })).includes("AWS_ROLE_ARN"),
  );
  return {
    endpoint,
    caSecretRef: { name: `${NAME}-ca` },
    serviceAccountName: WRITER,
    async [Symbol.asyncDispose]() {
      // Without the ServiceAccount, a Job that still retries gets no further pod.
      await kubectl("-n", namespace, "delete", "serviceaccount,pod,service,secret", `--selector=app=${NAME}`);
      await kubectl("delete", "mutatingadmissionpolicybinding,mutatingadmissionpolicy", POLICY);
    },
  };
}

/** Does what the webhook of EKS does for IRSA: pods of the ServiceAccount get a token, and the variables that name it. */
function workloadIdentity(sts: string): object[] {
  const variables = Object.entries({
    AWS_ROLE_ARN: `arn:aws:iam::123456789012:role/${WRITER}`,
    AWS_WEB_IDENTITY_TOKEN_FILE: "/identity/token",
    AWS_ENDPOINT_URL_STS: sts,
    AWS_EC2_METADATA_DISABLED: "true",
  }).map(([name, value]) => `Object.spec.containers.env{name: "${name}", value: "${value}"}`);
  const containers = `Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{
    name: c.name,
    env: [${variables.join(", ")}],
    volumeMounts: [Object.spec.containers.volumeMounts{name: "identity", mountPath: "/identity"}]})}}`;
  // The sources of a projected volume are an atomic list, which only a JSON patch may set.
  const volume = `[JSONPatch{op: "add", path: "/spec/volumes", value: object.spec.?volumes.orValue([])},
    JSONPatch{op: "add", path: "/spec/volumes/-", value: {"name": dyn("identity"), "projected": dyn({
      "sources": [{"serviceAccountToken": {"audience": "sts.amazonaws.com", "path": "token"}}]})}}]`;
  const admission = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: POLICY } };
  const spec = {
    matchConstraints: {
      resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }],
    },
    matchConditions: [{ name: "writer", expression: `object.spec.?serviceAccountName.orValue("") == "${WRITER}"` }],
    mutations: [
      { patchType: "ApplyConfiguration", applyConfiguration: { expression: containers } },
      { patchType: "JSONPatch", jsonPatch: { expression: volume } },
    ],
    failurePolicy: "Fail",
    reinvocationPolicy: "Never",
  };
  return [
    { ...admission, kind: "MutatingAdmissionPolicy", spec },
    { ...admission, kind: "MutatingAdmissionPolicyBinding", spec: { policyName: POLICY } },
  ];
}
