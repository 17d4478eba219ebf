/** Retrying is useless until something else changes, so the key is not requeued. */
export class TerminalError extends Error {
  constructor(message: string, options: { cause?: unknown } = {}) {
    super(message, options);
    this.name = "TerminalError";
  }
}

/** The state has changed since the plan was made. Nothing was done, and the cluster must be observed again. */
export class StaleObservationError extends Error {
  constructor(message: string, options: { cause?: unknown } = {}) {
    super(message, options);
    this.name = "StaleObservationError";
  }
}

/** This process is no longer the leader and must not write. */
export class NotLeaderError extends Error {
  constructor() {
    super("The operator lost leadership");
    this.name = "NotLeaderError";
  }
}
