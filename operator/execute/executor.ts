import type { Action } from "../plan/actions.ts";
import { executeAddLearner } from "./add-learner.ts";
import { executeApply } from "./apply.ts";
import { executeCompact } from "./compact.ts";
import type { ActionContext } from "./context.ts";
import { executeCopyClientSecret } from "./copy-client-secret.ts";
import { executeCreateJob } from "./create-job.ts";
import { executeDeleteObject } from "./delete-object.ts";
import { executeDeletePod } from "./delete-pod.ts";
import { executeDisarmAlarms } from "./disarm-alarms.ts";
import { executeGrantBootstrap } from "./grant-bootstrap.ts";
import { executeIssueCa } from "./issue-ca.ts";
import { executeIssueLeaves } from "./issue-leaves.ts";
import { executeLabelPod } from "./label-pod.ts";
import { executePromote } from "./promote.ts";
import { executeRaiseVersion } from "./raise-version.ts";
import { executeRemoveMember } from "./remove-member.ts";
import { executeSetAuth } from "./set-auth.ts";
import { executeTransferLeadership } from "./transfer-leadership.ts";

/**
 * Executes one action. It is safe to repeat: each action either takes effect once, or finds that the state has changed.
 *
 * @throws StaleObservationError if a precondition no longer holds, in which case nothing was done
 * @throws ConcordError if a member rejects the request or does not respond
 * @throws ApiError if the API server rejects the request
 */
export async function execute(context: ActionContext, action: Action): Promise<void> {
  await context.failpoint(`before:${action.type}`);
  try {
    await dispatch(context, action);
  } finally {
    context.memberClients.expire(context.cluster);
  }
  await context.failpoint(`after:${action.type}`);
}

function dispatch(context: ActionContext, action: Action): Promise<void> {
  switch (action.type) {
    case "apply":
      return executeApply(context, action);
    case "issueAuthority":
      return executeIssueCa(context, action);
    case "issueLeaves":
      return executeIssueLeaves(context, action);
    case "copyClientSecret":
      return executeCopyClientSecret(context, action);
    case "labelPod":
      return executeLabelPod(context, action);
    case "grantFounding":
      return executeGrantBootstrap(context, action);
    case "addLearner":
      return executeAddLearner(context, action);
    case "promote":
      return executePromote(context, action);
    case "removeMember":
      return executeRemoveMember(context, action);
    case "transferLeadership":
      return executeTransferLeadership(context, action);
    case "createJob":
      return executeCreateJob(context, action);
    case "compact":
      return executeCompact(context, action);
    case "disarmAlarms":
      return executeDisarmAlarms(context, action);
    case "setAuth":
      return executeSetAuth(context, action);
    case "raiseVersion":
      return executeRaiseVersion(context, action);
    case "deletePod":
      return executeDeletePod(context, action);
    case "deleteObject":
      return executeDeleteObject(context, action);
    default:
      return unreachable(action);
  }
}

function unreachable(action: never): never {
  throw new TypeError(`Cannot execute ${JSON.stringify(action)}`);
}
