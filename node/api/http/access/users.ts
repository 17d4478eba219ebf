import { UserInfo, UserPage, UserRequest } from "../../../contract/access.ts";
import type { StoredOf } from "../../../machine/access/objects.ts";
import { existing, loggedOut, newUser, putting } from "../../../service/access/changes.ts";
import type { AccessOptions } from "../../../service/access/service.ts";
import { type Endpoint, endpoint, json, secretBody } from "../endpoint.ts";
import { listEndpoint, objectEndpoints } from "./object-endpoints.ts";
import {
  asStored,
  changed,
  checkConditions,
  NAME_PARAMETER,
  nameOf,
  PROBLEMS_OF_CHANGES,
  sendObject,
} from "./objects.ts";

const AT_NAME = { path: "/admin/v1/users/{name}", parameters: { name: NAME_PARAMETER } } as const;

const list = listEndpoint("user", "Lists users by name", UserPage, userInfo);

const { get, remove } = objectEndpoints({
  kind: "user",
  schema: UserInfo,
  info: userInfo,
  get: { summary: "Returns a user; any user can read itself", options: orSelf },
  remove: { summary: "Deletes a user and its tokens", problems: ["CONCORD_ROOT_REQUIRED"] },
});

const put = endpoint({
  id: "putUser",
  method: "PUT",
  ...AT_NAME,
  summary: "Creates or replaces a user",
  description: "Changing the password or disabling the user invalidates all of its login tokens.",
  headers: ["If-Match", "If-None-Match"],
  body: secretBody(UserRequest),
  responses: [json("The user", UserInfo, ["ETag"])],
  problems: [
    ...PROBLEMS_OF_CHANGES,
    "CONCORD_ROLE_NOT_FOUND",
    "CONCORD_SUBJECT_TAKEN",
    "CONCORD_ROOT_REQUIRED",
    "CONCORD_TOO_MANY_LOGINS",
  ],
  async handle(exchange, { path, body }) {
    const name = nameOf(path.name);
    const { roles, subjects = [], password, disabled = false, requestsPerSecond = 0 } = await body();
    const passwordHash =
      typeof password === "string" ? await exchange.services.access.hashPassword(exchange.principal(), password) : "";
    const given = {
      roles: [...new Set(roles)].sort(),
      subjects: [...new Set(subjects)].sort(),
      disabled,
      requestsPerSecond,
      ...(password === undefined ? {} : { passwordHash }),
    };
    const stored = await changed(exchange, (access) => {
      const old = access.get("user", name);
      checkConditions(exchange, "user", old);
      const user = { ...(old ?? newUser(name)), ...given };
      return { change: putting(user), answer: asStored(access, user) };
    });
    sendObject(exchange, userInfo(stored));
  },
});

const logout = endpoint({
  id: "logOutUser",
  method: "POST",
  path: "/admin/v1/users/{name}/logout",
  parameters: { name: NAME_PARAMETER },
  summary: "Invalidates all login tokens of a user; its API tokens remain valid",
  description: "Users who logged in with a password can do this for themselves.",
  responses: [json("The user", UserInfo, ["ETag"])],
  problems: [...PROBLEMS_OF_CHANGES, "CONCORD_USER_NOT_FOUND"],
  async handle(exchange, { path }) {
    const name = nameOf(path.name);
    const stored = await changed(
      exchange,
      (access) => {
        const user = loggedOut(existing(access, "user", name));
        return { change: putting(user), answer: asStored(access, user) };
      },
      orSelf(name),
    );
    sendObject(exchange, userInfo(stored));
  },
});

export const USER_ENDPOINTS: readonly Endpoint[] = [list, get, put, remove, logout];

/** Lets the named user make the request without a capability. */
export function orSelf(name: string): AccessOptions {
  return { isOwn: (self) => self?.name === name };
}

function userInfo({
  name,
  roles,
  subjects,
  passwordHash,
  disabled,
  requestsPerSecond,
  epoch,
}: StoredOf<"user">): UserInfo {
  return {
    name,
    roles: [...roles],
    subjects: [...subjects],
    hasPassword: passwordHash !== "",
    disabled,
    requestsPerSecond,
    epoch,
  };
}
