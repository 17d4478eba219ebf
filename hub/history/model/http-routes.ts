// The method and the path of each route, under the route's id. The API and its clients share them. Each is a string
// constant of its own, because a bundler can inline those, while a table would add 600 bytes to every web page.

/** The names of the parameters in a route's path, such as `person`. */
export type NamesOf<Line> = Line extends `${string}{${infer Name}}${infer Rest}` ? Name | NamesOf<Rest> : never;

// Messages and files
export const append = "POST /v1/people/{person}/messages";
export const list = "GET /v1/people/{person}/messages";
export const get = "GET /v1/people/{person}/messages/{id}";
export const update = "PATCH /v1/people/{person}/messages/{id}";
const deleteMessage = "DELETE /v1/people/{person}/messages/{id}";
export const follow = "GET /v1/people/{person}/events";
export const followAll = "GET /v1/events";
export const upload = "POST /v1/people/{person}/files";
export const forwardFile = "POST /v1/people/{person}/files/forward";
export const download = "GET /v1/people/{person}/files/{id}";
export const deleteFile = "DELETE /v1/people/{person}/files/{id}";

// Conversations
export const conversations = "GET /v1/people/{person}/conversations";
export const getConversation = "GET /v1/people/{person}/conversations/{name}";
export const updateConversation = "PATCH /v1/people/{person}/conversations/{name}";
export const deleteConversation = "DELETE /v1/people/{person}/conversations/{name}";
export const markRead = "POST /v1/people/{person}/conversations/{name}/read";
export const stop = "POST /v1/people/{person}/conversations/{name}/stop";
export const regenerate = "POST /v1/people/{person}/conversations/{name}/regenerate";
export const chooseVersion = "POST /v1/people/{person}/conversations/{name}/choose";
export const listMembers = "GET /v1/people/{person}/conversations/{name}/members";

// People
export const people = "GET /v1/people";
export const getPerson = "GET /v1/people/{person}";
export const updatePerson = "PATCH /v1/people/{person}";
export const erase = "DELETE /v1/people/{person}";
export const link = "POST /v1/people/{person}/links";
export const unlink = "DELETE /v1/people/{person}/links/{other}";
export const pseudonym = "GET /v1/people/{person}/pseudonym";
export const importSalt = "GET /v1/people/{person}/import-salt";
export const addNote = "POST /v1/people/{person}/notes";
export const listNotes = "GET /v1/people/{person}/notes";
export const deleteNote = "DELETE /v1/people/{person}/notes/{id}";

// Queries and exports
export const search = "GET /v1/people/{person}/search";
export const searchMessages = "GET /v1/search";
export const sql = "POST /v1/people/{person}/sql";
export const sqlAll = "POST /v1/sql";
const exportHistory = "GET /v1/people/{person}/export";
export const exportMessages = "POST /v1/export";
export const exportNotes = "GET /v1/notes";

// Sending
export const send = "POST /v1/messages";
export const checkMessages = "POST /v1/messages/check";
export const typing = "POST /v1/typing";
export const cancel = "POST /v1/people/{person}/messages/{id}/cancel";
export const listSavedReplies = "GET /v1/saved-replies";
export const putSavedReply = "PUT /v1/saved-replies/{name}";
export const deleteSavedReply = "DELETE /v1/saved-replies/{name}";

// Campaigns
export const listCampaigns = "GET /v1/campaigns";
export const getCampaign = "GET /v1/campaigns/{name}";
export const pauseCampaign = "POST /v1/campaigns/{name}/pause";
export const resumeCampaign = "POST /v1/campaigns/{name}/resume";
export const cancelCampaign = "POST /v1/campaigns/{name}/cancel";
export const retryCampaign = "POST /v1/campaigns/{name}/retry";
export const listCampaignFailures = "GET /v1/campaigns/{name}/failed";

// Accounts and hooks
export const listAccounts = "GET /v1/accounts";
export const getAccount = "GET /v1/accounts/{name}";
export const putAccount = "PUT /v1/accounts/{name}";
export const deleteAccount = "DELETE /v1/accounts/{name}";
export const checkAccount = "POST /v1/accounts/{name}/check";
export const listFailedMessages = "GET /v1/accounts/{name}/failed";
export const listTemplates = "GET /v1/accounts/{name}/templates";
export const getReplyRules = "GET /v1/accounts/{name}/reply-rules";
export const receiveHook = "POST /v1/hooks/{account}";
export const verifyHook = "GET /v1/hooks/{account}";

// Endpoints and turns
export const listEndpoints = "GET /v1/endpoints";
export const getEndpoint = "GET /v1/endpoints/{name}";
export const putEndpoint = "PUT /v1/endpoints/{name}";
export const deleteEndpoint = "DELETE /v1/endpoints/{name}";
export const listFailed = "GET /v1/endpoints/{name}/failed";
export const retry = "POST /v1/endpoints/{name}/retry";
export const next = "POST /v1/endpoints/{name}/next";
export const extend = "POST /v1/endpoints/{name}/extend";
export const wait = "POST /v1/endpoints/{name}/wait";
export const confirm = "POST /v1/endpoints/{name}/confirm";
export const fail = "POST /v1/endpoints/{name}/fail";
export const tool = "POST /v1/endpoints/{name}/tool";
export const usage = "POST /v1/endpoints/{name}/usage";
export const handOver = "POST /v1/endpoints/{name}/handover";
export const reply = "POST /v1/endpoints/{name}/reply";
export const addDeltas = "POST /v1/endpoints/{name}/deltas";
export const context = "POST /v1/endpoints/{name}/context";

// Tenants
export const listTenants = "GET /v1/tenants";
export const getTenant = "GET /v1/tenants/{name}";
export const putTenant = "PUT /v1/tenants/{name}";
export const eraseTenant = "DELETE /v1/tenants/{name}";

// Tokens and sign-in
export const me = "GET /v1/me";
export const updateMe = "PATCH /v1/me";
export const getPermissions = "GET /v1/me/permissions";
export const createToken = "POST /v1/people/{person}/tokens";
export const revokeTokens = "DELETE /v1/people/{person}/tokens";
export const signIn = "POST /v1/sign-in";
export const signOut = "POST /v1/sign-out";

// Operations
export const status = "GET /v1/status";
export const flush = "POST /v1/flush";
export const backup = "POST /v1/backup";
export const convert = "POST /v1/convert";
export const metrics = "GET /metrics";
export const openapi = "GET /openapi.json";

// These two ids are reserved words.
export { deleteMessage as delete, exportHistory as export };
