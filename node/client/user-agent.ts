import { programName } from "./store/program-name.ts";

/** Lets `concord auth status` name the program that sent a request. A header may hold only ASCII. */
export const USER_AGENT = `concord-kv (${programName().replace(/[^\w.+@-]/g, "_")})`;
