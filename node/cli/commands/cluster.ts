import type { Command } from "commander";
import type { AdminClient } from "../../client/admin-client.ts";
import { memberId, type MemberList, membersOf } from "../../client/members.ts";
import type { MembersAnswer } from "../../contract/admin.ts";
import { counted } from "../../contract/text.ts";
import { commaList } from "../access.ts";
import { addConfirmOptions, confirm, type ConfirmFlags, type Plan } from "../confirm.ts";
import { addClientOptions, atAnyEndpoint, loadAdminClient, type ClientOptions, type CommandIo } from "../context.ts";
import { print, formatText, table } from "../output.ts";
import { joiningText } from "./status.ts";

export function registerCluster(program: Command, io: CommandIo): void {
  const members = program.command("members").description("list and change the members of the cluster");

  addClientOptions(members.command("list", { isDefault: true }), io)
    .description("list the members of the cluster")
    .action(async (options: ClientOptions) => {
      const list = await atAnyEndpoint(options, loadAdminClient, membersOf);
      const { members: all, leaderId, health } = list;
      const json = { members: all, leaderId, size: health?.size, departures: health?.departures };
      print(io, options.output, json, () => memberTable(list) + (health === undefined ? "" : joiningText(health)));
    });

  addClientOptions(members.command("add <name> <peer-urls>"), io)
    .description("add a waiting member as a learner, by its peer URLs (url,...); promote it when it has caught up")
    .action(async (name: string, peerUrls: string, options: ClientOptions) => {
      const request = { name, peerUrls: commaList(peerUrls) };
      await change(options, io, `${name} was added as a learner`, (admin) => admin.addLearner(request));
    });

  addClientOptions(members.command("promote <member>"), io)
    .description("promote a learner (by id or name) to a voter")
    .action((member: string, options: ClientOptions) =>
      change(options, io, `${member} is now a voter`, (admin) => admin.promote(member)),
    );

  addConfirmOptions(addClientOptions(members.command("remove <member>"), io))
    .description("remove a member (by id or name) from the cluster")
    .action((member: string, options: ClientOptions & ConfirmFlags) => remove(member, options, io));

  addClientOptions(members.command("transfer-leadership [member]"), io)
    .description("make a member (by id or name) the leader; default: the one that is most up to date")
    .action(async (member: string | undefined, options: ClientOptions) => {
      const response = await atAnyEndpoint(options, loadAdminClient, (admin) => admin.transfer(member));
      print(io, options.output, response, () => `OK, leader is ${response.leaderId}\n`);
    });
}

async function remove(member: string, options: ClientOptions & ConfirmFlags, io: CommandIo): Promise<void> {
  // A replacement can have the same name, so the member that was shown is removed by its id.
  let displayedId: string | undefined;
  const makePlan = async (): Promise<Plan> => {
    const list = await atAnyEndpoint(options, loadAdminClient, membersOf);
    displayedId = memberId(list, member);
    return removalPlan(list, displayedId);
  };
  if (!(await confirm(io, options, makePlan))) return;
  await change(options, io, `${member} was removed`, (admin) => admin.remove(displayedId ?? member));
}

function removalPlan(list: MemberList, id: string): Plan {
  const { members } = list;
  const removed = members.filter((each) => each.id === id);
  const voters = members.filter((each) => each.id !== id && !each.learner).length;
  const tolerated = Math.max(0, Math.floor((voters - 1) / 2));
  return {
    action: `remove a member. The cluster will have ${counted(voters, "voter")} and tolerate ${counted(tolerated, "failure")}`,
    affected: formatText(memberTable({ ...list, members: removed }).trimEnd()).split("\n"),
    undo: "This cannot be undone. The member can join again only with an empty data directory: concord members add",
    json: { member: removed[0], voters },
  };
}

async function change(
  options: ClientOptions,
  io: CommandIo,
  done: string,
  use: (admin: AdminClient) => Promise<MembersAnswer>,
): Promise<void> {
  const response = await atAnyEndpoint(options, loadAdminClient, use);
  print(io, options.output, response, () => `OK, ${done}; ${response.members.length} members\n`);
}

function memberTable({ members, leaderId, health }: MemberList): string {
  const learner = health?.size === undefined ? "learner" : "spare";
  const rows = members.map((member) => [
    member.id,
    member.name,
    member.id === leaderId ? "leader" : member.learner ? learner : "follower",
    member.peerUrls.join(","),
    member.clientUrls.join(","),
  ]);
  return table([["ID", "NAME", "ROLE", "PEER URLS", "CLIENT URLS"], ...rows]);
}
