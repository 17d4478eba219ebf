import type { Obstacle } from "../observed.ts";

/** A point of recoverability. */
export interface ShippedState {
  readonly revision: number;
  /** Unix milliseconds. */
  readonly timeMs: number;
}

/** The `/status` response of `concord snapshot ship`. */
export interface ShipperReport {
  readonly clusterId?: string;
  /** Every state between `from` and `to` can be restored. */
  readonly from?: ShippedState;
  readonly to?: ShippedState;
  /** The newest full backup. */
  readonly full?: ShippedState;
  /** The error that blocks the backup, or empty if there is none. */
  readonly fault: string;
  /** Whether the cluster lacks the backup's history. */
  readonly diverged: boolean;
}

export interface ShipperInfo {
  readonly pod: ShipperPod | undefined;
  /** The reason why the pod is missing or not running, or empty if it is unknown. */
  readonly problem: string;
  /** The same problem, if it keeps the pod from starting. */
  readonly obstacle?: Obstacle | undefined;
  /** The current minute since the epoch, while the pod is being refused. */
  readonly retryMinute?: number | undefined;
  readonly report: ShipperReport | undefined;
  /** The last report that this process received, possibly from an earlier pod. */
  readonly lastReport: ShipperReport | undefined;
}

/** The pod that runs a cluster's continuous backup. */
export interface ShipperPod {
  readonly name: string;
  readonly uid: string;
  readonly nodeName: string | undefined;
  readonly deleting: boolean;
  /** Whether the pod is still terminating well after its grace period. */
  readonly overdue: boolean;
  /** Hash of the template that the pod was created from. */
  readonly templateHash: string | undefined;
  /** Whether Kubernetes has lost contact with the pod's node. */
  readonly isNodeSilent: boolean;
}
