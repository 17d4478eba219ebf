import type { ChannelProfile, Exchange, Retry } from "../../connector.ts";
import { isInvalidToken, MESSENGER_ERRORS, problemOf } from "../errors.ts";
import { textAt } from "../fields.ts";
import { graph, type GraphSettings } from "../graph.ts";
import type { Platform } from "./events.ts";

const PROFILES = {
  Messenger: { fields: "name", needs: "the feature Business Asset User Profile Access" },
  Instagram: { fields: "name,username", needs: "the permission instagram_business_basic" },
};
/** These codes and subcodes mean that one person has no profile, has not consented, is unknown or has blocked you. */
const ABOUT_PERSON = ["2018218", "230", "9010", "551", "2018001"];

/** Asks the User Profile API for a person's name, which webhooks lack. */
export function* profileOf(
  address: string,
  settings: GraphSettings,
  platform: Platform,
): Exchange<ChannelProfile | Retry> {
  const { fields, needs } = PROFILES[platform];
  const response = yield graph(settings, `${encodeURIComponent(address)}?fields=${fields}`);
  const { json } = response;
  const codes = ["code", "error_subcode"].flatMap((field) => textAt(json, "error", field) ?? []);
  if (codes.some((code) => ABOUT_PERSON.includes(code))) return { result: "profile" };
  const problem = problemOf(response, MESSENGER_ERRORS);
  if (problem?.result === "retry" && (problem.cause !== "attention" || isInvalidToken(problem.code))) return problem;
  // An error without Meta's code may come from a provider that lacks this path.
  if (codes.length === 0) return { result: "profile", name: textAt(json, "name"), username: textAt(json, "username") };
  const cause = `Meta does not return the names of customers (error ${codes.join("/")})`;
  return { result: "profile", problem: `${cause}. Check that the app has ${needs}. Messages are not affected.` };
}
