// The deliberate differences from the last release. Users gain from each, and the changelog has its upgrade step.

/** Matches a missing name, or a difference that a replay reports. */
const CHANGES: readonly RegExp[] = [
  // Only members that are now refused had this field.
  /^GET \/api\/v1\/cluster 200\.members\[\]\.isOlderRelease$/,
  // The deletion of a replaced message revealed the text of that earlier version.
  /\/events\?after=0.*\.message\.data\.(role|text) is undefined, was "(assistant|To Oslo\.)"$/,
  // A person's token could read the results of tools.
  /\/messages\?conversation=ai".*\.items\.(length is 0, was [12]$|[01] is undefined, was .*"role":"tool")/,
  // Each attempt at a turn now takes a number for its usage. The manual promises only that numbers grow.
  /(sandbox:(joe|uma|vic)|endpoints\/bot\/(next|failed)|heldBy=kim|search=refund).*\.(changed|position) is (2, was 1|3, was 2|5, was 4|6, was 5)$/,
  // A switch of versions takes one number less, because it changes the conversation's details once less.
  /\/web:ida\/(messages|conversations).*: response\.body\.([\w.]+\.)?(changed|position|stopped|asked) is \d+, was \d+$/,
  // An import left out earlier versions and the details of conversations.
  /"import","kim".*\.out\.0\.(added is 22, was 20$|notes\.)/,
  /"hub",("person","\w+","kim"|"people","--opted-out").*\.changed is 32, was 20$/,
  // An empty list in these gRPC fields was taken for an absent one, which retried, granted or kept everything.
  /^\.concord\.hub\.v1\.(RetryRequest\.ids|RetryCampaignRequest\.reasons|(CreateToken|PutEndpoint)Request\.conversations|UpdateConversationRequest\.members) /,
];

/** Returns the missing names or differences that are not deliberate. */
export const unplanned = (changes: readonly string[]): readonly string[] =>
  changes.filter((change) => !CHANGES.some((each) => each.test(change)));

/** Removes the properties that the library's types no longer have from the code in `names.md`. */
export const withoutRemovedProperties = (code: string): string => code.replace('| "writtenFor"', "");
