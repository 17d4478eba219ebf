/** Concord's own administrative tools, as `concord auth status` names them. */
export const CLI_USER_AGENT = "concord-cli";
export const CONSOLE_USER_AGENT = "concord-console";
