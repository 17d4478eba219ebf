/** Auth settings in the format of the admin API. */
export interface AuthSettings {
  readonly mode: "off" | "observe" | "on";
  readonly certificates: {
    /** The user that a client certificate authenticates as, if it has no user of its own. */
    readonly user?: string;
    /** Whether clients can omit the certificate while auth is on. */
    readonly optional: boolean;
    /** In a request, this removes the fallback, although `user` is still created. */
    readonly rejectUnknown?: boolean;
  };
  /** In a report, the certificates that have authenticated as that user. */
  readonly unknownNames?: readonly string[];
}
